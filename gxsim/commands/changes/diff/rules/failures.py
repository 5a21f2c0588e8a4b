"""Compare the outcomes of node and zone failures on both sides of a change, and report what is new or worse."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from math import inf
from typing import NamedTuple

from gxsim.analysis.base.runs.failures import FailureKey
from gxsim.analysis.base.runs.work_budget import skipped_failure_notes
from gxsim.analysis.base.state.service_status import find_unready_services
from gxsim.analysis.failures.outage.comparison import TIMING_NOISE, SweepImpacts, Tolerance, compare_sweeps
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import MAX_EXHAUSTIVE
from gxsim.analysis.failures.outage.impact import Impact, is_election, sort_impacts
from gxsim.analysis.failures.targets.judge import disruption_of
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.remediation.causes import NodeOutOfMemory, Preempted, Unschedulable
from gxsim.analysis.fixes.remediation.chooser import list_reason_codes
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.diff.rules.control_plane import control_plane_findings, label_with_leader
from gxsim.commands.changes.diff.rules.failure_domains import NODE, ChangeScope, Suspicion, is_trade_of_victims
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.base.failure_causes import (
    NODE_TIMING_TOLERANCE_S,
    OutageCause,
    format_downtime,
    get_causes,
)
from gxsim.commands.changes.review.base.side_effects import select_side_effects, side_effect_finding
from gxsim.commands.changes.review.findings import ERROR, SEE_SURVIVE, WARNING, Downtime, Finding, Key, worst_verdict
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, SERVICE, Vertex
from gxsim.simulation.reasons import ReasonCode
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import counted, listed

NO_CONTROL_PLANE = "That failure also takes down the control plane, so no pod is replaced or failed over."
WAITS_FOR_API = frozenset(
    {ReasonCode.NO_CONTROL_PLANE, ReasonCode.FAILOVER_WAITS_FOR_API, ReasonCode.FAILOVER_WAITS_FOR_OPERATOR}
)
PLACEMENT_REMARK = "No rule keeps the scheduler from placing its pods there"
OTHER_NODE_NOISE = Tolerance(NODE_TIMING_TOLERANCE_S)
CUT_OFF = "replacement pods cannot reach their dependencies"
OUTAGE_CAUSES = {SERVICE: "no endpoint", GROUP: "no quorum"}


class FailureOutage(NamedTuple):
    """The *impact* of the failure of a node or zone that takes an object down."""

    domain: FailureKey
    impact: Impact
    details: OutageCause

    @property
    def subject(self) -> tuple[str, str]:
        """The identity of the object on both sides of a change, even if the kind of a workload changes."""
        kind = self.impact.object.kind
        return kind if kind in OUTAGE_CAUSES else "", self.impact.name

    @property
    def duration_s(self) -> float:
        return self.impact.outage.downtime_s if self.impact.outage else inf

    @property
    def lacks_capacity(self) -> bool:
        return isinstance(self.details.cause, Unschedulable | Preempted | NodeOutOfMemory)


def failure_findings(scope: ChangeScope, known: Sequence[Finding], suite: Suite) -> tuple[list[Finding], list[Note]]:
    """Return the findings on failures that are worse than before, and notes on those that were not simulated.

    Suspect failures are simulated whatever the size of the cluster, until *known* or they hold an error. With a
    *suite*, which may accept that error, all are. The others are simulated while the budget lasts.
    """
    change, ratings = scope.change, scope.rate_failures()
    control_plane = [*control_plane_findings(change)]
    if not ratings:
        return control_plane, []
    comparison, budget, sweep = FailureComparison(scope), scope.create_budget(), change.new.sweep
    always_simulated = Suspicion.UNDECIDED if suite.has_targets else Suspicion.LONGER_OUTAGE
    has_error, skipped = False, dict[FailureKey, Suspicion]()
    with step(SIMULATE, "failures") as progress:
        for done, (key, rating) in enumerate(ratings.items()):
            progress.advance(done, len(ratings))
            work = scope.estimate_work(key)
            is_wanted = budget.can_afford(work) or (bool(suite) and rating >= always_simulated)
            if not (is_wanted or has_error) and rating >= Suspicion.UNDECIDED:
                has_error = done > 0 and worst_verdict([*known, *control_plane, *comparison.outage_findings()]).is_error
                is_suspect = rating >= Suspicion.LONGER_OUTAGE and done < MAX_EXHAUSTIVE
                is_wanted = not has_error and (is_suspect or work <= budget.remaining_for_verdict)
            if is_wanted:
                budget.charge(work)
                comparison.domains.append(key)
                sweep.evaluate(change.new.failures[key])
            else:
                skipped[key] = rating
        outages = list(_weigh(comparison.outage_findings()))
        if control_plane:
            outages = [comparison.blame_control_plane(outage, control_plane[0]) for outage in outages]
        findings = [*control_plane, *outages, *comparison.side_effect_findings(known)]
    return findings, list(_notes(scope, skipped))


def _weigh(findings: Iterable[Finding]) -> Iterator[Finding]:
    """Yield *findings* with weights that rank them like their impacts, so that a quorum precedes its members."""
    by_impact = {finding.impacts[0]: finding for finding in findings}
    for position, impact in enumerate(sort_impacts(by_impact)):
        yield replace(by_impact[impact], weight=-position)


def _notes(scope: ChangeScope, skipped: Mapping[FailureKey, Suspicion]) -> Iterator[Note]:
    """Yield the gap for the *skipped* failures that may be worse than before, and say how the others were judged."""
    undecided = [key for key, rating in skipped.items() if rating >= Suspicion.UNDECIDED]
    yield from skipped_failure_notes(ObjectRef(key.kind.capitalize(), "", key.name) for key in undecided)
    if others := skipped.keys() - undecided:
        subject = f"one scheduling order for {counted(len(others), 'unsimulated failure')}"
        reason = "dependencies, rescheduling and bounds on memory and CPU show no new harm"
        yield Note(category=ASSUMED, subject=subject, reason=reason)
    if short := sorted(scope.shortages.already_short):
        subject = f"an unchanged capacity shortage (if {short[0].label} fails)"
        names = listed([key.label for key in short])
        reason = f"capacity was already short for {names}; scheduling order decides which pods stay Pending"
        yield Note(category=ASSUMED, subject=subject, reason=reason, first=True)


class FailureComparison:
    """Compares the failures of ``domains`` after a change with the worst comparable ones before it."""

    def __init__(self, scope: ChangeScope):
        self.scope, self.change, self.domains = scope, scope.change, list[FailureKey]()
        self._baselines = [*dict.fromkeys((self.change.restarted, self.change.old))]
        self._outages: dict[tuple[ClusterView, FailureKey], dict[tuple[str, str], FailureOutage]] = {}

    def outage_findings(self) -> Iterator[Finding]:
        """Report the longest worsened outage of each object, preferring a node failure to a zone failure."""
        outages = [outage for key in self.domains for outage in self._find_outages(self.change.new, key).values()]
        seen, reported = set[tuple[object, ...]](), set[tuple[str, str]]()
        for outage in sorted(outages, key=lambda outage: (outage.domain.kind, -outage.duration_s)):
            kind = outage.subject, outage.domain.kind, outage.details.is_cut_off
            if outage.subject in reported or kind in seen or self._was_down(outage) or self._replaces_victim(outage):
                continue
            seen.add(kind)
            before = self._worst_before(outage)
            if self._is_worse(outage, before):
                reported.add(outage.subject)
                yield self._finding(outage, before)

    def blame_control_plane(self, finding: Finding, weakness: Finding) -> Finding:
        """Give *finding* the cause and the fix of *weakness* if it lasts only because the control plane is down too.

        No pod is replaced and no operator acts then, so more replicas of either would be the wrong fix.
        """
        [impact], downtime, sweep = finding.impacts, finding.downtime, self.change.new.sweep
        if downtime is None or downtime.after_s < inf or impact.object.kind == GROUP:
            return finding
        damages = (sweep.evaluate(self.change.new.failures[key]) for key in self.domains)
        down = next((damage.down for damage in damages if impact in damage.down), ())
        if not any(other.vertex == CONTROL_PLANE and other.is_permanent for other in down):
            return finding
        if not downtime.before_s and WAITS_FOR_API.isdisjoint(list_reason_codes(impact.reason)):
            return finding
        return replace(finding, fix=weakness.fix, root_cause=weakness.root_cause, explanation=NO_CONTROL_PLANE)

    def side_effect_findings(self, known: Sequence[Finding]) -> Iterator[Finding]:
        """Warn of new side effects, except the overloads and denied connections that *known* reports already."""
        old, new = self.change.restarted, self.change.new
        overloaded = {finding.object for finding in known if finding.rule == "overload" and finding.before}
        denied = {finding.object for finding in known if finding.rule == "connection"}
        reported = {(name, Effect.OVERLOADED) for name in overloaded} | {(name, Effect.DENIED) for name in denied}
        for domain in sorted(self.domains):
            damage = new.sweep.evaluate(new.failures[domain])
            for impact in select_side_effects(new, damage.impacts):
                if (impact.name, impact.effect) in reported:
                    continue
                keys = self._domains_before(old, domain, [impact.vertex])
                before = (SweepImpacts(old.sweep.evaluate(old.failures[key]).impacts) for key in keys)
                if all(compare_sweeps(impacts, SweepImpacts([impact]), OTHER_NODE_NOISE) for impacts in before):
                    reported.add((impact.name, impact.effect))
                    yield side_effect_finding(new, damage, impact)

    def _find_outages(self, side: ClusterView, domain: FailureKey) -> dict[tuple[str, str], FailureOutage]:
        """Return the outages that the failure of *domain* causes on *side*, by subject."""
        if (side, domain) not in self._outages and domain in side.failures:
            damage = side.sweep.evaluate(side.failures[domain])
            causes = get_causes(damage)
            down = (impact for impact in damage.down if impact.vertex in causes)
            outages = (FailureOutage(domain, impact, causes[impact.vertex]) for impact in down)
            self._outages[side, domain] = {outage.subject: outage for outage in outages}
        return self._outages.get((side, domain), {})

    def _was_down(self, outage: FailureOutage) -> bool:
        """Return True if the object existed before the change and was down even without a failure."""
        old, workloads = self.change.old, outage.details.workloads
        if outage.impact.object.kind == SERVICE:
            return outage.impact.name in self._unready_before
        return all(key in old.workloads and not old.pods[key] for key in workloads) and bool(workloads)

    @cached_property
    def _unready_before(self) -> set[str]:
        return {*find_unready_services(self.change.old.state)}

    def _replaces_victim(self, outage: FailureOutage) -> bool:
        """Return True if the failure lacked capacity before too, and the scheduling order now picks other victims."""
        if not self._is_bystander(outage):
            return False
        workloads = self._find_down_workloads(outage) if outage.lacks_capacity else ()
        if workloads and all(self.scope.shortages.was_at_risk(outage.domain, key) for key in workloads):
            return True
        before, after = (self._find_victims(side, outage.domain) for side in (self.change.restarted, self.change.new))
        return is_trade_of_victims(before, after)

    def _is_bystander(self, outage: FailureOutage) -> bool:
        """Return True if the change edits neither the object nor a dependency that is down with it."""
        return self.scope.related.isdisjoint((*outage.details.workloads, *self._find_down_workloads(outage)))

    def _find_down_workloads(self, outage: FailureOutage) -> Sequence[Key]:
        """Return the workloads whose missing pods cause *outage*: its dependencies that are down, or else its own."""
        needed = set[Key](self.change.new.classifier.graph.serving_closure(outage.impact.vertex))
        return [key for key in outage.details.down_workloads if key in needed] or outage.details.workloads

    def _find_victims(self, side: ClusterView, domain: FailureKey) -> set[tuple[str, str]]:
        """Return the unedited objects that go down for lack of capacity when *domain* fails on *side*."""
        outages = self._find_outages(side, domain).values()
        return {outage.subject for outage in outages if outage.lacks_capacity and self._is_bystander(outage)}

    def _is_worse(self, outage: FailureOutage, before: FailureOutage | None) -> bool:
        """Return True if *outage* is new, or exceeds *before* by more than timing noise."""
        if before is None:
            return True
        is_same = before.domain == outage.domain and self.scope.keeps_leader
        old = SweepImpacts([replace(before.impact, object=outage.impact.object)])  # its kind may have changed
        return bool(compare_sweeps(old, SweepImpacts([outage.impact]), TIMING_NOISE if is_same else OTHER_NODE_NOISE))

    def _worst_before(self, outage: FailureOutage) -> FailureOutage | None:
        """Return the longest outage of the same object without the change, or None if there is none.

        The search stops early at an outage that is as long as *outage*.
        """
        old_stores = self._list_old_stores(outage)
        worst = None
        vertices = [outage.impact.vertex, *(Vertex(*key) for key in (*outage.details.workloads, *old_stores))]
        for old in self._baselines:
            for domain in self._domains_before(old, outage.domain, vertices):
                outages = self._find_outages(old, domain)
                before = _lookup_outage(outages, outage) or _lookup_store_outage(outages, old_stores)
                if before and before.details.down_workloads and outage.details.is_cut_off:
                    continue  # a failed dependency is a different weakness from losing its own pods
                if before and (worst is None or before.duration_s > worst.duration_s):
                    worst = before
                if not self._is_worse(outage, worst):
                    return worst
        return worst

    def _list_old_stores(self, outage: FailureOutage) -> list[Key]:
        """Return the old stores that a new object is compared with, if it is down as part of their replacement."""
        if not self.change.new_stores or outage.impact.vertex in self.change.old.classifier.graph.vertices:
            return []
        workloads = {*outage.details.workloads, *self._find_down_workloads(outage)}
        return [old for old, new in self.change.new_stores.items() if new in workloads]

    def _domains_before(self, old: ClusterView, domain: FailureKey, vertices: Sequence[Vertex]) -> Iterator[FailureKey]:
        """Yield the failures that may have done on the *old* side what that of *domain* now does to *vertices*."""
        if domain in old.failures:
            yield domain
        others = [key for vertex in vertices for key in old.find_fatal_failures(vertex)]
        if old is self.change.restarted:
            others += [*self.domains, *(key for key in old.failures if key not in self.change.new.failures)]
        yield from (key for key in dict.fromkeys(others) if key in old.failures and key.kind in (NODE, domain.kind))

    def _is_due_to_scoring(self, outage: FailureOutage, before: FailureOutage | None) -> bool:
        """Return True if the outage is due only to scheduler scoring of pods whose placement rules did not change.

        The pods then share a node, or run on a node that the control plane needs, although capacity is available
        elsewhere.
        """
        change, scope, details = self.change, self.scope, outage.details
        workloads = [key for key in details.down_workloads or details.workloads if key in scope.affected]
        if change.changes_nodes or change.changes_model or not workloads:
            return False
        if not all(key not in scope.weakened and change.keeps_scheduling_rules(key) for key in workloads):
            return False
        down = change.new.sweep.evaluate(change.new.failures[outage.domain]).down
        stops_control_plane = any(impact.vertex == CONTROL_PLANE and impact.is_permanent for impact in down)
        is_together = before is None and all(len(change.new.pods[key]) > 1 for key in workloads)
        return stops_control_plane or (is_together and outage.duration_s < inf)

    def _finding(self, outage: FailureOutage, before: FailureOutage | None) -> Finding:
        """Build the finding that *outage* is new or longer than *before*.

        It is only a warning if the object is new or in the background, or if scheduler scoring alone explains it.
        """
        change, (domain, impact, details) = self.change, outage
        name, is_service = impact.name, impact.object.kind == SERVICE
        is_new = bool(details.workloads) and not any(change.restarted.pods.get(key) for key in details.workloads)
        is_new = is_new and not (is_service and any(item.key == name for item in change.old.state.cluster.services))
        is_due_to_scoring = not is_new and self._is_due_to_scoring(outage, before)
        after, was = format_downtime(outage.duration_s), format_downtime(before.duration_s) if before else "none"
        duration = after if outage.duration_s == inf else f"for {after}"
        before_s = before.duration_s if before else 0.0
        label, failure = domain.label, label_with_leader(domain, self.scope.leader)
        if change.has_assumed_nodes:
            label = failure = f"one {domain.kind}"
        cause = details.why or OUTAGE_CAUSES.get(impact.object.kind, "no ready pod")
        fix: Proposal | str = SEE_SURVIVE.format(name=name)
        if details.is_cut_off:
            cause, fix = CUT_OFF, f"Allow the traffic of {name} from every node that it may run on"
        elif details.cause:
            fix = change.new.propose_fix(details.cause)
        message = f"losing {failure} takes it down {duration} ({'new' if is_new else f'was {was}'}): {cause}"
        outcome = f"takes down {name}"
        if impact.object.kind == GROUP and not is_election(impact):
            outcome = f"breaks the quorum of {name}"
        return Finding(
            object=name,
            rule=f"{domain.kind}-loss",
            severity=WARNING if is_new or is_due_to_scoring or impact.is_background else ERROR,
            before="" if is_new else was,
            after=after,
            message=f"{message}. {PLACEMENT_REMARK}" if is_due_to_scoring else message,
            summary=f"losing {label} now {outcome}{' for longer' if before else ''}",
            fix=fix,
            failed_node=domain.name if domain.kind == NODE and not change.has_assumed_nodes else "",
            downtime=Downtime(label, None if is_new else before_s, outage.duration_s),
            cause=impact.vertex if is_service else None,
            workloads=(*details.workloads, *(key for key in details.down_workloads if key in self.scope.affected)),
            impacts=(impact,),
            failure=disruption_of(domain.kind),
        )


def _lookup_outage(outages: Mapping[tuple[str, str], FailureOutage], like: FailureOutage) -> FailureOutage | None:
    """Look up the outage of the same object. A workload's outage is recorded under its Service, if it has one."""
    workloads = set(like.details.workloads)
    if like.subject in outages or like.impact.object.kind in OUTAGE_CAUSES or not workloads:
        return outages.get(like.subject)
    services = (outage for outage in outages.values() if outage.impact.object.kind == SERVICE)
    direct = (outage for outage in services if not (outage.details.why or outage.details.is_cut_off))
    return next((outage for outage in direct if workloads <= set(outage.details.workloads)), None)


def _lookup_store_outage(
    outages: Mapping[tuple[str, str], FailureOutage], stores: Sequence[Key]
) -> FailureOutage | None:
    """Look up the longest outage of the *stores*, or of a Service that they provide."""
    own = (outage for outage in outages.values() if not {*outage.details.workloads}.isdisjoint(stores))
    return max(own, key=lambda outage: outage.duration_s, default=None)
