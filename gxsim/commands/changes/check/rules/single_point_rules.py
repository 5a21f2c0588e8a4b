"""Report single points of failure: what goes down with one pod, volume, node or zone.

The evaluator says what the failure of a node or zone takes down. ``SinglePoints`` says which smallest part is to blame.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Annotated

from gxsim.analysis.base.runs.failures import FailureKey, FailureKind
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import CriticalDomain, Effect
from gxsim.analysis.failures.outage.impact import HOST, Impact, ImpactClass
from gxsim.analysis.failures.targets.judge import Judge, disruption_of
from gxsim.analysis.failures.targets.quorum_warnings import RULE, find_quorum_warnings
from gxsim.analysis.fixes.remediation.causes import find_too_few_pods
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_control_plane
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, SEE_SURVIVE, WARNING, Finding, Key
from gxsim.kube.state.columns import ORIGIN_SCHEDULER
from gxsim.kube.state.selection import ONLY_WITH_SERVICE
from gxsim.kube.state.volume_nodes import disk_nodes, pinning_volumes
from gxsim.loader.source_locations import ObjectField
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.denied_dependencies import find_denied_declared
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    CONTROL_PLANE,
    DNS,
    ENTRY,
    GROUP,
    NODE,
    PATH,
    SERVICE,
    TITLES,
    VOLUME,
    WEBHOOK,
    ZONE,
    Graph,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES, find_down_by_policy
from gxsim.simulation.dependencies.single_points import SinglePoint, SinglePoints
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, POD
from gxsim.util.units import counted, listed

# What can go down besides Services and workloads, in the order in which messages name it.
NOUNS = {CONTROL_PLANE.kind: "", GROUP: "the quorum of", DNS.kind: "", PATH: "path", CHANNEL: "channel"}
NOUNS |= {ENTRY: "requests from", WEBHOOK: "webhook"}
FAILURES = {POD: "pod failure", VOLUME: "PVC failure", GROUP: "one member failure", ZONE: "zone failure"}
OUTAGES = (Effect.DOWN, Effect.AT_RISK)
ROUTES = "the routes that it serves"
# The assumed weights of what goes down. Tools and what is not production weigh nothing.
CLUSTER_WEIGHT = 10.0  # the control plane, a quorum or DNS
KEY_WEIGHT = 3.0
ORDINARY_WEIGHT = 1.0
UNCERTAIN_WEIGHT = 0.5  # anything that only may fail


class SinglePointRow(Row, frozen=True):
    """What each single point of failure takes down; for a node or zone, only what no single pod or node in it does."""

    object: Annotated[str, "Object of the finding", "Object"]
    lost: Annotated[
        str, "Kind and name of the failed pod, volume, node or zone, or of a group that loses a member", "Failure"
    ]
    failing: Annotated[str, "Kind and name of a Service, workload, path, channel or consensus group", "Affected"]
    state: Annotated[str, "fails, or may fail if the dependency is only inferred", "State"]


SINGLE_POINTS = TableSchema.of(SinglePointRow, "single_points", given_by=("gxsim check",))


def single_point_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each single failure that takes down more than the failed pod's own Services."""
    return (_finding(inspection, point) for point in _reportable_points(inspection))


def single_points_table(inspection: Inspection) -> Table[SinglePointRow]:
    """Build the table ``single_points``, with one row per failure and affected object."""
    points = inspection.single_points
    return SINGLE_POINTS.build(
        SinglePointRow(
            object=_finding_object(points, point), lost=point.lost.title, failing=vertex.title, state=STATES[state]
        )
        for point in _reportable_points(inspection)
        for state, vertices in ((FAILS, (*point.hit, *point.fails)), (MAY_FAIL, point.may_fail))
        for vertex in _reportable(points, vertices)
    )


def _reportable_points(inspection: Inspection) -> Iterator[SinglePoint]:
    """Yield the single points worth a finding. Nodes and zones are skipped if the input lacks some nodes."""
    points, classifier = inspection.single_points, inspection.side.classifier
    unknown = (NODE, ZONE) if points.state.cluster.pods_of_absent_nodes else ()
    for point in inspection.cached(_confirm_points):
        if point.lost.kind in unknown or _is_isolated_pod(inspection, point):
            continue
        is_permanent = point.lost.kind == VOLUME
        classes = (classifier.classify_outage(vertex, is_permanent=is_permanent) for vertex in _affected(points, point))
        if any(impact_class is not ImpactClass.BACKGROUND for impact_class in classes):
            yield point


def _confirm_points(inspection: Inspection) -> list[SinglePoint]:
    """Return the single points, each limited to what the evaluator finds when its node or zone fails.

    It fails no volumes, and reports neither webhooks nor the workloads behind a Service.
    """
    points, confirmed = inspection.single_points, []
    for point in points.points:
        if _find_damages(inspection, point):
            named = _reportable(points, (*point.hit, *point.fails, *point.may_fail))
            spared = {vertex for vertex in named if vertex.kind != WEBHOOK}
            spared -= {impact.vertex for impact in _find_impacts(inspection, point)}
            hit, fails, may_fail = (
                tuple(vertex for vertex in vertices if vertex not in spared)
                for vertices in (point.hit, point.fails, point.may_fail)
            )
            point = point._replace(hit=hit, fails=fails, may_fail=may_fail)
        confirmed.append(point)
    return confirmed


def _find_damages(inspection: Inspection, point: SinglePoint) -> list[Damage]:
    """Return the outcome of the failure of *point*, or else of the nodes of its pods; none if it is not evaluated."""
    damages, state = inspection.node_damages, inspection.state
    if not damages or point.lost.kind == VOLUME:
        return []
    if point.lost.kind == ZONE:
        zone = inspection.side.failures.get(FailureKey(FailureKind.ZONE, point.lost.name))
        return [inspection.sweep.predict(zone)] if zone else []
    hosts = dict.fromkeys(state.nodes[node].name for node in state.pod_node[list(point.pods)].tolist())
    return [damages[name] for name in ([point.lost.name] if point.lost.kind == NODE else hosts) if name in damages]


def _find_impacts(inspection: Inspection, point: SinglePoint) -> tuple[Impact, ...]:
    """Return the certain and possible outages for which *point* is to blame."""
    vertices = {*point.hit, *point.fails, *point.may_fail, *point.further_paths}
    impacts = (impact for damage in _find_damages(inspection, point) for impact in damage.impacts)
    return tuple(impact for impact in impacts if impact.effect in OUTAGES and impact.vertex in vertices)


def find_reported_objects(inspection: Inspection) -> set[Vertex]:
    """Return the objects that go down with a pod, group or node that has a finding of this rule."""
    points = (point for point in _reportable_points(inspection) if point.lost.kind in (POD, GROUP, NODE))
    return {vertex for point in points for vertex in (*point.hit, *point.fails)}


def find_proxy_workloads(inspection: Inspection, namespace: str) -> set[str]:
    """Return the keys of the workloads through which users reach the hosts of *namespace*."""
    classifier = inspection.side.classifier
    proxies = map(service_vertex, classifier.proxies_of(namespace))
    return {workload.key for proxy in proxies for workload in classifier.graph.backends.get(proxy, ())}


def reported_nodes(inspection: Inspection) -> set[str]:
    """Return the names of the nodes that have a finding of this rule."""
    return {point.lost.name for point in _reportable_points(inspection) if point.lost.kind == NODE}


def find_single_replicas(inspection: Inspection) -> list[str]:
    """List the workloads that have one ready pod and no known dependants, except background software."""
    points = inspection.single_points
    isolated = (point for point in points.points if _is_isolated_pod(inspection, point))
    lone = (point for point in isolated if not points.state.pod_static[point.pods[0]])
    workloads = (vertex for point in lone for vertex in point.hit if vertex in points.graph.workloads)
    workloads = (vertex for vertex in workloads if not inspection.side.classifier.is_background(vertex))
    needed = _already_unreachable(points.graph) | points.graph.internal
    return sorted(vertex.key for vertex in workloads if vertex.kind not in ONLY_WITH_SERVICE and vertex not in needed)


def _already_unreachable(graph: Graph) -> set[Vertex]:
    """Return the dependencies whose failure changes nothing, because a policy already denies or breaks the caller."""
    dependencies = [dependency for dependency, _ in find_denied_declared(graph)]
    callers = (vertex for vertex in find_down_by_policy(graph) if vertex.kind != SERVICE)
    dependencies += [*graph.direct_dependencies(caller) for caller in callers]
    targets = {dependency.target for dependency in dependencies}
    return targets | {*graph.backends.get(target, ()) for target in targets}


def describe_impact(points: SinglePoints, vertices: Iterable[Vertex]) -> str:
    """List the reportable *vertices* in words, such as ``path buy and shop/web``; empty if there are none."""
    named = _reportable(points, vertices)
    return _format_vertices(named) if named else ""


def describe_node_gaps(inspection: Inspection) -> Iterator[str]:
    """Yield a sentence on the checks that are skipped because the input lacks some or all nodes."""
    if inspection.on_placeholder_nodes:
        yield "Recovery from a node failure is unknown, and zones are unchecked (no Nodes in the snapshot)"
    elif not inspection.cluster.nodes and inspection.state.pod_active.any():
        yield "Node failures and DaemonSets are unchecked (no nodes in the input)"
    elif inspection.cluster.nodes and inspection.cluster.pods_of_absent_nodes:
        yield "Node and zone failures are unchecked (the input lacks some nodes)"


def _is_isolated_pod(inspection: Inspection, point: SinglePoint) -> bool:
    """Return True if *point* is a pod whose failure affects only its own workload and Services."""
    if point.lost.kind != POD or any(vertex.kind == GROUP for vertex in point.hit):
        return False
    is_proxy = not inspection.side.classifier.proxies.isdisjoint(point.hit)
    return not (is_proxy or _reportable(inspection.single_points, (*point.fails, *point.may_fail)))


def _affected(points: SinglePoints, point: SinglePoint) -> list[Vertex]:
    """List what goes down or may go down with *point*, except workloads that merely lose their own pods."""
    hit = (vertex for vertex in point.hit if vertex not in points.graph.workloads)
    return _reportable(points, (*hit, *point.fails, *point.may_fail))


def _reportable(points: SinglePoints, vertices: Iterable[Vertex]) -> list[Vertex]:
    """Select the *vertices* worth naming, most important first. A workload is represented by its Services."""
    graph, ranks = points.graph, {kind: rank for rank, kind in enumerate([*NOUNS, SERVICE])}
    reportable = []
    for vertex in vertices:
        is_named = vertex.kind in ranks or (vertex in graph.workloads and not graph.services_selecting(vertex))
        if is_named and vertex.kind not in BATCH_KINDS and vertex not in graph.internal:
            reportable.append(vertex)
    return sorted(reportable, key=lambda vertex: (ranks.get(vertex.kind, len(ranks)), vertex.key))


def _format_vertices(vertices: Sequence[Vertex]) -> str:
    """List *vertices* in words. A quorum stands for the Service of the same name."""
    groups = {vertex.key for vertex in vertices if vertex.kind == GROUP}
    named = (vertex for vertex in vertices if vertex.kind != SERVICE or vertex.key not in groups)
    return listed([TITLES.get(vertex) or f"{NOUNS.get(vertex.kind, '')} {vertex.key}".strip() for vertex in named])


def weigh_outages(inspection: Inspection, vertices: Iterable[Vertex]) -> float:
    """Return the weight by which a finding ranks in which *vertices* go down."""
    weight = 0.0
    for vertex in vertices:
        rating = inspection.side.importance.of(ObjectRef(*vertex))
        if vertex.kind in (CONTROL_PLANE.kind, GROUP, DNS.kind):
            weight += CLUSTER_WEIGHT
        elif rating.is_key:
            weight += KEY_WEIGHT
        elif not rating.is_minor:
            weight += ORDINARY_WEIGHT
    return weight


def name_hosts(inspection: Inspection, down: Iterable[Vertex]) -> str:
    """Name the hosts that go down with the Services in *down*, as the first and a count, or return ""."""
    hosts = inspection.side.classifier.hosts_behind(set(down))
    names = list(dict.fromkeys(host.name for host in hosts if host.kind == HOST))
    return f"{names[0]} and {counted(len(names) - 1, 'other host')}" if names[1:] else "".join(names)


def _finding(inspection: Inspection, point: SinglePoint) -> Finding:
    """Build the finding on *point*.

    It is an error if one pod or node takes down a replicated quorum or all DNS replicas, unless that depends on the
    simulated placement.
    """
    points, failed = inspection.single_points, point.lost
    fails, may_fail = _reportable(points, (*point.hit, *point.fails)), _reportable(points, point.may_fail)
    workloads = tuple(dict.fromkeys(points.workloads[pod] for pod in point.pods))
    name = _finding_object(points, point)
    if failed.kind == POD and points.workloads[point.pods[0]] in point.hit:  # the outage of its own Services is implied
        fails = [vertex for vertex in fails if vertex not in point.hit or vertex.kind == GROUP]
    fails = [vertex for vertex in fails if vertex.kind == GROUP or vertex not in workloads]
    proxies = inspection.side.classifier.proxies.intersection(point.hit)
    effects = []
    if fails or point.further_paths:
        effects.append(f"takes down {_describe_outages(points, point, fails)}")
    elif proxies:
        effects.append(f"takes down {name_hosts(inspection, point.hit) or ROUTES}")
    if may_fail:
        effects.append(f"may take down {_format_vertices(may_fail)}")
    effect, is_simulated = ", and ".join(effects), _depends_on_simulated_placement(inspection, point)
    remarks = ["simulated placement"] if is_simulated else []
    remarks += _remarks(inspection, point)
    message = f"losing {_describe_failure(points, point)} {effect}"
    cause: Key = workloads[0] if failed.kind in (POD, GROUP) else _cause(inspection, point)
    impact, is_assumed = _impact(inspection, point, fails, may_fail), _is_assumed_domain(points, point)
    label = f"one {failed.kind.lower()} of {name}" if is_assumed else _failure_label(point, name)
    finding = Finding(
        object=name,
        rule=RULE,
        severity=ERROR if points.is_critical(point) and not is_simulated else WARNING,
        after=effect,
        message=f"{message} ({'; '.join(remarks)})" if remarks else message,
        summary=f"losing {label} {impact}",
        problem=f"{FAILURES.get(failed.kind, 'node failure' if is_assumed else 'failure')} {impact}",
        fix=_fix(inspection, point, name),
        failed_node=failed.name if failed.kind == NODE and not is_assumed else "",
        cause=cause,
        workloads=workloads,
        weight=weigh_outages(inspection, {*fails, *proxies, *_services_down(inspection, point)})
        + UNCERTAIN_WEIGHT * len(may_fail),
        impacts=(*_find_impacts(inspection, point), *_felt_with_node(inspection, point)),
        failure=Disruption.ZONE if failed.kind == ZONE else Disruption.NODE,
    )
    field = ("spec", "replicas") if failed.kind in (POD, GROUP) else ()
    return inspection.with_location(finding, [ObjectField(cause, field), *map(ObjectField, workloads)])


def _impact(inspection: Inspection, point: SinglePoint, fails: Sequence[Vertex], may_fail: Sequence[Vertex]) -> str:
    """Describe the worst effect of *point* in a few words."""
    if CONTROL_PLANE in fails:
        return "takes down the control plane"
    if quorums := [vertex for vertex in fails if vertex.kind == GROUP]:
        if point.lost.kind in (POD, GROUP):
            return "breaks quorum"
        return f"breaks quorum of {quorums[0].name.rpartition('/')[2]}"
    if DNS in fails:
        return "takes down cluster DNS"
    down = list(dict.fromkeys((*fails, *point.further_paths, *_services_down(inspection, point))))
    if hosts := name_hosts(inspection, (*down, *point.hit)):
        return f"takes down {hosts}"
    if not (down or may_fail):  # a proxy whose routes name no host
        return f"takes down {ROUTES}"
    verb, affected = ("takes down", down) if down else ("may take down", may_fail)
    nouns = [(PATH, "request path"), (CHANNEL, "channel"), (SERVICE, "Service")]
    if point.lost.kind == NODE:  # in Services, as every other finding and command measures a node failure
        nouns.insert(0, nouns.pop())
    for kind, noun in nouns:
        if count := sum(vertex.kind == kind for vertex in affected):
            return f"{verb} {counted(count, noun)}"
    return f"{verb} {counted(len(affected), 'dependant')}"


def _fix(inspection: Inspection, point: SinglePoint, name: str) -> Proposal | str:
    """Return the fix for the worst effect of *point*, whose finding is on the object *name*."""
    points, is_zonal = inspection.single_points, point.lost.kind == ZONE
    if CONTROL_PLANE in (*point.hit, *point.fails):
        return propose_control_plane(is_zonal=is_zonal, state=points.state)
    if point.lost.kind == VOLUME:
        return f"Back up PVC {name}, or move it to replicated storage"
    failed_pods = point.pods[:1] if point.lost.kind == GROUP else point.pods
    down = rank_outages(inspection, (*point.hit, *point.fails, *_services_down(inspection, point)))
    if _is_assumed_domain(points, point) and (workload := _concentrated_workload(points, point)):
        down.sort(key=lambda vertex: vertex.key != workload.key)  # the finding is named after it
    cause = find_too_few_pods(points, down, set(failed_pods), is_zonal=is_zonal)
    return inspection.side.propose_fix(cause) if cause else SEE_SURVIVE.format(name=name)


def rank_outages(inspection: Inspection, down: Iterable[Vertex]) -> list[Vertex]:
    """Sort the objects that are *down* as a summary names them: quorums, cluster DNS, and then by importance."""
    vertices, importance = sorted(set(down)), inspection.side.importance
    dns = set(inspection.single_points.graph.with_dependencies([DNS])) if DNS in vertices else set()

    def rank(vertex: Vertex) -> tuple[bool, bool, tuple[int, ...]]:
        return vertex.kind != GROUP, vertex not in dns, importance.of(ObjectRef(*vertex)).rank

    return sorted(vertices, key=rank)


def _felt_with_node(inspection: Inspection, point: SinglePoint) -> tuple[Impact, ...]:
    """Return all that a node takes down, including single replicas, but not background software."""
    is_real_node = point.lost.kind == NODE and not has_assumed_nodes(inspection.cluster)
    return tuple(impact for damage in _find_damages(inspection, point) for impact in damage.felt if is_real_node)


def _services_down(inspection: Inspection, point: SinglePoint) -> set[Vertex]:
    return {impact.vertex for impact in _felt_with_node(inspection, point) if impact.object.kind == SERVICE}


def _describe_outages(points: SinglePoints, point: SinglePoint, fails: Sequence[Vertex]) -> str:
    """List the objects in *fails* in words.

    If a node or zone also takes down paths that one of its pods does, all its paths are named first.
    """
    if not point.further_paths:
        return _format_vertices(fails)
    paths = _reportable(points, (*point.further_paths, *(vertex for vertex in fails if vertex.kind == PATH)))
    requests = "all requests" if set(points.graph.vertices_by_kind(PATH)) <= set(paths) else _format_vertices(paths)
    others = [vertex for vertex in fails if vertex.kind != PATH]
    return f"{requests}, as well as {_format_vertices(others)}" if others else requests


def _finding_object(points: SinglePoints, point: SinglePoint) -> str:
    """Return the name of the failed object. A pod and a made-up node or zone are named after a workload in them."""
    if point.lost.kind == POD:
        return points.workloads[point.pods[0]].key
    workload = _concentrated_workload(points, point) if _is_assumed_domain(points, point) else None
    return workload.key if workload else point.lost.key


def _is_assumed_domain(points: SinglePoints, point: SinglePoint) -> bool:
    return point.lost.kind in (NODE, ZONE) and has_assumed_nodes(points.state.cluster)


def _concentrated_workload(points: SinglePoints, point: SinglePoint) -> Vertex | None:
    """Return a workload whose pods in the failed node or zone are needed by what goes down, if there is one."""
    for subject in _reportable(points, point.hit):
        if pods := [pod for pod in points.members.get(subject, ((), 0))[0] if pod in point.pods]:
            return points.workloads[pods[0]]
    return None


def _cause(inspection: Inspection, point: SinglePoint) -> Key:
    """Return the object to blame: the failed PVC, else a workload concentrated in the node or zone, else a node."""
    points, failed = inspection.single_points, point.lost
    if failed.kind == VOLUME:
        return "PersistentVolumeClaim", failed.namespace, failed.name
    return _concentrated_workload(points, point) or points.nodes_in(failed)[0]


def _describe_failure(points: SinglePoints, point: SinglePoint) -> str:
    """Describe the failure from the viewpoint of the finding's object, such as ``its only pod``."""
    failed = point.lost
    if failed.kind == GROUP:
        voters = points.voters[failed]
        up = points.quorums[failed]  # no member is spare; some may run outside the cluster
        return f"any one of its {voters} members" if up == voters else f"one more member ({up} of {voters} are up)"
    if failed.kind != POD:
        return f"{'one' if _is_assumed_domain(points, point) else 'this'} {failed.kind.lower()}"
    workload = points.workloads[point.pods[0]]
    if workload not in point.hit:
        return f"its pod {failed.name}"
    has_more = any(points.state.owners[row].replicas > 1 for row in points.graph.workloads[workload])
    return "its only ready pod" if has_more else "its only pod"


def _failure_label(point: SinglePoint, name: str) -> str:
    """Describe the failure for a summary, such as ``one pod of shop/web``."""
    labels = {POD: f"one pod of {name}", GROUP: f"one member of {name}", NODE: name}
    return labels.get(point.lost.kind, f"{point.lost.kind.lower()} {name}")


def _remarks(inspection: Inspection, point: SinglePoint) -> Iterator[str]:
    """Yield remarks on a volume that pins the pod, and on further Services that go down with a node or zone."""
    state = inspection.state
    if has_assumed_nodes(state.cluster):
        return
    if point.lost.kind == POD:
        nodes = (row for volume in pinning_volumes(state, point.pods[0]) for row in disk_nodes(state, volume))
        if names := sorted({state.nodes[row].name for row in nodes}):
            yield f"its volume is on {listed(names)}"
    elif point.lost.kind == NODE:
        services = _services_down(inspection, point)
        if services.difference(point.hit, point.fails):
            yield f"{counted(len(services), 'Service')} down in total"
    elif point.further:
        yield f"plus {counted(point.further, 'Service')} with a single point of failure in this zone"


def _depends_on_simulated_placement(inspection: Inspection, point: SinglePoint) -> bool:
    """Return True if the impact of a node or zone failure depends on pods that gxsim placed."""
    points, state = inspection.single_points, inspection.state
    subjects = [points.members[vertex].pods for vertex in point.hit if vertex in points.members]
    placed = (state.pod_origin[pod] == ORIGIN_SCHEDULER for pods in subjects for pod in pods)
    has_node_members = any(vertex.kind == GROUP and vertex not in points.members for vertex in point.hit)
    return point.lost.kind in (NODE, ZONE) and not has_node_members and any(placed)


def quorum_domain_findings(inspection: Inspection, judge: Judge, others: Sequence[Finding]) -> Iterator[Finding]:
    """Yield one warning per consensus group, leaving out the zones that the findings *others* already blame."""
    zonal = (finding for finding in others if finding.failure is Disruption.ZONE)
    reported = {impact.vertex for finding in zonal for impact in finding.impacts}
    by_group = defaultdict[Vertex, list[CriticalDomain]](list)
    for warning in find_quorum_warnings(inspection.sweep, judge):
        domain = warning.payload_as(CriticalDomain)
        if domain.failure.kind is not FailureKind.ZONE or warning.vertex not in reported:
            by_group[warning.vertex].append(domain)
    for group, domains in by_group.items():
        yield _quorum_domain_finding(inspection, group, domains)


def _quorum_domain_finding(inspection: Inspection, group: Vertex, domains: Sequence[CriticalDomain]) -> Finding:
    failure, left, members = domains[0]
    labels = " or ".join(domain.failure.key.label for domain in domains)
    finding = Finding(
        object=group.key,
        rule=RULE,
        severity=WARNING,
        after="loses quorum",
        message=f"losing {labels} breaks its quorum ({left} of {members} members left)",
        summary=f"losing {failure.key.label} breaks quorum of {group.key}",
        problem=f"losing {failure.key.label} breaks quorum",
        fix=f"Spread the members of {group.key} evenly across at least three {failure.kind}s",
        failure=disruption_of(failure.kind),
    )
    intrinsic = inspection.sweep.baseline.intrinsic
    parts = [*(intrinsic.pod_workloads[pod] for pod in intrinsic.pods(group)), *intrinsic.nodes(group)]
    return inspection.with_location(finding, map(ObjectField, parts))
