# Where do pods run if only the manifests decide, and what happens then if srv1089618 fails?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: from-scratch}
spec:
  question: Where do pods run if only the manifests decide, and what happens then if srv1089618 fails?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(orderers) == kept                                  # spread at random, but never more than two on a node
    - tolerates_nodes(orderers) >= 0
    - quorum(etcd) == kept
    - tolerates_members(etcd) == 0
    # The controller manager led on this node. Another takes over after 17 s, and then gives every node a full 50 s grace period.
    - detected(srv1089618) >= 65s
    - detected(srv1089618) <= 75s
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_lost == 0
    - unavailable(backend-mainnet/svc-*) == 0s                  # spread by preference; another seed may put their database on this node
    - unavailable(backend-mainnet/postgres-primary) <= 6h1m     # 0 if postgres-0 happens to run on another node
