# The front-end pods lack the label that the policy allows: I WORK_RECORD_2025-12-25.md, issue 2, 25 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: apps/v1
kind: Deployment
metadata: {name: gx-wallet-frontend, namespace: backend-mainnet}
spec:
  template:
    metadata: {labels: {tier: null}}
