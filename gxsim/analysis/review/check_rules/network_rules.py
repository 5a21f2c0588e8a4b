"""Report network policies that deny declared dependencies, consensus traffic, DNS lookups or ingress traffic."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.connectivity.one_connection import DENIED
from gxsim.analysis.connectivity.peers import OUTSIDE, Party
from gxsim.analysis.core.input_summary import apart_at_start
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.base.network import LOOKUPS, NetworkSide, key_of_policy
from gxsim.analysis.review.check_rules.single_point_rules import at_stake
from gxsim.analysis.review.findings import CUT, ERROR, WARNING, Finding
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.graph import DNS, GROUP, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.health import health_at_rest
from gxsim.simulation.dependencies.refused_needs import refused_and_stated
from gxsim.simulation.dependencies.states import FAILS, failing_by_policies, failing_without


def refused_need_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report denied dependencies and their impact, with one finding per policy and caller."""
    graph = inspection.single_points.graph
    groups = defaultdict[tuple[Vertex, str], list[Dependency]](list)
    for dependency, denial in refused_and_stated(graph):
        groups[denial.policy, _object(graph, dependency)].append(dependency)
    failing = set(failing_by_policies(graph)) if groups else set()
    for (policy, name), dependencies in groups.items():
        denied = [dependency for dependency in dependencies if graph.restrictions.refused[dependency].state == FAILS]
        down = [
            vertex
            for vertex in graph.above(dependency.source for dependency in denied if dependency.source in failing)
            if vertex in failing
        ]
        is_required = any(
            dependency.is_certain and dependency.kind != TELEMETRY and not dependency.group for dependency in denied
        )
        reasons = [
            *dict.fromkeys(graph.restrictions.refused[dependency].why for dependency in (*denied, *dependencies))
        ]
        impact = at_stake(inspection.single_points, down)
        finding = Finding(
            object=name,
            rule=CUT,
            severity=ERROR if down or is_required else WARNING,
            before="",
            after="denied" if denied else "denied in part",
            message=_with_impact("; ".join(reasons), impact),
            problem=f"{policy.name} denies a dependency",
            fix=f"Allow the traffic of {name} in {policy.title}",
            summary=f"{policy.title} takes down {impact}"
            if impact
            else f"{policy.title} denies a dependency of {name}",
            cause=policy,
            root_cause=policy,
            effect=Verdict.PERMANENT_OUTAGE if down else Verdict.DEGRADED,
            weight=len(down),
        )
        yield inspection.located(finding, [Place(policy)])


def apart_group_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report consensus groups that a policy partitions. It is an error if no majority remains."""
    graph = inspection.single_points.graph
    if not (inspection.cluster.network_policies and graph.of_kind(GROUP)):
        return
    health = health_at_rest(inspection.state, inspection.case.model)
    for group, why, fails in apart_at_start(health):
        verdicts = (link.refusal.verdict for link in health.own.voter_links[group].refused())
        policies = [
            Vertex(policy.kind, policy.namespace, policy.name) for verdict in verdicts for policy in verdict.policies
        ]
        states = failing_without(graph, [group]) if fails else {}
        down = [vertex for vertex, state in states.items() if state == FAILS and vertex != group]
        impact = at_stake(inspection.single_points, down)
        finding = Finding(
            object=group.key,
            rule=CUT,
            severity=ERROR if fails else WARNING,
            before="",
            after="no majority" if fails else "fewer members",
            message=_with_impact(why, impact),
            problem="NetworkPolicy partitions the members",
            summary=f"a NetworkPolicy partitions the members of {group.key}",
            cause=next(iter(policies), None),
            effect=Verdict.PERMANENT_OUTAGE,
            weight=len(down),
        )
        yield inspection.located(finding, map(Place, policies))


def _object(graph: Graph, dependency: Dependency) -> str:
    """Return the name of the calling workload or Service, or of the target if the caller is outside the cluster."""
    return (dependency.source if dependency.source in graph.workloads else dependency.caller or dependency.target).key


def _with_impact(message: str, affected: str) -> str:
    return f"{message}. This takes down {affected}" if affected else message


def network_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report denied ingress traffic and DNS lookups. ``denied_dependency_findings`` covers declared dependencies."""
    if not inspection.cluster.network_policies:
        return
    network = NetworkSide(inspection.side)

    def finding(party: Party, direction: str, severity: str, text: str) -> Finding:
        selecting = (policy for end in party.ends for policy in network.policies.selecting(end, direction))
        cause = next(map(key_of_policy, selecting), party.vertex)
        fields = {"cause": cause, "root_cause": (cause, direction), "effect": Verdict.PERMANENT_OUTAGE}
        problem = "DNS lookups are denied" if direction == EGRESS else "ingress traffic is denied"
        summary = f"{party.vertex.key}: {problem}"
        return inspection.at_cause(
            Finding.on(party.vertex, CUT, severity, text, after="denied", problem=problem, summary=summary, **fields)
        )

    for call in network.entry_calls(inspection.case.objects):
        if (denial := network.entry_denial(call)) and denial.verdict == DENIED:
            # A NodePort often serves only a proxy in the cluster, so closing it to clients may be deliberate.
            is_node_port = call.source is OUTSIDE and call.target.service and call.target.service.type == "NodePort"
            yield finding(call.target, INGRESS, WARNING if is_node_port else ERROR, f"{denial.why} ({call.purpose})")
    reported = {dependency.source for dependency, _ in refused_and_stated(network.graph) if dependency.target == DNS}
    for party in network.workloads_without_dns():
        if party.vertex in reported or party.key in network.members_without_dns:
            continue
        if lookup := network.connection(party, network.connections.dns, LOOKUPS):
            severity = ERROR if network.needs_dns(party) else WARNING
            yield finding(party, EGRESS, severity, f"pods cannot reach DNS: {lookup.why}")
