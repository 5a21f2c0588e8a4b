"""The findings that a command wants fixed, and the candidates to try for each."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import Any

from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.base.fix_table import Effort, Fix, Label, Measure, MeasuredFinding, TreatedRisk, TrialTerms
from gxsim.analysis.failures.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.fixes.remediation.fixes import TOPOLOGY_KEYS, group_by_workload
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.base.table import AnyTable
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.remedy_entry import NO_FAILOVER
from gxsim.util.sentences import Aside, NamedNode, Sentence, join_sentences, list_parts

UNDECIDED = frozenset({"unknown", "undecided"})  # in a row whose measure is empty
HIGHER_IS_BETTER = frozenset({"headroom"})  # the names of tables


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
    candidates: Sequence[Fix]
    describe_gain: Callable[[float, float], str] | None = None
    describe_shared_gain: Callable[[Mapping[TrialFinding, MeasuredFinding]], str] | None = None
    concerns: tuple[TreatedRisk, ...] = ()


def draft_fix(proposal: Proposal, cluster: Cluster, places: Sequence[FixLocation] = ()) -> Fix:
    """Return the candidate that carries out all steps of *proposal* in *cluster*."""
    steps, known = proposal.steps, proposal.known
    fixes = [fix for step in steps for fix in step.fixes]
    workloads = {target.key for target in group_by_workload(fixes)}
    workloads.update(*(step.edited for step in steps), (step.name for step in steps if step.edits))
    conditions = list(dict.fromkeys(condition for step in steps for condition in step.conditions))
    assumes = [f"{step.name} is stateless" for step in steps if step.remedy is Remedy.REPLICA_IF_STATELESS]
    assumes += (f"for {step.name}, {text}" if step.name else text for step in steps for text in step.conditions)
    if known:
        workloads.update((workload.key for workload in known.workloads), known.new_workloads)
        conditions += [known.entry.downside, *known.remarks]
        assumes += (f"for {known.target}, {condition}" for condition in known.conditions)
    conditions.append(proposal.remains)
    terms = TrialTerms(
        obstacle=(known.obstacle or known.unwritten) if known else "",
        prerequisite=proposal.missing_quota,
        spreads_pods=any(fix.kind in TOPOLOGY_KEYS for fix in fixes),
        raises_quota=proposal.has_step(Remedy.RAISE_QUOTA) or proposal.has_step(Remedy.POOL_SIZE),
        adds_standby=bool(known and known.entry.when.risk == NO_FAILOVER and not known.entry.is_migration),
        keeps_nodes=proposal.keeps_nodes,
        spared_clients=proposal.spared_clients,
        downside=known.entry.downside if known else "",
    )
    return Fix(
        choose_label(proposal),
        join_sentences((step.action for step in proposal.joined_steps), ". "),
        note=join_sentences(as_full_sentence(text) for text in conditions if isinstance(text, Aside)),
        changes=proposal.list_options(cluster),
        conditions=tuple(text for text in conditions if text and not isinstance(text, Aside)),
        effort=Effort.MIGRATION if known and known.entry.is_migration else Effort.SETTING,
        assumes=tuple(dict.fromkeys(assumes)),
        places=tuple(places),
        commands=tuple(command for step in steps for command in step.commands),
        is_destructive=any(step.is_destructive for step in steps),
        accepts_harm=all(step.accepts_harm for step in steps),
        patches=tuple(patch for step in steps for patch in step.patches),
        stages=known.stages if known and not terms.obstacle else proposal.stages,
        workloads=frozenset(workloads),
        terms=terms,
        unconfirmed=frozenset(step.unconfirmed for step in steps if step.unconfirmed),
    )


def as_full_sentence(clause: str) -> Sentence:
    """Capitalise *clause*, and end it with a full stop unless it ends in a command to copy."""
    first, *rest = parts = list_parts(clause)
    is_open = isinstance(parts[-1], NamedNode) or (isinstance(parts[-1], str) and not parts[-1].endswith("."))
    return Sentence(first[:1].upper() + first[1:] if isinstance(first, str) else first, *rest, "." if is_open else "")


def choose_label(proposal: Proposal) -> Label:
    """Return the label of *proposal* without a trial."""
    if proposal.remedy is Remedy.NO_KNOWN_FIX:
        return Label.NO_FIX
    return Label.NEEDS if proposal.remedy.facts.asks_for_input else Label.TO_DO


def read_measure(measure: Measure, tables: Mapping[str, AnyTable]) -> float | None:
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
