# The change of 17 November, which reserves srv1117946 for testnet.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-17-taint}
spec:
  base: gx/operated
  date: "2025-11-17"
  patches: [patches/taint.yaml]
