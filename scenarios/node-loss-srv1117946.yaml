# What happens when the worker srv1117946 fails while it runs only DaemonSet pods?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: node-loss-srv1117946}
spec:
  question: What happens when the worker srv1117946 fails while it runs only DaemonSet pods?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1117946]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(orderers) == kept
    - tolerates_members(orderers) == 2
    - tolerates_nodes(orderers) == 1
    - quorum(etcd) == kept
    - tolerates_members(etcd) == 1
    - detected(srv1117946) >= 40s                               # lease up to 10 s old, 50 s grace period, checked every 5 s
    - detected(srv1117946) <= 55s
    - moved == 0
    - in_place == 2                                             # DaemonSet pods are never evicted
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 0
    - unavailable(backend-mainnet/*) == 0s
    - unavailable(fabric/*) == 0s
