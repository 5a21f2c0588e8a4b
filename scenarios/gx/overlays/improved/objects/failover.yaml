# The objects that failover needs. patches/failover.yaml connects them to the workloads.
---
# Sentinel promotes a replica once the master has been silent for down-after-milliseconds, 30 s by default. Its
# client-reconfig-script then moves the label. A preStop hook fails over at once, as in Bitnami's chart.
apiVersion: gxsim/v1alpha1
kind: OperatorProfile
metadata: {name: sentinel}
spec:
  title: Redis Sentinel
  components:
    - name: member
      source: "Redis: sentinel.conf; bitnami/charts: prestop-sentinel.sh in bitnami/redis/templates/scripts-configmap.yaml"
      match:
        labels: {application: sentinel}
      groupLabel: app
      role:
        labels: [role]
        leader: [master]
        standby: replica
        failover: {detection: Lock, delay: 30s, promotion: 5s, needsOperator: false}
      assumes: a majority of Sentinels is up, and promotes any Ready replica in 5s; replication lag is not simulated
---
# Both peers of org1 serve the submitter and the projector, as in test-network-k8s/docs/HIGH_AVAILABILITY.md of
# fabric-samples. Their TLS certificates must include this name. Clients must detect a dead connection with gRPC keepalives
# (60 s and a timeout of 20 s), and the projector must resume from a checkpoint.
apiVersion: v1
kind: Service
metadata: {name: gateway-org1, namespace: fabric}
spec:
  selector: {app: peer, org: org1}
  ports: [{name: grpc, port: 7051}]
---
# Both namespaces deny by default. Patroni (8008) and Sentinel (26379) talk to their members and to the API servers.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: failover, namespace: backend-mainnet}
spec:
  podSelector: {matchLabels: {tier: data}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: &members [{podSelector: {matchLabels: {tier: data}}}]
      ports: &ports [{protocol: TCP, port: 8008}, {protocol: TCP, port: 26379}]
  egress:
    - {to: *members, ports: *ports}
    - to: [{ipBlock: {cidr: 198.51.100.11/32}}, {ipBlock: {cidr: 198.51.100.12/31}}]
      ports: [{protocol: TCP, port: 6443}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: failover, namespace: fabric}
spec:
  podSelector: {matchLabels: {app: ca-postgres}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: &members [{podSelector: {matchLabels: {app: ca-postgres}}}]
      ports: &ports [{protocol: TCP, port: 8008}, {protocol: TCP, port: 5432}]
  egress:
    - {to: *members, ports: *ports}
    - to: [{ipBlock: {cidr: 198.51.100.11/32}}, {ipBlock: {cidr: 198.51.100.12/31}}]
      ports: [{protocol: TCP, port: 6443}]
