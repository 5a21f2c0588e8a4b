# backend-mainnet got its rule for monitoring only as part of the fix: B docs/work-records/2025-11-19-monitoring-and-chaincode-mint.md, 19 Nov.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: metrics, namespace: backend-mainnet}
$patch: delete
