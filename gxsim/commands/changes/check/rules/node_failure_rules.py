"""Report what a single node failure takes down, and whether its pods fit elsewhere (N-1 capacity)."""

import math
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.impact import Impact, is_election
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.outcomes import list_unplaced_pods, pending_despite_pools
from gxsim.analysis.fit.placement.blocker_labels import describe_blockers
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.fixes.remediation.causes import Unschedulable, find_too_few_pods
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_control_plane
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.check.rules.single_point_rules import (
    describe_impact,
    find_reported_objects,
    name_hosts,
    rank_outages,
    reported_nodes,
    weigh_outages,
)
from gxsim.commands.changes.review.base.failure_causes import get_causes
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.side_effects import select_side_effects, side_effect_finding
from gxsim.commands.changes.review.findings import CLUSTER, SEE_SURVIVE, WARNING, Finding
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.operators.failover import can_fail_over
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import READY, ClusterState
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS, Constraint, FitError
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, SERVICE, Vertex
from gxsim.util.units import counted, listed

NODE_LOSS, CAPACITY = "node-loss", "capacity"
MAX_NAMED = 3
SEPARATING_FILTERS = ("InterPodAffinity", "NodePorts")
CAPACITY_FILTERS = ("NodeResourcesFit", "NodeVolumeLimits", PodTopologySpread.name)


def node_failure_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn of what a node failure takes down and no ``single-point`` finding reports, as with single replicas.

    A node whose pods the input places gets one finding. Where gxsim places them, each object gets its own, because the
    node is arbitrary. Without Nodes, each pod's ``nodeName`` is enough to tell.
    """
    nodes, objects = reported_nodes(inspection), find_reported_objects(inspection)
    inspection = inspection.on_placeholder_nodes or inspection
    already_down = {outage.vertex for outage in inspection.current_outages} if inspection.node_damages else set()
    for name, damage in inspection.node_damages.items():
        [node] = damage.failure.nodes
        caused = (impact for impact in damage.felt if impact.vertex not in already_down)
        down = [impact for impact in caused if _is_reportable(inspection, impact, node)]
        if not down or (name in nodes and not has_assumed_nodes(inspection.cluster)):
            continue
        if node in inspection.occupied_nodes or any(impact.vertex == CONTROL_PLANE for impact in down):
            yield _node_finding(inspection, damage, down)
            continue
        for impact in (impact for impact in down if impact.vertex not in objects):
            objects.add(impact.vertex)
            yield _object_finding(inspection, damage, impact)


def side_effect_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn once per object of lost data, memory pressure, overloads and failed Jobs after a node failure."""
    findings = dict[Hashable, Finding]()
    for damage in inspection.sweep.simulated.values() if inspection.node_damages else ():
        for impact in select_side_effects(inspection.side, damage.impacts):
            key = impact.object, impact.effect
            if key not in findings:
                findings[key] = inspection.with_cause_location(side_effect_finding(inspection.side, damage, impact))
            elif findings[key].failure == damage.failure.kind:
                findings[key] = replace(findings[key], impacts=(*findings[key].impacts, impact))
    yield from findings.values()


def _is_reportable(inspection: Inspection, impact: Impact, node: int) -> bool:
    """Return True for the outage of a Service, a workload or the control plane, unless it is only a failover."""
    points = inspection.single_points
    if impact.object.kind == SERVICE:
        group = points.leader_services.get(impact.name)
        return group is None or impact.is_permanent or not can_fail_over(inspection.state, group, node)
    is_workload = impact.vertex in points.graph.workloads and bool(describe_impact(points, [impact.vertex]))
    return is_workload or (impact.vertex == CONTROL_PLANE and not is_election(impact))


def _node_finding(inspection: Inspection, damage: Damage, impacts: Sequence[Impact]) -> Finding:
    name, down = damage.failure.name, [impact.vertex for impact in impacts]
    services = [vertex for vertex in down if vertex.kind == SERVICE]
    key, affected = ("Node", "", name), describe_impact(inspection.single_points, down)
    worst = counted(len(services), "Service") if services else counted(len(down), "workload")
    if any(impact.vertex == DNS for impact in damage.down):
        worst = "cluster DNS"
    if hosts := name_hosts(inspection, down):
        affected, worst = f"{affected}, and with that {hosts}", hosts
    if CONTROL_PLANE in down:
        worst = "the control plane"
    finding = Finding.on(
        key,
        NODE_LOSS,
        WARNING,
        f"losing this node takes down {affected}",
        summary=f"losing {name} takes down {worst}",
        problem=f"failure takes down {worst}",
        fix=propose_control_plane() if CONTROL_PLANE in down else _fix(inspection, damage, services or down, name),
        failed_node=name,
        weight=weigh_outages(inspection, (vertex for vertex in down if vertex.kind in (SERVICE, CONTROL_PLANE.kind))),
        impacts=tuple(impacts),
        failure=Disruption.NODE,
    )
    return inspection.with_location(finding, [ObjectField(key)])


def _object_finding(inspection: Inspection, damage: Damage, impact: Impact) -> Finding:
    points, vertex = inspection.single_points, impact.vertex
    workloads = tuple(points.graph.backends.get(vertex, [vertex]))
    is_single = vertex in points.members and len(points.members[vertex].pods) == 1
    problem = "its only pod goes down with its node" if is_single else "a node failure takes it down, as placed here"
    if is_single and _never_leaves_failed_node(inspection.state, points.members[vertex].pods[0]):
        problem = "its only pod tolerates a failed node, and stays on it"
    finding = Finding.on(
        vertex,
        NODE_LOSS,
        WARNING,
        problem,
        summary=f"losing one node takes down {name_hosts(inspection, [vertex]) or impact.name}",
        fix=_fix(inspection, damage, [vertex], impact.name),
        workloads=workloads,
        root_cause=(Disruption.NODE, vertex),  # shares a row with its missed target
        weight=-1 / max(1, weigh_outages(inspection, [vertex])),  # after those that take others down too
        impacts=(impact,),
        failure=Disruption.NODE,
    )
    return inspection.with_location(finding, [ObjectField(key, ("spec", "replicas")) for key in workloads])


def _never_leaves_failed_node(state: ClusterState, pod: int) -> bool:
    tolerated_s = toleration_s(state.template_of(pod).tolerations, [UNREACHABLE])
    return math.isinf(tolerated_s) and not belongs_to_node(state, pod)


def _fix(inspection: Inspection, damage: Damage, down: Sequence[Vertex], name: str) -> Proposal | str:
    """Return the fix for the most important of the objects that go *down* in *damage*, for a finding on *name*."""
    ranked, causes = rank_outages(inspection, down), get_causes(damage)
    failed_pods = set(pods_on_nodes(inspection.state, damage.failure.nodes))
    simulated = (causes[vertex].cause for vertex in ranked if vertex in causes)
    cause = find_too_few_pods(inspection.single_points, ranked, failed_pods) or next(filter(None, simulated), None)
    return inspection.side.propose_fix(cause) if cause else SEE_SURVIVE.format(name=name)


def spare_capacity_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn once if the pods of a failed node would not fit on the others."""
    if not inspection.has_all_nodes:
        return
    state = inspection.state
    checker = FitChecker(state, inspection.case.profile)

    def find_unproven(failures: Iterable[Nodes]) -> list[Nodes]:
        ready = (nodes for nodes in failures if state.node_ready[nodes[0]] == READY)
        return [nodes for nodes in ready if not checker.is_certain_to_fit(nodes)]

    largest = choose_node_sets(state, 1)
    shortages = _find_shortages(inspection, find_unproven(largest))
    if not shortages:
        others = find_unproven(nodes for nodes in choose_node_sets(state, 1, len(state.nodes)) if nodes not in largest)
        further = checker.choose_further_failures(others)
        shortages = _find_shortages(inspection, further.simulated)
        inspection.skipped_nodes.update(node for (node,) in further.skipped)
    if not shortages:
        return
    worst = max(shortages, key=lambda name: len(shortages[name]))
    workloads = listed(sorted({cause.name for cause in shortages[worst]}), MAX_NAMED)
    pods = counted(len(shortages[worst]), "pod")
    nodes = listed(list(shortages), MAX_NAMED)
    summary = f"losing {worst} leaves {pods} Pending for lack of capacity"
    problem = f"no capacity for {pods} after a node failure"
    message = f"no spare capacity for a failure of {nodes}. Losing {worst} leaves {pods} of {workloads} Pending"
    errors = [cause.fit_error for cause in shortages[worst]]
    why = listed(next(filter(None, map(_shortages, errors)), [])) or describe_blockers(errors[0])
    if not any(map(_shortages, errors)) and any(Constraint.TOPOLOGY_SPREAD in error.constraints for error in errors):
        summary = f"topology spread leaves {pods} Pending if {worst} fails"
        problem = f"topology spread leaves {pods} Pending after a node failure"
        message, why = f"losing {worst} leaves {pods} of {workloads} Pending", "topology spread with DoNotSchedule"
    finding = Finding(
        object=CLUSTER,
        rule=CAPACITY,
        severity=WARNING,
        after=str(len(shortages[worst])),
        message=message,
        problem=problem,
        explanation=f"If {worst} fails, no other node fits {pods} of {workloads}: {why}.",
        summary=summary,
        why=why,
        fix=inspection.side.propose_for_failures([worst, *shortages]),
    )
    yield inspection.with_location(finding, [ObjectField(("Node", "", worst))])


def _find_shortages(inspection: Inspection, failures: Iterable[Nodes]) -> dict[str, list[Unschedulable]]:
    """Map the name of each node in *failures* to the pods that it leaves Pending, as ``headroom`` counts them.

    Placeholders, pods that get a new node, and pods that are Pending by design are left out.
    """
    shortages, profile = {}, inspection.case.profile
    for (node,) in failures:
        after = inspection.side.fail_nodes((node,))
        after = replace(after, pending=tuple(pending_despite_pools(after, profile)))
        state = after.state
        causes = [
            Unschedulable.of_pod(state, decision.pod, decision.fit_error, (node,))
            for decision in list_unplaced_pods(after)
            if decision.fit_error and not _is_meant_to_wait(state, profile, decision.pod, decision.fit_error)
        ]
        if causes:
            shortages[inspection.state.nodes[node].name] = causes
    return shortages


def _is_meant_to_wait(state: ClusterState, profile: SchedulerProfile, pod: int, error: FitError) -> bool:
    """Return True for a placeholder, and for a pod that only follows its own rules, such as one pod per node.

    Unlike anti-affinity, a spread is not meant to keep pods Pending. It does so if the failed node still counts.
    """

    def fits_without(*disabled: str) -> bool:
        filters = tuple(name for name in enabled_filters(profile) if name not in disabled)
        return bool(Framework(state, replace(profile, filters=filters)).feasible(pod).any())

    if state.template_of(pod).priority < 0:
        return True
    if _shortages(error):
        return False
    # A second blocker must not hide the first, so the nodes that the pod may use need room apart from its rules.
    is_eligible = fits_without(*SEPARATING_FILTERS, *CAPACITY_FILTERS)
    # A spread takes no room. Where anti-affinity leaves no node either, the pod would wait without it too.
    has_room = fits_without(*SEPARATING_FILTERS, PodTopologySpread.name)
    is_allowed = fits_without(*CAPACITY_FILTERS)
    return not is_eligible or (has_room and not is_allowed)


def _shortages(error: FitError | None) -> list[str]:
    """List the resources that block the pod. A host port, like anti-affinity, deliberately allows one pod per node."""
    violations = (violation for violation, _ in error.blocking) if error else ()
    constraints = CAPACITY_CONSTRAINTS - {Constraint.HOST_PORT}
    return [str(violation) for violation in violations if violation.constraint in constraints]
