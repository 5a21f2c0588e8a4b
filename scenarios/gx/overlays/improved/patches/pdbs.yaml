# Lets drains finish. With two replicas, the documented minAvailable: 2 allows no eviction.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: outbox-submitter, namespace: backend-mainnet}
spec: {minAvailable: 1}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: projector, namespace: backend-mainnet}
spec: {minAvailable: 1}
