# The devnet quota allows 3 PVCs: I WORK_RECORD_2025-12-25.md, part 8, 25 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: v1
kind: ResourceQuota
metadata: {name: backend-devnet, namespace: backend-devnet}
spec:
  hard: {persistentvolumeclaims: "3"}
