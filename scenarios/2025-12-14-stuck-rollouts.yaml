# What happens when three API services are updated to an image that crashes?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-14-stuck-rollouts}
spec:
  question: What happens when three API services are updated to an image that crashes?
  base: gx/operated
  date: "2025-12-14"
  patches: [gx/overlays/history/after-reinstall.yaml, gx/overlays/history/images-on-all-nodes.yaml]
  horizon: 20m        # assumed: twice the progress deadline
  incident:
    happened: The rollouts of three API services to the broken image 2.1.0 were stuck. Each had one pod in CrashLoopBackOff and 3 of 3 old pods until it was rolled back to 2.0.6.
    differs: The scenario specifies that the image crashes, and a rollout restart represents the new version. How long the rollouts were stuck is not recorded.
    source: &record "gx-infra-arch: WORK_RECORD_20251214.md, health check of 11:05, 14 Dec 2025"
  faults:
    - name: broken-image
      kind: Operation
      action: rollout-restart
      at: 1m
      selector: {workloads: [backend-mainnet/svc-governance, backend-mainnet/svc-loanpool, backend-mainnet/svc-organization]}
      parameters: {newPods: crash}
  expect:
    - {that: "stuck_rollouts(backend-mainnet/*) == 3", source: *record}
    - {that: "ready(backend-mainnet/svc-governance) == 3", source: *record}
    - {that: "ready(backend-mainnet/svc-loanpool) == 3", source: *record}
    - {that: "ready(backend-mainnet/svc-organization) == 3", source: *record}
    - {that: "restarts(backend-mainnet/svc-governance) > 1", source: *record}
