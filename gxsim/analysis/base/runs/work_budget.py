"""Decide how much one answer may simulate.

Work is counted in simulated Events, such as a pod being scheduled or started, and never in seconds. The same input
therefore gives the same answer on every machine.

A budget limits how much is repeated, and never what kind of answer is given. Pairs of nodes and further
scheduling orders give way first.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field

from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.input_limits import LIMIT_FACTOR
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.util.units import counted

# These three are fitted to the CPU time of node failures on production-shaped clusters of 20 and 200 nodes.
WORK_PER_RUN = 30
PODS_PER_WORK = 8  # copying and evaluating this many unaffected pods costs as much as one Event
WORK_PER_DISPLACED_POD = 6
WORK_PER_PENDING_POD = 30  # estimated: its preemption, and its retries until the run ends
WORK_PER_JOB = 8  # estimated: the Events of a Job and its pod
WORK_PER_REFUSAL_STEP = 4  # fitted to a blocked upgrade, in which a retry wakes the controllers but adds no Event

DEFAULT_WORK = 12_000 * LIMIT_FACTOR  # a few CPU seconds
SWEEP_WORK = 5 * DEFAULT_WORK  # for commands whose subject is every failure
CONSOLIDATION_WORK, CONSOLIDATION_PERIOD_S = SWEEP_WORK // 2, 7 * 86_400.0  # for Karpenter, per replay or week
ORDERS_WORK = 4 * DEFAULT_WORK // 3  # pays all scheduling orders if a run has up to 500 Events
FIX_WORK = DEFAULT_WORK // 3  # set aside for the search for fixes before optional runs begin
VERDICT_FACTOR = 5  # runs that may change the verdict can use this multiple of the limit
WORK_PER_S = 4_000  # roughly, in a CPU second
NOTICEABLE_WORK = 2 * WORK_PER_S  # a verdict that is certain is shown before this much further work
BRIEF_WORK = 1_000 * LIMIT_FACTOR  # for runs that cannot change the verdict of a default screen


@dataclass(slots=True)
class WorkBudget:
    """The simulated work that one answer may do. With a *limit* of ``math.inf`` it affords everything.

    Runs that the answer cannot do without are charged without asking. Optional runs ask first, the most useful first.
    Work in other processes is charged by the parent. ``notes`` say what was left out.
    """

    limit: float = DEFAULT_WORK
    spent: int = 0
    notes: list[Note] = field(default_factory=list)

    @property
    def remaining(self) -> float:
        """The work that is left for optional runs."""
        return max(0, self.limit - self.spent)

    @property
    def remaining_for_verdict(self) -> float:
        """The work that is left for runs that may change the verdict."""
        return max(0, VERDICT_FACTOR * self.limit - self.spent)

    def charge(self, work: int) -> None:
        """Record *work* as done, even if it exceeds the limit."""
        self.spent += work

    def can_afford(self, work: int) -> bool:
        """Return True if *work* fits in what remains."""
        return work <= self.remaining

    def count_runs(self, run_work: int, wanted: int, *, decides_verdict: bool = False) -> int:
        """Return how many of the *wanted* runs fit if each takes *run_work*."""
        available = self.remaining_for_verdict if decides_verdict else self.remaining
        return wanted if math.isinf(available) else min(wanted, int(available // run_work))

    def note_skipped(self, assumption: str, remedy: str) -> None:
        """Record that runs were left out, so that the answer rests on *assumption*. *remedy* says how to force them."""
        self.notes.append(Note(category=ASSUMED, subject=assumption, reason=remedy, first=True))

    def limit_to(self, work: float) -> None:
        """Leave at most *work* for the optional runs that are still to come."""
        self.limit = min(self.limit, self.spent + work)

    def reserve(self, work: float) -> WorkBudget:
        """Set aside up to *work* as a budget of its own.

        A table that is computed on first access needs one, or its content would depend on the order of access.
        """
        if math.isinf(self.limit):
            return WorkBudget(math.inf)
        reserved = int(min(work, self.remaining))
        self.charge(reserved)
        return WorkBudget(reserved)


def skipped_failure_notes(domains: Iterable[ObjectRef]) -> list[Note]:
    """Return the gap for the nodes or zones whose failure is neither simulated nor proven harmless, if any."""
    if not (refs := tuple(sorted(domains))):
        return []
    reason = "beyond the limit on simulations, and not proven harmless"
    gap = Gap(refs, GapReason.SKIPPED_FAILURES)
    return [Note(category=UNKNOWN, subject=f"the outcome of {counted(len(refs), 'failure')}", reason=reason, gap=gap)]


def count_work(timeline: Timeline) -> int:
    """Return the work of a finished run."""
    refusal_work = WORK_PER_REFUSAL_STEP * timeline.refusal_steps
    return WORK_PER_RUN + len(timeline.pod_names) // PODS_PER_WORK + len(timeline.events) + refusal_work


def estimate_work(state: ClusterState) -> int:
    """Estimate the work of a node failure in *state*, for callers that must choose their runs in advance."""
    pods = int(state.pod_active.sum())
    return WORK_PER_RUN + pods // PODS_PER_WORK + WORK_PER_DISPLACED_POD * pods // max(1, len(state.nodes))
