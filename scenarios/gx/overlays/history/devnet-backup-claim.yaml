# The PVC of the new devnet backup: I WORK_RECORD_2025-12-25.md, part 8, 25 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: minio-backup-pvc, namespace: backend-devnet}
spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
