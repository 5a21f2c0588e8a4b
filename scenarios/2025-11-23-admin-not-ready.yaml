# Why is svc-admin not ready for days although its pods are running?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: 2025-11-23-admin-not-ready}
spec:
  question: Why is svc-admin not ready for days although its pods are running?
  base: gx/operated
  date: "2025-11-19"
  clock: "12:06"                           # the time of the projector's last checkpoint
  patches: [gx/overlays/history/admin-limit-of-five-seconds.yaml]
  horizon: 91h
  incident:
    happened: The projector lacked the volume with its certificates. The projection became 3.7 days old, and no svc-admin pod was ready until the volume was mounted.
    differs: A broken connection represents the missing certificates, and the real svc-admin pods were 19 hours younger than the run.
    source: &record "gx-protocol-backend: docs/work-records/2025-11-23-projector-fabric-connectivity-fix.md, 23 Nov 2025"
  faults:
    - name: no-certificates
      kind: NetworkChaos
      action: partition
      selector: {workloads: [backend-mainnet/projector]}
      target: {namespaces: [fabric]}
      duration: 90h2m                      # it connected on 23 November at 06:07
  expect:
    - {that: "projection_age(mainnet) >= 323722s", source: *record}
    - {that: "no_endpoint(backend-mainnet/svc-admin) >= 71h", source: *record} # the whole age of the pods, 2d23h
    - {that: "restarts(backend-mainnet/svc-admin) == 0", source: *record}
    - {that: "ready(backend-mainnet/svc-admin) == 3", source: *record}         # after the fix
