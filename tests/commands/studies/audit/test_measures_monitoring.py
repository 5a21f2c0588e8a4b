"""The measures of the monitoring, on one Prometheus that watches one workload."""

import math

import pytest

from gxsim.commands.studies.audit.judging import is_same_text
from gxsim.commands.studies.audit.registry import MEASURES
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.load_options import LoadOptions

WORKLOAD = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME, namespace: shop}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec: {containers: [{name: NAME, image: NAME, args: [ARGUMENTS], ports: [{containerPort: 9090}]}]}
"""
FILES = {
    "web.yaml": WORKLOAD.replace("NAME", "web").replace("ARGUMENTS", ""),
    "server.yaml": WORKLOAD.replace("NAME", "prometheus").replace("ARGUMENTS", "--storage.tsdb.retention.time=2w"),
    "exporter.yaml": WORKLOAD.replace("NAME", "node-exporter").replace("ARGUMENTS", ""),
    "dashboards.yaml": """
apiVersion: v1
kind: ConfigMap
metadata: {name: dashboards, namespace: shop}
data: {orders.json: '{"title": "Orders", "panels": []}', readme: not JSON}
""",
    "prometheus.yml": """
global: {scrape_interval: 10s, evaluation_interval: 10s}
alerting: {alertmanagers: [{static_configs: [{targets: ["alertmanager:9093"]}]}]}
scrape_configs:
  - job_name: web
    kubernetes_sd_configs: [{role: pod}]
    relabel_configs: [{source_labels: [__meta_kubernetes_pod_label_app], regex: web, action: keep}]
  - job_name: nodes
    scrape_interval: 1m
    kubernetes_sd_configs: [{role: pod}]
    relabel_configs: [{source_labels: [__meta_kubernetes_pod_label_app], regex: node-exporter, action: keep}]
""",
    "rules.yml": """
groups:
  - name: shop
    rules:
      - {alert: WebDown, expr: 'avg_over_time(up{job="web"}[5m]) < 1', for: 2m, labels: {severity: critical}}
      - {alert: WebUp, expr: 'up{job="web"} == 1'}
      - {alert: Slow, expr: cart_lag_milliseconds > 250}
      - {alert: Full, expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.25, for: 5m}
      - {alert: Blind, expr: 'rate(up{job="web"}[10s]) > 5'}
""",
    "alertmanager.yml": """
route:
  receiver: mail
  group_wait: 10s
  routes: [{matchers: ['severity="critical"'], receiver: pager, repeat_interval: 1h}]
receivers:
  - {name: mail}
  - {name: pager, webhook_configs: [{url: "https://pager.example.com"}]}
""",
}
NODES = ["count=1,cpu=4,memory=8Gi,storage=100Gi,name=worker"]
LOOP = "crash loop of shop/web"


def _subject(folders, names):
    folder = folders.mktemp("measures")
    for name in names:
        (folder / name).write_text(FILES[name])
    return AuditSubject([folder / name for name in names], LoadOptions(NODES))


@pytest.fixture(scope="module")
def subject(tmp_path_factory):
    return _subject(tmp_path_factory, FILES)


@pytest.mark.parametrize(
    ("name", "arguments", "value"),
    [
        ("scrape_interval", ("web",), (10, 10)),
        ("scrape_interval", ("*",), (10, 60)),
        ("metrics_retention", (), (14 * 86400, 14 * 86400)),
        ("alert_rule", ("WebDown",), 'avg_over_time(up{job="web"}[5m]) < 1 for 2m'),
        ("alert_threshold", ("cart_lag_milliseconds",), (250, 250)),
        ("alert_threshold", ("cart_size",), None),
        ("alert_threshold_time", ("cart_lag_milliseconds",), (0.25, 0.25)),
        ("alert_threshold_share", ("node_filesystem_avail_bytes",), (0.75, 0.75)),
        ("alert_threshold_share", ("cart_lag_milliseconds",), None),
        ("routed_to", ("severity=critical",), {"pager"}),
        ("routed_to", (), {"mail"}),
        ("group_wait", ("severity=critical",), (10, 10)),
        ("repeat_interval", ("severity=critical",), (3600, 3600)),
        ("repeat_interval", (), (4 * 3600, 4 * 3600)),
        ("has_dashboard", ("orders",), True),
        ("has_dashboard", ("payments",), None),
        ("fires_for", ("WebDown", LOOP), True),
        ("fires_for", ("Full", "disk of worker-0 at 80%"), True),
        ("fires_for", ("Full", "disk of worker-0 at 70%"), False),
        ("fires_for", ("Slow", LOOP), None),
        ("fires_after", ("Full", LOOP), math.inf),
        ("notified_of", ("WebDown", LOOP), {"pager"}),
        ("notified_of", ("Full", LOOP), set()),
        ("fires_without_need", ("WebUp",), True),
        ("fires_without_need", ("WebDown",), False),
        ("needs_correction", ("Blind",), True),
        ("needs_correction", ("WebDown",), False),
        ("is_scraped", ("node_filesystem_avail_bytes",), True),
        ("is_scraped", ("kube_pvc_status_phase",), False),
        ("is_scraped", ("cart_size",), None),
    ],
)
def test_a_measure_gives_what_the_monitoring_has_or_does(subject, name, arguments, value):
    assert MEASURES[name].measure(subject, *arguments).value == value


def test_an_alert_fires_after_its_wait_and_within_a_scrape_and_an_evaluation_more(subject):
    assert 300 <= MEASURES["fires_after"].measure(subject, "Full", "disk of worker-0 at 80%").value <= 370


@pytest.mark.parametrize(
    ("name", "arguments", "hint"),
    [
        ("alert_rule", ("WebDwon",), "WebDown"),
        ("fires_for", ("WebDown", "crash loop of shop/wep"), LOOP),
        ("fires_for", ("Full", "disk of worker0 at 80%"), "worker-0"),
        ("scrape_interval", ("node",), "nodes"),
        ("routed_to", ("critical",), "severity=critical"),
        ("alert_threshold_time", ("cart_size",), "_seconds"),
    ],
)
def test_a_wrong_argument_is_refused_with_what_to_write(subject, name, arguments, hint):
    with pytest.raises(ValueError, match=hint):
        MEASURES[name].measure(subject, *arguments)


def test_a_prometheus_without_its_configuration_leaves_all_unknown(tmp_path_factory):
    bare = _subject(tmp_path_factory, ["web.yaml", "server.yaml"])
    calls = [
        ("scrape_interval", "*"),
        ("alert_rule", "A"),
        ("routed_to",),
        ("fires_for", "A", LOOP),
        ("is_scraped", "up"),
    ]
    assert [MEASURES[name].measure(bare, *arguments).value for name, *arguments in calls] == [None] * 5


def test_a_rule_may_be_stated_with_other_quotation_marks():
    assert is_same_text("up{job='web'} == 0", 'up{job="web"}==0')
