"""The one trial of fixes: apply a candidate, ask the user's question again, and look for new harm.

The first candidates of all findings share a rollout. After a setback that none of them is to blame for, they are tried
apart, and each gets the quota and the nodes that it lacks. A last rollout checks that the accepted ones fit together,
and that none undoes another.

More candidates than a screen holds are only ever made as a plan. The nodes that they lack together are counted before
their rollout, and belong to none of them. ``whole_plan`` adds those, and checks that all fit together.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache, reduce
from itertools import islice
from math import inf
from operator import or_
from typing import NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, MeasuredFinding, name_victim
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES
from gxsim.analysis.fixes.advice.candidate import TrialFinding, is_gain
from gxsim.analysis.fixes.advice.fix_sentences import (
    Attempt,
    describe_rejected,
    describe_switchover,
    describe_tried,
    describe_untried,
    name_field,
    with_rejected_quota,
)
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.trial_checks import ClusterBefore, ClusterChecks, Setback, find_both_stores
from gxsim.analysis.fixes.edits.edits import list_changes
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, find_copied_node, list_copied_nodes
from gxsim.analysis.fixes.remediation.proposal import MAX_CANDIDATES
from gxsim.errors import ScenarioError
from gxsim.util.progress import SIMULATE, step
from gxsim.util.sentences import Option, Sentence
lazy from gxsim.analysis.fixes.advice.plan_nodes import count_missing_capacity

MAX_ROLLOUTS, MAX_FAILURE_RUNS = 12, 6  # for a default screen
MAX_REPAIRS = 4  # of one trial: pods that a quota has rejected may then lack a node, and their PVCs more quota
MAX_SINGLE_TRIALS = 5  # after a shared setback; a screen has no more blocks
FAILURES_PER_TRIAL, THOROUGH_FAILURES_PER_TRIAL = 2, 4
# These objections are limits of the simulation, and say nothing against the candidate.
NOT_SIMULATED_BECAUSE = {
    ObjectionCode.INVALID: "gxsim could not apply it to this input",
    ObjectionCode.REPLACES_NAMED_PODS: "it replaces pods that a fault names",
    ObjectionCode.UNDECIDED: "the input does not show its effect",
}
OVER_BUDGET = Objection(ObjectionCode.OVER_BUDGET)


@dataclass(slots=True)
class TrialBudget:
    """The *rollouts* that are left, the *failure_runs* that look for harm, and the *questions* that are asked again."""

    rollouts: float = MAX_ROLLOUTS
    failure_runs: float = MAX_FAILURE_RUNS
    questions: float = inf

    @classmethod
    def unlimited(cls) -> TrialBudget:
        return cls(inf, inf)

    @property
    def is_unlimited(self) -> bool:
        return self.rollouts == inf


def try_fix(question: Question, findings: Sequence[TrialFinding], budget: TrialBudget | None = None) -> list[Fix]:
    """Try the candidates of *findings*, and return their rows for the table ``fixes``, in the same order.

    A finding gets a ``Fix`` from the first candidate that passes. Otherwise it gets ``No fix`` for one that has failed,
    and a ``To do`` or ``Needs`` for the next one that was not tried. Findings with the same fix share its row.

    The default *budget* is that of a screen. Put the worst finding first.
    """
    if not any(candidate.can_be_tried for finding in findings for candidate in finding.candidates):
        return _Search(question, findings, TrialBudget(0, 0)).run()
    with step(SIMULATE, "fixes"):
        return _Search(question, findings, budget or TrialBudget()).run()


def explain_budget(*, can_advise: bool) -> str:
    """Return the clause that follows "not simulated" if the budget has ended."""
    return Sentence(" without ", Option("--advise")) if can_advise else ""


def choose_budget(run_work: int, rollouts: int = MAX_ROLLOUTS) -> TrialBudget:
    """Return the budget of a default screen whose question takes *run_work*. It can always be asked once more."""
    return TrialBudget(rollouts, questions=max(1, WorkBudget().count_runs(max(1, run_work), rollouts)))


class _Rollout(NamedTuple):
    """A *changed* cluster whose pods run, and the *checks* that have shown that."""

    changed: ChangedCluster
    checks: ClusterChecks | None


class _Search:
    def __init__(self, question: Question, findings: Sequence[TrialFinding], budget: TrialBudget):
        self._question, self._findings, self._budget = question, findings, budget
        self._before = ClusterBefore(question)
        self._queues = {finding: list(finding.candidates[:MAX_CANDIDATES]) for finding in findings}
        self._accepted: list[Attempt] = []
        self._passed_together: list[Sequence[Attempt]] = []
        self._rejected: dict[TrialFinding, tuple[Fix, Objection]] = {}
        self._untried: dict[TrialFinding, str] = {}  # what keeps the first in its queue from a trial
        self._unshared: set[TrialFinding] = set()  # the fix of another finding has not ended these

    def run(self) -> list[Fix]:
        is_settled = False
        while not is_settled:
            while attempts := self._choose_attempts():
                for group in sorted(_group_attempts(attempts), key=lambda group: attempts.index(group[0])):
                    self._try(group)
            self._accepted.sort(key=lambda attempt: min(map(self._findings.index, attempt.measured)))
            is_settled = self._fit_together()
        return list(dict.fromkeys(self._list_fixes()))

    # Choosing what to try

    def _list_open(self) -> list[TrialFinding]:
        ended = {finding for attempt in self._accepted for finding in attempt.measured} | self._untried.keys()
        return [
            finding
            for finding, queue in self._queues.items()
            if finding not in ended and finding.measures and queue and queue[0].can_be_tried
        ]

    def _choose_attempts(self) -> list[Attempt]:
        """Return the next candidates. A finding joins an earlier attempt that may end it too, or waits for it."""
        attempts: list[Attempt] = []
        for finding in self._list_open():
            candidate = self._queues[finding][0]
            if self._question.reply.read(finding.measures[0]) is None:
                self._reject(finding, Objection(ObjectionCode.UNDECIDED))
            elif any(_would_undo(candidate, attempt) for attempt in self._accepted):
                self._reject(finding, Objection(ObjectionCode.CONFLICTS))
                return attempts or self._choose_attempts()
            elif host := next((attempt for attempt in attempts if _overlap(attempt.candidate, candidate)), None):
                is_same = host.candidate.changes == candidate.changes
                may_share = finding not in self._unshared and _is_meant_for(host, finding, candidate)
                host.findings += [finding] if is_same or may_share else []
            else:
                attempts.append(Attempt(candidate, [finding]))
        return attempts

    def _reject(self, finding: TrialFinding, objection: Objection) -> None:
        if objection.code is ObjectionCode.OVER_BUDGET:
            self._untried[finding] = explain_budget(can_advise=self._question.can_advise)
        elif objection.code in NOT_SIMULATED_BECAUSE:
            self._untried[finding] = f", because {NOT_SIMULATED_BECAUSE[objection.code]}"
        else:
            self._rejected.setdefault(finding, (self._queues[finding].pop(0), objection))

    def _reject_attempt(self, attempt: Attempt, objection: Objection) -> None:
        for finding in attempt.findings:
            if self._queues[finding][0].changes == attempt.candidate.changes:
                self._reject(finding, objection)
            else:
                self._unshared.add(finding)

    # One trial

    def _try(self, group: Sequence[Attempt]) -> None:
        """Accept or reject each attempt of *group*, and separate them if they fail together."""
        setback = self._repair(group, asks=True)
        if setback is None:
            return
        if len(group) == 1 or setback.objection is OVER_BUDGET:
            for attempt in group:
                self._reject_attempt(attempt, setback.objection)
            return
        blamed = [attempt for attempt in group if attempt.candidate.workloads & setback.workloads] or group
        del setback  # it holds the changed cluster
        for attempt in group:
            attempt.quotas, attempt.measured, attempt.not_helped = {}, {}, []
        # However costly the question is, the worst finding must not lose its trial through the fix of another.
        self._budget.questions = max(1, self._budget.questions)
        others = [attempt for attempt in group if attempt not in blamed]
        parts = filter(None, [others, *_separate(blamed)])
        for part in sorted(parts, key=lambda part: group.index(part[0])):
            self._try(part)

    def _repair(self, group: Sequence[Attempt], *, asks: bool) -> Setback | None:
        """Check *group*, and add the quota and the nodes that it lacks. Return the setback that remains."""
        setback, room = None, self._count_room(group)
        for repairs in range(1 + MAX_REPAIRS):
            if asks and (self._budget.rollouts < 2 or not self._budget.questions):  # one is for ``_fit_together``
                return Setback(OVER_BUDGET)
            rollout = self._roll_out([*group, room] if room else group)
            if asks and repairs > 1 and not room and isinstance(rollout, _Rollout):
                rollout = self._drop_spare_nodes(group) or rollout
            if isinstance(rollout, _Rollout):
                setback = self._ask(group, rollout) if asks else None
            else:
                setback = rollout
            if setback and room and not setback.workloads and (likes := setback.find_nodes()):
                room.nodes += likes
            elif setback is None or not _supply(group, setback, shares_nodes=not asks):
                break
            # Free the changed cluster before the next one is built.
            del rollout
            setback = setback._replace(find_nodes=tuple)
        return setback

    def _count_room(self, group: Sequence[Attempt]) -> Attempt | None:
        """Return the nodes that a large *group* lacks as a whole. Give each attempt those that it lacks alone."""
        if len(group) <= MAX_SINGLE_TRIALS or group[0].candidate.terms.keeps_nodes or not self._question.start:
            return None
        start, shared = self._question.start, _list_new_nodes(group)
        if missing := count_missing_capacity(start, _join_changes(group)).nodes:
            for attempt in group:
                attempt.nodes += count_missing_capacity(start, attempt.changes).nodes
            shared = _list_new_nodes(group)
            missing = count_missing_capacity(start, _join_changes(group)).nodes
        return Attempt(Fix(Label.TO_DO, ""), [], [*shared, *missing])

    def _roll_out(self, group: Sequence[Attempt]) -> _Rollout | Setback:
        """Apply the changes of *group*, and check all that takes no further run."""
        self._budget.rollouts -= 1
        question, changes = self._question, _join_changes(group)
        findings = [finding for attempt in group for finding in attempt.findings]
        candidates = [attempt.candidate for attempt in group]

        @cache
        def check_before_deletion(revision: Revision) -> Setback | None:
            """Spare the rest of a migration if its new store lacks quota or nodes."""
            installed = find_both_stores(revision) if self._checks_cluster(revision) else None
            if installed is None or installed.revision.refused:
                return None
            halfway = ChangedCluster(question, installed.revision, changes, findings)
            return ClusterChecks(self._before, halfway, candidates).check_room([installed])

        try:
            revision = question.apply_changes(changes, until=check_before_deletion)
            if setback := check_before_deletion(revision):
                return setback
            if revision.has_nodes and revision.refused:
                return Setback(Objection(ObjectionCode.INVALID))
            changed = ChangedCluster(question, revision, changes, findings)
            if not self._checks_cluster(revision):
                return _Rollout(changed, None)
            checks = ClusterChecks(self._before, changed, candidates)
        except ScenarioError as error:
            return _explain_error(error)
        return checks.check_pods() or _Rollout(changed, checks)

    def _checks_cluster(self, revision: Revision) -> bool:
        return self._question.checks_cluster and bool(self._question.case.cluster.nodes) and revision.has_nodes

    def _drop_spare_nodes(self, group: Sequence[Attempt]) -> _Rollout | None:
        """Remove the nodes that later ones have made unnecessary. Return the rollout without them, if there are any."""
        smallest = None
        for attempt in group:
            for like in dict.fromkeys(attempt.nodes[:-1]):
                if self._budget.rollouts < MAX_ROLLOUTS / 3:
                    break
                needed = list(attempt.nodes)
                attempt.nodes.remove(like)
                if isinstance(rollout := self._roll_out(group), _Rollout):
                    smallest = rollout
                else:
                    attempt.nodes = needed
        return smallest

    def _ask(self, group: Sequence[Attempt], rollout: _Rollout) -> Setback | None:
        self._budget.questions -= 1
        try:
            return self._judge(group, self._question.ask(rollout.changed), rollout.checks)
        except ScenarioError as error:
            return _explain_error(error)

    def _judge(self, group: Sequence[Attempt], reply: TrialReply, checks: ClusterChecks | None) -> Setback | None:
        """Settle each attempt of *group* by its measures in *reply*, unless they do harm together."""
        objections = {attempt: self._measure(attempt, reply) for attempt in group}
        helpful = [attempt for attempt in group if objections[attempt] is None]
        if helpful and (setback := self._find_harm(reply, checks)):
            return setback
        for attempt, objection in objections.items():
            if objection:
                self._reject_attempt(attempt, objection)
                continue
            self._unshared.update(attempt.findings)
            for finding in attempt.findings:
                has_had_trial = self._queues[finding][0].changes == attempt.candidate.changes
                if has_had_trial and finding not in attempt.measured:
                    self._reject(finding, _explain_no_gain(self._read_values(finding, reply)))
        self._accepted += helpful
        self._passed_together.append(helpful)
        return None

    def _measure(self, attempt: Attempt, reply: TrialReply) -> Objection | None:
        """Record the gains of *attempt*, or return why its first finding has none."""
        attempt.measured, attempt.not_helped, attempt.partial_gains = {}, [], reply.partial_gains
        for finding in attempt.findings:
            values = self._read_values(finding, reply)
            if values and values[0].measure == finding.measures[0] and _has_gain(values[0]):
                attempt.measured[finding] = list(filter(_has_gain, values))
                unhelped = (value for value in values if not (_has_gain(value) or None in value))
                keys = (value.measure.where[0][1] for value in unhelped if value.measure.where)
                attempt.not_helped += (name_victim(key, finding.concerns) for key in keys)
            elif finding is attempt.findings[0]:
                return _explain_no_gain(values)
        return None

    def _read_values(self, finding: TrialFinding, reply: TrialReply) -> list[MeasuredFinding]:
        measures = filter(reply.has_value, finding.measures)
        return [MeasuredFinding(item, self._question.reply.read(item), reply.read(item)) for item in measures]

    def _find_harm(self, reply: TrialReply, checks: ClusterChecks | None) -> Setback | None:
        before = self._question.reply
        if reply.harm:
            return Setback(reply.harm)
        if (before.verdict, reply.verdict) == (Verdict.BLOCKED, Verdict.OUTAGE):
            return Setback(Objection(ObjectionCode.UNBLOCKS_OUTAGE))
        if before.verdict is not None and reply.verdict is not None and reply.verdict > before.verdict:
            return Setback(Objection(ObjectionCode.HARMFUL, f"the verdict becomes {reply.verdict}"))
        was_permanent, permanent = _list_permanent(before), _list_permanent(reply)
        if len(permanent) > len(was_permanent):
            permanent -= self._before.down_now  # what a fix repairs can then fail, and is still better off
        if len(permanent) > len(was_permanent):
            return Setback(Objection(ObjectionCode.WORSE, min(permanent - was_permanent)))
        if checks is None:
            return None
        if objection := checks.compare_impacts(before.impacts, reply.impacts):
            return Setback(objection)
        most = THOROUGH_FAILURES_PER_TRIAL if self._budget.is_unlimited else FAILURES_PER_TRIAL
        for node in islice(checks.list_nodes_to_fail(), int(min(most, self._budget.failure_runs))):
            self._budget.failure_runs -= 1
            if setback := checks.check_failure(node, reply):
                return setback
        return None

    # All fixes together

    def _fit_together(self) -> bool:
        """Give the accepted fixes what they need together, and return True. If nothing does, withdraw the last."""
        accepted = self._accepted
        if not 1 < len(accepted) <= MAX_SINGLE_TRIALS or any(
            set(accepted) <= set(group) for group in self._passed_together
        ):
            return True
        supplied = [(attempt, list(attempt.nodes), dict(attempt.quotas)) for attempt in accepted]
        if self._repair(accepted, asks=False) is None and self._keep_their_gains(accepted):
            return True
        for attempt, nodes, quotas in supplied:
            attempt.nodes, attempt.quotas = nodes, quotas
        self._reject_attempt(accepted.pop(), Objection(ObjectionCode.CONFLICTS))
        return False

    def _keep_their_gains(self, group: Sequence[Attempt]) -> bool:
        """Return True unless a fix of *group* undoes another. Only those that change the same workload are measured."""
        counts = Counter(workload for attempt in group for workload in attempt.candidate.workloads)
        sharing = [attempt for attempt in group if any(counts[key] > 1 for key in attempt.candidate.workloads)]
        if not sharing:
            return True
        question, changes = self._question, _join_changes(group)
        findings = [finding for attempt in sharing for finding in attempt.measured]
        try:
            reply = question.ask(ChangedCluster(question, question.apply_changes(changes), changes, findings))
        except ScenarioError:
            return False
        return all(_has_gain(value) for finding in findings for value in self._read_values(finding, reply)[:1])

    def _describe_accepted(self, attempt: Attempt) -> Fix:
        earlier = self._accepted[: self._accepted.index(attempt)]
        fix = describe_tried(attempt, earlier, self._question.case.cluster.nodes)
        for candidate, objection in filter(None, map(self._rejected.get, attempt.measured)):
            if attempt.candidate.terms.is_undo and candidate.terms.raises_quota:
                return with_rejected_quota(fix, candidate, objection)
        return fix

    def _list_fixes(self) -> Iterator[Fix]:
        attempts = {finding: attempt for attempt in reversed(self._accepted) for finding in attempt.measured}
        left: dict[tuple[Fix, str], list[TrialFinding]] = {}
        for finding, queue in self._queues.items():
            if queue and finding not in attempts:
                left.setdefault((queue[0], self._untried.get(finding, "")), []).append(finding)
        for finding, queue in self._queues.items():
            if attempt := attempts.get(finding):
                yield self._describe_accepted(attempt)
                continue
            if finding in self._rejected:
                candidate, objection = self._rejected[finding]
                if objection.code is ObjectionCode.UNBLOCKS_OUTAGE and candidate.terms.adds_standby:
                    yield describe_switchover(candidate, finding)
                    continue
                yield describe_rejected(candidate, finding, objection)
            if queue:
                why = self._untried.get(finding, "")
                yield describe_untried(queue[0], left[queue[0], why], why)


def _explain_error(error: ScenarioError) -> Setback:
    names_pods = ".selector.pods." in str(error.path)  # a fault may name pods that a candidate replaces
    return Setback(Objection(ObjectionCode.REPLACES_NAMED_PODS if names_pods else ObjectionCode.INVALID))


def _group_attempts(attempts: Sequence[Attempt]) -> Iterator[Sequence[Attempt]]:
    """Yield the *attempts* that share a rollout. None may lean on the room that another makes."""
    shared = [attempt for attempt in attempts if not _makes_room(attempt)]
    for keeps_nodes in (True, False):
        if group := [attempt for attempt in shared if attempt.candidate.terms.keeps_nodes is keeps_nodes]:
            yield group
    yield from ([attempt] for attempt in attempts if attempt not in shared)


def _separate(attempts: Sequence[Attempt]) -> list[Sequence[Attempt]]:
    """Return each of a few *attempts* by itself. Halves of many usually pass, which takes far fewer trials."""
    if len(attempts) <= MAX_SINGLE_TRIALS:
        return [[attempt] for attempt in attempts]
    middle = len(attempts) // 2
    return [attempts[:middle], attempts[middle:]]


def _explain_no_gain(values: Sequence[MeasuredFinding]) -> Objection:
    is_undecided = not values or values[0].after is None
    return Objection(ObjectionCode.UNDECIDED if is_undecided else ObjectionCode.NO_GAIN)


def _supply(group: Sequence[Attempt], setback: Setback, *, shares_nodes: bool) -> bool:
    """Give the attempts behind *setback* the quota or the nodes that remove it. Return False if none do.

    Several attempts get nodes only if it *shares_nodes*, because each must otherwise show how many it needs alone.
    """
    changes = _join_changes(group)
    for attempt in group:
        own_quotas = setback.quotas_by_candidate.get(attempt.candidate, {})
        attempt.raise_quotas(setback.quotas if len(group) == 1 else own_quotas)
    takers = [attempt for attempt in group if not attempt.candidate.terms.keeps_nodes]
    if takers and not setback.quotas and (shares_nodes or len(group) == 1) and (likes := setback.find_nodes()):
        blamed = [attempt for attempt in takers if attempt.candidate.workloads & setback.workloads]
        last = (blamed or [attempt for attempt in takers if attempt.candidate.workloads] or takers)[-1]
        shared = Counter(_list_new_nodes(group)) - Counter(_list_new_nodes([last]))
        last.nodes += [*(like for like in shared.elements() if like in likes), *likes]
    return _join_changes(group) != changes


def join_changes(groups: Iterable[Sequence[Change]]) -> tuple[Change, ...]:
    """Return the options that make several fixes together. They share equal ones, such as their new nodes."""
    return tuple(list_changes(reduce(or_, map(Counter, groups), Counter[Change]()).elements()))


def _join_changes(group: Sequence[Attempt]) -> tuple[Change, ...]:
    return join_changes(attempt.changes for attempt in group)


def _list_new_nodes(group: Sequence[Attempt]) -> list[str]:
    return list_copied_nodes(_join_changes(group))


def _makes_room(attempt: Attempt) -> bool:
    adds_nodes = any(change.option == "add_node" or find_copied_node(change) for change in attempt.changes)
    return adds_nodes or attempt.candidate.terms.raises_quota


def _overlap(first: Fix, second: Fix) -> bool:
    """Return True if *first* includes *second*, or if they change the same workload or field."""
    is_included = Counter(second.changes) <= Counter(first.changes)
    return is_included or bool(first.workloads & second.workloads) or _contradict(first.changes, second.changes)


def _is_meant_for(host: Attempt, finding: TrialFinding, own: Fix) -> bool:
    """Return True if *host* includes the *own* candidate of *finding*, rules it out, or is for the same kind of harm.

    Any other fix ends the finding only by accident, as a spare node ends a stalled rollout.
    """
    changes = host.candidate.changes
    is_alike = host.findings[0].measures[0].table == finding.measures[0].table
    return is_alike or Counter(own.changes) <= Counter(changes) or _contradict(changes, own.changes)


def _would_undo(candidate: Fix, accepted: Attempt) -> bool:
    """Return True if *candidate* contradicts the *accepted* fix. It may raise a limit that was not yet high enough."""
    only_raises_limits = candidate.terms.raises_quota and not candidate.workloads
    return not only_raises_limits and _contradict(candidate.changes, accepted.changes)


def _contradict(changes: Sequence[Change], others: Sequence[Change]) -> bool:
    """Return True if *changes* and *others* give one field different values."""
    fields = {name_field(change): change for change in others if name_field(change)}
    return any(fields.get(name_field(change), change) != change for change in changes)


def _has_gain(value: MeasuredFinding) -> bool:
    return value.before is not None and value.after is not None and is_gain(value.measure, value.before, value.after)


def _list_permanent(reply: TrialReply) -> set[str]:
    return {str(cause.object) for cause in ROOT_CAUSES.read(reply.tables) if cause.permanent}
