# Puts PostgreSQL under Patroni, for the scenarios gx/failover and gx/improved.
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: backend-mainnet}
spec:
  template:
    metadata: {labels: {application: patroni}}
---
# The Service follows the leader instead of postgres-0.
apiVersion: v1
kind: Service
metadata: {name: postgres-primary, namespace: backend-mainnet}
spec:
  selector: {statefulset.kubernetes.io/pod-name: null, role: primary}
