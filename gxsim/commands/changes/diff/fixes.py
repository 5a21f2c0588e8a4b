"""Choose and try the fixes for the findings on a change, for ``diff`` and ``whatif``. Start with ``ChangeFixes``."""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from math import inf
from typing import Any

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Fix, Label, MeasuredFinding, TrialTerms
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.fix_sentences import describe_gains, describe_untried
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, choose_budget, try_fix
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.changes import set_field
from gxsim.analysis.fixes.remediation.fixes import find_copied_node
from gxsim.analysis.fixes.remediation.proposal import MAX_CANDIDATES, Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.diff.finding_order import (
    ANY_RESTART,
    EDIT_RULES,
    PRICE_RULES,
    is_about_deploying,
    is_outage,
    order_by_cause,
    order_findings,
)
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.review.base.edits import (
    MINOR_FIELDS,
    SENSITIVE_FIELDS,
    ObjectChange,
    ObjectEdits,
    is_public_kind,
)
from gxsim.commands.changes.review.findings import (
    ERROR,
    INFO,
    FieldPath,
    Finding,
    Key,
    align_quota_fixes,
    qualified_name,
)
from gxsim.commands.changes.review.fixes import (
    as_plain_candidate,
    build_trial_finding,
    find_new_harm,
    list_candidates,
    list_untried_fixes,
    tabulate_measures,
)
from gxsim.loader.files.documents import dotted_path
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted, listed

# Each trial repeats the whole review, so there are fewer of them than of the rollouts that other commands get.
ROLLOUTS_UP_TO_PODS = {60: 7, 150: 3, inf: 2}

REPLICAS = ("spec", "replicas")
CONTAINER_LISTS = ("containers", "initContainers")
MAX_SETTINGS = 2  # such as minAvailable and maxUnavailable; more would undo edits that may be harmless
PLAIN_KEY = re.compile(r"[\w-]+")
JSON_SCALAR = re.compile(r"true|false|null|-?[\d.]+")


class ChangeFixes:
    """Finds the fixes for *review*. With *prefers_old_values*, to undo an edit comes before buying nodes for it."""

    def __init__(self, review: DiffResult, *, prefers_old_values: bool):
        self._review, self._prefers_old_values = review, prefers_old_values
        self._classifier = review.acceptance.judge.classifier
        problems = [finding for finding in order_findings(review.all_findings) if finding.needs_action]
        self.findings = align_quota_fixes(order_by_cause(problems))
        self._leads: list[tuple[Finding, Fix]] = []  # each finding so far, with its first candidate
        self._guesses: set[tuple[tuple[str, ...], tuple[Change, ...]]] = set()  # whose failure says nothing

    def prepare(self, finding: Finding, shared: Sequence[Fix] = ()) -> TrialFinding:
        """Give *finding* its candidates, or the *shared* ones that are for similar findings too.

        The fix for its cause comes first, so pass the ``findings`` in order.
        """
        own = list(map(with_nodes_first, shared or list_candidates(finding, self._classifier.case.cluster)))
        old_values = self._propose_old_values(finding, own[0])
        guesses = [item for item in own if _comes_too_late(finding, item)] + old_values
        is_undone = not isinstance(finding.fix, Proposal) or (self._prefers_old_values and _buys_nodes(own[0]))
        if old_values and old_values[0].changes[0].option == "scale" and _buys_nodes(own[0]):
            is_undone = False  # more replicas are meant to take more capacity
        candidates = [*old_values, *own] if is_undone else [*own, *old_values]
        if lead := next((pair for pair in self._leads if _may_end(*pair, finding)), None):
            if lead[0].rule == "replicas" and _scales(finding):  # another count would contradict that of the lead
                candidates = [as_plain_candidate(replace(finding, fix=""))]
            candidates.insert(0, lead[1])
            guesses += [] if lead[1] in own else [lead[1]]
        else:
            self._leads.append((finding, candidates[0]))
        self._guesses.update(((finding.key,), guess.changes) for guess in guesses)
        trial_finding = build_trial_finding(finding, list(dict.fromkeys(candidates))[:MAX_CANDIDATES])
        return replace(trial_finding, describe_shared_gain=self._count_cleared)

    def find(
        self,
        findings: Sequence[TrialFinding],
        apply: Callable[[Sequence[Change]], Revision],
        ask: Callable[[ChangedCluster], TrialReply],
        reply: TrialReply,
        rollout_work: int = 0,
    ) -> list[Fix]:
        """Try the candidates of *findings*, and return all fixes of the review.

        *rollout_work* is that of making the change again, if that may be much. The others are as in ``Question``.
        """
        question = Question(self._classifier.case, reply, ask, apply=apply, checks_cluster=False)
        fixes = try_fix(question, findings, self._choose_budget(rollout_work))
        fixes = [fix for fix in fixes if not self._is_failed_guess(fix)]
        advised = {subject for fix in fixes for subject in fix.subjects}
        remarks = (finding for finding in self._review.all_findings if finding.severity == INFO and finding.fix)
        others = [finding for finding in (*self.findings, *remarks) if finding.key not in advised]
        return [*fixes, *list_untried_fixes(others), *self._list_restart_fixes()]

    def _is_failed_guess(self, fix: Fix) -> bool:
        return fix.label is Label.NO_FIX and (fix.subjects, fix.changes) in self._guesses

    def _choose_budget(self, rollout_work: int) -> TrialBudget:
        state = self._classifier.state
        rollouts = next(count for pods, count in ROLLOUTS_UP_TO_PODS.items() if state.pod_active.sum() <= pods)
        return replace(choose_budget(rollout_work, rollouts), failure_runs=0)

    def _propose_old_values(self, finding: Finding, own: Fix) -> list[Fix]:
        """Return the undoing of the edit behind *finding*, unless its rule knows a better step that cannot be tried."""
        review = self._review
        is_blamed = finding.rule in EDIT_RULES or finding.severity == ERROR
        if not is_blamed or (finding.fix and not own.can_be_tried):
            return []
        return list(filter(None, [propose_old_values(finding, review.edits, review.object_changes)]))

    def _count_cleared(self, measured: Mapping[TrialFinding, MeasuredFinding]) -> str:
        """Say how many findings a fix ends, as in "clears 3 of the 4 errors", unless it only shortens some outages."""
        subjects = {subject for finding in measured for subject in finding.subjects}
        severities = Counter(finding.severity for finding in self.findings if finding.key in subjects)
        if any(value.after for value in measured.values()):
            return describe_gains(measured)
        severity = next(iter(severities))
        count, total = severities.pop(severity), sum(finding.severity == severity for finding in self.findings)
        if severities:
            return f"clears {counted(count, severity)} and {counted(severities.total(), 'warning')}"
        return f"clears {count} of the {total} {severity}s" if count < total else f"clears {counted(count, severity)}"

    def _list_restart_fixes(self) -> Iterator[Fix]:
        """Yield how to avoid the downtime of the rollout, if any restart has it and so no finding reports it."""
        if not any(finding.is_symptom for finding in self.findings):
            for proposal in self._review.downtime_fixes:
                yield describe_untried(Fix(Label.TO_DO, str(proposal)), [TrialFinding((ANY_RESTART,), (), ())])


def fix_diff(review: DiffResult, repeat: Callable[[Sequence[Change]], DiffResult]) -> list[Fix]:
    """Return the fixes for *review*. *repeat* compares both sides again, with further changes to the new one."""
    classifier = review.acceptance.judge.classifier
    unchanged = Revision.first(classifier.case, known_state=classifier.state)  # *repeat* applies the changes itself

    def ask(changed: ChangedCluster) -> TrialReply:
        again = repeat(changed.changes)
        harm = find_new_harm(review.all_findings, again.all_findings)
        return TrialReply(tabulate_measures(again.all_findings), again.verdict, harm=harm)

    fixes = ChangeFixes(review, prefers_old_values=True)
    reply = TrialReply(tabulate_measures(review.all_findings), review.verdict)
    return fixes.find(list(map(fixes.prepare, fixes.findings)), lambda _: unchanged, ask, reply)


def _may_end(lead: Finding, candidate: Fix, finding: Finding) -> bool:
    """Return True if the *candidate* for *lead* may end *finding* too, because that follows from the same cause."""
    if finding.root_cause is not None:
        return lead.root_cause == finding.root_cause
    shares_workload = not set(lead.workloads).isdisjoint(finding.workloads)
    follows_edit = lead.rule in EDIT_RULES and shares_workload and (is_outage(finding) or finding.rule == "drain")
    if follows_edit and candidate.can_be_tried:
        return True
    if finding.cause is None or lead.cause != finding.cause or is_outage(lead) or lead.rule == finding.rule:
        return False
    if finding.rule in PRICE_RULES:
        return candidate.can_be_tried and is_about_deploying(lead)
    is_general = not lead.workloads and lead.root_cause is None  # the findings of a root cause name it
    is_related = shares_workload or lead.object == finding.object or is_general
    return is_outage(finding) and lead.severity == ERROR and is_related and lead.rule != "drain"


def with_nodes_first(candidate: Fix) -> Fix:
    """Add the nodes of *candidate* with ``--add-node``, because ``--with`` would add them only after the rollout."""
    likes = Counter(filter(None, map(find_copied_node, candidate.changes)))
    nodes = (Change("add_node", f"like={like},count={count}") for like, count in likes.items())
    return replace(candidate, changes=(*nodes, *(item for item in candidate.changes if not find_copied_node(item))))


def _buys_nodes(candidate: Fix) -> bool:
    return any(change.option == "add_node" for change in candidate.changes)


def _comes_too_late(finding: Finding, candidate: Fix) -> bool:
    """Return True if *finding* is about the rollout, which is over before a trial applies the ``--with`` of a fix."""
    is_in_rollout = finding.is_symptom or is_about_deploying(finding)
    return is_in_rollout and any(change.option == WITH for change in candidate.changes)


def _scales(finding: Finding) -> bool:
    steps = finding.fix.steps if isinstance(finding.fix, Proposal) else ()
    return any(step.replicas or any(fix.kind is Remedy.REPLICA for fix in step.fixes) for step in steps)


def propose_old_values(finding: Finding, edits: ObjectEdits, changes: Sequence[ObjectChange]) -> Fix | None:
    """Return the candidate that undoes the edit behind *finding*, or None unless that is an evident, public setting."""
    change = next((change for change in changes if change.key == finding.cause), None)
    if change is None or change.written_kind or not is_public_kind(change.key[0]):
        return None
    old, new = edits[change.key]
    if old is None or new is None:
        return None
    paths = _choose_paths(change, finding.path)
    if not 0 < len(paths) <= MAX_SETTINGS:
        return None
    values = {path: field_at(old.value, *path) for path in paths}
    for path, value in values.items():
        is_same_container = field_at(old.value, *_name_path(path)) == field_at(new.value, *_name_path(path))
        if not (is_same_container and SENSITIVE_FIELDS.isdisjoint([*path, *_list_keys(value)])):
            return None
    options = tuple(_assign(change.key, path, value) for path, value in values.items())
    workloads = frozenset(map(qualified_name, finding.workloads))
    text = _describe(change.key, values)
    return Fix(Label.TO_DO, text, changes=options, workloads=workloads, terms=TrialTerms(is_undo=True))


def _choose_paths(change: ObjectChange, blamed: FieldPath) -> list[FieldPath]:
    """Return a path for each edited setting below *blamed*, or else for all. Labels and images do not count."""
    by_setting: dict[FieldPath, list[FieldPath]] = {}
    for field in change.fields:
        if set(MINOR_FIELDS).isdisjoint(field.path):
            by_setting.setdefault(_find_setting(change.key[0], field.path), []).append(field.path)
    related = [setting for setting in by_setting if setting[: len(blamed)] == blamed[: len(setting)]]
    paths = []
    for setting in related or by_setting:
        leaf, *others = by_setting[setting]
        is_plain = all(isinstance(step, str) and PLAIN_KEY.fullmatch(step) for step in leaf[len(setting) :])
        paths.append(leaf if is_plain and not others else setting)
    return paths


def _find_setting(kind: str, path: FieldPath) -> FieldPath:
    """Return the start of *path* that names one field of a container, of the pod spec or of the spec."""
    prefix = pod_spec_path(kind)
    if not prefix or path[: len(prefix)] != prefix or path == prefix:
        return path[:2]
    return path[: len(prefix) + (3 if path[len(prefix)] in CONTAINER_LISTS else 1)]


def _name_path(path: FieldPath) -> FieldPath:
    """Return the path of the name of the container that *path* lies in, or else that of the object's kind."""
    for position, step in enumerate(path):
        if step in CONTAINER_LISTS:
            return (*path[: position + 2], "name")
    return ("kind",)


def _list_keys(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        yield from value
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _list_keys(item)


def _assign(key: Key, path: FieldPath, value: Any) -> Change:
    kind, namespace, name = key
    if path == REPLICAS and kind in SCALABLE_KINDS and value is not None:  # --scale would override a --set
        return Change("scale", f"{namespace}/{kind.lower()}/{name}={value}")
    needs_quotes = isinstance(value, str) and JSON_SCALAR.fullmatch(value)
    return set_field(ObjectRef(*key), dotted_path(path), json.dumps(value) if needs_quotes else value)


def _describe(key: Key, values: dict[FieldPath, Any]) -> str:
    name = qualified_name(key) if pod_spec_path(key[0]) else f"{key[0]} {qualified_name(key)}"
    [(path, value), *others] = values.items()
    fields = listed([_name_field(key[0], path) for path in values])
    if others or isinstance(value, dict | list):
        return f"Keep the old {fields} of {name}"
    if value is None:
        return f"Do not set {fields} in {name}"
    if path == REPLICAS:
        return f"Keep {counted(value, 'replica')} of {name}"
    return f"Keep {fields} of {name} at {value if isinstance(value, str) else json.dumps(value)}"


def _name_field(kind: str, path: FieldPath) -> str:
    return dotted_path(path[len(_find_setting(kind, path)) - 1 :])
