# Devnet PostgreSQL and Redis. §4.4 describes testnet and devnet in one list. Assumed: each has its own. The 150Gi for
# devnet in §6.2 excludes the 20Gi of Redis, as does its testnet total.
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: service-default, namespace: backend-devnet}
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata: {name: backend, namespace: backend-devnet}
data:
  DATABASE_HOST: postgres-primary.backend-devnet.svc.cluster.local
  DATABASE_PORT: "5432"
  REDIS_HOST: redis-master.backend-devnet.svc.cluster.local
  REDIS_PORT: "6379"
  FABRIC_ORDERERS: orderer0-devnet.fabric-devnet.svc.cluster.local:7050
  FABRIC_EVENT_PEER: peer0-org1-devnet.fabric-devnet.svc.cluster.local:7051
  FABRIC_CA: ca-org1-devnet.fabric-devnet.svc.cluster.local:7054
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: backend-devnet, labels: {app: postgres}}
spec:
  clusterIP: None
  selector: {app: postgres}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: postgres-primary, namespace: backend-devnet, labels: {app: postgres, tier: data}}
spec:
  selector: {app: postgres}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: backend-devnet, labels: {app: postgres, tier: data}}
spec:
  serviceName: postgres
  replicas: 1
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres, tier: data}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: devnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: postgres
          image: postgres:16
          env:
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: postgres, key: password}}}
          ports: [{name: postgres, containerPort: 5432}]
          resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {cpu: 1000m, memory: 2Gi}}
          startupProbe: {exec: {command: [pg_isready, -U, postgres]}, periodSeconds: 5, failureThreshold: 60}
          readinessProbe: {exec: {command: [pg_isready, -U, postgres]}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {exec: {command: [pg_isready, -U, postgres]}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 10}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: run, mountPath: /var/run/postgresql}
            - {name: tmp, mountPath: /tmp}
      volumes: [{name: run, emptyDir: {}}, {name: tmp, emptyDir: {}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 100Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: redis, namespace: backend-devnet, labels: {app: redis}}
spec:
  clusterIP: None
  selector: {app: redis}
  ports: [{name: redis, port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: redis-master, namespace: backend-devnet, labels: {app: redis, tier: data}}
spec:
  selector: {app: redis}
  ports: [{name: redis, port: 6379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redis, namespace: backend-devnet, labels: {app: redis, tier: data}}
spec:
  serviceName: redis
  replicas: 1
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis, tier: data}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: devnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: redis
          image: redis:7
          args: [redis-server, --dir, /data]
          ports: [{name: redis, containerPort: 6379}]
          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {cpu: 500m, memory: 1Gi}}
          startupProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 5, failureThreshold: 24}
          readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {exec: {command: [redis-cli, ping]}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 20Gi}}}
