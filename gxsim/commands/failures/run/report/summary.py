"""Sum up the impacts of a run in a headline, risks and the rows of a table."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, OomKill
from gxsim.analysis.failures.outage.impact import LEADING_KINDS, Impact, is_route, worst_verdict
from gxsim.analysis.failures.outage.user_harms import HarmKind, UserHarm, list_entry_points
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.mechanisms import MechanismFinder
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.side_effects import FAULT, REQUESTS
from gxsim.commands.failures.run.fixes import MEASUREMENTS, RunRecords, list_notable_impacts
from gxsim.kube.state import PENDING
from gxsim.kube.state.degradation import BANDWIDTH, DELAY, LOSS, PARTITION
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.common.risk import Risk
from gxsim.report.failures.connection_errors import error_clause
from gxsim.report.failures.effects import NAMES, UNTIL_THE_END, Wording, describe_effect
from gxsim.report.failures.event_risks import EventRisks
from gxsim.report.failures.headlines import has_part_in, list_user_harms
from gxsim.report.failures.impact_rows import (
    ImpactRow,
    describe_row,
)
from gxsim.report.failures.impacts import (
    ShortNames,
    background_clause,
    describe_entry_points,
)
from gxsim.report.failures.overloads import find_overload_assumption
from gxsim.report.failures.user_harms import find_share_assumption, word_harm
from gxsim.report.text.formatting import approximate_duration, counted, listed, plural
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import CausalStep
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.simulation.results.health import is_policy
from gxsim.simulation.results.scope import resolve_scope
from gxsim.simulation.results.services import SERVICES
from gxsim.util.sentences import as_sentence

MAX_HEADLINE_LENGTH = 88
CLAUSE_NAMES_WIDTH = 36
NAMED_BY_NOUN = (FAULT, REQUESTS.kind, graph.PATH, graph.ENTRY, graph.CHANNEL)  # their titles can be capitalised
COMPLETIONS = (Effect.REQUESTS_SUCCEED, Effect.QUORUM_KEPT, Effect.DRAINED, Effect.ROLLED_OUT, Effect.JOB_COMPLETES)
MIN_DOWN_SHARE = 0.95  # users who lose fewer of their connections are shown with that share
MIN_ERROR_SHARE = 0.01  # below it, the node that is cut off still serves its users from its own pods
STAYING_CODES = (ReasonCode.VOLUMES_AFFECTED, ReasonCode.LOCAL_VOLUME, ReasonCode.ZONAL_VOLUME, ReasonCode.NODE_NAME)
LINK_FAULTS = {
    PARTITION: "a network partition cuts off {}",
    DELAY: "the network of {} is slow",
    LOSS: "the network of {} loses packets",
    BANDWIDTH: "the network of {} has too little bandwidth",
}


class RunSummary:
    """Words what a run does to the objects of *namespace*, or to the whole cluster.

    ``caused`` are the impacts that were not there before, and ``outages`` those of them that users may notice as down.
    """

    def __init__(self, result: Result, namespace: str = ""):
        self.scope = resolve_scope(result.case, namespace)
        self.result, self.short_name = result.limit_impacts(namespace), ShortNames(result.state)
        self.impacts, self.title = self.result.impacts, self.short_name.title
        self.caused = [impact for impact in self.impacts if not impact.is_preexisting]
        self.outages = [impact for impact in self.caused if impact.is_felt]
        self.ongoing = [impact for impact in self.impacts if impact.is_incident and not impact.is_background]
        self._shown = list_notable_impacts(self.result)

    @cached_property
    def records(self) -> RunRecords:
        return RunRecords(self.result)

    @property
    def judged(self) -> Assessment:
        return self.records.assessment

    @cached_property
    def describe(self) -> Callable[[Impact], ImpactRow]:
        """The function that words an impact."""
        return OutageWording(self.result, self.judged.judge).describe

    @property
    def rows(self) -> list[ImpactRow]:
        """The words for each impact."""
        return list(map(self.describe, self._shown))

    @cached_property
    def event(self) -> EventRisks:
        return EventRisks(self.records, self.describe)

    @cached_property
    def risks(self) -> list[Risk]:
        """The harms that need a fix, without it."""
        stuck = self.records.stuck
        return [
            replace(risk, harm=f"rollout stuck, with {risk.harm}") if risk.key in stuck else risk
            for risk in self.event.open
        ]

    @cached_property
    def first_risk(self) -> Risk | None:
        """The first of the risks that the run brings about. The headline begins with it."""
        return next((risk for risk in self.risks if not risk.impacts[0].is_preexisting), None)

    @cached_property
    def harms(self) -> list[UserHarm]:
        """The harms to users, beginning with those of the first risk."""
        return list_user_harms(self.judged.judge, self.first_risk, self.caused)

    @property
    def other_rows(self) -> list[ImpactRow]:
        """The words for what no risk stands for, such as a rollout that completes or the share of failed requests."""
        if not self.risks:
            return self.rows
        as_risks = {impact for risk in self.risks for impact in risk.impacts}
        others = (impact for impact in self._shown if impact not in as_risks)
        return [self.describe(impact) for impact in others if impact.effect in (*MEASUREMENTS, *COMPLETIONS)]

    def wording(self, impact: Impact) -> Wording:
        """Return the words for *impact*, whose clause marks an assumed load."""
        wording = describe_effect(impact)
        if impact.is_overload:
            clause = mark_assumed(wording.clause, find_overload_assumption([impact], self.result.beginning))
            return replace(wording, clause=clause)
        return wording

    @property
    def services_down(self) -> list[Impact]:
        """The outages of Services, direct or through a dependency."""
        return self._outages_of(graph.SERVICE)

    @property
    def service_count(self) -> int:
        """The number of Services that have pods or go down."""
        names = {row.service for row in SERVICES.read(self.result.tables)} | {down.name for down in self.services_down}
        return sum(map(self.scope.has, names))

    def _outages_of(self, kind: str) -> list[Impact]:
        return [outage for outage in self.outages if outage.object.kind == kind]

    def headline(self) -> str:
        """Sum up the run in one sentence, which begins with the first risk and explains the verdict."""
        verdict = worst_verdict(self.impacts)
        if verdict is Verdict.OK:
            return self._all_clear()
        if worst_verdict(self.caused) < verdict:
            return self._ongoing_headline()
        clauses = list(self._outage_clauses())
        ranked = [self._find_lead(self.first_risk), *self.caused] if self.first_risk else self.caused
        worst = next(impact for impact in ranked if impact.verdict is verdict)
        if _is_pause(worst):
            return f"The run {background_clause(filter(_is_pause, self.caused))}."
        is_stated = worst.effect is Effect.STALLS and verdict.is_error
        if worst_verdict(self.outages) < verdict and not is_stated:
            clauses = list(dict.fromkeys([self._clause(worst), *clauses]))
        if worst.effect is Effect.LATENCY_UNKNOWN:  # what is known comes first
            clauses[:0] = [self._clause(impact) for impact in self.caused if impact.effect is Effect.SLOW_WRITES][:1]
        needed = list(dict.fromkeys(filter(None, [self._first_clause(), *clauses[:1]])))
        if Verdict.UNKNOWN != verdict < Verdict.OUTAGE:
            return f"No outage, but {'; '.join(needed)}."
        clauses = list(dict.fromkeys([*needed, *clauses]))
        fitting = sum(len("; ".join(clauses[: end + 1])) < MAX_HEADLINE_LENGTH for end in range(len(clauses)))
        text = "; ".join(clauses[: max(len(needed), fitting)])
        names = [
            *(str(risk.subject) for risk in self.risks),
            *describe_entry_points(list_entry_points(self.outages)),
        ]
        if worst.object.kind not in NAMED_BY_NOUN:
            names.append(self.title(worst))
        return as_sentence(text, names)

    def _first_clause(self) -> str:
        """Return the clause of the first risk: what it does to users, or else to its subject. It is "" for none."""
        risk = self.first_risk
        if risk is None:
            return ""
        for harm in self.harms:
            if harm.kind is not HarmKind.DATA and has_part_in(risk, harm) and not risk.stake.loses_data:
                return self._describe_harm(harm)
        impact = self._find_lead(risk)
        if not risk.stake.is_down:
            return self._clause(impact) if impact in self.caused else ""
        if impact.vertex == graph.CONTROL_PLANE:
            return _describe_control_plane(impact)
        # The other leading kinds have their own clauses among those of the outages.
        return "" if impact.object.kind in LEADING_KINDS else f"{risk.name} is {risk.outcome}"

    def _find_lead(self, risk: Risk) -> Impact:
        """Return the impact that words *risk* best. A stuck rollout says more than the pods that it lacks."""
        for impact in self.caused if risk.key in self.records.stuck else ():
            if impact.object == risk.subject and impact.effect is Effect.ROLLOUT_STUCK:
                return impact
        return risk.impacts[0]

    def _describe_harm(self, harm: UserHarm) -> str:
        words = word_harm(harm, UNTIL_THE_END)
        return mark_assumed(f"{words.statement} {words.lasts}", find_share_assumption(harm, self.result.beginning))

    def _clause(self, worst: Impact) -> str:
        """Return the headline clause of *worst*, filled in with the names of all objects that share it."""
        clause = self.wording(worst).clause
        alike = (impact for impact in self.caused if impact.verdict is worst.verdict)
        names = list(dict.fromkeys(self.title(impact) for impact in alike if self.wording(impact).clause == clause))
        fitting = (text for count in (3, 2) if len(text := listed(names, count)) <= CLAUSE_NAMES_WIDTH)
        return clause.replace(NAMES, next(fitting, listed(names, 2)))

    def _ongoing_headline(self) -> str:
        names = list(dict.fromkeys(self.title(impact) for impact in self.impacts if impact.is_incident))
        ongoing = f"{listed(names, 2)} {plural(len(names), 'is', 'are')} already down"
        return f"{ongoing}; {next(self._outage_clauses(), 'nothing else goes down')}."

    def _all_clear(self) -> str:
        """Return the headline for a run in which nothing goes down."""
        if clause := error_clause(self.caused, UNTIL_THE_END):
            return f"Nothing goes down, but {clause}."
        if degraded := sum(impact.effect is Effect.FEWER_ENDPOINTS for impact in self.caused):
            return (
                f"Nothing goes down, but {counted(degraded, 'Service')} {plural(degraded, 'loses', 'lose')} endpoints."
            )
        if self.result.timeline.fault_events:
            return f"The {plural(len(self.result.case.scenario.faults), 'fault causes', 'faults cause')} no outage."
        return "Nothing goes down."

    def _outage_clauses(self) -> Iterator[str]:
        """Yield what users notice first, then the control plane, Services, quorums and workloads."""
        yield from self._user_clauses()
        yield from map(_describe_control_plane, self._outages_of(graph.CONTROL_PLANE.kind))
        lead = next((risk for risk in self.risks if risk.stake.is_down), None)
        if lead and lead.impacts[0].object.kind not in LEADING_KINDS:
            yield f"{lead.name} is {lead.outcome}"
            if len(self.outages) == 1:
                return
        if services := self.services_down:
            share = f"{len(services)} of {counted(self.service_count, 'Service')}"
            share = "the only Service" if self.service_count == 1 else share
            yield f"{share} {plural(len(services), 'goes', 'go')} down {_lasts(services)}"
        others = (outage for outage in self.outages if outage.object.kind not in (*LEADING_KINDS, graph.SERVICE))
        by_noun = {
            "quorum": self._outages_of(graph.GROUP),
            "workload": [outage for outage in others if not is_route(outage)],
        }
        for noun, down in by_noun.items():
            if down:
                subject = f"{noun} {self.short_name(down[0].name)} is" if len(down) == 1 else f"{len(down)} {noun}s are"
                yield f"{subject} {'lost' if noun == 'quorum' else 'down'} {_lasts(down)}"
        yield from (f"cluster DNS is down {_lasts([dns])}" for dns in self._outages_of(graph.DNS.kind))

    def _user_clauses(self) -> Iterator[str]:
        """Yield the harms to users. Lost data has the clause of its own row."""
        harms = [harm for harm in self.harms if harm.kind is not HarmKind.DATA]
        yield from map(self._describe_harm, harms)
        failing_effects = (Effect.SOME_REQUESTS_FAIL, Effect.REQUESTS_FAIL)
        failing = [impact for impact in self.caused if impact.effect in failing_effects]
        if failing and self.outages and all(harm.kind in (HarmKind.HOSTS, HarmKind.LEDGER) for harm in harms):
            yield self.wording(failing[0]).clause


def _describe_control_plane(outage: Impact) -> str:
    return f"the control plane is down {_lasts([outage])}"


def _is_pause(impact: Impact) -> bool:
    return impact.is_down and impact.is_background


def _lasts(outages: Sequence[Impact]) -> str:
    """Say how long *outages* last, as in "for up to ~6m", or how many last until the end of the run."""
    if permanent := sum(outage.is_permanent for outage in outages):
        return UNTIL_THE_END if permanent == len(outages) else f"({permanent} {UNTIL_THE_END})"
    downtimes = {approximate_duration(outage.observed_s) for outage in outages}
    longest = approximate_duration(max(outage.observed_s for outage in outages))
    return f"for {longest}" if len(downtimes) == 1 else f"for up to {longest}"


class OutageWording:
    """Words the impacts of a run, and traces its outages to their faults. *judge* has its cluster at the start."""

    def __init__(self, result: Result, judge: Judge):
        self.result, self._mechanisms = result, MechanismFinder(judge)
        self._health = Health(result.timeline, result.case.model, result.services)

    def describe(self, impact: Impact) -> ImpactRow:
        """Word *impact*. An outage that begins in its own object gets its root cause."""
        mechanism, outage = self._mechanisms.of_impact(impact), impact.outage
        effect = ""
        if outage and impact.is_down and (share := self._find_failed_share(impact, outage)) < MIN_DOWN_SHARE:
            effect = f"{share:.0%} errors" if share >= MIN_ERROR_SHARE else "cut off"
        row = describe_row(impact, UNTIL_THE_END, mechanism, self.result.beginning, effect=effect)
        if outage is None or impact.effect is Effect.LOSES_MEMBER:
            return row
        if len(outage.intervals) > 2 and row.downtimes_s:
            row = replace(row, remark=f"in all ({len(outage.intervals)} times)")
        if impact.dependency or is_route(impact) or impact.root_cause is None:
            return row
        root = impact.root_cause.vertex
        if root.kind == graph.WRONG_ADDRESS:
            row = replace(row, mechanism=replace(mechanism, reasons=()))
        elif is_policy(root.qualified_name) and any(map(_names_policy, row.mechanism.reasons)):
            return row
        row = row.with_reasons(self._describe_root(impact, impact.root_cause))
        is_explained = any(reason.code in STAYING_CODES for reason in row.mechanism.reasons)
        if not is_explained and (error := self._find_fit_error(outage)):
            reasons = (*row.mechanism.reasons, Reason.unschedulable(error))
            row = replace(row, mechanism=replace(row.mechanism, reasons=reasons))
        return row

    def _find_fit_error(self, outage: Outage) -> FitError | None:
        """Return why no node fits a pod behind *outage*, if the scheduler still says so halfway through it."""
        timeline, longest = self.result.timeline, max(outage.intervals, key=lambda part: part.to_s - part.from_s)
        halfway_s = (longest.from_s + longest.to_s) / 2
        unbound = timeline.at("pod_exists", halfway_s).astype(bool) & (timeline.at("pod_node", halfway_s) == PENDING)
        keys = {timeline.state.pod_key(pod) for pod in self._health.intrinsic.pods(outage.vertex) if unbound[pod]}
        events = (event for event in timeline.list_events_about(keys) if event.time_s <= halfway_s)
        return next(filter(None, reversed([event.fit_error for event in events])), None)

    def _find_failed_share(self, impact: Impact, outage: Outage) -> float:
        """Return the share of connections that fail in *outage*. A node that is cut off may serve some of its users."""
        errors, root = self.result.errors.get(impact.object), impact.root_cause
        if not (errors and impact.object.kind == graph.ENTRY and root and root.vertex.kind == graph.LINK):
            return 1.0
        return max(errors.mean(interval.from_s, interval.to_s) for interval in outage.intervals)

    def _describe_root(self, impact: Impact, step: CausalStep) -> str:
        """Describe *step*, the root cause of *impact*. Return "" if the mechanism of *impact* includes it."""
        root = step.vertex
        if root.kind == graph.NODE:
            return _describe_node(impact, step)
        if root.kind == graph.DISK:
            return f"the disk of {root.name} is {'full' if step.state == FAILS else 'nearly full'}"
        if root.kind == graph.LINK:
            return self._describe_link(root.name)
        if root.kind == graph.WRONG_ADDRESS:
            return f"it connects to {root.name}, but there is no such Service"
        if is_policy(root.qualified_name):
            return f"NetworkPolicy {root.name} denies that connection"
        is_own = root == impact.vertex or root.kind == graph.ZONE or step.reason.code is ReasonCode.BECAUSE
        return "" if is_own or step.reason == impact.reason else f"it begins in {root.title}: {brief_text(step.reason)}"

    def _describe_link(self, fault: str) -> str:
        """Say what the network fault named *fault* does to whom."""
        timeline = self.result.timeline
        degradations = [degradation for degradation in timeline.degradations if degradation.fault == fault]
        if not degradations:
            return f"the network fault {fault} is under way"
        nodes = {timeline.node_names[node] for degradation in degradations for node in degradation.near.nodes}
        pods = {timeline.pod_names[pod] for degradation in degradations for pod in degradation.near.pods}
        names = nodes or pods
        targets = min(names) if len(names) == 1 else counted(len(names), "node" if nodes else "pod")
        return LINK_FAULTS[degradations[0].action].format(targets)


def _names_policy(reason: Reason) -> bool:
    inner = reason.details.get("reason")
    return "policy" in reason.details or (isinstance(inner, Reason) and _names_policy(inner))


def _describe_node(impact: Impact, step: CausalStep) -> str:
    """Say what happens to the node in *step*, unless it simply fails."""
    node = step.vertex.name
    if step.reason.code is ReasonCode.FAULT_UNDER_WAY and isinstance(impact.payload, OomKill):
        return f"the fault {step.reason.object} exhausts the memory of {node}"
    if step.reason.code is ReasonCode.NODE_CORDONED:
        return f"{with_node_noun(node)} is cordoned"
    is_partitioned = step.reason.code is ReasonCode.NODE_PARTITIONED
    return f"{with_node_noun(node)} is cut off from the control plane" if is_partitioned else ""
