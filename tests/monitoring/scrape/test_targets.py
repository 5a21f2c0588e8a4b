"""The jobs of common installations discover the same targets as on a real cluster."""

from pathlib import Path

import pytest

from gxsim.analysis.base.runs.runner import RunSpec
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.loader.case import load_case
from gxsim.loader.load_options import LoadOptions
from gxsim.model.prometheus.prometheus import WorkloadName
from gxsim.monitoring.alertmanager.connectivity import post_connectivity
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.scraper import scrape_run
from tests.support.paths import TESTS

DATA = TESTS / "testdata/monitoring"
CHART, OPERATOR = DATA / "prometheus_chart.yaml", DATA / "operator.yaml"
NODES = ["count=2,cpu=4,memory=8Gi"]
RULES = "groups: [{name: own, rules: [{alert: Down, expr: 'up{job=\"kubelet\"} == 0'}]}]"


def seen(*inputs):
    """The run of a healthy cluster, what its Prometheus has seen, and the reasons of all notes by their subjects."""
    case = load_case(inputs, LoadOptions(NODES))
    setup, run = monitoring_setup(case), simulate_for_monitoring(case, RunSpec(faults=(), horizon_s=60))
    (prometheus,) = setup.prometheuses
    (replica,) = scrape_run(run, prometheus)
    return run, replica, {note.subject: note.reason for note in (*setup.notes, *replica.notes)}


def served(replica):
    """Job and exporters of each target."""
    return sorted((dict(one.labels)["job"], *(exporter.name for exporter in one.exporters)) for one in replica.targets)


def labels_in(replica, job):
    return [dict(target.labels) for target in replica.targets if ("job", job) in target.labels]


@pytest.fixture
def file_with(tmp_path):
    def write(*documents, name="more.yaml"):
        (tmp_path / name).write_text("\n---\n".join(documents))
        return tmp_path / name

    return write


def of_operator(kind, spec):
    metadata = "{name: own, namespace: monitoring}"
    return f"{{apiVersion: monitoring.coreos.com/v1, kind: {kind}, metadata: {metadata}, spec: {{{spec}}}}}"


def release(version):
    return f"{{apiVersion: gxsim/v1alpha1, kind: Model, spec: {{kubernetes: {version}}}}}"


def test_the_chart_scrapes_each_program_once():
    assert served(seen(CHART)[1]) == [
        ("kubernetes-apiservers", "kube-apiserver"),
        *[("kubernetes-nodes", "kubelet")] * 2,
        *[("kubernetes-nodes-cadvisor", "cadvisor")] * 2,
        *[("kubernetes-pods",)] * 2,
        ("kubernetes-service-endpoints", "kube-state-metrics"),
        *[("kubernetes-service-endpoints", "node-exporter")] * 2,
        ("prometheus", "Prometheus"),
    ]


@pytest.mark.parametrize("cluster", [CHART, OPERATOR], ids=["chart", "operator"])
def test_no_target_of_a_healthy_cluster_is_down(cluster):
    assert {value for target in seen(cluster)[1].targets for value in target.up.values} == {1}


def test_the_chart_takes_port_and_labels_from_the_annotated_pod():
    labels = labels_in(seen(CHART)[1], "kubernetes-pods")[0]
    assert labels["instance"].endswith(":9102")
    assert (labels["app"], labels["namespace"]) == ("shop", "shop")
    assert labels.keys() == {"app", "instance", "job", "namespace", "node", "pod", "pod_template_hash"}


def test_the_chart_loads_its_rules_and_reaches_its_alertmanager_by_role_pod():
    run, replica, _ = seen(CHART)
    (alertmanager,) = replica.prometheus.alertmanagers
    assert [rule.name for group in replica.prometheus.groups for rule in group.rules] == ["InstanceDown"]
    assert alertmanager.workload == WorkloadName("StatefulSet", "monitoring", "prometheus-alertmanager")
    assert [link.values.tolist() for link in post_connectivity(run, alertmanager, replica).values()] == [[1]]


def test_the_chart_needs_no_note():
    assert seen(CHART)[2] == {}


def test_an_assumed_job_that_doubles_series_is_noted(file_with):
    assert "each series twice" in seen(CHART, file_with(RULES))[2]["job kubelet"]


def test_the_monitors_of_the_operator_find_each_program_at_its_own_path():
    assert served(seen(OPERATOR)[1]) == [
        *[("alertmanager-main", "Alertmanager")] * 3,
        ("kube-scheduler",),
        ("kube-scheduler", "kube-scheduler"),
        ("kube-state-metrics", "kube-state-metrics"),
        ("kube-state-metrics", "kube-state-metrics telemetry"),
        ("prometheus-k8s", "Prometheus"),
    ]


def test_a_pod_that_the_operator_would_create_has_its_labels():
    labels, _, _ = labels_in(seen(OPERATOR)[1], "alertmanager-main")
    assert (labels["pod"], labels["container"], labels["endpoint"]) == ("alertmanager-main-0", "alertmanager", "web")


@pytest.mark.parametrize("subject", ["Prometheus monitoring/k8s", "Alertmanager monitoring/main"])
def test_the_note_on_lacking_pods_says_what_is_not_seen(file_with, subject):
    exported = (
        OPERATOR.read_text()
        .replace("{name: k8s,", "{uid: a, name: k8s,")
        .replace("{name: main,", "{uid: b, name: main,")
    )
    assert "always up" in seen(file_with(exported))[2][subject]
    assert subject not in seen(OPERATOR)[2]


@pytest.mark.parametrize("version", ["v1.33.5+k3s1", "v1.33.5-eks-113cf36"])
def test_a_monitor_has_no_scheduler_where_that_is_in_no_pod(file_with, version):
    _, replica, notes = seen(OPERATOR, file_with(release(version)))
    assert labels_in(replica, "kube-scheduler") == []
    assert "absent(up)" in notes["ServiceMonitor monitoring/kube-scheduler"]


def test_an_assumed_job_keeps_such_a_scheduler_and_says_so(file_with):
    _, replica, notes = seen(file_with(RULES, release("v1.33.5+k3s1")))
    assert labels_in(replica, "kube-scheduler")
    assert "K3s runs kube-scheduler in its own process" in notes["job kube-scheduler"]


def test_attach_metadata_gives_the_labels_of_the_node(file_with):
    copied = "{sourceLabels: [__meta_kubernetes_node_label_kubernetes_io_hostname], targetLabel: host}"
    endpoints = f"[{{port: https-main, relabelings: [{copied}]}}]"
    spec = f"selector: {{}}, attachMetadata: {{node: true}}, podMetricsEndpoints: {endpoints}"
    (labels,) = labels_in(seen(OPERATOR, file_with(of_operator("PodMonitor", spec)))[1], "monitoring/own")
    assert labels["host"].startswith("node-")


def test_the_params_of_a_probe_are_labels_for_relabeling(file_with):
    static = "{static: [shop], relabelingConfigs: [{sourceLabels: [__param_zone], targetLabel: zone}]}"
    spec = "jobName: p, prober: {url: b.example}, params: [{name: zone, values: [a]}]"
    spec += f", targets: {{staticConfig: {static}}}"
    assert labels_in(seen(OPERATOR, file_with(of_operator("Probe", spec)))[1], "p")[0]["zone"] == "a"


@pytest.mark.parametrize(
    ("documents", "subject"),
    [
        (
            [
                of_operator("Prometheus", "scrapeConfigSelector: {}"),
                of_operator("ScrapeConfig", "kubernetesSDConfigs: [{role: Pod, selectors: [{role: Node}]}]"),
            ],
            "selectors of ScrapeConfig monitoring/own",
        ),
        (
            [of_operator("Prometheus", "alerting: {alertmanagers: [{name: a, port: web, scheme: https}]}")],
            "alerting.alertmanagers.scheme of Prometheus monitoring/own",
        ),
        (
            ["scrape_configs: [{job_name: a, kubernetes_sd_configs: [{role: pod, attach_metadata: {job: true}}]}]"],
            "attach_metadata.job of job a",
        ),
    ],
)
def test_a_field_that_is_not_followed_is_noted(file_with, documents, subject):
    assert subject in seen(file_with(*documents))[2]


def test_the_rule_files_of_a_plain_configuration_are_among_the_digests(file_with):
    file_with(RULES, name="own.rules")
    case = load_case(file_with("rule_files: ['*.rules']", name="prometheus.yml"), LoadOptions(NODES))
    assert [Path(name).name for name in case.digests] == ["own.rules", "prometheus.yml"]
