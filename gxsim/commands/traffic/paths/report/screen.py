"""The report of ``gxsim paths``: which requests fail or are slow, and where the bottleneck is."""

import math
from collections import ChainMap
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import FIXES, Fix, list_finding_fixes, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.remediation.request_remedies import REMEDIES
from gxsim.analysis.questions.latency.objectives import OBJECTIVES, ObjectiveResult
from gxsim.analysis.questions.latency.trace_comparison import MIN_SLOWDOWN, TraceComparison
from gxsim.analysis.questions.scenario.traffic_problems import Problem, ProblemKind, format_rate, step_name
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.commands.traffic.paths.bottleneck import list_process_bound
from gxsim.commands.traffic.paths.failure_groups import FailureGroup, group_failures
from gxsim.commands.traffic.paths.fixes import (
    EMPTY_SERVICES,
    ENTRY_POINT,
    TRACES,
    UNKNOWN_WORKERS,
    UNMEASURED_CPU,
    find_stopping_pods,
    identify_problem,
)
from gxsim.commands.traffic.paths.report.regions import (
    REGIONS,
    describe_local_overload,
    local_routing_blocks,
    local_routing_grids,
    regions_grid,
)
from gxsim.commands.traffic.paths.report.request_failures import (
    describe_cause,
    describe_failures,
    describe_incident,
    failures_grid,
    format_share,
)
from gxsim.commands.traffic.paths.report.traced_latency import (
    describe_mismatch,
    describe_success,
    describe_trace_concerns,
    describe_unmatched_names,
    trace_caveats,
    traced_latency_grid,
    with_traced_load,
)
from gxsim.commands.traffic.paths.simulate import (
    MAX_P99_HORIZON_S,
    MAX_P99_REQUESTS,
    PLANNED_PATHS,
    PathConcern,
    PathsAnswer,
    PlannedPathRow,
)
from gxsim.kube.demand.processes import find_pod_process_limit
from gxsim.model.base.notes import ABOUT_DELAYS, ABOUT_PATHS, ABOUT_SERVICES, ASSUMED
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.report.capacity.extrapolation import INSIDE_RANGE
from gxsim.report.common.advice import recovery_grids
from gxsim.report.common.answer import Answer, Detail, Essential, verdict_tone
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.caveats import describe_planned
from gxsim.report.common.document import tables_document
from gxsim.report.common.ranges import request_range_grids
from gxsim.report.common.risk import Risk
from gxsim.report.failures.arrange_risks import attach_fixes
from gxsim.report.sections import request_grids
from gxsim.report.sections.beyond_horizon import requests_outside
from gxsim.report.sections.connections import connections_grid
from gxsim.report.sections.denied_calls import denied_calls_grid
from gxsim.report.sections.request_grids import problems_grid
from gxsim.report.sections.scalings import scalings_grid
from gxsim.report.text.formatting import approximate_duration, duration, latency, listed, plural
from gxsim.report.text.grid import Grid, Heading, headings, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.overloads import Basis
from gxsim.traffic.results.denied_calls import DENIED_CALLS
from gxsim.traffic.results.saturation import SATURATION
from gxsim.traffic.results.tables import PATHS, QUANTILES
from gxsim.traffic.run import ASSUMPTIONS
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.sentences import Option, Sentence, as_sentence, capitalise, with_remark

MIN_EXPLAINED_SHARE = 0.001  # of all requests, for their failure to be explained beside a slowdown
QUEUEING_PROBLEMS = (ProblemKind.OVERLOAD, ProblemKind.RETRY_STORM, ProblemKind.GROWING_QUEUE)

VERBS = {Status.VIOLATED: "fails", Status.UNDECIDED: "is undecided", Status.ACCEPTED: "is waived by an exception"}
MAX_NAMED = 3
OUTCOMES = {
    ProblemKind.OVERLOAD: "overloaded",
    ProblemKind.RETRY_STORM: "overloaded by retries",
    ProblemKind.GROWING_QUEUE: "its queue grows",
    ProblemKind.NEAR_SATURATION: "close to its capacity",
    ProblemKind.CACHE_DEPENDENCE: "overloaded if its cache is empty",
    ProblemKind.CONNECTION_LIMIT: "runs out of connections",
    ProblemKind.STALE_ENDPOINTS: "stopping pods still get requests",
    ProblemKind.UNREADY_ENDPOINTS: "unready pods get requests",
    ProblemKind.NO_LOCAL_ENDPOINT: "nodes without a pod drop requests",
    ProblemKind.IDLE_PODS: "some pods get no requests",
    ProblemKind.COLD_CACHE: "restarts with an empty cache",
    ProblemKind.RETRY_AMPLIFICATION: "retries multiply its load",
}
MIN_LOST_SHARE = 0.2  # of the failed requests, for the assumed shutdown time to matter
GRACEFUL_FAULTS = ("node-drain", "pod-kill")
SET_IN_MODEL = Sentence("in the Model that ", Option("-o", "model"), " prints.")


def paths_answer(result: PathsAnswer, *, with_fixes: bool = True) -> Answer:
    """Report failed requests first, then overloads, latency and the bottleneck.

    Trying fixes takes time, which *with_fixes* can turn off.
    """
    if not with_fixes:
        without_fixes = ChainMap({FIXES.name: FIXES.build(())}, result.tables)  # type: ignore[arg-type]  # only read
        result = replace(result, tables=without_fixes)
    tables, failures, problems = result.tables, group_failures(result), result.problems
    findings, success = _list_findings(result, failures, problems), _describe_success(result, failures)
    has_findings = bool(findings)
    headline = findings.pop(0) if has_findings else success
    if result.verdict is not Verdict.UNKNOWN and not result.empty_services:
        headline = mark_assumed(headline, result.assumption)
    main, *others = _main_grids(result, failures)
    risks = _list_outage_risks(result)
    checked = [
        *_describe_settled_objectives(result.objectives),
        *([success] if success and has_findings and not result.traced else []),
        *_describe_performance(result, main),
    ]
    answer = Answer(
        verdict=result.verdict,
        headline=headline,
        risks=risks,
        blocks=list(_list_blocks(result, failures, risks)),
        table=main,
        foot=Foot(findings=[*findings, *_describe_failure_details(result, failures)], checked=checked)
        + describe_limits(result, failures),
        details=lambda: [*others, problems_grid(problems), *_details(result)],
        list_tables=lambda: tables,
        document=lambda: tables_document("PathsResult", tables.values(), scenario=result.case.scenario.name),
        main_table="paths",
        beginning=result.beginning,
        about=(ABOUT_SERVICES, ABOUT_PATHS, ABOUT_DELAYS),
        cluster_wide_parts="request rates, capacity and utilisation",
        has_own_rows=True,
    )
    if result.rests_on_processes and (step := result.bottleneck):
        headline = f"{step.step} is short of CPU, unless it has more processes."
        answer = _with_input_blocks_only(answer, result, headline, list(_describe_bottleneck(result)))
    if result.traced:
        return _relate_to_traces(answer, result, result.traced)
    factor = result.case.cluster.load.cluster
    return replace(answer, headline=headline if factor == 1 else with_remark(headline, f"at {factor:g}x load"))


def _with_input_blocks_only(answer: Answer, result: PathsAnswer, headline: str, checked: Sequence[str]) -> Answer:
    """Withdraw the findings of *answer*, because the simulation is in doubt."""
    foot = replace(answer.foot, findings=(), checked=checked)
    needs = list(missing_input_blocks(result, list_finding_fixes(result.fixes)))
    return replace(answer, headline=headline, risks=(), blocks=needs, foot=foot)


def _relate_to_traces(answer: Answer, result: PathsAnswer, comparison: TraceComparison) -> Answer:
    """Lead with the load relative to the traces, or with their disagreement."""
    if result.is_contradicted and not result.rests_on_processes:
        objectives = (text for _, text in _describe_open_objectives(result.objectives))
        checked = [*objectives, *_describe_bottleneck(result)]
        return _with_input_blocks_only(answer, result, describe_mismatch(comparison), checked)
    is_explained = not comparison.untraced_queues and not result.rests_on_processes  # by a block
    mismatch = [Essential(describe_mismatch(comparison))] if comparison.mismatch and not is_explained else []
    headline = with_traced_load(answer.headline, comparison)
    return replace(answer, headline=headline, foot=Foot(findings=mismatch) + answer.foot)


def _list_blocks(result: PathsAnswer, failures: Sequence[FailureGroup], risks: Sequence[Risk]) -> Iterator[Block]:
    """Yield the blocks that follow the *risks*: first what harms requests, then missing input, then warnings."""
    fixes = list_finding_fixes(result.fixes)
    problems = [problem for problem in result.problems if needs_block(problem)]
    harmful = [problem for problem in problems if problem.verdict >= Verdict.DEGRADED]
    explained = {problem.step for problem in harmful}
    if failures and (risks or result.empty_services or _are_incidental(result, failures)):
        explained |= {failures[0].step, ENTRY_POINT}
    yield from empty_service_blocks(result, fixes)
    yield from problem_blocks(harmful, fixes)
    of_risks = {fix for risk in risks for fix in risk.fixes}
    yield from failure_blocks(result, failures, [fix for fix in fixes if fix not in of_risks], explained)
    yield from missing_input_blocks(result, fixes)
    yield from problem_blocks([problem for problem in problems if problem not in harmful], fixes)
    yield from local_routing_blocks(result.tables, fixes)


def _describe_failure_details(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Iterator[str]:
    if failures and _are_incidental(result, failures):
        place = f" at {step_name(failures[0].step)}" if failures[0].step else ""
        yield Detail(f"Main cause: {describe_cause(result, failures[0])}{place}.")
    if any(group.cause == "needs_unmet" for group in failures):
        yield from _describe_missing_pods(result)
    if not failures and any(phase.excess for phase in result.totals):
        yield "The queue grows without bound, so requests beyond capacity do not count as successful."


def _describe_performance(result: PathsAnswer, main: Grid) -> Iterator[str]:
    """Yield sentences on the bottleneck and on the latency, unless the table *main* shows it."""
    if not (result.assumed_steps or result.has_unmatched_names):  # what matches nothing may saturate first
        yield from _describe_bottleneck(result)
        yield from _describe_processes(result)
    if not (result.assumed_steps or result.traced) and main.name != REGIONS:
        yield from _describe_latency(result)
    yield from describe_local_overload(result.local_overload)


def _list_findings(result: PathsAnswer, failures: Sequence[FailureGroup], problems: Sequence[Problem]) -> list[str]:
    """Return the worst finding, and then those that have no block."""
    concerns = result.concerns
    empty: list[str] = [as_sentence(f"{subject}: the Service selects no pod") for subject in result.empty_services]
    findings = [(concerns[PathConcern.EMPTY_SERVICES], text) for text in empty]
    findings += _describe_open_objectives(result.objectives)
    trace_concerns = dict(describe_trace_concerns(result))
    findings += [(concerns[concern], text) for concern, text in trace_concerns.items()]
    if failures:
        incident = map(Detail if _are_incidental(result, failures) else str, describe_incident(result))
        texts = (describe_failures(result, failures), *incident)
        findings += [(concerns[PathConcern.FAILED_REQUESTS], text) for text in texts]
    if result.traced and result.traced.slowdown:  # its sentence gives the utilisation
        problems = [problem for problem in problems if problem.kind is not ProblemKind.NEAR_SATURATION]
    findings += [(problem.verdict, problem.text) for problem in problems]
    if result.is_within_range and not findings and (step := result.bottleneck):
        text = f"{step_name(step.step)} may saturate at this load of {format_rate(step.offered_rate)}."
        findings.append((concerns[PathConcern.CAPACITY_RANGE], text))
    if at_risk_s := result.at_risk_s:
        longest = approximate_duration(max(at_risk_s.values()))
        text = f"Inferred dependencies may take down {listed(list(at_risk_s), 2)} for {longest}."
        findings.append((concerns[PathConcern.INFERRED_DEPENDENCIES], text))
    if figure := result.failures_in_other_runs:
        runs = f"Requests fail in {figure.runs_above_zero} of {result.runs} runs"
        text = Sentence(runs, " (worst: ", Option("--seed", str(figure.high_seed)), ").")
        findings.append((concerns[PathConcern.OTHER_RUNS], text))
    if steps := result.assumed_steps_with_more_load:
        text = f"The capacity of {listed(steps, 2)} is unknown, so the added load may be too much."
        findings.append((concerns[PathConcern.UNKNOWN_CAPACITY], text))
    sent, horizon = int(result.traffic.tally.sent.sum()), duration(result.traffic.horizon_s)
    if not sent:
        findings.append((concerns[PathConcern.NO_REQUESTS], f"No request is sent in {horizon}."))
    findings.sort(key=lambda finding: -finding[0])
    in_blocks = {*empty, *(problem.text for problem in problems if needs_block(problem))}
    in_blocks.add(trace_concerns.get(PathConcern.UNMEASURED_CPU, ""))
    return [text for position, (_, text) in enumerate(findings) if position == 0 or text not in in_blocks]


def _describe_success(result: PathsAnswer, failures: Sequence[FailureGroup]) -> str:
    """Say that all requests succeed, or return "" if some fail or may queue."""
    if result.traced:
        return describe_success(result, result.traced)
    is_queueing = any(problem.kind in QUEUEING_PROBLEMS for problem in result.problems)
    if failures or is_queueing or result.assumed_steps_with_more_load or result.unproven_steps:
        return ""
    simulated, horizon = result.traffic.simulated_requests, duration(result.traffic.horizon_s)
    return f"All {simulated:,} simulated requests in {horizon} succeed." if simulated else ""


def _are_incidental(result: PathsAnswer, failures: Sequence[FailureGroup]) -> bool:
    """Return True if the answer is about a slowdown, and very few requests fail."""
    is_rare = sum(group.failed for group in failures) < MIN_EXPLAINED_SHARE * result.traffic.tally.sent.sum()
    return bool(is_rare and result.traced and result.traced.slowdown)


def _describe_bottleneck(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the step that saturates first, with its capacity and peak load, unless none saturates."""
    step = next(iter(SATURATION.read(result.tables)), None)
    unknown = [stop.name for stop in result.traffic.plan.visited_stops if stop.station.has_unknown_servers]
    if step and (rates := result.capacity_range):
        low, estimate, high = map(format_rate, (rates.low, rates.estimate, rates.high))
        scaling = " before scaling" if step.later_rate is not None else ""
        capacity = f"{step_name(step.step)} saturates at about {estimate}{scaling} ({low} to {high})"
        yield Essential(f"{capacity}, extrapolated from {format_rate(rates.measured)}.")
        if result.is_within_range:
            yield Essential(INSIDE_RANGE)
    elif step and step.saturation_rate is not None and math.isfinite(step.saturation_rate):
        scaling = " before scaling" if step.later_rate is not None else ""
        capacity, load = format_rate(step.saturation_rate), format_rate(step.offered_rate)
        basis = f"; {usage.basis}" if (usage := result.assumed_bottleneck_usage) else ""
        yield f"Bottleneck: {step_name(step.step)} saturates at {capacity}{scaling} (peak load {load}{basis})."
    if step and unknown:
        yield Essential(f"The workers of {listed(unknown, 2)} are unknown, and may run out first.")


def _describe_processes(result: PathsAnswer) -> Iterator[str]:
    step, stop = result.bottleneck, result.bottleneck_stop
    if not (step and stop and (cgroups := list_process_bound(stop, step))):
        return
    variable = find_pod_process_limit(result.health.timeline.state, int(stop.endpoints.replicas.pod[0])).variable
    if variable:
        yield f"{variable} limits the cores of {stop.name}, whatever its CPU limit."
    else:
        basis = "; their number is unknown" if cgroups[0].has_unknown_processes else ""
        yield f"Each process of {stop.name} uses at most one core, whatever its CPU limit{basis}."


def _describe_latency(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on p50 and p99 latency in the first phase, and on the worst phase if its p99 is much higher.

    Yield nothing if the first phase has no finite p99.
    """
    phases = result.totals
    bounded = [phase for phase in phases if phase.p99_s is not None and not phase.is_endless("p99")]
    if not bounded or bounded[0] is not phases[0]:
        return
    first, worst = bounded[0], max(bounded, key=lambda phase: phase.p99_s or 0.0)
    text = f"Latency: p50 {latency(first.p50_s)}, p99 {latency(first.p99_s)}"
    if (worst.p99_s or 0.0) > MIN_SLOWDOWN * (first.p99_s or 0.0):
        text += f"; p99 rises to {latency(worst.p99_s)} in phase {worst.phase!r}"
    yield f"{text}."


def _describe_missing_pods(result: PathsAnswer) -> Iterator[str]:
    stops = (stop for stop in result.traffic.plan.visited_stops if stop.edge is None and not stop.is_pool)
    if services := [stop.name for stop in stops if not (stop.endpoints.replicas.begin_s <= 0).any()]:
        yield f"No pod of {listed(services, 2)} is ready at the start."


def _main_grids(result: PathsAnswer, failures: Sequence[FailureGroup]) -> list[Grid]:
    """Return the candidates for the default table: comparisons that the user asked for, failures, then all paths.

    Latency by region precedes failures if no fault is simulated and no path is down.
    """
    tables, grids = result.tables, []
    if len(tables.get("load_latency", ())):
        grids.append(request_grids.sweep_grid(tables["load_latency"]))
    if "delays" in tables and result.has_any_service_time:
        grids.append(request_grids.delays_grid(tables["delays"]))
    if result.compares_regions and result.is_baseline_up:
        grids.append(regions_grid(tables))
    if failures:
        grids.append(failures_grid(result, failures))
    if result.traced:
        follows_failures = not failures or not (result.is_baseline_up or result.is_contradicted)
        traced = traced_latency_grid(result.traced, is_lower_bound=bool(result.unproven_steps))
        grids.insert(len(grids) if follows_failures else -1, traced)
    paths = request_grids.paths_grid(tables["paths"])
    hidden = [] if failures else ["Failures"]
    if len({phase.phase for phase in PATHS.read(tables)}) == 1:
        hidden.append("Phase")
    if not result.has_any_service_time:
        hidden += QUANTILES
    return [*grids, request_grids.without_columns(paths, hidden)]


def _details(result: PathsAnswer) -> Iterator[Grid]:
    tables, model, scenario = result.tables, result.case.model, result.case.scenario
    if result.objectives:
        yield _objectives_grid(result.objectives)
    yield from request_range_grids(tables.get("ranges"), scenario.seed, result.runs)
    findings = tuple(row(remedy.step, f"{remedy.failed:,}", remedy.finding) for remedy in REMEDIES.read(tables))
    columns = headings(REMEDIES, "step", "failed", "finding")
    yield Grid(name=REMEDIES.name, title="Weaknesses of failing Services", columns=columns, rows=findings)
    yield from recovery_grids(tables)
    yield from local_routing_grids(tables)
    if result.has_planned_requests:
        planned: Table[PlannedPathRow] = tables[PLANNED_PATHS.name]
        yield draw_table(
            planned, "Paths to planned Services", "path", "service", ("sent", lambda path: f"{path.sent:,}")
        )
    if "denied_calls" in tables:
        yield denied_calls_grid(tables["denied_calls"])
    if "connections" in tables:
        yield connections_grid(tables["connections"])
    yield scalings_grid(tables.get("scalings"), scenario.clock_s)
    assumed = result.assumed_steps
    for grid in (
        request_grids.users_grid(tables["paths"], model.populations),
        *request_grids.timing_grids(tables, model),
    ):
        yield replace(grid, note=f"Service times of {listed(assumed, 3)} are assumed.") if assumed else grid
    rows = tuple(map(row, ASSUMPTIONS))
    yield Grid(name="assumptions", title="Traffic model", columns=(Heading("Assumption"),), rows=rows)


def _list_outage_risks(result: PathsAnswer) -> list[Risk]:
    """Return the outages in the cluster that make requests fail, worst first and each with its fix."""
    if not len(result.tables["request_failures"]):
        return []
    summary = RunSummary(result.cluster_run)
    risks = map(summary.event.describe, summary.records.list_outages(result.harmless))
    return attach_fixes(risks, list_fixes(result.fixes))


def _describe_open_objectives(results: Sequence[ObjectiveResult]) -> Iterator[tuple[Verdict, str]]:
    """Yield a sentence on each objective that is violated or undecided, with its verdict."""
    for result in results:
        if result.verdict is not Verdict.OK:
            yield result.verdict, _describe(result)


def _describe_settled_objectives(results: Sequence[ObjectiveResult]) -> Iterator[str]:
    """Yield a sentence on the objectives that are met, and one on each that an exception accepts."""
    if met := [f"{result.objective.text} ({result.describe()})" for result in results if result.status is Status.MET]:
        yield Essential(f"Met: {listed(met, MAX_NAMED)}.")
    yield from (_describe(result) for result in results if result.status is Status.ACCEPTED)


def _describe(result: ObjectiveResult) -> str:
    return Essential(f"{result.objective.text} {VERBS[result.status]}: {result.describe()}.")


def _objectives_grid(results: Sequence[ObjectiveResult]) -> Grid:
    """Tabulate all objectives."""
    rows = tuple(row(result.objective.text, str(result.status), result.describe()) for result in results)
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Objective", "Status", "Value"))
    return Grid(name=OBJECTIVES.name, title="Objectives", columns=columns, rows=rows)


def needs_block(problem: Problem) -> bool:
    """Return False for a mere observation, which has no fix and does no harm."""
    return bool(problem.fix) or problem.verdict >= Verdict.DEGRADED


def empty_service_blocks(result: PathsAnswer, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block on the Services that select no pod, if there are any."""
    if names := result.empty_services:
        why = "The selector matches no pod, so every request to it fails."
        selected = select_fixes(fixes, [EMPTY_SERVICES])
        yield Block(title=capitalise(f"{listed(names, 2)}: has no pod"), why=why, fixes=selected, tone="bad")


def problem_blocks(problems: Sequence[Problem], fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block for each of *problems*."""
    for problem in problems:
        yield Block(
            title=f"{step_name(problem.step)}: {OUTCOMES[problem.kind]}",
            why=problem.text,
            fixes=select_fixes(fixes, [identify_problem(problem)]),
            tone=verdict_tone(problem.verdict),
        )


def failure_blocks(
    result: PathsAnswer, failures: Sequence[FailureGroup], fixes: Sequence[Fix], explained: Collection[str]
) -> Iterator[Block]:
    """Yield a block for each step whose failed requests have a fix. Steps that share their fixes share a block.

    The step with the most failures gets one in any case, unless another block has *explained* it.
    """
    shown: set[Fix] = set()
    for group in failures:
        subject = ENTRY_POINT if group.cause == "edge_down" else group.step
        keys = [subject]
        if group.cause == "rate_limited":  # the limit may be that of the proxy in front of the step
            keys += (stop.name for stop in result.traffic.plan.stops if stop.edge and stop.edge.rate_limit)
        new_fixes = [fix for fix in select_fixes(fixes, keys) if fix not in shown]
        if new_fixes or (group is failures[0] and subject not in explained):
            shown.update(new_fixes)
            name = "Entry point" if subject == ENTRY_POINT else step_name(group.step) or "Users"
            verb = plural(group.failed, "fails", "fail") if group.is_certain else "may fail"
            yield Block(
                title=f"{name}: {group.failed:,} {plural(group.failed, 'request', 'requests')} {verb}",
                why=f"Main cause: {describe_cause(result, group)}.",
                fixes=new_fixes,
                tone="bad" if group.is_certain else "warn",
            )
    yield from _other_step_blocks([fix for fix in fixes if fix not in shown], result)


def _other_step_blocks(fixes: Sequence[Fix], result: PathsAnswer) -> Iterator[Block]:
    """Yield a block for each fix of a Service at which no request ends, such as cluster DNS."""
    services = {service.key for service in result.case.cluster.services}
    for fix in fixes:
        if fix.subjects and fix.subjects[0] in services and not fix.findings:
            why = "Requests depend on it while its pods stop or do not answer."
            yield Block(title=f"{listed(fix.subjects, 2)}: can make requests fail", why=why, fixes=[fix])


def missing_input_blocks(result: PathsAnswer, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block on each input that would settle what the traces leave open."""
    traced = result.traced
    if traced and (needs := select_fixes(fixes, [TRACES])):
        if traced.untraced_queues:
            why = f"Requests may wait at {traced.untraced_queues[0]} for longer than the traces show."
        elif traced.mismatch:
            why = describe_mismatch(traced)
        else:
            why = f"{traced.error_share:.0%} of the traces are errors, whose times say little about other requests."
        yield Block(title="Traces: do not confirm the simulated latency", why=why, fixes=needs)
    if needs := select_fixes(fixes, [UNKNOWN_WORKERS]):
        steps = result.unproven_steps
        why = (
            f"It may run out of workers: the traces show only {max(steps.values())} per pod, and this load needs more."
        )
        yield Block(title=f"{listed(list(steps), 2)}: number of workers unknown", why=why, fixes=needs)
    if needs := select_fixes(fixes, [UNMEASURED_CPU]):
        why = "It may run out of CPU, because it has a CPU limit or few processes."
        yield Block(title=f"{listed(result.unchecked_cpu_limits, 2)}: CPU usage unknown", why=why, fixes=needs)


def describe_limits(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Foot:
    """Return the part of the foot that qualifies *result*, whose failed requests are *failures*."""
    more = []
    if result.has_untried_routing:
        more.append(Sentence("Add ", Option("--advise"), " to try externalTrafficPolicy: Local, which may be faster."))
    return Foot(
        checked=[*map(Detail, _describe_sample(result))],
        assumed=list(_list_assumptions(result, failures)),
        not_checked=list(_list_omissions(result, failures)),
        more=more,
    )


def _list_assumptions(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Iterator[str]:
    case, assumption = result.case, result.assumption
    undecided = [call for call in DENIED_CALLS.read(result.tables) if not call.played]
    if calls := list(dict.fromkeys(f"{call.caller} to {call.called}" for call in undecided)):
        yield f"NetworkPolicies may deny {listed(calls, 2)}; simulated as allowed."
    yield from serving_caveats(result.traffic.plan)
    lost = sum(group.failed for group in failures if group.cause == "lost")
    is_graceful = any(fault.kind == "Operation" or fault.action in GRACEFUL_FAULTS for fault in case.scenario.faults)
    is_configured = any(timing.stop_s is not None for timing in case.model.pod_timings)
    if lost and is_graceful and not is_configured and lost >= MIN_LOST_SHARE * sum(group.failed for group in failures):
        delay = duration(case.model.kubelet.stop_s)
        yield f"Pods are assumed to exit {delay} after SIGTERM, dropping open requests (podTimings.stop)."
    if result.assumed_steps and result.has_any_service_time:
        yield Sentence(f"Service times of {listed(result.assumed_steps, 2)} are assumed; set them ", SET_IN_MODEL)
    if assumption and (assumption.source != ASSUMED or assumption.basis is Basis.ASSUMED_USAGE):
        yield from assumed_caveats(assumption)  # the default rate has its own note


def _list_omissions(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Iterator[str]:
    case = result.case
    if result.has_planned_requests:
        yield from describe_planned(result.beginning)
    yield from map(Essential if result.rests_on_unmatched_names else Sentence, describe_unmatched_names(result))
    yield from requests_outside(case)
    yield from trace_caveats(result)
    if result.assumed_steps and not result.has_any_service_time:
        yield Sentence("Latency and capacity are unknown; set service times ", SET_IN_MODEL)
    if case.document is None and result.lacks_requests_for_p99:
        budget = f"{duration(MAX_P99_HORIZON_S)} or {MAX_P99_REQUESTS:,} requests"
        yield f"Too few requests succeed for a p99 (limit: {budget}); set a longer horizon in a Scenario."
    if not (case.scenario.faults or result.traced):
        yield Sentence("No fault is simulated; add a Scenario with ", Option("-f"), ".")
    if failures:
        yield "Only retries configured in the Model are simulated, so clients that retry may see fewer failures."


def _describe_sample(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the precision of the totals in the longest phase, if only a sample was simulated."""
    simulated, sent = result.traffic.simulated_requests, int(result.traffic.tally.sent.sum())
    if simulated == sent:
        return
    total, margins = max(result.totals, key=lambda phase: phase.sent), []
    if total.answered < total.sent and total.answered_percent is not None and total.answered_low_percent is not None:
        margin = total.answered_percent - total.answered_low_percent
        margins.append(f"failures {_format_margin(margin, 100 - total.answered_percent)}")
    for name in request_grids.MAIN_QUANTILES:
        value_s, _, high_s = total.get_quantile_s(name)
        if value_s and high_s:
            margins.append(f"{name} {_format_margin(high_s - value_s, value_s)}")
    precision = f"; overall {', '.join(margins)} (95% confidence)" if margins else ""
    yield f"Sampled {format_share(simulated, sent)} of the requests{precision}."


def _format_margin(margin: float, value: float) -> str:
    return f"±{math.ceil(100 * margin / value)}%"


def serving_caveats(plan: TrafficPlan) -> list[str]:
    """List the guesses that decide when stopping pods begin to refuse connections."""
    return list(
        dict.fromkeys(text for service, template in find_stopping_pods(plan) for text in _guesses(service, template))
    )


def _guesses(service: Service, template: PodTemplate) -> Iterator[str]:
    """Yield a sentence per assumption about which container serves *service* and when it stops listening."""
    serving, *candidates = service.serving_containers(template)
    different = [container for container in candidates if container.listens_for_s != serving.listens_for_s]
    earlier = [
        container
        for container in template.containers
        if container.listens_for_s < serving.listens_for_s and not container.is_observer
    ]
    if different:
        other = different[0].name
        yield f"Container {serving.name} is assumed to serve {service.key}; {other} has another preStop sleep."
    elif earlier:
        first = min(earlier, key=lambda container: container.listens_for_s)
        yield f"Container {serving.name} of {service.key} is assumed not to need {first.name}, which stops earlier."
    hook = service.serving_container(template).pre_stop
    if hook.unknown_first and not hook.stops_first:
        yield f"`{hook.unknown_first}` in the preStop hook of {service.key} is assumed to leave the server listening."
