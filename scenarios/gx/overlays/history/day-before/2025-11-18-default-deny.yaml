# The change of 18 November: the backend gets a default-deny policy, and no policy allows monitoring.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-18-default-deny}
spec:
  base: gx/operated
  date: "2025-11-18"
  overlays: [../testnet-default-deny-cause.yaml]
  patches: [../mainnet-closed-to-monitoring-cause.yaml]
