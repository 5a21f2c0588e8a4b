apiVersion: v1
kind: Node
metadata:
  name: node-1
  labels: {kubernetes.io/hostname: node-1}
status:
  allocatable: {cpu: '2', memory: 8Gi, pods: '110'}
---
apiVersion: v1
kind: Node
metadata:
  name: node-2
  labels: {kubernetes.io/hostname: node-2}
status:
  allocatable: {cpu: '2', memory: 8Gi, pods: '110'}
---
apiVersion: v1
kind: Node
metadata:
  name: node-3
  labels: {kubernetes.io/hostname: node-3}
status:
  allocatable: {cpu: '2', memory: 8Gi, pods: '110'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx, namespace: images}
spec:
  replicas: 1
  selector:
    matchLabels: {app: nginx}
  template:
    metadata:
      labels: {app: nginx}
    spec:
      containers:
      - name: nginx
        image: nginx:1.22.1
        ports:
        - {containerPort: 80}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        readinessProbe:
          tcpSocket: {port: 80}
        volumeMounts:
        - {name: conf, mountPath: /etc/nginx/conf.d}
      volumes:
      - name: conf
        configMap: {name: nginx}
---
apiVersion: v1
kind: Service
metadata: {name: nginx, namespace: images}
spec:
  selector: {app: nginx}
  ports:
  - {port: 80}
  type: LoadBalancer
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: render, namespace: images}
spec:
  replicas: 2
  selector:
    matchLabels: {app: render}
  template:
    metadata:
      labels: {app: render}
    spec:
      containers:
      - name: render
        image: images/render:1
        ports:
        - {containerPort: 8000}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
          limits: {cpu: 300m}
        readinessProbe:
          tcpSocket: {port: 8000}
        command: [gunicorn, '--bind=:8000', --workers=2, 'app:render']
        env:
        - {name: DATABASE_URL, value: 'postgresql://postgres@postgres:5432/postgres'}
        - {name: FONTS_URL, value: 'http://fonts:8000'}
---
apiVersion: v1
kind: Service
metadata: {name: render, namespace: images}
spec:
  selector: {app: render}
  ports:
  - {port: 8000}
  clusterIP: None
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: fonts, namespace: images}
spec:
  replicas: 1
  selector:
    matchLabels: {app: fonts}
  template:
    metadata:
      labels: {app: fonts}
    spec:
      containers:
      - name: fonts
        image: images/fonts:1
        ports:
        - {containerPort: 8000}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        readinessProbe:
          tcpSocket: {port: 8000}
        command: [gunicorn, '--bind=:8000', --workers=2, 'app:fonts']
---
apiVersion: v1
kind: Service
metadata: {name: fonts, namespace: images}
spec:
  selector: {app: fonts}
  ports:
  - {port: 8000}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: images}
spec:
  replicas: 1
  selector:
    matchLabels: {app: postgres}
  template:
    metadata:
      labels: {app: postgres}
    spec:
      containers:
      - name: postgres
        image: postgres:15
        ports:
        - {containerPort: 5432}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        readinessProbe:
          tcpSocket: {port: 5432}
  serviceName: postgres
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: images}
spec:
  selector: {app: postgres}
  ports:
  - {port: 5432}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: nginx, namespace: images}
data: {default.conf: 'server { listen 80; location / { proxy_pass http://render:8000; proxy_next_upstream off; proxy_read_timeout
    4s; } }'}
