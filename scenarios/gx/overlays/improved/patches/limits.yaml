# Lets the remaining pods take over the load of a failed node. Pods use 70 % of their CPU limit, so the last of two
# replicas would need 140 %. The limits are doubled; the requests stay.
---
# A quota counts the pods of a failed node and their replacements: limits of 44.6 CPUs, and 12 more for six replacements.
apiVersion: v1
kind: ResourceQuota
metadata: {name: backend-mainnet, namespace: backend-mainnet}
spec:
  hard: {requests.cpu: "20", limits.cpu: "60", requests.memory: 40Gi, limits.memory: 80Gi}
---
# All of monitoring's Deployments are on one node.
apiVersion: v1
kind: ResourceQuota
metadata: {name: monitoring, namespace: monitoring}
spec:
  hard: {requests.cpu: "3", requests.memory: 9Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-identity, namespace: backend-mainnet}
spec: {template: {spec: {containers: [{name: svc-identity, resources: {limits: {cpu: 2000m}}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-wallet, namespace: backend-mainnet}
spec: {template: {spec: {containers: [{name: svc-wallet, resources: {limits: {cpu: 2000m}}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-tokenomics, namespace: backend-mainnet}
spec: {template: {spec: {containers: [{name: svc-tokenomics, resources: {limits: {cpu: 2000m}}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api-gateway, namespace: backend-mainnet}
spec: {template: {spec: {containers: [{name: api-gateway, resources: {limits: {cpu: 2000m}}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: outbox-submitter, namespace: backend-mainnet}
spec: {template: {spec: {containers: [{name: outbox-submitter, resources: {limits: {cpu: 2000m}}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: projector, namespace: backend-mainnet}
spec: {template: {spec: {containers: [{name: projector, resources: {limits: {cpu: 2000m}}}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: chaincode, namespace: fabric}
spec: {template: {spec: {containers: [{name: chaincode, resources: {limits: {cpu: 1000m}}}]}}}
