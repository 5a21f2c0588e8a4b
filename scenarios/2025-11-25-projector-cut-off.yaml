# Do users still reach backend-mainnet/svc-identity when events from Fabric stop for more than a day?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-25-projector-cut-off}
spec:
  question: Do users still reach backend-mainnet/svc-identity when events from Fabric stop for more than a day?
  base: gx/operated
  date: "2025-11-24"
  clock: "04:00"                           # assumed: the API responded again on 25 November at 04:53
  patches: [gx/overlays/history/api-limit-of-a-day.yaml]
  horizon: 89311s                          # the age of the projection when it was measured
  incident:
    happened: The projector could not reach Fabric. With the projection 24.8 hours old, no svc-identity pod was ready and the public API returned 503.
    differs: The record does not identify what reset the connection. The run ends before the fix, which raised the limit to one year.
    source: &record "gx-protocol-backend: docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov 2025"
  faults:
    - name: connection-reset
      kind: NetworkChaos
      action: partition
      selector: {workloads: [backend-mainnet/projector]}
      target: {namespaces: [fabric]}
  expect:
    - {that: "projection_age(mainnet) >= 89310s", source: *record}
    - {that: "ready(backend-mainnet/svc-identity) == 0", source: *record}
    - {that: "no_endpoint(backend-mainnet/svc-identity) >= 48m", source: *record}      # 48.5 min past the limit
