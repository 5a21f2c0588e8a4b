# Devnet CAs. §2.1 counts two and §4.4 lists one. Assumed: two, one per organisation, each with the resources of §4.4.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ca, namespace: fabric-devnet}
data:
  FABRIC_CA_SERVER_HOME: /var/hyperledger/fabric-ca-server
  FABRIC_CA_SERVER_PORT: "7054"
  FABRIC_CA_SERVER_TLS_ENABLED: "true"
---
apiVersion: v1
kind: Service
metadata: {name: ca, namespace: fabric-devnet, labels: {app: ca}}
spec:
  clusterIP: None
  selector: {app: ca}
  ports: [{name: https, port: 7054}]
---
apiVersion: v1
kind: Service
metadata: {name: ca-org1-devnet, namespace: fabric-devnet, labels: {app: ca, ca: ca-org1-devnet}}
spec:
  selector: {app: ca, ca: ca-org1-devnet}
  ports: [{name: https, port: 7054}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org1-devnet, namespace: fabric-devnet, labels: {app: ca, ca: ca-org1-devnet}}
spec:
  serviceName: ca
  replicas: 1
  selector: {matchLabels: {app: ca, ca: ca-org1-devnet}}
  template:
    metadata: {labels: {app: ca, ca: ca-org1-devnet}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: devnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: ca
          image: hyperledger/fabric-ca:1.5
          command: [fabric-ca-server, start, -b, $(CA_BOOTSTRAP)]
          envFrom: [{configMapRef: {name: ca}}]
          env:
            - {name: FABRIC_CA_SERVER_CA_NAME, value: ca-org1-devnet}
            - {name: CA_BOOTSTRAP, valueFrom: {secretKeyRef: {name: ca-org1-devnet, key: bootstrap}}}
          ports: [{name: https, containerPort: 7054}]
          resources: {requests: {cpu: 200m, memory: 512Mi}, limits: {cpu: 400m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /cainfo, port: https, scheme: HTTPS}, periodSeconds: 5, failureThreshold: 24}
          readinessProbe: {httpGet: {path: /cainfo, port: https, scheme: HTTPS}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {tcpSocket: {port: https}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /var/hyperledger/fabric-ca-server}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 5Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: ca-org2-devnet, namespace: fabric-devnet, labels: {app: ca, ca: ca-org2-devnet}}
spec:
  selector: {app: ca, ca: ca-org2-devnet}
  ports: [{name: https, port: 7054}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org2-devnet, namespace: fabric-devnet, labels: {app: ca, ca: ca-org2-devnet}}
spec:
  serviceName: ca
  replicas: 1
  selector: {matchLabels: {app: ca, ca: ca-org2-devnet}}
  template:
    metadata: {labels: {app: ca, ca: ca-org2-devnet}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: devnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: ca
          image: hyperledger/fabric-ca:1.5
          command: [fabric-ca-server, start, -b, $(CA_BOOTSTRAP)]
          envFrom: [{configMapRef: {name: ca}}]
          env:
            - {name: FABRIC_CA_SERVER_CA_NAME, value: ca-org2-devnet}
            - {name: CA_BOOTSTRAP, valueFrom: {secretKeyRef: {name: ca-org2-devnet, key: bootstrap}}}
          ports: [{name: https, containerPort: 7054}]
          resources: {requests: {cpu: 200m, memory: 512Mi}, limits: {cpu: 400m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /cainfo, port: https, scheme: HTTPS}, periodSeconds: 5, failureThreshold: 24}
          readinessProbe: {httpGet: {path: /cainfo, port: https, scheme: HTTPS}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {tcpSocket: {port: https}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /var/hyperledger/fabric-ca-server}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 5Gi}}}
