# Written by hand in the shape of the Helm chart prometheus-community/prometheus, with one application.
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus-server, namespace: monitoring}
data:
  allow-snippet-annotations: "false"
  alerts: "{}"
  rules: "{}"
  recording_rules.yml: "{}"
  alerting_rules.yml: |
    groups:
      - name: instances
        rules:
          - {alert: InstanceDown, expr: up == 0, for: 5m}
  prometheus.yml: |
    global: {evaluation_interval: 1m, scrape_interval: 1m, scrape_timeout: 10s}
    rule_files: [/etc/config/recording_rules.yml, /etc/config/alerting_rules.yml, /etc/config/rules, /etc/config/alerts]
    scrape_configs:
      - job_name: prometheus
        static_configs: [{targets: ["localhost:9090"]}]
      - job_name: kubernetes-apiservers
        scheme: https
        bearer_token_file: /var/run/secrets/kubernetes.io/serviceaccount/token
        kubernetes_sd_configs: [{role: endpoints}]
        relabel_configs:
          - action: keep
            source_labels:
              [__meta_kubernetes_namespace, __meta_kubernetes_service_name, __meta_kubernetes_endpoint_port_name]
            regex: default;kubernetes;https
      - job_name: kubernetes-nodes
        scheme: https
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {action: labelmap, regex: __meta_kubernetes_node_label_(.+)}
          - {target_label: __address__, replacement: "kubernetes.default.svc:443"}
          - source_labels: [__meta_kubernetes_node_name]
            target_label: __metrics_path__
            replacement: /api/v1/nodes/$1/proxy/metrics
      - job_name: kubernetes-nodes-cadvisor
        scheme: https
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {action: labelmap, regex: __meta_kubernetes_node_label_(.+)}
          - {target_label: __address__, replacement: "kubernetes.default.svc:443"}
          - source_labels: [__meta_kubernetes_node_name]
            target_label: __metrics_path__
            replacement: /api/v1/nodes/$1/proxy/metrics/cadvisor
      - job_name: kubernetes-service-endpoints
        honor_labels: true
        kubernetes_sd_configs: [{role: endpoints}]
        relabel_configs:
          - {action: keep, source_labels: [__meta_kubernetes_service_annotation_prometheus_io_scrape], regex: true}
          - {action: drop, source_labels: [__meta_kubernetes_service_annotation_prometheus_io_scrape_slow], regex: true}
          - source_labels: [__address__, __meta_kubernetes_service_annotation_prometheus_io_port]
            regex: (.+?)(?::\d+)?;(\d+)
            target_label: __address__
            replacement: $1:$2
          - {action: labelmap, regex: __meta_kubernetes_service_label_(.+)}
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
          - {source_labels: [__meta_kubernetes_service_name], target_label: service}
          - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}
      - job_name: kubernetes-pods
        honor_labels: true
        kubernetes_sd_configs: [{role: pod}]
        relabel_configs:
          - {action: keep, source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: true}
          - source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_path]
            regex: (.+)
            target_label: __metrics_path__
          - source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_port, __meta_kubernetes_pod_ip]
            regex: (\d+);((([0-9]+?)(\.|$)){4})
            target_label: __address__
            replacement: $2:$1
          - {action: labelmap, regex: __meta_kubernetes_pod_label_(.+)}
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
          - {action: drop, source_labels: [__meta_kubernetes_pod_phase], regex: Pending|Succeeded|Failed|Completed}
          - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}
    alerting:
      alertmanagers:
        - kubernetes_sd_configs: [{role: pod}]
          relabel_configs:
            - {action: keep, source_labels: [__meta_kubernetes_namespace], regex: monitoring}
            - {action: keep, source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: alertmanager}
            - {action: keep, source_labels: [__meta_kubernetes_pod_container_port_number], regex: "9093"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus-server, namespace: monitoring}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: prometheus}}
  template:
    metadata: {labels: {app.kubernetes.io/name: prometheus}}
    spec:
      containers:
        - name: prometheus-server-configmap-reload
          image: quay.io/prometheus-operator/prometheus-config-reloader:v0.80.0
          ports: [{name: metrics, containerPort: 8080}]
        - name: prometheus-server
          image: quay.io/prometheus/prometheus:v3.2.1
          args: [--config.file=/etc/config/prometheus.yml, --storage.tsdb.path=/data]
          ports: [{containerPort: 9090}]
          volumeMounts: [{name: config-volume, mountPath: /etc/config}, {name: storage-volume, mountPath: /data}]
      volumes: [{name: config-volume, configMap: {name: prometheus-server}}, {name: storage-volume, emptyDir: {}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus-alertmanager, namespace: monitoring}
data:
  alertmanager.yml: |
    global: {}
    receivers: [{name: default-receiver}]
    route: {receiver: default-receiver, group_wait: 10s, group_interval: 5m, repeat_interval: 3h}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus-alertmanager, namespace: monitoring}
spec:
  serviceName: prometheus-alertmanager-headless
  selector: {matchLabels: {app.kubernetes.io/name: alertmanager}}
  template:
    metadata: {labels: {app.kubernetes.io/name: alertmanager}}
    spec:
      containers:
        - name: alertmanager
          image: quay.io/prometheus/alertmanager:v0.28.1
          args: [--config.file=/etc/alertmanager/alertmanager.yml]
          ports: [{name: http, containerPort: 9093}]
          volumeMounts: [{name: config, mountPath: /etc/alertmanager}]
      volumes: [{name: config, configMap: {name: prometheus-alertmanager}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: prometheus-prometheus-node-exporter, namespace: monitoring}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: prometheus-node-exporter}}
  template:
    metadata: {labels: {app.kubernetes.io/name: prometheus-node-exporter}}
    spec:
      hostNetwork: true
      containers:
        - name: node-exporter
          image: quay.io/prometheus/node-exporter:v1.9.0
          ports: [{name: metrics, containerPort: 9100}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus-prometheus-node-exporter, namespace: monitoring, annotations: {prometheus.io/scrape: "true"}}
spec:
  selector: {app.kubernetes.io/name: prometheus-node-exporter}
  ports: [{name: metrics, port: 9100, targetPort: 9100}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus-kube-state-metrics, namespace: monitoring}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: kube-state-metrics}}
  template:
    metadata: {labels: {app.kubernetes.io/name: kube-state-metrics}}
    spec:
      containers:
        - name: kube-state-metrics
          image: registry.k8s.io/kube-state-metrics/kube-state-metrics:v2.15.0
          ports: [{name: http, containerPort: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus-kube-state-metrics, namespace: monitoring, annotations: {prometheus.io/scrape: "true"}}
spec:
  selector: {app.kubernetes.io/name: kube-state-metrics}
  ports: [{name: http, port: 8080, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata:
      labels: {app: shop}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9102"}
    spec:
      containers:
        - {name: shop, image: "shop:1", ports: [{containerPort: 8080}, {containerPort: 8443}]}
