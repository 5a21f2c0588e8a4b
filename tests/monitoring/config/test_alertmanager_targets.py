"""Alerts reach the right Alertmanager when the input has operator objects but not their StatefulSets."""

import json

import pytest

import gxsim
from gxsim.commands.failures.alerts.report.screen import alert_remarks
from gxsim.loader.case import load_case
from gxsim.model.prometheus.alertmanager import TimeInterval
from gxsim.model.prometheus.labels import Matcher
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from tests.support.builders import node

OPERATED = {"name": "alertmanager-operated", "port": "web"}
KEY = {"name": "chat", "key": "url"}
KINDS = "discord email msteams msteamsv2 opsgenie pagerduty pushover rocketchat slack sns telegram victorops webex"


def of_kind(kind, spec, name="main", version="monitoring.coreos.com/v1"):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": "monitoring"}, "spec": spec}


def service(name, app):
    ports = [{"name": "http", "port": 80, "targetPort": "web"}]
    return of_kind("Service", {"selector": {"alertmanager": app}, "ports": ports}, name, "v1")


def written(folder, config, *, entries=(OPERATED,), prometheus=None, alertmanager=None, more=()):
    rule = {"alert": "Always", "expr": "vector(1)", "labels": {"namespace": "monitoring"}}
    alerting = {"alerting": {"alertmanagers": list(entries)}} if entries else {}
    objects = [
        node("a"),
        of_kind("Prometheus", {"ruleSelector": {}, **alerting, **(prometheus or {})}),
        of_kind("Alertmanager", {"alertmanagerConfigSelector": {}, **(alertmanager or {})}),
        of_kind("PrometheusRule", {"groups": [{"name": "own", "rules": [rule]}]}),
        service("own", "main"),
        service("other", "other"),
        config,
        *more,
    ]
    (folder / "input.yaml").write_text("".join(f"---\n{json.dumps(one)}\n" for one in objects))
    return folder / "input.yaml"


def alerts_of(folder, **changes):
    spec = {"route": {"receiver": "chat"}, "receivers": [{"name": "chat", "slackConfigs": [{}]}]}
    config = of_kind("AlertmanagerConfig", spec, version="monitoring.coreos.com/v1alpha1")
    return list(gxsim.alerts(written(folder, config, **changes), matrix=False).alerts.rows())


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "entries",
    [
        [OPERATED],
        [OPERATED | {"port": 9093}],
        [{"name": "own", "port": "http"}],
        [OPERATED, OPERATED | {"port": "http"}],
    ],
)
def test_a_service_that_leads_to_the_pods_notifies(tmp_path, entries):
    (row,) = alerts_of(tmp_path, entries=entries)
    assert row["notifications"] > 0


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("changes", "notifications", "words"),
    [
        ({"entries": [OPERATED | {"port": "http"}]}, 0, "alertmanager-operated with the port web"),
        ({"entries": [OPERATED | {"namespace": "shop"}]}, 0, "Service shop/alertmanager-operated"),
        ({"entries": [{"name": "other", "port": "http"}]}, 0, "Service monitoring/other"),
        ({"entries": [{"name": "lacking", "port": "web"}]}, None, "may not lead to"),
        ({"entries": []}, 0, "names no Alertmanager under alerting"),
        ({"alertmanager": {"portName": "api"}}, 0, "with the port api"),
        ({"alertmanager": {"replicas": 0}}, 0, "replicas: 0"),
    ],
)
def test_an_alertmanager_that_is_missed_notifies_no_receiver(tmp_path, changes, notifications, words):
    (row,) = alerts_of(tmp_path, **changes)
    assert row["notifications"] == notifications
    assert words in row["why_not"]


def test_a_prometheus_without_replicas_fires_nothing(tmp_path):
    assert alerts_of(tmp_path, prometheus={"replicas": 0}) == []


@pytest.mark.parametrize(
    ("version", "intervals", "regex"),
    [("v1alpha1", "muteTimeIntervals", {"regex": True}), ("v1beta1", "timeIntervals", {"matchType": "=~"})],
)
def test_each_field_of_an_alertmanager_config_is_read(tmp_path, version, intervals, regex):
    times = {
        "times": [{"startTime": "01:00", "endTime": "24:00"}],
        "weekdays": ["Monday:friday", "sunday"],
        "daysOfMonth": [{"start": -3, "end": -1}],
        "months": ["1:March"],
        "years": ["2026:2027"],
    }
    child = {
        "matchers": [{"name": "team", "value": r"a\.b", **regex}, {"name": "text", "value": '"\t\n', "matchType": ""}],
        "continue": True,
        "muteTimeIntervals": ["night"],
        "activeTimeIntervals": ["night"],
    }
    waits = {"groupWait": "0s", "groupInterval": "1m", "repeatInterval": "1h"}
    receiver = {f"{kind}Configs": [{"sendResolved": True}] for kind in (*KINDS.split(), "webhook", "wechat")}
    keys = dict.fromkeys(("routingKey", "userKey", "token", "botToken"), KEY)
    for (settings,) in receiver.values():
        settings |= {**keys, "to": "a@b.example", "chatID": 1, "topicARN": "topic"}
    receiver["slackConfigs"][0]["apiURL"] = {"name": "chat", "key": "url"}
    receiver["opsgenieConfigs"][0]["apiURL"] = "http://relay.shop:81"
    receiver["webhookConfigs"][0]["url"] = "http://hook.shop"
    receiver["emailConfigs"][0]["smarthost"] = "mail.shop:25"
    source, target = ([{"name": "severity", "value": "page", "matchType": kind}] for kind in ("=", "!="))
    spec = {
        "route": {"receiver": "all", "groupBy": ["job"], **waits, "routes": [child]},
        "receivers": [{"name": "all", **receiver}],
        "inhibitRules": [{"sourceMatch": source, "targetMatch": target, "equal": ["job"]}],
        intervals: [{"name": "night", "timeIntervals": [times]}],
    }
    config = of_kind("AlertmanagerConfig", spec, version=f"monitoring.coreos.com/{version}")
    routing = monitoring_setup(load_case(written(tmp_path, config))).prometheuses[0].alertmanagers[0].routing
    (route,), night = routing.route.routes[0].routes, "monitoring/main/night"
    assert route.matchers == (Matcher("team", "=~", r"a\.b"), Matcher("text", "=", '"\t\n'))
    assert (route.group_wait_s, route.group_interval_s, route.repeat_interval_s) == (0, 60, 3600)
    assert (route.group_by, route.continues) == (("job",), True)
    assert route.mute_time_intervals == route.active_time_intervals == (night,)
    ranges = {"weekdays": ((1, 5), (0, 0)), "days_of_month": ((-3, -1),), "months": ((1, 3),)}
    assert routing.time_intervals[night] == (TimeInterval(minutes=((60, 1440),), years=((2026, 2027),), **ranges),)
    integrations = routing.receivers[route.receiver]
    assert [one.send_resolved for one in integrations] == [True] * 15
    hosts = {(one.host, one.port) for one in integrations if one.host}
    assert hosts == {("relay.shop", 81), ("hook.shop", 80), ("mail.shop", 25)}
    (rule,), own = routing.inhibit_rules, Matcher("namespace", "=", "monitoring")
    assert (rule.source, rule.target) == tuple((Matcher("severity", kind, "page"), own) for kind in ("=", "!="))
    assert rule.equal == ("job",)


def secret(name, **keys):
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "namespace": "monitoring"},
        "stringData": keys,
    }


def root(receiver=None, **fields):
    configuration = {"route": {"receiver": "root"}, "receivers": [{"name": "root", **(receiver or {})}], **fields}
    return secret("alertmanager-main", **{"alertmanager.yaml": json.dumps(configuration)})


def setup_of(folder, receiver, **changes):
    spec = {"route": {"receiver": "chat"}, "receivers": [{"name": "chat", **receiver}]}
    config = of_kind("AlertmanagerConfig", spec, version="monitoring.coreos.com/v1alpha1")
    return monitoring_setup(load_case(written(folder, config, **changes)))


def noted(setup, category):
    return "\n".join(f"{note.subject}: {note.reason}" for note in setup.notes if note.category == category)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("receiver", "more", "receivers", "category", "words"),
    [
        ({"slackConfigs": [{"apiURL": KEY}]}, [root(), secret("chat", other="a")], 1, "left out", "has no key 'url'"),
        ({"slackConfigs": [{"apiURL": KEY}]}, [root(), secret("chat", url="a")], 2, "left out", ""),
        ({"slackConfigs": [{"apiURL": KEY}]}, [root()], 2, "assumed", "key url of Secret monitoring/chat"),
        ({"pagerdutyConfigs": [{}]}, [root()], 1, "left out", "no routingKey or serviceKey; the operator rejects"),
        ({"slackConfigs": [{}]}, [root()], None, "left out", "global has no slack_api_url"),
        ({"slackConfigs": [{}]}, [root(**{"global": {"slack_api_url_file": "/a"}})], 2, "left out", ""),
        ({"slackConfigs": [{}]}, [], 2, "assumed", "assumed to be set under global"),
        ({}, [root({"webhook_configs": [{}]})], None, "left out", "it has no url"),
        ({}, [root({"email_configs": [{"to": "a", "smarthost": "b:25"}]})], None, "left out", "no smtp_from"),
    ],
)
def test_a_receiver_needs_its_fields_and_keys(tmp_path, receiver, more, receivers, category, words):
    setup = setup_of(tmp_path, receiver, more=more)
    (alertmanager,) = setup.prometheuses[0].alertmanagers
    assert (alertmanager.routing and len(alertmanager.routing.receivers)) == receivers
    assert bool(alertmanager.why_unrouted) == (receivers is None)
    assert words in noted(setup, category) if words else not noted(setup, category)


def test_a_given_file_may_lack_its_secret_addresses(tmp_path):
    file = tmp_path / "alertmanager.yml"
    file.write_text("route: {receiver: chat}\nreceivers:\n- name: chat\n  slack_configs: [{channel: a}]\n")
    setup = monitoring_setup(load_case([written(tmp_path, secret("other")), file]))
    assert [*setup.prometheuses[0].alertmanagers[0].routing.receivers] == ["chat"]
    assert "global has no slack_api_url; it is assumed to be redacted" in noted(setup, "assumed")


@pytest.mark.parametrize(("key", "jobs"), [("url", 1), ("other", 0)])
def test_a_monitor_with_a_lacking_key_has_no_job(tmp_path, key, jobs):
    endpoint = {"port": "http", "tlsConfig": {"ca": {"secret": KEY}}}
    more = [of_kind("ServiceMonitor", {"selector": {}, "endpoints": [endpoint]}), secret("chat", **{key: "a"})]
    setup = setup_of(tmp_path, {}, prometheus={"serviceMonitorSelector": {}}, more=more)
    assert sum(job.job_name.startswith("serviceMonitor/") for job in setup.prometheuses[0].jobs) == jobs


DROP = [{"action": "drop", "sourceLabels": ["namespace"], "regex": "monitoring"}]
DROP_PODS = [{"action": "drop", "sourceLabels": ["__meta_kubernetes_namespace"], "regex": "monitoring"}]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("entry", "prometheus", "alertmanager", "words"),
    [
        ({}, {}, {"routePrefix": "/am"}, "set pathPrefix: /am"),
        ({"pathPrefix": "/am"}, {}, {"externalUrl": "https://a.example/am"}, "set pathPrefix: / "),
        ({"pathPrefix": "am/"}, {}, {"routePrefix": "/am"}, ""),
        ({"apiVersion": "v1"}, {"version": "v2.55.0"}, {}, "API v1"),
        ({"apiVersion": "v1"}, {"version": "v2.55.0"}, {"version": "v0.26.0"}, ""),
        ({"apiVersion": "v1"}, {"version": "v3.1.0"}, {}, ""),
        ({"alertRelabelings": DROP}, {}, {}, "alert_relabel_configs drop it"),
        ({"relabelings": DROP_PODS}, {}, {}, "drop every pod of Alertmanager monitoring/main"),
    ],
)
def test_an_alert_is_sent_only_where_the_entry_fits(tmp_path, entry, prometheus, alertmanager, words):
    (row,) = alerts_of(tmp_path, entries=[OPERATED | entry], prometheus=prometheus, alertmanager=alertmanager)
    assert (row["notifications"] == 0 and words in row["why_not"]) if words else row["notifications"] > 0


def test_fields_that_are_set_and_not_read_are_named(tmp_path):
    setup = setup_of(
        tmp_path,
        {"webhookConfigs": [{"url": "http://a.example", "httpConfig": {"proxyURL": "http://b"}}]},
        entries=[OPERATED | {"scheme": "https"}],
        prometheus={"paused": False, "logLevel": "debug", "hostNetwork": True},
        alertmanager={"clusterPeerTimeout": "1m"},
    )
    assert [line.partition(" of ")[0] for line in noted(setup, "not modelled").splitlines()] == [
        "hostNetwork",
        "alerting.alertmanagers.scheme",
        "clusterPeerTimeout",
        "receivers.webhookConfigs.httpConfig",
    ]


@pytest.mark.parametrize(
    ("arguments", "entry", "words"),
    [
        (["--web.external-url=https://a.example/am"], {}, "set path_prefix: /am"),
        (["--web.external-url=https://a.example/am"], {"path_prefix": "/am"}, ""),
        (["--web.external-url=https://a.example/am", "--web.route-prefix=/"], {}, ""),
        ([], {"api_version": "v1"}, "Prometheus 3 does not start"),
    ],
)
def test_the_options_of_a_workload_give_the_route_prefix(tmp_path, arguments, entry, words):
    container = {"name": "alertmanager", "image": "prom/alertmanager:v0.28.0", "args": arguments}
    template = {"metadata": {"labels": {"alertmanager": "main"}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"alertmanager": "main"}}, "template": template}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "status": {"allocatable": {"pods": "9"}}}
    alerting = {"alerting": {"alertmanagers": [{"static_configs": [{"targets": ["own.monitoring:80"]}], **entry}]}}
    objects = [node, of_kind("Deployment", spec, version="apps/v1"), service("own", "main"), alerting]
    (tmp_path / "input.yaml").write_text("".join(f"---\n{json.dumps(one)}\n" for one in objects))
    (alertmanager,) = monitoring_setup(load_case(tmp_path / "input.yaml")).prometheuses[0].alertmanagers
    assert words in alertmanager.why_refused if words else not alertmanager.why_refused


def test_a_receiver_that_gets_one_of_two_alerts_is_not_said_to_get_none(tmp_path):
    down = 'kube_node_info unless on(node) kube_node_status_condition{condition="Ready",status="true"} == 1'
    rules = [{"alert": "Down", "expr": down, "labels": {"namespace": "monitoring", "part": part}} for part in "ab"]
    inhibit = {"source_matchers": ['part="a"'], "target_matchers": ['part="b"']}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "b"}, "status": {"allocatable": {"pods": "9"}}}
    more = [of_kind("PrometheusRule", {"groups": [{"name": "down", "rules": rules}]}, "down"), node]
    written(tmp_path, root({"webhook_configs": [{"url": "https://a.b.example"}]}, inhibit_rules=[inhibit]), more=more)
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["b"]}, "at": "10m"}
    spec = {"manifests": ["input.yaml"], "horizon": "30m", "faults": [fault]}
    scenario = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "own"}, "spec": spec}
    (tmp_path / "scenario.yaml").write_text(json.dumps(scenario))
    problems = {reason: problem for _, problem, reason in alert_remarks(gxsim.alerts(tmp_path / "scenario.yaml"))}
    assert "not always" in problems["inhibited by Down"]
