"""The rescheduling and eviction shortcuts agree with the simulation."""

from collections import Counter
from collections.abc import Iterable
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.base.state.pdb_eviction import eviction_blocker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, rescheduling_blocker
from gxsim.analysis.fit.engines.precheck import ReschedulePrecheck
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.commands.failures.availability.capacity_conflicts import CapacityConflicts
from gxsim.commands.failures.availability.rates import resolve_rates
from gxsim.commands.failures.availability.structure import build_fault_tree
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders
from tests.support.builders import HOSTNAME, ZONE, Object, anti_affinity, deployment, node, running
from tests.support.random_clusters import UNREACHABLE, random_cluster

SEEDS = range(20)
NODES = [node("a", zone="east"), node("b", zone="east"), node("c", zone="west")]


def simulate(start: SimulationStart, name: str, disruption: NodeDisruption) -> CompletedRun:
    fault = node_stop_fault([name], BEGIN_S, None)
    if disruption is NodeDisruption.DRAIN:
        fault = Fault(kind="NodeChaos", action="node-drain", selector=FaultSelector(nodes=(name,)), at_s=BEGIN_S)
    return next(simulate_failures(start, (), [RunSpec(faults=(fault,), horizon_s=900)], ["pods"]))


def pods_elsewhere(state: ClusterState, row: int) -> list[int]:
    return pods_on_nodes(state, set(range(len(state.nodes))) - {row})


def count_workloads(state: ClusterState, pods: Iterable[int]) -> Counter[str]:
    return Counter(pod_workload_key(state, pod) for pod in pods)


def load(folder: Path, *objects: Object) -> SimulationStart:
    return SimulationStart(gxsim.load(builders.write_list(folder / "cluster.json", builders.snapshot(*objects))))


@pytest.mark.slow
@pytest.mark.parametrize("disruption", [NodeDisruption.FAILURE, NodeDisruption.DRAIN])
@pytest.mark.parametrize("seed", SEEDS)
def test_rescheduling_matches_simulation(tmp_path: Path, seed: int, disruption: NodeDisruption) -> None:
    cluster = random_cluster(seed)
    if disruption is NodeDisruption.DRAIN:  # so that every drain completes
        cluster.objects = [obj for obj in cluster.objects if obj["kind"] != "PodDisruptionBudget"]
    start = SimulationStart(gxsim.load(cluster.write(tmp_path)))
    state = start.state
    for name in cluster.workers:
        row = state.node_index[name]
        run = simulate(start, name, disruption)
        predicted = simulate_rescheduling(state, [row], disruption=disruption)
        actual = count_workloads(run.state, pods_elsewhere(run.state, row))
        expected = count_workloads(predicted.state, pods_elsewhere(predicted.state, row))
        # Pods of equal size and priority race for the last slots, so the winners may differ.
        assert actual.total() == expected.total(), name
        assert predicted.pending or actual == expected, name

        fates = {fate["pod"]: fate for fate in run.tables["pods"].rows()}
        all_fit = disruption is NodeDisruption.FAILURE and ReschedulePrecheck(state, start.case.profile).all_pods_fit(
            (row,)
        )
        for pod in pods_on_nodes(state, [row]):
            outcome = fates[state.pod_names[pod]]["outcome"]
            if rescheduling_blocker(state, pod, [row], disruption):
                assert outcome != "moved"
            else:
                assert outcome in (["moved"] if all_fit else ["moved", "Pending"])


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_eviction_blocker_matches_drain(tmp_path: Path, seed: int) -> None:
    cluster = random_cluster(seed)
    start = SimulationStart(gxsim.load(cluster.write(tmp_path)))
    state = start.state
    for name in cluster.workers:
        pods = pods_on_nodes(state, [state.node_index[name]])
        after = simulate(start, name, NodeDisruption.DRAIN).state
        # One eviction can exhaust the PDB for the other replicas, so compare workloads.
        evicted = {pod_workload_key(state, pod) for pod in pods if after.pod_deleted_s[pod] < BEGIN_S + 1}
        assert evicted == {pod_workload_key(state, pod) for pod in pods if not eviction_blocker(state, pod)}


def test_overlapping_pdbs_block_eviction(tmp_path: Path) -> None:
    pdbs = [builders.pdb(name, {"app": "web"}, maxUnavailable=1) for name in ("first", "second")]
    state = load(tmp_path, *NODES, *running(deployment("web"), on="ab"), *pdbs).state
    assert eviction_blocker(state, 0).code is ReasonCode.MULTIPLE_PDBS


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "code", "blocked"),
    [
        ([builders.pod("web", "a")], ReasonCode.BARE_POD, set(NodeDisruption)),
        (running(builders.daemon_set("web"), on="abc"), ReasonCode.DAEMON_SET_POD, set(NodeDisruption)),
        (running(deployment("web", pod_spec={"nodeName": "a"}), on="a"), ReasonCode.NODE_NAME, set(NodeDisruption)),
        (running(builders.stateful_set("web"), on="a"), ReasonCode.STUCK_TERMINATING, {NodeDisruption.FAILURE}),
        (
            running(deployment("web", pod_spec={"tolerations": [UNREACHABLE]}), on="a"),
            ReasonCode.TOLERATES_FAILURE,
            {NodeDisruption.FAILURE, NodeDisruption.FAILOVER},
        ),
    ],
)
def test_blocker_depends_on_disruption(
    tmp_path: Path, objects: list[Object], code: ReasonCode, blocked: set[NodeDisruption]
) -> None:
    start = load(tmp_path, *NODES, *objects)
    (pod,) = pods_on_nodes(start.state, [0])
    blockers = {disruption: rescheduling_blocker(start.state, pod, [0], disruption) for disruption in NodeDisruption}
    assert {disruption: reason.code for disruption, reason in blockers.items() if reason} == dict.fromkeys(
        blocked, code
    )
    assert "moved" not in simulate(start, "a", NodeDisruption.FAILURE).tables["pods"].columns["outcome"]


@pytest.mark.parametrize(
    ("topology", "disruption", "pending"),
    [(ZONE, NodeDisruption.FAILURE, 1), (ZONE, NodeDisruption.DRAIN, 0), (HOSTNAME, NodeDisruption.FAILURE, 0)],
)
def test_terminating_pod_keeps_replacement_out_of_its_zone(
    tmp_path: Path, topology: str, disruption: NodeDisruption, pending: int
) -> None:
    web = deployment("web", pod_spec={"affinity": anti_affinity("web", topology)})
    start = load(tmp_path, *NODES, *running(web, on="ac"))
    predicted = simulate_rescheduling(start.state, [0], disruption=disruption).pending
    assert len(predicted) == len(simulate(start, "a", disruption).state.pending_pods()) == pending
    assert all(Constraint.POD_ANTI_AFFINITY in decision.fit_error.constraints for decision in predicted)


def test_shorter_toleration_takes_the_last_slot(tmp_path: Path) -> None:
    objects = [node("a"), node("b", cpu="1")]
    for name, seconds in (("late", 300), ("soon", 30)):
        pod_spec = {"tolerations": [UNREACHABLE | {"tolerationSeconds": seconds}]}
        objects += running(deployment(name, cpu="1", pod_spec=pod_spec), on="a")
    start = load(tmp_path, *objects)
    for state in (simulate_rescheduling(start.state, [0]).state, simulate(start, "a", NodeDisruption.FAILURE).state):
        assert count_workloads(state, state.pending_pods()) == {"default/late": 1}


@pytest.mark.slow
def test_precheck_of_availability_skips_only_harmless_failures(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    precheck, skipped = CapacityConflicts._has_ample_capacity, []

    def record(self: CapacityConflicts, *failures: tuple[int, ...], **options: bool) -> bool:
        if all_fit := precheck(self, *failures, **options):
            skipped.append(
                (self._state, set().union(*failures), {pod for nodes in failures for pod in self._displaced[nodes]})
            )
        return all_fit

    monkeypatch.setattr(CapacityConflicts, "_has_ample_capacity", record)
    for seed in range(6):
        case = gxsim.load(random_cluster(seed).write(tmp_path))
        build_fault_tree(case, resolve_rates(case))
    assert any(pods for _, _, pods in skipped)
    for state, nodes, pods in skipped:
        assert not simulate_rescheduling(state, nodes, disruption=NodeDisruption.FAILURE, moving=sorted(pods)).pending
