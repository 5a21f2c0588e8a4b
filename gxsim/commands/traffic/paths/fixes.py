"""The advice of ``gxsim paths`` on requests. It follows from rules, and is not simulated."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.fixes.remediation.request_remedies import REMEDIES, SEE_ADVICE
from gxsim.analysis.questions.scenario.traffic_problems import Problem
from gxsim.commands.traffic.paths.failure_groups import FailureGroup, group_failures
from gxsim.commands.traffic.paths.local_routing import LOCAL_SERVICES, LocalServiceRow
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.pod import PodTemplate
from gxsim.traffic.results.denied_calls import DENIED_CALLS
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.sentences import Command, Option, Sentence, set_in_model
from gxsim.util.units import listed

MIN_REMEDY_SHARE = 0.02  # of the failed requests, for a remedy to be listed as a fix
LOCAL_PATCH = '{"spec":{"externalTrafficPolicy":"Local"}}'
# The subject of any other fix is the step at which requests fail, or comes from ``identify_problem``.
EMPTY_SERVICES, ENTRY_POINT, LOCAL_POLICY = "empty Services", "entry point", "local policy"
TRACES, UNKNOWN_WORKERS, UNMEASURED_CPU = "traces", "unknown workers", "unmeasured CPU"


def find_fixes(result: PathsAnswer) -> list[Fix]:
    """List the fixes for failed requests and other problems, and then the input that is missing."""
    if result.rests_on_processes:  # the harm may not happen, and its gap says what to find out
        return []
    if result.is_contradicted:
        return list(_find_needs(result))
    fixes = []
    if result.empty_services:
        fixes.append(Fix(Label.TO_DO, "Make the Service's selector match the labels of its pods.", (EMPTY_SERVICES,)))
    failures = group_failures(result)
    fixes += _allow_denied_calls(result, failures)
    has_entry_fix = result.locked_out  # among those of the cluster's run
    if failures and failures[0].cause == "edge_down" and not has_entry_fix:  # such as a failover that is only slow
        fixes.append(_check_entry_nodes(result))
    fixes += _reorder_pre_stop_hooks(result.traffic.plan)
    fixes += (Fix(Label.TO_DO, problem.fix, (identify_problem(problem),)) for problem in result.problems if problem.fix)
    fixes += _remedy_steps(result, failures)
    fixes += _find_needs(result)
    if services := LOCAL_SERVICES.read(result.tables):
        fixes.append(_route_locally(services))
    return fixes


def identify_problem(problem: Problem) -> str:
    """Return the subject of the fix for *problem*."""
    return f"{problem.kind} at {problem.step}"


def find_stopping_pods(plan: TrafficPlan) -> Iterator[tuple[Service, PodTemplate]]:
    """Yield the Service and template of the pods that terminate during the run and then refuse connections."""
    for stop in plan.visited_stops:
        if stop.service is not None and not stop.station.accepts_while_stopping:
            yield from ((stop.service, template) for template in stop.terminated_templates)


def _allow_denied_calls(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Iterator[Fix]:
    steps = {group.step for group in failures if group.cause in ("denied", "needs_unmet")}
    for call in DENIED_CALLS.read(result.tables):
        if call.played and call.step in steps:
            target = "DNS" if call.lookup else call.called
            action = f"Allow {call.caller} to reach {target} on {call.port} in the NetworkPolicies."
            yield Fix(Label.TO_DO, action, (call.step,))


def _check_entry_nodes(result: PathsAnswer) -> Fix:
    dns = result.case.model.dns
    by_dns = "shorten the DNS TTL" if dns and dns.check_interval_s else "add health checks to DNS"
    return Fix(Label.TO_DO, f"Put a health-checking load balancer in front of the nodes, or {by_dns}.", (ENTRY_POINT,))


def _reorder_pre_stop_hooks(plan: TrafficPlan) -> Iterator[Fix]:
    """Yield a fix for each preStop hook that stops its server before it sleeps."""
    for service, template in find_stopping_pods(plan):
        container = service.serving_container(template)
        if container.pre_stop.stops_first:
            hook = f"the preStop hook of {service.key} (container {container.name})"
            yield Fix(Label.TO_DO, f"Sleep before stopping the server in {hook}.", (service.key,))


def _remedy_steps(result: PathsAnswer, failures: Sequence[FailureGroup]) -> Iterator[Fix]:
    steps, failed = defaultdict[tuple[str, str], list[str]](list), sum(group.failed for group in failures)
    for remedy in REMEDIES.read(result.tables):
        if remedy.failed >= MIN_REMEDY_SHARE * failed and remedy.remedy not in ("", SEE_ADVICE):
            steps[remedy.finding, remedy.remedy].append(remedy.step)
    for (finding, action), names in steps.items():
        yield Fix(Label.TO_DO, f"For {listed(names, 2)} ({finding}), {action}.", tuple(names))


def _find_needs(result: PathsAnswer) -> Iterator[Fix]:
    """Yield the input that would settle what the traces leave open."""
    traced = result.traced
    if traced and traced.untraced_queues:
        step = traced.untraced_queues[0]
        text = f"Trace the caller of {step}, or a quieter time: its spans omit the wait for a worker."
        yield Fix(Label.NEEDS, text, (TRACES,))
    elif traced and traced.mismatch:
        check = Sentence("Check the rate, workers and pools with ", Option("-o", "model"))
        yield Fix(Label.NEEDS, Sentence(check, ", or use traces from a quieter time."), (TRACES,))
    elif traced and traced.has_many_errors:
        yield Fix(Label.NEEDS, "Use traces from a healthy period, sampled without a preference for errors.", (TRACES,))
    elif result.unproven_steps:
        station = set_in_model(f"stations+={{step: {next(iter(result.unproven_steps))}, servers: N}}")
        yield Fix(Label.NEEDS, Sentence("Give the workers of each pod: ", station), (UNKNOWN_WORKERS,))
    if limited := result.unchecked_cpu_limits:
        usage = f"Add the CPU usage of {listed(limited, 2)} from the traced period: "
        yield Fix(Label.NEEDS, Sentence(usage, Option("-f", "usage.csv")), (UNMEASURED_CPU,))


def _route_locally(services: Sequence[LocalServiceRow]) -> Fix:
    """Advise ``externalTrafficPolicy: Local`` on *services*, with its risk."""
    keys = [service.service for service in services]
    action = "Set" if all(service.health_checked for service in services) else "Add node health checks, then set"
    commands = tuple(
        Command("kubectl", ("-n", namespace, "patch", "service", name, "-p", LOCAL_PATCH))
        for namespace, name in map(split_key, keys)
    )
    text = f"{action} externalTrafficPolicy: Local on {listed(keys, 2)}. {_describe_risk(services)}"
    return Fix(Label.TO_DO, text, (LOCAL_POLICY,), commands=commands)


def _describe_risk(services: Sequence[LocalServiceRow]) -> str:
    """Say what happens to the users of a node that has no ready pod of one of the *services*."""
    unchecked = [service for service in services if not service.health_checked]
    is_single = any(service.min_pods == 1 for service in unchecked or services)
    pods = "only pod" if is_single else "pods"
    risk = f"Risk: if a drain moves a node's {pods}, its users fail until a health check notices."
    return f"{risk} trafficDistribution: PreferClose (by zone) avoids that." if unchecked else risk
