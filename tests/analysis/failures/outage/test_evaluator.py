"""Outcomes are simulated, proven or unknown, and one comparison says what a change makes worse."""

import math

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.comparison import SweepImpacts, compare_sweeps
from gxsim.analysis.failures.outage.damage import ONE_NODE
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.lose.lose import rerun_as_scenario
from tests.support import builders

WEB = object_ref("shop/web", "Service")


def workload(name, on, **options):
    return [*builders.running(builders.deployment(name, **options), on=on), builders.service(f"default/{name}")]


def write(folder, objects):
    snapshot = builders.snapshot(*(builders.node(name, ready=True) for name in "abcd"), *objects)
    return builders.write_list(folder / "cluster.json", snapshot)


def sweep_of(folder, objects):
    return FailureSweep(SimulationStart(resolve_case(write(folder, objects))))


def test_cover_simulates_only_what_is_unproven_or_needed(tmp_path):
    sweep = sweep_of(tmp_path, [*workload("cart", "a"), *workload("web", "bc")])
    assert all(damage.is_proven for damage in sweep.cover(sweep.node_sets(1), WorkBudget()))
    damages = sweep.cover(sweep.node_sets(1), WorkBudget(), lambda damage: bool(damage.down))
    assert [damage.is_simulated for damage in damages] == [True, False, False, False]
    assert 40 < damages[0].down[0].downtime_s < 70  # the pod has no toleration


def test_what_the_budget_leaves_out_is_unknown(tmp_path):
    sweep = sweep_of(tmp_path, [*workload("web", "ab", cpu="3"), *workload("api", "cd", cpu="3")])
    nodes = sweep.node_sets(1)
    budget = WorkBudget(sweep.estimate_work(nodes[0]))
    damages = sweep.cover(nodes, budget, decides_verdict=False)
    assert [damage.verdict for damage in damages] == [Verdict.DEGRADED, *3 * [Verdict.UNKNOWN]]
    assert [damage.label for damage in damages if damage.is_unknown] == ["b", "c", "d"]
    assert budget.remaining == 0


def test_a_failure_that_loses_data_is_never_proven(tmp_path):
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    container = builders.container() | {"image": "postgres:16", "volumeMounts": mounts}
    pod_spec = {"containers": [container], "volumes": [{"name": "data", "emptyDir": {}}]}
    sweep = sweep_of(tmp_path, workload("db", "a", pod_spec=pod_spec))
    damage = sweep.cover(sweep.node_sets(1), WorkBudget())[0]
    assert Effect.STARTS_EMPTY in {impact.effect for impact in damage.impacts}


def test_a_job_without_retries_is_never_proven_harmless(tmp_path):
    pod_spec = {"restartPolicy": "Never", "containers": [builders.container()]}
    spec = {"backoffLimit": 0, "template": {"spec": pod_spec}}
    sweep = sweep_of(tmp_path, [{"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "load"}, "spec": spec}])
    damages = sweep.cover(sweep.node_sets(1), WorkBudget())
    assert [impact.effect for damage in damages for impact in damage.impacts] == [Effect.JOB_FAILS]


@pytest.mark.slow
def test_targets_are_decided_beyond_the_budget_unless_max_losses_forbids_it(tmp_path, monkeypatch):
    path = write(tmp_path, [obj for node in "abc" for obj in workload(f"app-{node}", node)])
    monkeypatch.setattr("gxsim.commands.failures.survive.assess.SWEEP_WORK", 0)
    monkeypatch.setattr("gxsim.commands.failures.survive.assess.NOTICEABLE_WORK", 1)
    monkeypatch.setattr("gxsim.commands.failures.survive.damage_search.PRINTED_ROWS", 1)
    met = gxsim.survive(path, sizes=1, max_downtime="10m")
    assert (met.verdict, [damage.is_timed for damage in met.unsafe()]) == (Verdict.OK, [True] * 3)
    assert gxsim.survive(path, sizes=1, max_downtime="10m", most=2).verdict is Verdict.UNKNOWN
    early = []
    missed = gxsim.survive(path, sizes=1, max_downtime="10s", on_verdict=early.append)
    assert [(r.verdict, r.asked[ONE_NODE]) for r in (*early, missed)] == [(Verdict.AT_RISK, 1)] * 2
    assert sorted(damage.method for damage in missed.unsafe()) == ["estimated", "estimated", "simulated"]


def down(downtime_s):
    return Impact(WEB, Effect.DOWN, downtime_s=downtime_s)


def missing(pods, severity=None):
    return Impact(WEB, Effect.PODS_MISSING, payload=MissingPods(pods), severity=severity)


@pytest.mark.parametrize(
    ("before", "after", "is_worse"),
    [
        ([], down(5), True),
        ([down(100)], down(130), False),
        ([down(100)], down(131), True),
        ([down(100), down(400)], down(300), False),
        ([down(100)], down(math.inf), True),
        ([down(math.inf)], down(math.inf), False),
        ([down(100)], Impact(WEB, Effect.AT_RISK), False),
        ([Impact(WEB, Effect.AT_RISK)], down(5), True),
        ([missing(1)], missing(2), True),
        ([], missing(1, Verdict.OK), False),
    ],
)
def test_regressions(before, after, is_worse):
    regressions = compare_sweeps(SweepImpacts(before), SweepImpacts([after]))
    assert [regression.after for regression in regressions] == ([after] if is_worse else [])


def without_registry():
    registry = builders.deployment("registry", containers=[builders.container(image="localhost:31999/registry:2")])
    service = builders.service("default/registry", type="NodePort", ports=[{"port": 80, "nodePort": 31999}])
    container = builders.container(image="localhost:31999/web:1", imagePullPolicy="Always")
    return [*builders.running(registry, on="a"), service, *workload("web", "ab", containers=[container])]


def with_zonal_volumes():
    objects = [*builders.running(builders.stateful_set("web", storage=builders.pvc_spec("1Gi")), on="ab")]
    for ordinal, zone in enumerate("ab"):
        term = {"matchExpressions": [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": [zone]}]}
        pv = builders.local_pv(zone, zone, nodeAffinity={"required": {"nodeSelectorTerms": [term]}})
        pv["spec"]["csi"] = {"driver": "ebs.csi.aws.com", "volumeHandle": pv["spec"].pop("local")["path"]}
        objects += [pv, builders.pvc(f"default/data-web-{ordinal}", bound_to=zone)]
    return objects


@pytest.mark.parametrize(("build", "verdict"), [(without_registry, Verdict.DEGRADED), (with_zonal_volumes, Verdict.OK)])
def test_lose_and_run_judge_a_missing_pod_alike(tmp_path, build, verdict):
    snapshot = builders.snapshot(*(builders.node(name, zone=name, ready=True) for name in "abc"), *build())
    lost = gxsim.lose(builders.write_list(tmp_path / "cluster.json", snapshot), "zone/a", advise=False)
    for result in (lost, rerun_as_scenario(lost)):
        verdicts = {impact.name: impact.verdict for impact in result.impacts if impact.effect is Effect.PODS_MISSING}
        assert verdicts["default/web"] is verdict
