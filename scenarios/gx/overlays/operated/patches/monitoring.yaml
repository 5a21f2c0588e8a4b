# Differences in monitoring. Its manifests are not public. Everything else is chosen to match the report.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
---
# No CouchDB exporter ran: I audit-reports/INFRASTRUCTURE_AUDIT_REPORT.md, 13 Dec.
apiVersion: apps/v1
kind: Deployment
metadata: {name: couchdb-exporter, namespace: monitoring}
$patch: delete
---
apiVersion: v1
kind: Service
metadata: {name: couchdb-exporter, namespace: monitoring}
$patch: delete
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: couchdb-exporter, namespace: monitoring}
$patch: delete
---
# It names its PVC: B docs/work-records/work_record_2025-12-14.md, 14 Dec. Assumed: the correct one, although that day it was wrong.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus, namespace: monitoring}
spec:
  template:
    spec:
      priorityClassName: null
      volumes: [{name: prometheus-data, persistentVolumeClaim: {claimName: prometheus-pvc}}]
  volumeClaimTemplates: null
---
# I WORK_RECORD_2025-12-14.md, 14 Dec
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: loki-data, namespace: monitoring}
spec: {resources: {requests: {storage: 100Gi}}}
---
# The scrape jobs of the two workers: B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov.
# Assumed: no job for the API services, whose ports that day's policy blocks. The other jobs are as in gx.
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus, namespace: monitoring}
data:
  prometheus.yml: |
    global: {scrape_interval: 15s, evaluation_interval: 15s}
    rule_files: [/etc/prometheus/rules.yml]
    alerting: {alertmanagers: [{static_configs: [{targets: ["alertmanager:9093"]}]}]}
    scrape_configs:
      - job_name: prometheus
        static_configs: [{targets: ["localhost:9090"]}]
      - job_name: fabric-orderers
        static_configs:
          - {targets: ["orderer0.fabric:9443"], labels: {orderer: orderer0, environment: mainnet}}
          - {targets: ["orderer1.fabric:9443"], labels: {orderer: orderer1, environment: mainnet}}
          - {targets: ["orderer2.fabric:9443"], labels: {orderer: orderer2, environment: mainnet}}
          - {targets: ["orderer3.fabric:9443"], labels: {orderer: orderer3, environment: mainnet}}
          - {targets: ["orderer4.fabric:9443"], labels: {orderer: orderer4, environment: mainnet}}
      - job_name: fabric-peers
        static_configs:
          - {targets: ["peer0-org1.fabric:9443"], labels: {peer: peer0, org: org1, environment: mainnet}}
          - {targets: ["peer1-org1.fabric:9443"], labels: {peer: peer1, org: org1, environment: mainnet}}
          - {targets: ["peer0-org2.fabric:9443"], labels: {peer: peer0, org: org2, environment: mainnet}}
          - {targets: ["peer1-org2.fabric:9443"], labels: {peer: peer1, org: org2, environment: mainnet}}
      - job_name: postgres-exporter
        static_configs:
          - {targets: ["postgres-exporter:9187"], labels: {database: postgres, environment: mainnet}}
          - {targets: ["postgres-exporter:9188"], labels: {database: ca_root, environment: mainnet}}
      - job_name: kube-state-metrics
        scrape_interval: 30s
        static_configs: [{targets: ["kube-state-metrics:8080"]}]
      - job_name: node-exporter
        kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [monitoring]}}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_service_name], regex: node-exporter, action: keep}
          - {source_labels: [__meta_kubernetes_endpoint_node_name], target_label: node}
      - job_name: kubelet-cadvisor
        scheme: https
        metrics_path: /metrics/cadvisor
        tls_config: {insecure_skip_verify: true}
        authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
        kubernetes_sd_configs: [{role: node}]
        relabel_configs: [{source_labels: [__meta_kubernetes_node_name], target_label: node}]
      - job_name: outbox-submitter
        static_configs:
          - {targets: ["outbox-submitter-metrics.backend-mainnet:9090"], labels: {environment: mainnet}}
          - {targets: ["outbox-submitter-metrics.backend-testnet:9090"], labels: {environment: testnet}}
      - job_name: projector
        static_configs:
          - {targets: ["projector-metrics.backend-mainnet:9091"], labels: {environment: mainnet}}
          - {targets: ["projector-metrics.backend-testnet:9091"], labels: {environment: testnet}}
---
# Names, thresholds, durations and severities: B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov.
# The expressions are not public, and are assumed. Ten more of the 18 rules read series that are not simulated or not scraped.
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus-rules, namespace: monitoring}
data:
  rules.yml: |
    groups:
      - name: backend
        rules:
          - alert: ProjectionLagExceedsSLO
            expr: projector_lag_milliseconds > 5000
            for: 2m
            labels: {severity: warning}
          - alert: ProjectionLagCritical
            expr: projector_lag_milliseconds > 10000
            for: 1m
            labels: {severity: critical}
          - alert: OutboxQueueBuildup
            expr: outbox_command_queue_depth > 100
            for: 5m
            labels: {severity: warning}
          - alert: OutboxQueueCritical
            expr: outbox_command_queue_depth > 500
            for: 2m
            labels: {severity: critical}
          - alert: BackendServiceDown
            expr: up{job=~"outbox-submitter|projector"} == 0
            for: 1m
            labels: {severity: critical}
          - alert: BackendHighCPU
            expr: rate(container_cpu_usage_seconds_total{namespace=~"backend-.*"}[5m]) > 0.8
            for: 5m
            labels: {severity: warning}
          - alert: BackendHighMemory
            expr: container_memory_working_set_bytes{namespace=~"backend-.*"} / (container_spec_memory_limit_bytes > 0) > 0.85
            for: 5m
            labels: {severity: warning}
          - alert: BackendPodRestartLoop
            expr: rate(kube_pod_container_status_restarts_total{namespace=~"backend-.*"}[15m]) * 60 > 0.1
            for: 5m
            labels: {severity: warning}
---
# No receiver was set up: B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov. Assumed: there is still none.
apiVersion: v1
kind: ConfigMap
metadata: {name: alertmanager, namespace: monitoring}
data:
  alertmanager.yml: |
    route: {receiver: "null"}
    receivers: [{name: "null"}]
---
# Monitoring may reach ports 9090 and 9091: B docs/reports/2025-11-19-enterprise-monitoring-implementation.md, 19 Nov.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: metrics, namespace: backend-mainnet}
spec:
  podSelector: {$patch: replace, matchLabels: {component: worker}}
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
      ports: [{protocol: TCP, port: 9090}, {protocol: TCP, port: 9091}]
