"""Measure what the out-of-service taint gains in an outage that no setting prevents. Start with ``find_stopgap``."""

from collections.abc import Iterable
from math import inf

from gxsim.analysis.outage.outages import RunSubjects
from gxsim.analysis.outage.simulated_failure import failure_horizon_s
from gxsim.analysis.remediation.causes import Unavailability, find_worst_failure
from gxsim.analysis.remediation.plan import Gain
from gxsim.analysis.remediation.recommendation import Stopgap
from gxsim.analysis.remediation.recovery_actions import build_taint_fault
from gxsim.analysis.remediation.safety import would_lose_data
from gxsim.analysis.remediation.unblock import can_use_new_node
from gxsim.analysis.runs.failures import BEGIN_S
from gxsim.analysis.runs.reschedule import pods_on_nodes
from gxsim.analysis.runs.runner import RunSpec, SimulationStart, node_stop_fault
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.root_causes import Harm, RootCause
from gxsim.kube.state import pod_workload_key
from gxsim.model.spec.suite import Disruption

TAINT_DELAY_S = 60.0  # assumed: someone acts as soon as the node is NotReady
MIN_DOWNTIME_S = 300.0  # nobody powers off a node to shorten an outage that ends sooner


def find_stopgap(
    start: SimulationStart, judge: Judge, causes: Iterable[RootCause], event: Unavailability | None = None
) -> Stopgap | None:
    """Simulate the taint for the first of *causes* whose pods could run elsewhere. Return None if it gains little.

    The downtime counts from the failure, as that of any other fix does.
    """
    state = start.state
    for cause in causes:
        before_s = cause.lead.downtime_s or 0.0
        if cause.harm is not Harm.OUTAGE or cause.failure is Disruption.DRAIN or before_s < MIN_DOWNTIME_S:
            continue
        failure = event or find_worst_failure(state, cause)
        workloads = {vertex.key for vertex in judge.applications.workloads(cause.object)}
        pods = [pod for pod in pods_on_nodes(state, failure.nodes) if pod_workload_key(state, pod) in workloads]
        if len(failure.nodes) == 1 and pods and all(can_use_new_node(state, pod) for pod in pods):
            if would_lose_data(state, pods_on_nodes(state, failure.nodes)):
                continue
            node = state.nodes[failure.nodes[0]].name
            after_s = _measure_taint(start, cause, node)
            if after_s <= before_s / 2 and after_s < inf:
                return Stopgap(node, Gain(victim=cause.object, before_s=before_s, after_s=after_s))
            return None
    return None


def _measure_taint(start: SimulationStart, cause: RootCause, node: str) -> float:
    spec = RunSpec(faults=(node_stop_fault([node], BEGIN_S, None),), horizon_s=failure_horizon_s(BEGIN_S, None))
    run = RunSubjects.simulate(start, spec, BEGIN_S, [build_taint_fault(node, BEGIN_S + TAINT_DELAY_S)])
    victims = {judgement.impact.vertex for judgement in cause.own}
    downtimes_s = [outage.downtime_s for outage in run.run.outages if outage.vertex in victims]
    return max(downtimes_s, default=inf)  # without an outage, this run says nothing about the cause
