"""Report the largest load factors and what limits them, for ``headroom``, ``forecast`` and ``size``."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.load.load_basis import Unseen
from gxsim.analysis.capacity.load.load_result import (
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    LoadLimit,
    LoadLimits,
    LoadOverload,
    PathOutage,
    format_multiple,
)
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.report.capacity.names import join_names, join_nodes, shared_namespace
from gxsim.report.common.answer import Essential
from gxsim.report.common.assumed import format_assumed_value
from gxsim.report.common.block import Block
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.simulation.reasons import brief_text
from gxsim.simulation.results.overloads import Bottleneck, Resource
from gxsim.util.sentences import capitalise
from gxsim.util.units import human_cpu

DOMAINS = {N_MINUS_1: "node", ZONE_DOWN: "zone"}
# Values of result tables that do not explain themselves on a screen.
BOTTLENECKS: dict[str, str] = {
    Bottleneck.BUSY_NODES: "node CPU",
    Bottleneck.MAX_REPLICAS: "HPA maxReplicas",
    Bottleneck.SURVIVORS: "CPU of surviving pods",
    Bottleneck.NODES: "node capacity",
    Resource.WORKERS: "concurrency limit",
}


def name_bottleneck(bottleneck: str) -> str:
    """Name the value of a ``Bottleneck`` or a ``Resource`` for a screen."""
    return BOTTLENECKS.get(bottleneck, bottleneck)


def load_headline(load: LoadLimits, *, ignores_objective: bool = False, has_pending: bool = False) -> str:
    """Say how much load is carried with all nodes up, and with a node down. A zone counts only if less than all is.

    *has_pending* means that a node failure leaves pods Pending.
    """
    subject = f"namespace {load.scope.namespace}" if load.scope.namespace else "the cluster"
    if load.stops_all_requests:
        return f"All requests fail now, so {subject} has no headroom for load."
    subject = f"Without that objective, {subject}" if ignores_objective else capitalise(subject)
    if not load.limits[NOW].factor:
        return f"{subject} cannot carry {load.reference}."
    carried, shortfall = f"{subject} can carry {_describe_carried(load)}", ""
    for situation, limit in load.limits.items():
        if situation == NOW or shortfall or (load.list_stops(situation) and not limit.factor):
            continue
        failure = f"{'a different' if load.list_stops(situation) else 'a'} {DOMAINS[situation]}"
        outage = describe_stopped(sorted(map(str, limit.stranded))) if limit.stranded else describe_interrupted(limit)
        exception = f" ({outage})" if outage else ""
        if not limit.factor:
            stopped = name_overloaded(limit) or "it"
            shortfall = f" With the worst {DOMAINS[situation]} down, {stopped} can serve no load."
        elif limit.factor < 1:
            shortfall = f" With {failure} down, only {limit.factor:.0%} of {load.reference} fits{exception}."
        elif situation == N_MINUS_1:
            remark = " (without the Pending pods)" if has_pending and not limit.stranded else exception
            carried += f", or {limit.factor:g} times with {failure} down{remark}"
    return f"{carried}.{shortfall}"


def _describe_carried(load: LoadLimits) -> str:
    """Phrase the factor with all nodes up and what it rests on, such as "about 2 times today's load (1.5 to 3.8)"."""
    now = load.limits[NOW]
    amount = f"{format_multiple(now.factor)} {load.reference}"
    if load.assumption:
        amount += f" ({format_assumed_value(load.assumption)})"
    elif load.range:
        amount += f" (likely {load.range.describe(' to ')})"
    if now.is_lower_bound:
        return f"over {amount}"
    if load.basis.is_upper_bound and not (load.range or now.has_unknown_processes):
        return f"at most {amount}"
    return f"about {amount}"


def describe_stopped(workloads: Sequence[str]) -> str:
    """Say that a failure stops *workloads*. Several are only counted."""
    return f"{len(workloads)} workloads are down" if workloads[1:] else f"{workloads[0]} is down"


def describe_interrupted(limit: LoadLimit) -> str:
    """Say which workloads have no surviving pod after one of the failures of *limit*. The text is empty for none."""
    workloads = sorted(map(str, limit.interrupted))
    if not workloads:
        return ""
    subject = f"any of {len(workloads)} workloads can be" if workloads[1:] else f"{workloads[0]} is"
    return f"{subject} down at least until pods are replaced"


def name_overloaded(limit: LoadLimit) -> str:
    """List the workloads that set *limit*."""
    return join_names([str(entry.workload) for entry in limit.overloaded], 36)


def describe_outages(load: LoadLimits) -> str:
    """Say which failure stops requests at any load, for a headline."""
    worst = load.outages[0]
    count = sum(outage.is_total == worst.is_total for outage in load.list_stops(worst.situation))
    nodes = f"any one of {count} {'zones' if worst.situation == ZONE_DOWN else 'nodes'}"
    losing = f"Losing {nodes if count > 1 else _name_failure(worst)}"
    if worst.is_total:
        return f"{losing} stops all requests."
    if worst.locked_out:
        return f"{losing} locks out users."
    return f"{losing} {'stops' if worst.is_certain else 'may stop'} some requests."


def _name_failure(outage: PathOutage) -> str:
    name = outage.failure.name
    return f"zone {name}" if outage.situation == ZONE_DOWN else join_nodes([name], 22)


def describe_outage(outage: PathOutage) -> str:
    """Say what stays down after the failure of *outage*."""
    losing = f"Losing {_name_failure(outage)}"
    if outage.locked_out:
        return f"{losing} locks out {join_names(outage.locked_out, 40)} until repair."
    return f"{losing} {_describe_effect(outage)} until repair (cause: {_name_causes(outage)})."


def _describe_effect(outage: PathOutage) -> str:
    paths = f"path {outage.paths[0]}" if len(outage.paths) == 1 else counted(len(outage.paths), "path")
    return f"{'stops' if outage.is_certain else 'may stop'} {'all requests' if outage.is_total else paths}"


def _name_causes(outage: PathOutage) -> str:
    names = [str(cause) for cause in outage.causes]
    namespace = shared_namespace(names)
    return listed([name.removeprefix(f"{namespace}/") for name in names], 2)


def describe_coverage(load: LoadLimits) -> str:
    """Say how much of the requested CPU belongs to pods whose usage is unknown."""
    if load.coverage >= 1:
        return "The usage of all pods is known."
    share = format_uncovered(load.coverage)
    return f"Pods with {share} of the CPU requests have no metrics, and may reach a limit sooner."


def format_uncovered(coverage: float) -> str:
    """Format the share that *coverage* leaves out, rounded up so that 0% means nothing."""
    return f"{math.ceil(100 * (1 - coverage) - 1e-9)}%"


def describe_unseen_limits(load: LoadLimits) -> Iterator[str]:
    """Yield the limits that may come first, but that the input does not show."""
    steps = join_names(load.basis.unknown_steps, 30)
    nouns = {
        Unseen.MEMORY_GROWTH: "memory",
        Unseen.STATIONS: f"worker threads ({steps})" if steps else "worker threads",
    }
    if names := list(dict.fromkeys(nouns.get(limit, str(limit)) for limit in load.basis.unseen)):
        yield f"{capitalise(listed(names, 6, conjunction='or'))} may run out at a lower load."


def path_outage_block(load: LoadLimits, fixes: Sequence[Fix]) -> Block | None:
    """Build the block on the worst failure that stops requests at any load, with its rows of *fixes*."""
    if not load.outages:
        return None
    outage = load.outages[0]
    name = _name_failure(outage)
    subject = capitalise(name if outage.situation == ZONE_DOWN else with_node_noun(name), [outage.failure.name])
    if outage.locked_out:
        effect, why = f"locks out {join_names(outage.locked_out, 40)}", "They enter the cluster only there."
    else:
        effect, causes = _describe_effect(outage), [str(cause) for cause in outage.causes]
        why = f"Requests need {listed(causes, 3)}, which then {plural(len(causes), 'stays', 'stay')} down."
        if outage.reason:
            why += f" {causes[0]} does not recover: {brief_text(outage.reason)}."
    alike = [other for other in load.outages[1:] if other.situation == outage.situation]
    if others := [_name_failure(other) for other in alike]:
        share = "all" if all(other.is_total for other in alike) else "some"
        why += f" The failure of {listed(others, 3, conjunction='or')} stops {share} requests too."
    title = f"{subject}: its failure {effect} until repair, at any load"
    return Block(title=title, why=why, fixes=select_fixes(fixes, [Concern.PATH_OUTAGE]))


def describe_undecided_objectives(load: LoadLimits) -> Iterator[str]:
    """Yield a sentence on each objective that is undecided today, which says why."""
    for limit in load.objectives:
        if limit.today.verdict is Verdict.UNKNOWN:
            yield Essential(f"{limit.objective.text} is undecided: {limit.today.describe()}.")


def describe_shortfall(overload: LoadOverload | None) -> Iterator[str]:
    """Yield a sentence if the nodes of a sizing plan have less CPU than its load needs."""
    if overload and overload.demand_milli > overload.allocatable_milli:
        needed, allocatable = human_cpu(overload.demand_milli), human_cpu(overload.allocatable_milli)
        nodes = "surviving nodes" if overload.failure else "nodes"
        yield f"The load needs {needed} CPU, and the {nodes} have {allocatable}."
