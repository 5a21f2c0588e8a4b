# Why do some requests fail while every pod is ready?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-25-three-databases}
spec:
  question: Why do some requests fail while every pod is ready?
  base: gx/operated
  date: "2025-11-25"
  patches: [gx/overlays/history/postgres-1-empty.yaml, gx/overlays/history/one-name-for-three-cause.yaml]
  dataPlane: [traffic]
  horizon: 24h                             # assumed: about 860 writes, so the failed share varies by 1.6 points
  incident:
    happened: A third of the registrations failed because postgres-primary routed to three databases that do not replicate, one of them empty.
    differs: postgres-2 also appeared to lack twelve columns. The record gives neither a request count nor a duration.
    source: &record "gx-protocol-backend: docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov 2025"
  expect:                                  # 33% fail, within three standard deviations
    - {that: "answered(identity-write) >= 62%", source: *record}
    - {that: "answered(identity-write) <= 72%", source: *record}
