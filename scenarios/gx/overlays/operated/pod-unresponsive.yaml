# The fault of gx/pod-unresponsive on the recorded cluster, for the statement ha.pod_unresponsive in gx/claims.yaml.
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: operated-pod-unresponsive}
spec:
  question: With the recorded probes, is a pod that hangs restarted within the documented half minute?
  base: gx/operated
  horizon: 15m
  faults:
    - name: hang
      kind: PodChaos
      action: pod-unresponsive
      mode: one
      selector: {namespaces: [backend-mainnet], labelSelectors: {app: svc-identity}}
      at: 5m
      duration: 10m                          # chosen to match gx/pod-unresponsive; a restart ends it sooner
