# The images 2.1.0 were imported on all four nodes: B docs/work-records/work_record_2025-12-14.md, 14 Dec.
# chosen: so are the versions that run, as a restart of the rollout stands for the new version.
# B is the repository gx-protocol-backend, I is gx-infra-arch; dates are of 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: images-on-all-nodes}
spec:
  localImages:
    - {image: "gx-protocol/*", nodes: [srv1089618, srv1089624, srv1092158, srv1117946],
       source: "B docs/work-records/work_record_2025-12-14.md, 14 Dec"}
