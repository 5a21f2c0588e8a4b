"""Replays of a square wave, whose outcome follows from arithmetic."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.questions.scenario.replay import replay
from gxsim.cli import app as cli
from gxsim.errors import ScenarioError
from gxsim.kube.state.fault_runs import FaultRuns
from gxsim.model.k8s.node import ZONE_LABELS
from tests.support.builders import resource
from tests.support.node_pools import app, karpenter_node, node_pool
from tests.support.replays import ON_DEMAND, karpenter_cluster, node_group_cluster, square_wave, write_input

PRICE_PER_HOUR = 0.192  # of an m5.xlarge
HPA_WINDOW_MINUTES = 5


def peak_node_hours(extra_minutes):
    """Return the node-hours of two nodes all day, and of two more for the peak and *extra_minutes*."""
    return pytest.approx(2 * 24 + 2 * (2 + (HPA_WINDOW_MINUTES + extra_minutes) / 60), abs=0.04)


def write_scenario(folder, **spec):
    path = folder / "scenario.json"
    path.write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": spec}))
    return path


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "extra_minutes"),
    [
        (karpenter_cluster(disruption={"budgets": [{"nodes": "100%"}]}), 0),
        (karpenter_cluster(disruption={"consolidationPolicy": "WhenEmpty", "consolidateAfter": "30m"}), 30),
        (node_group_cluster(), 10),
    ],
    ids=["karpenter", "consolidate-after", "cluster-autoscaler"],
)
def test_square_wave_gives_the_node_hours_of_arithmetic(tmp_path, objects, extra_minutes):
    result = replay(write_input(tmp_path, objects, square_wave()))
    totals = result.totals
    assert totals.node_hours == peak_node_hours(extra_minutes)
    assert totals.cost == pytest.approx(totals.node_hours * PRICE_PER_HOUR, abs=0.01)
    assert totals.cost_per_month == pytest.approx(totals.cost * 730 / 24, rel=0.001)
    assert (totals.min_nodes, totals.max_nodes, totals.overload_minutes) == (2, 4, 0)
    assert len(result.tables["fixes"]) == 0
    assert result.verdict is Verdict.OK


@pytest.mark.slow
@pytest.mark.parametrize(
    ("budget", "peak_hours"), [({"nodes": "0"}, 14), ({"nodes": "0", "schedule": "0 9 * * *", "duration": "9h"}, 8)]
)
def test_node_budgets_keep_nodes(tmp_path, budget, peak_hours):
    result = replay(write_input(tmp_path, karpenter_cluster(disruption={"budgets": [budget]}), square_wave()))
    assert result.totals.node_hours == pytest.approx(48 + 2 * peak_hours, abs=0.2)


@pytest.mark.slow
def test_pool_limit_is_named(tmp_path):
    result = replay(write_input(tmp_path, karpenter_cluster(limits={"cpu": "8"}), square_wave(low=2.4, high=9)))
    (limit,) = result.tables["limits"].rows()
    assert (limit["overload_minutes"], limit["pending_minutes"]) == pytest.approx((120, 125), abs=0.5)
    assert limit["limited_by"] == "pool general is at its limit of 8 CPU"
    assert set(result.tables["fixes"].columns["label"]) == {"To do"}
    assert result.verdict is Verdict.DEGRADED


@pytest.mark.slow
def test_max_replicas_is_named_although_the_peak_is_over(tmp_path):
    result = replay(write_input(tmp_path, karpenter_cluster(max_replicas=3), square_wave(high=15)))
    assert result.totals.overload_minutes == 120
    assert result.impacts[0].payload.overload.cause.bottleneck == "maxReplicas"


def half_empty_cluster(*extra, types=("m5.xlarge",)):
    nodes = [karpenter_node("n1"), karpenter_node("n2")]
    apps = [*app("web", ["n1"], cpu="500m"), *app("cart", ["n2"], cpu="500m")]
    return [*nodes, node_pool("general", ON_DEMAND, types=types), *apps, *extra]


def test_eviction_of_a_single_replica_is_an_outage(tmp_path):
    result = replay(write_input(tmp_path, half_empty_cluster(), square_wave(low=0.2, hours=1)))
    assert (result.totals.evictions, result.totals.min_nodes) == (1, 1)
    assert {impact.effect for impact in result.impacts} == {Effect.DOWN, Effect.EVICTED}
    assert result.verdict is Verdict.OUTAGE


def test_pdb_keeps_nodes(tmp_path):
    pdb = resource("PodDisruptionBudget", "shop/all", "policy/v1", spec={"maxUnavailable": 0, "selector": {}})
    result = replay(write_input(tmp_path, half_empty_cluster(pdb), square_wave(low=0.2, hours=1)))
    assert (result.totals.evictions, result.totals.node_hours) == (0, 2)
    assert result.totals.cost_per_month is None  # An hour says nothing about a month.


def test_karpenter_replaces_a_node_with_a_cheaper_one(tmp_path):
    objects = half_empty_cluster(types=("m5.large", "m5.xlarge"))
    result = replay(write_input(tmp_path, objects, square_wave(low=0.2, hours=1)))
    assert result.tables["history"].columns["cost_per_hour"][-1] == pytest.approx(PRICE_PER_HOUR / 2)
    assert result.totals.pending_minutes == 0


@pytest.mark.slow
def test_gap_holds_the_load_and_is_reported(tmp_path):
    usage = {time_s: cores for time_s, cores in square_wave().items() if not 10.5 < time_s / 3600 < 11.5}
    result = replay(write_input(tmp_path, node_group_cluster(), usage))
    (gap,) = result.tables["usage_gaps"].rows()
    assert (gap["time"], gap["duration_s"]) == ("2026-01-05 10:30:00", 3600)
    assert result.totals.node_hours == peak_node_hours(10)
    assert result.verdict is Verdict.UNKNOWN


@pytest.mark.slow
def test_series_that_starts_at_zero_can_overload(tmp_path):
    result = replay(write_input(tmp_path, karpenter_cluster(max_replicas=2), square_wave(low=0, high=9)))
    assert result.totals.overload_minutes == 120


def test_single_sample_is_an_error(tmp_path):
    with pytest.raises(ScenarioError, match="single sample"):
        replay(write_input(tmp_path, karpenter_cluster(), {0: 3.0}))


def test_scenario_adds_faults_and_expectations(tmp_path):
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n1"]}, "at": "1h"}
    scenario = write_scenario(tmp_path, horizon="3h", faults=[fault], expect=["node_hours < 1", "cost < 100"])
    result = replay([*write_input(tmp_path, karpenter_cluster(max_replicas=2), square_wave(low=4.5)), scenario])
    assert (result.totals.hours, result.verdict) == (3, Verdict.DEGRADED)
    assert [verdict.holds for verdict in result.verdicts] == [False, True]


@pytest.mark.slow
def test_fault_hits_nodes_that_were_launched_during_the_replay(tmp_path):
    selector = {"nodeSelectors": {"karpenter.sh/nodepool": "general"}}
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": selector, "at": "11h", "duration": "3m"}
    inputs = write_input(tmp_path, karpenter_cluster(), square_wave(hours=12))
    assert replay([*inputs, write_scenario(tmp_path, faults=[fault])]).verdict is Verdict.OUTAGE


ZONE_A = {ZONE_LABELS[0]: "a"}


def stopped_nodes(folder, fault, model=None):
    """Return the groups of nodes that *fault* stops in a replay in which two nodes join at 10:00 and leave at 12:05."""
    inputs = write_input(folder, karpenter_cluster(), square_wave(hours=16))
    inputs += [
        write_scenario(folder, replay=True, faults=[{"duration": "10s", **fault}]),
        {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": model or {}},
    ]
    run = gxsim.simulate(inputs)
    assert not run.state.records.read(FaultRuns).missed
    return [event.targets for event in run.timeline.fault_events if event.begins]


@pytest.mark.slow
def test_failure_domain_covers_nodes_that_were_launched_during_the_replay(tmp_path):
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"failureDomains": ["hall"]}, "at": "11h"}
    (nodes,) = stopped_nodes(tmp_path, fault, {"failureDomains": [{"name": "hall", "nodeSelector": ZONE_A}]})
    assert nodes == ("n1", "n2", "general-new-1", "general-new-2")


@pytest.mark.slow
def test_random_zone_outage_covers_nodes_that_were_launched_during_the_replay(tmp_path):
    fault = {"kind": "ZoneChaos", "action": "zone-outage", "at": "10h10m", "mtbf": "30m"}
    assert {len(nodes) for nodes in stopped_nodes(tmp_path, fault)} == {2, 4}


@pytest.mark.slow
def test_each_node_fails_at_random_for_as_long_as_it_exists(tmp_path):
    fault = {"kind": "NodeChaos", "action": "kubelet-stop", "selector": {"nodeSelectors": ZONE_A}, "mtbf": "30m"}
    assert set(stopped_nodes(tmp_path, fault)) == {("n1",), ("n2",), ("general-new-1",), ("general-new-2",)}


def test_fault_on_a_removed_node_is_unknown(tmp_path):
    fault = {"name": "loss", "kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n3"]}, "at": "30m"}
    inputs = write_input(tmp_path, [*karpenter_cluster(), karpenter_node("n3")], square_wave(hours=1))
    result = replay([*inputs, write_scenario(tmp_path, faults=[fault])])
    assert (result.missed_faults, result.verdict) == (("loss",), Verdict.UNKNOWN)


@pytest.mark.slow
def test_command_names_gaps_and_writes_the_page(tmp_path):
    usage = {time_s: cores for time_s, cores in square_wave(hours=3).items() if not 3600 < time_s < 7200}
    snapshot, usage_file = map(str, write_input(tmp_path, node_group_cluster(), usage))
    words = ["run", "--replay", "-f", snapshot, "-f", usage_file, "--out", str(tmp_path / "out")]
    result = CliRunner().invoke(cli, words, catch_exceptions=False)
    assert (result.exit_code, result.stdout.split()[0]) == (0, "UNKNOWN")
    assert "1 gap" in result.stdout
    assert json.loads((tmp_path / "out" / "result.json").read_text())["kind"] == "ReplayResult"
    assert (tmp_path / "out" / "report.html").exists()


@pytest.mark.slow
def test_command_applies_changes_first(tmp_path):
    snapshot, usage = map(str, write_input(tmp_path, karpenter_cluster(), square_wave(hours=1)))
    words = ["run", "-f", snapshot, "-f", usage, "--set", "hpa/web:spec.minReplicas=4", "-o", "rows"]
    result = CliRunner().invoke(cli, [*words, "--replay"], catch_exceptions=False)
    assert json.loads(result.stdout)["tables"]["summary"][0]["min_nodes"] == 4


@pytest.mark.slow
def test_run_of_a_replay_scenario_has_its_totals(tmp_path):
    scenario = write_scenario(tmp_path, replay=True, expect=["node_hours < 53"])
    result = gxsim.run([*write_input(tmp_path, node_group_cluster(), square_wave()), scenario], advise=False)
    assert result.verdicts[0].observed == peak_node_hours(10)


def test_nodes_stay_in_other_runs(tmp_path):
    inputs = [*write_input(tmp_path, half_empty_cluster(), square_wave(low=0.2, hours=1)), write_scenario(tmp_path)]
    assert gxsim.simulate(inputs).state.node_exists.all()


@pytest.mark.slow
def test_sweep_varies_the_settings_of_a_replay(tmp_path):
    inputs = [*write_input(tmp_path, node_group_cluster(), square_wave()), write_scenario(tmp_path, replay=True)]
    study = tmp_path / "study.json"
    spec = {"axes": [{"field": "hpa/web:spec.minReplicas", "values": [1, 4]}], "measures": ["node_hours"]}
    study.write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Study", "spec": spec}))
    result = gxsim.sweep([*inputs, study], runs=1, jobs=1)
    assert result.tables["points"].columns["mean"] == [peak_node_hours(10), peak_node_hours(10), 4 * 24]
