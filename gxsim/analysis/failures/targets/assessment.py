"""Judge many failures, and summarise them per application."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Annotated

from msgspec import Struct, structs

from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect, Meaning
from gxsim.analysis.failures.outage.impact import LEADING_KINDS, Impact, object_ref
from gxsim.analysis.failures.targets.applications import Application
from gxsim.analysis.failures.targets.importance import ImportanceNumber, ImportanceReason
from gxsim.analysis.failures.targets.judge import (
    Judge,
    Judgement,
    Status,
    disruption_of,
)
from gxsim.analysis.failures.targets.luck import Luck
from gxsim.analysis.failures.targets.mechanisms import MechanismFinder
from gxsim.analysis.failures.targets.root_causes import (
    Estimated,
    Harm,
    JudgedFailure,
    RootCause,
    describe_reason,
    find_root_causes,
    rank_duration,
    rank_judgement,
)
from gxsim.analysis.failures.targets.unseen import AbsentBackend, UnseenOutcome, find_absent_backends, judge_unseen
from gxsim.analysis.inputs.gaps.accepted_gaps import AcceptedGaps, list_gap_patterns
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.kube.state import PENDING
from gxsim.model.base.notes import UNSEEN_PODS, Action, Gap
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.grouping import group_by


class ApplicationOutcomeRow(Row, frozen=True):
    """The worst outcome for each application and kind of failure, worst first. lose and drain have it only with a
    suite or --max-downtime.
    """

    application: Annotated[str, "Name of the release, instance or workload, or of the users or channel"]
    namespace: Annotated[str, "Its namespace; empty for DNS, the control plane, users and channels"]
    kind: Annotated[str, "app, users or channel"]
    failure: Annotated[str, "node, zone or drain; empty for any other event"]
    worst_failure: Annotated[str, "The node or zone whose failure causes the worst outcome, if any"]
    downtime_s: Annotated[float | None, "Longest downtime of any component; inf if it is permanent; empty if unknown"]
    permanent: Annotated[bool, "Whether a component stays down until repair"]
    overload_s: Annotated[float | None, "Longest overload of any component; inf if it is permanent"]
    overload_permanent: Annotated[bool, "Whether a component stays overloaded until repair"]
    data_lost: Annotated[bool, "Whether a store loses its data"]
    certain: Annotated[bool, "False if the outcome rests on an inferred dependency or an unsimulated failure"]
    target_s: Annotated[
        float | None, "Limit on the component's downtime, or on its lost writes if they decide; may be empty"
    ]
    status: Annotated[Status, "met, accepted, undecided, violated or untargeted"]
    component: Annotated[ObjectRef | str, "The Service, workload or other object that decides the status"]
    cause: Annotated[str, "Why that component is affected"]
    luck: Annotated[str, "What a met target rests on: placement, or hpa if it may leave one pod; otherwise empty"]
    unlucky_downtime_s: Annotated[
        float | None, "Downtime without that luck; inf if permanent; empty if there is no luck"
    ]
    start_within_s: Annotated[
        float | None, "How soon a pod must listen to meet the target, if its start time is unknown"
    ]
    absent_backends: Annotated[tuple, "Hosts inside the cluster that it calls and the input lacks, under a target"]
    estimated: Estimated
    importance: ImportanceNumber
    importance_reason: ImportanceReason


APPLICATIONS = TableSchema.of(
    ApplicationOutcomeRow, "applications", given_by=("gxsim survive", "gxsim lose", "gxsim drain")
)


class ApplicationOutcome(Struct, frozen=True):
    """The effect of one kind of failure on an application. ``judgements`` are sorted worst first, and never empty."""

    application: Application
    failure: Disruption | None
    worst_failure: str
    judgements: tuple[Judgement, ...]

    @property
    def worst(self) -> Judgement:
        return self.judgements[0]

    @property
    def outage(self) -> Judgement | None:
        """The longest downtime, preferring a certain one to a possible one."""
        outages = (item for item in self.judgements if item.impact.is_downtime and not item.impact.is_overload)
        return max(outages, key=lambda item: (item.impact.is_certain, rank_duration(item)), default=None)

    @property
    def overload(self) -> Judgement | None:
        """The longest overload."""
        return max((item for item in self.judgements if item.impact.is_overload), key=rank_duration, default=None)

    @property
    def stays_down(self) -> bool:
        """True if somebody notices that the application is down until repair, and that is not accepted."""
        unsettled = (judgement for judgement in self.judgements if not judgement.is_settled)
        return any(judgement.impact.is_felt and judgement.downtime_s == math.inf for judgement in unsettled)

    @property
    def loses_data(self) -> bool:
        return any(judgement.loses_data for judgement in self.judgements)


@dataclass(frozen=True)
class Assessment:
    """The judged *failures* of one cluster, or of one *namespace* in it.

    With *is_asked* they are the event that ``lose`` or ``drain`` was asked about. *gaps* are not accepted.
    *lucky* are the outages that would miss a target in another state that the rules allow. Unless it
    *counts_capacity*, the nodes are assumed to be ample.
    """

    judge: Judge
    failures: tuple[JudgedFailure, ...]
    namespace: str = ""
    is_asked: bool = False
    gaps: tuple[Gap, ...] = ()
    accepted_gaps: int = 0
    lucky: tuple[Luck, ...] = ()
    counts_capacity: bool = True

    def with_gaps(self, summary: InputSummary) -> tuple[Assessment, InputSummary]:
        """Return this assessment with the open gaps of *summary*, and *summary* without the accepted ones."""
        if not self.judge.suite:
            return self, replace(summary, accepted=AcceptedGaps())
        summary = summary.touching(Action.JUDGE, [outcome.workload.ref for outcome in self.unseen])
        touched = summary.touched_gaps
        remaining = self.judge.open_gaps(touched)
        accepted = {gap.reason for gap in touched if gap not in remaining}
        aliases = {ref: self.judge.list_gap_names(ref) for gap in touched for ref in gap.objects}
        used = AcceptedGaps(list_gap_patterns(self.judge.exceptions.used), aliases, is_reported=True)
        summary = replace(summary, accepted=used).with_notes(self.judge.exceptions.notes)
        counted_as_applications = {outcome.workload.reason for outcome in self.unseen}
        assessment = replace(
            self,
            gaps=remaining,
            accepted_gaps=len(accepted - counted_as_applications),
            counts_capacity=any(Action.COUNT in touch.actions for touch in summary.touches),
        )
        return assessment, summary

    @property
    def failing_gaps(self) -> list[Gap]:
        """The ``gaps`` that leave targets undecided.

        On ample nodes, unseen pods take nothing from others, so they do that only if a target covers them.
        """
        covered = {outcome.workload.ref for outcome in self.unseen}
        failing = []
        for gap in self.gaps:
            is_bystander = gap.reason in UNSEEN_PODS and gap.objects and covered.isdisjoint(gap.objects)
            if gap.can_fail_target and (self.counts_capacity or not is_bystander):
                failing.append(gap)
        return failing

    @cached_property
    def unseen(self) -> tuple[UnseenOutcome, ...]:
        """The workloads that a target covers but that are not simulated, the undecided ones first."""
        return judge_unseen(self.judge, self.kinds, self.namespace, is_asked=self.is_asked)

    @cached_property
    def absent_backends(self) -> tuple[AbsentBackend, ...]:
        """The hosts inside the cluster that a target rests on, and that the input lacks."""
        return find_absent_backends(self.judge, self.kinds, self.namespace, is_asked=self.is_asked)

    @property
    def has_warnings(self) -> bool:
        """True if a target rests on luck, or on a backend that the input lacks."""
        return bool(self.lucky or self.absent_backends)

    def find_unseen(self, application: Application) -> list[UnseenOutcome]:
        """List the ``unseen`` workloads of *application*."""
        return [outcome for outcome in self.unseen if outcome.application == application]

    @cached_property
    def lucky_applications(self) -> dict[Application, list[Luck]]:
        """The ``lucky`` outages by the application whose pods they concern, longest first."""
        return dict(group_by(self.lucky, lambda luck: self.judge.applications.of(luck.workload)))

    def find_luck(self, application: Application, kind: Disruption | None) -> Luck | None:
        """Return the longest outage that *application* escapes only by luck in failures of a *kind*."""
        return next((luck for luck in self.lucky_applications.get(application, ()) if luck.failure is kind), None)

    @cached_property
    def unknown_starts(self) -> dict[tuple[Application, Disruption | None], Judgement]:
        """The judgement that leaves the least time for an unknown start, by application and kind of failure."""
        judgements = [judgement for judgement in self.judgements if judgement.unknown_start]
        tightest: dict[tuple[Application, Disruption | None], Judgement] = {}
        for judgement in sorted(judgements, key=lambda item: item.start_within_s or 0.0):
            tightest.setdefault((judgement.application, judgement.failure), judgement)
        return tightest

    def counts(self, judgement: Judgement) -> bool:
        """Return True if *judgement* decides the verdict. Zones and drains do so only under a target."""
        return self.is_asked or judgement.failure is Disruption.NODE or judgement.target is not None

    @cached_property
    def judgements(self) -> tuple[Judgement, ...]:
        """The judgements that decide the verdict."""
        return tuple(item for failure in self.failures for item in failure.judgements if self.counts(item))

    def is_targeted(self, kind: Disruption | None) -> bool:
        """Return True if any target applies to failures of this *kind*."""
        suite = self.judge.suite
        return suite.asks_about(kind) or (self.is_asked and suite.default is not None)

    @property
    def has_targets(self) -> bool:
        """True if a target applies to any of the failures."""
        return any(map(self.is_targeted, self.kinds)) or any(judgement.target for judgement in self.judgements)

    @property
    def incomplete(self) -> list[JudgedFailure]:
        """The failures that may hide a violation."""
        return [failure for failure in self.failures if failure.is_incomplete and self.is_targeted(failure.kind)]

    @property
    def verdict(self) -> Verdict:
        """The worst verdict on any impact, if the failure happens."""
        floor = derive_verdict(is_uncertain=bool(self.incomplete or self.gaps), has_warnings=self.has_warnings)
        return max([floor, *(judgement.verdict for judgement in self.judgements)])

    @property
    def fails(self) -> bool:
        """True if a target is violated or undecided."""
        is_open = bool(self.incomplete or (self.failing_gaps and self.has_targets))
        return is_open or any(judgement.fails for judgement in self.judgements)

    @property
    def unsettled(self) -> list[Impact]:
        """The impacts that are neither met nor accepted."""
        return [judgement.impact for judgement in self.judgements if not judgement.is_settled]

    @property
    def has_outage(self) -> bool:
        """True if anything goes down that is neither met nor accepted."""
        return any(impact.is_down or impact.verdict >= Verdict.OUTAGE for impact in self.unsettled)

    @property
    def accepted_risks(self) -> int:
        """The number of applications, and of kinds of gap, for which an exception is needed."""
        return len(self.applications_with(Status.ACCEPTED)) + self.accepted_gaps

    def applications_with(self, status: Status) -> list[Application]:
        """List the applications that have an impact with *status*, worst first."""
        matching = {judgement.application for judgement in self.judgements if judgement.status is status}
        matching.update(outcome.application for outcome in self.unseen if outcome.status is status)
        return [application for application in self.applications if application in matching]

    @cached_property
    def unmet(self) -> dict[Application, Status]:
        """The worst status of each application that misses a target, may miss one, or needs an exception."""
        statuses = Status.ACCEPTED, Status.UNDECIDED, Status.VIOLATED
        return {application: status for status in statuses for application in self.applications_with(status)}

    @property
    def undecided(self) -> list[Application]:
        """The applications that may miss a target, but are not known to miss any."""
        return [application for application, status in self.unmet.items() if status is Status.UNDECIDED]

    @cached_property
    def kinds(self) -> list[Disruption | None]:
        """The kinds of the failures, in order."""
        return [*dict.fromkeys(failure.kind for failure in self.failures)]

    @cached_property
    def outcomes(self) -> dict[Application, dict[Disruption | None, ApplicationOutcome]]:
        """The outcomes of the applications that suffer anything. Applications and their outcomes are worst first."""
        named = [(item, failure.name) for failure in self.failures for item in failure.judgements if _is_harm(item)]
        named.sort(key=lambda pair: pair[0].application)
        named.sort(key=lambda pair: (self.counts(pair[0]), rank_judgement(pair[0])), reverse=True)
        groups = group_by(named, lambda pair: (pair[0].application, pair[0].failure))
        outcomes: dict[Application, dict[Disruption | None, ApplicationOutcome]] = {}
        for (application, kind), group in groups.items():
            judgements, names = zip(*group, strict=True)
            outcomes.setdefault(application, {})[kind] = ApplicationOutcome(application, kind, names[0], judgements)
        leading = {application: next(iter(by_kind.values())) for application, by_kind in outcomes.items()}
        return dict(sorted(outcomes.items(), key=lambda item: self._weigh(leading[item[0]]), reverse=True))

    @cached_property
    def root_causes(self) -> tuple[RootCause, ...]:
        """The causes of all ``outcomes``, worst first. Those that decide the verdict come before the others."""
        causes = find_root_causes(self.judge, self.failures, _is_harm)
        return tuple(sorted(causes, key=lambda cause: not self.counts(cause.worst)))

    @cached_property
    def open_causes(self) -> list[RootCause]:
        """The causes that need a fix or a decision, worst first, each in the kind of failure where it is worst."""
        causes: dict[tuple[ObjectRef, Harm], RootCause] = {}
        for cause in self.root_causes:
            is_down_now = cause.harm is Harm.DOWN_NOW and not self.is_asked
            is_ok = all(item.verdict is Verdict.OK for item in cause.judgements) and not is_down_now
            is_harmless = is_ok or cause.worst.is_settled or cause.is_pause
            if self.counts(cause.worst) and not is_harmless and cause.object != CLUSTER:
                causes.setdefault(cause.key, cause)
        return list(causes.values())

    @cached_property
    def mechanisms(self) -> MechanismFinder:
        """Finds how the impacts come about."""
        return MechanismFinder(self.judge)

    @cached_property
    def open_causes_by_dependant(self) -> dict[ObjectRef, list[RootCause]]:
        """The open causes that take down each dependant."""
        causes: dict[ObjectRef, list[RootCause]] = {}
        for cause in self.open_causes:
            for judgement in cause.dependants:
                causes.setdefault(judgement.impact.object, []).append(cause)
        return causes

    def _weigh(self, outcome: ApplicationOutcome) -> tuple[float, ...]:
        """Return a key that is larger for a worse outcome. Among similar ones, what users and clients need leads."""
        worst, impacts = outcome.worst, [judgement.impact for judgement in outcome.judgements]
        return (
            self.counts(worst),
            worst.status,
            outcome.stays_down,
            outcome.loses_data,
            not worst.impact.is_background,
            worst.impact.is_certain,
            round(rank_duration(outcome.outage or worst) / 60),
            any(impact.is_entry_point or impact.object.kind in LEADING_KINDS for impact in impacts if impact.is_down),
            max(self._dependents[impact.object] for impact in impacts),
        )

    @cached_property
    def _dependents(self) -> Counter[ObjectRef | None]:
        return Counter(judgement.impact.dependency for judgement in self.judgements)

    @cached_property
    def applications(self) -> list[Application]:
        """All applications, worst first."""
        known = self.judge.applications.all
        in_scope = (application for application in known if self.namespace in ("", application.namespace))
        worst = [next(iter(outcomes.values())).worst for outcomes in self.outcomes.values()]
        ordered = [judgement.application for judgement in worst if judgement.fails]
        ordered += (outcome.application for outcome in self.unseen if outcome.status is Status.UNDECIDED)
        ordered += (item.application for item in worst if self.counts(item) and not item.is_settled)
        ordered += *self.lucky_applications, *self.outcomes, *(outcome.application for outcome in self.unseen)
        return [*dict.fromkeys((*ordered, *in_scope))]

    @cached_property
    def covered(self) -> list[Application]:
        """The ``applications`` to which a target applies in any of the failures."""
        judged = {judgement.application for judgement in self.judgements if judgement.target}
        judged.update(outcome.application for outcome in self.unseen)
        find_target = partial(self.judge.find_application_target, is_asked=self.is_asked)
        return [
            application
            for application in self.applications
            if application in judged or any(find_target(application, kind) for kind in self.kinds)
        ]

    def tables(self) -> list[AnyTable]:
        """Build the table ``applications``, and ``exceptions`` if the suite has any."""
        rows = (self._build_row(application, kind) for application in self.applications for kind in self.kinds)
        exceptions = [self.judge.exceptions.table()] if self.judge.suite.exceptions else []
        return [APPLICATIONS.build(rows), *exceptions]

    def _build_row(self, application: Application, kind: Disruption | None) -> ApplicationOutcomeRow:
        outcome = self.outcomes.get(application, {}).get(kind)
        downtime_s = outcome.outage.downtime_s if outcome and outcome.outage else 0.0
        overload_s = outcome.overload.downtime_s if outcome and outcome.overload else 0.0
        is_complete = kind not in self.incomplete_kinds
        if outcome:
            target, status = outcome.worst.target, outcome.worst.status
        else:
            target = self.judge.find_application_target(application, kind, is_asked=self.is_asked)
            status = Status.MET if target else Status.UNTARGETED
        if target and not is_complete:
            status = max(status, Status.UNDECIDED)
        start, luck = self.unknown_starts.get((application, kind)), self.find_luck(application, kind)
        row = ApplicationOutcomeRow(
            application=application.name,
            namespace=application.namespace,
            kind=str(application.kind),
            failure=str(kind or ""),
            worst_failure=outcome.worst_failure if outcome else "",
            downtime_s=downtime_s,
            permanent=downtime_s == math.inf,
            overload_s=overload_s,
            overload_permanent=overload_s == math.inf,
            data_lost=bool(outcome and outcome.loses_data),
            certain=(outcome.outage or outcome.worst).impact.is_certain if outcome else is_complete,
            target_s=target.limit_s if target else None,
            status=status,
            component=outcome.worst.impact.object if outcome else "",
            cause=_describe_cause(outcome.worst) if outcome else "",
            luck=_name_luck(luck) if luck else "",
            unlucky_downtime_s=luck.downtime_s if luck else None,
            start_within_s=start.start_within_s if start and status is not Status.VIOLATED else None,
            absent_backends=tuple(item.host for item in self.absent_backends if application in item.callers),
            estimated=bool(outcome and outcome.outage and outcome.outage.impact.is_estimated),
            **self.judge.importance.of_application(application).cells,
        )
        for unseen in self.find_unseen(application):
            if kind in unseen.targets and (status is Status.UNTARGETED or status < unseen.status):
                return _with_unseen(row, unseen, kind)
        return row

    @cached_property
    def incomplete_kinds(self) -> set[Disruption | None]:
        """The kinds of failure that may have further impacts."""
        return {failure.kind for failure in self.failures if failure.is_incomplete}


def judge_damages(judge: Judge, damages: Iterable[Damage]) -> tuple[JudgedFailure, ...]:
    """Judge the failures of single nodes and zones among *damages*."""
    return tuple(
        JudgedFailure(damage.failure.name, kind, judge.judge(damage.impacts, kind), is_incomplete=damage.is_unknown)
        for damage in damages
        if (kind := disruption_of(damage.failure.kind))
    )


def judge_race(judge: Judge, service: str) -> Judgement:
    """Judge that a node failure takes down *service* in some scheduling orders, for an unknown time."""
    impact = Impact(object_ref(service, SERVICE), Effect.MAY_GO_DOWN, Reason(ReasonCode.SCHEDULING_ORDER))
    return judge.judge([judge.classifier.classify_impact(impact)], Disruption.NODE)[0]


def judge_orders(
    judge: Judge, at_risk: Mapping[str, Iterable[str]], uncompared: Iterable[str]
) -> Iterator[JudgedFailure]:
    """Judge the result of ``compare_orders``."""
    for node, services in at_risk.items():
        yield JudgedFailure(node, Disruption.NODE, tuple(judge_race(judge, service) for service in services))
    for node in uncompared:
        yield JudgedFailure(node, Disruption.NODE, (), is_incomplete=True)


def judge_disks(judge: Judge, namespace: str = "") -> tuple[JudgedFailure, ...]:
    """Judge the loss of each node's disk against the ``writes_lost`` targets. It needs no simulation."""
    names = {row: node.name for row, node in enumerate(judge.classifier.state.nodes)} | {PENDING: "its future node"}
    losses = ((name, judge.judge_disk_loss(row, namespace)) for row, name in names.items())
    return tuple(JudgedFailure(name, Disruption.NODE, judgements) for name, judgements in losses if judgements)


def needs_run(judge: Judge, predicted: Damage) -> bool:
    """Return True if only a simulation can tell whether the *predicted* damage meets its targets."""
    judgements = judge.judge(predicted.impacts, disruption_of(predicted.failure.kind))
    # Background software stops being that if it does not recover, and an accepted outage may still lose data.
    return any(judgement.downtime_s is None for judgement in judgements)


def judge_alike(judge: Judge, damages: Iterable[Damage]) -> bool:
    """Return True if *damages*, which are versions of one failure, have known downtimes and the same statuses.

    An outage can have several causes, and only a run shows whether it is put down to the one that an exception names.
    """
    trial, statuses = judge.without_tracking(), set()
    for damage in damages:
        judgements = trial.judge(damage.impacts, disruption_of(damage.failure.kind))
        if any(item.downtime_s is None or (item.exception and item.exception.takes_down) for item in judgements):
            return False
        statuses.add(frozenset((item.impact.object, item.status) for item in judgements))
    return len(statuses) == 1


def _name_luck(luck: Luck) -> str:
    return "hpa" if luck.hpa else "placement"


def _with_unseen(row: ApplicationOutcomeRow, outcome: UnseenOutcome, kind: Disruption | None) -> ApplicationOutcomeRow:
    """Return *row* with the cells that an unseen workload decides."""
    workload = outcome.workload
    return structs.replace(
        row,
        downtime_s=row.downtime_s if row.permanent else None,  # it may be down for longer than what was simulated
        certain=False,
        target_s=outcome.targets[kind].limit_s,
        status=outcome.status,
        component=workload.ref,
        cause=f"{workload.ref.kind} not simulated ({workload.reason.value})",
    )


def _is_harm(judgement: Judgement) -> bool:
    """Return True for downtime, lost data, and whatever else is an error or had to be accepted."""
    impact = judgement.impact
    if impact.effect is Effect.DRAIN_BLOCKED:  # about the drain as a whole, not an application
        return False
    if judgement.fails or judgement.status is Status.ACCEPTED:
        return True
    if impact.effect is Effect.STARTS_UNPROBED or (impact.is_preexisting and not impact.is_incident):
        return False
    is_error = judgement.verdict.is_error and impact.counts_as is not Meaning.LOST_REDUNDANCY
    return impact.is_downtime or judgement.loses_data or is_error


def _describe_cause(judgement: Judgement) -> str:
    if judgement.unknown_start and judgement.fails:
        return f"{judgement.unknown_start.workload}: {judgement.unknown_start.cause}"
    return describe_reason(judgement.impact)
