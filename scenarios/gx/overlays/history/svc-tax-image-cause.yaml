# Only some nodes have the image of svc-tax: I WORK_RECORD_2025-12-13.md, sessions 3 and 9, 13 Dec.
# This takes back images-on-all-nodes.yaml, which is what the day would have been without its cause. So the image is on the two
# nodes that ran it at noon (gx/operated); chosen: on no other.
# B is the repository gx-protocol-backend, I is gx-infra-arch; dates are of 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: svc-tax-image}
spec:
  localImages:
    - {image: "gx-protocol/*", source: "I WORK_RECORD_2025-12-13.md, session 3, 13 Dec"}
