# Two testnet peers and their state databases (§2.1), with the resources of §4.4 and the volumes of §6.2.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: peer, namespace: fabric-testnet}
data:
  CORE_PEER_LISTENADDRESS: 0.0.0.0:7051
  CORE_PEER_CHAINCODELISTENADDRESS: 0.0.0.0:7052
  CORE_PEER_MSPCONFIGPATH: /etc/hyperledger/crypto/msp
  CORE_PEER_TLS_ENABLED: "true"
  CORE_PEER_TLS_KEY_FILE: /etc/hyperledger/crypto/tls/server.key
  CORE_PEER_TLS_CERT_FILE: /etc/hyperledger/crypto/tls/server.crt
  CORE_PEER_TLS_ROOTCERT_FILE: /etc/hyperledger/crypto/tls/ca.crt
  CORE_LEDGER_STATE_STATEDATABASE: CouchDB
  CORE_OPERATIONS_LISTENADDRESS: 0.0.0.0:9443
  CORE_METRICS_PROVIDER: prometheus
---
apiVersion: v1
kind: Service
metadata: {name: peer, namespace: fabric-testnet, labels: {app: peer}}
spec:
  clusterIP: None
  selector: {app: peer}
  ports: [{name: grpc, port: 7051}, {name: chaincode, port: 7052}, {name: operations, port: 9443}]
---
apiVersion: v1
kind: Service
metadata: {name: couchdb, namespace: fabric-testnet, labels: {app: couchdb}}
spec:
  clusterIP: None
  selector: {app: couchdb}
  ports: [{name: http, port: 5984}]
---
apiVersion: v1
kind: Service
metadata: {name: peer0-org1-testnet, namespace: fabric-testnet, labels: {app: peer, peer: peer0-org1-testnet, org: org1}}
spec:
  selector: {app: peer, peer: peer0-org1-testnet}
  ports: [{name: grpc, port: 7051}, {name: chaincode, port: 7052}, {name: operations, port: 9443}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer0-org1-testnet, namespace: fabric-testnet, labels: {app: peer, peer: peer0-org1-testnet, org: org1}}
spec:
  serviceName: peer
  replicas: 1
  selector: {matchLabels: {app: peer, peer: peer0-org1-testnet}}
  template:
    metadata: {labels: {app: peer, peer: peer0-org1-testnet, org: org1}}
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
        - name: peer
          image: hyperledger/fabric-peer:2.5
          envFrom: [{configMapRef: {name: peer}}, {secretRef: {name: peer-couchdb}}]
          env:
            - {name: CORE_PEER_ID, value: peer0-org1-testnet}
            - {name: CORE_PEER_LOCALMSPID, value: Org1MSP}
            - {name: CORE_PEER_ADDRESS, value: "peer0-org1-testnet.fabric-testnet.svc.cluster.local:7051"}
            - {name: CORE_PEER_GOSSIP_EXTERNALENDPOINT, value: "peer0-org1-testnet.fabric-testnet.svc.cluster.local:7051"}
            - {name: CORE_LEDGER_STATE_COUCHDBCONFIG_COUCHDBADDRESS, value: "couchdb-peer0-org1-testnet:5984"}
          ports: [{name: grpc, containerPort: 7051}, {name: chaincode, containerPort: 7052}, {name: operations, containerPort: 9443}]
          resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {cpu: 1000m, memory: 2Gi}}
          startupProbe: {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/hyperledger/production}
            - {name: crypto, mountPath: /etc/hyperledger/crypto, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: crypto
          secret:
            secretName: peer0-org1-testnet-crypto
            items:
              - {key: config.yaml, path: msp/config.yaml}
              - {key: ca.crt, path: msp/cacerts/ca.crt}
              - {key: tlsca.crt, path: msp/tlscacerts/tlsca.crt}
              - {key: sign.crt, path: msp/signcerts/sign.crt}
              - {key: sign.key, path: msp/keystore/sign.key}
              - {key: tlsca.crt, path: tls/ca.crt}
              - {key: tls.crt, path: tls/server.crt}
              - {key: tls.key, path: tls/server.key}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 50Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: peer0-org2-testnet, namespace: fabric-testnet, labels: {app: peer, peer: peer0-org2-testnet, org: org2}}
spec:
  selector: {app: peer, peer: peer0-org2-testnet}
  ports: [{name: grpc, port: 7051}, {name: chaincode, port: 7052}, {name: operations, port: 9443}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer0-org2-testnet, namespace: fabric-testnet, labels: {app: peer, peer: peer0-org2-testnet, org: org2}}
spec:
  serviceName: peer
  replicas: 1
  selector: {matchLabels: {app: peer, peer: peer0-org2-testnet}}
  template:
    metadata: {labels: {app: peer, peer: peer0-org2-testnet, org: org2}}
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
        - name: peer
          image: hyperledger/fabric-peer:2.5
          envFrom: [{configMapRef: {name: peer}}, {secretRef: {name: peer-couchdb}}]
          env:
            - {name: CORE_PEER_ID, value: peer0-org2-testnet}
            - {name: CORE_PEER_LOCALMSPID, value: Org2MSP}
            - {name: CORE_PEER_ADDRESS, value: "peer0-org2-testnet.fabric-testnet.svc.cluster.local:7051"}
            - {name: CORE_PEER_GOSSIP_EXTERNALENDPOINT, value: "peer0-org2-testnet.fabric-testnet.svc.cluster.local:7051"}
            - {name: CORE_LEDGER_STATE_COUCHDBCONFIG_COUCHDBADDRESS, value: "couchdb-peer0-org2-testnet:5984"}
          ports: [{name: grpc, containerPort: 7051}, {name: chaincode, containerPort: 7052}, {name: operations, containerPort: 9443}]
          resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {cpu: 1000m, memory: 2Gi}}
          startupProbe: {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {tcpSocket: {port: grpc}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/hyperledger/production}
            - {name: crypto, mountPath: /etc/hyperledger/crypto, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: crypto
          secret:
            secretName: peer0-org2-testnet-crypto
            items:
              - {key: config.yaml, path: msp/config.yaml}
              - {key: ca.crt, path: msp/cacerts/ca.crt}
              - {key: tlsca.crt, path: msp/tlscacerts/tlsca.crt}
              - {key: sign.crt, path: msp/signcerts/sign.crt}
              - {key: sign.key, path: msp/keystore/sign.key}
              - {key: tlsca.crt, path: tls/ca.crt}
              - {key: tls.crt, path: tls/server.crt}
              - {key: tls.key, path: tls/server.key}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 50Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: couchdb-peer0-org1-testnet, namespace: fabric-testnet, labels: {app: couchdb, peer: peer0-org1-testnet}}
spec:
  selector: {app: couchdb, peer: peer0-org1-testnet}
  ports: [{name: http, port: 5984}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: couchdb-peer0-org1-testnet, namespace: fabric-testnet, labels: {app: couchdb, peer: peer0-org1-testnet}}
spec:
  serviceName: couchdb
  replicas: 1
  selector: {matchLabels: {app: couchdb, peer: peer0-org1-testnet}}
  template:
    metadata: {labels: {app: couchdb, peer: peer0-org1-testnet}}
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
        - name: couchdb
          image: couchdb:3.3
          envFrom: [{secretRef: {name: couchdb}}]
          ports: [{name: http, containerPort: 5984}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /_up, port: http}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /_up, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /_up, port: http}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /opt/couchdb/data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 30Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: couchdb-peer0-org2-testnet, namespace: fabric-testnet, labels: {app: couchdb, peer: peer0-org2-testnet}}
spec:
  selector: {app: couchdb, peer: peer0-org2-testnet}
  ports: [{name: http, port: 5984}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: couchdb-peer0-org2-testnet, namespace: fabric-testnet, labels: {app: couchdb, peer: peer0-org2-testnet}}
spec:
  serviceName: couchdb
  replicas: 1
  selector: {matchLabels: {app: couchdb, peer: peer0-org2-testnet}}
  template:
    metadata: {labels: {app: couchdb, peer: peer0-org2-testnet}}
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
        - name: couchdb
          image: couchdb:3.3
          envFrom: [{secretRef: {name: couchdb}}]
          ports: [{name: http, containerPort: 5984}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          startupProbe: {httpGet: {path: /_up, port: http}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {httpGet: {path: /_up, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /_up, port: http}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /opt/couchdb/data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 30Gi}}}
