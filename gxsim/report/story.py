"""What happened in a run, in one or two sentences; every figure comes from the tables."""

from collections import Counter
from collections.abc import Iterator, Mapping
from functools import partial

from gxsim.consensus.leaderless import LEADERLESS
from gxsim.controllers.horizontal_autoscaler import RESCALED
from gxsim.dependencies.endpoints import ServiceSeries
from gxsim.dependencies.graph import SERVICE
from gxsim.engine.fault_kinds import WORKFLOW, kind_of
from gxsim.kernels.intervals import durations, runs
from gxsim.model.fault import Fault, FaultSelector
from gxsim.observe.causes import OVER_QUOTA, text_of_cause
from gxsim.observe.expectations import Verdict
from gxsim.observe.jobs import run_time_assumption
from gxsim.observe.pods import key_of_pod
from gxsim.observe.ranges import NO_ENDPOINT, SKEW, UNAVAILABLE, WORKLOAD, by_figure
from gxsim.observe.rollouts import Stall, replaced_pods, stalled_rollouts
from gxsim.observe.table import Table
from gxsim.report.connections import refused_connections
from gxsim.report.failing import first_sentences, for_how_long, more_services
from gxsim.report.jobs import job_sentences
from gxsim.report.leases_and_voters import leases_and_voters
from gxsim.report.outside import outside
from gxsim.report.ranges import job_ranges, only_in_other_runs, span, uptime_sentences
from gxsim.report.refused_faults import refused_faults
from gxsim.report.scalings import scaling_sentences
from gxsim.report.words import counted, duration, listed, time_of_day
from gxsim.state import workload_of
from gxsim.study.result import Result

Tables = Mapping[str, Table]
MOST_NAMED = 3  # objects with a sentence each
PAST = {
    "moved": "moved",
    "back in place": "came back in place",
    "recreated in place": "had to be recreated in place",
    "stuck": "stayed away",
    "no longer wanted": "got no successor, as none is needed",
    "Pending": "stayed Pending",
    "not ready yet": "did not get ready by the end",
}


def headline(result: Result) -> str:
    """What the run never came to, if anything; then two sentences: what was lost, and what that meant."""
    start_s = result.case.scenario.clock_s
    replaced, tables = _without_rollouts(result)
    if not len(tables["node_losses"]) and not len(tables["pods"]):
        has_unready = any(tables["services"].columns["none_s"]) and len(tables["failing"]) > 0
        meant = [
            _services(result) if has_unready or len(result.tables["pods"]) else "",
            _dependents(tables),
            _short(tables),
        ]
        lost = "No node and no pod is lost." if replaced else "No node is lost and no pod stops answering."
    else:
        meant = [_quorum(tables), _services(result), _dependents(tables), _pods(tables), _short(tables)]
        lost = _lost(tables, start_s)
    of_load, of_callers = _request_sentences(tables, start_s)
    return " ".join(
        [
            *outside(result.case),
            *uptime_sentences(result),
            *first_sentences(
                tables["failing"],
                result.case.model,
                partial(_for_how_long, tables),
                tables.get("ranges"),
                bridged=tables.get("bridged"),
            ),
            *job_ranges(tables.get("ranges")),
            *([f"The first run (seed {result.seed}):"] if result.runs > 1 else []),
            *_refused_writes(result),
            *_slow_etcd(result),
            *_without_leader(result),
            *leases_and_voters(result.timeline, start_s),
            *refused_faults(result.state, start_s),
            *refused_connections(tables, start_s),
            *of_load,
            *_stalled_rollouts(result),
            *_bounded_scales(result),
            *scaling_sentences(tables.get("scalings"), lambda time_s: f"at {time_of_day(time_s, start_s)}"),
            *_skewed(tables),
            *job_sentences(tables, start_s),
            *_rollouts(replaced),
            lost,
            *_sentence([part for part in meant if part]),
            *of_callers,
            *filter(None, [only_in_other_runs(tables.get("ranges"))]),
        ]
    )


def _request_sentences(tables: Tables, start_s: float) -> tuple[list[str], list[str]]:
    """What there is to say about the load of requests, and about their callers."""
    if "paths" not in tables:
        return [], []
    from gxsim.report.extra_load import cold_caches, multiplied_calls  # start-up time: most runs follow no request
    from gxsim.report.saturation import capacity_sentences
    from gxsim.report.stopping_pods import caller_sentences

    warnings = capacity_sentences(tables, only_warnings=True, clock_s=start_s)
    return [*cold_caches(tables), *multiplied_calls(tables), *warnings], caller_sentences(tables)


def _without_rollouts(result: Result) -> tuple[Counter[str], Tables]:
    """How many pods rollouts replaced, by workload, and the tables without those among the pods that were lost.

    A pod in whose place none answers in the end stays among the lost.
    """
    state, fates = result.state, result.tables["pods"]
    replaced = {
        (state.pod_key(pod), round(float(state.pod_deleted_s[pod]), 3)): workload_of(state, pod)
        for pod in replaced_pods(state)
    }
    lost = []
    for fate in fates.rows():
        key = (key_of_pod(fate), round(fate["lost_s"], 3))
        if key not in replaced or (fate["serving_s"] is None and fate["outcome"] != "no longer wanted"):
            lost.append(fate)
            replaced.pop(key, None)
    return Counter(replaced.values()), {**result.tables, "pods": fates.schema.table(lost)}


def _rollouts(replaced: Counter[str]) -> list[str]:
    if not replaced:
        return []
    pods, names = counted(replaced.total(), "pod"), listed(list(replaced), MOST_NAMED)
    return [f"Rollouts replace {pods} of {names}." if len(replaced) > 1 else f"A rollout replaces {pods} of {names}."]


def _range(tables: Tables, kind: str, name: str, measure: str) -> str:
    """The range of a figure in brackets; empty for a single run, and where all runs have the same."""
    figure = by_figure(tables.get("ranges")).get((kind, name, measure))
    return f" ({span(figure)} in {figure['runs']} runs)" if figure and span(figure) else ""


def _for_how_long(tables: Tables, failing: Mapping) -> str:
    return for_how_long(failing) + _range(tables, failing["kind"], failing["object"], UNAVAILABLE)


def _skewed(tables: Tables) -> Iterator[str]:
    """Which spread constraints a rollout leaves broken, in the first run or in another one."""
    ranges = by_figure(tables.get("ranges"))
    rows = tables["skews"].rows() if "skews" in tables else ()
    for skew in rows:
        name, limit = skew["workload"], skew["max_skew"]
        if max(skew["skew"], ranges.get((WORKLOAD, name, SKEW), {}).get("high", 0)) > limit:
            yield (
                f"After its rollout {name} has a skew of {skew['skew']}{_range(tables, WORKLOAD, name, SKEW)} over "
                f"{skew['topology_key']}, with a maxSkew of {limit}."
            )


def _refused_writes(result: Result) -> Iterator[str]:
    """From when on etcd refuses every write, because its database has reached its quota."""
    start_s = result.case.scenario.clock_s
    for event in result.timeline.fault_events:
        if event.action == OVER_QUOTA and event.begins:
            from_s = time_of_day(event.time_s, start_s)
            yield f"The API server takes no write from {from_s} on: etcd's database has reached its quota."


def _slow_etcd(result: Result) -> Iterator[str]:
    """For how long slow disks delay the API and leases; ``leases_and_voters`` tells of those that stop them."""
    times_s, commits_s = result.timeline.levels("etcd_commit_s")
    if commits_s.any() and not result.timeline.levels("etcd_too_slow")[1].any():
        slow_s = float(durations(times_s, result.timeline.horizon_s)[commits_s > 0].sum())
        worst = duration(float(commits_s.max()))
        yield (
            f"For {duration(slow_s)} a write to the control plane's etcd takes up to {worst}: "
            "that delays the API's writes and the renewal of leases."
        )


def _without_leader(result: Result) -> Iterator[str]:
    """Which consensus groups have their majority and commit nothing."""
    for group in result.case.model.consensus_groups:
        times_s, is_so = result.timeline.levels(LEADERLESS, group.name)
        if is_so.any():
            lasts_s = float(durations(times_s, result.timeline.horizon_s)[is_so > 0].sum())
            yield f"Consensus group {group.name} keeps no leader for {duration(lasts_s)}, though a majority is up."


def _stalled_rollouts(result: Result) -> Iterator[str]:
    """Which rollouts are or were stuck; where their old pods answer, no pod counts as missing."""
    stalls = stalled_rollouts(result.timeline)
    yield from (_stall(stall, result.case.scenario.clock_s) for stall in stalls[:MOST_NAMED])
    if others := dict.fromkeys(f"{one.workload.namespace}/{one.workload.name}" for one in stalls[MOST_NAMED:]):
        yield f"Further rollouts stall: {listed(list(others))}."


def _stall(stall: Stall, start_s: float) -> str:
    rollout = f"The rollout of {stall.workload.kind} {stall.workload.namespace}/{stall.workload.name}"
    late = f"exceeds its progress deadline at {time_of_day(stall.deadline_s, start_s)}"
    if not stall.why:
        return f"{rollout} {late}."
    when = " from {} to {}".format(*(time_of_day(end_s, start_s) for end_s in stall.span_s)) if stall.span_s else ""
    return f"{rollout} is stuck{when}: {stall.why}." + (f" It {late}." if stall.deadline_s is not None else "")


def _bounded_scales(result: Result) -> Iterator[str]:
    """Which autoscalers did not leave a workload at the replicas of an operator."""
    rescales = [event for event in result.timeline.events if event.reason == RESCALED]
    syncs = {(row["time_s"], row["autoscaler"]) for row in result.tables["scalings"].rows()} if rescales else set()
    events = {event.name: event.message for event in rescales if (event.time_s, event.name) not in syncs}
    for name, message in list(events.items())[:MOST_NAMED]:
        yield f"HorizontalPodAutoscaler {name} overrides the operation scale ({message})."


def verdict(result: Result) -> str:
    """How many expectations hold, which do not, and which hold only as long as nothing fails that may."""
    doubts = [_may_not_hold(expected, result.runs) for expected in result.verdicts if expected.may_fail_s]
    run_s = {name: time_s for expected in result.verdicts for name, time_s in expected.assumed_run_s.items()}
    return " ".join([_held(result), *doubts, *([f"Assumed: {run_time_assumption(run_s)}."] if run_s else [])])


def _may_not_hold(expected: Verdict, runs: int) -> str:
    """That an expectation holds only as what may fail is not counted."""
    services = [f"{service} for {duration(time_s)}" for service, time_s in expected.may_fail_s.items()]
    return (
        f"{expected.expectation.text} holds only because what may fail is not counted: "
        f"{listed(services, MOST_NAMED)}{' in the first run' if runs > 1 else ''}; needs in a Model decide it."
    )


def _held(result: Result) -> str:
    failed = [
        expected.expectation.text + (" (unknown)" if expected.why_unknown else _in_runs(result, expected))
        for expected in result.verdicts
        if not expected.holds or expected.expectation.text in result.failed_seeds
    ]
    if not result.verdicts:
        return "The scenario expects nothing."
    if failed:
        return f"{len(failed)} of {counted(len(result.verdicts), 'expectation')} failed: {listed(failed)}."
    held = f"All {len(result.verdicts)} expectations hold" if len(result.verdicts) > 1 else "The expectation holds"
    return f"{held} in all {result.runs} runs." if result.runs > 1 else f"{held}."


def _in_runs(result: Result, expected: Verdict) -> str:
    seeds = result.failed_seeds.get(expected.expectation.text)
    if not seeds:
        return ""
    which = "this one among them" if seeds[0] == result.seed else f"first with --seed {seeds[0]}"
    return f" (in {len(seeds)} of {result.runs} runs, {which})"


def what_goes_wrong(fault: Fault, start_s: float) -> str:
    """One fault in one line: its action, its targets, its time."""
    if fault.steps:
        return f"{_steps(fault)} {_when(fault, start_s)}"
    return f"{fault.action} {_targets(fault)} {_when(fault, start_s)}".replace("  ", " ")


def _steps(fault: Fault) -> str:
    """A workflow as its steps, one after another or at once."""
    steps = [_steps(step) if step.steps else f"{step.action} {_targets(step)}".rstrip() for step in fault.steps]
    return f"({(' then ' if fault.action == 'serial' else ' with ').join(steps)})"


def _targets(fault: Fault) -> str:
    """What a fault is done to, in short; nothing where its action says so itself."""
    if fault.kind == WORKFLOW:
        return ""
    match kind_of(fault, fault.name).targets:
        case "the cluster":
            return "/".join(
                str(fault.parameters[key]) for key in ("namespace", "name", "file") if key in fault.parameters
            )
        case "components":
            return str(fault.parameters.get("component", ""))
    targets = selected(fault.selector)
    if fault.mode != "all":
        targets = f"{fault.mode}{f' {fault.value}' if fault.value else ''} of {targets}"
    return targets


def selected(selector: FaultSelector) -> str:
    """The targets of a fault, as its selector names them."""
    parts = [
        *selector.failure_domains,
        *selector.nodes,
        *(f"{key}={value}" for key, value in selector.node_selectors.items()),
        *(f"{namespace}/{pod}" for namespace, pods in selector.pods.items() for pod in pods),
        *selector.workloads,
        *(f"{key}={value}" for key, value in selector.label_selectors.items()),
        *(f"{e.key} {e.operator} {','.join(e.values)}".rstrip() for e in selector.expression_selectors),
        *(f"{key}={value}" for key, value in selector.field_selectors.items()),
        *(f"namespace {namespace}" for namespace in selector.namespaces),
    ]
    return ", ".join(parts) or "everything"


def _when(fault: Fault, start_s: float) -> str:
    if fault.mtbf_s is not None:
        lasting_s = fault.mttr_s if fault.mttr_s is not None else fault.duration_s
        lasting = f", for {duration(lasting_s)}" if lasting_s is not None else ""
        return f"at random, every {duration(fault.mtbf_s)} on average{lasting}"
    if fault.trace or fault.trace_file:
        return f"as traced ({counted(len(fault.trace), 'occurrence')})" if fault.trace else f"from {fault.trace_file}"
    lasting = f" for {duration(fault.duration_s)}" if fault.duration_s is not None else ""
    again = f", every {duration(fault.schedule_s)}" if fault.schedule_s is not None else ""
    return f"at {time_of_day(fault.at_s, start_s)}{lasting}{again}"


def _lost(tables: Tables, start_s: float) -> str:
    losses = list(tables["node_losses"].rows())
    if not losses:
        lost = list(tables["pods"].rows())
        pods = len({(pod["workload"], pod["pod"]) for pod in lost})
        first = time_of_day(min(pod["lost_s"] for pod in lost), start_s)
        return (
            f"{pods} pods stop answering, the first at {first}." if pods > 1 else f"1 pod stops answering at {first}."
        )
    alike: dict[tuple[float, str], list[str]] = {}
    for loss in losses:
        alike.setdefault((loss["lost_s"], _noticed_and_back(loss)), []).append(loss["node"])
    if len(alike) > 2:
        names = sorted({loss["node"] for loss in losses})
        return f"Nodes are lost {len(losses)} times: {listed(names)}."
    return " ".join(
        f"{listed(nodes)} {'is' if len(nodes) == 1 else 'are'} lost at {time_of_day(lost_s, start_s)}, {rest}."
        for (lost_s, rest), nodes in alike.items()
    )


def _noticed_and_back(loss: Mapping) -> str:
    noticed_s, back_s = loss["noticed_s"], loss["back_s"]
    noticed = "not noticed" if noticed_s is None else f"noticed after {duration(noticed_s - loss['lost_s'])}"
    back = "not back by the end" if back_s is None else f"back after {duration(back_s - loss['lost_s'])}"
    return f"{noticed}, {back}"


def _quorum(tables: Tables) -> str:
    least: dict[str, Mapping] = {}
    for row in tables["quorum"].rows():
        if row["group"] not in least or row["up"] < least[row["group"]]["up"]:
            least[row["group"]] = row
    lost = [_up(row) for row in least.values() if not row["quorum"]]
    keeping = [_up(row) for row in least.values() if row["quorum"] and row["up"] < row["voters"]]
    sentences = [f"quorum is lost by {listed(lost)}"] if lost else []
    return ", ".join(sentences + ([f"{'' if lost else 'quorum is '}kept by {listed(keeping)}"] if keeping else []))


def _up(row: Mapping) -> str:
    return f"{row['group']} (at worst {row['up']} of {row['voters']} up)"


def _services(result: Result) -> str:
    tables = result.tables
    services = list(tables["services"].rows())
    silent = [row for row in services if row["none_s"] > 0]
    degraded = sum(row["degraded_s"] > 0 for row in services)
    unseen = _dead_endpoints(result)
    if silent:
        worst = max(silent, key=lambda row: row["none_s"])
        of_all = f"{len(silent)} of {counted(len(services), 'Service')} {'has' if len(silent) == 1 else 'have'}"
        lasts = duration(worst["none_s"]) + _range(tables, SERVICE, worst["service"], NO_ENDPOINT)
        return f"{of_all} no ready endpoint, longest {worst['service']} for {lasts}{unseen}"
    if degraded:
        return f"every Service keeps an endpoint, {degraded} of {len(services)} fewer than before{unseen}"
    return ""


def _dead_endpoints(result: Result) -> str:
    """The longest unbroken time in which dead endpoints of a Service get traffic, and its total if it has several."""
    misled = (service for service in result.services if service.undetected.any())
    spans_s = {service.name: _undetected_spans_s(service, result.timeline.horizon_s) for service in misled}
    if not any(spans_s.values()):
        return ""
    longest = duration(max(span_s for own in spans_s.values() for span_s in own))
    name, own = max(spans_s.items(), key=lambda item: sum(item[1]))
    if len(own) == 1:
        return f"; for up to {longest} traffic goes to dead endpoints"
    in_all = f"{name}: {len(own)} times, {duration(sum(own))} in all"
    return f"; for up to {longest} at a time traffic goes to dead endpoints ({in_all})"


def _undetected_spans_s(service: ServiceSeries, horizon_s: float) -> list[float]:
    hold_s = durations(service.times_s, horizon_s)
    hold_s, undetected = hold_s[hold_s > 0], service.undetected[hold_s > 0]
    return [float(hold_s[first:past].sum()) for first, past in zip(*runs(undetected > 0), strict=True)]


def _dependents(tables: Tables) -> str:
    return more_services(tables["failing"], beside={r["service"] for r in tables["services"].rows() if r["none_s"]})


def _pods(tables: Tables) -> str:
    outcomes = Counter(tables["pods"].columns["outcome"])
    if not outcomes:
        return ""
    total, pods = sum(outcomes.values()), len(set(map(key_of_pod, tables["pods"].rows())))
    if pods < total:
        counts = [f"{count} {PAST[outcome]}" for outcome, count in outcomes.most_common()]
        return f"of {total} losses of {counted(pods, 'pod')} {listed(counts, most=6)}"
    if len(outcomes) == 1:
        return f"{'the' if total == 1 else 'all'} {counted(total, 'lost pod')} {PAST[next(iter(outcomes))]}"
    counts = [f"{count} {PAST[outcome]}" for outcome, count in outcomes.most_common()]
    return f"of {total} lost pods {listed(counts, most=6)}"


def _short(tables: Tables) -> str:
    """Pods that should answer when the run ends and do not, by their cause."""
    lacking: Counter[str] = Counter()
    for row in tables["unrecovered"].rows():
        lacking[row["cause"]] += row["pods"]
    if not lacking:
        return ""
    counts = {text_of_cause(cause): count for cause, count in lacking.most_common()}
    causes = ", ".join(f"{count} {cause}" if len(counts) > 1 else cause for cause, count in counts.items())
    return f"{counted(lacking.total(), 'pod')} {'do' if lacking.total() > 1 else 'does'} not recover ({causes})"


def _sentence(parts: list[str]) -> list[str]:
    """The parts as one sentence, if there are any; none starts with a name, so its first letter may be a capital."""
    text = "; ".join(parts)
    return [f"{text[0].upper()}{text[1:]}."] if text else []
