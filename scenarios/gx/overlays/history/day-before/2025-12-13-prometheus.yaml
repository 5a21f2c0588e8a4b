# The day before Prometheus was found to be down. Assumed: it was already down; the record does not say since when.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-prometheus}
spec:
  base: gx/operated
  date: "2025-12-13"
  horizon: 10m        # assumed: nothing changes until the PVC does
  patches: [../prometheus-claim-cause.yaml]
