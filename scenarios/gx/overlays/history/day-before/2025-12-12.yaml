# Two days before Prometheus was found not to start. Its pod had a node from before its claim was named wrongly.
# chosen: the name was wrong on this day; the record does not say since when. Images lie as in gx/operated.
# No quota is recorded as full on this day, so that none is here.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-12}
spec:
  base: gx/operated
  date: "2025-12-12"
  patches: [../prometheus-claim-cause.yaml, patches/prometheus-on-its-node.yaml]
