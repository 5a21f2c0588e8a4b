# The submitter itself calls a peer of each organisation, and is given the address of the second, as in devnet and testnet (I
# WORK_RECORD_2025-12-25.md, finding 4, 25 Dec). Assumed: it submits nothing without that peer, because both must endorse.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: submitter-asks-both}
spec:
  needs:
    - {$patch: merge}
    - {from: backend-mainnet/Deployment/outbox-submitter, to: Service/peer0-org2, namespace: fabric,
       source: "I WORK_RECORD_2025-12-25.md, finding 4, 25 Dec"}
