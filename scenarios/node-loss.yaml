# What happens when srv1089618 fails at 14:00 and returns after the documented repair time of six hours?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: node-loss}
spec:
  question: What happens when srv1089618 fails at 14:00 and returns after the documented repair time of six hours?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(orderers) == kept                                  # three of five
    - tolerates_members(orderers) == 0
    - tolerates_nodes(orderers) == 0
    - quorum(etcd) == kept                                      # two of three
    - tolerates_members(etcd) == 0
    # By default, the controller manager leads on this node. Another takes over when the 15 s lease expires and a retry
    # (every 2 s) notices, and then gives every node a full 50 s grace period. If another node were the leader,
    # detection would take 40 to 55 s.
    - detected(srv1089618) >= 65s
    - detected(srv1089618) <= 75s
    - moved == 10                                               # Deployment pods, 300 s after detection
    - in_place == 11                                            # nine pods with local volumes and two DaemonSet pods
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 9
    - volumes_lost == 0
    - no_endpoint(backend-mainnet/svc-*) == 0s                  # two of three replicas are left
    - unavailable(backend-mainnet/svc-*) >= 6h                  # but every request depends on postgres-primary
    - undetected(backend-mainnet/svc-*) >= 65s                  # a third of the connections goes to dead pods
    - undetected(backend-mainnet/svc-*) <= 75s
    - unavailable(kube-system/kube-dns) >= 367s                 # one replica: detection, 300 s toleration, start-up
    - unavailable(kube-system/kube-dns) <= 390s
    - unavailable(backend-mainnet/postgres-primary) >= 6h       # postgres-0 and its volume wait for the node
    - unavailable(backend-mainnet/postgres-primary) <= 6h1m
    - unavailable(fabric/ca-postgres) >= 6h                     # so no CA can enrol an identity
    # The quota of backend-mainnet fits four of the six replacement pods. It counts a dead pod until a minute after its
    # eviction and is recalculated every five minutes. A rejected ReplicaSet retries when its back-off ends.
    # Which two must wait is random. The first pattern matches every workload except the databases and svc-tokenomics.
    - without(backend-mainnet/*[!s]) > 6m30s
    - without(backend-mainnet/svc-*) <= 20m
    - without(backend-mainnet/api-gateway) <= 20m
    - without(backend-mainnet/outbox-submitter) <= 20m
    - without(backend-mainnet/projector) <= 20m
    - requests(cpu) < 70%                                       # on the fullest node
