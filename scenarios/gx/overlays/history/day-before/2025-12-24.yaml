# The day before mainnet was found to accept no writes, with the peer's address still correct.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-24}
spec:
  base: gx/operated
  date: "2025-12-24"
  patches: [../after-reinstall.yaml, ../submitter-asks-both.yaml]
