# Does the new backup Job run in devnet?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-25-devnet-quota}
spec:
  question: Does the new backup Job run in devnet?
  base: gx/operated
  date: "2025-12-25"
  clock: "00:20"      # assumed: ten minutes before a run is due
  overlays: [gx/overlays/history/devnet-stores.yaml, gx/overlays/history/devnet-backup.yaml]
  patches: [gx/overlays/history/after-reinstall.yaml, gx/overlays/history/devnet-quota-cause.yaml]
  horizon: 20m
  incident:
    happened: The devnet quota of 3 PVCs was too small for the PVC of a new backup. It was raised to 5, and the backup ran.
    differs: The record shows the increase but no rejection. It is assumed that three PVCs were in use and that the new one was applied before the increase.
    source: &record "gx-infra-arch: WORK_RECORD_2025-12-25.md, part 8, 25 Dec 2025"
  faults:
    - {name: claim, kind: Operation, action: apply, at: 1m, parameters: {file: gx/overlays/history/devnet-backup-claim.yaml}}
    - {name: raise, kind: Operation, action: quota, at: 15m, parameters: {name: backend-devnet, namespace: backend-devnet, persistentvolumeclaims: 5}}
    - {name: claim-again, kind: Operation, action: apply, at: 16m, parameters: {file: gx/overlays/history/devnet-backup-claim.yaml}}
  expect:
    - {that: "refused_claims == 1", source: *record}
    - {that: "succeeded(backend-devnet/minio-backup) == 1", source: *record}
