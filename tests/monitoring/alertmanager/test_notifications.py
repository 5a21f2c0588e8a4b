"""Alertmanager routing, and which receivers are notified of the alerts of a run."""

import json

import pytest

from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.commands.studies.validate.conformance import validate
from gxsim.errors import ScenarioError
from gxsim.loader.case import load_case
from gxsim.model.prometheus.labels import to_labels
from gxsim.model.prometheus.prometheus import Alertmanager, Prometheus, PrometheusRule, WorkloadName
from gxsim.monitoring.alertmanager.dispatch import AlertmanagerProcess, AlertPost, dispatch
from gxsim.monitoring.alertmanager.notifications import deliveries, find_missed_receivers
from gxsim.monitoring.base.spans import NEVER
from gxsim.monitoring.config.alertmanager_configuration import parse_matchers, routing_from_mapping
from gxsim.monitoring.rules.alert_states import Activation, RuleEvaluation
from gxsim.monitoring.scraper import scrape_run
from tests.support.paths import TESTS

TRUTH = TESTS / "truth"
HOOK = {"webhook_configs": [{"url": "https://hooks.pager.example/secret-key"}]}
RECEIVERS = [{"name": "pager", **HOOK}, {"name": "chat", "slack_configs": [{}]}, {"name": "null"}]
CLUSTER = """
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Node, metadata: {name: node-a, labels: {kubernetes.io/hostname: node-a}},
     status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}}
  - {apiVersion: v1, kind: Node, metadata: {name: node-b, labels: {kubernetes.io/hostname: node-b}},
     status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}}
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: main, namespace: default}
    spec:
      serviceName: main
      selector: {matchLabels: {app: main}}
      template:
        metadata: {labels: {app: main}}
        spec: {nodeSelector: {kubernetes.io/hostname: node-b}, containers: [{name: main, image: prom/alertmanager}]}
"""
STOP = {"name": "f", "kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["node-b"]}, "at": "10m"}


def routing(route=None, **more):
    return routing_from_mapping(
        {"route": {"receiver": "pager", **(route or {})}, "receivers": RECEIVERS, **more}, "am.yml:1"
    )


def run_with(folder, *faults):
    (folder / "cluster.yaml").write_text(CLUSTER)
    spec = {"manifests": ["cluster.yaml"], "horizon": "3h", "faults": faults}
    scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "s"}, "spec": spec}
    (folder / "scenario.yaml").write_text(json.dumps(scenario))
    return simulate_for_monitoring(load_case([folder / "scenario.yaml"]))


@pytest.fixture(scope="module")
def calm(tmp_path_factory):
    return run_with(tmp_path_factory.mktemp("calm"))


def outcome(run, routes, *alerts, is_cut_off=False):
    """When the last of *alerts*, each a name, a begin and an end in seconds, is notified and resolved, and why not."""
    alertmanager = Alertmanager(routing=routes, workload=WorkloadName("StatefulSet", "default", "main"))
    activations = tuple(
        Activation(
            rule=PrometheusRule(name=name, expr="up"),
            labels=to_labels({"alertname": name}),
            series=(),
            value=1.0,
            pending_ms=run.unix_ms(from_s),
            firing_ms=run.unix_ms(from_s),
            ended_ms=to_s and run.unix_ms(to_s),
            interval_ms=30_000,
            is_cut_off=is_cut_off,
        )
        for name, from_s, to_s in alerts
    )
    (replica,) = scrape_run(run, Prometheus(alertmanagers=(alertmanager,)))
    (delivery,) = deliveries(run, [(replica, RuleEvaluation(activations=activations))])[activations[-1]]
    return *(at_ms and run.time_s(at_ms) for at_ms in (delivery.notified_ms, delivery.resolved_ms)), delivery.why_not


def test_all_recorded_notifications_agree():
    (family,) = validate(TRUTH / "components" / "alertmanager")
    assert (family.name, family.agreed, family.checks) == ("alertmanager", 136, 136)


def test_matchers_are_read_in_both_syntaxes():
    texts = ['{a = b c, d=~"e,\\d"}', '"k8s.pod"!=é', "a="]
    assert [tuple(matcher) for text in texts for matcher in parse_matchers(text)] == [
        ("a", "=", "b c"),
        ("d", "=~", "e,\\d"),
        ("k8s.pod", "!=", "é"),
        ("a", "=", ""),
    ]


def test_a_child_route_takes_the_alert_from_its_parent():
    routes = routing({"routes": [{"receiver": "chat", "continue": True, "routes": [{"receiver": "pager"}]}]})
    assert [path[-1].receiver for path in routes.route.paths({})] == ["pager"]
    assert [*find_missed_receivers(routes, {})] == ["chat"]


def test_no_secret_address_is_kept():
    assert routing().receivers["pager"][0].host == ""


def test_an_interval_of_zero_is_refused():
    with pytest.raises(ScenarioError) as error:
        routing({"routes": [{"group_interval": "0s"}]})
    assert str(error.value) == "am.yml:1: route.routes[0].group_interval: expected a duration above 0"


def test_repeats_are_counted_and_not_played():
    routes = routing({"group_interval": "1m", "repeat_interval": "30s"})
    (channel,) = dispatch(
        routes, [AlertmanagerProcess(posts=[AlertPost((("a", "b"),), 0, 0, 0, NEVER)])], 33 * 86_400_000
    )
    assert [message.repeats + 1 for message in channel.events] == [33 * 1440]


INHIBITS = {"inhibit_rules": [{"source_match": {"alertname": "A"}}]}
ALL_DAY = {"time_intervals": [{"name": "all", "time_intervals": [{"location": "Asia/Kathmandu"}]}]}


@pytest.mark.parametrize(
    ("routes", "alerts", "expected"),
    [
        (routing(), [("A", 60, 600)], (90, 690, "")),
        (routing(), [("A", -86_400, None)], (-86_370, None, "")),
        (routing({"receiver": "chat"}), [("A", 60, 600)], (90, None, "")),
        (routing({"receiver": "null"}), [("A", 60, 600)], (None, None, "receiver null has no integration")),
        (None, [("A", 60, 600)], (None, None, "the input lacks the configuration of Alertmanager")),
        (routing(), [("A", 60, 90)], (None, None, "resolved before group_wait (30s) ended")),
        (routing(), [("A", 10_790, None)], (None, None, "the run ends before it is sent")),
        (
            routing(),
            [("A", 0, None), ("B", 60, 120)],
            (None, 330, "resolved before its group's next group_interval (5m)"),
        ),
        (routing(**INHIBITS), [("A", 0, 600), ("B", 0, None)], (630, None, "inhibited by A")),
        (
            routing({"routes": [{"mute_time_intervals": ["all"]}]}, **ALL_DAY),
            [("A", 60, 600)],
            (None, None, "muted by time interval all"),
        ),
    ],
)
def test_the_configuration_decides_when_an_alert_is_notified(calm, routes, alerts, expected):
    assert outcome(calm, routes, *alerts) == expected


def test_the_alert_of_a_prometheus_that_stopped_expires(calm):
    assert outcome(calm, routing(), ("A", 60, 630), is_cut_off=True) == (90, 990, "")


def test_an_alertmanager_on_a_lost_node_notifies_no_one(tmp_path):
    expected = (None, None, "Alertmanager default/main-0 is on the failed node node-b")
    assert outcome(run_with(tmp_path, STOP), routing(), ("A", 900, None)) == expected


def test_an_alertmanager_that_returns_gets_the_alert_with_the_next_resend(tmp_path):
    notified_s, *_ = outcome(run_with(tmp_path, STOP | {"duration": "10m"}), routing(), ("A", 900, None))
    assert 1200 < notified_s < 1500
    assert (notified_s - 900) % 90 == 0
