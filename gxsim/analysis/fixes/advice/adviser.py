"""The one source of the fixes of ``survive``, ``check``, ``lose``, ``drain``, ``run``, ``paths`` and ``whatif``.

Start with ``Adviser.propose``. ``Adviser.list_candidates`` prepares the proposals for ``try_fix``.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.fix_locations import FixLocation, find_fix_location
from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.failures.outage.effects import FailedConnections
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.races import Outcome, RaceRow
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.root_causes import (
    Harm,
    JudgedFailure,
    RootCause,
    find_root_causes,
    find_workload,
    focus_on_victim,
)
from gxsim.analysis.fixes.advice.candidate import draft_fix
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, join_changes
from gxsim.analysis.fixes.remediation.causes import Preempted, Unavailability
from gxsim.analysis.fixes.remediation.chooser import (
    RemedyChooser,
    list_reason_codes,
    propose_for_errors,
    propose_for_root_cause,
    propose_for_standbys,
    propose_for_timeout,
)
from gxsim.analysis.fixes.remediation.effect_remedies import (
    propose_for_effect,
    propose_for_orphaned_webhook,
    propose_for_question,
    propose_for_traffic_policy,
    propose_unsealing,
)
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.fixes.remediation.preemption import propose_for_preemption
from gxsim.analysis.fixes.remediation.proposal import MAX_CANDIDATES, Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.fixes.remediation.shared_service import propose_shared_service
from gxsim.analysis.fixes.remediation.unready_pods import propose_for_broken_components
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table, TypedCell
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP
from gxsim.simulation.reasons import Cause, ReasonCode
from gxsim.simulation.reasons.broken_components import blames_stopped_component
from gxsim.simulation.results.unrecovered import UnrecoveredRow
from gxsim.util.sentences import join_sentences
from gxsim.util.units import listed
lazy from gxsim.analysis.fixes.advice.chart_fallback import prefer_writable

Trouble = RootCause | Impact | Proposal  # a finding brings its own Proposal
HITS_ANY_POD = frozenset({ReasonCode.PREEMPTED_BY, ReasonCode.PVC_NOT_FOUND})  # so more pods would not help
MAX_NAMES = 3


class Adviser:
    """Proposes the fixes for what goes wrong in the cluster of *judge*.

    Parameters
    ----------
    event
        The nodes that fail or are drained, if all trouble stems from one event.
    unrecovered
        The table of a Scenario's run that says why pods are down at its end. Its remedies are the last resort.
    for_pending
        The steps after which all Pending pods of the event find a node. They replace a node for a single workload.
    budget
        That of the trials. An unlimited one is for a plan, whose fixes also end the harm behind the reported one.
    """

    def __init__(
        self,
        judge: Judge,
        *,
        event: Unavailability | None = None,
        unrecovered: Table[UnrecoveredRow] | None = None,
        for_pending: Proposal | None = None,
        budget: TrialBudget | None = None,
    ):
        self._judge, self._event = judge, event
        self._unrecovered = unrecovered.records() if unrecovered else []
        self._for_pending = for_pending
        self._case, self._state = judge.classifier.case, judge.classifier.state
        self._for_plan = budget is not None and budget.is_unlimited
        self._chooser = RemedyChooser(judge, event, for_plan=self._for_plan)
        self._finder = RemedyFinder(self._state, self._case.objects)
        self._proposals: dict[int, tuple[Trouble, tuple[Proposal, ...]]] = {}  # hashing a RootCause is slow

    def propose(self, trouble: Trouble) -> tuple[Proposal, ...]:
        """Return the proposals that end *trouble*, best first. There is at least one, and none is simulated."""
        if isinstance(trouble, Proposal):
            return (trouble,)
        if id(trouble) not in self._proposals:
            cause = self._find_cause(trouble)
            proposals = tuple(dict.fromkeys(map(self._share_nodes, self._list_proposals(cause))))
            if self._is_placement_futile(cause):
                proposals = tuple(proposal for proposal in proposals if not _changes_placement(proposal))
            self._proposals[id(trouble)] = trouble, proposals or (self._propose_last_resort(cause),)
        return self._proposals[id(trouble)][1]

    def list_candidates(self, troubles: Sequence[Trouble]) -> list[Fix]:
        """Return what to try for *troubles*, which share a cause and a fix. Each candidate has the changes for all."""
        troubles = self._without_parts(troubles)
        choices = [self._list_choices(trouble) for trouble in troubles]
        shared = self._propose_for_all(troubles)
        candidates = []
        for position, proposal in enumerate([shared, *choices[0][1:]]):
            others = (next(filter(choices[0][position].is_like, other), other[0]) for other in choices[1:])
            candidates.append(self._join_proposals(troubles, [proposal, *others]))
        if all(candidate.can_be_tried for candidate in candidates) and not isinstance(troubles[0], Proposal):
            last_resorts = [self._propose_last_resort(self._find_cause(troubles[0]))]
            candidates += [self._join_proposals(troubles[:1], last_resorts)] if len(troubles) == 1 else []
        return candidates

    def _list_choices(self, trouble: Trouble) -> list[Proposal]:
        proposals = (candidate for proposal in self.propose(trouble) for candidate in proposal.candidates)
        return list(dict.fromkeys(proposals))[:MAX_CANDIDATES]

    def _join_proposals(self, troubles: Sequence[Trouble], proposals: Sequence[Proposal]) -> Fix:
        """Word the first of *proposals* for all of them. Each is for one of *troubles*."""
        first, cluster, keys = proposals[0], self._case.cluster, self._judge.applications.deployment_keys
        places = tuple(dict.fromkeys(filter(None, map(self._find_place, troubles, proposals, strict=True))))
        names = list(dict.fromkeys(proposal.name for proposal in proposals))
        if len(first.workloads) > 1 and first.workloads.issuperset(names[1:]):  # it is for all of them already
            proposals, names = [first], names[:1]
        parts = [draft_fix(proposal.rename(keys), cluster) for proposal in proposals]
        if names[1:] and not all(map(first.has_words_of, proposals)):
            others = listed([keys.get(name, name) for name in names[1:]], MAX_NAMES)
            first = replace(first, remains=join_sentences([first.remains, f"Do the same for {others}"], ". "))
        elif names[1:]:
            together = listed([keys.get(name, name) for name in names], MAX_NAMES)
            first = first.rename({first.name: together if first.like else f"each of {together}"})  # they share a node
        return replace(
            draft_fix(first.rename(keys), cluster, places),
            changes=join_changes(part.changes for part in parts) if parts[0].changes else (),
            assumes=tuple(dict.fromkeys(text for part in parts for text in part.assumes)),
            commands=tuple(dict.fromkeys(command for part in parts for command in part.commands)),
            patches=tuple(patch for part in parts for patch in part.patches),
            stages=tuple(dict.fromkeys(stage for part in parts for stage in part.stages)),
            workloads=frozenset[str]().union(*(part.workloads for part in parts)),
            unconfirmed=frozenset[str]().union(*(part.unconfirmed for part in parts)),
        )

    def _propose_for_all(self, troubles: Sequence[Trouble]) -> Proposal:
        """Return the proposal for the first of *troubles*. If that only adds nodes, count them for all together."""
        first = self.propose(troubles[0])[0]
        if not all(step.like for step in first.steps):
            return first
        workloads = {self.propose(trouble)[0].name for trouble in troubles}
        causes = [self._find_cause(trouble) for trouble in troubles if not isinstance(trouble, Proposal)]
        if not causes or len(workloads) == 1:
            return first
        shared = self._chooser.propose_shared_nodes(causes, workloads)
        return shared if shared and shared.workloads >= workloads else first

    def _without_parts(self, troubles: Sequence[Trouble]) -> Sequence[Trouble]:
        """Leave out the members whose only clients are other members, such as the database of a Fabric peer."""
        if len(troubles) == 1 or not self.propose(troubles[0])[0].has_objection(ObjectionCode.ONE_MEMBER):
            return troubles
        causes = [trouble for trouble in troubles if isinstance(trouble, RootCause)]
        members = {cause.object for cause in causes}
        outermost = []
        for cause in causes:
            if members.isdisjoint(find_workload(self._judge, item.impact.object) for item in cause.dependants):
                outermost.append(cause)
        return outermost or troubles

    def _find_cause(self, trouble: RootCause | Impact) -> RootCause:
        if isinstance(trouble, RootCause):
            return trouble
        failure = JudgedFailure("", None, self._judge.judge([trouble], None))
        return find_root_causes(self._judge, [failure], lambda _: True)[0]

    def _list_proposals(self, cause: RootCause) -> Iterator[Proposal]:
        """Yield the proposals for *cause*, the more specific ones first."""
        impact = cause.lead.impact
        if (repair := propose_for_broken_components(self._state, self._case)) and self._awaits_components(cause):
            yield repair
            return
        if unsealing := propose_unsealing(self._judge, cause):
            yield unsealing
            return
        if repair := propose_for_orphaned_webhook(self._state, impact, find_workload(self._judge, cause.object)):
            yield repair
            return
        if other_image := self._chooser.propose_other_image(cause):
            yield other_image  # any other fix would start pods that cannot get it either
            return
        if cause.own and (waiting := _propose_waiting(impact)):
            yield waiting
        if cause.own and impact.obstacle and impact.obstacle.remedy:
            yield _convert_recorded_remedy(impact.obstacle.remedy, cause.object)
        if shared_service := propose_shared_service(self._judge, cause):
            yield shared_service
        hits_any_pod = not HITS_ANY_POD.isdisjoint(list_reason_codes(impact.reason))
        known_remedies = () if hits_any_pod else self._finder.for_cause(cause, self._judge.applications)
        if known_remedies and cause.failure is Disruption.DRAIN and impact.is_permanent:
            # A place for the evicted pod is far less work than a migration, and ends the outage within a restart.
            yield from filter(None, [self._chooser.propose_node(cause)])
        yield from (Proposal.from_known(known, str(cause.object)) for known in known_remedies)
        yield from propose_for_standbys(self._state, (judgement.impact for judgement in cause.judgements))
        yield from filter(None, map(propose_for_timeout, cause.own))
        yield from filter(None, (propose_for_traffic_policy(judgement.impact) for judgement in cause.own))
        if proposal := propose_for_root_cause(impact) or propose_for_effect(impact) or propose_for_question(impact):
            yield proposal
        choice = self._chooser.choose(cause)
        restates_known = known_remedies and choice.proposal.details.get("known")
        if choice.proposal.remedy is not Remedy.UNKNOWN and not restates_known:
            yield prefer_writable(choice.proposal, self._case) if self._for_plan else choice.proposal
        if cause.remedy and not impact.obstacle:
            yield Proposal.from_text(cause.remedy, cause.object)
        if choice.kind is Remedy.UNKNOWN and (proposal := self._chooser.propose_node(cause)):
            yield proposal

    def _awaits_components(self, cause: RootCause) -> bool:
        """Return True if *cause* is that of the control plane, or lasts because one of its components is broken."""
        impact = cause.lead.impact
        is_etcd = impact.object.kind == GROUP and CONTROL_PLANE in self._judge.classifier.graph.direct_dependents(
            impact.vertex
        )
        return impact.vertex == CONTROL_PLANE or is_etcd or blames_stopped_component(impact.reason)

    def _is_placement_futile(self, cause: RootCause) -> bool:
        is_drain = cause.failure is Disruption.DRAIN  # it takes one node at a time
        return self._event is not None and not is_drain and self._event.defeats_any_placement(self._state)

    def _share_nodes(self, proposal: Proposal) -> Proposal:
        """Return the nodes for all Pending pods in place of a *proposal* that only adds nodes for some of them."""
        shared = self._for_pending
        only_adds_nodes = all(step.like or step.remedy is Remedy.NODE_FOR_VICTIM for step in proposal.steps)
        if shared and only_adds_nodes and proposal.name in shared.workloads and shared.new_nodes:
            return shared
        return proposal

    def _propose_last_resort(self, cause: RootCause) -> Proposal:
        heals = cause.harm is Harm.OUTAGE and cause.lead.downtime_s not in (None, math.inf)
        drains_quorum = cause.object.kind == GROUP and cause.failure is Disruption.DRAIN
        if drains_quorum and cause.harm is Harm.OUTAGE and not heals:
            return Proposal(Remedy.SPREAD_MEMBERS, str(cause.object))
        victim = focus_on_victim(self._judge, cause).object
        obstacle = cause.lead.impact.obstacle
        if obstacle and obstacle.blocks and obstacle.cause == Cause.PDB:
            return Proposal(Remedy.RELAX_PDB, str(victim))
        if heals:
            return Proposal(Remedy.ACCEPT, str(victim))
        # Only trouble that exists already has events and logs to read.
        remedy = Remedy.UNKNOWN if cause.harm is Harm.DOWN_NOW else Remedy.REDESIGN
        return self._find_recorded_remedy(victim) or Proposal(remedy, str(victim))

    def _find_recorded_remedy(self, ref: ObjectRef) -> Proposal | None:
        """Return the remedy that the run has recorded for the pods behind *ref* that are still down at its end."""
        workload = find_workload(self._judge, ref)
        for pods in self._unrecovered:
            if pods.workload == str(workload) and pods.remedy:
                return _convert_recorded_remedy(pods.remedy, workload)
        return None

    def _find_place(self, trouble: Trouble, proposal: Proposal) -> FixLocation | None:
        """Return where the user makes the change of *proposal*. A new node has no such place."""
        if (
            (proposal.like and not proposal.then)
            or proposal.remedy.facts.is_elsewhere
            or proposal.has_objection(ObjectionCode.ONE_MEMBER)
        ):
            return None
        ref = proposal.subject or self._workloads_by_key.get(proposal.name)
        if ref is None and proposal.changes:
            ref = proposal.changes[0].object
        if ref is None and not isinstance(trouble, Proposal):
            ref = trouble.object
        if ref is None or ref.kind == "Node":
            return None
        workloads = self._judge.applications.workloads(ref)
        return find_fix_location(self._case, ObjectRef(*workloads[0]) if workloads else ref)

    @cached_property
    def _workloads_by_key(self) -> dict[str, ObjectRef]:
        workloads: dict[str, ObjectRef] = {}
        for workload in self._judge.classifier.graph.workloads:
            workloads.setdefault(workload.key, ObjectRef(*workload))
        return workloads


def _changes_placement(proposal: Proposal) -> bool:
    return proposal.remedy.facts.places_pods or any(fix.kind.facts.places_pods for fix in proposal.fixes)


def propose_for_impact(impact: Impact) -> Proposal | None:
    """Return the proposal that follows from *impact* alone, for a screen that has no root causes."""
    if isinstance(impact.payload, FailedConnections):
        proposal = propose_for_errors(impact)
        return None if proposal.remedy is Remedy.UNKNOWN else proposal
    return propose_for_effect(impact) or propose_for_question(impact)


def propose_for_races(races: Table[RaceRow]) -> list[Proposal]:
    """Return the proposals for the Services that go down in some orders of scheduling, but not in the one shown."""
    services: dict[Preemptor | None, list[str]] = {}
    for race in races.records():
        if race.outcome == Outcome.GOES_DOWN and not race.value:
            services.setdefault(race.preempted_by or None, []).append(race.object)
    return [propose_for_preemption(Preempted(listed(names, 2), by)) for by, names in services.items()]


def _propose_waiting(impact: Impact) -> Proposal | None:
    """Return what to do while a pod that is missing in a drain stays with its local volume. Its peers still serve."""
    obstacle = impact.obstacle
    if not (obstacle and impact.missing_pods and ReasonCode.DRAIN_LOCAL_VOLUME in list_reason_codes(impact.reason)):
        return None
    return Proposal(Remedy.AWAIT_NODE, str(impact.object), {"node": obstacle.node})


def _convert_recorded_remedy(remedy: TypedCell | str, subject: ObjectRef) -> Proposal:
    return remedy if isinstance(remedy, Proposal) else Proposal.from_text(str(remedy), subject)
