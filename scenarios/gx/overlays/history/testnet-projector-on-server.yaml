# Testnet's projector ran on srv1089618, which had its image: B docs/work-records/2025-11-18-testnet-api-deployment-and-testing.md, 18 Nov.
# Assumed: a node selector keeps it there, and testnet has a channel with one command per 100 s, like mainnet.
# B is the repository gx-protocol-backend. Dates are in 2025.
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: projector, namespace: backend-testnet}
spec:
  template:
    spec:
      nodeSelector: {kubernetes.io/hostname: srv1089618}
---
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: testnet-projector-on-server}
spec:
  pods:
    - {namespace: backend-testnet, deployment: projector, nodes: [srv1089618]}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: testnet-projector-on-server}
spec:
  localImages:
    - {$patch: merge}
    - {image: "gx-protocol/projector:2.0.11", nodes: [srv1089618], source: "B docs/work-records/2025-11-18-testnet-api-deployment-and-testing.md, 18 Nov"}
  ledgers:
    - {$patch: merge}
    - name: testnet
      outbox: backend-testnet/postgres-primary
      rate: 0.01
      submitter: backend-testnet/outbox-submitter
      endorsers: {org1: [fabric-testnet/peer0-org1], org2: [fabric-testnet/peer0-org2]}
      chaincode: fabric-testnet/chaincode
      orderers: testnet-orderers
      eventPeer: fabric-testnet/peer0-org1
      projector: backend-testnet/projector
      source: "the peer: B docs/work-records/2025-11-18-session-2-database-connectivity-investigation.md, 18 Nov; chosen: all else"
