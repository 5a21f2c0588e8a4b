# What backlog builds up while four of five orderers are down for six hours, and when does the ledger catch up?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: two-node-loss}
spec:
  question: What backlog builds up while four of five orderers are down for six hours, and when does the ledger catch up?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  dataPlane: [ledger]
  clock: "13:00"
  horizon: 11h
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089618, srv1092158]}
      at: 1h
      duration: 6h
  expect:
    - quorum(orderers) == lost
    - write_gap(orderers) >= 6h
    - write_gap(orderers) <= 6h10s                              # an election or two after the nodes return
    - stood_still(mainnet) >= 6h                                # the event peer is on srv1089618
    - stood_still(mainnet) <= 7h                                # peers that were refused for hours may back off for another hour
    - outbox(mainnet) <= 1000                                   # the outbox is in postgres-0, also on srv1089618, so nothing is written
    - projector_lag(mainnet) <= 8h                              # the last block may wait for its peers throughout
    - applied_twice(mainnet) == 0
    - stuck == 0
    - volumes_lost == 0
