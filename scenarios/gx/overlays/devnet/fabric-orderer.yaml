# A single devnet orderer in solo mode (§2.1, §4.4). Solo needs a system channel, deprecated in Fabric 2.5 and removed in 3.0.
# §6.2 gives 150Gi for all devnet volumes without a breakdown. Assumed: 100Gi for the database (§4.4) and 50Gi for
# Fabric, with 10Gi each for the orderer and the peers, and 5Gi each for the state databases and the CAs.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: orderer, namespace: fabric-devnet}
data:
  ORDERER_GENERAL_LISTENADDRESS: 0.0.0.0
  ORDERER_GENERAL_LISTENPORT: "7050"
  ORDERER_GENERAL_LOCALMSPID: OrdererMSP
  ORDERER_GENERAL_LOCALMSPDIR: /etc/hyperledger/crypto/msp
  ORDERER_GENERAL_TLS_ENABLED: "true"
  ORDERER_GENERAL_TLS_PRIVATEKEY: /etc/hyperledger/crypto/tls/server.key
  ORDERER_GENERAL_TLS_CERTIFICATE: /etc/hyperledger/crypto/tls/server.crt
  ORDERER_GENERAL_TLS_ROOTCAS: "[/etc/hyperledger/crypto/tls/ca.crt]"
  ORDERER_GENERAL_BOOTSTRAPMETHOD: file
  ORDERER_GENERAL_BOOTSTRAPFILE: /etc/hyperledger/genesis/genesis.block
  ORDERER_FILELEDGER_LOCATION: /var/hyperledger/production/orderer
  ORDERER_OPERATIONS_LISTENADDRESS: 0.0.0.0:9443
  ORDERER_ADMIN_LISTENADDRESS: 127.0.0.1:7053                         # its default is also 9443
  ORDERER_METRICS_PROVIDER: prometheus
---
apiVersion: v1
kind: Service
metadata: {name: orderer, namespace: fabric-devnet, labels: {app: orderer}}
spec:
  clusterIP: None
  selector: {app: orderer}
  ports: [{name: grpc, port: 7050}, {name: operations, port: 9443}]
---
apiVersion: v1
kind: Service
metadata: {name: orderer0-devnet, namespace: fabric-devnet, labels: {app: orderer, orderer: orderer0-devnet}}
spec:
  selector: {app: orderer, orderer: orderer0-devnet}
  ports: [{name: grpc, port: 7050}, {name: operations, port: 9443}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orderer0-devnet, namespace: fabric-devnet, labels: {app: orderer, orderer: orderer0-devnet}}
spec:
  serviceName: orderer
  replicas: 1
  selector: {matchLabels: {app: orderer, orderer: orderer0-devnet}}
  template:
    metadata: {labels: {app: orderer, orderer: orderer0-devnet}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: devnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: orderer
          image: hyperledger/fabric-orderer:2.5
          envFrom: [{configMapRef: {name: orderer}}]
          ports: [{name: grpc, containerPort: 7050}, {name: operations, containerPort: 9443}]
          resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {cpu: 200m, memory: 512Mi}}
          startupProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /healthz, port: operations}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/hyperledger/production/orderer}
            - {name: crypto, mountPath: /etc/hyperledger/crypto, readOnly: true}
            - {name: genesis, mountPath: /etc/hyperledger/genesis, readOnly: true}
      volumes:
        - name: crypto
          secret:
            secretName: orderer0-devnet-crypto
            items:
              - {key: config.yaml, path: msp/config.yaml}
              - {key: ca.crt, path: msp/cacerts/ca.crt}
              - {key: tlsca.crt, path: msp/tlscacerts/tlsca.crt}
              - {key: sign.crt, path: msp/signcerts/sign.crt}
              - {key: sign.key, path: msp/keystore/sign.key}
              - {key: tlsca.crt, path: tls/ca.crt}
              - {key: tls.crt, path: tls/server.crt}
              - {key: tls.key, path: tls/server.key}
        - {name: genesis, secret: {secretName: genesis}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 10Gi}}}
