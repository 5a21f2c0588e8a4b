# Patroni's failover, for the scenarios gx/failover and gx/improved.
---
# §3.5, phase 2: Patroni runs in the pods of the PostgreSQL StatefulSet, without an operator. It keeps its lock in the API
# server, and labels the leader. The times are Patroni's defaults for ttl and retry_timeout. Assumed: promotion takes 5 s.
apiVersion: gxsim/v1alpha1
kind: OperatorProfile
metadata: {name: patroni}
spec:
  title: Patroni
  components:
    - name: member
      source: Patroni documentation, "Dynamic configuration settings" and "Using Patroni with Kubernetes"
      match:
        labels: {application: patroni}
      groupLabel: app
      role:
        labels: [role]
        leader: [primary]
        standby: replica
        failover: {detection: Lock, delay: 30s, promotion: 5s, needsOperator: false}
        lock: {needsAPIServer: true, retry: 10s}
      assumes: any Ready replica can be promoted, in 5s; replication lag is not simulated
