# Three testnet Raft orderers (§2.1), with the resources of §4.4, the volumes of §6.2 and the preferred node of §2.1.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: orderer, namespace: fabric-testnet}
data:
  ORDERER_GENERAL_LISTENADDRESS: 0.0.0.0
  ORDERER_GENERAL_LISTENPORT: "7050"
  ORDERER_GENERAL_LOCALMSPID: OrdererMSP
  ORDERER_GENERAL_LOCALMSPDIR: /etc/hyperledger/crypto/msp
  ORDERER_GENERAL_TLS_ENABLED: "true"
  ORDERER_GENERAL_TLS_PRIVATEKEY: /etc/hyperledger/crypto/tls/server.key
  ORDERER_GENERAL_TLS_CERTIFICATE: /etc/hyperledger/crypto/tls/server.crt
  ORDERER_GENERAL_TLS_ROOTCAS: "[/etc/hyperledger/crypto/tls/ca.crt]"
  ORDERER_GENERAL_BOOTSTRAPMETHOD: none
  ORDERER_CHANNELPARTICIPATION_ENABLED: "true"
  ORDERER_FILELEDGER_LOCATION: /var/hyperledger/production/orderer
  ORDERER_CONSENSUS_WALDIR: /var/hyperledger/production/orderer/etcdraft/wal
  ORDERER_CONSENSUS_SNAPDIR: /var/hyperledger/production/orderer/etcdraft/snapshot
  ORDERER_OPERATIONS_LISTENADDRESS: 0.0.0.0:9443
  ORDERER_ADMIN_LISTENADDRESS: 127.0.0.1:7053                         # its default is also 9443
  ORDERER_METRICS_PROVIDER: prometheus
---
apiVersion: v1
kind: Service
metadata: {name: orderer, namespace: fabric-testnet, labels: {app: orderer}}
spec:
  clusterIP: None
  selector: {app: orderer}
  ports: [{name: grpc, port: 7050}, {name: operations, port: 9443}]
---
apiVersion: v1
kind: Service
metadata: {name: orderer0-testnet, namespace: fabric-testnet, labels: {app: orderer, orderer: orderer0-testnet}}
spec:
  selector: {app: orderer, orderer: orderer0-testnet}
  ports: [{name: grpc, port: 7050}, {name: operations, port: 9443}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer0-testnet, namespace: fabric-testnet, labels: {app: orderer, orderer: orderer0-testnet}}
spec:
  serviceName: orderer
  replicas: 1
  selector: {matchLabels: {app: orderer, orderer: orderer0-testnet}}
  template:
    metadata: {labels: {app: orderer, orderer: orderer0-testnet}}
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
        - name: orderer
          image: hyperledger/fabric-orderer:2.5
          envFrom: [{configMapRef: {name: orderer}}]
          ports: [{name: grpc, containerPort: 7050}, {name: operations, containerPort: 9443}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/hyperledger/production/orderer}
            - {name: crypto, mountPath: /etc/hyperledger/crypto, readOnly: true}
      volumes:
        - name: crypto
          secret:
            secretName: orderer0-testnet-crypto
            items:
              - {key: config.yaml, path: msp/config.yaml}
              - {key: ca.crt, path: msp/cacerts/ca.crt}
              - {key: tlsca.crt, path: msp/tlscacerts/tlsca.crt}
              - {key: sign.crt, path: msp/signcerts/sign.crt}
              - {key: sign.key, path: msp/keystore/sign.key}
              - {key: tlsca.crt, path: tls/ca.crt}
              - {key: tls.crt, path: tls/server.crt}
              - {key: tls.key, path: tls/server.key}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 30Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: orderer1-testnet, namespace: fabric-testnet, labels: {app: orderer, orderer: orderer1-testnet}}
spec:
  selector: {app: orderer, orderer: orderer1-testnet}
  ports: [{name: grpc, port: 7050}, {name: operations, port: 9443}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer1-testnet, namespace: fabric-testnet, labels: {app: orderer, orderer: orderer1-testnet}}
spec:
  serviceName: orderer
  replicas: 1
  selector: {matchLabels: {app: orderer, orderer: orderer1-testnet}}
  template:
    metadata: {labels: {app: orderer, orderer: orderer1-testnet}}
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
        - name: orderer
          image: hyperledger/fabric-orderer:2.5
          envFrom: [{configMapRef: {name: orderer}}]
          ports: [{name: grpc, containerPort: 7050}, {name: operations, containerPort: 9443}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/hyperledger/production/orderer}
            - {name: crypto, mountPath: /etc/hyperledger/crypto, readOnly: true}
      volumes:
        - name: crypto
          secret:
            secretName: orderer1-testnet-crypto
            items:
              - {key: config.yaml, path: msp/config.yaml}
              - {key: ca.crt, path: msp/cacerts/ca.crt}
              - {key: tlsca.crt, path: msp/tlscacerts/tlsca.crt}
              - {key: sign.crt, path: msp/signcerts/sign.crt}
              - {key: sign.key, path: msp/keystore/sign.key}
              - {key: tlsca.crt, path: tls/ca.crt}
              - {key: tls.crt, path: tls/server.crt}
              - {key: tls.key, path: tls/server.key}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 30Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: orderer2-testnet, namespace: fabric-testnet, labels: {app: orderer, orderer: orderer2-testnet}}
spec:
  selector: {app: orderer, orderer: orderer2-testnet}
  ports: [{name: grpc, port: 7050}, {name: operations, port: 9443}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer2-testnet, namespace: fabric-testnet, labels: {app: orderer, orderer: orderer2-testnet}}
spec:
  serviceName: orderer
  replicas: 1
  selector: {matchLabels: {app: orderer, orderer: orderer2-testnet}}
  template:
    metadata: {labels: {app: orderer, orderer: orderer2-testnet}}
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
        - name: orderer
          image: hyperledger/fabric-orderer:2.5
          envFrom: [{configMapRef: {name: orderer}}]
          ports: [{name: grpc, containerPort: 7050}, {name: operations, containerPort: 9443}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/hyperledger/production/orderer}
            - {name: crypto, mountPath: /etc/hyperledger/crypto, readOnly: true}
      volumes:
        - name: crypto
          secret:
            secretName: orderer2-testnet-crypto
            items:
              - {key: config.yaml, path: msp/config.yaml}
              - {key: ca.crt, path: msp/cacerts/ca.crt}
              - {key: tlsca.crt, path: msp/tlscacerts/tlsca.crt}
              - {key: sign.crt, path: msp/signcerts/sign.crt}
              - {key: sign.key, path: msp/keystore/sign.key}
              - {key: tlsca.crt, path: tls/ca.crt}
              - {key: tls.crt, path: tls/server.crt}
              - {key: tls.key, path: tls/server.key}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 30Gi}}}
