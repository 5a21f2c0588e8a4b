# Do users still reach backend-mainnet/svc-identity when events from Fabric stop for more than a day?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-25-projector-cut-off}
spec:
  question: Do users still reach backend-mainnet/svc-identity when events from Fabric stop for more than a day?
  base: gx/operated
  date: "2025-11-24"
  clock: "04:00"                           # chosen: the API answered again on 25 November at 04:53
  patches: [gx/overlays/history/api-limit-of-a-day.yaml]
  horizon: 89311s                          # the age of the projection when it was measured
  incident:
    happened: The projector did not reach Fabric; with a projection of 24.8 hours no pod of svc-identity was ready, and the public API answered 503.
    differs: The record does not find out what reset the connection; the run ends before the cure, a limit of one year.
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
