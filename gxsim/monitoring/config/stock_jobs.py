"""The jobs of kube-prometheus, for a Prometheus whose own are unknown or lack them.

Names and labels are those that its ServiceMonitors give (manifests/*serviceMonitor*.yaml of that project).
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.release import DISTRIBUTIONS, MANAGED
from gxsim.model.prometheus.alert_rules import RuleGroup
from gxsim.model.prometheus.prometheus import (
    API_SERVER,
    CONTROLLER_MANAGER,
    ETCD,
    KUBE_PROXY,
    KUBE_STATE_METRICS,
    KUBELET,
    NODE_EXPORTER,
    SCHEDULER,
    Discovery,
    Relabeling,
    ScrapeConfig,
)
from gxsim.monitoring.config.monitoring_programs import ALERTMANAGER_SIGNS, Program, Signs, programs_of
from gxsim.monitoring.config.relabelings import META, copy_label, keep, set_label
from gxsim.monitoring.promql.syntax import parse, selectors
from gxsim.monitoring.promql.vectors import NotSupported

INTERVAL_S = 30.0
ANNOTATED = "kubernetes-pods"  # the job of pods with prometheus.io/scrape in the chart prometheus-community/prometheus
# The job of each process that no pod of the input has to run.
JOB_OF = {KUBELET: KUBELET, API_SERVER: "apiserver"} | {
    process: process for process in (SCHEDULER, CONTROLLER_MANAGER, KUBE_PROXY, ETCD)
}
FIRES_WITHOUT_TARGETS = "an alert on absent(up) of its job fires permanently"
NODE_NAME = f"{META}node_name"
_OPERATOR = "prometheus-operator"
_KUBELET_PATHS = ("/metrics", "/metrics/cadvisor", "/metrics/probes")
_OF_POD = (copy_label(f"{META}namespace", "namespace"), copy_label(f"{META}pod_name", "pod"))
_NAME_OF_POD = {"StatefulSet": r"-\d+", "Deployment": r"-[^-]+-[^-]+", "Pod": ""}  # after that of its workload


def namespace_of_process(process: str) -> str:
    """The namespace of the Service by which a process of JOB_OF is found."""
    return "default" if process == API_SERVER else "kube-system"


def why_hidden(process: str, distribution: str) -> str:
    """A clause that says why no Service can select *process* in this *distribution*; empty where one may.

    Sources: docs.k3s.io/reference/metrics; docs.aws.amazon.com/eks/latest/userguide/view-raw-metrics.html.
    """
    if distribution == "k3s" and process in (SCHEDULER, CONTROLLER_MANAGER, KUBE_PROXY, ETCD):
        return f"K3s runs {process} in its own process, and not in a pod"
    if distribution in MANAGED and process in (SCHEDULER, CONTROLLER_MANAGER, ETCD):
        return f"{DISTRIBUTIONS[distribution]} runs {process} outside the cluster"
    return ""


def stock_jobs(cluster: Cluster, prometheus: Program | None) -> list[ScrapeConfig]:
    """The jobs of kube-prometheus in *cluster*, for the Prometheus that runs in the pods of *prometheus*, or in none.

    A program that has pods in the input is scraped there, so that it fails with them.
    """
    exporters = programs_of(cluster, Signs(rf"(.*-)?{NODE_EXPORTER}"))
    of_objects = programs_of(cluster, Signs(rf"(.*-)?{KUBE_STATE_METRICS}"))[:1]
    nodes = _of_pods(NODE_EXPORTER, exporters[:1], 9100) or [_of_process(NODE_EXPORTER, NODE_EXPORTER, "monitoring")]
    objects = _of_pods(KUBE_STATE_METRICS, of_objects, 8080) or [
        _of_process(KUBE_STATE_METRICS, KUBE_STATE_METRICS, "")
    ]
    by_node = copy_label(f"{META}pod_node_name" if exporters else NODE_NAME, "instance")
    own_labels = Relabeling(action="labeldrop", regex="pod|namespace|container|service")
    itself = Discovery(role="static", targets=("localhost:9090",), labels={"namespace": "monitoring"})
    return [
        *(_with(job, by_node) for job in nodes),
        *(replace(_with(job, own_labels), honor_labels=True) for job in objects),
        *map(_of_kubelet, _KUBELET_PATHS),
        *(_of_process(job, name, namespace_of_process(name)) for name, job in JOB_OF.items() if name != KUBELET),
        *_of_pods("coredns", programs_of(cluster, Signs(r"(.*-)?coredns"))[:1], 9153),
        *(_of_pods("prometheus-k8s", [prometheus], 9090) if prometheus else [_job("prometheus-k8s", itself)]),
        *_of_pods("alertmanager-main", programs_of(cluster, ALERTMANAGER_SIGNS)[:1], 9093),
        *_of_pods(_OPERATOR, programs_of(cluster, Signs(rf"(.*-)?{_OPERATOR}"))[:1], 8080),
    ]


def annotated_pods() -> ScrapeConfig:
    """The job of the pods whose annotations ask for scrapes."""
    annotation = f"{META}pod_annotation_prometheus_io_"
    address = Relabeling(
        source_labels=(f"{META}pod_ip", f"{annotation}port"),
        regex=r"(.+);(\d+)",
        target_label="__address__",
        replacement="$1:$2",
    )
    job = _job(
        ANNOTATED,
        Discovery(role="pod"),
        keep(f"{annotation}scrape", "true"),
        keep(f"{META}pod_phase", "Running"),
        copy_label(f"{annotation}path", "__metrics_path__"),
        address,
        Relabeling(action="labelmap", regex=f"{META}pod_label_(.+)"),
        *_OF_POD,
        copy_label(f"{META}pod_node_name", "node"),
    )
    return replace(job, honor_labels=True)


def job_labels(jobs: Iterable[ScrapeConfig]) -> set[str]:
    """The values of the label ``job`` that *jobs* give whatever their targets are."""
    labels = set()
    for job in jobs:
        labels |= {job.job_name, *(discovery.labels.get("job", "") for discovery in job.discoveries)}
        labels |= {one.replacement for one in job.relabelings if one.target_label == "job" and not one.source_labels}
    return labels


def jobs_named_in(groups: Iterable[RuleGroup]) -> Iterator[str]:
    """The jobs that the selectors of rules ask for by name."""
    for rule in (rule for group in groups for rule in group.rules):
        with suppress(NotSupported):
            matchers = (matcher for selector in selectors(parse(rule.expr)) for matcher in selector.matchers)
            yield from (matcher.value for matcher in matchers if matcher[:2] == ("job", "="))


def _job(name: str, discovery: Discovery, *relabelings: Relabeling) -> ScrapeConfig:
    return ScrapeConfig(job_name=name, discoveries=(discovery,), interval_s=INTERVAL_S, relabelings=relabelings)


def _with(job: ScrapeConfig, *relabelings: Relabeling) -> ScrapeConfig:
    return replace(job, relabelings=(*job.relabelings, *relabelings))


def _of_process(name: str, process: str, namespace: str) -> ScrapeConfig:
    return _job(name, Discovery(role="process", process=process, labels={"namespace": namespace} if namespace else {}))


def _of_kubelet(path: str) -> ScrapeConfig:
    job = _of_process(KUBELET, KUBELET, namespace_of_process(KUBELET))
    job = _with(job, copy_label(NODE_NAME, "node"), set_label("metrics_path", path))
    return replace(job, metrics_path=path, honor_labels=True, honor_timestamps=False)


def _of_pods(name: str, programs: Sequence[Program], port: int) -> list[ScrapeConfig]:
    """A job for the pods of each of *programs*, which a ServiceMonitor has scraped at *port*."""
    address = Relabeling(
        source_labels=(f"{META}pod_ip",), regex="(.+)", target_label="__address__", replacement=f"$1:{port}"
    )
    return [
        _job(
            name,
            Discovery(role="pod", namespaces=(program.workload.namespace,), as_endpoints=True),
            keep(
                f"{META}pod_name", re.escape(program.workload.name) + _NAME_OF_POD.get(program.workload.kind, "-[^-]+")
            ),
            keep(f"{META}pod_container_name", program.container.name),
            keep(f"{META}pod_phase", "Running"),
            address,
            *_OF_POD,
            set_label("container", program.container.name),
            set_label("service", name),
        )
        for program in programs
    ]
