"""Report the cycles that would keep the cluster from starting again once their pods are gone."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.fit.placement.admission_denials import locate_in_pod_spec
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, NOT_JUDGED, STARTUP_CYCLE, WARNING, Finding
from gxsim.loader.source_locations import ObjectField
from gxsim.simulation.dependencies.graph import SERVICE, Dependency, StartupNeed
from gxsim.simulation.dependencies.startup_cycles import StartupCycle, find_startup_cycles
from gxsim.util.units import listed


def startup_cycle_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each startup cycle, with the smallest change that breaks it."""
    for cycle in find_startup_cycles(inspection.state, inspection.case.model):
        yield inspection.with_cause_location(cycle_finding(cycle))


def cycle_finding(cycle: StartupCycle) -> Finding:
    """Build the warning about *cycle*, on the workload whose need the fix removes."""
    first = cycle.edges[0]
    place = locate_in_pod_spec(first.source, "containers")
    if cycle.webhooks:
        place = ObjectField((cycle.webhooks[0].kind, "", cycle.webhooks[0].configuration))
    chain = format_chain(cycle)
    finding = Finding.on(
        first.source,
        STARTUP_CYCLE,
        WARNING,
        f"cannot start from nothing: {chain}",
        problem=f"deadlock: {chain}",
        fix=_fix(cycle),
        cause=place.key,
        path=place.path,
        workloads=tuple(cycle.stuck),
        obstacle="startup deadlock",
    )
    if cycle.is_certain:
        return finding
    message = f"may not start from nothing, unless matchConditions or namespace labels exempt it: {chain}"
    return replace(finding, rule=NOT_JUDGED, message=message, after=message, problem=f"possible deadlock: {chain}")


def format_chain(cycle: StartupCycle) -> str:
    """Format *cycle* as in ``aws-node → webhook → kyverno → CNI aws-node``."""
    steps = (_format_step(edge, cycle) for edge in cycle.edges)
    return " → ".join([cycle.edges[0].source.name, *filter(None, steps)])


def _format_step(edge: Dependency, cycle: StartupCycle) -> str:
    """Name the target of *edge*. A Service is left out, because the next step names its workload."""
    if edge.need is StartupNeed.ADMISSION:
        return "webhook"
    if edge.need is StartupNeed.NETWORK:
        return f"CNI {edge.target.name}"
    if edge.need is StartupNeed.IMAGE:
        return f"image at {edge.target.name}"
    if edge.target in cycle.stuck:
        return edge.target.name
    return "" if edge.target.kind == SERVICE else edge.target.title


def _fix(cycle: StartupCycle) -> str:
    first = cycle.edges[0]
    name = first.source.key
    match first.need:
        case StartupNeed.ADMISSION:
            webhooks = listed([webhook.name for webhook in cycle.webhooks], 3)
            return f"Exclude namespace {first.source.namespace} in the namespaceSelector of webhook {webhooks}"
        case StartupNeed.IMAGE:
            return f"Pull the images of {name} from a registry outside the cluster"
        case StartupNeed.MESH:
            return f"Turn off sidecar injection for {name}"
        case StartupNeed.NETWORK:
            return f"Run {name} with hostNetwork: true"
    return f"Let {name} start without {first.target.title}, and retry in the background"


def new_startup_cycle_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the cycles of the new side that hold a workload which could start from nothing before."""
    cycles = find_startup_cycles(change.new.state, change.sides.new.model)
    if not cycles:
        return
    before = find_startup_cycles(change.old.state, change.sides.old.model)
    known = {tuple(workload) for cycle in before for workload in cycle.stuck}
    for cycle in cycles:
        finding = cycle_finding(cycle)
        if not known.issuperset(map(change.old_key, finding.workloads)):
            yield replace(finding, severity=ERROR) if cycle.is_certain else finding
