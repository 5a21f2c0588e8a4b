# The submitter points to a peer in the namespace fabric-mainnet, which does not exist: I CRITICAL_FINDINGS_2025-12-25.md, 25 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: apps/v1
kind: Deployment
metadata: {name: outbox-submitter, namespace: backend-mainnet}
spec:
  template:
    spec:
      containers:
        - name: outbox-submitter
          env: [{name: FABRIC_ORG2_PEER_ENDPOINT, value: "peer0-org2.fabric-mainnet.svc.cluster.local:7051"}]
