"""``gxsim alerts``: which alerts fire, who is notified, why a rule is silent, and how to correct it."""

import gc
import json
import math
import xml.etree.ElementTree as ET

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.scenario.alert_runs import AlertRuns
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.monitoring.alertmanager.notifications import find_missed_receivers
from gxsim.monitoring.config.alertmanager_configuration import routing_from_mapping
from gxsim.monitoring.diagnosis.observation import MonitoringObservation
from gxsim.report.common.document import to_json_types
from tests.support.answers import grid_rows
from tests.support.cases.monitoring import (
    NO_REPLICA,
    NOT_READY,
    PAGER,
    cluster,
    fail,
    only,
    rule,
    scale,
    stop,
    workload,
)

STATE_METRICS = {"workloads": ["monitoring/kube-state-metrics"]}


def invoke(*words):
    return CliRunner().invoke(app, [*map(str, words)])


def test_an_alert_fires_after_detection_and_its_wait_and_is_sent_after_the_wait_of_its_group(scenario):
    alert = only(gxsim.alerts(scenario([rule(NOT_READY, "5m")], stop("c"))).alerts)
    assert 40 + 300 <= alert["fires_after_s"] <= 55 + 30 + 30 + 300
    assert alert["notified_after_s"] - alert["fires_after_s"] == pytest.approx(30, abs=1)
    assert (alert["failure"], alert["subject"], alert["receiver"]) == ("node-stop of c", "c", "pager")


@pytest.mark.slow
def test_an_alert_is_resolved_after_its_failure_ends(scenario):
    alert = only(gxsim.alerts(scenario([rule(NOT_READY)], stop("c", duration="10m"))).alerts)
    assert 600 < alert["ends_after_s"] <= alert["resolved_after_s"] <= alert["ends_after_s"] + 300


def test_no_notification_leaves_an_alertmanager_on_the_lost_node(scenario):
    failure = only(gxsim.alerts(scenario([rule(NOT_READY)], stop("b"))).alert_failures)
    assert (failure["alerts"], failure["notified_after_s"]) == (("Own",), None)
    assert "alertmanager-0 is on the failed node b" in failure["why_not"]


def test_no_alert_fires_for_as_long_as_prometheus_is_on_the_failed_node(scenario):
    failure = only(gxsim.alerts(scenario([rule(NOT_READY)], stop("a", duration="10m"))).alert_failures)
    assert failure["why_not"].endswith(" is down for 10m")


def test_a_parent_route_is_named_that_loses_the_alert_to_its_child(scenario):
    routing = {"route": {"receiver": "pager", "routes": [{"receiver": "chat", "routes": [{"receiver": "pager"}]}]}}
    answer = gxsim.alerts(scenario([rule(NOT_READY)], stop("c"), routing=routing))
    assert {row["receiver"]: row["notified_after_s"] is None for row in answer.alerts.rows()} == {
        "pager": False,
        "chat": True,
    }


@pytest.mark.parametrize(
    ("matcher", "receiver", "words"),
    [
        ('severity="warning"', "chat", 'requires severity="warning", and the alert has severity="warn"'),
        ('team="Shop"', "chat", 'requires team="Shop", and the alert has team="shop"'),
        ('namespace="shop"', "shop/own/chat", "AlertmanagerConfig, and the alert has no label namespace"),
        ('severity="critical"', "chat", None),
        ('team="shop-eu"', "chat", None),
    ],
)
def test_a_route_is_named_that_misses_an_alert_by_mistake(matcher, receiver, words):
    route = {"receiver": "pager", "routes": [{"receiver": receiver, "matchers": [matcher]}]}
    receivers = [{"name": name, "webhook_configs": [{"url": "https://example.com"}]} for name in ("pager", receiver)]
    routing = routing_from_mapping({"route": route, "receivers": receivers}, "alertmanager.yml")
    missed = find_missed_receivers(routing, {"severity": "warn", "team": "shop"})
    assert words in missed[receiver] if words else not missed


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("faults", "why"),
    [
        ([fail("cart")], ""),
        ([fail("cart"), stop("a", duration="3m")], "Prometheus is down for "),
        ([fail("cart"), fail("", selector=STATE_METRICS, at="13m", duration="40s")], "interrupted"),
        (
            [fail("cart"), fail("", selector=STATE_METRICS, duration="4m")],
            "no target with kube_deployment_status_replicas_available answers for 4m",
        ),
    ],
)
def test_an_alert_that_fires_late_has_the_reason(scenario, faults, why):
    own = rule('kube_deployment_status_replicas_available{deployment="cart"} == 0', "5m")
    alert = only(gxsim.alerts(scenario([own], *faults)).alerts)
    assert why in alert["why_late"] if why else not alert["why_late"]


@pytest.mark.slow
def test_a_wait_begins_anew_with_the_labels_of_a_new_exporter(scenario):
    faults = scale("db"), fail("postgres-exporter", action="pod-kill", at="13m")
    alert = only(gxsim.alerts(scenario([rule("pg_up == 0", "5m")], *faults)).alerts)
    assert alert["failure"] == "scaling of shop/db"
    assert "another instance" in alert["why_late"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("expr", "second"),
    [('up{job="cart"} == 0', [scale("cart")]), (NO_REPLICA, [fail("search"), fail("", selector=STATE_METRICS)])],
)
def test_a_rule_misses_a_failure_in_which_its_series_end(scenario, expr, second):
    faults = fail("cart", duration="5m"), *({**fault, "at": "40m"} for fault in second)
    assert gxsim.alerts(scenario([rule(expr)], faults[0], expect=["fires(Own) <= 5m"])).passed
    assert not gxsim.alerts(scenario([rule(expr)], *faults, expect=["fires(Own) <= 5m"])).passed


def test_an_alert_is_not_due_to_a_later_fault_without_which_it_fires_too(scenario):
    late = rule("count(avg_over_time(pg_up[10m]) < 0.2)")
    alert = only(gxsim.alerts(scenario([late], scale("db"), fail("cart", at="15m", duration="10s"))).alerts)
    assert alert["failure"] == "scaling of shop/db"
    assert alert["fires_after_s"] > 8 * 60


SLOW = "count(avg_over_time(pg_up[20m]) < 0.2)"  # 16m after the database ends
BRIEF = fail("cart", at="22m", duration="10s")


def workflow(*steps):
    return {"kind": "Workflow", "action": "parallel", "steps": steps}


@pytest.mark.slow
def test_a_cause_that_no_replay_shows_is_a_guess_in_table_and_report(scenario):
    file = scenario([rule(SLOW)], workflow(scale("db"), BRIEF))
    answer = gxsim.alerts(file)
    alert = only(answer.alerts)
    assert (alert["failure"], alert["is_cause_shown"]) == ("pod-failure of shop/cart", False)
    assert alert["other_causes_from_s"] == pytest.approx((600,))
    assert [*answer.alert_failures.columns["possible_alerts"]] == [("Own",), ()]
    assert render(answer).verdict is Verdict.UNKNOWN
    assert "Own" in render(answer).foot.assumed[0]
    assert "cause of Own" in [note.subject for note in answer.beginning.notes]


@pytest.mark.parametrize("ask", [gxsim.alerts, gxsim.simulate])
def test_only_an_expectation_that_depends_on_a_guess_is_unknown(scenario, ask):
    expected = {
        "fires(Own) <= 10m": "unknown",
        "fires(Own) >= 10m": "unknown",
        "fires(Own) <= 30m": True,
        "fires(Own) <= 1m": False,
        "fires(Own) == never": False,
        "notified(pager) >= 10m": "unknown",
        "notified(pager) >= 1m": True,
    }
    verdicts = ask(scenario([rule(SLOW)], workflow(scale("db"), BRIEF), expect=expected)).verdicts
    assert {one.expectation.text: "unknown" if one.why_unknown else one.holds for one in verdicts} == expected


def test_a_time_until_a_notification_is_unknown_if_it_depends_on_a_guess(scenario):
    steps = fail("cart"), fail("search", at="10m20s")
    file = scenario([rule(NO_REPLICA, "5m")], workflow(*steps), expect=["notified(pager) <= 30m"])
    assert gxsim.alerts(file).verdicts[0].observed == "unknown"  # both alerts may be due to one of the two


@pytest.mark.parametrize(("replays", "others"), [(1, ()), (0, ("scaling of shop/db",))])
def test_a_cause_is_a_guess_beyond_the_last_replay(scenario, monkeypatch, replays, others):
    monkeypatch.setattr("gxsim.analysis.questions.scenario.alert_runs.MAX_REPLAYS", replays)
    assert only(gxsim.alerts(scenario([rule(SLOW)], scale("db"), BRIEF)).alerts)["other_causes"] == others


@pytest.mark.slow
def test_a_replay_rules_out_a_fault_between_two_steps_of_a_workflow(scenario):
    faults = workflow(scale("db"), BRIEF), fail("search", at="15m")
    assert only(gxsim.alerts(scenario([rule(SLOW)], *faults)).alerts)["other_causes"] == ("scaling of shop/db",)


@pytest.mark.slow
@pytest.mark.parametrize("first", [fail("search", duration="2m"), fail("search", action="pod-kill")])
def test_a_failure_that_is_long_over_is_assumed_not_to_be_the_cause(scenario, first):
    alert = only(gxsim.alerts(scenario([rule(NOT_READY)], workflow(first, stop("c", at="40m")))).alerts)
    assert (alert["failure"], alert["is_cause_shown"], alert["other_causes"]) == ("node-stop of c", False, ())


@pytest.mark.slow
def test_no_replay_is_kept_with_its_series(scenario):
    gc.collect()
    before = sum(isinstance(one, MonitoringObservation) for one in gc.get_objects())
    case = resolve_case(scenario([rule(SLOW)], scale("db"), BRIEF))
    runs = AlertRuns(SimulationStart(case), case.scenario.horizon_s)
    runs.outcomes(runs.run(case.scenario.faults))
    gc.collect()
    assert (
        sum(isinstance(one, MonitoringObservation) for one in gc.get_objects()) == before + 1
    )  # the run without faults


def test_the_verdict_is_unknown_without_the_routes_of_alertmanager(scenario):
    file = scenario([rule(NO_REPLICA)], fail("cart"), fail("search", at="30m"))
    manifests = file.with_name("cluster.json")
    objects = json.loads(manifests.read_text())
    manifests.write_text(json.dumps([one for one in objects if "alertmanager.yml" not in one.get("data", ())]))
    answer = render(gxsim.alerts(file))
    assert answer.verdict is Verdict.UNKNOWN
    assert [failure["Notifies after"] for failure in grid_rows(answer.table)] == ["unknown", "unknown"]


def test_an_alert_is_of_its_object_and_not_of_the_pod_of_kube_state_metrics(scenario):
    subjects = {
        'kube_node_info{exported_node="c"}': "c",
        'kube_service_info{exported_service="cart"}': "shop/cart",
        'kube_endpoint_info{endpoint="cart"}': "shop/cart",
        'kube_pod_info{exported_pod="db-0"}': "shop/db-0",
        'kube_deployment_spec_replicas{deployment="cart"}': "shop/cart",
        'up{job="objects"}': "monitoring/exporter",
    }
    labels = {"namespace": "monitoring", "pod": "exporter", "container": "main", "service": "objects", "node": "a"}
    rules = [rule(expr, name=f"Own{number}") for number, expr in enumerate(subjects)]
    alerts = gxsim.alerts(scenario(rules, exporter_labels=labels), matrix=False).alerts
    assert [row["subject"] for row in sorted(alerts.rows(), key=lambda row: row["alert"])] == [*subjects.values()]


@pytest.mark.slow
def test_the_limit_of_a_group_is_why_an_alert_ends_or_is_late(scenario):
    faults = fail("cart", duration="10m"), fail("search", at="15m")
    cart, search = gxsim.alerts(scenario([rule(NO_REPLICA, "2m")], *faults, limit=1)).alerts.rows()
    assert "more alerts than limit: 1 of the group own" in cart["why_ends"]
    assert "more alerts than limit: 1 of the group own" in search["why_late"]


def test_a_rule_misses_only_the_failure_in_which_it_exceeds_its_limit(scenario):
    faults = fail("db", at="2m", duration="3m"), fail("cart"), fail("search", at="20m")
    own = rule(f'{NO_REPLICA} or kube_statefulset_status_replicas_ready{{namespace="shop"}} < 0', "2m")
    answer = gxsim.alerts(scenario([own], *faults, limit=1, expect=["fires(Own) <= 10m"]))
    assert {row["from_s"]: "limit: 1" in row["why"] for row in answer.silent_rules.rows()} == {120: False, 1200: True}
    assert not answer.passed


def test_a_recording_rule_is_named_that_exceeds_its_limit(scenario):
    rules = [{"record": "shop:down", "expr": NO_REPLICA}, rule("count(shop:down)", "2m")]
    silent = only(gxsim.alerts(scenario(rules, stop("c"), limit=1)).silent_rules)
    assert "shop:down has more series than limit: 1" in silent["why"]


@pytest.mark.slow
def test_only_a_bound_on_restarts_that_a_lasting_crash_loop_stays_below_is_corrected(scenario):
    restarts = "increase(kube_pod_container_status_restarts_total[10m])"
    rules = [rule(f"{restarts} > {bound}", name=f"Above{bound}") for bound in (2, 5)]
    answer = gxsim.alerts(scenario(rules, fail("cart", action="crash-loop")))
    last_end_s = {row["alert"]: row["ends_after_s"] or math.inf for row in answer.alerts.rows()}
    assert last_end_s["Above5"] < 15 * 60 < 45 * 60 < last_end_s["Above2"]
    assert [row["problem"].startswith("it can hold only early") for row in answer.alert_rules.rows()] == [False, True]


def test_a_rule_on_objects_misses_what_fails_while_the_api_server_is_away(scenario):
    away = {"kind": "ComponentChaos", "action": "quorum-loss", "at": "10m"}
    assert only(gxsim.alerts(scenario([rule(NOT_READY)], stop("c"), away)).silent_rules)["cause"] == "API server away"


@pytest.mark.slow
def test_a_watchdog_is_named_that_falls_silent_with_its_prometheus(scenario):
    answer = gxsim.alerts(scenario([rule(NOT_READY), rule("vector(1)", name="Watchdog")], stop("a")))
    assert "Watchdog falls silent" in only(answer.alert_failures)["why_not"]


def test_a_miss_counts_for_an_expectation_after_the_failures_that_are_explained(scenario, monkeypatch):
    monkeypatch.setattr("gxsim.monitoring.diagnosis.outcomes.MAX_EXPLAINED_FAILURES", 1)
    faults = fail("cart", duration="10m"), fail("search", at="40m", duration="2m")
    assert not gxsim.alerts(scenario([rule(NO_REPLICA, "5m")], *faults, expect=["fires(Own) <= 10m"])).passed


@pytest.mark.slow
def test_an_alert_belongs_to_the_failure_that_its_labels_name(scenario):
    answer = gxsim.alerts(scenario([rule(NO_REPLICA, "5m")], fail("cart"), fail("search", at="10m05s")))
    assert {row["subject"]: row["from_s"] for row in answer.alerts.rows()} == {"shop/cart": 600, "shop/search": 605}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("own", "fault", "cause", "words"),
    [
        (rule(NO_REPLICA, "20m"), fail("cart", duration="10m"), "for too long", "at most, and has for: 20m"),
        (rule(NO_REPLICA, "2h"), fail("cart"), "still pending", "still pending when the run ends"),
        (
            rule("sum(kube_deployment_status_replicas_unavailable) > 2"),
            fail("cart"),
            "value",
            "is 1 at most, never > 2",
        ),
        (rule('up{job="cart"} == 0', "5m"), scale("cart"), "series ends", "disappears from discovery"),
        (rule(NOT_READY), stop("a"), "Prometheus away", "down for 50m"),
        (rule(f'{NO_REPLICA} and up{{job="cart"}} >= 0'), fail("cart"), "no match", "matches one of"),
        (rule('rate(up{job="cart"}[20s]) >= 0'), fail("cart"), "no series", "fewer than two samples"),
        (rule('pg_up * on () group_left up{job=~".+"} == 0'), scale("db"), "error", "cannot evaluate it"),
    ],
)
def test_a_silent_rule_has_its_cause(scenario, own, fault, cause, words):
    silent = only(gxsim.alerts(scenario([own], fault)).silent_rules)
    assert silent["cause"] == cause
    assert words in silent["why"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("expr", "verdict", "words"),
    [
        ('up{job="carts"} == 0', "never", 'no series of up has job="carts", only cart, objects and postgres-exporter'),
        ('absent(up{job="kubelet"})', "without need", 'no job scrapes a target of up{job="kubelet"}'),
        ('count(pg_up) unless count(up{job="kubelet"} == 1)', "without need", "no job scrapes a target of"),
        ("node_load1 > 4", "never", "scrapes no node-exporter"),
        ("shop_orders_waiting > 10", "unknown", "not simulated: the metric shop_orders_waiting"),
        ("kube_deployment_status_replica_available == 0", "unknown", "meant to be kube_deployment_status_replicas_av"),
        ("(sum(rate(shop_orders_total[5m])) or vector(0)) < 1", "unknown", "the metric shop_orders_total"),
        ('shop_orders_waiting > 10 or up{job="cart"} == 1', "without need", "continuously"),
        ("absent(shop_orders_waiting)", "unknown", "not simulated: the metric shop_orders_waiting"),
        ('rate(http_requests_total{job="cart"}[5m]) == 0', "unknown", "http_requests_total of the job cart"),
        ("time() - kube_pod_created > 1e5", "without need", "continuously"),
        ('up{job="cart"} == 1', "without need", "continuously"),
        ("vector(1)", "always", "watchdog"),
    ],
)
def test_a_rule_that_says_nothing_of_a_failure_has_its_verdict(scenario, expr, verdict, words):
    answer = gxsim.alerts(scenario([rule(expr)], fail("search")))
    assert (only(answer.alert_rules)["verdict"], only(answer.alert_failures)["alerts"]) == (verdict, ())
    assert words in only(answer.alert_rules)["why"]


def test_an_alert_that_always_fires_is_no_news_when_it_moves_to_a_new_pod(scenario):
    kill = fail("cart") | {"action": "pod-kill"}
    answer = gxsim.alerts(scenario([rule('kube_pod_info{pod=~"cart.*"}')], kill))
    assert only(answer.alert_failures)["alerts"] == ()


def test_an_alert_that_outlasts_its_failure_is_named(scenario):
    loop = fail("cart", duration="5m") | {"action": "crash-loop"}
    answer = gxsim.alerts(scenario([rule("kube_pod_container_status_restarts_total > 0")], loop))
    assert only(answer.alerts)["outlasts"]
    assert only(answer.alert_rules)["corrected"] == "expr: increase(kube_pod_container_status_restarts_total[15m]) > 0"


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("own", "fault", "corrected"),
    [
        (rule('up{job="cart"} == 0', "5m"), scale("cart"), 'up{job="cart"} == 0 or absent(up{job="cart"})'),
        (rule('up{job="postgres-exporter"} == 0'), scale("db"), 'pg_up{job="postgres-exporter"} == 0 or'),
        (rule('count(up{job="cart"} == 1) == 0'), fail("cart"), 'or absent(up{job="cart"} == 1)'),
        (rule('delta(up{job="cart"}[30s]) < 0'), fail("cart"), 'delta(up{job="cart"}[2m]) < 0'),
        (rule(f"({NO_REPLICA}) + time()", "2m", labels={"at": "{{ $value }}"}), fail("cart"), "at under annotations"),
    ],
)
def test_a_correction_fires_where_its_rule_does_not(scenario, own, fault, corrected):
    verdict = only(gxsim.alerts(scenario([own], fault)).alert_rules)
    assert (verdict["verdict"], verdict["corrected_failures"], verdict["corrected_without_need"]) == ("never", 1, False)
    assert corrected in verdict["corrected"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("expr", "summary", "corrected"),
    [
        ('rate(errors_total{code=~"5.."}[5m]) > 0.05', "", "/ sum by (job) (rate(errors_total[5m])) > 0.05"),
        ('rate(errors_total{code=~"5.."}[5m]) > 0.05', "over 0.05 errors per second", ""),
        ("rate(container_cpu_usage_seconds_total[5m]) > 0.9", "", "container_spec_cpu_quota"),
        (
            "sum by (pod) (rate(container_cpu_usage_seconds_total[5m])) * 100 > 80",
            "",
            '_period{container!=""}) * 100 > 80',
        ),
        ("rate(container_cpu_usage_seconds_total[5m]) > 2", "", ""),
        ("write_seconds > 100", "slower than 100ms", "write_seconds > 0.1"),
        ("write_seconds * 1000 > 100", "slower than 100ms", ""),
        ('up{job="cart"} == 0', "", ""),
    ],
)
def test_only_a_rule_that_is_plainly_broken_is_corrected_without_a_failure(scenario, expr, summary, corrected):
    text = only(gxsim.alerts(scenario([rule(expr, annotations={"summary": summary})])).alert_rules)["corrected"]
    assert (corrected in text, bool(text)) == (True, bool(corrected))


EXPECTED = {
    "fires(NodeDown) <= 7m": True,
    "fires(NodeDown) <= 5m": False,
    "fires(NodeDown) == never": False,
    "fires(Silent) == never": True,
    "fires(Silent) <= 1h": False,
    "fires(Needless) <= 1h": False,
    "fires(Needless) == never": False,
    "fires(Foreign) == never": False,
    "notified(pager) <= 8m": True,
    "notified(pager) <= 5m": False,
    "notified(chat) <= 1h": False,
    "notified(chat) == never": True,
}


@pytest.mark.slow
@pytest.mark.parametrize("ask", [gxsim.alerts, gxsim.simulate])
def test_expectations_on_alerts_are_judged(scenario, ask):
    rules = {"Silent": "up > 1", "Needless": "up == 1", "Foreign": "shop_orders > 0"}
    rules = [rule(NOT_READY, "5m", "NodeDown"), *(rule(expr, name=name) for name, expr in rules.items())]
    routing = {"route": {"receiver": "pager", "group_by": ["alertname"]}}
    verdicts = ask(scenario(rules, stop("c"), routing=routing, expect=EXPECTED)).verdicts
    assert {one.expectation.text: one.holds for one in verdicts} == EXPECTED


@pytest.mark.slow
def test_a_fault_that_comes_again_and_again_is_one_failure(scenario):
    flapping = fail("cart", duration="1m", schedule="2m") | {"action": "pod-unresponsive"}
    failure = only(gxsim.alerts(scenario([rule('avg_over_time(up{job="cart"}[10m]) < 0.6')], flapping)).alert_failures)
    assert failure["fires_after_s"] > 7 * 60


@pytest.mark.slow
def test_a_rule_that_fires_already_is_named_for_a_second_failure(scenario):
    answer = gxsim.alerts(scenario([rule(f"count({NO_REPLICA})")], fail("cart"), fail("search", at="30m")))
    assert only(answer.silent_rules)["cause"] == "fires already"


def test_no_expectation_holds_by_leaving_out_the_failure_that_takes_prometheus(scenario):
    expect = ["fires(Own) <= 5m", "notified(pager) <= 6m"]
    file = scenario([rule(NOT_READY)], stop("c", duration="5m"), stop("a", at="30m"), expect=expect)
    assert [one.observed_text for one in gxsim.alerts(file).verdicts] == ["never", "never"]


def test_never_is_unknown_while_an_alert_is_pending_at_the_end(scenario):
    file = scenario([rule(NOT_READY, "2h")], stop("c"), expect=["fires(Own) == never", "notified(pager) == never"])
    assert [one.observed_text for one in gxsim.alerts(file).verdicts] == ["unknown", "unknown"]


@pytest.mark.parametrize(("text", "near"), [("fires(Onw) <= 1m", "'Own'"), ("notified(pagr) <= 1m", "'pager'")])
def test_an_expectation_that_names_nothing_is_refused_with_the_nearest_name(scenario, text, near):
    with pytest.raises(gxsim.ScenarioError, match=near):
        gxsim.alerts(scenario([rule(NOT_READY)], stop("c"), expect=[text]))


@pytest.mark.slow
def test_a_failed_expectation_gives_exit_code_1_and_a_failure_in_junit(scenario, tmp_path):
    file = scenario([rule(NOT_READY, "5m")], stop("c"), expect=["fires(Own) <= 1m", "fires(Own) <= 9m", "pending == 9"])
    assert invoke("alerts", file, "--junit", tmp_path / "alerts.xml").exit_code == 1
    cases = ET.parse(tmp_path / "alerts.xml").iter("testcase")
    assert {case.get("name"): case.find("failure") is None for case in cases} == {
        "fires(Own) <= 1m": False,
        "fires(Own) <= 9m": True,
    }


@pytest.mark.slow
def test_the_command_prints_the_tables_of_the_function(scenario):
    file = scenario([rule(NOT_READY)], stop("c"))
    printed = json.loads(invoke("alerts", file, "-o", "json").stdout)["tables"]
    tables = gxsim.alerts(file).tables
    assert {name: one["columns"] for name, one in printed.items()} == {
        name: to_json_types(dict(one.columns)) for name, one in tables.items()
    }


def test_an_input_without_rules_is_refused(tmp_path):
    (tmp_path / "shop.json").write_text(json.dumps(workload("cart", "shop/cart:1", "c")))
    with pytest.raises(gxsim.ScenarioError, match="contains no alerting rules; add a rule file"):
        gxsim.alerts(tmp_path / "shop.json", node_shapes="cpu=4,memory=8Gi")


@pytest.mark.slow
def test_without_a_scenario_the_standard_failures_of_a_namespace_are_played(scenario):
    manifests = scenario([rule(NOT_READY, name="NodeDown"), rule(NO_REPLICA, "5m")]).with_name("cluster.json")
    alerts = {
        row["failure"]: [*row["alerts"]] for row in gxsim.alerts(manifests, namespace="shop").alert_failures.rows()
    }
    assert {name for name in alerts if name.startswith("node")} == {"node c"}
    assert [
        alerts[name] for name in ("node c", "all pods of shop/cart", "crash loop of shop/db-0", "control plane: etcd")
    ] == [
        ["NodeDown", "Own"],
        ["Own"],
        [],
        [],
    ]


def test_a_matrix_beyond_the_limit_is_refused_at_once(scenario, monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.alerts.alerts.MAX_MATRIX_SIZE", 100)
    with pytest.raises(gxsim.ScenarioError, match="21 failures of 7 pods are too many"):
        gxsim.alerts(scenario([rule(NOT_READY)]), matrix=True)


@pytest.mark.parametrize(("tag", "fires"), [("v2.13.0", True), ("v2.14.0", False), ("latest", False)])
def test_a_metric_that_its_exporter_has_lost_is_there_only_in_an_older_release(tmp_path, tag, fires):
    objects = cluster([rule('kube_endpoint_address_available{endpoint="cart"} > 0')], PAGER)
    (tmp_path / "input.json").write_text(json.dumps(objects).replace("v2.14.0", tag))
    answer = gxsim.alerts(tmp_path / "input.json", matrix=False)
    assert bool(len(answer.alerts)) == fires
    assert any("it was removed in kube-state-metrics 2.14" in note.reason for note in answer.notes)


def test_rules_without_a_cluster_are_refused_with_what_to_add(tmp_path):
    group = {"name": "own", "rules": [rule("rate(container_cpu_usage_seconds_total[5m]) > 0.8")]}
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [group]}))
    with pytest.raises(gxsim.ScenarioError, match=r"^nodes: "):
        gxsim.alerts(tmp_path / "rules.yml")
