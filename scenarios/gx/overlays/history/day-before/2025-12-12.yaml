# Two days before Prometheus was found unable to start. Its pod was bound to a node before the PVC name became wrong.
# Assumed: the name was already wrong on this day; the record does not say since when. Images are as in gx/operated.
# No quota is recorded as exhausted on this day, so none is exhausted here.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-12}
spec:
  base: gx/operated
  date: "2025-12-12"
  patches: [../prometheus-claim-cause.yaml, patches/prometheus-on-its-node.yaml]
