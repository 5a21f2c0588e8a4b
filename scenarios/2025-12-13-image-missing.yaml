# Does svc-tax get its third replica?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-13-image-missing}
spec:
  question: Does svc-tax get its third replica?
  base: gx/operated
  date: "2025-12-13"
  patches:
    - gx/overlays/history/svc-tax-two-replicas.yaml
    - gx/overlays/history/images-on-all-nodes.yaml
    - gx/overlays/history/svc-tax-image-cause.yaml
  horizon: 15m
  incident:
    happened: Images had been copied to some nodes by hand and were in no registry. svc-tax ran 2 of 3 pods, and the third stayed in ImagePullBackOff.
    differs: The record names neither the node without the image nor when the third replica was added. Here only the two nodes that ran svc-tax at noon have the image, and the time is assumed.
    source: "gx-infra-arch: WORK_RECORD_2025-12-13.md, sessions 3 and 9, 13 Dec 2025"
  faults:
    # 2 of 2 at 15:00, and 2 of 3 at 18:30
    - {name: third-replica, kind: Operation, action: scale, at: 1m, selector: {workloads: [backend-mainnet/svc-tax]}, parameters: {replicas: 3}}
  expect:
    - {that: "ready(backend-mainnet/svc-tax) == 2", source: &nine "gx-infra-arch: WORK_RECORD_2025-12-13.md, session 9, 13 Dec 2025"}
    - {that: "not_ready(backend-mainnet/svc-tax) == 1", source: *nine}
    - {that: "not_ready_for(image in no registry) == 1", source: "gx-infra-arch: WORK_RECORD_2025-12-13.md, sessions 3 and 9, 13 Dec 2025"}
