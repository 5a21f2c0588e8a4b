# Testnet backend services. §4.4 gives one or two replicas but no resources, §2.1 about eight pods, and §4.5 about 2 cores and 4
# GB for the namespace. Assumed: six services with one replica of 200m and 384Mi each, for 8 pods, 1.95 cores and 3.75Gi in total.
# No NodePort is documented for testnet.
---
apiVersion: v1
kind: Service
metadata: {name: svc-identity, namespace: backend-testnet, labels: {app: svc-identity}}
spec:
  selector: {app: svc-identity}
  ports: [{name: http, port: 3001, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-identity, namespace: backend-testnet, labels: {app: svc-identity}}
spec:
  replicas: 1
  selector: {matchLabels: {app: svc-identity}}
  template:
    metadata: {labels: {app: svc-identity, tier: api}}
    spec:
      serviceAccountName: service-default
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: svc-identity
          image: registry.example.com/gx-protocol-backend/svc-identity:v1.0
          envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
          ports: [{name: http, containerPort: 3001}, {name: metrics, containerPort: 9090}]
          resources: {requests: {cpu: 200m, memory: 384Mi}, limits: {cpu: 400m, memory: 768Mi}}
          startupProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /live, port: http}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: svc-wallet, namespace: backend-testnet, labels: {app: svc-wallet}}
spec:
  selector: {app: svc-wallet}
  ports: [{name: http, port: 3002, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-wallet, namespace: backend-testnet, labels: {app: svc-wallet}}
spec:
  replicas: 1
  selector: {matchLabels: {app: svc-wallet}}
  template:
    metadata: {labels: {app: svc-wallet, tier: api}}
    spec:
      serviceAccountName: service-default
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: svc-wallet
          image: registry.example.com/gx-protocol-backend/svc-wallet:v1.0
          envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
          ports: [{name: http, containerPort: 3002}, {name: metrics, containerPort: 9090}]
          resources: {requests: {cpu: 200m, memory: 384Mi}, limits: {cpu: 400m, memory: 768Mi}}
          startupProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /live, port: http}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: svc-tokenomics, namespace: backend-testnet, labels: {app: svc-tokenomics}}
spec:
  selector: {app: svc-tokenomics}
  ports: [{name: http, port: 3003, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: svc-tokenomics, namespace: backend-testnet, labels: {app: svc-tokenomics}}
spec:
  replicas: 1
  selector: {matchLabels: {app: svc-tokenomics}}
  template:
    metadata: {labels: {app: svc-tokenomics, tier: api}}
    spec:
      serviceAccountName: service-default
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: svc-tokenomics
          image: registry.example.com/gx-protocol-backend/svc-tokenomics:v1.0
          envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
          ports: [{name: http, containerPort: 3003}, {name: metrics, containerPort: 9090}]
          resources: {requests: {cpu: 200m, memory: 384Mi}, limits: {cpu: 400m, memory: 768Mi}}
          startupProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /live, port: http}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: api-gateway, namespace: backend-testnet, labels: {app: api-gateway}}
spec:
  selector: {app: api-gateway}
  ports: [{name: http, port: 8080, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api-gateway, namespace: backend-testnet, labels: {app: api-gateway}}
spec:
  replicas: 1
  selector: {matchLabels: {app: api-gateway}}
  template:
    metadata: {labels: {app: api-gateway, tier: gateway}}
    spec:
      serviceAccountName: service-default
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: api-gateway
          image: registry.example.com/gx-protocol-backend/api-gateway:v1.0
          envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
          ports: [{name: http, containerPort: 8080}, {name: metrics, containerPort: 9090}]
          resources: {requests: {cpu: 200m, memory: 384Mi}, limits: {cpu: 400m, memory: 768Mi}}
          startupProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /live, port: http}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: outbox-submitter, namespace: backend-testnet, labels: {app: outbox-submitter}}
spec:
  replicas: 1
  selector: {matchLabels: {app: outbox-submitter}}
  template:
    metadata: {labels: {app: outbox-submitter, tier: worker}}
    spec:
      serviceAccountName: service-default
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: outbox-submitter
          image: registry.example.com/gx-protocol-backend/outbox-submitter:v1.0
          envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
          ports: [{name: metrics, containerPort: 9090}]
          resources: {requests: {cpu: 200m, memory: 384Mi}, limits: {cpu: 400m, memory: 768Mi}}
          startupProbe: {httpGet: {path: /ready, port: metrics}, periodSeconds: 5, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: metrics}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /live, port: metrics}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: projector, namespace: backend-testnet, labels: {app: projector}}
spec:
  replicas: 1
  selector: {matchLabels: {app: projector}}
  template:
    metadata: {labels: {app: projector, tier: worker}}
    spec:
      serviceAccountName: service-default
      automountServiceAccountToken: false
      priorityClassName: testnet
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [srv1117946]}]}]
      containers:
        - name: projector
          image: registry.example.com/gx-protocol-backend/projector:v1.0
          envFrom: [{configMapRef: {name: backend}}, {secretRef: {name: backend}}]
          ports: [{name: metrics, containerPort: 9090}]
          resources: {requests: {cpu: 200m, memory: 384Mi}, limits: {cpu: 400m, memory: 768Mi}}
          startupProbe: {httpGet: {path: /ready, port: metrics}, periodSeconds: 5, failureThreshold: 12}
          readinessProbe: {httpGet: {path: /ready, port: metrics}, periodSeconds: 5, failureThreshold: 2}
          livenessProbe:
            {httpGet: {path: /live, port: metrics}, periodSeconds: 5, failureThreshold: 3, terminationGracePeriodSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
