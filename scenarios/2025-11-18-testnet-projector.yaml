# Why does backend-testnet/projector receive no events although it is running?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-18-testnet-projector}
spec:
  question: Why does backend-testnet/projector receive no events although it is running?
  base: gx/operated
  date: "2025-11-18"
  patches: [gx/overlays/history/testnet-projector-on-server.yaml]
  horizon: 1h                              # assumed: it was left unfixed, and no duration is recorded
  incident:
    happened: The testnet projector was running but received no events, because it could not reach its peer on another node. The submitter could. The problem was left unfixed.
    differs: The record does not identify what broke the connection. The testnet databases and submitter ran on the control-plane nodes, not on srv1117946.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-18-session-final-summary.md, 18 Nov 2025"
  faults:
    - name: isolation
      kind: NetworkChaos
      action: partition
      selector: {workloads: [backend-testnet/projector]}
      target: {namespaces: [fabric-testnet]}
  expect:
    - {that: "projection_age(testnet) >= 1h", source: *record}                 # no event during the whole run
    - {that: "ready(backend-testnet/projector) == 1", source: *record}
    - {that: "unavailable(backend-testnet/outbox-submitter-metrics) == 0s", source: *record}      # writes are not blocked
