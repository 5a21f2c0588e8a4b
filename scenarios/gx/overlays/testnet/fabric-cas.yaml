# Testnet CAs. §2.1 and §6.2 count three, but §4.4 lists ca-org1-testnet and ca-org2-testnet. Assumed: a third for the orderers'
# organisation. §4.4 gives 200m and 512Mi for two names in one line, which in §4.3 means a sum. Assumed: each, as in §4.1.
# No database is documented, so the CAs keep their identities in SQLite on their volume.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ca, namespace: fabric-testnet}
data:
  FABRIC_CA_SERVER_HOME: /var/hyperledger/fabric-ca-server
  FABRIC_CA_SERVER_PORT: "7054"
  FABRIC_CA_SERVER_TLS_ENABLED: "true"
---
apiVersion: v1
kind: Service
metadata: {name: ca, namespace: fabric-testnet, labels: {app: ca}}
spec:
  clusterIP: None
  selector: {app: ca}
  ports: [{name: https, port: 7054}]
---
apiVersion: v1
kind: Service
metadata: {name: ca-orderer-testnet, namespace: fabric-testnet, labels: {app: ca, ca: ca-orderer-testnet}}
spec:
  selector: {app: ca, ca: ca-orderer-testnet}
  ports: [{name: https, port: 7054}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-orderer-testnet, namespace: fabric-testnet, labels: {app: ca, ca: ca-orderer-testnet}}
spec:
  serviceName: ca
  replicas: 1
  selector: {matchLabels: {app: ca, ca: ca-orderer-testnet}}
  template:
    metadata: {labels: {app: ca, ca: ca-orderer-testnet}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}
      containers:
        - name: ca
          image: hyperledger/fabric-ca:1.5
          command: [fabric-ca-server, start, -b, $(CA_BOOTSTRAP)]
          envFrom: [{configMapRef: {name: ca}}]
          env:
            - {name: FABRIC_CA_SERVER_CA_NAME, value: ca-orderer-testnet}
            - {name: CA_BOOTSTRAP, valueFrom: {secretKeyRef: {name: ca-orderer-testnet, key: bootstrap}}}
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
metadata: {name: ca-org1-testnet, namespace: fabric-testnet, labels: {app: ca, ca: ca-org1-testnet}}
spec:
  selector: {app: ca, ca: ca-org1-testnet}
  ports: [{name: https, port: 7054}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org1-testnet, namespace: fabric-testnet, labels: {app: ca, ca: ca-org1-testnet}}
spec:
  serviceName: ca
  replicas: 1
  selector: {matchLabels: {app: ca, ca: ca-org1-testnet}}
  template:
    metadata: {labels: {app: ca, ca: ca-org1-testnet}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}
      containers:
        - name: ca
          image: hyperledger/fabric-ca:1.5
          command: [fabric-ca-server, start, -b, $(CA_BOOTSTRAP)]
          envFrom: [{configMapRef: {name: ca}}]
          env:
            - {name: FABRIC_CA_SERVER_CA_NAME, value: ca-org1-testnet}
            - {name: CA_BOOTSTRAP, valueFrom: {secretKeyRef: {name: ca-org1-testnet, key: bootstrap}}}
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
metadata: {name: ca-org2-testnet, namespace: fabric-testnet, labels: {app: ca, ca: ca-org2-testnet}}
spec:
  selector: {app: ca, ca: ca-org2-testnet}
  ports: [{name: https, port: 7054}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ca-org2-testnet, namespace: fabric-testnet, labels: {app: ca, ca: ca-org2-testnet}}
spec:
  serviceName: ca
  replicas: 1
  selector: {matchLabels: {app: ca, ca: ca-org2-testnet}}
  template:
    metadata: {labels: {app: ca, ca: ca-org2-testnet}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}
      containers:
        - name: ca
          image: hyperledger/fabric-ca:1.5
          command: [fabric-ca-server, start, -b, $(CA_BOOTSTRAP)]
          envFrom: [{configMapRef: {name: ca}}]
          env:
            - {name: FABRIC_CA_SERVER_CA_NAME, value: ca-org2-testnet}
            - {name: CA_BOOTSTRAP, valueFrom: {secretKeyRef: {name: ca-org2-testnet, key: bootstrap}}}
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
