"""Scale-down and consolidation give the results of the autoscalers' own tests. Each test or case names its original.

The originals are in cluster-autoscaler 1.36 (core/scaledown/eligibility, simulator/drain_test.go) and in Karpenter's
pkg/controllers/disruption/consolidation_test.go.
"""

from datetime import datetime

import pytest

from gxsim.analysis.fit.placement.scale_down import predict_remaining_nodes, predict_scale_down
from gxsim.kube.node_pools.consolidation import DO_NOT_DISRUPT
from gxsim.kube.node_pools.disruption import KeepCause
from gxsim.kube.node_pools.group_scale_down import DAEMON_SET_POD, SAFE_TO_EVICT, SCALE_DOWN_DISABLED
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.node_pool import NodeBudget
from tests.support.builders import CREATED, daemon_set, deployment, node, owner_reference, pdb, pod, running, workload
from tests.support.fake_cloud import (
    TYPE,
    group_node,
    instance_type,
    karpenter_node,
    karpenter_pool,
    load_placed,
    node_group,
)

CREATED_UNIX_S = datetime.fromisoformat(CREATED).timestamp()
SPARE = node("spare", cpu="64")


def app(key="app", on=("a",), annotations=None, kind="Deployment", **options):
    """Build a running workload with a pod on each node in *on*."""
    manifest = workload(kind, key, **options)
    manifest["spec"]["template"]["metadata"]["annotations"] = annotations or {}
    if kind == "Job":
        manifest["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    return running(manifest, on)


def outcomes(placed):
    """Return the causes that keep each autoscaled node, or else its action with the type that replaces it."""
    result, scale_down = {}, predict_scale_down(placed)
    assert [node.name for node in predict_remaining_nodes(placed)] == [node.name for node in scale_down.nodes]
    for decision in (decision for decision in scale_down.decisions if decision.pool):
        replacement = f" by {decision.replacement.node.labels[TYPE]}" if decision.replacement else ""
        causes = {blocker.cause for blocker in decision.blockers}
        result[placed.state.nodes[decision.node].name] = causes or f"{decision.action}{replacement}"
    return result


# ---- cluster-autoscaler

AGENT = running(daemon_set("agent", cpu="500m", pod_spec={"nodeSelector": {"example.com/nodegroup": "group"}}), ["a"])
IGNORING = {"ignore_daemonsets_utilization": True}
ELIGIBILITY = {  # options of the node, other objects, flags, expected cause
    "regular node stays": ({}, [], {}, None),
    "recently deleted node is filtered out": (
        *({"taints": [{"key": "ToBeDeletedByClusterAutoscaler", "value": "1", "effect": "NoSchedule"}]}, [], {}),
        KeepCause.BEING_DELETED,
    ),
    "marked no scale down is filtered out": (
        *({"metadata": {"annotations": {SCALE_DOWN_DISABLED: "true"}}}, [], {}),
        KeepCause.NODE_ANNOTATION,
    ),
    "highly utilized node is filtered out": ({}, app(cpu="600m"), {}, KeepCause.UTILISATION),
    "underutilized node stays": ({}, app(cpu="100m"), {}, None),
    "unready node stays": ({"ready": False}, [], {}, None),
    "high utilization daemonsets node stays": ({}, [*app(cpu="100m"), *AGENT], IGNORING, None),
    "high utilization daemonsets node is filtered out": ({}, [*app(cpu="100m"), *AGENT], {}, KeepCause.UTILISATION),
    "only daemonsets pods on this node (threshold=0)": (
        {},
        AGENT,
        {**IGNORING, "scale_down_utilization_threshold": 0},
        None,
    ),
}


@pytest.mark.parametrize("name", ELIGIBILITY)
def test_eligibility(tmp_path, name):
    """TestFilterOutUnremovable, where a node that "stays" remains a candidate for removal"""
    options, objects, flags, cause = ELIGIBILITY[name]
    objects = [SPARE, group_node("a", "group", **options), *objects]
    placed = load_placed(tmp_path, objects, node_group("group", 1000, 1000, **flags))
    assert outcomes(placed) == {"a": {cause} if cause else "remove"}


def bare(key="bare", owner=None, **annotations):
    return [pod(key, "a", owner=owner, metadata={"annotations": annotations})]


SAFE = {SAFE_TO_EVICT: "true"}
SCRATCH = {"volumes": [{"name": name, "emptyDir": {}} for name in ("one", "two")]}
SYSTEM = app("kube-system/dns")
DRAINS = {  # objects, minutes since the pods were created, expected cause
    "Unreplicated pod": (bare(), 0, KeepCause.NOT_REPLICATED),
    "Replicated pod": (app(), 0, None),
    "Manifest pod": (
        bare("kube-system/etcd", owner_reference("Node", "a"), **{"kubernetes.io/config.mirror": "x"}),
        0,
        None,
    ),
    "DaemonSet pod": ([*app(), *AGENT], 0, None),
    "DS-managed pod by a custom Daemonset": (
        bare("x", owner_reference("Agent", "x"), **{DAEMON_SET_POD: "true"}),
        0,
        None,
    ),
    "Job-managed pod": (app(kind="Job"), 0, None),
    "SS-managed pod": (app(kind="StatefulSet"), 0, None),
    "Kube-system no pdb system pods blocking": (SYSTEM, 59, KeepCause.SYSTEM_POD),
    "Kube-system no pdb system pods allowing": (SYSTEM, 61, None),
    "Local storage": (app(pod_spec=SCRATCH), 0, KeepCause.LOCAL_STORAGE),
    "Non-local storage": (app(pod_spec={"volumes": [{"name": "code", "gitRepo": {"repository": "code"}}]}), 0, None),
    "Pdb blocking": ([*app(), pdb("app", minAvailable=1)], 0, KeepCause.PDB),
    "Pdb allowing": ([*app(on=("a", "spare")), pdb("app", minAvailable=1)], 0, None),
    "pod with EmptyDir and SafeToEvictLocalVolumesKey annotation with matching values": (
        *(app(pod_spec=SCRATCH, annotations={f"{SAFE_TO_EVICT}-local-volumes": "one,two"}), 0),
        None,
    ),
    "failed pod": ([pod("failed", "a", phase="Failed", restartPolicy="Never")], 0, None),
    "pod with PodSafeToEvict annotation": (bare(**SAFE), 0, None),
    "kube-system pod with PodSafeToEvict annotation": (bare("kube-system/bare", **SAFE), 0, None),
    "pod with EmptyDir and PodSafeToEvict annotation": (app(pod_spec=SCRATCH, annotations=SAFE), 0, None),
    "kube-system PDB with matching kube-system pod": ([*SYSTEM, pdb("kube-system/dns", maxUnavailable=1)], 0, None),
    "kube-system PDB with non-matching kube-system pod": (
        *([*SYSTEM, pdb("kube-system/other", maxUnavailable=1)], 0),
        KeepCause.SYSTEM_POD,
    ),
    "default namespace PDB with matching labels kube-system pod": (
        *([*SYSTEM, pdb("default/dns", maxUnavailable=1)], 0),
        KeepCause.SYSTEM_POD,
    ),
    "pod with safe-to-evict=on-completion annotation": (
        *(bare(**{SAFE_TO_EVICT: "on-completion"}), 0),
        KeepCause.RUNS_TO_COMPLETION,
    ),
}


@pytest.mark.parametrize("name", DRAINS)
def test_pods_to_move(tmp_path, name):
    """TestGetPodsToMove"""
    objects, minutes, cause = DRAINS[name]
    objects = [SPARE, group_node("a", "group"), *objects]
    placed = load_placed(tmp_path, objects, node_group("group", 1000, 1000), taken_unix_s=CREATED_UNIX_S + 60 * minutes)
    assert outcomes(placed) == {"a": {cause} if cause else "remove"}


# ---- Karpenter

CHEAP, DEAR = instance_type("cheap", price=0.1), instance_type("dear", price=2.0)
PROTECTED = {DO_NOT_DISRUPT: "true"}
LAST_NODE = {KeepCause.NO_CHEAPER_NODE}
FORCING = {"termination_grace_period_s": 300.0}


def started(objects):
    for obj in (obj for obj in objects if obj["kind"] == "Pod"):
        obj["status"]["startTime"] = CREATED
    return objects


PAIR = app("pair", ("a", "a"))
BRIEFLY = started(app(on=("b",), annotations={DO_NOT_DISRUPT: "2m"}))
DELETIONS = {  # objects beside two pods on node a, minutes since they started, disruption settings, expected a and b
    "can delete nodes": (app(on=("b",)), 0, {}, LAST_NODE, "remove"),
    "can delete nodes, considers PDB": (
        [*app(on=("b",)), pdb("app", maxUnavailable=0)],
        0,
        {},
        "remove",
        {KeepCause.PDB},
    ),
    "can delete nodes, considers karpenter.sh/do-not-disrupt set to true on pods": (
        *(app(on=("b",), annotations=PROTECTED), 0, {}),
        *("remove", {KeepCause.DO_NOT_DISRUPT}),
    ),
    "does not consolidate nodes with do-not-disrupt on pods when the TerminationGracePeriod is not nil": (
        *(app(on=("b",), annotations=PROTECTED), 0, FORCING),
        *("remove", {KeepCause.DO_NOT_DISRUPT}),
    ),
    "does not consolidate nodes with blocking PDBs when the TerminationGracePeriod is not nil": (
        *([*app(on=("b",)), pdb("app", maxUnavailable=0)], 0, FORCING),
        *("remove", {KeepCause.PDB}),
    ),
    "does not consolidate nodes with a duration-based do-not-disrupt annotation that is still active": (
        *(BRIEFLY, 1, {}),
        *("remove", {KeepCause.DO_NOT_DISRUPT}),
    ),
    "can consolidate nodes after duration-based do-not-disrupt annotation expires": (
        BRIEFLY,
        3,
        {},
        LAST_NODE,
        "remove",
    ),
    "can delete nodes, considers invalid do-not-disrupt annotation format as not blocking": (
        *(app(on=("b",), annotations={DO_NOT_DISRUPT: "soon"}), 0, {}),
        *(LAST_NODE, "remove"),
    ),
    "can delete nodes, evicts pods without an ownerRef": ([pod("bare", "b")], 0, {}, LAST_NODE, "remove"),
    "can delete nodes with a permanently pending pod": (
        *([*app(on=("b",)), deployment("stuck", 1, pod_spec={"nodeSelector": {"no": "such"}})], 0, {}),
        *(LAST_NODE, "remove"),
    ),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", DELETIONS)
def test_delete(tmp_path, name):
    """Consolidation, Delete"""
    objects, minutes, disruption, *expected = DELETIONS[name]
    objects = [karpenter_node("a", "cheap"), karpenter_node("b", "cheap"), *PAIR, *objects]
    pool = karpenter_pool(types=[CHEAP, DEAR], disruption=disruption)
    placed = load_placed(tmp_path, objects, pool, taken_unix_s=CREATED_UNIX_S + 60 * minutes)
    assert outcomes(placed) == dict(zip("ab", expected, strict=True))


def test_an_annotated_node_stays(tmp_path):
    """Delete: can delete nodes, considers karpenter.sh/do-not-disrupt set to true on nodes"""
    nodes = [karpenter_node("a", "cheap"), karpenter_node("b", "cheap", metadata={"annotations": PROTECTED})]
    placed = load_placed(tmp_path, [*nodes, *PAIR, *app(on=("b",))], karpenter_pool(types=[CHEAP]))
    assert outcomes(placed) == {"a": "remove", "b": {KeepCause.NODE_ANNOTATION}}


def test_pods_may_move_to_an_unmanaged_node(tmp_path):
    """Delete: can delete nodes, when non-Karpenter capacity can fit pods"""
    placed = load_placed(tmp_path, [karpenter_node("a", "cheap"), SPARE, *PAIR], karpenter_pool(types=[CHEAP]))
    assert outcomes(placed) == {"a": "remove"}


def test_no_pod_is_left_pending(tmp_path):
    """Delete: won't delete nodes if it would make a non-pending pod go pending"""
    nodes = [karpenter_node(name, "cheap", labels={"only": name}) for name in "ab"]
    pods = [obj for name in "ab" for obj in app(name, (name,), pod_spec={"nodeSelector": {"only": name}})]
    placed = load_placed(tmp_path, [*nodes, *pods], karpenter_pool(types=[CHEAP]))
    assert outcomes(placed) == {"a": {KeepCause.NO_FIT}, "b": {KeepCause.NO_FIT}}


SPOT = {"capacity_types": ("spot",)}
REPLACEMENTS = {  # capacity type of the node, other objects, fields of the pool, expected outcome
    "can replace node": ("on-demand", app(), {}, "replace by cheap"),
    "can replace nodes, PDB namespace must match": (
        *("on-demand", [*app(), pdb("other/app", maxUnavailable=0)], {}),
        "replace by cheap",
    ),
    "cannot replace spot with spot if the spotToSpotConsolidation is disabled": (
        "spot",
        app(),
        SPOT,
        {KeepCause.SPOT_TO_SPOT},
    ),
    "cannot replace spot with spot if less than minimum InstanceTypes flexibility": (
        *("spot", app(), {**SPOT, "gates": ["SpotToSpotConsolidation"]}),
        {KeepCause.SPOT_TO_SPOT},
    ),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", REPLACEMENTS)
def test_replace(tmp_path, name):
    """Consolidation, Replace"""
    capacity_type, objects, fields, expected = REPLACEMENTS[name]
    objects = [karpenter_node("a", "dear", capacity_type=capacity_type), *objects]
    assert outcomes(load_placed(tmp_path, objects, karpenter_pool(types=[CHEAP, DEAR], **fields))) == {"a": expected}


def test_spot_to_spot_is_unknown_without_spot_prices(tmp_path):
    """Replace: can replace node, if the candidate is spot node. Karpenter knows the prices, and replaces it."""
    offered = [DEAR, *(instance_type(f"cheap-{number}", price=0.1) for number in range(20))]
    pool = karpenter_pool(types=offered, gates=["SpotToSpotConsolidation"], **SPOT)
    placed = load_placed(tmp_path, [karpenter_node("a", "dear", capacity_type="spot"), *app()], pool)
    assert outcomes(placed) == {"a": {KeepCause.UNKNOWN_PRICE}}


def test_two_cheaper_nodes_are_no_replacement(tmp_path):
    """This has no original. Karpenter launches at most one node for a consolidation."""
    closed = karpenter_pool("closed", [DEAR], taints=(Taint("no", "", "NoSchedule"),))
    objects = [karpenter_node("a", "dear", cpu="8"), *app(on=("a", "a"), cpu="3")]
    assert outcomes(load_placed(tmp_path, objects, karpenter_pool(types=[CHEAP]), closed)) == {"a": {KeepCause.NO_FIT}}


def test_a_dearer_node_is_no_replacement(tmp_path):
    """Replace: won't replace on-demand node if on-demand replacement is more expensive"""
    unavailable = karpenter_pool(
        "closed", [instance_type("current", price=0.5)], taints=(Taint("no", "", "NoSchedule"),)
    )
    pool = karpenter_pool(types=[instance_type("other", price=0.6)])
    placed = load_placed(tmp_path, [karpenter_node("a", "current"), *app()], pool, unavailable)
    assert outcomes(placed) == {"a": LAST_NODE}


@pytest.mark.parametrize(
    ("machine", "expected"),
    [("dear", 3 * ["replace by cheap"]), ("cheap", ["remove", "remove", LAST_NODE])],
    ids=["can merge 3 nodes into 1", "won't merge nodes into 1 of the same type"],
)
def test_several_nodes_become_one(tmp_path, machine, expected):
    """Consolidation, Multi-NodeClaim"""
    objects = [*(karpenter_node(name, machine) for name in "abc"), *app(on="abc")]
    assert [*outcomes(load_placed(tmp_path, objects, karpenter_pool(types=[CHEAP, DEAR]))).values()] == expected


@pytest.mark.parametrize(("nodes", "expected"), [("100%", "remove"), ("0%", {KeepCause.NODE_BUDGET})])
def test_budgets_for_empty_nodes(tmp_path, nodes, expected):
    """Budgets: should allow all empty nodes to be disrupted; should allow no empty nodes to be disrupted"""
    pool = karpenter_pool(disruption={"budgets": (NodeBudget(nodes=nodes),)})
    placed = load_placed(tmp_path, [karpenter_node(name) for name in "abc"], pool)
    assert [*outcomes(placed).values()] == 3 * [expected]
