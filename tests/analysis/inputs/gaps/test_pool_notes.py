"""An answer states the assumptions about only those node pools that take part in it."""

import math
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.inputs.gaps.pool_notes import add_notes_on_all_pools, add_pool_notes
from gxsim.loader.node_pools.pools import ABOUT_NODE_POOLS
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node_pool import Cloud, NodeAutoscaler, NodePool, RefusalCause, Scaler, StartTimeSource
from gxsim.simulation.results.node_pools import NEW_NODES, POOL_REFUSALS
from tests.support import builders as b
from tests.support import node_pools as pools
from tests.support.cases.healthy_snapshot import gap_reasons
from tests.support.cases.small_states import node

POOL = NodePool(name="web", node_selector={}, start_s=60.0, replace_stopped_after_s=300.0)
OTHER = NodePool(name="batch", node_selector={}, start_s=180.0, replace_stopped_after_s=600.0)
NOTE = Note(category=ASSUMED, subject="NodePool web", reason="", about=ABOUT_NODE_POOLS)
CAPACITY, START = "the cloud has capacity", "they start in 1m"


def table(schema, rows):
    """Build a table from the cells that matter, and leave the others empty."""
    empty = dict.fromkeys(column.name for column in schema.columns)
    return schema.table(empty | row for row in rows)


def add_notes(pool=POOL, notes=(), replaces=None, refusal=None):
    """*pool* adds a node unless *replaces* is None, and refuses one for the *refusal*."""
    new_nodes = table(NEW_NODES, [] if replaces is None else [{"group": "web", "replaces": replaces}])
    refused = [{"pool": "web", "cause": "other", "is_unknown": False} | refusal] if refusal is not None else []
    return add_pool_notes(notes, [OTHER, pool], new_nodes, table(POOL_REFUSALS, refused))


@pytest.mark.parametrize(
    ("pool", "replaces", "facts"),
    [
        (POOL, "", [CAPACITY, START]),
        (replace(POOL, start_source=StartTimeSource.MEASURED), "", [CAPACITY]),
        (POOL, "a", [CAPACITY, START, "a failed node is replaced after 5m"]),
        (
            replace(POOL, cloud=Cloud.AKS),
            "a",
            [CAPACITY, START, "a failed node is replaced after 5m, though AKS can take 1h"],
        ),
        (replace(POOL, replace_stopped_after_s=math.inf), "a", [CAPACITY, START]),
    ],
)
def test_what_is_assumed_of_new_nodes(pool, replaces, facts):
    [note] = add_notes(pool, replaces=replaces)
    assert note.reason.split("; ") == facts


@pytest.mark.parametrize(
    ("note", "options", "is_first"),
    [
        (NOTE, {"replaces": ""}, True),
        (NOTE, {"refusal": {"is_unknown": True}}, True),
        (NOTE, {"refusal": {}}, False),
        (replace(NOTE, subject="NodePool batch"), {"replaces": ""}, False),
        (replace(NOTE, about=""), {"replaces": ""}, False),
        (replace(NOTE, about="", category=NOT_MODELLED), {"replaces": ""}, True),
    ],
)
def test_a_note_on_a_pool_leads_only_if_the_pool_grows_or_may_grow(note, options, is_first):
    assert add_notes(notes=[note], **options)[0].first == is_first


@pytest.mark.parametrize(
    ("cloud", "cause", "count"),
    [(Cloud.GKE, RefusalCause.FIXED_SIZE, 1), (Cloud.EKS, RefusalCause.FIXED_SIZE, 0), (Cloud.GKE, "other", 0)],
)
def test_only_a_managed_autoscaler_can_hide_behind_a_fixed_size(cloud, cause, count):
    assert len(add_notes(replace(POOL, cloud=cloud), refusal={"cause": cause})) == count


@pytest.mark.parametrize(
    ("fields", "facts"),
    [
        ({"keeps_size": True}, [3]),
        ({"autoscaler": NodeAutoscaler(scaler=Scaler.KARPENTER), "limits": {}}, [2]),
        ({"autoscaler": NodeAutoscaler(scaler=Scaler.KARPENTER)}, []),
        ({"limits": {}}, []),
    ],
)
def test_any_failure_may_add_nodes_only_to_pools_that_can_grow(fields, facts):
    notes = add_notes_on_all_pools([], Cluster(nodes=(node("a"),), node_pools=(replace(POOL, **fields),)))
    assert [len(note.reason.split("; ")) for note in notes] == facts


@pytest.mark.parametrize(("pools", "subjects"), [((POOL,), ["Spot interruptions"]), ((), [])])
def test_one_spot_node_of_a_pool_is_noted(pools, subjects):
    nodes = node("a"), node("b", labels={"karpenter.sh/capacity-type": "spot"})
    assert [note.subject for note in add_notes_on_all_pools([], Cluster(nodes=nodes, node_pools=pools))] == subjects


def has_launch_gap(objects, replicas):
    return "uncertain-launch" in gap_reasons(gxsim.whatif(b.snapshot(*objects), scale=f"shop/web={replicas}"))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("selector", "cpu", "is_gap"),
    [({pools.TYPE: "m5.xlarge"}, "3", True), ({}, "3", False), ({pools.TYPE: "m5.xlarge"}, "1", False)],
)
def test_min_values_is_a_gap_if_a_new_node_is_needed_and_pods_select_that_label(selector, cpu, is_gap):
    types = pools.requirement(pools.TYPE, "m5.xlarge", "m5.2xlarge") | {"minValues": 2}
    web = pools.app("web", ["a"], cpu, pod_spec={"nodeSelector": selector})
    assert has_launch_gap([pools.karpenter_node("a"), pools.node_pool("general", types, types=()), *web], 2) == is_gap


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("flags", "gpus", "is_gap"), [(["--gpu-total=t4:0:1"], 1, True), (["--gpu-total=t4:0:1"], 0, False), ([], 1, False)]
)
def test_a_limit_on_gpus_is_a_gap_if_a_pool_with_gpus_grows(flags, gpus, is_gap):
    worker = pools.eks_node("a")
    worker["status"]["allocatable"]["nvidia.com/gpu"] = str(gpus)
    autoscaler = pools.autoscaler("cluster-autoscaler", "cluster-autoscaler:v1.33.0", ["a"], *flags)
    objects = [worker, *autoscaler, pools.autoscaler_status(workers=(1, 1, 5)), *pools.app("web", ["a"])]
    assert has_launch_gap(objects, 2) == is_gap
