# How long do users reach a hung pod, and is it restarted within the documented 30 seconds?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: pod-unresponsive}
spec:
  question: How long do users reach a hung pod, and is it restarted within the documented 30 seconds?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  horizon: 24h
  faults:
    - name: hang
      kind: PodChaos
      action: pod-unresponsive
      mode: one
      selector: {namespaces: [backend-mainnet], labelSelectors: {app: svc-identity}}
      at: 14h
      duration: 1h                           # unless a restart ends it sooner
  expect:
    - undetected(backend-mainnet/svc-identity) > 5s             # two consecutive readiness probes must fail, 5 s apart
    - undetected(backend-mainnet/svc-identity) <= 12s
    - unavailable(backend-mainnet/svc-identity) == 0s           # two of three replicas are left
    - without(backend-mainnet/svc-identity) >= 15s              # three liveness probes, a 5 s grace period, and start-up
    - without(backend-mainnet/svc-identity) <= 45s              # §3.5 triggers the restart within 30 s
    - moved == 0
    - in_place == 1
    - stuck == 0
