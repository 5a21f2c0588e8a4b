# The pods of the testnet backend, and the five images that it needed: B docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov.
# Assumed: all are new and target srv1117946, with requests that fit there. Image sizes are as in gx/operated.
# B is the repository gx-protocol-backend. Dates are in 2025.
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-identity, namespace: backend-testnet}
spec:
  replicas: 2
  template: {spec: {containers: [{name: svc-identity, resources: {requests: {cpu: 100m}}}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: projector, namespace: backend-testnet}
spec:
  template: {spec: {containers: [{name: projector, resources: {requests: {cpu: 100m}}}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: outbox-submitter, namespace: backend-testnet}
spec:
  replicas: 3
  template: {spec: {containers: [{name: outbox-submitter, resources: {requests: {cpu: 100m}}}]}}
---
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: testnet-pods}
spec:
  pods:
    - {namespace: backend-testnet, deployment: svc-identity, $patch: delete}
    - {namespace: backend-testnet, deployment: outbox-submitter, $patch: delete}
    - {namespace: backend-testnet, deployment: projector, $patch: delete}
---
apiVersion: v1
kind: Node
metadata: {name: srv1117946}
status:
  images:
    - {names: ["docker.io/gx-protocol/svc-identity:2.0.14"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-admin:2.0.14"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-tokenomics:2.0.14"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/outbox-submitter:2.0.13"], sizeBytes: 1140000000}
    - {names: ["docker.io/gx-protocol/projector:2.0.11"], sizeBytes: 1340000000}
    - {names: ["docker.io/gx-protocol/gxtv3-chaincode:2.11"], sizeBytes: 173000000}
