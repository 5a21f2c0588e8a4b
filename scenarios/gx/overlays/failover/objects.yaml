# What the scenario gx/failover adds to the documented cluster. Only what gxsim reads is here, so this is not for kubectl.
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
---
apiVersion: v1
kind: Namespace
metadata: {name: longhorn-system}
---
# Assumed: three copies, although the nodes are on three continents (§1.1) and every write would wait for all of them.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: longhorn}
provisioner: driver.longhorn.io
parameters: {numberOfReplicas: "3"}
---
# Longhorn creates one instance manager per node. By default it requests 12 % of the node's 16 CPUs.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: instance-manager, namespace: longhorn-system}
spec:
  selector: {matchLabels: {longhorn.io/component: instance-manager}}
  template:
    metadata: {labels: {longhorn.io/component: instance-manager}}
    spec:
      containers:
        - name: instance-manager
          image: longhornio/longhorn-instance-manager:v1.9.0
          resources: {requests: {cpu: 1920m}}
---
# With the default, do-nothing, a volume stays attached to a failed node until someone intervenes.
apiVersion: longhorn.io/v1beta2
kind: Setting
metadata: {name: node-down-pod-deletion-policy, namespace: longhorn-system}
value: delete-both-statefulset-and-deployment-pod
