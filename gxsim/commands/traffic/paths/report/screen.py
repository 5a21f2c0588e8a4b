"""The report of ``gxsim paths``: which requests fail or are slow, and where the bottleneck is."""

import math
import shlex
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.latency.trace_comparison import MIN_SLOWDOWN, TraceComparison
from gxsim.analysis.outage.impact import is_route
from gxsim.analysis.remediation.request_remedies import REMEDIES, SEE_ADVICE
from gxsim.analysis.scenario.traffic_problems import Problem, ProblemKind, format_rate, step_name, table_rows
from gxsim.commands.failures.run.assess import create_adviser
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.commands.traffic.paths.bottleneck import list_process_bound
from gxsim.commands.traffic.paths.report.objectives import (
    describe_open_objectives,
    describe_settled_objectives,
    objectives_grid,
)
from gxsim.commands.traffic.paths.report.regions import (
    REGIONS,
    describe_local_overload,
    describe_regions,
    local_routing_fixes,
    local_routing_grids,
    regions_grid,
)
from gxsim.commands.traffic.paths.report.request_failures import (
    FailureGroup,
    describe_cause,
    describe_failures,
    describe_incident,
    failures_grid,
    format_share,
    group_failures,
)
from gxsim.commands.traffic.paths.report.serving_containers import serving_caveats, serving_fixes
from gxsim.commands.traffic.paths.report.traced_latency import (
    describe_mismatch,
    describe_success,
    describe_trace_concerns,
    describe_unmatched_names,
    trace_caveats,
    trace_fixes,
    traced_latency_grid,
    with_traced_load,
)
from gxsim.commands.traffic.paths.simulate import (
    MAX_P99_HORIZON_S,
    MAX_P99_REQUESTS,
    PLANNED_PATHS,
    PathConcern,
    PathsAnswer,
)
from gxsim.kube.demand.processes import find_pod_process_limit
from gxsim.model.base.notes import ABOUT_DELAYS, ABOUT_PATHS, ABOUT_SERVICES, ASSUMED
from gxsim.report.capacity.extrapolation import INSIDE_RANGE
from gxsim.report.capacity.names import join_names, shared_namespace
from gxsim.report.common.advice import as_sentence, recovery_fixes, recovery_grids
from gxsim.report.common.answer import Answer, Detail, Essential, FixLine
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.caveats import describe_planned
from gxsim.report.common.document import tables_document
from gxsim.report.common.ranges import request_range_grids
from gxsim.report.common.risk import Risk
from gxsim.report.failures.arrange_risks import arrange_risks
from gxsim.report.failures.overloads import with_load
from gxsim.report.sections import request_grids
from gxsim.report.sections.beyond_horizon import requests_outside
from gxsim.report.sections.connections import connections_grid
from gxsim.report.sections.denied_calls import denied_calls_grid
from gxsim.report.sections.request_grids import problems_grid
from gxsim.report.sections.scalings import scalings_grid
from gxsim.report.text.formatting import approximate_duration, duration, latency, listed
from gxsim.report.text.grid import Grid, Heading, headings, row
from gxsim.simulation.dependencies.graph import ENTRY
from gxsim.simulation.results.overloads import Basis
from gxsim.traffic.results.tables import QUANTILES, is_endless
from gxsim.traffic.run import ASSUMPTIONS

MIN_EXPLAINED_SHARE = 0.001  # of all requests, for their failure to be explained beside a slowdown
MIN_REMEDY_SHARE = 0.02  # of the failed requests, for a remedy to be listed as a fix
MIN_LOST_SHARE = 0.2  # of the failed requests, for the assumed shutdown time to matter
QUEUEING_PROBLEMS = (ProblemKind.OVERLOAD, ProblemKind.RETRY_STORM, ProblemKind.GROWING_QUEUE)
GRACEFUL_FAULTS = ("node-drain", "pod-kill")


def paths_answer(result: PathsAnswer, *, command: Sequence[str] = ()) -> Answer:
    """Report failed requests first, then overloads, latency and the bottleneck.

    *command* holds the words of the command that gave *result*, for fixes that can be simulated.
    """
    tables, assumed = result.tables, result.assumed_steps
    failures = group_failures(result)
    problems = result.problems
    headline, facts = _summarise(result, failures, problems)
    if result.verdict is not Verdict.UNKNOWN and not result.empty_services:
        headline = mark_assumed(headline, result.assumption)
    facts[:0] = describe_settled_objectives(result.objectives)
    main, *others = _main_grids(result, failures)
    if failures and main.name != "request_failures":
        place = f" at {step_name(failures[0].step)}" if failures[0].step else ""
        cause = f"Main cause: {describe_cause(result, failures[0])}{place}."
        position = 1 if result.traced and result.traced.slowdown else 0  # after the number of failures
        facts.insert(position, Detail(cause) if _are_incidental(result, failures) else cause)
    if any(group.cause == "needs_unmet" for group in failures):
        facts += _describe_missing_pods(result)
    if not failures and any(phase["excess"] for phase in result.totals):
        facts.append("The queue grows without bound, so requests beyond capacity do not count as successful.")
    facts += map(Essential if result.rests_on_unmatched_names else str, describe_unmatched_names(result))
    if not (assumed or result.has_unmatched_names):  # what matches nothing may saturate first
        facts += [*_describe_bottleneck(result), *_describe_processes(result)]
    if not (assumed or result.traced) and main.name != REGIONS:
        facts += _describe_latency(result)
    if result.compares_regions and main.name != REGIONS:
        facts += describe_regions(tables)
    facts += describe_local_overload(result.local_overload)
    if result.has_untried_routing:
        facts.append("Use --advise to try externalTrafficPolicy: Local, which may be faster.")
    if not result.traced:
        facts += _describe_single_pods(result)
    planned = [*describe_planned(result.beginning)] if result.beginning and result.has_planned_requests else []
    answer = Answer(
        verdict=result.verdict,
        headline=headline,
        table=main,
        facts=[*facts[:1], *planned, *facts[1:]],
        fixes=list({fix.text: fix for fix in _fixes(result, failures, problems, command)}.values()),
        caveats=list(_caveats(result, failures)),
        details=lambda: [*others, problems_grid(problems), *_details(result)],
        document=lambda: tables_document("PathsResult", tables.values(), scenario=result.case.scenario.name),
        main_table="paths",
        beginning=result.beginning,
        about=(ABOUT_SERVICES, ABOUT_PATHS, ABOUT_DELAYS),
        cluster_wide_parts="request rates, capacity and utilisation",
        has_own_rows=True,
    )
    if result.rests_on_processes and (step := result.bottleneck):
        headline = f"{step['step']} is short of CPU, unless it has more processes."
        answer = replace(answer, headline=headline, facts=list(_describe_bottleneck(result)), fixes=[])
    if result.traced:
        return _relate_to_traces(answer, result, result.traced)
    return replace(answer, headline=with_load(headline, result.case.cluster.load))


def _relate_to_traces(answer: Answer, result: PathsAnswer, comparison: TraceComparison) -> Answer:
    """Lead with the load relative to the traces, or with their disagreement."""
    if result.is_contradicted and not result.rests_on_processes:
        facts = [*(text for _, text in describe_open_objectives(result.objectives)), *_describe_bottleneck(result)]
        return replace(answer, headline=describe_mismatch(comparison), facts=facts, fixes=list(trace_fixes(result)))
    mismatch = [Essential(describe_mismatch(comparison))] if comparison.mismatch else []
    return replace(answer, headline=with_traced_load(answer.headline, comparison), facts=[*mismatch, *answer.facts])


def _summarise(
    result: PathsAnswer, failures: Sequence[FailureGroup], problems: Sequence[Problem]
) -> tuple[str, list[str]]:
    """Return the headline and the remaining findings, worst first."""
    concerns = result.concerns
    empty = (as_sentence(f"{subject}: the Service selects no pod") for subject in result.empty_services)
    findings = [(concerns[PathConcern.EMPTY_SERVICES], text) for text in empty]
    findings += describe_open_objectives(result.objectives)
    findings += [(concerns[concern], text) for concern, text in describe_trace_concerns(result)]
    if failures:
        incident = map(Detail if _are_incidental(result, failures) else str, describe_incident(result))
        texts = (describe_failures(result, failures), *incident)
        findings += [(concerns[PathConcern.FAILED_REQUESTS], text) for text in texts]
    if result.traced and result.traced.slowdown:  # its sentence gives the utilisation
        problems = [problem for problem in problems if problem.kind is not ProblemKind.NEAR_SATURATION]
    findings += [(problem.verdict, problem.text) for problem in problems]
    if result.is_within_range and not findings and (step := result.bottleneck):
        text = f"{step_name(step['step'])} may saturate at this load of {format_rate(step['offered_rate'])}."
        findings.append((concerns[PathConcern.CAPACITY_RANGE], text))
    if at_risk_s := result.at_risk_s:
        longest = approximate_duration(max(at_risk_s.values()))
        text = f"Inferred dependencies may take down {listed(list(at_risk_s), 2)} for {longest}."
        findings.append((concerns[PathConcern.INFERRED_DEPENDENCIES], text))
    if figure := result.failures_in_other_runs:
        text = (
            f"Requests fail in {figure['runs_above_zero']} of {result.runs} runs (worst: --seed {figure['high_seed']})."
        )
        findings.append((concerns[PathConcern.OTHER_RUNS], text))
    if steps := result.assumed_steps_with_more_load:
        text = f"The capacity of {listed(steps, 2)} is unknown, so the added load may be too much."
        findings.append((concerns[PathConcern.UNKNOWN_CAPACITY], text))
    sent, horizon = int(result.traffic.tally.sent.sum()), duration(result.traffic.horizon_s)
    if not sent:
        findings.append((concerns[PathConcern.NO_REQUESTS], f"No request is sent in {horizon}."))
    findings.sort(key=lambda finding: -finding[0])
    sentences = [text for _, text in findings]
    if result.traced:
        sentences = sentences or [describe_success(result, result.traced)]
        return sentences[0], sentences[1:]
    may_queue = steps or result.unproven_steps or any(problem.kind in QUEUEING_PROBLEMS for problem in problems)
    if sent and not (failures or may_queue):
        simulated = result.traffic.simulated_requests
        sentences.insert(min(len(sentences), 1), f"All {simulated:,} simulated requests in {horizon} succeed.")
    return sentences[0], sentences[1:]


def _are_incidental(result: PathsAnswer, failures: Sequence[FailureGroup]) -> bool:
    """Return True if the answer is about a slowdown, and very few requests fail."""
    is_rare = sum(group.failed for group in failures) < MIN_EXPLAINED_SHARE * result.traffic.tally.sent.sum()
    return bool(is_rare and result.traced and result.traced.slowdown)


def _has_any_service_time(result: PathsAnswer) -> bool:
    """Return True if a Service or edge proxy that requests visit has a configured service time."""
    return any(not stop.station.assumed and not stop.is_pool for stop in result.traffic.plan.visited_stops)


def _describe_bottleneck(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the step that saturates first, with its capacity and peak load, unless none saturates."""
    step = next(iter(result.tables["saturation"].rows()), None)
    unknown = [stop.name for stop in result.traffic.plan.visited_stops if stop.station.has_unknown_servers]
    if step and (rates := result.capacity_range):
        low, estimate, high = map(format_rate, (rates.low, rates.estimate, rates.high))
        scaling = " before scaling" if step["later_rate"] is not None else ""
        capacity = f"{step_name(step['step'])} saturates at about {estimate}{scaling} ({low} to {high})"
        yield Essential(f"{capacity}, extrapolated from {format_rate(rates.measured)}.")
        if result.is_within_range:
            yield Essential(INSIDE_RANGE)
        if unknown:
            yield f"The workers of {listed(unknown, 2)} are unknown, and may run out first."
    elif unknown and step and step["bottleneck"]:
        capacity = f"{format_rate(step['saturation_rate'])} ({step_name(step['step'])})"
        yield f"Capacity is {capacity}, unless the unknown workers of {listed(unknown, 2)} run out."
    elif unknown and step:
        yield f"Capacity is unknown: the input does not give the workers of {listed(unknown, 2)}."
    elif step and step["saturation_rate"] is not None and math.isfinite(step["saturation_rate"]):
        scaling = " before scaling" if step["later_rate"] is not None else ""
        capacity, load = format_rate(step["saturation_rate"]), format_rate(step["offered_rate"])
        basis = f"; {usage.basis}" if (usage := result.assumed_bottleneck_usage) else ""
        yield f"Bottleneck: {step_name(step['step'])} saturates at {capacity}{scaling} (peak load {load}{basis})."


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
    bounded = [phase for phase in phases if phase["p99_s"] is not None and not is_endless(phase, "p99")]
    if not bounded or bounded[0] is not phases[0]:
        return
    first, worst = bounded[0], max(bounded, key=lambda phase: phase["p99_s"])
    text = f"Latency: p50 {latency(first['p50_s'])}, p99 {latency(first['p99_s'])}"
    if worst["p99_s"] > MIN_SLOWDOWN * first["p99_s"]:
        text += f"; p99 rises to {latency(worst['p99_s'])} in phase {worst['phase']!r}"
    yield f"{text}."


def _find_services_with_pods(result: PathsAnswer, count: int) -> list[str]:
    """Return the Services on the request paths that start with exactly *count* serving pods."""
    stops = (stop for stop in result.traffic.plan.visited_stops if stop.edge is None and not stop.is_pool)
    return [stop.name for stop in stops if np.count_nonzero(stop.endpoints.replicas.begin_s <= 0) == count]


def _describe_missing_pods(result: PathsAnswer) -> Iterator[str]:
    if services := _find_services_with_pods(result, 0):
        yield f"No pod of {listed(services, 2)} is ready at the start."


def _describe_single_pods(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the Services on the request paths that start with one pod, if no fault is simulated."""
    single = _find_services_with_pods(result, 1)
    if single and not result.case.scenario.faults:
        names = join_names(single, 60, shared_namespace(single) if len(single) > 1 else "")
        yield f"Requests depend on a single pod at {names}."


def _main_grids(result: PathsAnswer, failures: Sequence[FailureGroup]) -> list[Grid]:
    """Return the candidates for the default table: comparisons that the user asked for, failures, then all paths.

    Latency by region precedes failures if no fault is simulated and no path is down.
    """
    tables, grids = result.tables, []
    if len(tables.get("load_latency", ())):
        grids.append(request_grids.sweep_grid(tables["load_latency"]))
    if "delays" in tables and _has_any_service_time(result):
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
    if len(set(tables["paths"].columns["phase"])) == 1:
        hidden.append("Phase")
    if not _has_any_service_time(result):
        hidden += QUANTILES
    return [*grids, request_grids.without_columns(paths, hidden)]


def _details(result: PathsAnswer) -> Iterator[Grid]:
    tables, model, scenario = result.tables, result.case.model, result.case.scenario
    if result.objectives:
        yield objectives_grid(result.objectives)
    yield from request_range_grids(tables.get("ranges"), scenario.seed, result.runs)
    findings = tuple(
        row(remedy["step"], f"{remedy['failed']:,}", remedy["finding"]) for remedy in tables["remedies"].rows()
    )
    columns = headings(REMEDIES, "step", "failed", "finding")
    yield Grid(name=REMEDIES.name, title="Weaknesses of failing Services", columns=columns, rows=findings)
    yield from recovery_grids(tables)
    yield from local_routing_grids(tables)
    if result.has_planned_requests:
        planned = (
            row(path["path"], path["service"], f"{path['sent']:,}") for path in tables[PLANNED_PATHS.name].rows()
        )
        columns = headings(PLANNED_PATHS, "path", "service", "sent")
        yield Grid(name=PLANNED_PATHS.name, title="Paths to planned Services", columns=columns, rows=tuple(planned))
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
    run = result.cluster_run
    if run is None or not len(result.tables["request_failures"]):
        return []
    summary = RunSummary(run)
    risks = []
    for risk in summary.risks:
        impact = risk.impacts[0]
        if impact.is_down and not is_route(impact) and not risk.keys <= result.harmless:
            risks.append(risk)
    return arrange_risks(risks, create_adviser(run, summary.judged.judge), are_numbered=False).risks


def _risk_fix(risk: Risk, command: Sequence[str]) -> FixLine:
    """Word the fix of *risk* to stand without its block. A merged fix, or one from the catalogue, names no workload."""
    is_unnamed = risk.parts or (risk.proposal and risk.proposal.known)
    opening = f"{listed(risk.subjects, 3)}:" if is_unnamed and risk.subject.kind != ENTRY else ""
    commands = [f"{shlex.join(command)} {risk.trial_options}"] if command and risk.trial_options else []
    return FixLine(" ".join(filter(None, [opening, risk.fix, risk.where])), commands)


def _fixes(
    result: PathsAnswer, failures: Sequence[FailureGroup], problems: Sequence[Problem], command: Sequence[str]
) -> Iterator[FixLine]:
    """Yield fixes for the failed requests *failures* and the other *problems*, most urgent first, with repeats.

    *command* is the command line that gave *result*, which each simulated fix repeats so that the user can try it.
    """
    if result.empty_services:
        yield FixLine("Make the Service's selector match the labels of its pods.")
    denied_steps = {group.step for group in failures if group.cause in ("denied", "needs_unmet")}
    denied = [
        call for call in table_rows(result.tables, "denied_calls") if call["played"] and call["step"] in denied_steps
    ]
    for call in denied:
        target = "DNS" if call["lookup"] else call["called"]
        yield FixLine(f"Allow {call['caller']} to reach {target} on {call['port']} in the NetworkPolicies.")
    risks = _list_outage_risks(result)
    is_entry_first = bool(failures) and failures[0].cause == "edge_down"
    if is_entry_first:
        risks.sort(key=lambda risk: risk.subject.kind != ENTRY)
    if is_entry_first and not (risks and risks[0].subject.kind == ENTRY):  # such as a failover that is only slow
        dns = result.case.model.dns
        by_dns = "shorten the DNS TTL" if dns and dns.check_interval_s else "add health checks to DNS"
        yield FixLine(f"Put a health-checking load balancer in front of the nodes, or {by_dns}.")
    yield from (_risk_fix(risk, command) for risk in risks)
    yield from recovery_fixes(result.tables)
    yield from map(FixLine, serving_fixes(result.traffic.plan))
    yield from (FixLine(problem.fix) for problem in problems if problem.fix and problem.verdict >= Verdict.DEGRADED)
    steps, failed = defaultdict[tuple[str, str], list[str]](list), sum(group.failed for group in failures)
    for remedy in result.tables["remedies"].rows():
        if remedy["failed"] >= MIN_REMEDY_SHARE * failed and remedy["remedy"] not in ("", SEE_ADVICE):
            steps[remedy["finding"], remedy["remedy"]].append(remedy["step"])
    for (finding, action), names in steps.items():
        yield FixLine(f"For {listed(names, 2)} ({finding}), {action}.")
    for fix in trace_fixes(result):
        yield FixLine(Essential(fix.text)) if result.verdict is Verdict.UNKNOWN else fix
    yield from local_routing_fixes(result.tables)
    yield from (FixLine(problem.fix) for problem in problems if problem.fix)


def _describe_sample(result: PathsAnswer) -> Iterator[str]:
    """Yield a sentence on the precision of the totals in the longest phase, if only a sample was simulated."""
    simulated, sent = result.traffic.simulated_requests, int(result.traffic.tally.sent.sum())
    if simulated == sent:
        return
    total, margins = max(result.totals, key=lambda phase: phase["sent"]), []
    if total["answered"] < total["sent"] and total["answered_low_percent"] is not None:
        margin = total["answered_percent"] - total["answered_low_percent"]
        margins.append(f"failures {_format_margin(margin, 100 - total['answered_percent'])}")
    for name in request_grids.MAIN_QUANTILES:
        value_s, high_s = total[f"{name}_s"], total[f"{name}_high_s"]
        if high_s:
            margins.append(f"{name} {_format_margin(high_s - value_s, value_s)}")
    precision = f"; overall {', '.join(margins)} (95% confidence)" if margins else ""
    yield f"Sampled {format_share(simulated, sent)} of the requests{precision}."


def _format_margin(margin: float, value: float) -> str:
    return f"±{math.ceil(100 * margin / value)}%"


def _caveats(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Iterator[str]:
    case, assumption = result.case, result.assumption
    yield from requests_outside(case)
    yield from trace_caveats(result)
    calls = table_rows(result.tables, "denied_calls")
    if undecided := list(
        dict.fromkeys(f"{call['caller']} to {call['called']}" for call in calls if not call["played"])
    ):
        yield f"NetworkPolicies may deny {listed(undecided, 2)}; simulated as allowed."
    yield from serving_caveats(result.traffic.plan)
    lost = sum(group.failed for group in failures if group.cause == "lost")
    is_graceful = any(fault.kind == "Operation" or fault.action in GRACEFUL_FAULTS for fault in case.scenario.faults)
    is_configured = any(timing.stop_s is not None for timing in case.model.pod_timings)
    if lost and is_graceful and not is_configured and lost >= MIN_LOST_SHARE * sum(group.failed for group in failures):
        delay = duration(case.model.kubelet.stop_s)
        yield f"Pods are assumed to exit {delay} after SIGTERM, dropping open requests (podTimings.stop)."
    if assumed := result.assumed_steps:
        if _has_any_service_time(result):
            yield f"Service times of {listed(assumed, 2)} are assumed; set them in the Model (-o model)."
        else:
            yield "Latency and capacity are unknown; set service times in the Model (-o model)."
    if assumption and (assumption.source != ASSUMED or assumption.basis is Basis.ASSUMED_USAGE):
        yield from assumed_caveats(assumption)  # the default rate has its own note
    if case.document is None and result.lacks_requests_for_p99:
        budget = f"{duration(MAX_P99_HORIZON_S)} or {MAX_P99_REQUESTS:,} requests"
        yield f"Too few requests succeed for a p99 (limit: {budget}); set a longer horizon in a Scenario."
    yield from _describe_sample(result)
    if not (case.scenario.faults or result.traced):
        yield "No fault is simulated; add a Scenario with -f."
    if failures:
        yield "Only retries configured in the Model are simulated."
