# Only two nodes have the image of svc-tax: I WORK_RECORD_2025-12-13.md, sessions 3 and 9, 13 Dec.
# chosen: srv1092158 is the server without it. The list is that of gx/operated, less this image.
# B is the repository gx-protocol-backend, I is gx-infra-arch; dates are of 2025.
apiVersion: v1
kind: Node
metadata: {name: srv1092158}
status:
  images:
    - {names: ["docker.io/gx-protocol/svc-identity:2.0.8"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-admin:2.0.6"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-tokenomics:2.0.6"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-organization:2.0.6"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-loanpool:2.0.6"], sizeBytes: 1610000000}
    - {names: ["docker.io/gx-protocol/svc-governance:2.0.6"], sizeBytes: 1610000000}
