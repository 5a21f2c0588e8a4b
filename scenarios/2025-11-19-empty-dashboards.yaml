# Why are the dashboards of the backend empty, although its pods have metrics?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-19-empty-dashboards}
spec:
  question: Why are the dashboards of the backend empty, although its pods have metrics?
  base: gx/operated
  date: "2025-11-19"
  overlays: [gx/overlays/history/testnet-default-deny-cause.yaml]
  patches: [gx/overlays/history/mainnet-closed-to-monitoring-cause.yaml]
  horizon: 10m                             # chosen: nothing changes until a policy does
  incident:
    happened: All panels of the new dashboard were empty, 21 hours after a default deny, as no policy of the backend admitted Prometheus.
    differs: The record shows one refused target and patches both namespaces; the panels stayed empty after that, as nothing was written yet.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-19-monitoring-and-chaincode-mint.md, 19 Nov 2025"
  expect:
    - {that: "targets_down(outbox-submitter) == 2", source: *record}           # of testnet and of mainnet
    - {that: "targets_down(projector) == 2", source: *record}
    - {that: "ready(backend-testnet/outbox-submitter) == 1", source: *record}  # it shows its metrics when asked from inside
