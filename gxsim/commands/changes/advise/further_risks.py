"""Ask ``drain --all``, ``headroom`` and ``forecast`` about a cluster, and take over their risks with their fixes.

A cheap test comes before each question, so that a cluster without such a risk pays little for it.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from gxsim.analysis.base.fix_table import Fix, Label, list_fixes, select_fixes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.capacity.load.load_headroom import find_load_limits
from gxsim.analysis.capacity.load.load_result import NOW
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.analysis.fit.utilisation.meter import has_load
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.outcomes import count_affordable_nodes
from gxsim.analysis.questions.drain.drain_run import find_drain_blockers, find_suspect_nodes
from gxsim.commands.changes.advise.trials import DISK, DRAIN, OVERLOAD
from gxsim.simulation.reasons import Reason
from gxsim.simulation.storage.forecast import FULL, P50, has_hard_limit
from gxsim.simulation.storage.plan import StorageRow, has_storage_growth
lazy from gxsim.analysis.questions.drain.fixes import DrainRecords
lazy from gxsim.analysis.questions.drain.upgrade import upgrade
lazy from gxsim.commands.capacity.forecast.fixes.subjects import disk_key
lazy from gxsim.commands.capacity.forecast.forecast import forecast
lazy from gxsim.commands.capacity.headroom.headroom import headroom
lazy from gxsim.commands.capacity.headroom.result import HeadroomConcern

DUE_DAYS = 365  # chosen: a disk that fills up later is left to the plan of a later year
FORECAST_PATHS = 1000  # enough for a median


@dataclass(frozen=True, slots=True, kw_only=True)
class FurtherRisk:
    """What else threatens *object*, the *goal* of its *fixes*, and the *command* that shows it.

    A blocked drain has its *reason*, and an overload the *load_factor* at which it begins in a *situation*. A *disk* is
    full in *full_days*. If the risk *follows_fixes*, it is that of the cluster with the earlier steps of the plan.
    """

    goal: str
    object: str
    command: str
    fixes: tuple[Fix, ...] = ()
    reason: Reason | str = ""
    load_factor: float = 0.0
    situation: str = NOW
    disk: StorageRow | None = None
    full_days: float = 0.0
    follows_fixes: bool = False

    @property
    def key(self) -> str:
        """The name by which ``Fix.subjects`` refers to it."""
        return f"{self.goal} {self.object}"

    @property
    def relieved_workloads(self) -> set[str]:
        """The keys of the workloads whose overload in a failure one of the ``fixes`` ends."""
        tried = (fix for fix in self.fixes if fix.label is Label.FIX and self.situation != NOW)
        return {key for fix in tried if (fix.findings[0].after or 0.0) <= 100 for key in fix.workloads}  # in percent

    def with_fixes(self, fixes: Iterable[Fix]) -> FurtherRisk:
        return replace(self, fixes=tuple(replace(fix, subjects=(self.key,)) for fix in fixes))


def has_blocked_drain(start: SimulationStart) -> bool:
    """Return True if the drain of a Ready node cannot finish. A large cluster has only its likeliest nodes drained."""
    suspects = [node for node in find_suspect_nodes(start.state) if start.state.nodes[node].ready]
    return any(find_drain_blockers(start, [node]) is not None for node in suspects[: count_affordable_nodes(start)])


def find_drain_risks(cluster: Revision, namespace: str) -> Iterator[FurtherRisk]:
    """Yield what blocks a rolling upgrade of *cluster*. The risks that share a fix count as one."""
    if not has_blocked_drain(cluster.start):
        return
    plan = upgrade(cluster.case, advise=True, namespace=namespace)
    blockers = [risk for risk in DrainRecords(plan, plan.judged).open if risk.stake.urgency is Urgency.BLOCKS_DRAIN]
    taken = set[Fix]()
    for blocker in blockers:
        fixes = [fix for fix in select_fixes(list_fixes(plan.fixes), [blocker.key]) if fix not in taken]
        taken.update(fixes)
        if fixes:
            reason = blocker.impacts[0].reason
            yield FurtherRisk(goal=DRAIN, object=str(blocker.subject), command="drain --all", reason=reason).with_fixes(
                fixes
            )


def find_overload_risks(cluster: Revision, namespace: str, *, is_overloaded_in_failure: bool) -> Iterator[FurtherRisk]:
    """Yield the first limit on the load of *cluster*, if a failure exceeds it or it leaves little margin."""
    if not has_load(cluster.case.model, cluster.placed.state):
        return
    if not is_overloaded_in_failure:
        limits = find_load_limits(cluster.placed, None, LoadScope(namespace), with_zones=False, is_brief=True)
        if not (limits and limits.is_tight):
            return
    result = headroom(cluster.case, namespace=namespace, brief=True)
    fixes = select_fixes(list_fixes(result.fixes), [HeadroomConcern.LOAD_LIMIT])
    if fixes and result.load and result.load.is_tight and (first := result.first_limit):
        subject = str(first.limit.overloaded[0].cause.subject)
        risk = FurtherRisk(goal=OVERLOAD, object=subject, command="headroom", load_factor=first.limit.factor)
        yield replace(risk, situation=first.situation).with_fixes(fixes)


def find_disk_risks(cluster: Revision, namespace: str) -> Iterator[FurtherRisk]:
    """Yield the disks and volumes of *cluster* that fill up within ``DUE_DAYS``, soonest first."""
    if not has_storage_growth(cluster.placed.state, cluster.case.model):
        return
    result = forecast(cluster.case, paths=FORECAST_PATHS, namespace=namespace)
    levels, taken = result.levels, set[Fix]()
    for row in levels.first_full():
        disk, full_days = levels.rows[row], float(levels.dates[FULL, row, P50])
        if full_days > DUE_DAYS or not has_hard_limit(disk):
            continue
        fixes = [fix for fix in select_fixes(list_fixes(result.fixes), [disk_key(disk)]) if fix not in taken]
        taken.update(fixes)
        if fixes:
            risk = FurtherRisk(goal=DISK, object=disk.name, command="forecast", disk=disk, full_days=full_days)
            yield risk.with_fixes(fixes)
