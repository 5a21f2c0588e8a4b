# The day before Prometheus was found not to run. chosen: it was so on this day; the record does not say since when.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-prometheus}
spec:
  base: gx/operated
  date: "2025-12-13"
  horizon: 10m        # chosen: nothing changes until the claim does
  patches: [../prometheus-claim-cause.yaml]
