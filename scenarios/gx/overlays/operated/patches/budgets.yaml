# Removes the PDBs that did not exist. The backend has none (B k8s/, 3 Dec). Fabric got two at 15:30: one for three
# orderers, as in gx, and one for two of all peers, in objects/fabric.yaml (I WORK_RECORD_2025-12-13.md, session 5, 13 Dec).
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: svc-identity, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: svc-wallet, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: svc-tokenomics, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: api-gateway, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: outbox-submitter, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: projector, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: postgres, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: redis, namespace: backend-mainnet}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: peer-org1, namespace: fabric}
$patch: delete
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: peer-org2, namespace: fabric}
$patch: delete
