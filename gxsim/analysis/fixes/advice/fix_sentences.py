"""Word what ``try_fix`` has found out about a candidate, as a row of the table ``fixes``."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from math import inf

from msgspec import Struct, field

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Effort, Fix, Label, Measure, MeasuredFinding, name_victim
from gxsim.analysis.base.step_names import list_setting_changes
from gxsim.analysis.fit.placement.admission_denials import describe_quota_limits
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas
from gxsim.analysis.fixes.advice.candidate import HIGHER_IS_BETTER, TrialFinding, as_full_sentence
from gxsim.analysis.fixes.edits.edits import list_changes
from gxsim.analysis.fixes.remediation.fixes import (
    NOT_SIMULATED,
    Objection,
    ObjectionCode,
    Shorthand,
    find_copied_node,
    list_copied_nodes,
    list_new_nodes,
    to_change,
)
from gxsim.analysis.fixes.remediation.proposal import count_nodes
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.node_pools.candidates import instance_type
from gxsim.model.k8s.node import Node, zone_of
from gxsim.util.sentences import NamedNode, Sentence, join_sentences
from gxsim.util.units import approximate_duration, counted, listed

MAX_NAMES = 3


class Attempt(Struct, eq=False):
    """A *candidate* for *findings*, with the copies of *nodes* and the limits of *quotas* that it needs.

    It is made for the first finding. Once it has passed, *measured* holds what it does to each of them.
    """

    candidate: Fix
    findings: list[TrialFinding]
    nodes: list[str] = field(default_factory=list)
    quotas: dict[str, Quantities] = field(default_factory=dict)
    measured: dict[TrialFinding, list[MeasuredFinding]] = field(default_factory=dict)
    not_helped: list[str] = field(default_factory=list)
    partial_gains: Mapping[Measure, str] = field(default_factory=dict)

    @property
    def changes(self) -> tuple[Change, ...]:
        """The options of the candidate with its nodes and limits, in the order in which they are applied."""
        quotas = sorted(self.quotas.items())
        limits = (Shorthand.for_quota(key, *limit) for key, amounts in quotas for limit in sorted(amounts.items()))
        first = [to_change(fix) for fix in (*list_new_nodes(self.nodes), *limits)]
        raised = {name_field(change) for change in first if change.option == "set"}
        return tuple(
            list_changes([*first, *(item for item in self.candidate.changes if name_field(item) not in raised)])
        )

    def raise_quotas(self, required: RequiredQuotas) -> None:
        for quota, limits in required.items():
            self.quotas[quota] = self.quotas.get(quota, {}) | limits


def name_field(change: Change) -> str:
    """Return the object and the field that a ``--set`` or ``--scale`` assigns, or "" for any other change."""
    return change.value.rpartition("=")[0] if change.option in ("set", "scale") else ""


def describe_tried(attempt: Attempt, earlier: Sequence[Attempt], nodes: Sequence[Node]) -> Fix:
    """Return the fix for *attempt*, which has passed in a cluster with *nodes*. The fixes *earlier* precede it."""
    candidate, finding = attempt.candidate, attempt.findings[0]
    least_gains = {ended: _find_least_gain(values) for ended, values in attempt.measured.items()}
    if finding.describe_shared_gain and len(least_gains) > 1:
        gain = finding.describe_shared_gain(least_gains)
    else:
        gain = describe_gains(least_gains, attempt.partial_gains)
    adds_own_nodes = any(map(find_copied_node, candidate.changes))
    before, after = list[str](), list[str]()
    if attempt.nodes and adds_own_nodes:
        after.append("Also add " + describe_copies(attempt.nodes, nodes))
    elif attempt.nodes:
        before.append("Add " + describe_copies(attempt.nodes, nodes) + " first")
    if attempt.quotas and candidate.effort is Effort.MIGRATION:  # its step has the limits
        after.append("Raise the ResourceQuota first")
    elif attempt.quotas:
        before.append(f"{'Then' if before else 'First'} raise {describe_quota_limits(attempt.quotas)}")
    if any(set(list_copied_nodes(attempt.changes)).intersection(list_copied_nodes(other.changes)) for other in earlier):
        after.append("The nodes of an earlier fix count too")
    limits = [f"It does not help {listed(attempt.not_helped, MAX_NAMES)}"] if attempt.not_helped else []
    sentences = [*before, _with_remark(candidate.text, gain), *_list_conditions(candidate), *after, *limits]
    if adds_own_nodes and list_setting_changes(candidate.changes, candidate.stages):
        limits.append("The nodes are those that an earlier step adds")
    action = join_sentences(map(as_full_sentence, [*before, candidate.text, *after]))
    instruction = join_sentences(map(as_full_sentence, [candidate.text, *_list_conditions(candidate), *limits]))
    measured = tuple(item for items in attempt.measured.values() for item in items)
    fix = _build_fix(Label.FIX, sentences, candidate, attempt.measured, attempt.changes, measured)
    return replace(fix, action=action, instruction=instruction, gain=gain)


def _list_conditions(candidate: Fix) -> list[str]:
    """Return the clauses that follow the action. A downside opens no sentence, so that it stays as it was written."""
    return [f"but {clause}" if clause == candidate.terms.downside else clause for clause in candidate.conditions]


def _find_least_gain(values: Sequence[MeasuredFinding]) -> MeasuredFinding:
    """Return the first of *values* with the worst outcome of its kind, because one remark speaks for all of them."""
    first = values[0]
    outcomes = [value.after or 0.0 for value in values if value.measure.name == first.measure.name]
    return first._replace(after=min(outcomes) if first.measure.table in HIGHER_IS_BETTER else max(outcomes))


def describe_gains(
    measured: Mapping[TrialFinding, MeasuredFinding], partial_gains: Mapping[Measure, str] = frozendict()
) -> str:
    """Word what one fix does to each finding. A gain is left out if that of an earlier finding says the same."""
    first = next(iter(measured.values()))
    gains: dict[str, str] = {}
    for finding, (measure, before, after) in measured.items():
        describe = finding.describe_gain or describe_downtime
        partial = next(filter(None, map(partial_gains.get, finding.measures)), "")
        gain = partial or describe(before or 0.0, after or 0.0)
        is_alike = measure.name == first.measure.name and bool(measure.column)
        outcome = describe(first.before or 0.0, after or 0.0) if is_alike else gain
        if is_alike and measure.where and measure.where[:1] != first.measure.where[:1]:
            gain = f"for {name_victim(measure.where[0][1], finding.concerns)}, {gain}"
        gains.setdefault(outcome, gain)
    return "; ".join(gains.values())


def describe_untried(candidate: Fix, findings: Sequence[TrialFinding], why: str = "") -> Fix:
    """Return *candidate* without a gain. *why* is the clause that says what kept it from being tried."""
    remark = ""
    if obstacle := candidate.terms.obstacle:
        remark = NOT_SIMULATED
        candidate = replace(candidate, note=join_sentences([candidate.note, f"It is {remark}, because {obstacle}."]))
    elif candidate.changes:
        remark = NOT_SIMULATED + why
    sentences = [
        *filter(None, [candidate.terms.prerequisite]),
        _with_remark(candidate.text, remark),
        *_list_conditions(candidate),
    ]
    return _build_fix(candidate.label, sentences, candidate, findings, candidate.changes)


def describe_rejected(candidate: Fix, finding: TrialFinding, objection: Objection) -> Fix:
    """Say that *candidate* was tried for *finding*, and why it failed."""
    text = Sentence(f'gxsim tried this without success ({objection}): "', as_full_sentence(candidate.text), '"')
    does_harm = objection.code is not ObjectionCode.NO_GAIN
    return Fix(
        Label.NO_FIX, text, finding.subjects, changes=candidate.changes, does_harm=does_harm, concerns=finding.concerns
    )


def with_rejected_quota(undo: Fix, quota: Fix, objection: Objection) -> Fix:
    """Add to the tried *undo* the *quota* that the change would need, and the *objection* to raising it."""
    failure = f'A higher quota alone is not enough ({objection}). gxsim tried: "'
    return replace(undo, text=Sentence("Undo the change. ", undo.text, " ", failure, as_full_sentence(quota.text), '"'))


def describe_switchover(candidate: Fix, finding: TrialFinding) -> Fix:
    """Return the standby of *candidate* as an action, since it ends a blocked drain only at the cost of an outage."""
    action = _with_remark(candidate.text, "this unblocks the drain, which then causes an outage")
    return _build_fix(Label.TO_DO, [action, *_list_conditions(candidate)], candidate, [finding], candidate.changes)


def describe_downtime(before_s: float, after_s: float, without_outage: str = "none") -> str:
    """Word a gain in downtime. *without_outage* is what remains of it if there is none."""
    after = approximate_duration(after_s) if after_s else without_outage
    if before_s == inf:  # the title of the block says how long that is
        return "ends the downtime" if after == "none" else f"cuts the downtime to {after}"
    return f"downtime {approximate_duration(before_s)} → {after}"


def _build_fix(
    label: Label,
    sentences: Iterable[str],
    candidate: Fix,
    findings: Collection[TrialFinding],
    changes: tuple[Change, ...],
    measured: tuple[MeasuredFinding, ...] = (),
) -> Fix:
    return replace(
        candidate,
        label=label,
        text=join_sentences(map(as_full_sentence, sentences)),
        subjects=tuple(dict.fromkeys(subject for finding in findings for subject in finding.subjects)),
        changes=changes,
        findings=measured,
        concerns=tuple(concern for finding in findings for concern in finding.concerns),
    )


def describe_copies(likes: Sequence[str], nodes: Sequence[Node]) -> Sentence:
    """Word a copy of each of the *nodes* that *likes* names, as one purchase if every zone gets the same."""
    counts, by_name = Counter(likes), {node.name: node for node in nodes}
    copied = [by_name[like] for like in likes if like in by_name]
    types, by_zone = set(map(instance_type, copied)), Counter(map(zone_of, copied))
    is_even = len(by_zone) > 1 and by_zone.keys() == set(map(zone_of, nodes)) and len(set(by_zone.values())) == 1
    if is_even and len(types) == 1 and all(types) and len(copied) == len(likes):
        count = len(likes) // len(by_zone)
        return Sentence(f"{counted(count, f'{types.pop()} node')} in each zone")
    *others, last = (Sentence(f"{count_nodes(count)} like ", NamedNode(like)) for like, count in counts.items())
    return join_sentences([join_sentences(others, ", "), last], " and ")


def _with_remark(text: str, remark: str) -> Sentence:
    return Sentence(text, " (", remark, ")") if remark else Sentence(text)
