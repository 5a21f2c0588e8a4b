# What would PostgreSQL failover and replicated volumes change when srv1089618 is down for six hours?
# node-loss.yaml is the same failure in the documented cluster.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: failover}
spec:
  question: What would PostgreSQL failover and replicated volumes change when srv1089618 is down for six hours?
  base: gx
  overlays: [gx/overlays/failover/patroni-profile.yaml, gx/overlays/failover/objects.yaml]
  patches: [gx/overlays/failover/patroni-patches.yaml, gx/overlays/failover/patches.yaml]
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(orderers) == kept
    - quorum(etcd) == kept
    - stuck == 0
    - pending == 0
    - missing == 0
    - volumes_unreachable == 5                                  # was 9: two orderers, a peer, its CouchDB and postgres-0
    - volumes_lost == 0
    # Failover. The lock expires after 30 s, before Kubernetes notices the failure, and promotion takes 5 s.
    - unavailable(backend-mainnet/postgres-primary) >= 30s      # was 6h
    - unavailable(backend-mainnet/postgres-primary) <= 45s
    - unavailable(backend-mainnet/svc-*) <= 45s                 # was 6h
    # Replicated volumes. A pod moves after detection, the 300 s toleration and its grace period.
    - unavailable(backend-mainnet/redis-master) >= 6m           # was 6h
    - unavailable(backend-mainnet/redis-master) <= 9m
    - unavailable(fabric/ca-postgres) <= 9m                     # was 6h
    - unavailable(fabric/ca-org1) <= 9m                         # was 6h
    # Neither helps these.
    - unavailable(kube-system/kube-dns) >= 6m                   # it still has one replica
    - unavailable(fabric/peer0-org1) >= 6h                      # the projector reads only from this peer
