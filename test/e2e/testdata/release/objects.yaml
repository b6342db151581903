apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Secret, metadata: {name: kept}, stringData: {a: b}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: reader}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: reader}, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: reader}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
  subjects: [{kind: ServiceAccount, name: reader}]
- {apiVersion: v1, kind: Service, metadata: {name: front}, spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 8080, nodePort: 30080}]}}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: web}
  spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{podSelector: {matchLabels: {app: db}}}]}]}
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: report}
  spec: {schedule: "@daily", suspend: true, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "test.local/shell:v1"}]}}}}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    selector: {matchLabels: {app: db}}
    template:
      metadata: {labels: {app: db}}
      spec:
        terminationGracePeriodSeconds: 1
        securityContext: {runAsUser: 1000, runAsGroup: 1000}
        containers:
        - name: shell
          image: test.local/shell:v1
          command: [/bin/sh, -c, "echo started; exec sleep 1000000"]
          volumeMounts: [{name: data, mountPath: /data}, {name: scratch, mountPath: /scratch}, {name: secret, mountPath: /secret}]
        volumes: [{name: scratch, emptyDir: {}}, {name: secret, secret: {secretName: kept}}]
    volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
