# Written by hand in the shape of kube-prometheus: the operator has not yet made the StatefulSets.
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: k8s, namespace: monitoring}
spec:
  version: 3.2.1
  serviceMonitorSelector: {}
  podMonitorSelector: {}
  probeSelector: {}
  alerting: {alertmanagers: [{name: alertmanager-main, port: web}]}
---
apiVersion: monitoring.coreos.com/v1
kind: Alertmanager
metadata: {name: main, namespace: monitoring}
spec: {replicas: 3}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: kube-state-metrics, namespace: monitoring}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: kube-state-metrics}}
  template:
    metadata: {labels: {app.kubernetes.io/name: kube-state-metrics}}
    spec:
      containers:
        - name: kube-state-metrics
          image: registry.k8s.io/kube-state-metrics/kube-state-metrics:v2.15.0
          args: [--port=8081, --telemetry-port=8082]
        - name: kube-rbac-proxy-main
          image: quay.io/brancz/kube-rbac-proxy:v0.19.0
          args: ["--secure-listen-address=:8443", "--upstream=http://127.0.0.1:8081/"]
          ports: [{name: https-main, containerPort: 8443}]
        - name: kube-rbac-proxy-self
          image: quay.io/brancz/kube-rbac-proxy:v0.19.0
          args: ["--secure-listen-address=:9443", "--upstream=http://127.0.0.1:8082/"]
          ports: [{name: https-self, containerPort: 9443}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus-k8s, namespace: monitoring, labels: {app: prometheus-k8s}}
spec:
  selector: {app.kubernetes.io/name: prometheus}
  ports: [{name: web, port: 9090, targetPort: web}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: prometheus-k8s, namespace: monitoring}
spec:
  selector: {matchLabels: {app: prometheus-k8s}}
  endpoints: [{port: web}]
---
apiVersion: v1
kind: Service
metadata: {name: alertmanager-main, namespace: monitoring, labels: {app: alertmanager-main}}
spec:
  selector: {app.kubernetes.io/name: alertmanager}
  ports: [{name: web, port: 9093, targetPort: web}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: alertmanager-main, namespace: monitoring}
spec:
  selector: {matchLabels: {app: alertmanager-main}}
  endpoints: [{port: web}]
---
apiVersion: v1
kind: Service
metadata: {name: kube-state-metrics, namespace: monitoring, labels: {app: kube-state-metrics}}
spec:
  selector: {app.kubernetes.io/name: kube-state-metrics}
  ports: [{name: https-main, port: 8443, targetPort: https-main}, {name: https-self, port: 9443, targetPort: https-self}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: kube-state-metrics, namespace: monitoring}
spec:
  selector: {matchLabels: {app: kube-state-metrics}}
  endpoints: [{port: https-main}, {port: https-self}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: kube-scheduler, namespace: monitoring}
spec:
  selector: {matchLabels: {app: kube-scheduler}}
  namespaceSelector: {matchNames: [kube-system]}
  endpoints: [{port: https-metrics}, {port: https-metrics, path: /metrics/slis}]
