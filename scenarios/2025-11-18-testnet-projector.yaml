# Why does backend-testnet/projector get no events, although it runs?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-18-testnet-projector}
spec:
  question: Why does backend-testnet/projector get no events, although it runs?
  base: gx/operated
  date: "2025-11-18"
  patches: [gx/overlays/history/testnet-projector-on-server.yaml]
  horizon: 1h                              # chosen: it was left so, and no duration is recorded
  incident:
    happened: Testnet's projector ran and got no events, as it did not reach its peer on another server; the submitter did, and it was left so.
    differs: The record does not find out what cut the connection; testnet's databases and submitter stood on the servers, not on srv1117946.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-18-session-final-summary.md, 18 Nov 2025"
  faults:
    - name: isolation
      kind: NetworkChaos
      action: partition
      selector: {workloads: [backend-testnet/projector]}
      target: {namespaces: [fabric-testnet]}
  expect:
    - {that: "projection_age(testnet) >= 1h", source: *record}                 # no event in the whole run
    - {that: "ready(backend-testnet/projector) == 1", source: *record}
    - {that: "unavailable(backend-testnet/outbox-submitter-metrics) == 0s", source: *record}      # writes are not blocked
