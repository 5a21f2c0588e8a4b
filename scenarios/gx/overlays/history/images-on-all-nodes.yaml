# The 2.1.0 images were imported on all four nodes: B docs/work-records/work_record_2025-12-14.md, 14 Dec.
# Assumed: so were the running versions, because a rollout restart represents the new version.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: images-on-all-nodes}
spec:
  localImages:
    - {image: "gx-protocol/*", nodes: [srv1089618, srv1089624, srv1092158, srv1117946],
       source: "B docs/work-records/work_record_2025-12-14.md, 14 Dec"}
