"""Find the causes and the victims of the outages that a change brings about."""

import math
from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

from msgspec import structs

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import Impact, is_route, object_ref
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.outages import CONTROL_PLANE
from gxsim.analysis.failures.outage.user_harms import UserHarm, find_user_harms
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge, Judgement
from gxsim.analysis.failures.targets.mechanisms import Mechanism
from gxsim.analysis.failures.targets.root_causes import (
    JudgedFailure,
    RootCause,
    RootCauseRow,
    find_root_causes,
    find_workload,
    root_causes_table,
)
from gxsim.analysis.failures.targets.severe_harm import SevereHarm, classify_severe_harm
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.remediation.control_plane import can_host_control_plane
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_control_plane_nodes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.comparison.placement_diff import Difference
from gxsim.analysis.questions.drain.blockers import Obstacle
from gxsim.analysis.questions.drain.impacts import find_obstacle_impact
from gxsim.commands.changes.review.finding_stakes import DRAIN_RULE, find_subject
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, NOT_READY, Finding
from gxsim.commands.changes.whatif.result import WhatIf
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.pod_reasons import volume_blocker

POOL_SUBJECT, ORDER_SUBJECT = "node pools", "other orders"  # of the fixes that belong to no finding
GROWTH = (Remedy.CONTROL_PLANE, Remedy.ZONAL_CONTROL_PLANE)
MOVE_DATA = "move the data to a volume on another node before you remove {node}"


class LostVolumeCause(NamedTuple):
    """The *mechanism* by which a pod loses its volume with a node, and the *proposal* that prevents it."""

    mechanism: Mechanism
    proposal: Proposal


class ChangeCauses:
    """Traces the findings of *result* to what the change does, in the cluster ``before`` and ``after`` it."""

    def __init__(self, result: WhatIf):
        self._result, self.after = result, result.review.acceptance.judge
        # What is down after the change has no pods there, and so neither Services nor clients that show its reach.
        self.before = Judge(self.after.suite, ImpactClassifier(result.before.case, result.before.state))

    def tabulate(self) -> Table[RootCauseRow]:
        """Return the table ``root_causes``: the outages of the change itself, and then those of later failures."""
        first, last = self._result.revisions
        during, later = [], []
        for revision in last.since(first) or ():
            for outage in revision.rolled_out.interruptions:
                dependency = ObjectRef(*outage.dependency) if outage.dependency else None
                impact = Impact(
                    ObjectRef(*outage.vertex), Effect.DOWN, downtime_s=outage.downtime_s, dependency=dependency
                )
                kind = Disruption.DRAIN if outage.ends_with_drain else None
                judgements = self.before.judge([self.before.classifier.classify_impact(impact)], kind)
                during.append(JudgedFailure("", kind, judgements))
        after = self.after.without_tracking()
        for finding in self._result.review.all_findings:
            if finding.downtime and finding.failure:
                judgements = after.judge(finding.impacts, finding.failure)
                later.append(JudgedFailure(finding.downtime.failure, finding.failure, judgements))
        sides = Assessment(self.before, tuple(during)), Assessment(after, tuple(later))
        return root_causes_table([cause for side in sides for cause in side.root_causes])

    def choose_judge(self, subject: ObjectRef) -> Judge:
        """Return the judge of the side on which *subject* has workloads, preferring the old one."""
        return self.before if self.before.applications.workloads(subject) else self.after

    def with_old_workloads(self, finding: Finding) -> Finding:
        """Give the outage *finding* its workloads before the change. A Service for a role may have no pod left."""
        if not (finding.is_symptom and finding.rule == NO_ENDPOINT):
            return finding
        workloads = self.before.applications.workloads(object_ref(finding.object, SERVICE))
        return replace(finding, workloads=tuple(workloads) or finding.workloads)

    def list_obstacles(self, finding: Finding) -> list[Impact]:
        """Return the harmful obstacles that *finding* stands for, if it is about the drain of a removed node."""
        if finding.rule != DRAIN_RULE or finding.is_symptom:
            return []
        rows = (row for row in self._result.difference.drain_obstacles.records() if row.node == finding.object)
        impacts = (find_obstacle_impact(self._result.before.state, Obstacle(**structs.asdict(row))) for row in rows)
        harmful = [impact for impact in impacts if impact.is_harm and not impact.missing_pods]
        if finding.severity != ERROR:  # its other side effects are left to -v
            harmful = [impact for impact in harmful if impact.loses_files]
        return list(map(self.before.classifier.classify_impact, harmful))

    def find_lost_volume(self, finding: Finding) -> LostVolumeCause | None:
        """Explain *finding* if it is about a pod that does not start because its volume was on a removed node."""
        if finding.rule != NOT_READY:
            return None
        judge = self.choose_judge(find_subject(self.before, finding))
        return explain_lost_volume(self._result, find_subject(judge, finding))

    def find_erased_volume(self, obstacle: Impact) -> LostVolumeCause | None:
        """Explain *obstacle* if its pod loses its data with a volume on a removed node."""
        if classify_severe_harm(self.before.classifier.state, obstacle) is not SevereHarm.LOST_DATA:
            return None
        return explain_lost_volume(self._result, find_workload(self.before, obstacle.object))

    def propose(self, finding: Finding, adviser: Adviser) -> Proposal | str:
        """Return the fix for the cause of *finding*, or else that of its rule."""
        if lost := self.find_lost_volume(finding):
            return lost.proposal
        if is_eviction(finding) and finding.needs_action:
            return adviser.propose(explain_eviction(self.before, finding.impacts[0])[1])[0]
        if finding.root_cause == CONTROL_PLANE and isinstance(finding.fix, Proposal):
            return self._count_removed_members(self._keep_zone(finding.fix))
        return finding.fix

    @cached_property
    def _members(self) -> list[Node]:
        """The control-plane nodes before the change."""
        before = self._result.before
        return [before.state.nodes[node] for node in control_plane_roles(before.state, before.case.model).api_servers]

    def _keep_zone(self, proposal: Proposal) -> Proposal:
        """Put the new member of *proposal* into the zone that has lost its only one, on a new node if it needs that."""
        after = self._result.after.state
        kept_zones = {zone_of(node) for node in self._members if node.name in after.node_index}
        removed = [node for node in self._members if zone_of(node) not in {*kept_zones, ""}]
        growth = proposal.steps[-1]
        if len(removed) != 1 or growth.remedy is not Remedy.CONTROL_PLANE:
            return proposal
        zone = zone_of(removed[0])
        if not any(zone_of(node) == zone and can_host_control_plane(node) for node in after.nodes):
            proposal = propose_control_plane_nodes(removed[0].name, proposal.times, growth)
        return replace(proposal, remains=f"Put the new one in zone {zone}")

    def _count_removed_members(self, proposal: Proposal) -> Proposal:
        """Correct the size in the options of *proposal*. ``--with`` precedes ``--remove-node``, so it counts those."""
        removed = sum(node.name not in self._result.after.state.node_index for node in self._members)
        fixes = (fix._replace(size=fix.size + removed) if fix.kind in GROWTH else fix for fix in proposal.fixes)
        return replace(proposal, fixes=tuple(fixes), then=tuple(map(self._count_removed_members, proposal.then)))

    def propose_for_obstacle(self, obstacle: Impact, adviser: Adviser) -> Proposal:
        """Return the fix for one of ``list_obstacles``."""
        lost = self.find_erased_volume(obstacle)
        return lost.proposal if lost else adviser.propose(obstacle)[0]


def name_obstacle(impact: Impact) -> str:
    """Return the key by which a fix refers to the obstacle *impact*."""
    assert impact.obstacle is not None
    return f"{impact.obstacle.node} {impact.obstacle.pod}: {impact.obstacle.cause}"


def get_downtime_s(finding: Finding) -> float:
    """Return how long the object of *finding* is down, or 0."""
    return finding.downtime_s or max((impact.downtime_s or 0.0 for impact in finding.impacts), default=0.0)


def lacks_dependency(finding: Finding) -> bool:
    """Return True for the outage of something that keeps its own pods. Only a direct outage has a weight."""
    return finding.is_symptom and get_downtime_s(finding) > 0 and not finding.weight


def is_eviction(finding: Finding) -> bool:
    """Return True for an outage that begins when a drain evicts the object's own pods."""
    return finding.is_symptom and finding.failure is Disruption.DRAIN and not lacks_dependency(finding)


def explain_lost_volume(result: WhatIf, workload: ObjectRef) -> LostVolumeCause | None:
    """Explain a pod of *workload* whose local volume is on a node that *result* removes. Return None for none."""
    state = result.before.state
    removed = [row for name, row in state.node_index.items() if name not in result.after.state.node_index]
    for pod in pods_on_nodes(state, removed):
        blocker = volume_blocker(state, pod, removed) if pod_workload_key(state, pod) == str(workload) else None
        if blocker and blocker.code is ReasonCode.LOCAL_VOLUME:
            node = state.nodes[state.pod_node[pod]].name
            reason = Reason(ReasonCode.VOLUME_ON_REMOVED_NODE, details={"place": f"on {node}"})
            return LostVolumeCause(Mechanism((reason,)), Proposal.from_text(MOVE_DATA.format(node=node), workload))
    return None


def explain_eviction(judge: Judge, impact: Impact) -> tuple[Mechanism, RootCause]:
    """Return the mechanism and the root cause of *impact*, an outage that ends with a drain."""
    before = judge.classifier.state
    workloads = {workload.key for workload in judge.applications.workloads(impact.object)}
    count = sum(pod_workload_key(before, pod) in workloads for pod in before.bound_pods().tolist())
    code = ReasonCode.ONLY_POD_EVICTED if count == 1 else ReasonCode.SERVING_PODS_EVICTED
    drain = JudgedFailure("", Disruption.DRAIN, judge.judge([impact], Disruption.DRAIN))
    cause = find_root_causes(judge, [drain], lambda _: True)[0]
    return Mechanism((Reason(code, details={"noun": "replica"}),)), cause


def find_victims(judge: Judge, workload: ObjectRef, downtime_s: float) -> list[Judgement]:
    """Return what goes down or may go down while *workload* is down for *downtime_s*, including hosts."""
    graph, vertex = judge.classifier.graph, Vertex(workload.kind, workload.namespace, workload.name)
    if vertex not in graph.vertices:
        return []
    idle = {Vertex(PATH, "", path.name) for path in judge.classifier.model.paths if not path.share}
    impacts = []
    for affected, state in (propagate_failure(graph, [vertex]) | {vertex: FAILS}).items():
        if affected.kind in (SERVICE, PATH, CHANNEL) and state >= MAY_FAIL and affected not in idle:
            effect = Effect.DOWN if state == FAILS else Effect.AT_RISK
            impacts.append(Impact(ObjectRef(*affected), effect, downtime_s=downtime_s))
    others = []
    for impact in find_impacts(impacts, judge.classifier):
        if is_route(impact) or find_workload(judge, impact.object) != workload:
            others.append(impact)
    return list(judge.judge(others, None))


def find_change_harms(difference: Difference, after: Placed) -> list[UserHarm]:
    """Return what users notice of the outages in *difference*, worst first. *after* is the changed cluster."""
    downtimes_s: dict[Vertex, float] = {}
    for outage in difference.outages:
        service = service_vertex(outage.service)
        if downtime_s := outage.none_s:
            downtimes_s[service] = max(downtime_s, downtimes_s.get(service, 0.0))
    if not downtimes_s:
        return []
    classifier = ImpactClassifier(after.case, after.state)
    downtimes_s |= _find_dependent_downtimes(downtimes_s, classifier)
    down = (Impact(ObjectRef(*vertex), Effect.DOWN, downtime_s=time_s) for vertex, time_s in downtimes_s.items())
    return find_user_harms(find_impacts(down, classifier), after.case.model)


def _find_dependent_downtimes(downtimes_s: Mapping[Vertex, float], classifier: ImpactClassifier) -> dict[Vertex, float]:
    """Return the downtime of each path and channel. Temporary outages count alone, because they need not overlap."""
    graph = classifier.graph
    dependents = [Vertex(PATH, "", path.name) for path in classifier.model.paths if path.share]
    dependents += graph.vertices_by_kind(CHANNEL)
    if not dependents:
        return {}
    known = {service: time_s for service, time_s in downtimes_s.items() if service in graph.vertices}
    shortest_first = sorted((time_s, [service]) for service, time_s in known.items() if time_s < math.inf)
    shortest_first.append((math.inf, [service for service, time_s in known.items() if time_s == math.inf]))
    longest_s: dict[Vertex, float] = {}
    for downtime_s, services in shortest_first:
        states = propagate_failure(graph, services)
        longest_s |= {vertex: downtime_s for vertex in dependents if states.get(vertex) == FAILS}
    return longest_s
