# What happens when srv1092158, which runs two orderers and the second peer of each organisation, is down for six hours?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: node-loss-srv1092158}
spec:
  question: What happens when srv1092158, which runs two orderers and the second peer of each organisation, is down for six hours?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1092158]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(orderers) == kept                                  # three of five
    - tolerates_members(orderers) == 0
    - tolerates_nodes(orderers) == 0
    - quorum(etcd) == kept
    - tolerates_members(etcd) == 0
    - detected(srv1092158) >= 40s                               # lease up to 10 s old, 50 s grace period, checked every 5 s
    - detected(srv1092158) <= 55s
    - moved == 5
    - in_place == 12                                            # ten pods with local volumes and two DaemonSet pods
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 10
    - volumes_lost == 0
    - unavailable(backend-mainnet/svc-*) == 0s
    - unavailable(backend-mainnet/postgres-primary) == 0s
    - unavailable(fabric/peer0-*) == 0s                         # each organisation keeps its first peer
    - unavailable(fabric/peer1-*) >= 6h
    - without(backend-mainnet/svc-*) <= 20m                     # one replacement may wait for the quota; see node-loss.yaml
