# What do users in each region experience while srv1089624 is down for an hour, and what happens to their writes?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: users-feel}
spec:
  question: What do users in each region experience while srv1089624 is down for an hour, and what happens to their writes?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  clock: "13:30"
  horizon: 2h
  dataPlane: [traffic, ledger]               # simulate every request, and follow each write to the projection
  faults:
    - name: loss
      kind: NodeChaos
      action: node-stop
      selector: {nodes: [srv1089624]}
      at: 30m
      duration: 1h
  expect:
    - quorum(orderers) == kept
    - undetected(backend-mainnet/svc-*) >= 40s
    - undetected(backend-mainnet/svc-*) <= 55s
    - stuck == 0
    - missing == 0
