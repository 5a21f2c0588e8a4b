"""What an answer of ``gxsim paths`` assumes, and what it leaves out."""

import math
from collections.abc import Iterator, Sequence

from gxsim.commands.traffic.paths.failure_groups import FailureGroup
from gxsim.commands.traffic.paths.fixes import find_stopping_pods
from gxsim.commands.traffic.paths.report.request_failures import format_share
from gxsim.commands.traffic.paths.report.traced_latency import describe_unmatched_names, trace_caveats
from gxsim.commands.traffic.paths.simulate import MAX_P99_HORIZON_S, MAX_P99_REQUESTS, PathsAnswer
from gxsim.model.base.notes import ASSUMED
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.assumed import assumed_caveats
from gxsim.report.common.block import Foot
from gxsim.report.common.caveats import describe_planned
from gxsim.report.sections import request_grids
from gxsim.report.sections.beyond_horizon import requests_outside
from gxsim.report.text.formatting import duration, listed
from gxsim.simulation.results.overloads import Basis
from gxsim.traffic.results.denied_calls import DENIED_CALLS
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.sentences import Option, Sentence

MIN_LOST_SHARE = 0.2  # of the failed requests, for the assumed shutdown time to matter
GRACEFUL_FAULTS = ("node-drain", "pod-kill")
SET_IN_MODEL = Sentence("in the Model that ", Option("-o", "model"), " prints.")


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
    if result.beginning and result.has_planned_requests:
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
