# Valid objects of every kind that can be created; the generator starts from these. Objects named
# "web" and the nodes "node-0" and "node-1" exist in the test cluster. CSR_DER, CSR_PEM and CA_PEM
# are replaced on loading.
- apiVersion: v1
  kind: Pod
  metadata: {name: plain, labels: &web {app: web}}
  spec:
    containers: &containers
    - {name: c, image: "img:1", ports: [{name: http, containerPort: 80}], resources: {requests: {cpu: 10m, memory: 1Mi}}}
  status:
    phase: Running
    podIPs: [{ip: 198.51.100.1}, {ip: "2001:db8::1"}]
    startTime: &time "2000-01-01T00:00:00Z"
    conditions: [{type: Ready, status: "True", lastTransitionTime: *time}]
    containerStatuses: [{name: c, ready: true, state: {running: {startedAt: *time}}, lastState: {terminated: {exitCode: 1, finishedAt: *time}}, resources: {requests: {cpu: 1}}}]
- apiVersion: v1
  kind: Pod
  metadata: {name: placed, labels: *web, ownerReferences: [{apiVersion: example.com/v1, kind: Absent, name: web, uid: u, controller: true}]}
  spec:
    containers: [{name: c, image: "img:1", ports: [{containerPort: 53, hostPort: 53, protocol: UDP}], resources: {requests: {cpu: 2}}}]
    priorityClassName: system-cluster-critical
    tolerations: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 3}]
    topologySpreadConstraints:
    - {maxSkew: 1, minDomains: 1, topologyKey: &zone topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: &selector {matchLabels: *web}}
    - {maxSkew: 1, topologyKey: &host kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: *selector}
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution: &nodes {nodeSelectorTerms: [{matchExpressions: [{key: *host, operator: In, values: [node-0, node-1]}]}]}
        preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: *zone, operator: Gt, values: ["0"]}]}}]
      podAffinity:
        preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: *zone, labelSelector: *selector, namespaceSelector: {}}}]
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: *host, labelSelector: {matchExpressions: [{key: app, operator: In, values: [other]}]}}]
- apiVersion: v1
  kind: Pod
  metadata: {name: probed, labels: *web}
  spec:
    hostname: h
    subdomain: headless
    hostAliases: [{ip: 192.0.2.1, hostnames: [a.example]}]
    dnsConfig: {nameservers: [192.0.2.1], searches: [example], options: [{name: ndots, value: "1"}]}
    readinessGates: [{conditionType: example.com/a}]
    imagePullSecrets: [{name: web}]
    securityContext: {runAsUser: 1, supplementalGroups: [3], sysctls: [{name: kernel.shm_rmid_forced, value: "1"}]}
    resources: {limits: {cpu: 1}}
    initContainers: [{name: sidecar, image: "img:1", restartPolicy: Always}]
    containers:
    - name: c
      image: "img:1"
      args: ["$(A)"]
      resources: {limits: {cpu: 10m, memory: 8Mi, ephemeral-storage: 1Mi}}
      resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]
      restartPolicy: Always
      restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [1]}}]
      envFrom: [{configMapRef: {name: web}}, {prefix: p, secretRef: {name: web}}]
      env:
      - {name: A, value: "$(a)"}
      - {name: B, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
      - {name: C, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1}}}
      - {name: D, valueFrom: {secretKeyRef: {name: web, key: a}}}
      startupProbe: {exec: {command: [x]}}
      readinessProbe: {httpGet: {port: http, httpHeaders: [{name: A, value: b}]}}
      livenessProbe: {tcpSocket: {port: 80}}
      lifecycle: {postStart: {exec: {command: [x]}}, preStop: {sleep: {seconds: 0}}}
      securityContext: {capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
- apiVersion: v1
  kind: Pod
  metadata: {name: volumes}
  spec:
    restartPolicy: Never
    serviceAccountName: default
    securityContext: {fsGroup: 1}
    initContainers: [{name: init, image: "img:1"}]
    containers:
    - name: c
      image: "img:1"
      env: [{name: A, valueFrom: {fileKeyRef: {volumeName: empty, path: a, key: A, optional: true}}}]
      volumeMounts: [{name: empty, mountPath: /e, subPath: a}, {name: config, mountPath: /c}, {name: secret, mountPath: /s}, {name: projected, mountPath: /p}, {name: host, mountPath: /h}]
    volumes:
    - {name: empty, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
    - {name: config, configMap: {name: web, items: [{key: a, path: a}]}}
    - {name: secret, secret: {secretName: web}}
    - {name: host, hostPath: {path: /a}}
    - name: projected
      projected:
        sources:
        - serviceAccountToken: {path: t}
        - downwardAPI: {items: [{path: l, fieldRef: {fieldPath: metadata.annotations}}, {path: r, resourceFieldRef: {containerName: c, resource: limits.cpu}}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: claims}
  spec:
    containers: *containers
    volumes:
    - {name: claim, persistentVolumeClaim: {claimName: web}}
    - {name: scratch, ephemeral: {volumeClaimTemplate: {spec: &claim {storageClassName: web, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
- {apiVersion: v1, kind: PodTemplate, metadata: &a {name: a}, template: &template {metadata: {labels: &own {app: web, set: a}}, spec: {containers: *containers}}}
- {apiVersion: v1, kind: Binding, metadata: {name: unscheduled}, target: {kind: Node, name: node-0}}
- {apiVersion: v1, kind: ReplicationController, metadata: *a, spec: {replicas: 2, selector: *own, template: *template}}
- {apiVersion: apps/v1, kind: ReplicaSet, metadata: *a, spec: {replicas: 2, selector: &owned {matchLabels: *own}, template: *template}}
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: rolling}, spec: {replicas: 2, selector: *owned, template: *template, strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}}}
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: recreate}, spec: {selector: *owned, template: *template, strategy: {type: Recreate}}}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: rolling}, spec: {selector: *owned, template: *template, updateStrategy: {rollingUpdate: {maxUnavailable: 1}}}}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: surge}, spec: {selector: *owned, template: *template, updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: ordered}
  spec:
    replicas: 2
    serviceName: headless
    selector: *owned
    template: *template
    volumeClaimTemplates: [{metadata: {name: v}, spec: *claim}]
    persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Delete}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: parallel}
  spec: {replicas: 2, podManagementPolicy: Parallel, ordinals: {start: 0}, selector: *owned, template: *template, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: a, labels: *own}, revision: 1, data: {spec: {template: *template}}}
- {apiVersion: batch/v1, kind: Job, metadata: {name: queue}, spec: {parallelism: 2, template: &once {spec: {restartPolicy: Never, containers: *containers}}}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: indexed}
  spec: {completionMode: Indexed, completions: 3, parallelism: 2, template: *once, successPolicy: {rules: [{succeededIndexes: 0-1, succeededCount: 1}]}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: policy}
  spec:
    completionMode: Indexed
    completions: 2
    backoffLimitPerIndex: 1
    maxFailedIndexes: 1
    template: *once
    podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [2]}}, {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]}
- apiVersion: batch/v1
  kind: CronJob
  metadata: *a
  spec: {schedule: "* * * * *", jobTemplate: {spec: {template: *once}}}
  status: {lastScheduleTime: "1999-12-31T23:00:00Z", active: [{kind: Job, namespace: default, name: gone}]}
- {apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, metadata: {name: v1}, spec: {maxReplicas: 3, scaleTargetRef: &target {apiVersion: apps/v1, kind: Deployment, name: web}}}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: v2}
  spec:
    maxReplicas: 3
    scaleTargetRef: *target
    behavior: {scaleUp: {policies: [{type: Percent, value: 50, periodSeconds: 15}]}, scaleDown: {policies: [{type: Pods, value: 1, periodSeconds: 15}]}}
    metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
    - {type: ContainerResource, containerResource: {name: cpu, container: c, target: &average {type: AverageValue, averageValue: 1}}}
    - {type: Pods, pods: {metric: {name: m}, target: *average}}
    - {type: Object, object: {describedObject: *target, metric: {name: m}, target: {type: Value, value: 1}}}
    - {type: External, external: {metric: {name: m, selector: *selector}, target: *average}}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: min}, spec: {minAvailable: 50%, selector: *selector}}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: max}, spec: {maxUnavailable: 1, selector: *selector}}

- apiVersion: v1
  kind: Service
  metadata: *a
  spec: {selector: *web, ipFamilyPolicy: PreferDualStack, trafficDistribution: PreferSameZone, externalIPs: [192.0.2.1], ports: &ports [{name: http, port: 80, targetPort: http}, {name: dns, port: 53, protocol: UDP}]}
- apiVersion: v1
  kind: Service
  metadata: {name: balanced}
  spec:
    type: LoadBalancer
    selector: *web
    ports: *ports
    ipFamilyPolicy: PreferDualStack
    externalTrafficPolicy: Local
    healthCheckNodePort: 30010
    loadBalancerSourceRanges: [192.0.2.0/24, "2001:db8::/64"]
    sessionAffinity: ClientIP
    sessionAffinityConfig: {clientIP: {timeoutSeconds: 10}}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.1}, {ip: "2001:db8::1"}, {hostname: a.example}]}}
- {apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {clusterIP: None, clusterIPs: [None], selector: *web, ports: *ports}}
- {apiVersion: v1, kind: Service, metadata: {name: alias}, spec: {type: ExternalName, externalName: a.example}}
- {apiVersion: v1, kind: Endpoints, metadata: {name: manual}, subsets: [{addresses: [{ip: 198.51.100.1, hostname: h, nodeName: node-0}], notReadyAddresses: [{ip: "2001:db8::1"}], ports: [{port: 80}]}]}
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  metadata: {name: v4, labels: {kubernetes.io/service-name: balanced}}
  addressType: IPv4
  ports: &slicePorts [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}]
  endpoints: &endpoints
  - {addresses: [198.51.100.1], hostname: h, nodeName: node-0, zone: "0", hints: {forZones: [{name: "0"}], forNodes: [{name: node-0}]}, targetRef: {kind: Pod, name: plain}}
  - {addresses: [198.51.100.2], conditions: {ready: false, serving: true, terminating: true}}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: v6, labels: {kubernetes.io/service-name: a}}, addressType: IPv6, ports: *slicePorts, endpoints: [{addresses: ["2001:db8::1"]}]}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: named, labels: {kubernetes.io/service-name: headless}}, addressType: IPv4, ports: *slicePorts, endpoints: *endpoints}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: *a
  spec:
    podSelector: *selector
    ingress: [{from: &peers [{podSelector: *selector}, {namespaceSelector: {}}, {ipBlock: {cidr: 0.0.0.0/0, except: [192.0.2.0/24]}}, {ipBlock: {cidr: "::/0"}}], ports: &allowed [{port: 80, endPort: 90}, {port: http}, {protocol: SCTP}]}]
    egress: [{to: *peers, ports: *allowed}]
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: *a
  spec: {tls: [{hosts: [a.example]}], rules: [{host: a.example, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: *a, spec: {controller: example.com/a, parameters: {kind: A, name: a}}}
- {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: *a, spec: {cidrs: [192.0.2.0/24, "2001:db8:2::/112"]}}
- {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 203.0.113.7}, spec: {parentRef: {resource: services, namespace: default, name: web}}}

- apiVersion: v1
  kind: Node
  metadata: {name: a, labels: {kubernetes.io/hostname: a, topology.kubernetes.io/zone: "2"}}
  spec: {podCIDRs: [198.51.100.128/28], taints: [{key: a, effect: PreferNoSchedule}]}
  status:
    allocatable: {cpu: 4, memory: 8Gi, pods: 10}
    addresses: [{type: InternalIP, address: 192.0.2.12}]
    conditions: [{type: Ready, status: "True"}, {type: DiskPressure, status: "False"}]
    images: [{names: ["img:1"], sizeBytes: 100000000}]
- {apiVersion: v1, kind: Namespace, metadata: *a}
- {apiVersion: v1, kind: ConfigMap, metadata: *a, data: {a: b}, binaryData: {b: AAA=}}
- {apiVersion: v1, kind: Secret, metadata: *a, type: kubernetes.io/dockerconfigjson, stringData: {a: b}, data: {.dockerconfigjson: e30=}}
- {apiVersion: v1, kind: ServiceAccount, metadata: *a, secrets: [*a], imagePullSecrets: [*a]}
- {apiVersion: v1, kind: LimitRange, metadata: *a, spec: {limits: [{type: Container, min: {cpu: 1m}, max: {cpu: 2}, maxLimitRequestRatio: {memory: 2}}, {type: Pod, max: {cpu: 4}}, {type: PersistentVolumeClaim, min: {storage: 1}}]}}
- {apiVersion: v1, kind: ResourceQuota, metadata: *a, spec: {hard: {pods: 30, requests.cpu: 2}, scopeSelector: {matchExpressions: [{scopeName: NotTerminating, operator: Exists}]}}}
- {apiVersion: v1, kind: Event, metadata: {name: core}, involvedObject: &pod {kind: Pod, namespace: default, name: a}, reason: A, type: Normal, count: 2, lastTimestamp: *time}
- {apiVersion: events.k8s.io/v1, kind: Event, metadata: *a, regarding: *pod, reason: A, action: A, type: Normal, eventTime: &micro "2000-01-01T00:00:00.000000Z", reportingController: example.com/a, reportingInstance: a, series: {count: 2, lastObservedTime: *micro}}
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: *a, spec: {holderIdentity: a, leaseDurationSeconds: 5, renewTime: *micro}}
- {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: *a, handler: a, overhead: {podFixed: {cpu: 1m}}, scheduling: {nodeSelector: {a: b}}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: *a, value: 5, globalDefault: true}

- {apiVersion: v1, kind: PersistentVolume, metadata: {name: local}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], storageClassName: web, local: {path: /a}, nodeAffinity: {required: *nodes}}}
- {apiVersion: v1, kind: PersistentVolume, metadata: {name: reserved}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], csi: {driver: a, volumeHandle: a}, claimRef: {namespace: default, name: web}}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a, annotations: {volume.kubernetes.io/selected-node: node-0}}, spec: *claim}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: a, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}, provisioner: skiff.dev/local-path, allowedTopologies: [{matchLabelExpressions: [{key: *zone, values: ["0"]}]}]}
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: *a, spec: {tokenRequests: [{audience: a}]}}
- {apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: node-0}, spec: {drivers: [{name: a, nodeID: a, allocatable: {count: 1}}]}}
- {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: *a, storageClassName: web, capacity: 1Gi, nodeTopology: {}}
- {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: *a, spec: {attacher: a, nodeName: node-0, source: {persistentVolumeName: local}}}
- {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: *a, driverName: a, parameters: {a: b}}
- {apiVersion: storagemigration.k8s.io/v1, kind: StorageVersionMigration, metadata: *a, spec: {resource: {group: apps, resource: deployments}}}

- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: *a, spec: {selectors: [{cel: {expression: "true"}}], config: [{opaque: {driver: a, parameters: {a: b}}}]}}
- {apiVersion: resource.k8s.io/v1, kind: DeviceTaintRule, metadata: *a, spec: {deviceSelector: {driver: a}, taint: {key: a, effect: NoSchedule}}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  metadata: *a
  spec: &devices {devices: {requests: [{name: a, exactly: {deviceClassName: a}}, {name: b, firstAvailable: [{name: a, deviceClassName: a}]}]}}
  status: {allocation: {devices: {results: [{request: a, driver: a, pool: a, device: a}]}}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: *a, spec: {spec: *devices}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: *a
  spec:
    driver: a
    nodeName: node-0
    pool: {name: a, resourceSliceCount: 1}
    devices: [{name: a, allowMultipleAllocations: true, attributes: {a: {int: 1}}, capacity: {a: {value: 8, requestPolicy: {default: 2, validRange: {min: 2, step: 2}}}}}]

- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: *a, rules: [&rule {apiGroups: [""], resources: [pods], verbs: [list]}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: a, labels: *web}, rules: [*rule, {nonResourceURLs: ["/a/*"], verbs: [get]}], aggregationRule: {clusterRoleSelectors: [*selector]}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: *a, roleRef: {kind: Role, name: a}, subjects: &subjects [{kind: User, name: a}, {kind: ServiceAccount, namespace: default, name: a}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: *a, roleRef: {kind: ClusterRole, name: view}, subjects: *subjects}
- {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: a.b.c}}
- {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview}
- {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {user: "system:node:node-0", groups: ["system:nodes"], resourceAttributes: &access {namespace: default, verb: list, resource: pods, fieldSelector: {rawSelector: a=b}}}}
- {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, spec: {user: a, resourceAttributes: *access}}
- {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, spec: {nonResourceAttributes: {path: /a, verb: get}}}
- {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, spec: {namespace: default}}
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: *a
  spec: {request: CSR_PEM, signerName: kubernetes.io/kube-apiserver-client-kubelet, usages: [digital signature, client auth]}
  status: {conditions: [{type: Approved, status: "True"}]}
- {apiVersion: certificates.k8s.io/v1, kind: ClusterTrustBundle, metadata: *a, spec: {trustBundle: CA_PEM}}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: *a
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: node-0, nodeUID: a, maxExpirationSeconds: 3600, stubPKCS10Request: CSR_DER}

- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: FlowSchema
  metadata: *a
  spec:
    priorityLevelConfiguration: {name: workload-low}
    distinguisherMethod: {type: ByNamespace}
    rules: [{subjects: [{kind: User, user: *a}], resourceRules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: ["*"]}]}]
- {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, metadata: *a, spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {queues: 8, handSize: 1}}}}}
- {apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.a.example}, spec: {group: a.example, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: &service {namespace: default, name: absent}}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  metadata: *a
  webhooks: &webhooks
  - {name: a.b.example, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {service: *service}, rules: &pods [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]}
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: *a, webhooks: *webhooks}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  metadata: *a
  spec: {matchConstraints: {resourceRules: *pods}, paramKind: {apiVersion: v1, kind: ConfigMap}, variables: [{name: a, expression: "true"}], validations: [{expression: variables.a == true}]}
- {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: *a, spec: {policyName: web, validationActions: [Deny], paramRef: {selector: {}, parameterNotFoundAction: Deny}}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicy
  metadata: *a
  spec:
    matchConstraints: {resourceRules: *pods}
    reinvocationPolicy: IfNeeded
    mutations:
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{hostname: 'a'}}"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/spec/securityContext'}]"}}
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: *a, spec: {policyName: a}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: oars.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {plural: oars, kind: Oar}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.a, statusReplicasPath: .status.a}}
      additionalPrinterColumns: [{name: A, type: string, jsonPath: .spec.a}]
      schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {a: {type: integer}}}}}}
