"""Findings of ``check`` on stated needs, hops of paths and links of channels that a network policy refuses already."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.core.input_summary import apart_at_start
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.check_rules.single_point_rules import at_stake
from gxsim.analysis.review.findings import CUT, ERROR, WARNING, Finding
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.graph import GROUP, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.health import health_at_rest
from gxsim.simulation.dependencies.refused_needs import refused_and_stated
from gxsim.simulation.dependencies.states import FAILS, failing_by_policies, failing_without

RULE = CUT


def refused_need_findings(inspection: Inspection) -> Iterator[Finding]:
    """One for each policy and object, at the policy, with what fails by it."""
    graph = inspection.single_points.graph
    groups = defaultdict[tuple[Vertex, str], list[Dependency]](list)
    for need, refused in refused_and_stated(graph):
        groups[refused.policy, _object(graph, need)].append(need)
    failing = set(failing_by_policies(graph)) if groups else set()
    for (policy, name), needs in groups.items():
        cut = [need for need in needs if graph.restrictions.refused[need].state == FAILS]
        stopped = [one for one in graph.above(need.source for need in cut if need.source in failing) if one in failing]
        is_lost = any(need.is_certain and need.kind != TELEMETRY and not need.group for need in cut)
        reasons = [*dict.fromkeys(graph.restrictions.refused[need].why for need in (*cut, *needs))]
        stake = at_stake(inspection.single_points, stopped)
        finding = Finding(
            object=name,
            rule=RULE,
            severity=ERROR if stopped or is_lost else WARNING,
            before="",
            after="denied" if cut else "denied in part",
            message=_with_impact("; ".join(reasons), stake),
            problem=f"{policy.name} denies a dependency",
            fix=f"Allow the traffic of {name} in {policy.title}",
            summary=f"{policy.title} takes down {stake}" if stake else f"{policy.title} denies a dependency of {name}",
            cause=policy,
            root_cause=policy,
            effect=Verdict.PERMANENT_OUTAGE if stopped else Verdict.DEGRADED,
            weight=len(stopped),
        )
        yield inspection.located(finding, [Place(policy)])


def apart_group_findings(inspection: Inspection) -> Iterator[Finding]:
    """One for each consensus group whose members a policy keeps apart: an error where it has no majority."""
    graph = inspection.single_points.graph
    if not (inspection.cluster.network_policies and graph.of_kind(GROUP)):
        return
    health = health_at_rest(inspection.state, inspection.case.model)
    for group, why, fails in apart_at_start(health):
        verdicts = (one.refusal.verdict for one in health.own.voter_links[group].refused())
        policies = [Vertex(one.kind, one.namespace, one.name) for verdict in verdicts for one in verdict.policies]
        states = failing_without(graph, [group]) if fails else {}
        stopped = [one for one, state in states.items() if state == FAILS and one != group]
        stake = at_stake(inspection.single_points, stopped)
        finding = Finding(
            object=group.key,
            rule=RULE,
            severity=ERROR if fails else WARNING,
            before="",
            after="no majority" if fails else "fewer members",
            message=_with_impact(why, stake),
            problem="NetworkPolicy partitions the members",
            summary=f"a NetworkPolicy partitions the members of {group.key}",
            cause=next(iter(policies), None),
            effect=Verdict.PERMANENT_OUTAGE,
            weight=len(stopped),
        )
        yield inspection.located(finding, map(Place, policies))


def _object(graph: Graph, need: Dependency) -> str:
    """The workload or Service that calls; where that is none of the cluster, what is called."""
    return (need.source if need.source in graph.workloads else need.caller or need.target).key


def _with_impact(message: str, affected: str) -> str:
    return f"{message}. This takes down {affected}" if affected else message
