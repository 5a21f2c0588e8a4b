# srv1117946 is a control-plane node and an etcd voter: I WORK_RECORD_2025-12-13.md, session 6, 13 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: v1
kind: Node
metadata:
  name: srv1117946
  labels:
    node-role.kubernetes.io/control-plane: "true"
    node-role.kubernetes.io/etcd: "true"
    node-role.kubernetes.io/master: "true"
