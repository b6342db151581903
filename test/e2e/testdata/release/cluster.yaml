apiVersion: skiff.dev/v1alpha1
kind: Cluster
name: upgrade
nodes:
- labels: {disk: fast}
  taints: [{key: example.com/busy, value: "true", effect: PreferNoSchedule}]
network:
  podCIDRs: [10.20.0.0/16]
  serviceCIDRs: [10.30.0.0/16]
  proxyMode: nftables
  loadBalancerPools: [198.51.100.8/30]
  policy: true
apiServer:
  port: 6444
  extraArgs: {max-requests-inflight: "300"}
ports:
- {hostPort: 18080, nodePort: 30080, listenAddress: 127.0.0.1}
registries:
  plainHTTP: [registry.example]
  mirrors: {registry.example: ["http://127.0.0.1:5000"]}
  auth: {registry.example: {username: user, password: example}}
manifests: [../deployment.yaml]
