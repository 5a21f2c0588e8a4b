# Prometheus refers to the PVC prometheus-storage, but the existing one is prometheus-pvc:
# B docs/work-records/work_record_2025-12-14.md, 14 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus, namespace: monitoring}
spec:
  template:
    spec:
      volumes: [{name: prometheus-data, persistentVolumeClaim: {claimName: prometheus-storage}}]
---
# Assumed: the scheduler places the pod, because an explicit placement would treat it as running.
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: prometheus-claim}
spec:
  pods:
    - {namespace: monitoring, pod: prometheus-0, $patch: delete}
