# Why are the backend dashboards empty although its pods expose metrics?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-19-empty-dashboards}
spec:
  question: Why are the backend dashboards empty although its pods expose metrics?
  base: gx/operated
  date: "2025-11-19"
  overlays: [gx/overlays/history/testnet-default-deny-cause.yaml]
  patches: [gx/overlays/history/mainnet-closed-to-monitoring-cause.yaml]
  horizon: 10m                             # assumed: nothing changes until a policy does
  incident:
    happened: All panels of the new dashboard were empty 21 hours after a default-deny policy was applied, because no backend policy allowed Prometheus.
    differs: The record shows one blocked target and patches both namespaces. The panels stayed empty afterwards because nothing had been written yet.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-19-monitoring-and-chaincode-mint.md, 19 Nov 2025"
  expect:
    - {that: "targets_down(outbox-submitter) == 2", source: *record}           # in testnet and in mainnet
    - {that: "targets_down(projector) == 2", source: *record}
    - {that: "ready(backend-testnet/outbox-submitter) == 1", source: *record}  # it serves its metrics when queried from inside the pod
