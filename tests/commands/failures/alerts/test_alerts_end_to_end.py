"""From fault to notification, under the Prometheus and Alertmanager settings that affect its timing."""

import json

import pytest

import gxsim
from gxsim.model.base.notes import LEFT_OUT
from gxsim.model.k8s.cluster import KIND_NOT_MODELLED
from tests.support.cases.monitoring import NOT_READY, PAGER, cluster, fail, only, plain, rule, scale, stop, workload

NODE_IS_LOST = [rule(NOT_READY)]
DISK = plain("storage.k8s.io/v1", "StorageClass", "disk", provisioner="ebs.csi.aws.com")


@pytest.fixture
def answer(tmp_path):
    def play(objects, *faults, **spec):
        (tmp_path / "cluster.json").write_text(json.dumps(objects))
        faults = [{"name": f"fault-{number}", **fault} for number, fault in enumerate(faults)]
        spec |= {"manifests": ["cluster.json"], "horizon": "1h", "faults": faults}
        (tmp_path / "scenario.json").write_text(json.dumps(plain("gxsim/v1alpha1", "Scenario", "shop", spec=spec)))
        return gxsim.alerts(tmp_path / "scenario.json")

    return play


def named(objects, kind, name):
    return next(one for one in objects if (one["kind"], one["metadata"]["name"]) == (kind, name))


def configured(objects, program, **fields):
    """*objects* with these *fields* in the configuration of *program*."""
    files = named(objects, "ConfigMap", program)["data"]
    files[f"{program}.yml"] = json.dumps(json.loads(files[f"{program}.yml"]) | fields)
    return objects


@pytest.mark.slow
def test_a_webhook_in_the_cluster_is_notified_when_its_pod_is_back(answer):
    receivers = [{"name": "pager", "webhook_configs": [{"url": "http://hook.shop/alerts"}]}]
    objects = configured(cluster(NODE_IS_LOST, PAGER), "alertmanager", receivers=receivers)
    objects += workload("hook", "hook:1", "b", namespace="shop")
    alert = only(answer(objects, stop("c"), fail("hook", duration="15m")).alerts)
    assert 900 < alert["notified_after_s"] < 1000
    assert "gets no answer from Service shop/hook" in alert["why_not"]


@pytest.mark.parametrize(
    ("relabeling", "receiver"), [({"target_label": "team"}, "chat"), ({"regex": "prod", "action": "drop"}, None)]
)
def test_alerts_are_relabeled_after_the_external_labels_and_before_the_routes(answer, relabeling, receiver):
    routing = {"route": {"receiver": "pager", "routes": [{"receiver": "chat", "matchers": ["team=prod"]}]}}
    alerting = {
        "alertmanagers": [{"static_configs": [{"targets": ["alertmanager.monitoring:9093"]}]}],
        "alert_relabel_configs": [{"source_labels": ["stage"], **relabeling}],
    }
    fields = {"global": {"external_labels": {"stage": "prod"}}, "alerting": alerting}
    alert = only(answer(configured(cluster(NODE_IS_LOST, routing), "prometheus", **fields), stop("c")).alerts)
    assert (alert["receiver"] or None, alert["notified_after_s"] is None) == (receiver, receiver is None)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("spec", "least_s"), [({}, 1200), ({"date": "2026-01-05", "clock": "08:00"}, 30)])
def test_a_route_waits_for_its_active_time_and_an_assumed_clock_is_named(answer, spec, least_s):
    office = {"name": "office", "time_intervals": [{"times": [{"start_time": "00:30", "end_time": "09:00"}]}]}
    route = {"receiver": "pager", "routes": [{"receiver": "chat", "active_time_intervals": ["office"]}]}
    result = answer(cluster(NODE_IS_LOST, {"route": route, "time_intervals": [office]}), stop("c"), **spec)
    assert least_s <= only(result.alerts)["notified_after_s"] <= least_s + 300
    assert any("2026-01-01 00:00 UTC" in note.reason for note in result.notes) == (not spec)


def test_a_pod_in_the_network_of_its_host_is_the_target_at_the_address_of_its_node(answer):
    agents = workload("node-exporter", "prom/node-exporter:v1.8.0", "c", kind="DaemonSet", port=9100)
    agents[0]["spec"]["template"]["spec"]["hostNetwork"] = True
    keep = {"source_labels": ["__meta_kubernetes_pod_label_app"], "regex": "node-exporter", "action": "keep"}
    job = {"job_name": "hosts", "kubernetes_sd_configs": [{"role": "pod"}], "relabel_configs": [keep]}
    objects = configured(cluster([rule("up == 0", "2m")], PAGER), "prometheus", scrape_configs=[job]) + agents
    named(objects, "Node", "c")["status"]["addresses"] = [{"type": "InternalIP", "address": "192.0.2.7"}]
    assert only(answer(objects, stop("c")).alerts)["subject"] == "192.0.2.7:9100"


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("action", "has_volume", "waits_s"),
    [("pod-kill", False, 1200), ("pod-kill", True, 600), ("container-kill", False, 600)],
)
def test_a_prometheus_that_keeps_its_data_waits_the_grace_period_for_the_rest_of_for(
    answer, action, has_volume, waits_s
):
    objects = cluster([rule(NOT_READY, "20m")], PAGER)
    if has_volume:
        pod = named(objects, "Deployment", "prometheus")["spec"]["template"]["spec"]
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        pod["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/prometheus"}]
        spec = {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "disk",
            "resources": {"requests": {"storage": "1Gi"}},
        }
        claim = plain("v1", "PersistentVolumeClaim", "data", spec=spec)
        claim["metadata"]["namespace"] = "monitoring"
        objects += [claim, DISK]
    restart = {"kind": "PodChaos", "action": action, "selector": {"workloads": ["monitoring/prometheus"]}, "at": "25m"}
    assert 0 < only(answer(objects, stop("c"), restart).alerts)["fires_after_s"] - 900 - waits_s < 90


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("metric", "tracks", "stays_s"),
    [("container_last_seen", False, 270), ("container_last_seen", True, 0), ("container_spec_cpu_period", False, 0)],
)
def test_only_untracked_samples_with_timestamps_outlast_their_container(answer, metric, tracks, stays_s):
    job = {"job_name": "cadvisor", "metrics_path": "/metrics/cadvisor", "kubernetes_sd_configs": [{"role": "node"}]}
    objects = cluster([rule(f'absent({metric}{{container="cart"}})')], PAGER)
    objects = configured(objects, "prometheus", scrape_configs=[job | {"track_timestamps_staleness": tracks}])
    assert stays_s <= only(answer(objects, scale("cart")).alerts)["fires_after_s"] <= stays_s + 100


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("selector", "pods"),
    [
        ({"label": "app=cart"}, ["cart"]),
        ({"label": "app in (cart, search),app!=cart"}, ["search"]),
        ({"label": "app,!tier", "field": "metadata.name=db-0"}, ["db"]),
    ],
)
def test_the_selectors_of_a_discovery_choose_its_targets(answer, selector, pods):
    by_app = {"source_labels": ["__meta_kubernetes_pod_label_app"], "target_label": "app"}
    discovery = {"role": "pod", "selectors": [{"role": "pod", **selector}]}
    job = {"job_name": "pods", "kubernetes_sd_configs": [discovery], "relabel_configs": [by_app]}
    objects = configured(
        cluster([rule("up == 0", labels={"job_name": "{{ $labels.app }}"})], PAGER), "prometheus", scrape_configs=[job]
    )
    assert [row["subject"] for row in answer(objects, stop("c")).alerts.rows()] == pods


@pytest.mark.slow
def test_an_invalid_selector_of_a_discovery_is_reported(answer):
    discovery = {"role": "pod", "selectors": [{"role": "pod", "label": "!app=cart"}]}
    job = {"job_name": "pods", "kubernetes_sd_configs": [discovery]}
    objects = configured(cluster([rule("up == 0")], PAGER), "prometheus", scrape_configs=[job])
    notes = [note for note in answer(objects, stop("c")).notes if "'!app=cart'" in note.reason]
    assert [note.category for note in notes] == [LEFT_OUT]


@pytest.mark.parametrize(("limit", "verdict"), [(5, "without need"), (50_000, "never")])
def test_a_target_with_more_samples_than_its_limit_is_down(answer, limit, verdict):
    job = {"job_name": "a", "sample_limit": limit, "static_configs": [{"targets": ["kube-state-metrics:8080"]}]}
    objects = configured(cluster([rule("up == 0")], PAGER), "prometheus", scrape_configs=[job])
    assert only(answer(objects).alert_rules)["verdict"] == verdict


def test_a_rule_on_a_job_whose_targets_are_unknown_is_not_judged(answer):
    job = {"job_name": "a", "file_sd_configs": [{"files": ["a.json"]}]}
    objects = configured(cluster([rule('up{job="a"} == 0')], PAGER), "prometheus", scrape_configs=[job])
    assert only(answer(objects, stop("c")).alert_rules)["why"].endswith("file_sd_configs of job a")


def of_operator(kind, name, namespace, **spec):
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "monitoring.coreos.com/v1", "kind": kind, "metadata": metadata, "spec": spec}


def operated(**more):
    """The shop under the operator, with the same rule in two namespaces and no Secret of Alertmanager."""
    selectors = {f"{kind}{of}Selector": {} for kind in ("rule", "podMonitor") for of in ("", "Namespace")}
    alerting = {"alertmanagers": [{"name": "alertmanager-operated", "port": "web"}]}
    route = {
        "route": {"receiver": "chat"},
        "receivers": [{"name": "chat", "webhookConfigs": [{"url": "http://a.b.c"}]}],
    }
    return [
        *(one for one in cluster([], PAGER) if one["metadata"].get("namespace") != "monitoring"),
        of_operator("Prometheus", "k8s", "monitoring", alerting=alerting, **selectors, **more),
        of_operator("Alertmanager", "main", "monitoring", alertmanagerConfigSelector={}),
        of_operator("AlertmanagerConfig", "own", "monitoring", **route),
        of_operator("PodMonitor", "cart", "shop", selector={}, podMetricsEndpoints=[{"port": "http"}]),
        *(
            of_operator("PrometheusRule", "own", name, groups=[{"name": name, "rules": [rule("up == 0", name=name)]}])
            for name in ("shop", "monitoring")
        ),
    ]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("excluded", "alerts"),
    [([], {"shop"}), ([{"resource": "prometheusrules", "namespace": "monitoring"}], {"shop", "monitoring"})],
)
def test_an_enforced_label_keeps_a_rule_to_its_namespace(answer, excluded, alerts):
    objects = operated(enforcedNamespaceLabel="namespace", excludedFromEnforcement=excluded)
    assert set(answer(objects, fail("cart")).alerts.columns["alert"]) == alerts


def test_without_the_secret_of_alertmanager_it_is_unknown_who_gets_what_no_config_takes(answer):
    assert only(answer(operated(), fail("cart")).alert_failures)["is_unknown"]


@pytest.mark.slow
@pytest.mark.parametrize(("node", "holds"), [("c", False), ("b", True)])
def test_no_notification_is_certain_whose_alertmanager_may_be_on_the_lost_node(answer, node, holds):
    objects = operated()
    named(objects, "Prometheus", "k8s")["spec"]["nodeSelector"] = {"kubernetes.io/hostname": "a"}
    named(objects, "Alertmanager", "main")["spec"] |= {
        "nodeSelector": {"kubernetes.io/hostname": node},
        "alertmanagerConfiguration": {"name": "own"},
    }
    verdicts = answer(objects, stop("c"), expect=["fires(shop) <= 5m", "notified(*chat) <= 6m"]).verdicts
    assert [one.holds for one in verdicts] == [True, holds]


@pytest.mark.parametrize("status", [{}, {"lastSuccessfulTime": "2025-12-31T23:01:00Z"}])
def test_a_cron_job_has_a_last_success_from_the_start(answer, status):
    pod = {"nodeSelector": {"kubernetes.io/hostname": "c"}, "restartPolicy": "Never"}
    job = {"spec": {"template": {"spec": pod | {"containers": [{"name": "dump", "image": "dump"}]}}}}
    backup = plain("batch/v1", "CronJob", "backup", spec={"schedule": "15 * * * *", "jobTemplate": job}, status=status)
    too_old = rule("time() - kube_cronjob_status_last_successful_time > 5400")
    result = answer([*cluster([too_old], PAGER), backup], stop("c"), date="2026-01-01", clock="00:00")
    assert only(result.alerts)["fires_after_s"] == pytest.approx(60 * (21 if status else 35), abs=60)


def test_a_run_does_not_call_unmodelled_what_its_dashboards_read(tmp_path):
    foreign = {**of_operator("Probe", "other", "shop"), "apiVersion": "example.com/v1"}
    (tmp_path / "cluster.json").write_text(json.dumps([*operated(), foreign]))
    spec = {"manifests": ["cluster.json"], "horizon": "1m"}
    (tmp_path / "scenario.json").write_text(json.dumps(plain("gxsim/v1alpha1", "Scenario", "shop", spec=spec)))
    result = gxsim.run(tmp_path / "scenario.json")
    notes = {note.subject: note for note in result.beginning.notes}
    assert {notes[name].category for name in ("PodMonitor shop/cart", "PrometheusRule shop/own")} == {"without effect"}
    assert {one.kind for one in result.case.cluster.unmodelled} == {"Probe"}
    assert [name for name, note in notes.items() if note.reason == KIND_NOT_MODELLED] == ["Probe other"]
