"""The findings that a command wants fixed, and the candidates to try for each."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Any

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.base.fix_table import Concern, Effort, Label, Measure, MeasuredFinding
from gxsim.analysis.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.remediation.fixes import TOPOLOGY_KEYS, group_by_workload
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.remedy_entry import NO_FAILOVER
from gxsim.util.sentences import Aside, Command, join_sentences

UNDECIDED = frozenset({"unknown", "undecided"})  # in a row whose measure is empty
HIGHER_IS_BETTER = frozenset({"headroom"})  # the names of tables
ASKS_FOR_INPUT = frozenset(
    {
        Remedy.UNKNOWN_POOL,
        Remedy.UNKNOWN_PROCESSES,
        Remedy.DECLARE_COPIES,
        Remedy.DECLARE_VOLUME,
        Remedy.DECLARE_FAILOVER,
        Remedy.DECLARE_START,
        Remedy.DECLARE_DEPENDENCY,
    }
)


@dataclass(frozen=True, slots=True)
class Candidate:
    """One way to end a finding.

    Attributes
    ----------
    text
        The action, as imperative sentences without the last full stop, because the gain follows in brackets.
    changes
        The options that make it. Without any, it is not tried, and gets its *label*.
    conditions, notes
        The sentences that follow the gain, and those of ``Fix.note``, without their full stops.
    effort, assumes, places, commands, safeguard, is_destructive, accepts_harm, unconfirmed
        As in ``Fix``.
    workloads
        The keys of the workloads whose pods it adds or replaces.
    obstacle
        Why it is not tried, as a clause. Set it also if the gain would rest on a value that gxsim cannot know.
    prerequisite
        A sentence on the step that a trial would add by itself, for the case that there is none.
    spreads_pods
        Whether it helps only if the pods of its workloads get different nodes.
    raises_quota
        Whether it raises a ResourceQuota or the limit of a pool, which may also admit the pods of another candidate.
    adds_standby
        Whether it gives a store a standby. The switchover to that is the shortest outage that a drain can cause.
    keeps_nodes
        Whether it gives way to the next candidate rather than get a new node.
    needs_old_pods
        Whether the pods that it replaces must run beside the new ones for a while, as for an import of their data.
    """

    text: str
    changes: tuple[Change, ...] = ()
    conditions: tuple[str, ...] = field(default=(), kw_only=True)
    notes: tuple[str, ...] = field(default=(), kw_only=True)
    effort: Effort = field(default=Effort.SETTING, kw_only=True)
    assumes: tuple[str, ...] = field(default=(), kw_only=True)
    places: tuple[FixLocation, ...] = field(default=(), kw_only=True)
    commands: tuple[Command, ...] = field(default=(), kw_only=True)
    safeguard: tuple[Command, ...] = field(default=(), kw_only=True)
    is_destructive: bool = field(default=False, kw_only=True)
    accepts_harm: bool = field(default=False, kw_only=True)
    workloads: frozenset[str] = field(default=frozenset(), kw_only=True)
    label: Label = field(default=Label.TO_DO, kw_only=True)
    obstacle: str = field(default="", kw_only=True)
    prerequisite: str = field(default="", kw_only=True)
    spreads_pods: bool = field(default=False, kw_only=True)
    raises_quota: bool = field(default=False, kw_only=True)
    adds_standby: bool = field(default=False, kw_only=True)
    needs_old_pods: bool = field(default=False, kw_only=True)
    keeps_nodes: bool = field(default=False, kw_only=True)
    unconfirmed: frozenset[str] = field(default=frozenset(), kw_only=True)

    @classmethod
    def from_proposal(cls, proposal: Proposal, cluster: Cluster, places: Sequence[FixLocation] = ()) -> Candidate:
        """Return the candidate that carries out all steps of *proposal* in *cluster*."""
        steps, known = proposal.steps, proposal.known
        fixes = [fix for step in steps for fix in step.fixes]
        workloads = {target.key for target in group_by_workload(fixes)}
        workloads.update(*(step.edited for step in steps), (step.name for step in steps if step.edits))
        conditions = list(dict.fromkeys(condition for step in steps for condition in step.conditions))
        assumes = [f"{step.name} is stateless" for step in steps if step.remedy is Remedy.REPLICA_IF_STATELESS]
        assumes += (f"for {step.name}, {text}" if step.name else text for step in steps for text in step.conditions)
        if known:
            workloads.update(workload.key for workload in known.workloads)
            opening = "This is a migration:" if known.entry.is_migration else "This setting has a downside:"
            conditions += [f"{opening} {known.entry.downside}"] if known.entry.downside else []
            conditions += known.remarks
            assumes += (f"for {known.target}, {condition}" for condition in known.conditions)
        conditions.append(proposal.remains)
        return cls(
            join_sentences((step.action for step in proposal.joined_steps), ". "),
            proposal.list_options(cluster),
            conditions=tuple(text for text in conditions if text and not isinstance(text, Aside)),
            notes=tuple(text for text in conditions if isinstance(text, Aside)),
            effort=Effort.MIGRATION if known and known.entry.is_migration else Effort.SETTING,
            assumes=tuple(dict.fromkeys(assumes)),
            places=tuple(places),
            commands=tuple(command for step in steps for command in step.commands),
            is_destructive=any(step.is_destructive for step in steps),
            accepts_harm=all(step.accepts_harm for step in steps),
            workloads=frozenset(workloads),
            label=choose_label(proposal),
            prerequisite=proposal.missing_quota,
            obstacle=known.obstacle if known else "",
            spreads_pods=any(fix.kind in TOPOLOGY_KEYS for fix in fixes),
            raises_quota=proposal.has_step(Remedy.RAISE_QUOTA) or proposal.has_step(Remedy.POOL_SIZE),
            adds_standby=bool(known and known.entry.when.risk == NO_FAILOVER and not known.entry.is_migration),
            keeps_nodes=proposal.keeps_nodes,
            unconfirmed=frozenset(step.unconfirmed for step in steps if step.unconfirmed),
            needs_old_pods=bool(known and known.entry.becomes and known.entry.becomes.replaces_pods),
        )

    @property
    def can_be_tried(self) -> bool:
        return bool(self.changes) and not self.obstacle


@dataclass(frozen=True, slots=True, eq=False)
class TrialFinding:
    """What one block of a screen reports, and the *candidates* that may end it, cheapest first.

    Attributes
    ----------
    subjects
        The keys by which a report finds its fixes. They become ``Fix.subjects``.
    measures
        Its rows in the result, one selection for each object of the block. A fix has to improve the first.
    candidates
        The search ends at the first that passes or cannot be tried.
    describe_gain
        Words the first measure before and after a fix, for the brackets behind its action. A downtime needs none.
    describe_shared_gain
        Takes its place if the fix also ends other findings. It gets each of them with its first measure.
    concerns
        Its risks, for ``Fix.concerns``.
    """

    subjects: tuple[str, ...]
    measures: tuple[Measure, ...]
    candidates: Sequence[Candidate]
    describe_gain: Callable[[float, float], str] | None = None
    describe_shared_gain: Callable[[Mapping[TrialFinding, MeasuredFinding]], str] | None = None
    concerns: tuple[Concern, ...] = ()


def choose_label(proposal: Proposal) -> Label:
    """Return the label of *proposal* without a trial."""
    if proposal.remedy is Remedy.NO_KNOWN_FIX:
        return Label.NO_FIX
    return Label.NEEDS if proposal.remedy in ASKS_FOR_INPUT else Label.TO_DO


def read_measure(measure: Measure, tables: Mapping[str, Table]) -> float | None:
    """Return the value of *measure* in *tables*, or None if one of its rows is undecided."""
    rows = measure.select_rows(tables)
    if not measure.column:
        return float(len(rows))
    if any(row[measure.column] is None and _is_undecided(row) for row in rows):
        return None
    return max((float(row[measure.column] or 0.0) for row in rows), default=0.0)


def _is_undecided(row: Mapping[str, Any]) -> bool:
    return not UNDECIDED.isdisjoint(map(str, row.values()))


def is_gain(measure: Measure, before: float, after: float) -> bool:
    """Return True if *after* is better than *before*. A time must fall by more than random timing could explain."""
    if measure.table in HIGHER_IS_BETTER:
        return after > before
    if measure.column.endswith("_s") and 0 < before < inf:
        return after < max(before - DOWNTIME_NOISE_S, before / 2)
    return after < before
