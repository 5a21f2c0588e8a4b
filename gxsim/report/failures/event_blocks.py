"""The blocks of ``survive``, ``lose`` and ``drain`` for the fixes that belong to no risk."""

from collections.abc import Iterable, Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.races import Outcome, RaceRow, race_objects
from gxsim.analysis.fit.placement.blocker_labels import describe_blockers
from gxsim.analysis.fixes.advice.risk_fixes import NODE_POOLS, OTHER_ORDERS, PENDING_PODS
from gxsim.analysis.fixes.remediation.causes import find_fit_error
from gxsim.model.base.table import Table
from gxsim.report.common.block import Block
from gxsim.report.failures.races import ORDER_MATTERS
from gxsim.report.text.formatting import listed, plural

MAX_NAMES = 3
MAX_CAUSES = 2


def build_block(fixes: Sequence[Fix], subject: str, title: str, why: str) -> Iterator[Block]:
    """Yield a block for those of *fixes* that are for *subject*, if there are any."""
    if rows := select_fixes(fixes, [subject]):
        yield Block(title=title, why=why, fixes=rows)


def build_pending_block(fixes: Sequence[Fix], impacts: Iterable[Impact], when: str) -> Iterator[Block]:
    """Yield the block on the pods of *impacts* that find no node. *when* is a phrase such as "if a node fails"."""
    why = " ".join(["The remaining nodes cannot take all pods that have to move.", *_describe_blocked(impacts)])
    return build_block(fixes, PENDING_PODS, f"Some pods stay Pending {when}", why)


def _describe_blocked(impacts: Iterable[Impact]) -> Iterator[str]:
    """Yield a sentence on each of the constraints that leave the most workloads short of pods."""
    by_blockers: dict[str, set[str]] = {}
    for impact in impacts:
        error = find_fit_error(impact.reason) if impact.missing_pods else None
        if error and (blockers := describe_blockers(error)):
            by_blockers.setdefault(blockers, set()).add(impact.name)
    for blockers, names in sorted(by_blockers.items(), key=lambda item: -len(item[1]))[:MAX_CAUSES]:
        yield f"{listed(sorted(names), MAX_NAMES)} {plural(len(names), 'is', 'are')} {blockers}."


def build_event_blocks(fixes: Sequence[Fix], impacts: Iterable[Impact], races: Table[RaceRow]) -> Iterator[Block]:
    """Yield the blocks on Pending pods, on node pools, and on what only the other orders of *races* take down."""
    yield from build_pending_block(fixes, impacts, "after the failure")
    yield from build_block(fixes, NODE_POOLS, "Node pools: may add no node", "Some pods wait for a new node.")
    services = race_objects(races.keep(lambda race: not race.value), Outcome.GOES_DOWN)
    title = f"{listed(services, MAX_NAMES)}: may go down in another scheduling order"
    yield from build_block(fixes, OTHER_ORDERS, title, f"Pods compete for the remaining capacity. {ORDER_MATTERS}")
