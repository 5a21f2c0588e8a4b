# What keeps working when srv1089618 and srv1092158 are both down for six hours?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: nodes-loss-srv1089618-srv1092158}
spec:
  question: What keeps working when srv1089618 and srv1092158 are both down for six hours?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  dataPlane: [ledger]
  horizon: 24h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618, srv1092158]}
      at: 14h                                # 14:00, because the clock starts at midnight
      duration: 6h                           # §9.2: a node is repaired in four to eight hours
  expect:
    - quorum(etcd) == lost                                      # one of three: no detection, no eviction, no scheduling
    - quorum_lost(etcd) == 6h
    - quorum(orderers) == lost                                  # one of five, so the ledger stalls
    - quorum_lost(orderers) >= 6h
    - quorum_lost(orderers) <= 6h1m                             # the returning orderers have to start
    - detected(srv1089618) > 24h                                # never: they return before the control plane notices
    - detected(srv1092158) > 24h
    - moved == 0
    - in_place == 38                                            # every pod on both nodes waits for its node
    - stuck == 0                                                # everything recovers with the node
    - pending == 0
    - missing == 0
    - volumes_unreachable == 19
    - volumes_lost == 0
    - fewest(backend-mainnet/svc-*) == 1                        # on the remaining node
    - undetected(backend-mainnet/svc-*) >= 6h                   # two of three connections go to dead pods throughout
    - unavailable(kube-system/kube-dns) >= 6h
    - unavailable(backend-mainnet/postgres-primary) >= 6h
    - unavailable(fabric/peer*-org1) >= 6h                      # one organisation has no peer at all
