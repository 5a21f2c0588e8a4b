# Can the two remaining nodes run everything when srv1089624 and the worker srv1117946 both fail?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: nodes-loss-srv1089624-srv1117946}
spec:
  question: Can the two remaining nodes run everything when srv1089624 and the worker srv1117946 both fail?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  dataPlane: [ledger]
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089624, srv1117946]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(etcd) == kept                                      # two of three
    - tolerates_members(etcd) == 0
    - quorum(orderers) == kept
    - tolerates_members(orderers) == 1
    - tolerates_nodes(orderers) == 0
    - detected(srv1089624) >= 40s                               # lease up to 10 s old, 50 s grace period, checked every 5 s
    - detected(srv1089624) <= 55s
    - detected(srv1117946) >= 40s
    - detected(srv1117946) <= 55s
    - moved == 11
    - in_place == 12
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 8
    - volumes_lost == 0
    - unavailable(backend-mainnet/svc-*) == 0s
    - without(backend-mainnet/svc-*) <= 20m                     # delayed by the quota; see node-loss.yaml
    - unavailable(fabric/chaincode) >= 342s
    - unavailable(fabric/chaincode) <= 370s
    - unavailable(monitoring/prometheus) >= 6h
    - requests(cpu) < 75%                                       # two nodes run everything
