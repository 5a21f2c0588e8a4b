"""What a Sizing concludes from the outcome of its search."""

import pickle

import pytest

from gxsim.analysis.capacity.sizing.mix_table import MIXES, MixRow
from gxsim.analysis.capacity.sizing.result import (
    REMOVED,
    SCHEDULED,
    NodesToAdd,
    NodesToRemove,
    NoFittingNodes,
    Sizing,
)
from gxsim.analysis.fit.sampling import FailureTolerance

THREE_NODES = NodesToAdd(counts=(2, 1), case=None)


def build_sizing(plan="", counts=(), **fields):
    """Return a result for four present nodes, whose *plan* has *counts* nodes of unequal shapes."""
    common = {"plan": plan, "zone": "", "memory_bytes": 2**33, "cost_per_month": None, "currency": "", "option": ""}
    rows = [MixRow(shape=f"s{size}", nodes=n, cpu_milli=2000 * size, **common) for size, n in enumerate(counts, 1)]
    return Sizing(mixes=MIXES.build(rows), beginning=None, survive=FailureTolerance(nodes=1), present=4, **fields)


@pytest.mark.parametrize(
    ("outcome", "needs_nodes", "lacks_n_minus_1"),
    [
        ({"addition": THREE_NODES}, True, False),
        ({"no_fit": NoFittingNodes()}, True, False),
        ({"removal": NodesToRemove(most_saved=0.0)}, False, False),
        ({"removal": NodesToRemove(most_saved=None)}, False, True),
    ],
)
def test_the_outcome_says_what_the_cluster_lacks(outcome, needs_nodes, lacks_n_minus_1):
    sizing = pickle.loads(pickle.dumps(build_sizing(**outcome)))
    assert (sizing.plans_nodes, sizing.needs_nodes) == (True, needs_nodes)
    assert sizing.lacks_n_minus_1 is lacks_n_minus_1


def test_a_result_without_an_outcome_plans_no_nodes():
    assert not build_sizing().plans_nodes


@pytest.mark.parametrize(
    ("plan", "counts", "fields", "is_proven"),
    [
        (SCHEDULED, (2, 1), {"addition": THREE_NODES, "bound": 3.0}, True),
        (SCHEDULED, (2, 1), {"addition": THREE_NODES, "bound": 2.0}, False),
        (SCHEDULED, (2, 1), {"addition": NodesToAdd(counts=(2, 1), case=None, keeps_room=True), "bound": 3.0}, False),
        (SCHEDULED, (), {"no_fit": NoFittingNodes()}, False),
        (REMOVED, (1,), {"removal": NodesToRemove(most_saved=1.0)}, True),
        (REMOVED, (1,), {"removal": NodesToRemove(most_saved=2.0)}, False),
        (REMOVED, (), {"removal": NodesToRemove(most_saved=None)}, False),
    ],
)
def test_only_a_plan_that_reaches_its_bound_is_proven(plan, counts, fields, is_proven):
    assert build_sizing(plan, counts, **fields).is_proven is is_proven


def test_withheld_nodes_are_no_saving_but_still_lower_the_need():
    sizing = build_sizing(REMOVED, (1, 1), removal=NodesToRemove(most_saved=2.0)).without_removals()
    assert (sizing.has_saving, sizing.withheld_nodes, sizing.planned_nodes) == (False, 2, 2)
