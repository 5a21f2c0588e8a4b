"""Results of ``size`` that are built by hand, so that a test can vary one fact without running a search.

Each builder returns fields of ``Sizing``. A field that needs a scheduled cluster is a function, which ``build_sizing``
calls.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from typing import Any

import gxsim
from gxsim.analysis.base.fix_table import tabulate_fixes
from gxsim.analysis.capacity.sizing.mix_table import MIXES, MixRow
from gxsim.analysis.capacity.sizing.result import (
    REMOVED,
    SCHEDULED,
    NodesToAdd,
    NodesToRemove,
    NoFittingNodes,
    Sizing,
    summarise_placement,
)
from gxsim.analysis.capacity.sizing.verification import Check, SavingVerification, Situation
from gxsim.analysis.fit.checker import find_shortage
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.size.fixes import find_fixes
from tests.support import builders as b
from tests.support.builders import Object

Fields = dict[str, Any]

NODE = FailureTolerance(nodes=1)
CLUSTER = [
    b.node("a", cpu="8", zone="x"),
    b.node("b", cpu="4", zone="y"),
    b.node("c", cpu="2", zone="y"),
    b.deployment("shop/db", 1, cpu="6"),  # It fits only on the node a.
    b.deployment("shop/web", 2, cpu="500m"),
]


@cache
def place_cluster() -> Placed:
    return place_case(gxsim.load(CLUSTER))


def lose_largest_node() -> PendingPods | None:
    placed = place_cluster()
    return find_shortage(placed.state, placed.case.profile, NODE, ())


def leave_pending(*objects: Object) -> Callable[[], PendingPods | None]:
    """Return the field ``shortage`` for the cluster with further *objects*, whose pods fit on no node."""

    def find() -> PendingPods | None:
        placed = place_case(gxsim.load([*CLUSTER, *objects]))
        return find_shortage(placed.state, placed.case.profile, FailureTolerance(), ())

    return find


def summarise(*objects: Object) -> InputSummary:
    return summarise_placement(place_case(gxsim.load([*CLUSTER, *objects])) if objects else place_cluster(), ())


def with_input(*objects: Object) -> Fields:
    """Describe an input that has further *objects*."""
    return {"beginning": partial(summarise, *objects)}


def mix(
    nodes: int, shape: str = "large", *, zone: str = "", cost: float | None = None, plan: str = SCHEDULED
) -> MixRow:
    option = f"--remove-node {shape}" if plan == REMOVED else f"--add-node name={shape},cpu=4,memory=8Gi,count={nodes}"
    return MixRow(plan, shape, zone, nodes, 4000, 8 * 2**30, cost, "" if cost is None else "USD", option)


def adding(*rows: MixRow, **outcome: Any) -> Fields:
    """Describe a plan that adds the nodes *rows*, which are proven to be the fewest."""
    counts = tuple(row.nodes for row in rows if row.plan == SCHEDULED)
    addition = NodesToAdd(counts=counts, case=None, **outcome)
    return {"mixes": MIXES.build(rows), "addition": addition, "bound": float(sum(counts))}


def removing(*names: str, cost: float | None = None, **outcome: Any) -> Fields:
    """Describe a verified plan that removes the nodes *names*, or keeps all."""
    return {
        "mixes": MIXES.build(mix(1, name, cost=cost, plan=REMOVED) for name in names),
        "removal": NodesToRemove(**{"most_saved": float(len(names)), **outcome}),
        "survive": NODE,
        **(verified() if names else {}),
    }


def not_fitting(shortage: Callable[[], PendingPods | None] | None = None, **outcome: bool) -> Fields:
    return {"state": None, "no_fit": NoFittingNodes(**outcome), "shortage": shortage}


def verified(*new_violations: Any, has_targets: bool = False, violations: Any = (), **outcome: Any) -> Fields:
    """Describe a verification of node failures, whose only check has this *outcome*."""
    checks = [Check(Situation.NODE, violations, simulated=2, **outcome)]
    verification = SavingVerification(
        checks=checks, new_violations=new_violations, period=None, has_targets=has_targets
    )
    return {"verification": verification}


def build_sizing(fields: Fields) -> Sizing:
    """Build the result for ``CLUSTER`` that has *fields*."""
    placed = place_cluster()
    defaults = {"beginning": summarise, "survive": FailureTolerance(), "present": 3}
    defaults |= {"state": placed.state, "case": placed.case, "changed": placed.case}
    return Sizing(**{name: value() if callable(value) else value for name, value in (defaults | fields).items()})


def advise(sizing: Sizing, after_fix: Fields | None = None) -> Sizing:
    """Return *sizing* with its fixes. Asked again, ``size`` answers *after_fix*, by default that the nodes suffice."""
    fixes = find_fixes(sizing, lambda _: build_sizing(after_fix or removing()), lambda _: sizing.changed)
    return replace(sizing, fixes=tabulate_fixes(fixes))
