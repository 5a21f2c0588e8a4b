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
    - commit_p99(mainnet) >= 5s                                 # each call of the chaincode crosses the slow link
    - commit_p99(mainnet) <= 12s
    - projector_lag(mainnet) <= 5s                              # the threshold of a documented alert
    - outbox(mainnet) <= 400
    - unavailable(backend-mainnet/*) == 0s
