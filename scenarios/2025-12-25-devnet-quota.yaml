# Does the Job of the new backup run in devnet?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-12-25-devnet-quota}
spec:
  question: Does the Job of the new backup run in devnet?
  base: gx/operated
  date: "2025-12-25"
  clock: "00:20"      # chosen: ten minutes before a run is due
  overlays: [gx/overlays/history/devnet-stores.yaml, gx/overlays/history/devnet-backup.yaml]
  patches: [gx/overlays/history/after-reinstall.yaml, gx/overlays/history/devnet-quota-cause.yaml]
  horizon: 20m
  incident:
    happened: Devnet's quota of 3 claims was too small for the claim of a new backup; it was raised to 5, and the backup ran.
    differs: The record has the raise and no refusal; that three claims were in use, and that the claim was applied before the raise, is chosen.
    source: &record "gx-infra-arch: WORK_RECORD_2025-12-25.md, part 8, 25 Dec 2025"
  faults:
    - {name: claim, kind: Operation, action: apply, at: 1m, parameters: {file: gx/overlays/history/devnet-backup-claim.yaml}}
    - {name: raise, kind: Operation, action: quota, at: 15m, parameters: {name: backend-devnet, namespace: backend-devnet, persistentvolumeclaims: 5}}
    - {name: claim-again, kind: Operation, action: apply, at: 16m, parameters: {file: gx/overlays/history/devnet-backup-claim.yaml}}
  expect:
    - {that: "refused_claims == 1", source: *record}
    - {that: "succeeded(backend-devnet/minio-backup) == 1", source: *record}
