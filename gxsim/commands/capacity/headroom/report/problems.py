"""List what ``headroom`` has found that needs an action."""

from collections.abc import Iterator
from typing import Any

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW, LoadLimits, format_multiple
from gxsim.analysis.capacity.pending_pods import name_workload
from gxsim.analysis.placement.memory_pressure import describe_overrun
from gxsim.analysis.placement.resource_measures import USAGE, VOLUMES
from gxsim.commands.capacity.headroom.report.headroom import limit_text
from gxsim.commands.capacity.headroom.report.limits import describe_objective, explain_limit, name_container
from gxsim.commands.capacity.headroom.result import FirstLimit, Headroom, HeadroomConcern
from gxsim.commands.capacity.headroom.shapes import SMALLEST
from gxsim.model.k8s.names import is_in_namespace
from gxsim.report.capacity.load import describe_outages, name_limit_kind, path_outage_block
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.capacity.problems import (
    MAX_NAMES_LENGTH,
    CapacityProblem,
    explain_pending,
    list_growth_problems,
    list_reserve_problems,
    name_pending,
    title_pending,
)
from gxsim.report.common.scheduler_reasons import short_limits
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.util.sentences import NamedNode, Sentence


def list_problems(result: Headroom, fixes: list[Fix]) -> list[CapacityProblem]:
    """List the problems of *result*, worst first. One that is no harm is listed only if *fixes* has advice for it."""
    problems = [
        *list_growth_problems(result.added, result.added.caps if result.added else ()),
        *_list_control_plane_problems(result),
        *_list_pending(result),
        *(_list_load_problems(result, result.load) if result.load else ()),
        *(() if result.has_unknown_nodes else _list_count_problems(result)),
        *list_reserve_problems(result.reserves),
        *_list_usage_problems(result),
    ]
    problems = [problem for problem in problems if problem.harm > Verdict.OK or select_fixes(fixes, problem.keys)]
    problems.sort(key=lambda problem: -problem.harm)
    # The limit on load explains the headline, so that no lesser problem may push it off the screen.
    return problems[:1] + sorted(problems[1:], key=lambda problem: HeadroomConcern.LOAD_LIMIT not in problem.keys)


def _list_control_plane_problems(result: Headroom) -> Iterator[CapacityProblem]:
    if stopped := result.stopped_component:
        title, lead = (
            "The control plane: down now",
            f"No new pod starts until {stopped.object} is repaired. After that:",
        )
        yield CapacityProblem((HeadroomConcern.BROKEN_CONTROL_PLANE,), Verdict.DEGRADED, title, f"{stopped}.", lead)


def _list_pending(result: Headroom) -> Iterator[CapacityProblem]:
    """Yield the pods that are Pending now, and those that a node failure leaves Pending."""
    harm = Verdict.WARNING if result.may_grow else Verdict.AT_RISK
    if waiting := result.waiting:
        lead = f"No node has capacity for {counted(len(waiting.pods), 'Pending pod')}."
        why, keys = explain_pending(waiting), (Concern.PENDING_NOW, Concern.NODE_FAILURE)
        if result.may_grow and not result.pending_fix:
            why += " An autoscaler may still add one."
        if result.stranded:
            why += f" A node failure can leave {counted(len(result.stranded.pods), 'more pod')} Pending."
        yield CapacityProblem(keys, harm, title_pending(waiting), why, lead)
    elif stranded := result.stranded:
        why, failures = explain_pending(stranded), set(filter(None, result.pending_pods.columns["failure"]))
        named = {name_workload(stranded.state, pod) for pod in stranded.pods}
        fixed = result.pending_fix.workloads if result.pending_fix else frozenset()
        may_get_node = result.may_grow and named.isdisjoint(fixed)
        why += " An autoscaler may then add a node." if may_get_node else ""
        if others := len(failures) - 1:
            why += f" The failure of {counted(others, 'other node')} also leaves pods Pending"
            further = [row["workload"] for row in result.pending_pods.rows() if row["failure"]]
            further = sorted((name for name in further if name not in named), key=lambda name: name not in fixed)
            why += f", such as those of {further[0]}." if further else "."
        lead = f"A node failure can leave {counted(len(stranded.pods), 'pod')} Pending"
        lead += " unless an autoscaler adds a node." if may_get_node else "."
        is_in_counts = not (result.is_about_load or result.may_grow)
        yield CapacityProblem((Concern.NODE_FAILURE,), harm, title_pending(stranded), why, "" if is_in_counts else lead)
    if stuck := result.stuck:
        pods = f"{counted(len(stuck.pods), 'pod')} of {name_pending(stuck)} {plural(len(stuck.pods), 'is', 'are')}"
        why = f"{explain_pending(stuck)} One more node like today's would not help."
        yield CapacityProblem((Concern.STUCK_PODS,), Verdict.WARNING, title_pending(stuck), why, f"{pods} Pending now.")


def _list_count_problems(result: Headroom) -> Iterator[CapacityProblem]:
    """Yield what keeps further pods from starting: now, after a failure or at peak."""
    fits, is_about_load = result.main_fits, result.is_about_load
    if failure := fits.fatal_failure:
        cause = "the control plane" if failure["losses_of_control_plane"] else "an admission webhook"
        node = NamedNode(failure["worst_loss"])
        title: str = Sentence("Node ", node, ": no new pod can start if it fails")
        lead = Sentence("No new pod can start if ", node, " fails.") if is_about_load or result.may_grow else ""
        yield CapacityProblem((HeadroomConcern.FATAL_FAILURE,), Verdict.AT_RISK, title, f"It takes down {cause}.", lead)
    if fits.now.is_quota and not fits.now.count:
        why = f"It has too little left of {fits.now.quota_resources}."
        title, lead = f"ResourceQuota {fits.now.quota}: admits no more", "A quota admits no more pods."
        yield CapacityProblem((HeadroomConcern.QUOTA,), Verdict.AT_RISK, title, why, lead if is_about_load else "")
    yield _describe_capacity(result)
    for measure in result.exhausted_measures:
        resource = {USAGE: "actual usage", VOLUMES: "disk space"}[measure]
        by_measure = result.fits_by(measure)
        limit = limit_text(by_measure.now) if by_measure else ""
        why = f"The scheduler counts only requests, so it would place more. The nodes lack {limit or 'capacity'}."
        yield CapacityProblem(
            (measure,), Verdict.WARNING, f"The nodes: full by {resource}", why, f"By {resource}, no more fit."
        )
    if hpas := result.capped_hpas:
        rows = [row for row in result.autoscalers.rows() if row["autoscaler"] in hpas]
        first = rows[0]
        why = f"If all HPAs scale up at once, only {first['fit']} of the {first['max_replicas']} replicas of "
        why += f"{first['workload']} can start."
        preempted = [name for name in result.preempted_at_maxima if is_in_namespace(name, result.namespace)]
        if preempted:
            why += f" HPAs then preempt pods of {join_names(preempted, MAX_NAMES_LENGTH)}, which stay Pending."
        title = f"{plural(len(hpas), 'HPA', 'HPAs')} {join_names(hpas, MAX_NAMES_LENGTH)}: cannot reach maxReplicas"
        lead = f"{counted(len(hpas), 'HPA')} cannot reach maxReplicas on today's nodes."
        yield CapacityProblem((HeadroomConcern.CAPPED_HPAS,), Verdict.WARNING, title, why, lead)


def _describe_capacity(result: Headroom) -> CapacityProblem:
    """Describe a lack of capacity for more copies. Without one, the block only holds the node that ``--buy`` chose."""
    fits = result.by_requests
    harm, lead = Verdict.AT_RISK, ""
    limit = fits.n_minus_1 if fits.now.count and fits.n_minus_1 and result.lacks_capacity else fits.now
    why = f"The number of new pods is limited by {limit_text(limit)}." if limit_text(limit) else ""
    if not result.lacks_capacity:
        harm, title = Verdict.OK, f"The nodes: capacity for {fits.now} more {result.nouns[fits.now.count != 1]}"
    elif not fits.now.count:
        title, lead = f"The nodes: no capacity for another {result.nouns[0]}", "No more pods fit."
    elif fits.n_minus_1 is None:
        title, lead = "The cluster: has only one node", "The cluster has only one node."
        why = "If it fails, no pod has another node to go to."
    else:
        harm, lead = Verdict.WARNING, "With one node down, no more pods fit."
        title = f"The nodes: no capacity for another {result.nouns[0]} if one of them fails"
    if select := [shape for shape in _list_offered(result) if shape["blocked"]]:
        why += f" {select[-1]['blocked']} does not fit a node like {select[-1]['like']}"
        why += f" ({short_limits(select[-1]['blocked_by'])})."
    return CapacityProblem((HeadroomConcern.CAPACITY,), harm, title, why.strip(), lead if result.is_about_load else "")


def _list_offered(result: Headroom) -> list[dict[str, Any]]:
    """Return the rows of ``shapes`` for real nodes, unless only this would have to compute them."""
    return [] if result.shapes.is_deferred else [row for row in result.shapes.typed_rows() if row["like"] != SMALLEST]


def _list_usage_problems(result: Headroom) -> Iterator[CapacityProblem]:
    if nodes := result.full_nodes:
        node, share = NamedNode(nodes[0].node), f"uses {nodes[0].share:.0%} of its memory"
        cause = describe_overrun(nodes[0].overrun)
        why = f"{cause if nodes[0].overrun else cause.capitalize()}. The kubelet evicts pods if memory runs out."
        if others := [full.node for full in nodes[1:]]:
            why += f" {join_nodes(others, 40)} {plural(len(others), 'is', 'are')} nearly full too."
        title, lead = Sentence("Node ", node, f": {share}"), Sentence("Node ", node, f" {share}.")
        yield CapacityProblem((HeadroomConcern.FULL_NODE,), Verdict.WARNING, title, why, lead)
    if result.p95 is not None and result.fits_by(USAGE) is None:
        why = "The input holds no measured usage of pods."
        yield CapacityProblem((HeadroomConcern.NO_USAGE,), Verdict.UNKNOWN, "Usage: unknown", why)
    why = "The scheduler counts requests, not usage. Low requests crowd the nodes, and high ones keep them idle."
    yield CapacityProblem((HeadroomConcern.REQUESTS,), Verdict.OK, "Resource requests: far from what the pods use", why)


def _list_load_problems(result: Headroom, load: LoadLimits) -> Iterator[CapacityProblem]:
    most = Verdict.DEGRADED if result.is_about_load else Verdict.WARNING
    if paths := load.down_paths:
        title = f"{plural(len(paths), 'Path', 'Paths')} {listed(paths, 3)}: down now"
        lead = f"{f'{len(paths)} paths are' if paths[1:] else f'Path {paths[0]} is'} down now."
        causes = listed([str(cause) for cause in load.down_causes], 3)
        why = f"Requests fail already (cause: {causes}), so the figures miss their load."
        if load.stops_all_requests and result.is_about_load:  # the headline's answer says so
            yield CapacityProblem((HeadroomConcern.DOWN_PATHS,), Verdict.OUTAGE, title, why)
            return
        yield CapacityProblem((HeadroomConcern.DOWN_PATHS,), most, title, why, lead)
    if objective := result.missed_objective:
        sentence = next(describe_objective(load))
        title = f"Objective {objective.objective.text}: {objective.today.status}"
        yield CapacityProblem(
            (HeadroomConcern.OBJECTIVE,), min(objective.today.verdict, most), title, sentence, sentence
        )
    if block := path_outage_block(load, ()):
        harm = Verdict.AT_RISK if load.list_stops(N_MINUS_1) else Verdict.WARNING
        yield CapacityProblem((Concern.PATH_OUTAGE,), min(harm, most), block.title, block.why, describe_outages(load))
    if first := result.first_limit:
        why = explain_limit(load, first, result.throttled)
        title = _title_limit(load, first, name_container(first, result.throttled))
        yield CapacityProblem((HeadroomConcern.LOAD_LIMIT,), _judge_limit(load, first), title, why)


def _judge_limit(load: LoadLimits, first: FirstLimit) -> Verdict:
    if not load.is_tight:
        return Verdict.OK
    if first.situation == NOW and first.limit.is_exceeded:
        return Verdict.DEGRADED
    return Verdict.AT_RISK if first.situation == N_MINUS_1 and first.limit.sustained.is_exceeded else Verdict.WARNING


def _title_limit(load: LoadLimits, first: FirstLimit, container: str) -> str:
    limit, subject = first.limit, join_names(first.workloads, MAX_NAMES_LENGTH)
    outcome = f"{container} reaches its CPU limit" if container else f"limited by {name_limit_kind(limit)}"
    outcome += f" at {format_multiple(limit.factor)} {load.reference}"
    if limit.factor < 1:
        outcome = f"{'may be ' if limit.has_unknown_processes else ''}overloaded at {load.reference}"
    if first.situation == NOW:
        return f"{subject}: {outcome}"
    kind = "node" if first.situation == N_MINUS_1 else "zone"
    if limit.failure is None:
        return f"{subject}: {outcome} if a {kind} fails"
    failed = NamedNode(limit.failure.name) if kind == "node" else f"zone {limit.failure.name}"
    return Sentence(f"{subject}: {outcome} if ", failed, " fails")
