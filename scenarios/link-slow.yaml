# Packets to and from srv1089618 take 300 ms longer for 20 minutes. Who notices?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: link-slow}
spec:
  question: Packets to and from srv1089618 take 300 ms longer for 20 minutes. Who notices?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  dataPlane: [ledger]
  clock: "09:00"
  horizon: 1h
  faults:
    - name: slow
      kind: NetworkChaos
      action: delay
      selector: {nodes: [srv1089618]}
      at: 20m
      duration: 20m
      parameters: {latency: 300ms}
  expect:
    - elections(orderers) == 0                                  # delay alone drops no heartbeat
    - elections(etcd) == 0
    - stood_still(mainnet) == 0s
    - commit_p99(mainnet) >= 2s                                 # endorsement, broadcast and delivery all cross the slow link
    - commit_p99(mainnet) <= 4s
    - projector_lag(mainnet) <= 5s                              # the threshold of a documented alert
    - outbox(mainnet) <= 100
    - unavailable(backend-mainnet/*) == 0s
