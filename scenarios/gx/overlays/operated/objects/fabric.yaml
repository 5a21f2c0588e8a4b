# The Fabric objects that the report lacks.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# The only chaincode pod was gxtv3-chaincode-0 (I audit-outputs/vps2-*, 13 Dec), so it is not replaced while its node is unreachable.
# Version: I WORK_RECORD_2025-12-13.md, session 5. Name of the image: B docs/work-records/work_record_2025-12-02.md, 2 Dec.
# Assumed: the prefix gx-protocol/. Everything else, including its Service, is as in gx.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: gxtv3-chaincode, namespace: fabric}
spec:
  serviceName: chaincode
  replicas: 1
  selector: {matchLabels: {app: chaincode}}
  template:
    metadata: {labels: {app: chaincode}}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: chaincode
          image: gx-protocol/gxtv3-chaincode:2.11
          ports: [{name: grpc, containerPort: 7052}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          readinessProbe: {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe: {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 3}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
# I WORK_RECORD_2025-12-13.md, session 5, 13 Dec
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: peer, namespace: fabric}
spec:
  minAvailable: 2
  selector: {matchLabels: {app: peer}}
