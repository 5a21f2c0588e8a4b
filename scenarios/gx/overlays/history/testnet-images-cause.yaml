# srv1117946 had none of the five backend images, which had not yet been copied from srv1092158: B docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov.
# B is the repository gx-protocol-backend. Dates are in 2025.
---
apiVersion: v1
kind: Node
metadata: {name: srv1117946}
status:
  images:
    - {names: ["docker.io/gx-protocol/gxtv3-chaincode:2.11"], sizeBytes: 173000000}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: testnet-images-cause}
spec:
  localImages:
    - {$patch: merge}
    - {image: "gx-protocol/svc-*:2.0.14", nodes: [srv1092158], source: &record "B docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov"}
    - {image: "gx-protocol/outbox-submitter:2.0.13", nodes: [srv1092158], source: *record}
    - {image: "gx-protocol/projector:2.0.11", nodes: [srv1092158], source: *record}
