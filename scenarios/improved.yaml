# What does the improved design do on a day without faults?
# It runs on the same four nodes as gx. gx/improved-node-loss fails one of them.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: improved}
spec:
  question: What does the improved design do on a day without faults?
  base: gx
  overlays: [gx/overlays/failover/patroni-profile.yaml, gx/overlays/improved/objects]
  patches: [gx/overlays/failover/patroni-patches.yaml, gx/overlays/improved/patches]
  horizon: 24h
  expect:
    - pending == 0
    - missing == 0
    - unavailable(*) == 0s
