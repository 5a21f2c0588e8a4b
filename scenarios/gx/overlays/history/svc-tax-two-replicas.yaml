# svc-tax runs only where its image is, with two replicas: I WORK_RECORD_2025-12-13.md, session 3, 13 Dec.
# At noon it ran on srv1089624 and srv1092158 (gx/operated). Assumed: one pod remains on each.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-tax, namespace: backend-mainnet}
spec: {replicas: 2}
---
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: svc-tax-two-replicas}
spec:
  pods:
    - {namespace: backend-mainnet, deployment: svc-tax, nodes: [srv1089624, srv1092158]}
