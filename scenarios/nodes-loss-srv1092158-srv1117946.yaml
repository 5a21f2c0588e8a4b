# What happens when a whole region fails, with srv1092158 and the worker srv1117946?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: nodes-loss-srv1092158-srv1117946}
spec:
  question: What happens when a whole region fails, with srv1092158 and the worker srv1117946?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  dataPlane: [ledger]
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1092158, srv1117946]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(etcd) == kept                                      # two of three
    - tolerates_members(etcd) == 0
    - quorum(orderers) == kept
    - tolerates_members(orderers) == 0
    - tolerates_nodes(orderers) == 0
    - detected(srv1092158) >= 40s                               # lease up to 10 s old, 50 s grace period, checked every 5 s
    - detected(srv1092158) <= 55s
    - detected(srv1117946) >= 40s
    - detected(srv1117946) <= 55s
    - moved == 5
    - in_place == 14
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 10
    - volumes_lost == 0
    - unavailable(backend-mainnet/svc-*) == 0s
    - without(backend-mainnet/svc-*) <= 20m                     # delayed by the quota; see node-loss.yaml
    - unavailable(fabric/peer0-*) == 0s
    - requests(cpu) < 75%                                       # two nodes run everything
