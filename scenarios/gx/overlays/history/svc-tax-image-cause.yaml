# Only some nodes have the image of svc-tax: I WORK_RECORD_2025-12-13.md, sessions 3 and 9, 13 Dec.
# This reverts images-on-all-nodes.yaml, which describes the day without the cause of the incident. The image is on the
# two nodes that ran it at noon (gx/operated). Assumed: it is on no other node.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: svc-tax-image}
spec:
  localImages:
    - {image: "gx-protocol/*", source: "I WORK_RECORD_2025-12-13.md, session 3, 13 Dec"}
