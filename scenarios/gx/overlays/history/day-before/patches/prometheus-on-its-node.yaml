# The pod was bound to a node: gx-protocol-backend docs/work-records/work_record_2025-12-14.md, 14 Dec 2025. Assumed: the one in gx.
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: prometheus-on-its-node}
spec:
  pods:
    - {namespace: monitoring, pod: prometheus-0, node: srv1089624}
