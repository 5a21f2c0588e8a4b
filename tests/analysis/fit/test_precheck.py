"""A node failure that passes the precheck leaves no pod Pending in the simulation."""

import dataclasses

import numpy as np
import pytest
from hypothesis import given, settings

from gxsim.analysis.fit.engines.precheck import ReschedulePrecheck
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.kube.scheduler import DEFAULT_PROFILE
from gxsim.kube.state import CPU, MEMORY
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.node import Node
from tests.support.model_builders import HOSTNAME, ZONE, apart, clusters, deployment, node, running, spread, template


def outcome(others: list[Node], workloads: list[Workload]) -> tuple[bool, int]:
    """Whether the *others* suffice for the node that has all *workloads*, and the pods that its loss leaves Pending."""
    cordoned = [dataclasses.replace(other, unschedulable=True) for other in others]
    state = running(Cluster(nodes=(node("lost"), *cordoned), workloads=tuple(workloads)))
    for row in range(1, len(state.nodes)):
        state.uncordon(row)
    return ReschedulePrecheck(state, DEFAULT_PROFILE).all_pods_fit((0,)), len(
        simulate_rescheduling(state, (0,)).pending
    )


@pytest.mark.slow
@settings(max_examples=60)
@given(clusters())
def test_no_pod_stays_pending_where_the_room_suffices(cluster: Cluster) -> None:
    state = running(cluster)
    room = ReschedulePrecheck(state, DEFAULT_PROFILE)
    assert not any(
        simulate_rescheduling(state, lost).pending
        for lost in (*choose_node_sets(state, 1), *choose_node_sets(state, 2))
        if room.all_pods_fit(lost)
    )


@pytest.mark.parametrize(("others", "expected"), [("ab", (False, 1)), ("abc", (True, 0))])
def test_it_takes_as_many_nodes_as_pods_leave(others: str, expected: tuple[bool, int]) -> None:
    web = deployment("web", 3, template("web", 1000, 64))
    assert outcome([node(name, 1000) for name in others], [web]) == expected


def test_pods_that_keep_off_each_others_hosts_are_covered() -> None:
    web = deployment("web", 1, template("web", 100, 64, pod_anti_affinity=apart("web")))
    assert outcome([node("a")], [web]) == (True, 0)


def test_a_pod_that_needs_a_lost_neighbour_is_not_covered() -> None:
    cache = deployment("cache", 1, template("cache", 100, 64, node_name="lost"))
    web = deployment("web", 1, template("web", 100, 64, pod_affinity=apart("cache", ZONE)))
    assert not outcome([node("a")], [cache, web])[0]


@pytest.mark.parametrize(
    "rules", [{"pod_anti_affinity": apart("db", ZONE)}, {"topology_spread_constraints": spread("web", HOSTNAME)}]
)
def test_pods_that_change_what_fits_on_other_nodes_are_not_covered(rules: dict[str, object]) -> None:
    web = deployment("web", 1, template("web", 100, 64, **rules))
    assert not outcome([node("a"), node("b")], [web])[0]


@pytest.mark.parametrize(("cpus", "is_covered"), [((5000,), True), ((3000, 2500), True), ((2500, 2500), False)])
def test_a_roomy_node_takes_several_pods_to_block(cpus: tuple[int, ...], is_covered: bool) -> None:
    """Two small pods can leave neither of two 2500m nodes with room for the large one."""
    workloads = [
        deployment("small", 2, template("small", 600, 64)),
        deployment("large", 1, template("large", 2000, 64)),
    ]
    assert outcome([node(f"n{row}", cpu) for row, cpu in enumerate(cpus)], workloads)[0] == is_covered


def test_a_pod_that_repels_another_blocks_its_node_however_roomy() -> None:
    for repelled, is_covered in (("cache", False), ("other", True)):
        db = deployment("db", 1, template("db", 100, 64, pod_anti_affinity=apart(repelled)))
        cache = deployment("cache", 1, template("cache", 100, 64))
        state = running(Cluster(nodes=(node("a", 1000), node("b", 2000)), workloads=(db, cache)))
        for pod in (0, 1):
            state.unbind(pod)
        precheck = ReschedulePrecheck(state, DEFAULT_PROFILE)
        assert precheck.fit_in_any_order([0, 1], np.array([False, True])) == is_covered


def fits_in_any_order(host: Node, *workloads: Workload, requested: tuple[int, int] = (0, 0)) -> bool:
    """Whether the pods of *workloads* surely fit on *host*, of which others take the *requested* CPU and memory."""
    state = running(Cluster(nodes=(node("lost"), host), workloads=workloads))
    pods = state.bound_pods().tolist()
    for pod in pods:
        state.unbind(pod)
    taken = state.requested.copy()
    taken[1, [CPU, MEMORY]] = requested
    return ReschedulePrecheck(state, DEFAULT_PROFILE).fit_in_any_order(pods, np.array([False, True]), taken)


@pytest.mark.parametrize(("cpu_milli", "is_covered"), [(500, True), (501, False)])
def test_a_pod_needs_each_of_its_resources_beside_those_that_others_may_take(cpu_milli: int, is_covered: bool) -> None:
    web = deployment("web", 1, template("web", 500, 64))
    assert fits_in_any_order(node("a", 1000), web, requested=(cpu_milli, 0)) == is_covered
