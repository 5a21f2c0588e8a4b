"""``gxsim optimise``: its metrics compared with an exhaustive search, and its simulated moves."""

import json
import math
import os

import numpy as np
import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.capacity.sizing.repacking import unbind_movable_pods
from gxsim.analysis.fit.placement.movable import find_movable_pods
from gxsim.cli import app
from gxsim.commands.capacity.optimise.optimise import optimise
from gxsim.commands.capacity.optimise.optimum import find_optimum, measure_optimality_gap
from gxsim.commands.capacity.optimise.safe_optimum import FailureCapacity
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING
from tests.support.builders import pdb
from tests.support.cases.capacity import QUOTA, RULES, constrained_deployment, write_apps

SHAPES = [
    "cpu=3,memory=8Gi,zone=a,volumes=1,name=small,count=2",
    "cpu=5,memory=8Gi,zone=b,volumes=2,name=large,count=1",
]


def nodes(count, cpu=4):
    return [f"cpu={cpu},memory=16Gi,count={count},name=n,price=0.1"]


def goals_of(answer):
    return {row["goal"]: row for row in answer.goals.rows()}


@pytest.fixture
def ignoring_failures(monkeypatch):
    """Let a plan use up the capacity for a node failure, so that two nodes suffice to show a move."""
    monkeypatch.setattr(FailureCapacity, "list_worse_failures", lambda *_: iter(()))


def all_placements(case):
    """The nodes of each workload's pods in every placement, whole or not, that the filters allow in some order."""
    first = unbind_movable_pods(case)
    pods, seen = first.pending_pods(), {}

    def search(state):
        framework = Framework(state, case.profile)
        for pod in {int(state.pod_owner[pod]): pod for pod in state.pending_pods()}.values():
            for node in framework.feasible(pod).nonzero()[0].tolist():
                places = {row: int(state.pod_node[row]) for row in pods} | {pod: node}
                if (key := tuple(sorted((int(state.pod_owner[row]), at) for row, at in places.items()))) not in seen:
                    Framework(after := state.copy(), case.profile).bind(pod, node)
                    seen[key] = after
                    search(after)

    search(first)
    return [*seen.values()]


def nodes_by_owner(state):
    pods = np.flatnonzero(state.pod_active & (state.pod_node != PENDING))
    counts = np.zeros((len(state.owners), len(state.nodes)), int)
    np.add.at(counts, (state.pod_owner[pods], state.pod_node[pods]), 1)
    return counts


@pytest.mark.slow
@pytest.mark.usefixtures("ignoring_failures")
@settings(max_examples=int(os.environ.get("GXSIM_SIZE_EXAMPLES", "15")))
@given(st.lists(st.tuples(st.integers(1, 2), st.integers(1, 3), st.sampled_from(RULES)), min_size=2, max_size=3))
def test_figures_and_fewest_moves_are_those_of_an_exhaustive_search(tmp_path_factory, workloads):
    objects = (constrained_deployment(name, *one) for name, one in zip("abc", workloads, strict=False))
    case = gxsim.load(write_apps(tmp_path_factory.mktemp("optimise"), *objects), SHAPES)
    present = gxsim.place(case).state
    now = nodes_by_owner(present)
    figures = {
        "nodes": lambda state: np.count_nonzero(nodes_by_owner(state).any(axis=0)),
        "pending": lambda state: len(state.pending_pods()),
        "load": lambda state: math.ceil((100 * state.requested / np.maximum(state.allocatable, 1))[:, :2].max()),
    }
    answer, placements = optimise(case), [present, *all_placements(case)]
    assert not answer.failure
    if len(answer.staying):  # on the clock, a pod that is ending still draws its successor to its own domain
        assert {"near", "together"} & {rule for _, _, rule in workloads}
        return
    for goal, row in goals_of(answer).items():
        keeps = np.greater_equal if goal == "pending" else np.equal
        states = [state for state in placements if keeps(nodes_by_owner(state).sum(axis=1), now.sum(axis=1)).all()]
        least = min(map(figures[goal], states))
        assert (row["now"], row["bound"], row["best"]) == (figures[goal](present), least, least), goal
        reaching = (state for state in states if figures[goal](state) <= row["reached"])
        moves = min(np.maximum(now - nodes_by_owner(state), 0).sum() for state in reaching)
        assert row["fewest_moves"] <= moves <= row["moves"], goal


@pytest.fixture
def asked(tmp_path):
    def ask(objects, shapes, *words):
        options = [part for shape in shapes for part in ("--node-shape", shape)]
        result = CliRunner().invoke(app, ["optimize", "-f", str(write_apps(tmp_path, *objects)), *options, *words])
        assert result.exit_code == 0, result.exception
        return " ".join(result.output.split())

    return ask


def test_a_node_is_emptied_by_the_fewest_moves(tmp_path):
    answer = optimise(write_apps(tmp_path, constrained_deployment("a", 8, 1)), node_shapes=nodes(4))
    goal = goals_of(answer)["nodes"]
    assert (goal["reached"], goal["bound"], goal["moves"], goal["fewest_moves"]) == (3, 2, 2, 2)
    assert (sum(answer.node_loads.columns["is_emptied"]), answer.worst_loss) == (1, None)


def test_a_pending_pod_gets_room_by_a_move_that_the_scheduler_would_not_make(tmp_path):
    answer = optimise(
        write_apps(tmp_path, constrained_deployment("a", 2, 1), constrained_deployment("b", 1, 4)), node_shapes=nodes(2)
    )
    pending = goals_of(answer)["pending"]
    assert (answer.goal, answer.are_steered) == ("pending", True)
    assert (pending["now"], pending["reached"], pending["bound"], pending["moves"]) == (1, 0, 0, 1)


def test_a_swap_between_full_nodes_is_the_best_placement_and_no_plan(tmp_path):
    objects = [constrained_deployment("a", 2, 5), constrained_deployment("b", 2, 4), constrained_deployment("c", 1, 2)]
    goal = goals_of(optimise(write_apps(tmp_path, *objects), node_shapes=nodes(2, cpu=10), goal="pending"))["pending"]
    assert (goal["now"], goal["reached"], goal["best"], goal["bound"]) == (1, 1, 0, 0)


@pytest.mark.usefixtures("ignoring_failures")
def test_a_single_pod_that_moves_is_an_outage_of_its_length(tmp_path):
    slow = [constrained_deployment(name, 1, 1) for name in "ab"]
    for one in slow:
        probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 40, "periodSeconds": 1}
        one["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = probe
    answer = optimise(write_apps(tmp_path, *slow), node_shapes=nodes(2))
    (move,), (outage,) = answer.planned_moves.rows(), answer.disrupted.rows()
    assert (outage["name"], outage["fewest_ready"]) == (move["workload"], 0)
    assert 40 <= outage["without_s"] <= move["without_s"] < 50


def test_pods_whose_budget_allows_no_eviction_stay(tmp_path):
    answer = optimise(
        write_apps(tmp_path, constrained_deployment("a", 3, 1), pdb("a", maxUnavailable=0)), node_shapes=nodes(3)
    )
    assert ["PDB a " in why for why in answer.staying.columns["why"]] == [True] * 3
    assert goals_of(answer)["nodes"]["bound"] == 3


@pytest.mark.slow
@pytest.mark.usefixtures("ignoring_failures")
def test_a_workload_whose_successor_fails_on_the_clock_stays_and_another_moves(tmp_path):
    objects = [constrained_deployment(name, 1, 1) for name in "ab"]
    objects[1]["metadata"]["namespace"] = "capped"
    quota = QUOTA | {"metadata": {"name": "q", "namespace": "capped"}, "spec": {"hard": {"pods": "0"}}}
    (tmp_path / "quota.json").write_text(json.dumps(quota))
    first = gxsim.cluster(write_apps(tmp_path, *objects), node_shapes=nodes(2)).apply(tmp_path / "quota.json")
    answer = first.optimise(goal="nodes").answer
    assert [pod.partition("/")[0] for pod in answer.staying.columns["pod"]] == ["capped"]
    assert set(answer.planned_moves.columns["workload"]) == {"default/a"}


@pytest.mark.slow
def test_greedy_moves_on_a_cluster_too_large_for_the_solver_keep_replicas_apart_and_end_near_the_bound(tmp_path):
    objects = [constrained_deployment(f"w{number}", 3, 1 + number % 2, "apart") for number in range(30)]
    case = gxsim.load(write_apps(tmp_path, *objects), nodes(24, cpu=8))
    layout = find_movable_pods(SimulationStart(case)).layout
    found = find_optimum(layout, "nodes")
    assert (found.is_exact, found.now, found.bound, found.plan.metric) == (False, 24, 17, 17)
    assert len(set(zip(layout.group.tolist(), found.plan.places.tolist(), strict=True))) == 90
    assert (layout.used(found.plan.places) <= layout.problem.free).all()


def test_a_bound_that_a_plan_passes_proves_nothing(tmp_path, monkeypatch):
    layout = find_movable_pods(
        SimulationStart(gxsim.load(write_apps(tmp_path, constrained_deployment("a", 4, 1)), nodes(4)))
    ).layout
    monkeypatch.setattr(
        "gxsim.commands.capacity.optimise.optimum._improve_by_packing",
        lambda found, *_: found._replace(bound=found.best + 1),
    )
    monkeypatch.setattr(
        "gxsim.commands.capacity.optimise.optimum._improve_exactly", lambda found, _: found._replace(bound=0)
    )
    monkeypatch.setattr("gxsim.commands.capacity.optimise.optimum._simple_bound", lambda *_: 0)
    found = find_optimum(layout, "nodes")
    assert (found.best, found.bound, found.is_exact) == (1, 0, False)


def test_the_distance_to_the_best_placement_counts_nodes_and_pending_pods(tmp_path):
    placed = gxsim.place(
        write_apps(tmp_path, constrained_deployment("a", 2, 1), constrained_deployment("b", 1, 4)), nodes(2)
    )
    assert measure_optimality_gap(placed) == {"nodes_above_best": 1, "pending_above_best": 1}


@pytest.mark.parametrize(
    ("objects", "goal", "said"), [([], "", "no pods"), ([constrained_deployment("a", 1, 1)], "node", "nodes")]
)
def test_bad_input_is_named(tmp_path, objects, goal, said):
    with pytest.raises(gxsim.ScenarioError, match=said):
        optimise(write_apps(tmp_path, *objects), goal=goal, node_shapes=nodes(1))


@pytest.mark.slow
def test_the_scheduler_places_every_pod_of_manifests_with_the_patches(asked, tmp_path):
    objects = [constrained_deployment("a", 2, 1, "zone a"), constrained_deployment("b", 1, 4)]
    shapes = [f"{shape},zone=a" for shape in nodes(2)]
    assert "0 Pending pods instead of 1" in asked(objects, shapes, "--patches", str(tmp_path / "patches.yaml"))
    for manifest, patch in zip(objects, yaml.safe_load_all((tmp_path / "patches.yaml").read_text()), strict=True):
        manifest["spec"]["template"]["spec"] |= patch["spec"]["template"]["spec"]
    assert gxsim.place(write_apps(tmp_path, *objects), shapes).waiting == 0


@pytest.mark.slow
@pytest.mark.usefixtures("ignoring_failures")
def test_patches_are_rolled_out_in_a_running_cluster(tmp_path):
    case = gxsim.load(write_apps(tmp_path, constrained_deployment("a", 4, 2)), nodes(3))
    running = gxsim.cluster(case).scale("a", 3).scale("a", 4)
    answer = running.optimise(patches=True).answer
    assert goals_of(answer)["nodes"]["reached"] == 2
    assert (answer.patches.rolled_out, answer.patches.figure) == (True, 2)


def in_snapshot(tmp_path, pods, *objects):
    """A snapshot of two nodes with *objects*; *pods* are each a workload, its node, and whether it is ready."""
    listed = [*objects]
    for number, (owner, node, is_ready) in enumerate(pods):
        metadata = {"name": f"{owner['metadata']['name']}-{number}", "uid": str(number)}
        if owner["kind"] == "ReplicaSet":
            reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "name": owner["metadata"]["name"], "uid": "o"}
            metadata["ownerReferences"] = [reference | {"controller": True}]
        template, ready = owner["spec"]["template"], [{"type": "Ready", "status": str(is_ready)}]
        pod = {"metadata": template["metadata"] | metadata, "spec": template["spec"] | {"nodeName": node}}
        listed.append({"apiVersion": "v1", "kind": "Pod", "status": {"phase": "Running", "conditions": ready}} | pod)
    return gxsim.load(write_apps(tmp_path, *listed), nodes(2))


def replica_set(*arguments):
    return constrained_deployment(*arguments) | {"kind": "ReplicaSet"}


def test_a_pod_that_one_which_stays_requires_beside_itself_stays_and_counts_in_the_load(tmp_path):
    needed, bare = replica_set("a", 1, 2), constrained_deployment("b", 1, 2, "near")
    answer = optimise(in_snapshot(tmp_path, [(needed, "n-0", True), (bare, "n-0", True)], needed))
    assert "default/b-1" in answer.staying.columns["why"][0]
    assert (goals_of(answer)["load"]["now"], goals_of(answer)["load"]["bound"]) == (100, 100)


@pytest.mark.usefixtures("ignoring_failures")
def test_a_budget_that_is_met_lets_a_pod_go_that_is_not_ready(tmp_path):
    own = replica_set("a", 2, 1)
    case = in_snapshot(tmp_path, [(own, "n-0", True), (own, "n-1", False)], own, pdb("a", minAvailable=1))
    assert optimise(case).planned_moves.columns["pod"] == ["default/a-1"]


@pytest.mark.usefixtures("ignoring_failures")
def test_a_pod_with_other_requests_than_its_template_moves_on_a_stated_assumption(tmp_path):
    own, resized = replica_set("a", 2, 3), replica_set("a", 2, 1)
    case = in_snapshot(tmp_path, [(resized, "n-0", True), (resized, "n-1", True)], own)
    assert "requests of default/a" in {note.subject for note in optimise(case).notes}


@pytest.mark.slow
@pytest.mark.usefixtures("ignoring_failures")
def test_patches_name_the_services_that_their_rollout_interrupts(tmp_path):
    own = constrained_deployment("a", 2, 1)
    own["spec"]["strategy"] = {"type": "Recreate"}
    spec = {"selector": {"app": "a"}, "ports": [{"port": 80}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}, "spec": spec}
    running = gxsim.cluster(write_apps(tmp_path, own, service), node_shapes=nodes(2)).scale("a", 3)
    assert [name for name, _ in running.optimise(patches=True).answer.patches.gaps_s] == ["default/a"]
