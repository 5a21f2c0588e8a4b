"""List what ``headroom`` has found that needs an action."""

from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW, LoadLimits, format_multiple
from gxsim.analysis.fit.placement.memory_pressure import describe_overrun
from gxsim.analysis.fit.placement.resource_measures import USAGE, VOLUMES
from gxsim.commands.capacity.headroom.report.headroom import limit_text
from gxsim.commands.capacity.headroom.report.limits import describe_objective, explain_limit
from gxsim.commands.capacity.headroom.result import FirstLimit, Headroom, HeadroomConcern
from gxsim.model.k8s.names import is_in_namespace
from gxsim.report.capacity.load import DOMAINS, describe_outages, path_outage_block
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.problems import (
    MAX_NAMES_LENGTH,
    WAITS_FOR_NODE,
    CapacityProblem,
    describe_redundancy_saving,
    explain_pending,
    list_growth_problems,
    list_reserve_problems,
    name_pending,
    title_pending,
)
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.util.sentences import NamedNode, Sentence, join_sentences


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
        title = "The control plane: down now"
        lead = f"No new pod starts until {stopped.object} is repaired. After that:"
        yield CapacityProblem((HeadroomConcern.BROKEN_CONTROL_PLANE,), Verdict.DEGRADED, title, f"{stopped}.", lead)


def _list_pending(result: Headroom) -> Iterator[CapacityProblem]:
    """Yield the pods that are Pending now, or else those that a node failure leaves Pending."""
    harm, helped = Verdict.WARNING if result.may_grow else Verdict.AT_RISK, result.helped_instead
    saving = [describe_redundancy_saving(result.redundancy_saving)] if result.redundancy_saving else []
    if pending := result.waiting or result.stranded:
        pods, why = counted(len(pending.pods), "pod"), [explain_pending(pending)]
        if result.waits_for_new_node and pending.lost:
            why.append(WAITS_FOR_NODE)
        elif result.may_grow and not result.pending_fix:
            why.append("An autoscaler may add a node.")
        failures = {row.failure for row in result.pending_pods.records() if row.failure} - {pending.lost}
        if failures and pending.lost:
            why.append(f"Pods also stay Pending in {counted(len(failures), 'other node failure')}.")
        concern = HeadroomConcern.UNHELPED if helped else Concern.NODE_FAILURE
        yield CapacityProblem(
            (concern,) if pending.lost else (Concern.PENDING_NOW, concern),
            harm,
            title_pending(pending),
            join_sentences(why if helped else [*why, *saving]),
            f"A node failure can leave {pods} Pending." if pending.lost else f"The scheduler leaves {pods} Pending.",
        )
    if helped:
        why = [explain_pending(helped), *saving]
        yield CapacityProblem((Concern.NODE_FAILURE,), harm, title_pending(helped), join_sentences(why))
    if stuck := result.stuck:
        pods = f"{counted(len(stuck.pods), 'pod')} of {name_pending(stuck)} {plural(len(stuck.pods), 'is', 'are')}"
        why = [explain_pending(stuck), "One more node like today's would not help."]
        title, lead = title_pending(stuck), f"{pods} Pending now."
        yield CapacityProblem((Concern.STUCK_PODS,), Verdict.WARNING, title, join_sentences(why), lead)


def _list_count_problems(result: Headroom) -> Iterator[CapacityProblem]:
    """Yield what keeps further pods from starting: now, after a failure or at peak."""
    fits, is_about_load = result.main_fits, result.is_about_load
    if failure := fits.fatal_failure:
        cause = "the control plane" if failure.losses_of_control_plane else "an admission webhook"
        node = NamedNode(failure.worst_loss)
        title: str = Sentence("Node ", node, ": no new pod can start if it fails")
        lead: str = Sentence("No new pod can start if ", node, " fails.")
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
        why = f"The nodes lack {limit or 'capacity'}. The scheduler counts only requests, so it would place more."
        yield CapacityProblem(
            (measure,), Verdict.WARNING, f"The nodes: full by {resource}", why, f"By {resource}, no more fit."
        )
    if hpas := result.capped_hpas:
        first = next(row for row in result.autoscalers.records() if row.autoscaler in hpas)
        replicas = f"{first.fit} of the {first.max_replicas} replicas of {first.workload}"
        why = f"If all HPAs scale up at once, only {replicas} can start."
        if preempted := [name for name in result.preempted_at_maxima if is_in_namespace(name, result.namespace)]:
            why += f" They then preempt pods of {join_names(preempted, MAX_NAMES_LENGTH)}, which stay Pending."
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
    return CapacityProblem((HeadroomConcern.CAPACITY,), harm, title, why, lead if result.is_about_load else "")


def _list_usage_problems(result: Headroom) -> Iterator[CapacityProblem]:
    if nodes := result.full_nodes:
        node, share = NamedNode(nodes[0].node), f"uses {nodes[0].share:.0%} of its memory"
        cause = describe_overrun(nodes[0].overrun)
        why = f"{cause if nodes[0].overrun else cause.capitalize()}. The kubelet evicts pods if memory runs out."
        why += f" {len(nodes)} nodes are nearly full." if nodes[1:] else ""
        title, lead = Sentence("Node ", node, f": {share}"), Sentence("Node ", node, f" {share}.")
        yield CapacityProblem((HeadroomConcern.FULL_NODE,), Verdict.WARNING, title, why, lead)
    if result.p95 is not None and result.fits_by(USAGE) is None:
        why = "The input holds no measured usage of pods."
        keys = (HeadroomConcern.NO_USAGE,)
        yield CapacityProblem(keys, Verdict.UNKNOWN, "Usage: unknown", why, "Headroom by usage is unknown.")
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
        yield CapacityProblem((HeadroomConcern.LOAD_LIMIT,), _judge_limit(load, first), _title_limit(load, first), why)


def _judge_limit(load: LoadLimits, first: FirstLimit) -> Verdict:
    if not load.is_tight:
        return Verdict.OK
    if first.situation == NOW and first.limit.is_exceeded:
        return Verdict.DEGRADED
    return Verdict.AT_RISK if first.situation == N_MINUS_1 and first.limit.sustained.is_exceeded else Verdict.WARNING


def _title_limit(load: LoadLimits, first: FirstLimit) -> str:
    limit, subject = first.limit, join_names(first.workloads, MAX_NAMES_LENGTH)
    title = f"{subject}: reaches its limit at {format_multiple(limit.factor)} {load.reference}"
    if limit.factor < 1 and all(entry.cause.is_down for entry in limit.overloaded):
        title = f"{subject}: down"
    elif limit.factor < 1:
        title = f"{subject}: {'may be ' if limit.has_unknown_processes else ''}overloaded at {load.reference}"
    if first.situation == NOW:
        return title
    if limit.failure is None or first.situation != N_MINUS_1:
        return f"{title} if a {DOMAINS[first.situation]} fails"
    return Sentence(f"{title} if ", NamedNode(limit.failure.name), " fails")
