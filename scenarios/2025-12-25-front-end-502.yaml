# Do users reach the new web front end?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-25-front-end-502}
spec:
  question: Do users reach the new web front end?
  base: gx/operated
  date: "2025-12-25"
  overlays: [gx/overlays/history/front-end.yaml]
  patches: [gx/overlays/history/after-reinstall.yaml, gx/overlays/history/front-end-users.yaml, gx/overlays/history/front-end-label-cause.yaml]
  horizon: 5m
  dataPlane: [traffic]
  incident:
    happened: "The web front end returned 502 because the policy allows ingress-nginx to reach only pods with the label tier: api. The label was added."
    differs: The run has no status codes, only failed requests. The manifest of the front end is not public, so it is assumed.
    source: &record "gx-infra-arch: WORK_RECORD_2025-12-25.md, issue 2, 25 Dec 2025"
  expect:
    - {that: "answered(pages) == 0%", source: *record}
    - {that: "ready(backend-mainnet/gx-wallet-frontend) == 1", source: *record}
