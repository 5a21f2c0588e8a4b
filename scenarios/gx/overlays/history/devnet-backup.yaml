# The backup of devnet's MinIO, every 6 h at half past: I WORK_RECORD_2025-12-25.md, part 8, 25 Dec.
# The image and resources are those of the mainnet backup: I k8s/mainnet/messaging/minio-backup.yaml, 25 Dec.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: batch/v1
kind: CronJob
metadata: {name: minio-backup, namespace: backend-devnet}
spec:
  schedule: "30 */6 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          containers:
            - name: minio-backup
              image: minio/mc:latest
              resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: 500m, memory: 512Mi}}
              volumeMounts: [{name: copies, mountPath: /backup}]
          volumes: [{name: copies, persistentVolumeClaim: {claimName: minio-backup-pvc}}]
