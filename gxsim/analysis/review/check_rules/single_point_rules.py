"""Findings of ``check`` on single points of failure: what one pod, volume, node or zone takes with it."""

from collections.abc import Iterable, Iterator, Sequence

from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.kube.state.columns import ORIGIN_SCHEDULER
from gxsim.kube.state.selection import ONLY_WITH_SERVICE
from gxsim.kube.state.volume_nodes import disk_nodes, pinning_volumes
from gxsim.model.base.table import Column, Table, TableSchema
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
)
from gxsim.simulation.dependencies.refused_needs import refused_and_stated
from gxsim.simulation.dependencies.single_points import SinglePoint, SinglePoints
from gxsim.simulation.dependencies.states import FAILS, MAY_FAIL, STATES, failing_by_policies
from gxsim.simulation.dependencies.workloads import POD, TO_AN_END
from gxsim.util.kernels.quorum import majority
from gxsim.util.units import counted, listed

RULE = "single-point"
# What is at stake beside Services and workloads, in the order in which a sentence names it.
NOUNS = {CONTROL_PLANE.kind: "", GROUP: "the quorum of", DNS.kind: "", PATH: "path", CHANNEL: "channel"}
NOUNS |= {ENTRY: "requests from", WEBHOOK: "webhook"}
FAILURES = {POD: "pod failure", VOLUME: "PVC failure", GROUP: "one member failure", ZONE: "zone failure"}
OF_ALL, OF_DOUBT = 10.0, 0.5  # weights of the control plane, a quorum or DNS, and of what only may fail; chosen
SINGLE_POINTS = TableSchema(
    "single_points",
    "What each single point of failure takes down; for a node or zone, only what no single pod or node in it does",
    (
        Column("object", str, "Object of the finding", "Object"),
        Column(
            "lost",
            str,
            "Kind and name of the failed pod, volume, node or zone, or of a group that loses a member",
            "Failure",
        ),
        Column("failing", str, "Kind and name of a Service, workload, path, channel or consensus group", "Affected"),
        Column("state", str, "fails, or may fail if the dependency is only inferred", "State"),
    ),
    given_by=("gxsim check",),
)


def single_point_findings(inspection: Inspection) -> Iterator[Finding]:
    """Each loss that stops more than the one pod's own Services."""
    return (_finding(inspection, point) for point in _reported(inspection.single_points))


def single_points_table(inspection: Inspection) -> Table:
    """The table ``single_points``."""
    points = inspection.single_points
    return SINGLE_POINTS.table(
        {"object": _object(points, point), "lost": point.lost.title, "failing": vertex.title, "state": STATES[state]}
        for point in _reported(points)
        for state, vertices in ((FAILS, (*point.hit, *point.fails)), (MAY_FAIL, point.may_fail))
        for vertex in _named(points, vertices)
    )


def _reported(points: SinglePoints) -> Iterator[SinglePoint]:
    """Those that are findings; no node or zone where absent nodes may have what it seems to have alone."""
    unknown = (NODE, ZONE) if points.state.cluster.pods_of_absent_nodes else ()
    judged = (point for point in points.found if point.lost.kind not in unknown)
    return (point for point in judged if not _is_lone(points, point) and _stakes(points, point))


def reported_nodes(inspection: Inspection) -> set[str]:
    """Return the names of the nodes that have a finding of this rule."""
    return {point.lost.name for point in _reported(inspection.single_points) if point.lost.kind == NODE}


def lone_replicas(inspection: Inspection) -> list[str]:
    """The workloads with one ready pod that nothing else is known to need."""
    points = inspection.single_points
    lone = (one for one in points.found if _is_lone(points, one) and not points.state.pod_static[one.pods[0]])
    workloads = (vertex for point in lone for vertex in point.hit if vertex in points.graph.workloads)
    needed = _needed_in_vain(points.graph)
    return sorted(vertex.key for vertex in workloads if vertex.kind not in ONLY_WITH_SERVICE and vertex not in needed)


def _needed_in_vain(graph: Graph) -> set[Vertex]:
    """What is needed, though its loss changes nothing: a policy refuses the need, or stops what has it already."""
    needs = [need for need, _ in refused_and_stated(graph)]
    needs += [need for one in failing_by_policies(graph) if one.kind != SERVICE for need in graph.needs(one)]
    return {one for need in needs for one in (need.target, *graph.backends.get(need.target, ()))}


def at_stake(points: SinglePoints, vertices: Iterable[Vertex]) -> str:
    """``path buy and shop/web``: those of *vertices* that an answer names; empty without any."""
    named = _named(points, vertices)
    return _listed(named) if named else ""


def unknown_without_nodes(inspection: Inspection) -> Iterator[str]:
    """A sentence on what only nodes would show, where there are pods and the input lacks nodes."""
    if not inspection.cluster.nodes and inspection.state.pod_active.any():
        yield "Node failures and DaemonSets are unchecked (no nodes in the input)"
    elif inspection.cluster.nodes and inspection.cluster.pods_of_absent_nodes:
        yield "Node and zone failures are unchecked (the input lacks some nodes)"


def _is_lone(points: SinglePoints, point: SinglePoint) -> bool:
    has_quorum = any(vertex.kind == GROUP for vertex in point.hit)
    return point.lost.kind == POD and not (has_quorum or _named(points, (*point.fails, *point.may_fail)))


def _stakes(points: SinglePoints, point: SinglePoint) -> list[Vertex]:
    """What stops or may stop with *point*, but for the workloads that merely lose their pods."""
    hit = (vertex for vertex in point.hit if vertex not in points.graph.workloads)
    return _named(points, (*hit, *point.fails, *point.may_fail))


def _named(points: SinglePoints, vertices: Iterable[Vertex]) -> list[Vertex]:
    """Those of *vertices* that an answer names, the most important first; a workload goes by its Services."""
    graph, kinds = points.graph, [*NOUNS, SERVICE]
    own = [one for one in vertices if one.kind in kinds or (one in graph.workloads and not graph.selecting(one))]
    own = [one for one in own if one.kind not in TO_AN_END]
    return sorted(own, key=lambda one: (kinds.index(one.kind) if one.kind in kinds else len(kinds), one.key))


def _listed(vertices: Sequence[Vertex]) -> str:
    """Name *vertices*. A quorum stands for the Service of the same name."""
    groups = {vertex.key for vertex in vertices if vertex.kind == GROUP}
    named = (vertex for vertex in vertices if vertex.kind != SERVICE or vertex.key not in groups)
    return listed([TITLES.get(vertex) or f"{NOUNS.get(vertex.kind, '')} {vertex.key}".strip() for vertex in named])


def _weight(vertices: Iterable[Vertex]) -> float:
    return sum(OF_ALL if one.kind in (CONTROL_PLANE.kind, GROUP, DNS.kind) else 1.0 for one in vertices)


def _finding(inspection: Inspection, point: SinglePoint) -> Finding:
    """Return an error if one pod or node stops a replicated quorum or DNS, unless gxsim chose that node."""
    points, lost = inspection.single_points, point.lost
    fails, may_fail = _named(points, (*point.hit, *point.fails)), _named(points, point.may_fail)
    workloads = tuple(dict.fromkeys(_key(points.workloads[pod]) for pod in point.pods))
    name = _object(points, point)
    if lost.kind == POD and points.workloads[point.pods[0]] in point.hit:  # its own Services go without saying
        fails = [one for one in fails if one not in point.hit or one.kind == GROUP]
    fails = [one for one in fails if one.kind == GROUP or _key(one) not in workloads]
    effects = [f"takes down {_stopped(points, point, fails)}"] * bool(fails or point.further_paths)
    effects += [f"may take down {_listed(may_fail)}"] * bool(may_fail)
    effect, is_by_chance = ", and ".join(effects), _is_by_chance(inspection, point)
    remarks = "; ".join([*["simulated placement"] * is_by_chance, *_remarks(inspection, point)])
    has_quorum = lost.kind != ZONE and any(points.voters.get(one, 0) > 1 for one in point.hit)
    cause = workloads[0] if lost.kind in (POD, GROUP) else _cause(inspection, point)
    impact = _impact(inspection, point, fails, may_fail)
    finding = Finding(
        object=name,
        rule=RULE,
        severity=ERROR if (has_quorum or _has_all_dns_replicas(points, point)) and not is_by_chance else WARNING,
        before="",
        after=effect,
        message=f"losing {_what(points, point)} {effect}" + f" ({remarks})" * bool(remarks),
        summary=f"losing {_short(point, name)} {impact}",
        problem=f"{FAILURES.get(lost.kind, 'failure')} {impact}",
        fix=_fix(inspection, point, cause, fails),
        failed_node=lost.name if lost.kind == NODE else "",
        cause=cause,
        workloads=workloads,
        weight=_weight({*fails, *_services_down(inspection, point)}) + OF_DOUBT * len(may_fail),
    )
    field = ("spec", "replicas") if lost.kind in (POD, GROUP) else ()
    return inspection.located(finding, [Place(cause, field), *map(Place, workloads)])


def _impact(inspection: Inspection, point: SinglePoint, fails: Sequence[Vertex], may_fail: Sequence[Vertex]) -> str:
    """Name the worst effect of *point* in a few words."""
    if CONTROL_PLANE in fails:
        return "takes down the control plane"
    if quorums := [vertex for vertex in fails if vertex.kind == GROUP]:
        if point.lost.kind in (POD, GROUP):
            return "breaks quorum"
        return f"breaks quorum of {quorums[0].name.rpartition('/')[2]}"
    if DNS in fails:
        return "takes down cluster DNS"
    down = list(dict.fromkeys((*fails, *point.further_paths, *_services_down(inspection, point))))
    verb, affected = ("takes down", down) if down else ("may take down", may_fail)
    for kind, noun in ((PATH, "request path"), (CHANNEL, "channel"), (SERVICE, "Service")):
        if count := sum(vertex.kind == kind for vertex in affected):
            return f"{verb} {counted(count, noun)}"
    return f"{verb} {counted(len(affected), 'dependant')}"


def _fix(inspection: Inspection, point: SinglePoint, cause: Key, fails: Sequence[Vertex]) -> str:
    """Suggest redundancy without advising more replicas for a workload that would not replicate its data."""
    name, state = name_of(cause), inspection.state
    if CONTROL_PLANE in fails:
        return f"Run three control-plane nodes{' in separate zones' if point.lost.kind == ZONE else ''}"
    if point.lost.kind == VOLUME:
        return f"Back up PVC {name}, or move it to replicated storage"
    if point.lost.kind == GROUP:
        return f"Run {name} with at least 3 healthy members"
    if point.lost.kind == POD:
        owner = inspection.side.workloads.get(cause)
        if owner and owner.workload.operator_owner:
            return f"Enable high availability for {name} through its operator"
        if state.templates[state.pod_template[point.pods[0]]].claims:
            return f"Set up replication and failover for {name}"
        return f"Run a second replica of {name}{'' if DNS in fails else ', if it is stateless'}"
    if quorum := next((vertex for vertex in fails if vertex.kind == GROUP), None):
        return f"Spread the members of {quorum.key} across {point.lost.kind.lower()}s"
    if cause[0] == NODE:
        return f"Add redundancy for what runs only on {point.lost.name}"
    return f"Spread the pods of {name} across {point.lost.kind.lower()}s"


def _services_down(inspection: Inspection, point: SinglePoint) -> set[Vertex]:
    """Return every Service that a node takes down, including single replicas and victims of preemption."""
    outages = inspection.node_outages.get(point.lost.name, ()) if point.lost.kind == NODE else ()
    return {vertex for vertex in outages if vertex.kind == SERVICE}


def _has_all_dns_replicas(points: SinglePoints, point: SinglePoint) -> bool:
    """Return True if DNS fails with one of several nodes. A single DNS pod is a smaller point, and does not count."""
    return point.lost.kind == NODE and len(points.state.nodes) > 1 and DNS in point.fails


def _stopped(points: SinglePoints, point: SinglePoint, fails: Sequence[Vertex]) -> str:
    """*fails* in words; with a node or zone that stops paths which one pod there stops, too, all its paths first."""
    if not point.further_paths:
        return _listed(fails)
    paths = _named(points, (*point.further_paths, *(one for one in fails if one.kind == PATH)))
    requests = "all requests" if set(points.graph.of_kind(PATH)) <= set(paths) else _listed(paths)
    others = [one for one in fails if one.kind != PATH]
    return f"{requests}, as well as {_listed(others)}" if others else requests


def _object(points: SinglePoints, point: SinglePoint) -> str:
    return points.workloads[point.pods[0]].key if point.lost.kind == POD else point.lost.key


def _key(vertex: Vertex) -> Key:
    return vertex.kind, vertex.namespace, vertex.name


def _cause(inspection: Inspection, point: SinglePoint) -> Key:
    """The claim that is lost; else the first workload that has too many pods in the node or zone, or a node."""
    points, lost = inspection.single_points, point.lost
    if lost.kind == VOLUME:
        return "PersistentVolumeClaim", lost.namespace, lost.name
    for subject in _named(points, point.hit):
        if pods := [pod for pod in points.members.get(subject, ((), 0))[0] if pod in point.pods]:
            return _key(points.workloads[pods[0]])
    return _key(points.nodes_in(lost)[0])


def _what(points: SinglePoints, point: SinglePoint) -> str:
    lost = point.lost
    if lost.kind == GROUP:
        voters = points.voters[lost]
        up = int(majority(voters))  # as none is spare; some may run outside the cluster
        return f"any one of its {voters} members" if up == voters else f"one more member ({up} of {voters} are up)"
    if lost.kind != POD:
        return f"this {lost.kind.lower()}"
    workload = points.workloads[point.pods[0]]
    if workload not in point.hit:
        return f"its pod {lost.name}"
    has_more = any(points.state.owners[row].replicas > 1 for row in points.graph.workloads[workload])
    return "its only ready pod" if has_more else "its only pod"


def _short(point: SinglePoint, name: str) -> str:
    return {POD: f"one pod of {name}", GROUP: f"one member of {name}", NODE: name}.get(
        point.lost.kind, f"{point.lost.kind.lower()} {name}"
    )


def _remarks(inspection: Inspection, point: SinglePoint) -> Iterator[str]:
    """That a pod cannot move, and how much else goes with a node or zone."""
    state = inspection.state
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


def _is_by_chance(inspection: Inspection, point: SinglePoint) -> bool:
    """Whether what a node or zone stops rests on pods that the input does not put there."""
    points, state = inspection.single_points, inspection.state
    subjects = [points.members[one].pods for one in point.hit if one in points.members]
    placed = (state.pod_origin[pod] == ORIGIN_SCHEDULER for pods in subjects for pod in pods)
    is_of_nodes = any(one.kind == GROUP and one not in points.members for one in point.hit)
    return point.lost.kind in (NODE, ZONE) and not is_of_nodes and any(placed)
