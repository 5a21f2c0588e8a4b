# The API is not ready once the projection is older than 24 h: B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov.
# The record names svc-identity. Assumed: the same applies to the other six, which read the same ConfigMap.
# B is the repository gx-protocol-backend. Dates are in 2025.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: backend, namespace: backend-mainnet}
data: {PROJECTION_LAG_THRESHOLD_MS: "86400000"}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: api-limit-of-a-day}
spec:
  needs:
    - {$patch: merge}
    - {from: backend-mainnet/Deployment/svc-identity, to: Projection/mainnet, kind: ready, olderThan: 24h,
       source: &day "B docs/operations/INFRASTRUCTURE_FIXES_2025-11-25.md, 25 Nov"}
    - {from: backend-mainnet/Deployment/svc-admin, to: Projection/mainnet, kind: ready, olderThan: 24h, source: *day}
    - {from: backend-mainnet/Deployment/svc-tokenomics, to: Projection/mainnet, kind: ready, olderThan: 24h, source: *day}
    - {from: backend-mainnet/Deployment/svc-organization, to: Projection/mainnet, kind: ready, olderThan: 24h, source: *day}
    - {from: backend-mainnet/Deployment/svc-loanpool, to: Projection/mainnet, kind: ready, olderThan: 24h, source: *day}
    - {from: backend-mainnet/Deployment/svc-governance, to: Projection/mainnet, kind: ready, olderThan: 24h, source: *day}
    - {from: backend-mainnet/Deployment/svc-tax, to: Projection/mainnet, kind: ready, olderThan: 24h, source: *day}
