# svc-admin is not ready once the projection is older than 5000 ms: B docs/work-records/2025-11-23-projector-fabric-connectivity-fix.md, 23 Nov.
# B is the repository gx-protocol-backend. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: admin-limit-of-five-seconds}
spec:
  needs:
    - {$patch: merge}
    - {from: backend-mainnet/Deployment/svc-admin, to: Projection/mainnet, kind: ready, olderThan: 5s,
       source: "B docs/work-records/2025-11-23-projector-fabric-connectivity-fix.md, 23 Nov"}
