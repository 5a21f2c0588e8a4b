# Prometheus names the claim prometheus-storage; the one that exists is prometheus-pvc:
# B docs/work-records/work_record_2025-12-14.md, 14 Dec.
# B is the repository gx-protocol-backend, I is gx-infra-arch; dates are of 2025.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus, namespace: monitoring}
spec:
  template:
    spec:
      volumes: [{name: prometheus-data, persistentVolumeClaim: {claimName: prometheus-storage}}]
---
# chosen: the scheduler places the pod, as a written placement would take it to be running.
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: prometheus-claim}
spec:
  pods:
    - {namespace: monitoring, pod: prometheus-0, $patch: delete}
