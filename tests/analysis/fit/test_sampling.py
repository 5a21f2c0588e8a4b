"""Which failures a capacity check tries."""

import pytest

import gxsim
from gxsim.analysis.fit import sampling
from gxsim.analysis.fit.checker import find_shortage
from gxsim.analysis.fit.sampling import MAX_NODE_SETS, FailureTolerance, choose_node_sets
from tests.support import builders
from tests.support.builders import HOSTNAME, Object, deployment, node, running
from tests.support.gpus import gpu_node

POOLS = [[0, 1], [2, 3]]


@pytest.fixture(scope="module")
def state():
    """Four nodes in two zones. Node d is the largest, but a and c are the fullest of their pools."""
    sizes = {"a": ("4", "west"), "b": ("8", "west"), "c": ("16", "east"), "d": ("64", "east")}
    nodes = [node(name, cpu=cpu, memory=f"{cpu}Gi", pods=f"{cpu}0", zone=zone) for name, (cpu, zone) in sizes.items()]
    pods = running(deployment("shop/web", 2, cpu="3", memory="1Gi"), on=["a", "c"])
    return gxsim.place([*builders.snapshot(*nodes), *pods]).state


def name_failures(state, failures) -> list[str]:
    return [zone or "".join(state.nodes[row].name for row in nodes) for nodes, zone in failures]


@pytest.mark.parametrize(
    ("survive", "limit", "expected"),
    [
        (FailureTolerance(), 64, []),
        (FailureTolerance(nodes=1), 4, ["a", "b", "c", "d"]),
        (FailureTolerance(nodes=1), 3, ["d", "c", "b"]),
        (FailureTolerance(nodes=2), 2, ["dc", "db"]),
        (FailureTolerance(nodes=4), 64, ["abcd"]),
        (FailureTolerance(zone=True), 1, ["east", "west"]),
        (FailureTolerance(nodes=1, zone=True), 1, ["east", "west", "d"]),
    ],
)
def test_a_limit_keeps_every_zone_and_the_costliest_nodes(state, survive, limit, expected):
    assert name_failures(state, sampling.enumerate_failures(state, survive, limit)) == expected


@pytest.mark.parametrize(
    ("max_work", "survive", "expected"),
    [
        (8, FailureTolerance(nodes=1), {"a", "b", "c", "d"}),
        (7, FailureTolerance(nodes=1), {"a", "c"}),
        (7, FailureTolerance(nodes=1, zone=True), {"east", "west", "a", "c"}),
        (0, FailureTolerance(zone=True), {"east", "west"}),
    ],
)
def test_a_search_in_a_large_cluster_tries_the_worst_node_of_each_pool(state, monkeypatch, max_work, survive, expected):
    monkeypatch.setattr(sampling, "MAX_EXHAUSTIVE_WORK", max_work)
    assert set(name_failures(state, sampling.sample_failures(state, survive, POOLS))) == expected


@pytest.mark.parametrize(("size", "expected"), [(0, []), (1, ["a", "c"]), (2, ["ab", "cd"])])
def test_the_fullest_nodes_of_each_pool_fail(state, size, expected):
    assert name_failures(state, sampling.list_pool_failures(state, [*POOLS, []], size)) == expected


@pytest.mark.parametrize(("pod_copies", "count"), [(0, 2), (6, 3), (100, 4)])
def test_the_pods_to_copy_limit_the_failures_down_to_a_minimum(state, monkeypatch, pod_copies, count):
    monkeypatch.setattr(sampling, "MIN_FAILURES", 2)
    monkeypatch.setattr(sampling, "MAX_POD_COPIES", pod_copies)
    assert len(sampling.choose_copied_failures(state, 1)) == count


@pytest.mark.parametrize(
    ("small", "chosen"),
    [
        (gpu_node("small"), ["n4", "n3", "n2", "small"]),
        (node("small", cpu="2", taints=[{"key": "db", "effect": "NoSchedule"}]), ["n4", "n3", "n2", "small"]),
        (node("small", cpu="2", memory="1Gi"), ["n4", "n3", "n2", "n1"]),
    ],
    ids=["GPUs", "taint", "alike"],
)
def test_a_sample_of_node_failures_includes_each_kind_of_node(small: Object, chosen: list[str]) -> None:
    large = [
        node(f"n{number}", cpu=str(32 + number), memory=f"{64 + number}Gi", pods=str(250 + number))
        for number in range(5)
    ]
    state = gxsim.place([small, *large]).state
    assert [state.nodes[row].name for (row,) in choose_node_sets(state, 1, limit=4)] == chosen


def require_pool(pool: str) -> Object:
    term = {"matchExpressions": [{"key": "pool", "operator": "In", "values": [pool]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return {"affinity": {"nodeAffinity": required}}


def build_labelled_pool(pod_spec: Object, kind: str = "Deployment") -> list[Object]:
    """Five large nodes and a pool of two small ones. The smallest has a pod that does not fit on the other."""
    nodes = [
        node(f"n{number}", cpu=str(32 + number), memory=f"{64 + number}Gi", pods=str(250 + number), labels={"os": "a"})
        for number in range(5)
    ]
    nodes.append(node("small", cpu="2", memory="4Gi", labels={"pool": "db", "os": "a"}))
    nodes.append(node("other", cpu="1", memory="16Gi", labels={"pool": "db", "os": "a"}))
    containers = [{"name": "db", "image": "db:1", "resources": {"requests": {"cpu": "1500m"}}}]
    db = builders.workload(kind, "shop/db", containers=containers, pod_spec=pod_spec)
    return [*builders.snapshot(*nodes), *running(db, on=["small"])]


@pytest.mark.parametrize(
    ("pod_spec", "kind", "is_sampled"),
    [
        ({"nodeSelector": {"pool": "db"}}, "Deployment", True),
        (require_pool("db"), "Deployment", True),
        ({}, "Deployment", False),
        ({"nodeSelector": {"os": "a"}}, "Deployment", False),
        ({"nodeSelector": {HOSTNAME: "small"}}, "Deployment", False),
        ({"nodeSelector": {"pool": "db"}}, "DaemonSet", False),
    ],
    ids=["nodeSelector", "affinity", "unselected", "label of all nodes", "pinned", "DaemonSet"],
)
def test_a_sample_of_node_failures_includes_each_pool_that_pods_select(
    pod_spec: Object, kind: str, is_sampled: bool
) -> None:
    state = gxsim.place(build_labelled_pool(pod_spec, kind)).state
    chosen = [state.nodes[row].name for (row,) in choose_node_sets(state, 1, limit=4)]
    assert chosen == ["n4", "n3", "n2", "small" if is_sampled else "n1"]


def test_a_large_cluster_lacks_capacity_if_only_a_labelled_pool_does() -> None:
    others = [node(f"m{number}", cpu="32", memory="64Gi") for number in range(MAX_NODE_SETS)]
    placed = gxsim.place([*build_labelled_pool({"nodeSelector": {"pool": "db"}}), *builders.snapshot(*others)])
    shortage = find_shortage(placed.state, placed.case.profile, FailureTolerance(nodes=1), ())
    assert shortage is not None
    assert (shortage.lost, shortage.workload) == ("small", "shop/db")
