"""The fault tree of a cluster, checked against full simulations.

GXSIM_JUDGED_CLUSTERS=50 checks 50 random clusters, with every set of up to three of their parts.
"""

import math
import os
from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations
from pathlib import Path
from random import Random

import numpy as np
import pytest
import yaml

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.failures.availability import structure as module
from gxsim.commands.failures.availability.caveats import CaveatCode
from gxsim.commands.failures.availability.fault_tree.system import FailureEffect
from gxsim.commands.failures.availability.gates import strong_components
from gxsim.commands.failures.availability.replay import scenario_for_cut_set
from gxsim.commands.failures.availability.structure import ClusterFaultTree
from gxsim.commands.failures.availability.subjects import AvailabilitySubject
from gxsim.errors import ScenarioError
from gxsim.kube.state.workloads import Jobs
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.single_points import SinglePoints
from tests.support.cases.downtime import HOST, LOCAL, built, by_formula, by_simulation, need, parts_of, stateful
from tests.support.small_runs import Object, app, node, write

JUDGED = int(os.environ.get("GXSIM_JUDGED_CLUSTERS", "0"))


def random_cluster(folder: Path, seed: int) -> ClusterFaultTree:
    random = Random(seed)
    servers = random.choice((0, 3))
    nodes = [node(f"n{i}", zone="ab"[i % 2], server=i < servers) for i in range(random.choice((3, 4)))]
    cache = stateful("cache", 1) if random.random() < 0.3 else app("cache", random.choice((1, 2)))
    voters = random.choice((1, 3, 3))
    objects = [*nodes, LOCAL, *app("web", random.choice((1, 2, 3))), *cache, *stateful("db", voters)]
    groups: list[Object] = [{"name": "votes", "namespace": "default", "podSelector": {"app": "db"}}]
    if servers:
        groups.append({"name": "etcd", "nodes": ["n0", "n1", "n2"], "controlPlane": True})
    groups = [group | {"source": "chosen"} for group in groups]
    kinds = ("answer", "ready", "alive", "degrades")
    either = {"group": "data"} if random.random() < 0.4 else {"kind": random.choice(kinds)}
    needs = [
        need("Deployment/web", "Service/cache", **either),
        need("Deployment/web", "Service/db", **({"group": "data"} if "group" in either else {})),
        need("StatefulSet/db", "ConsensusGroup/votes"),
        need(f"{cache[0]['kind']}/cache", "Service/web"),
    ]
    return built(folder, objects, consensusGroups=groups, needs=needs[: random.choice((2, 3, 3, 4))])


def down_s(structure: ClusterFaultTree, parts: tuple[int, ...]) -> dict[str, float]:
    """By the formula, how long each subject that fails is down when *parts* fail at once, for as long as played."""
    return by_formula(structure, dict.fromkeys(parts, 0.0))


def sets_to_try(structure: ClusterFaultTree) -> Iterator[tuple[int, ...]]:
    """Every set of up to three parts; without GXSIM_JUDGED_CLUSTERS, of the nodes and pods."""
    kinds = [part.kind for part in structure.system.parts]
    parts = [part for part, kind in enumerate(kinds) if JUDGED or kind in ("node", "pod")]
    for order in (1, 2, 3):
        yield from combinations(parts, order)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(JUDGED or 2))
def test_the_minimal_cut_sets_are_those_of_the_full_simulation(tmp_path: Path, seed: int):
    structure = random_cluster(tmp_path, seed)
    subjects = structure.system.subjects.keys() - {"product"}
    broken: dict[tuple[int, ...], set[str]] = {(): set()}
    for parts in sets_to_try(structure):
        by_fewer = set().union(*(broken[fewer] for fewer in combinations(parts, len(parts) - 1)))
        broken[parts] = subjects & down_s(structure, parts).keys()
        if by_fewer != subjects:  # else it is minimal for none
            titles = [structure.failures[part].title for part in parts]
            assert broken[parts] - by_fewer == by_simulation(structure, dict.fromkeys(parts, 0.0)).keys() - by_fewer, (
                titles
            )
    assert not structure.failing
    assert set().union(*broken.values()) == subjects


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> tuple[ClusterFaultTree, Path]:
    """web runs on n0, and may move; db has its volume on n1; hopeless fits nowhere."""
    folder = tmp_path_factory.mktemp("shop")
    prefers = {"weight": 100, "preference": {"matchExpressions": [{"key": HOST, "operator": "In", "values": ["n0"]}]}}
    web = app("web", 1, affinity={"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [prefers]}})
    db = stateful("db", 1)
    db[0]["spec"]["template"]["spec"]["nodeSelector"] = {HOST: "n1"}
    objects = [*(node(f"n{i}", zone="ab"[i % 2]) for i in range(3)), LOCAL, *web, *db]
    objects += app("hopeless", 1, nodeSelector={HOST: "none"})
    backup = {"name": "nightly", "namespace": "default", "workload": "db", "every": "24h", "restore": ["20m", "40m"]}
    needs = [need("Deployment/web", "Service/db", label="inferred")]
    return built(
        folder, objects, needs=needs, backups=[backup | {"keep": 1, "offNode": True, "source": "chosen"}]
    ), folder


def effects_on(structure: ClusterFaultTree, key: str, title: str) -> list[FailureEffect]:
    system, (part,) = structure.system, parts_of(structure, title)
    events = system.formula.events_below([system.subjects[key]])
    return [system.effects[event] for event in events if system.effects[event].part == part]


@pytest.mark.slow
def test_a_replica_that_is_moved_is_down_until_it_answers_elsewhere(shop: tuple[ClusterFaultTree, Path]):
    structure, _ = shop
    assert 340 < down_s(structure, parts_of(structure, "node n0"))["Service default/web"] < 400


def test_a_replica_with_a_local_volume_waits_for_the_repair(shop: tuple[ClusterFaultTree, Path]):
    (effect,) = effects_on(shop[0], "Service default/db", "node n1")
    assert (effect.from_s, effect.until_s) == (0, math.inf)
    assert 0 < effect.after_repair_s < 60


def test_a_failed_disk_takes_the_mean_restore_on_top(shop: tuple[ClusterFaultTree, Path]):
    after_s = max(effect.after_repair_s for effect in effects_on(shop[0], "Service default/db", "disk of n1"))
    assert 1800 <= after_s < 1860


def test_nothing_is_moved_while_the_control_plane_is_down(shop: tuple[ClusterFaultTree, Path]):
    structure, _ = shop
    assert down_s(structure, parts_of(structure, "kube-scheduler")) == {}
    both_s = down_s(structure, parts_of(structure, "node n0", "kube-scheduler"))["Service default/web"]
    assert both_s == pytest.approx(350 + 614, abs=30)  # the move, and the mean age of a failure of 5 to 30 minutes


@pytest.mark.slow
@pytest.mark.parametrize("by", ["start", "webhook"])
def test_a_replica_is_not_moved_while_what_it_needs_to_start_is_down(tmp_path: Path, by: str):
    off_n1 = {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOST, "operator": "NotIn", "values": ["n1"]}]}]}
    web = app("web", 1, affinity={"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": off_n1}})
    objects = [*(node(f"n{i}") for i in range(3)), *web, *app("db", 1, nodeSelector={HOST: "n1"})]
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    hook = {"name": "a.example.com", "clientConfig": {"service": {"name": "db", "namespace": "default"}}}
    hook |= {"rules": [rule], "objectSelector": {"matchLabels": {"app": "web"}}}
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    objects += [kind | {"metadata": {"name": "policy"}, "webhooks": [hook]}] * (by == "webhook")
    structure = built(tmp_path, objects, needs=[need("Deployment/web", "Service/db", kind="start")] * (by == "start"))
    others = (parts_of(structure, "node n0"), parts_of(structure, "node n2"))
    (own,) = (parts for parts in others if "Service default/web" in down_s(structure, parts))
    assert down_s(structure, own)["Service default/web"] < 400
    assert down_s(structure, (*own, *parts_of(structure, "node n1")))["Service default/web"] > 7200
    assert "Service default/web" not in down_s(structure, parts_of(structure, "node n1"))


def test_an_inferred_need_counts_in_the_second_gate_only(shop: tuple[ClusterFaultTree, Path]):
    structure, key = shop[0], "Service default/web"
    inferred, n1 = replace(structure.system, subjects=structure.may_fail), parts_of(structure, "node n1")
    assert key not in down_s(structure, n1)
    assert key in down_s(replace(structure, system=inferred), n1)


def test_what_fails_from_the_start_is_set_apart(shop: tuple[ClusterFaultTree, Path]):
    structure, _ = shop
    assert structure.failing == (AvailabilitySubject("Service", "default/hopeless"),)
    assert list(structure.system.subjects) == ["product", "Service default/db", "Service default/web"]


@pytest.mark.slow
def test_the_scenario_of_a_cut_set_has_its_faults_and_runs(shop: tuple[ClusterFaultTree, Path], tmp_path: Path):
    structure, folder = shop
    parts = parts_of(structure, "disk of n1", "zone a", "link of zone b", "kube-scheduler", "pod default/db-0")
    named = " + ".join(structure.failures[part].title for part in parts)
    (tmp_path / "cut.yaml").write_text(yaml.safe_dump(scenario_for_cut_set(structure.steady.start.case, named)))
    case = load([folder / "cluster.yaml", folder / "model.yaml", tmp_path / "cut.yaml"])
    assert case.scenario.faults == tuple(structure.failures[part].fault for part in parts)
    assert {event.fault for event in simulate(case).timeline.fault_events} == {f.name for f in case.scenario.faults}


@pytest.mark.slow
def test_a_cycle_through_a_probe_is_named(tmp_path: Path):
    needs = [need("Deployment/web", "Service/cache", kind="ready"), need("Deployment/cache", "Service/web")]
    structure = built(tmp_path, [node("a"), *app("web"), *app("cache")], needs=needs)
    assert any(code is CaveatCode.STARTUP_CYCLE and "default/web" in text for code, text in structure.caveats)


@pytest.mark.slow
def test_shorter_runs_of_a_large_cluster_find_the_same_effects(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    objects, structures = [node("a"), node("b"), *app("web")], []
    for limit in (2, 1):
        monkeypatch.setattr("gxsim.commands.failures.availability.components.MAX_NODES_FOR_LONG_RUNS", limit)
        structures.append(built(tmp_path, objects))
    small, large = structures
    assert large.failures[0].duration_s < small.failures[0].duration_s
    assert large.system.effects == small.system.effects


def cron_job(name: str, backoff_limit: int) -> dict[str, object]:
    pod = {"containers": [{"name": "c", "image": "c:1", "resources": {"requests": {"cpu": "100m"}}}]}
    job = {"template": {"spec": pod | {"restartPolicy": "Never"}}, "backoffLimit": backoff_limit}
    spec = {"schedule": "*/30 * * * *", "jobTemplate": {"spec": job}}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name}, "spec": spec}


@pytest.mark.slow
def test_costly_routine_jobs_are_left_out_with_a_note(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    objects = [node("a"), node("b"), *app("web"), cron_job("routine", 6), cron_job("fragile", 0)]
    affordable = built(tmp_path, objects)
    monkeypatch.setattr("gxsim.commands.failures.availability.steady_state.SWEEP_WORK", 0)
    costly = built(tmp_path, objects)
    state = costly.steady.start.state
    assert [state.owners[row].name for row in state.records.read(Jobs).omitted] == ["routine"]
    assert not affordable.steady.start.state.records.read(Jobs).omitted
    assert len(set(costly.notes) - set(affordable.notes)) == 1
    assert costly.system.effects == affordable.system.effects


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "codes"), [(1, []), (3, [CaveatCode.UNTESTED_CAPACITY])])
def test_pairs_beyond_the_screen_count_as_untested_unless_a_node_is_idle(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, replicas: int, codes: list[CaveatCode]
):
    objects = [*map(node, "abcd"), *app("web", replicas)]
    assert not built(tmp_path, objects).caveats
    monkeypatch.setattr("gxsim.commands.failures.availability.capacity_conflicts.MAX_SCREENED_PAIRS", 1)
    assert [code for code, _ in built(tmp_path, objects).caveats] == codes


def test_a_cluster_past_the_limit_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(module, "MAX_NODES", 1)
    with pytest.raises(ScenarioError, match=r"2 nodes.* 1;"):
        built(tmp_path, [node("a"), node("b"), *app("web")])


@pytest.mark.parametrize("seed", range(20))
def test_strong_components_are_the_vertices_that_reach_each_other(seed: int):
    random, vertices = Random(seed), [Vertex("Service", "", str(i)) for i in range(8)]
    edges = np.array([[random.random() < 0.2 for _ in vertices] for _ in vertices])
    reaches = np.linalg.matrix_power(edges | np.eye(8, dtype=bool), 8)
    components = strong_components(vertices, lambda v: (vertices[i] for i in np.flatnonzero(edges[int(v.name)])))
    position = {int(vertex.name): place for place, component in enumerate(components) for vertex in component}
    positions = np.array([position[i] for i in range(8)])
    assert np.array_equal(positions[:, None] == positions, reaches & reaches.T)
    assert (positions[:, None] >= positions)[reaches].all()


def test_a_look_at_the_single_points_changes_no_later_run(tmp_path: Path):
    case = load(write(tmp_path, [*(node(f"n{i}", server=True) for i in range(3)), *app("web", 3)], [], "1h"))
    untouched, looked_at = SimulationStart(case), SimulationStart(case)
    SinglePoints(looked_at.state, case.model)
    loss = RunSpec(faults=(node_stop_fault(["n0"], 60.0, None),), horizon_s=600.0)
    one, other = (list(next(simulate_failures(start, (), [loss])).timeline.events) for start in (untouched, looked_at))
    assert one == other
