"""Targets, scrapes, staleness, relabeling and the self-metrics of the monitoring programs."""

from functools import cache
from pathlib import Path

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.loader.case import load_case
from gxsim.model.prometheus.prometheus import (
    Alertmanager,
    Discovery,
    Prometheus,
    Relabeling,
    ScrapeConfig,
    WorkloadName,
)
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ABSENT, ALWAYS, Signal, counter, interval_signal, step_signal
from gxsim.monitoring.scrape.relabel import apply_relabelings, stored_labels
from gxsim.monitoring.scrape.sampling import ScrapeGrid, TargetScrapes, find_scrape_windows, merge_series
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.monitoring.scraper import scrape_run

NODE = """{apiVersion: v1, kind: Node, metadata: {name: NAME, labels: {kubernetes.io/hostname: NAME}},
  status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}}"""
WORKLOAD = """{apiVersion: apps/v1, kind: %(kind)s, metadata: {name: %(name)s, namespace: m},
  spec: {selector: {matchLabels: {app: %(name)s}}, template: {metadata: {labels: {app: %(name)s}}, spec: {
    affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100,
      preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%(node)s]}]}}]}},
    containers: [{name: main, image: "prom/%(name)s:v1", ports: [{containerPort: %(port)d}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: %(name)s, namespace: m},
  spec: {selector: {app: %(name)s}, ports: [{name: http, port: %(port)d}]}}"""
SCENARIO = """{apiVersion: gxsim/v1alpha1, kind: Scenario, metadata: {name: s}, spec: {manifests: [cluster.yaml],
  horizon: 1h, faults: [{name: dead, kind: NodeChaos, action: node-stop, selector: {nodes: [%s]}, at: 10m}]}}"""
GRID = ScrapeGrid(zero_ms=10**12, phase_ms=3000, interval_ms=10_000, horizon_s=300.0)


@pytest.fixture(scope="module")
def losing(tmp_path_factory: pytest.TempPathFactory):
    """The run in which a node is lost after 10 minutes: a has Prometheus, b Alertmanager and the cart."""

    @cache
    def run(node: str) -> MonitoredRun:
        folder: Path = tmp_path_factory.mktemp(node)
        workloads = (
            {"kind": "Deployment", "name": "prometheus", "node": "a", "port": 9090},
            {"kind": "StatefulSet", "name": "alertmanager", "node": "b", "port": 9093},
            {"kind": "Deployment", "name": "cart", "node": "b", "port": 80},
        )
        objects = [*(NODE.replace("NAME", name) for name in "abc"), *(WORKLOAD % one for one in workloads)]
        (folder / "cluster.yaml").write_text("\n---\n".join(objects))
        (folder / "scenario.yaml").write_text(SCENARIO % node)
        return simulate_for_monitoring(load_case(folder / "scenario.yaml"))

    return run


def job(*targets: str, role: str = "static", **fields) -> ScrapeConfig:
    return ScrapeConfig(job_name="j", interval_s=30, discoveries=(Discovery(role=role, targets=targets),), **fields)


def replicas(run: MonitoredRun, one: ScrapeConfig, **fields) -> list[ScrapedReplica]:
    return scrape_run(run, Prometheus(workload=WorkloadName("Deployment", "m", "prometheus"), jobs=(one,), **fields))


def levels(replica: ScrapedReplica, name: str) -> list[list[float | str]]:
    """The value of each run of each series."""
    columns = (zip(one.value.tolist(), one.is_stale, strict=True) for one in replica.store.series_named(name))
    return [["stale" if is_stale else value for value, is_stale in runs] for runs in columns]


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        (Relabeling(source_labels=("a", "b"), regex="(.);(.)", target_label="a", replacement="${2}$1$1x"), {"a": "Yx"}),
        (Relabeling(source_labels=("a",), regex="(?P<n>.)", target_label="b", replacement="$n-$$"), {"b": "x-$"}),
        (Relabeling(source_labels=("none",), target_label="a"), {"a": ""}),
        (Relabeling(action="lowercase", source_labels=("b",), target_label="c"), {"c": "y"}),
        (Relabeling(action="labelmap", regex="(a)", replacement="k_$1"), {"k_a": "x"}),
        (Relabeling(action="labelkeep", regex="a"), {"b": ""}),
        (Relabeling(action="keep", source_labels=("a",), regex="x|z"), {}),
        (Relabeling(action="drop", source_labels=("a",), regex="x"), None),
        (Relabeling(action="keepequal", source_labels=("a",), target_label="b"), None),
    ],
)
def test_each_action_changes_the_labels_as_documented(rule, expected):
    labels = {"a": "x", "b": "Y"}
    after = None if expected is None else {name: value for name, value in (labels | expected).items() if value}
    assert apply_relabelings(labels, [rule]) == after


def test_a_label_of_the_target_moves_that_of_the_sample_aside_and_bounds_become_floats():
    labels = stored_labels(job(), (("pod", "t"),), "x_bucket", (("pod", "s"), ("le", "1")), 3)
    assert labels == (("__name__", "x_bucket"), ("exported_pod", "s"), ("le", "1.0"), ("pod", "t"))


def one_by_one(signal: Signal, up: Signal) -> list[tuple[int, float | None]]:
    """The samples of the run scrape by scrape; None is a marker."""
    samples, was_there = [], True
    for time_s in np.arange(3.0, GRID.horizon_s, 10.0):
        value = float(signal.at(time_s)) if up.at(time_s) else ABSENT
        if was_there or not np.isnan(value):
            samples.append((round(time_s * 1000), None if np.isnan(value) else pytest.approx(value)))
        was_there = not np.isnan(value)
    return samples


def samples_of(series) -> list[tuple[int, float | None]]:
    rows = zip(*(column.tolist() for column in series.samples()), strict=True)
    return [(ms - GRID.zero_ms, None if stale else value) for ms, value, stale in rows if ms >= GRID.zero_ms]


def sampled(signal: Signal, up: Signal, listed: Signal = ALWAYS, lives_s=((-100.0, np.inf),)):
    return TargetScrapes(GRID, find_scrape_windows(GRID, up, listed, lives_s)).sample((), signal)


@pytest.mark.parametrize("seed", range(20))
def test_runs_of_samples_equal_scrapes_one_by_one(seed):
    generator = np.random.default_rng(seed)
    up, there, rate = (
        step_signal(np.sort(generator.integers(1, 300, 8)), generator.integers(0, 2, 8), 1.0) for _ in range(3)
    )
    signal = counter(rate, [150.0]).during(there)
    assert samples_of(sampled(signal, up)) == one_by_one(signal, up)


def test_the_series_of_a_dropped_target_end_two_intervals_after_its_last_scrape():
    listed = interval_signal([(-np.inf, 20.0)])
    assert samples_of(sampled(ALWAYS, listed, listed)) == [(3000, 1.0), (13_000, 1.0), (34_000, None)]


def test_a_prometheus_that_stops_writes_no_marker():
    assert samples_of(sampled(ALWAYS, ALWAYS, lives_s=[(-100.0, 20.0)])) == [(3000, 1.0), (13_000, 1.0)]


def test_a_series_that_another_endpoint_continues_has_no_marker():
    parts = [sampled(ALWAYS, interval_signal([bounds_s])) for bounds_s in ((-np.inf, 20.0), (20.0, np.inf))]
    assert samples_of(merge_series(parts)) == one_by_one(ALWAYS, ALWAYS)


def test_a_pod_on_a_lost_node_is_down_until_it_leaves_the_endpoints(losing):
    keep = Relabeling(action="keep", source_labels=("__meta_kubernetes_service_name",), regex="cart")
    [replica] = replicas(losing("b"), job(role="endpoints", relabelings=(keep,)))
    assert sorted(levels(replica, "up"), key=len) == [[1.0], [1.0, 0.0, "stale"]]


def test_the_name_of_a_service_leads_to_the_pod_that_replaces_a_lost_one(losing):
    assert levels(replicas(losing("b"), job("cart:80"))[0], "up") == [[1.0, 0.0, 1.0]]


def test_a_name_that_the_input_lacks_is_down_inside_the_cluster_and_up_outside_with_a_note(losing):
    [replica] = replicas(losing("b"), job("gone.m.svc:80", "example.org:80"))
    assert (levels(replica, "up"), len(replica.notes)) == ([[0.0], [1.0]], 2)


@pytest.mark.parametrize(("keeps_data", "lives"), [(True, [2]), (False, [1, 1])])
def test_the_successor_of_a_prometheus_has_its_samples_only_where_it_keeps_its_data(losing, keeps_data, lives):
    assert [len(one.lifetimes_s) for one in replicas(losing("a"), job("cart:80"), keeps_data=keeps_data)] == lives


def test_a_metric_is_found_under_the_name_that_relabeling_gives_it(losing):
    rename = Relabeling(source_labels=("__name__",), regex="prometheus_(.*)", target_label="__name__")
    [replica] = replicas(losing("b"), job("localhost:9090", metric_relabelings=(rename,)))
    assert (levels(replica, "engine_queries"), levels(replica, "prometheus_engine_queries")) == ([[0.0]], [])


def test_prometheus_counts_errors_of_sending_from_the_loss_of_its_alertmanager_on(losing):
    alertmanager = Alertmanager(routing=None, targets=job("alertmanager:9093"))
    [replica] = replicas(losing("b"), job("localhost:9090"), alertmanagers=(alertmanager,))
    [errors] = replica.store.series_named("prometheus_notifications_errors_total")
    assert errors.increment.tolist() == pytest.approx([0.0, 0.5])


def test_a_probe_fails_while_its_service_has_no_pod_that_answers(losing):
    probe = job("probes.example.org:9115", metrics_path="/probe", params={"target": "http://cart.m/"})
    assert levels(replicas(losing("b"), probe)[0], "probe_success") == [[1.0, 0.0, 1.0]]
