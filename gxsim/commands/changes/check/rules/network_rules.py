"""Report network policies that deny declared dependencies, consensus traffic, DNS lookups or ingress traffic."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.cluster_network import ClusterNetwork, policy_key
from gxsim.analysis.inputs.input_summary import find_split_groups
from gxsim.commands.changes.check.rules.single_point_rules import describe_impact
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import CONNECTION, ERROR, WARNING, Finding
from gxsim.loader.source_locations import ObjectField
from gxsim.model.k8s.network_policy import EGRESS
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.denied_dependencies import find_denied_declared
from gxsim.simulation.dependencies.graph import GROUP, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.health import steady_state_health
from gxsim.simulation.dependencies.propagation import FAILS, find_down_by_policy, propagate_failure


def denied_dependency_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report denied dependencies and their impact, with one finding per policy and caller."""
    graph = inspection.single_points.graph
    groups = defaultdict[tuple[Vertex, str], list[Dependency]](list)
    for dependency, denial in find_denied_declared(graph):
        groups[denial.policy, _finding_object(graph, dependency)].append(dependency)
    failing = set(find_down_by_policy(graph)) if groups else set()
    for (policy, name), dependencies in groups.items():
        denied = [dependency for dependency in dependencies if graph.restrictions.denied[dependency].state == FAILS]
        sources = (dependency.source for dependency in denied if dependency.source in failing)
        down = [vertex for vertex in graph.with_dependents(sources) if vertex in failing]
        ungrouped = (dependency for dependency in denied if not dependency.group)
        is_required = any(dependency.is_certain and dependency.kind != TELEMETRY for dependency in ungrouped)
        reasons = [*dict.fromkeys(graph.restrictions.denied[dependency].why for dependency in (*denied, *dependencies))]
        impact = describe_impact(inspection.single_points, down)
        effect = f"takes down {impact}" if impact else f"denies a dependency of {name}"
        finding = Finding(
            object=name,
            rule=CONNECTION,
            severity=ERROR if down or is_required else WARNING,
            after="denied" if denied else "denied in part",
            message=_with_impact("; ".join(reasons), impact),
            problem=f"NetworkPolicy {policy.name} denies a dependency",
            fix=f"Allow the traffic of {name} in {policy.title}",
            summary=f"{policy.title} {effect}",
            cause=policy,
            root_cause=policy,
            effect=Verdict.PERMANENT_OUTAGE if down else Verdict.DEGRADED,
            weight=len(down),
        )
        yield inspection.with_location(finding, [ObjectField(policy)])


def partitioned_group_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report consensus groups that a policy partitions. It is an error if no majority remains."""
    graph = inspection.single_points.graph
    if not (inspection.cluster.network_policies and graph.vertices_by_kind(GROUP)):
        return
    health = steady_state_health(inspection.state, inspection.case.model)
    for group, why, fails in find_split_groups(health):
        verdicts = (link.denial.verdict for link in health.intrinsic.voter_links[group].denied_connections())
        policies = [Vertex(*policy_key(policy)) for verdict in verdicts for policy in verdict.policies]
        states = propagate_failure(graph, [group]) if fails else {}
        down = [vertex for vertex, state in states.items() if state == FAILS and vertex != group]
        impact = describe_impact(inspection.single_points, down)
        finding = Finding(
            object=group.key,
            rule=CONNECTION,
            severity=ERROR if fails else WARNING,
            after="no majority" if fails else "fewer members",
            message=_with_impact(why, impact),
            problem="NetworkPolicy partitions the members",
            summary=f"a NetworkPolicy partitions the members of {group.key}",
            cause=next(iter(policies), None),
            effect=Verdict.PERMANENT_OUTAGE,
            weight=len(down),
        )
        yield inspection.with_location(finding, map(ObjectField, policies))


def _finding_object(graph: Graph, dependency: Dependency) -> str:
    """Return the name of the calling workload or Service, or of the target if the caller is outside the cluster."""
    return (dependency.source if dependency.source in graph.workloads else dependency.caller or dependency.target).key


def _with_impact(message: str, affected: str) -> str:
    return f"{message}. This takes down {affected}" if affected else message


def network_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report denied ingress traffic and DNS lookups. ``denied_dependency_findings`` covers declared dependencies."""
    if not inspection.cluster.network_policies:
        return
    network = ClusterNetwork(inspection.case, inspection.state)
    for party, direction, is_outage, why, _ in network.find_denied_traffic():
        selecting = (policy for end in party.ends for policy in network.policies.selecting(end, direction))
        cause = next(map(policy_key, selecting), party.vertex)
        problem = "DNS lookups are denied" if direction == EGRESS else "ingress traffic is denied"
        finding = Finding.on(
            party.vertex,
            CONNECTION,
            ERROR if is_outage else WARNING,
            why,
            after="denied",
            problem=problem,
            summary=f"{party.vertex.key}: {problem}",
            cause=cause,
            root_cause=(cause, direction),
            effect=Verdict.PERMANENT_OUTAGE,
        )
        yield inspection.with_cause_location(finding)
