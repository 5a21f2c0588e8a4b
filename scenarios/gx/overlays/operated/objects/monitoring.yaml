# The PVC of Prometheus: B docs/work-records/work_record_2025-12-14.md. Its size: I WORK_RECORD_2025-12-14.md, 14 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: prometheus-pvc, namespace: monitoring}
spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 100Gi}}}
---
# Assumed: the other half of the backend's policy `metrics`, for the port that gx lacks.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: prometheus-to-projector, namespace: monitoring}
spec:
  podSelector: {matchLabels: {app: prometheus}}
  policyTypes: [Egress]
  egress:
    - to: [{namespaceSelector: {matchLabels: {component: backend}}}]
      ports: [{protocol: TCP, port: 9091}]
