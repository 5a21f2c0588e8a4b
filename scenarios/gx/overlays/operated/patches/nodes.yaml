# The nodes, and the operator's own images on each.
# Sizes: I audit-outputs/vps2-* to vps5-*, 13 Dec. `df -h` and `free -h` count in powers of two, so 399G is 399Gi.
#   Assumed: nothing is reserved except the 5% of the disk at which K3s evicts.
# MetalLB assigned addresses (I audit-outputs/vps2-*, 13 Dec). The K3s server that joined that evening had ServiceLB disabled
#   (I commands-reference/MIGRATION_COMMANDS_LOG_PHASE3_ONWARDS.md, 13 Dec). Assumed: so did these, as no ServiceLB pod is listed.
# Images were copied to nodes by hand, and no registry had them (I WORK_RECORD_2025-12-13.md, session 3).
#   svc-identity 2.0.8 on the three control-plane nodes: B docs/work-records/work_record_2025-12-10.md, 10 Dec.
#   projector 2.0.8, imported on one node only: B docs/work-records/work_record_2025-12-11.md, 11 Dec.
#   The testnet images on srv1117946: B docs/work-records/2025-11-19-resource-cleanup-and-image-transfer.md, 19 Nov.
#   Every other image is on the nodes that ran it (placement.yaml). Assumed: it is on no other node.
#   Sizes of svc-identity, projector, outbox-submitter and chaincode: I audit-outputs/vps2-*, vps3-*, 13 Dec;
#   of outbox-submitter 2.0.8 and five more API services: I WORK_RECORD_2025-12-14.md, 14 Dec.
#   Assumed: other versions have the same size, and svc-tax is as large as svc-governance.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: v1
kind: Node
metadata:
  name: srv1089618
  annotations: {k3s.io/node-args: '["server", "--disable", "servicelb"]'}
status:
  capacity: {cpu: "8", memory: 31Gi, ephemeral-storage: 399Gi}
  allocatable: {cpu: "8", memory: 31Gi, ephemeral-storage: 379Gi}
  images:
    - {names: ["docker.io/gx-protocol/svc-identity:2.0.8"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-admin:2.0.6"], sizeBytes: 1110000000}
    - {names: ["docker.io/gx-protocol/outbox-submitter:2.0.8"], sizeBytes: 1360000000}
    - {names: ["docker.io/gx-protocol/projector:2.0.8"], sizeBytes: 1340000000}
    - {names: ["docker.io/gx-protocol/gxtv3-chaincode:2.11"], sizeBytes: 173000000}
---
apiVersion: v1
kind: Node
metadata:
  name: srv1089624
  annotations: {k3s.io/node-args: '["server", "--disable", "servicelb"]'}
status:
  capacity: {cpu: "8", memory: 31Gi, ephemeral-storage: 399Gi}
  allocatable: {cpu: "8", memory: 31Gi, ephemeral-storage: 379Gi}
  images:
    - {names: ["docker.io/gx-protocol/svc-identity:2.0.8"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-admin:2.0.6"], sizeBytes: 1110000000}
    - {names: ["docker.io/gx-protocol/svc-tokenomics:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-organization:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-loanpool:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-governance:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-tax:2.0.6"], sizeBytes: 1100000000}
---
apiVersion: v1
kind: Node
metadata:
  name: srv1092158
  annotations: {k3s.io/node-args: '["server", "--disable", "servicelb"]'}
status:
  capacity: {cpu: "8", memory: 31Gi, ephemeral-storage: 399Gi}
  allocatable: {cpu: "8", memory: 31Gi, ephemeral-storage: 379Gi}
  images:
    - {names: ["docker.io/gx-protocol/svc-identity:2.0.8"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-admin:2.0.6"], sizeBytes: 1110000000}
    - {names: ["docker.io/gx-protocol/svc-tokenomics:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-organization:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-loanpool:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-governance:2.0.6"], sizeBytes: 1100000000}
    - {names: ["docker.io/gx-protocol/svc-tax:2.0.6"], sizeBytes: 1100000000}
---
apiVersion: v1
kind: Node
metadata:
  name: srv1117946
  labels: {topology.kubernetes.io/region: asia-southeast}    # Kuala Lumpur: B docs/infrastructure/LOADBALANCING.md, 16 Nov
status:
  capacity: {cpu: "8", memory: 31Gi, ephemeral-storage: 399Gi}
  allocatable: {cpu: "8", memory: 31Gi, ephemeral-storage: 379Gi}
  images:
    - {names: ["docker.io/gx-protocol/svc-identity:2.0.14"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/outbox-submitter:2.0.13"], sizeBytes: 1140000000}
    - {names: ["docker.io/gx-protocol/projector:2.0.11"], sizeBytes: 1340000000}
    - {names: ["docker.io/gx-protocol/gxtv3-chaincode:2.11"], sizeBytes: 173000000}
