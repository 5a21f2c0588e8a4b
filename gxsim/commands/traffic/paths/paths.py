"""``gxsim paths``: simulate user requests during a Scenario, and advise on the outages that make them fail."""

from collections import ChainMap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, defer_fixes, list_finding_fixes
from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.suite import Suite, SuiteInput, resolve_suite, with_suite
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import Input, load, with_settled_hpas
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.analysis.inputs.gaps.unknown_processes import notes_on_processes
from gxsim.analysis.questions.latency.objectives import OBJECTIVES, ObjectiveMeter, build_objective_table, judge_run
from gxsim.analysis.questions.latency.request_load import prepare_requests
from gxsim.analysis.questions.latency.trace_comparison import (
    compare_with_traces,
    find_unmeasured_dependencies,
    find_unproven_steps,
    is_as_traced,
)
from gxsim.analysis.questions.scenario.request_model import BASELINE_HORIZON_S
from gxsim.analysis.questions.scenario.request_rates import Rate, parse_rates
from gxsim.commands.failures.run.run import scenario_advice, with_run_fixes
from gxsim.commands.traffic.paths.fixes import find_fixes
from gxsim.commands.traffic.paths.local_routing import LocalRoutingTrial, find_local_candidates, try_local_routing
from gxsim.commands.traffic.paths.simulate import PathsAnswer, simulate_paths
from gxsim.loader.case import Case
from gxsim.model.base.notes import UNKNOWN, Action, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.rates import has_changing_rate
from gxsim.model.spec.suite import is_objective, select_paths
from gxsim.simulation.dependencies.graph import DNS, GROUP, PATH
from gxsim.simulation.results.health import HEALTH
from gxsim.traffic.results.request_failures import REQUEST_FAILURES
from gxsim.util.units import listed


def paths(
    case: Input,
    *,
    rate: Rate = None,
    delays: str = "",
    load_sweep: bool = False,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
    namespace: str = "",
    autoscaling: bool = True,
    suite: SuiteInput = None,
    local_routing: bool = True,
) -> PathsAnswer:
    """Simulate user requests during a Scenario, and report which fail, their latency and the bottlenecks.

    No Model is required. Traces give paths, rates and service times, and add the table ``traced_latency``. Whatever
    is missing is derived or assumed, and listed in the notes.
    Without a Scenario, the run lasts until all requests together have a p99, for at most a simulated day.

    Parameters
    ----------
    case : Case, Cluster, str, Path or sequence of paths
        The cluster, optionally with traces, a Scenario and a Model. For the steady state after a change, pass a
        changed cluster, such as ``gxsim.cluster(files).load(2).remove("worker-2")``.
    rate : float, str, mapping or sequence, optional
        Requests per second: ``200`` in total, ``"shop/web=100"`` or ``{"shop/web": 100}`` for one Service, or a list
        of both kinds. The Model's populations are scaled to match, and a change of load multiplies the result.
    delays : {"distance", "links", "both"}, optional
        The source of the delays between nodes; ``both`` adds a table that compares them. By default the Model decides.
    load_sweep : bool, default False
        Also measure latency as the load grows to saturation, like ``--sweep``. This adds the tables
        ``load_latency`` and, for each path, ``path_load_latency``.
    seed, runs : int, optional
        The random seed, and the number of runs. More than one run adds the table ``ranges``.
    progress : callable, optional
        Called with the fraction that is done.
    changes, advise
        As for ``run``. Advice covers only the outages that make requests fail.
    namespace : str, optional
        Report only the paths with a step in this namespace.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.
    suite : path, dict or list of these, optional
        Suites besides those in the input. Their objectives, such as ``p99(all) < 600ms``, are judged in the steady
        state, and those of the Scenario on its run. Both add rows to the table ``objectives``.
    local_routing : bool, default True
        Without faults, also try ``externalTrafficPolicy: Local``, unless *advise* is False. If that is faster, it adds
        the tables ``local_routing`` and ``local_services``.

    Returns
    -------
    PathsAnswer
        Its ``case.model`` is the completed Model that was simulated.

    Raises
    ------
    ScenarioError
        If the input or *rate* is invalid.

    Notes
    -----
    The Service behind a proxy's span is found by its pod address or Envoy's upstream cluster, or else through Ingresses
    and HTTPRoutes. Include Traefik's IngressRoutes too, or a catch-all Ingress gets their requests. With IngressRoutes,
    only pod addresses count, so export the pods together with the traces. A span without a route is named after its
    path, such as ``GET /items/{id}``.

    A dependency that the manifests name counts even if no span shows it. Each request calls it once, and its CPU usage
    grows with the load. Without that usage, more load or a change to the dependency is UNKNOWN. The sampling ratio
    comes from the spans, ``OTEL_TRACES_SAMPLER`` or an OpenTelemetry ``Instrumentation``. Export the producers of
    messages too, or their consumers add no load.

    The workers of a pod come from the settings of gunicorn, Uvicorn, uWSGI, Puma, PHP-FPM and Tomcat, including Spring
    profiles. Go programs and ingress controllers have no such limit, but ``GOMAXPROCS`` limits their cores. The
    balancing of nginx, HAProxy and Envoy is read too.

    Long steady periods are sampled, and the answer then gives the sampling error. Every request is simulated during and
    around faults and bursts, near saturation, and with retries or closed-loop ``users``. An overload is extrapolated
    only after the last change, once its share of failures is stable. Failures rarer than 15 in a million may go unseen.

    A request fails if it takes over 60 seconds, or its path's ``answerTimeout``. A rollout drops a few requests unless
    the pods have a ``preStop`` sleep. The rate limits, retries and timeouts in ingress-nginx annotations are simulated.
    A p99 needs 10,000 successful requests, so give a rare path a Scenario with a long ``horizon``. The first large run
    compiles the simulator, which takes up to 20 seconds.

    Examples
    --------
    >>> result = gxsim.paths(["shop.yaml", "model.yaml"], rate=0.1)
    >>> len(result.tables["request_failures"])
    0
    """
    loaded = load(case, autoscaling=autoscaling)
    policy = resolve_suite(loaded, suite)
    if suite:
        loaded = with_suite(loaded, policy)
    loaded = apply_changes(loaded.with_seed(seed), {"changes": changes}, namespace=namespace)
    case = prepare_requests(loaded, rate)
    meter = ObjectiveMeter(loaded, rate=rate, exceptions=ExceptionTracker(policy))
    if policy.objectives and case.document is None and meter.has_requests and not has_changing_rate(case.model):
        # The tables then show the very requests that are judged.
        case = with_settled_hpas(case)
        case = replace(case, scenario=replace(case.scenario, horizon_s=meter.steady.find_horizon_s()))
    result = simulate_paths(
        case,
        delays=delays,
        load_sweep=load_sweep,
        runs=runs,
        progress=progress,
        namespace=namespace,
        until_p99=case.document is None,
    )
    if traced := loaded.as_traced:
        is_changed = not is_as_traced(loaded) or case.model.populations != traced.model.populations
        is_changed = is_changed or bool(changes or case.cluster.load or case.scenario.faults) or _has_bursts(case)
        result = _add_comparison(result, _simulate_today(traced.with_seed(seed), namespace) if is_changed else result)
    else:
        result = replace(result, unproven_steps=find_unproven_steps(result.traffic))
    result = _add_objectives(result, meter, policy)
    is_failing = len(result.tables["request_failures"]) > 0
    advice = scenario_advice(result.case, result.health, advise=is_failing and advise)
    harmless = frozenset(_find_harmless(result))
    advice = replace(advice, left_out=harmless)
    cluster_run = with_run_fixes(replace(result.cluster_run, advice=advice), advise, harmless)
    result = replace(result, cluster_run=cluster_run, harmless=harmless)
    routing = try_local_routing(result) if local_routing and advise is not False else LocalRoutingTrial()
    if not local_routing and advise is None:
        result = replace(result, has_untried_routing=bool(find_local_candidates(result)))
    tables: Mapping[str, AnyTable] = ChainMap(cluster_run.advice, result.tables, routing.tables)  # type: ignore[arg-type]  # never written to
    is_asked = parse_rates(rate).total is not None or bool(rate and not loaded.model.populations)
    if is_asked:  # the rate is part of the question
        assumed = replace(result.beginning.assumed, requests=None)
        result = replace(result, beginning=replace(result.beginning, assumed=assumed))
    result = replace(_add_process_gap(_add_cpu_gap(result)), tables=tables, local_overload=routing.overload)
    fixes = {"fixes": defer_fixes(lambda: _list_all_fixes(result))}
    return replace(result, tables=ChainMap(fixes, tables))  # type: ignore[arg-type]  # never written to


def _list_all_fixes(result: PathsAnswer) -> list[Fix]:
    """List the fixes for the outages that make requests fail, and then those for the requests."""
    for_outages = list_finding_fixes(result.cluster_run.fixes) if len(result.tables["request_failures"]) else []
    return [*for_outages, *find_fixes(result), *list_gap_needs(result.beginning)]


def _add_cpu_gap(result: PathsAnswer) -> PathsAnswer:
    """Record that *result* rests on the usage of whatever gets more calls than today. Unknown CPU is a gap.

    For a dependency without spans, any other change is one too.
    """
    growth, busier, unknown = result.case.cluster.load.steps, set[ObjectRef](), set[ObjectRef]()
    for stop in result.traffic.plan.visited_stops:
        is_affected = growth.get(stop.name, 1.0) > 1 or stop.name in result.unmeasured_dependencies
        if stop.service and not (stop.is_pool or stop.station.assumed) and is_affected:
            workloads = workload_refs(result.health.timeline.state, stop.endpoints.replicas.pod.tolist())
            busier |= workloads
            if stop.cpu is None:
                unknown |= workloads
    summary = result.beginning.touching(Action.MEASURE, busier)
    if refs := tuple(sorted(unknown)):
        subject, gap = f"CPU per request of {listed([*map(str, refs)], 2)}", Gap(refs, GapReason.NO_USAGE)
        note = Note(category=UNKNOWN, subject=subject, reason="neither usage nor a cpuTime is known", gap=gap)
        summary = summary.with_notes([note]).touching(Action.COUNT, refs)
    return replace(result, beginning=summary)


def _add_process_gap(result: PathsAnswer) -> PathsAnswer:
    stop = result.bottleneck_stop
    if not (stop and result.rests_on_processes):
        return result
    workloads = workload_refs(result.health.timeline.state, stop.endpoints.replicas.pod.tolist())
    return replace(result, beginning=result.beginning.with_notes(notes_on_processes(workloads)))


def _add_objectives(result: PathsAnswer, meter: ObjectiveMeter, suite: Suite) -> PathsAnswer:
    """Judge the objectives of *suite* and of the Scenario. With a namespace, only those on its paths count."""
    shown = [route.path.name for route in result.traffic.plan.routes]

    def is_shown(objective: Expectation) -> bool:
        return is_objective(objective) and bool(select_paths(objective, shown) or not result.scope.namespace)

    judged = [meter.judge(objective) for objective in filter(is_shown, suite.objectives)]
    judged += [judge_run(item, result.tables["paths"]) for item in filter(is_shown, meter.case.scenario.expect)]
    if not judged:
        return result
    return replace(result, objectives=judged, tables={**result.tables, OBJECTIVES.name: build_objective_table(judged)})


def _has_bursts(case: Case) -> bool:
    return any(users.bursts for users in case.model.populations)


def _simulate_today(case: Case, namespace: str) -> PathsAnswer:
    """Simulate the traced load on the unchanged cluster of *case*, without its faults and bursts."""
    scenario = replace(case.scenario, faults=(), horizon_s=BASELINE_HORIZON_S)
    model = replace(case.model, populations=tuple(replace(users, bursts=()) for users in case.model.populations))
    today = prepare_requests(replace(case, scenario=scenario, model=model, as_traced=case))
    return simulate_paths(today, namespace=namespace, until_p99=True)


def _add_comparison(result: PathsAnswer, today: PathsAnswer) -> PathsAnswer:
    comparison = compare_with_traces(today.traffic, today.tables["paths"], result.traffic, result.tables["paths"])
    return replace(
        result,
        tables={**result.tables, comparison.table.name: comparison.table},
        traced=comparison,
        unproven_steps=find_unproven_steps(result.traffic, today.traffic),
        unmeasured_dependencies=find_unmeasured_dependencies(
            result.traffic, result.health.timeline.state, today.traffic, today.health.timeline.state
        ),
    )


def _find_harmless(result: PathsAnswer) -> set[str]:
    """Return the names to leave out of the advice.

    These are the Services and workloads that make no request fail, and the consensus groups outside the selected
    namespace.
    """
    failures, cluster = REQUEST_FAILURES.read(result.tables), result.case.cluster
    harmful = {failure.step for failure in failures if failure.cause != "denied"}
    paths = {failure.path for failure in failures}
    if any(failure.cause == "no_lookup" for failure in failures):
        harmful |= {dependency.target.key for dependency in result.health.graph.direct_dependencies(DNS)}
    for row in HEALTH.read(result.tables):
        if row.kind == PATH and row.object in paths:
            harmful |= {f"{name.partition('/')[0]}/{name.rpartition('/')[2]}" for name in row.chain.items}
    groups = {group.name for group in result.case.model.consensus_groups if not result.scope.has(group.name, GROUP)}
    names = {service.key for service in cluster.services} | {workload.key for workload in cluster.workloads}
    return groups | (names - harmful)
