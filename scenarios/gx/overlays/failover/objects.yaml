# Longhorn, which the scenario gx/failover adds. Only what gxsim reads is here, so this is not for kubectl.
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
