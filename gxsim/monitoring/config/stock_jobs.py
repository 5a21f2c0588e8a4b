"""The scrape jobs of kube-prometheus, assumed for a Prometheus whose own jobs are unknown or incomplete.

Names and labels follow the ServiceMonitors of that project (manifests/*serviceMonitor*.yaml).
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.release import DISTRIBUTIONS, MANAGED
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
    RuleGroup,
    ScrapeConfig,
)
from gxsim.monitoring.config.monitoring_programs import (
    ALERTMANAGER_SIGNATURE,
    MonitoringProgram,
    ProgramSignature,
    find_programs,
)
from gxsim.monitoring.config.relabelings import META, copy_label, keep, set_label
from gxsim.monitoring.promql.series import NotSupported
from gxsim.monitoring.promql.syntax import find_selectors, parse

INTERVAL_S = 30.0
# The job for prometheus.io/scrape pods in the chart prometheus-community/prometheus.
ANNOTATED_PODS_JOB = "kubernetes-pods"
# The job name of each process that can run without a pod in the input.
JOB_BY_PROCESS = {KUBELET: KUBELET, API_SERVER: "apiserver"} | {
    process: process for process in (SCHEDULER, CONTROLLER_MANAGER, KUBE_PROXY, ETCD)
}
FIRES_WITHOUT_TARGETS = "an alert on absent(up) of its job fires permanently"
NODE_NAME = f"{META}node_name"
_OPERATOR = "prometheus-operator"
_KUBELET_PATHS = ("/metrics", "/metrics/cadvisor", "/metrics/probes")
_POD_RELABELINGS = (copy_label(f"{META}namespace", "namespace"), copy_label(f"{META}pod_name", "pod"))
# The suffix of pod names, by workload kind.
_POD_NAME_SUFFIXES = {"StatefulSet": r"-\d+", "Deployment": r"-[^-]+-[^-]+", "Pod": ""}


def process_namespace(process: str) -> str:
    """Return the namespace of the Service through which a process in JOB_BY_PROCESS is discovered."""
    return "default" if process == API_SERVER else "kube-system"


def explain_hidden_process(process: str, distribution: str) -> str:
    """Return a clause that explains why no Service can select *process* in *distribution*, or "" if one can.

    Sources: docs.k3s.io/reference/metrics; docs.aws.amazon.com/eks/latest/userguide/view-raw-metrics.html.
    """
    if distribution == "k3s" and process in (SCHEDULER, CONTROLLER_MANAGER, KUBE_PROXY, ETCD):
        return f"K3s runs {process} in its own process, and not in a pod"
    if distribution in MANAGED and process in (SCHEDULER, CONTROLLER_MANAGER, ETCD):
        return f"{DISTRIBUTIONS[distribution]} runs {process} outside the cluster"
    return ""


def stock_jobs(cluster: Cluster, prometheus: MonitoringProgram | None) -> list[ScrapeConfig]:
    """Return the kube-prometheus jobs for *cluster*. *prometheus* is the program that scrapes, if it has pods.

    A program with pods in the input is scraped at those pods, so that it fails with them.
    """
    exporters = find_programs(cluster, ProgramSignature(rf"(.*-)?{NODE_EXPORTER}"))
    state_exporters = find_programs(cluster, ProgramSignature(rf"(.*-)?{KUBE_STATE_METRICS}"))[:1]
    node_jobs = _pod_jobs(NODE_EXPORTER, exporters[:1], 9100) or [
        _process_job(NODE_EXPORTER, NODE_EXPORTER, "monitoring")
    ]
    state_jobs = _pod_jobs(KUBE_STATE_METRICS, state_exporters, 8080) or [
        _process_job(KUBE_STATE_METRICS, KUBE_STATE_METRICS, "")
    ]
    by_node = copy_label(f"{META}pod_node_name" if exporters else NODE_NAME, "instance")
    drop_target_labels = Relabeling(action="labeldrop", regex="pod|namespace|container|service")
    itself = Discovery(role="static", targets=("localhost:9090",), labels={"namespace": "monitoring"})
    return [
        *(_append_relabelings(job, by_node) for job in node_jobs),
        *(replace(_append_relabelings(job, drop_target_labels), honor_labels=True) for job in state_jobs),
        *map(_kubelet_job, _KUBELET_PATHS),
        *(_process_job(job, name, process_namespace(name)) for name, job in JOB_BY_PROCESS.items() if name != KUBELET),
        *_pod_jobs("coredns", find_programs(cluster, ProgramSignature(r"(.*-)?coredns"))[:1], 9153),
        *(_pod_jobs("prometheus-k8s", [prometheus], 9090) if prometheus else [_job("prometheus-k8s", itself)]),
        *_pod_jobs("alertmanager-main", find_programs(cluster, ALERTMANAGER_SIGNATURE)[:1], 9093),
        *_pod_jobs(_OPERATOR, find_programs(cluster, ProgramSignature(rf"(.*-)?{_OPERATOR}"))[:1], 8080),
    ]


def annotated_pods_job() -> ScrapeConfig:
    """Return the job that scrapes pods with the annotation ``prometheus.io/scrape``."""
    annotation = f"{META}pod_annotation_prometheus_io_"
    address = Relabeling(
        source_labels=(f"{META}pod_ip", f"{annotation}port"),
        regex=r"(.+);(\d+)",
        target_label="__address__",
        replacement="$1:$2",
    )
    job = _job(
        ANNOTATED_PODS_JOB,
        Discovery(role="pod"),
        keep(f"{annotation}scrape", "true"),
        keep(f"{META}pod_phase", "Running"),
        copy_label(f"{annotation}path", "__metrics_path__"),
        address,
        Relabeling(action="labelmap", regex=f"{META}pod_label_(.+)"),
        *_POD_RELABELINGS,
        copy_label(f"{META}pod_node_name", "node"),
    )
    return replace(job, honor_labels=True)


def job_labels(jobs: Iterable[ScrapeConfig]) -> set[str]:
    """Return the values of the ``job`` label that *jobs* set regardless of their targets."""
    labels = set()
    for job in jobs:
        labels |= {job.job_name, *(discovery.labels.get("job", "") for discovery in job.discoveries)}
        labels |= {
            rule.replacement for rule in job.relabelings if rule.target_label == "job" and not rule.source_labels
        }
    return labels


def jobs_named_in(groups: Iterable[RuleGroup]) -> Iterator[str]:
    """Yield the job names that the selectors in the rules of *groups* match with ``job=``."""
    for rule in (rule for group in groups for rule in group.rules):
        with suppress(NotSupported):
            matchers = (matcher for selector in find_selectors(parse(rule.expr)) for matcher in selector.matchers)
            yield from (matcher.value for matcher in matchers if matcher[:2] == ("job", "="))


def _job(name: str, discovery: Discovery, *relabelings: Relabeling) -> ScrapeConfig:
    return ScrapeConfig(job_name=name, discoveries=(discovery,), interval_s=INTERVAL_S, relabelings=relabelings)


def _append_relabelings(job: ScrapeConfig, *relabelings: Relabeling) -> ScrapeConfig:
    return replace(job, relabelings=(*job.relabelings, *relabelings))


def _process_job(name: str, process: str, namespace: str) -> ScrapeConfig:
    """Return the job *name*, which scrapes every instance of *process* and labels it with *namespace*, if set."""
    return _job(name, Discovery(role="process", process=process, labels={"namespace": namespace} if namespace else {}))


def _kubelet_job(path: str) -> ScrapeConfig:
    job = _process_job(KUBELET, KUBELET, process_namespace(KUBELET))
    job = _append_relabelings(job, copy_label(NODE_NAME, "node"), set_label("metrics_path", path))
    return replace(job, metrics_path=path, honor_labels=True, honor_timestamps=False)


def _pod_jobs(name: str, programs: Sequence[MonitoringProgram], port: int) -> list[ScrapeConfig]:
    """Return a job called *name* for the pods of each of *programs*, scraped at *port* as by a ServiceMonitor."""
    address = Relabeling(
        source_labels=(f"{META}pod_ip",), regex="(.+)", target_label="__address__", replacement=f"$1:{port}"
    )
    return [
        _job(
            name,
            Discovery(role="pod", namespaces=(program.workload.namespace,), as_endpoints=True),
            keep(
                f"{META}pod_name",
                re.escape(program.workload.name) + _POD_NAME_SUFFIXES.get(program.workload.kind, "-[^-]+"),
            ),
            keep(f"{META}pod_container_name", program.container.name),
            keep(f"{META}pod_phase", "Running"),
            address,
            *_POD_RELABELINGS,
            set_label("container", program.container.name),
            set_label("service", name),
        )
        for program in programs
    ]
