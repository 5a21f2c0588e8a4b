"""Updating only the affected PDBs gives the same statuses as recomputing all."""

from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.controllers.disruption.pdb import CurrentPDBs, desired_healthy, pdbs_with_current_status
from gxsim.util.rng import Streams
from tests.support.builders import write_list
from tests.support.small_runs import Object, app, node, stop, write


def pdb(name: str, **spec: object) -> Object:
    spec["selector"] = {"matchLabels": {"app": name}}
    return {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}, "spec": spec}


def test_the_statuses_follow_failed_pods_and_scaled_workloads(tmp_path):
    objects = [*map(node, "abc"), *app("web", 6), *app("db", 3, kind="StatefulSet")]
    objects += [pdb("web", minAvailable="50%"), pdb("db", minAvailable=2)]
    scale = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["web"]}, "at": "10m"}
    faults = [stop("1m", "7m", nodes=["a"]), scale | {"parameters": {"replicas": 8}}]
    start = SimulationStart(resolve_case(write(tmp_path, objects, faults, "15m")))
    state, seen = start.state.copy(), set()
    simulation, current = create_simulation(start, state, Streams(1), start.case.scenario.faults), CurrentPDBs(state)

    def compare(_) -> None:
        assert current() == pdbs_with_current_status(state)
        seen.add(tuple(status.disruptions_allowed for status in current()))

    for time_s in range(0, 900, 10):
        simulation.at(time_s, compare)
    simulation.run(900)
    assert {(1, 3), (0, 1), (1, 4)} <= seen  # of db and web


def test_percentages_round_up(tmp_path):
    objects = [
        node("a"),
        *app("web", 3),
        *app("api", 3),
        pdb("web", minAvailable="50%"),
        pdb("api", maxUnavailable="50%"),
    ]
    pdbs = resolve_case(write_list(tmp_path / "cluster.json", objects)).cluster.disruption_budgets
    assert {budget.name: desired_healthy(budget, 3) for budget in pdbs} == {"web": 2, "api": 1}
