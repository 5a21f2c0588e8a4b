# What does the cluster do on a day without faults, as its operator recorded it on 13 December 2025?
# gx/overlays/operated/README.md lists the differences from the report, and the assumptions.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: operated}
spec:
  question: What does the cluster do on a day without faults, as its operator recorded it on 13 December 2025?
  base: gx
  overlays: [gx/overlays/operated/objects]
  patches: [gx/overlays/operated/patches]
  horizon: 24h
  expect:
    - pending == 0
    - missing == 0
    - unavailable(*) == 0s
