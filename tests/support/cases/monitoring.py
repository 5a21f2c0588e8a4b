"""Clusters with Prometheus and Alertmanager, and the metrics that their workloads export."""

import json
from pathlib import Path

import yaml

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.monitoring.base.exporter import ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.diagnosis.observation import PrometheusReplica
from gxsim.monitoring.scraper import scrape_run
from tests.support import builders

NOT_READY = 'kube_node_status_condition{condition="Ready", status="true"} == 0'
NO_REPLICA = 'kube_deployment_status_replicas_available{namespace="shop"} == 0'
PAGER = {"route": {"receiver": "pager"}}


def workload(name, image, node, *, namespace="monitoring", kind="Deployment", port=80, **container):
    container |= {"name": name, "image": image, "ports": [{"name": "http", "containerPort": port}]}
    container |= {"readinessProbe": {"tcpSocket": {"port": port}}}
    pod = {"nodeSelector": {"kubernetes.io/hostname": node}, "containers": [container]}
    key = f"{namespace}/{name}"
    return [builders.workload(kind, key, pod_spec=pod), builders.service(key, ports=[{"name": "http", "port": port}])]


def config_map(name, files):
    data = {file: json.dumps(value) for file, value in files.items()}
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "monitoring"},
        "data": data,
    }


def cluster(rules, routing, limit=0, exporter_labels=None):
    """Prometheus on the node a, Alertmanager on b, and the shop on c."""
    by_service = [
        {"source_labels": ["__meta_kubernetes_service_name"], "regex": "cart|postgres-exporter", "action": "keep"},
        {"source_labels": ["__meta_kubernetes_service_name"], "target_label": "job"},
    ]
    objects = {"targets": ["kube-state-metrics.monitoring:8080"], "labels": exporter_labels or {}}
    group = {"name": "own", "rules": rules, "limit": limit}
    prometheus = {
        "global": {"scrape_interval": "30s", "evaluation_interval": "30s"},
        "rule_files": ["rules.yml"],
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": ["alertmanager.monitoring:9093"]}]}]},
        "scrape_configs": [
            {"job_name": "objects", "static_configs": [objects]},
            {"job_name": "shop", "kubernetes_sd_configs": [{"role": "endpoints"}], "relabel_configs": by_service},
        ],
    }
    receivers = [
        {"name": name, "webhook_configs": [{"url": "https://pager.example.com"}]} for name in ("pager", "chat")
    ]
    address = [{"name": "DATA_SOURCE_URI", "value": "db.shop:5432/shop"}]
    allocatable = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    return [
        *(
            {
                "apiVersion": "v1",
                "kind": "Node",
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                "status": {"allocatable": allocatable},
            }
            for name in "abc"
        ),
        config_map("prometheus", {"prometheus.yml": prometheus, "rules.yml": {"groups": [group]}}),
        config_map("alertmanager", {"alertmanager.yml": routing | {"receivers": receivers}}),
        *workload("prometheus", "prom/prometheus:v3.1.0", "a", port=9090),
        *workload(
            "kube-state-metrics", "registry.k8s.io/kube-state-metrics/kube-state-metrics:v2.14.0", "a", port=8080
        ),
        *workload("alertmanager", "prom/alertmanager:v0.28.0", "b", kind="StatefulSet", port=9093),
        *workload("cart", "shop/cart:1", "c", namespace="shop"),
        *workload("search", "shop/search:1", "c", namespace="shop"),
        *workload("db", "postgres:16", "c", namespace="shop", kind="StatefulSet", port=5432),
        *workload(
            "postgres-exporter",
            "prometheuscommunity/postgres-exporter:v0.15.0",
            "c",
            namespace="shop",
            port=9187,
            env=address,
        ),
    ]


def rule(expr, wait="0s", name="Own", **more):
    return {"alert": name, "expr": expr, "for": wait, **more}


def stop(node, **more):
    return {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [node]}, "at": "10m", **more}


def fail(name, **more):
    return {
        "kind": "PodChaos",
        "action": "pod-failure",
        "selector": {"workloads": [f"shop/{name}"]},
        "at": "10m",
        **more,
    }


def scale(name):
    selector = {"workloads": [f"shop/{name}"]}
    return {"kind": "Operation", "action": "scale", "selector": selector, "parameters": {"replicas": 0}, "at": "10m"}


def only(table):
    (row,) = table.rows()
    return row


def replica_of(run):
    return PrometheusReplica(run, scrape_run(run, monitoring_setup(run.case).prometheuses[0])[0])


def endpoint_of(run, container, **fields):
    pod = next(row for row, name in enumerate(run.state.pod_names) if name.startswith(container))
    return ScrapeEndpoint(pod=pod, container=container, **fields)


def small_workload(kind: str, name: str, **spec: object) -> dict:
    return builders.workload(kind, name, containers=[builders.container(name, name, cpu="100m")], **spec)


def plain(api_version: str, kind: str, name: str, **fields: object) -> dict:
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


ROOM = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}}
JOB = {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "backup", "image": "backup"}]}}}
CLUSTER = [
    *(plain("v1", "Node", name, status=ROOM) for name in "abc"),
    small_workload("Deployment", "web", replicas=3),
    small_workload("StatefulSet", "db", replicas=3, serviceName="db"),
    small_workload("DaemonSet", "agent"),
    plain("v1", "Service", "web", spec={"selector": {"app": "web"}, "ports": [{"port": 80}]}),
    plain("v1", "ResourceQuota", "all", spec={"hard": {"pods": "20"}}),
    plain(
        "policy/v1", "PodDisruptionBudget", "db", spec={"selector": {"matchLabels": {"app": "db"}}, "maxUnavailable": 1}
    ),
    plain(
        "batch/v1",
        "CronJob",
        "backup",
        spec={"schedule": "30 * * * *", "jobTemplate": {"spec": {**JOB, "activeDeadlineSeconds": 5}}},
    ),
]


def run_of(folder: Path, objects: list[dict], *faults: dict, horizon: str = "1h") -> MonitoredRun:
    (folder / "cluster.yaml").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    spec = {
        "manifests": ["cluster.yaml"],
        "horizon": horizon,
        "faults": [{"name": f"f{n}", **one} for n, one in enumerate(faults)],
    }
    (folder / "scenario.yaml").write_text(yaml.safe_dump(plain("gxsim/v1alpha1", "Scenario", "test", spec=spec)))
    return simulate_for_monitoring(load(folder / "scenario.yaml"))
