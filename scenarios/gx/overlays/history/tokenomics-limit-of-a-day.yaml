# svc-tokenomics is not ready once the projection is older than 24 h: I WORK_RECORD_2025-12-13.md, session 3, 13 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: tokenomics-limit-of-a-day}
spec:
  needs:
    - {$patch: merge}
    - {from: backend-mainnet/Deployment/svc-tokenomics, to: Projection/mainnet, kind: ready, olderThan: 24h,
       source: "I WORK_RECORD_2025-12-13.md, session 3, 13 Dec"}
