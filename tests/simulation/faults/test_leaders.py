"""Faults that select the Raft leader of a consensus group."""

import pytest

import gxsim
from gxsim.errors import ScenarioError

GROUPS = [
    {"name": "store", "namespace": "default", "podSelector": {"app": "store"}, "rejoinsEmpty": True},
    {"name": "hosts", "nodes": ["a", "b", "c"]},
    {"name": "stretched", "nodes": ["a", "b"], "outside": 1},
]


def build_case(*faults, seed=1):
    nodes = [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": name},
            "status": {"allocatable": {"cpu": cpu, "memory": "8Gi", "pods": "10"}},
        }
        for name, cpu in (("a", "2"), ("b", "3"), ("c", "4"))
    ]
    container = {"name": "store", "image": "store", "resources": {"requests": {"cpu": "1500m"}}}
    template = {"metadata": {"labels": {"app": "store"}}, "spec": {"containers": [container]}}
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "store"}}, "template": template}
    store = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "store"}, "spec": spec}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": {"consensusGroups": GROUPS}}
    scenario = {"horizon": "10m", "seed": seed, "faults": list(faults)}
    return gxsim.cluster(
        *nodes, store, model, {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": scenario}
    ).case


def on_leader(kind, action, group="store", **fields):
    return {"kind": kind, "action": action, "selector": {"leaderOf": group}, "at": "1m", **fields}


def find_hits(result):
    return [(event.time_s, event.targets) for event in result.timeline.fault_events if event.begins]


def leader_before(result, group, time_s):
    terms = (term for term in result.tables["leaders"].rows() if term["group"] == group)
    return next(term["leader"] for term in terms if term["from_s"] < time_s <= term["to_s"])


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize(
    ("kind", "action", "group", "prefix"),
    [
        ("PodChaos", "pod-failure", "store", "default/"),
        ("NetworkChaos", "partition", "store", "default/"),
        ("NodeChaos", "node-stop", "hosts", ""),
    ],
)
def test_each_occurrence_hits_the_leader_of_that_moment(kind, action, group, prefix, seed):
    result = gxsim.simulate(build_case(on_leader(kind, action, group, duration="30s", schedule="3m"), seed=seed))
    hits = find_hits(result)
    assert hits == [(time_s, (prefix + leader_before(result, group, time_s),)) for time_s in (60, 240, 420)]
    assert hits[0][1] != hits[1][1]


def test_a_node_fault_hits_the_node_of_the_leading_pod():
    result = gxsim.simulate(build_case(on_leader("NodeChaos", "node-stop", duration="1m")))
    pod = result.state.pod_names.index(leader_before(result, "store", 60))
    assert find_hits(result) == [(60, (result.timeline.node_names[result.timeline.at("pod_node", 0)[pod]],))]


@pytest.mark.slow
def test_a_fault_waits_for_an_election_but_not_for_a_quorum():
    faults = [on_leader("NodeChaos", "node-stop", "hosts", at=at) for at in ("60s", "60.1s", "2m")]
    first, second, third = find_hits(gxsim.simulate(build_case(*faults)))
    assert second[0] == pytest.approx(65.1)
    assert len({*first[1], *second[1]}) == 2
    assert third == (180, ())


@pytest.mark.parametrize(
    ("fault", "problem"),
    [
        (on_leader("PodChaos", "pod-kill", "stor"), "did you mean 'store'"),
        (on_leader("PodChaos", "pod-kill", "hosts"), "nodes, not pods"),
        (on_leader("NodeChaos", "node-stop", "stretched"), "outside the cluster"),
        (on_leader("Operation", "rollout-undo"), "targets workloads"),
        (on_leader("NetworkChaos", "partition", target={"leaderOf": "hosts"}), "only valid in selector"),
    ],
)
def test_a_leader_that_cannot_be_hit_is_rejected(fault, problem):
    with pytest.raises(ScenarioError, match=problem):
        gxsim.simulate(build_case(fault))


@pytest.mark.parametrize(("group", "kind"), [("store", "Pod"), ("hosts", "Node")])
def test_lose_fails_the_first_leader(group, kind):
    case = build_case()
    (target,) = gxsim.lose(case, f"leader/{group}", advise=False).targets
    assert (target.kind, target.name) == (kind, leader_before(gxsim.simulate(case), group, 1))
