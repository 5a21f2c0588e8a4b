"""The reports of ``gxsim alerts`` and ``gxsim alerts --test``."""

import pytest
from msgspec import structs

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.standard_failures import standard_failures
from gxsim.commands.failures.alerts.result import judge_failure
from gxsim.commands.report.render import render
from gxsim.monitoring.diagnosis.alert_tables import AlertFailureRow
from tests.support.answers import assert_fits_screen, assert_transcript, screen

MISSED = AlertFailureRow(
    failure="stop of node a",
    alerts=(),
    fires_after_s=None,
    receiver="",
    why_not="",
    prometheus_doubt="",
    alertmanager_doubt="",
    from_s=60,
    to_s=660,
    notified_after_s=None,
    is_unknown=False,
    possible_alerts=(),
    services=(),
)
# Each kind of failure and each outcome in gx: no alert, an alert that reaches no one, and a notification.
SAMPLED_FAILURES = (
    "node ",
    "control plane: kube-apiserver",
    "control plane: kube-scheduler",
    "crash loop of backend-mainnet/postgres-0",
    "crash loop of fabric/orderer0",
    "crash loop of kube-system/coredns",
    "crash loop of monitoring/prometheus-0",
    "all pods of backend-mainnet/postgres",
    "all pods of backend-mainnet/redis",
    "all pods of backend-mainnet/projector",
    "all pods of kube-system/local-path-provisioner",
    "all pods of monitoring/alertmanager",
    "all pods of monitoring/grafana",
    "all pods of monitoring/prometheus",
)


def sample_failures(state, namespace):
    failures = standard_failures(state, namespace)
    assert len(failures) == 94
    return [failure for failure in failures if failure.title.startswith(SAMPLED_FAILURES)]


@pytest.mark.parametrize(
    ("changes", "verdict"),
    [
        ({"notified_after_s": 300}, Verdict.OK),
        ({"notified_after_s": 900}, Verdict.WARNING),
        ({}, Verdict.WARNING),
        ({"is_unknown": True, "services": ("shop/cart",)}, Verdict.UNKNOWN),
        ({"services": ("shop/cart",)}, Verdict.AT_RISK),
    ],
)
def test_a_missed_outage_is_worse_than_a_missed_failure(changes, verdict):
    assert judge_failure(structs.replace(MISSED, **changes)) is verdict


@pytest.mark.slow
@pytest.mark.parametrize(("source", "name"), [("gx", "alerts_matrix"), ("gx/node-loss", "alerts_node_failure")])
def test_the_rules_of_gx(request, monkeypatch, source, name):
    monkeypatch.setattr("gxsim.commands.failures.alerts.alerts.standard_failures", sample_failures)
    result = gxsim.alerts(source, matrix=source == "gx")
    text = screen(result)
    assert_fits_screen(text)
    assert_transcript(request, name, text)
    rules = next(grid for grid in render(result).details() if grid.name == "alert_rules")
    assert len(rules.rows) == len(result.alert_rules)


def test_a_failed_rule_test(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "rules.yaml").write_text("groups: [{name: a, rules: [{alert: Down, expr: up == 0, for: 5m}]}]")
    (tmp_path / "test.yaml").write_text(
        "rule_files: [rules.yaml]\n"
        "tests:\n"
        "- input_series: [{series: 'up{job=\"cart\"}', values: 0x10}]\n"
        "  alert_rule_test: [{eval_time: 2m, alertname: Down, exp_alerts: [{exp_labels: {job: cart}}]}]\n"
    )
    answer = render(gxsim.rule_tests("test.yaml"))
    assert answer.status_word == "FAILED"
    assert_transcript(request, "alerts_rule_test", screen(answer))
