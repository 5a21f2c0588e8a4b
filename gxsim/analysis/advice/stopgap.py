"""Find actions for an outage: ``find_stopgap`` if no setting prevents it, ``find_recovery`` if it is under way.

Both are simulated, and offered only if they help. They change no manifest, so they are a ``To do``.
"""

import shlex
from collections.abc import Iterable, Mapping
from math import inf
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.fit.displaced_pods import pods_on_nodes
from gxsim.analysis.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.outage.outages import RunSubjects
from gxsim.analysis.outage.simulated_failure import failure_horizon_s
from gxsim.analysis.remediation.causes import Unavailability, find_worst_failure
from gxsim.analysis.remediation.recovery_actions import (
    FORCE,
    RECOVERY_ACTIONS,
    RESTORE,
    TAINT,
    build_taint_fault,
    taint_command,
)
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.safety import would_lose_data
from gxsim.analysis.remediation.unblock import can_use_new_node
from gxsim.analysis.runs.failures import BEGIN_S
from gxsim.analysis.runs.runner import RunSpec, SimulationStart, node_stop_fault
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.root_causes import Harm, RootCause
from gxsim.kube.state import pod_workload_key
from gxsim.model.base.table import Table
from gxsim.model.spec.suite import Disruption
from gxsim.util.sentences import Command
from gxsim.util.units import listed

TAINT_DELAY_S = 60.0  # assumed: someone acts as soon as the node is NotReady
MIN_DOWNTIME_S = 300.0  # nobody powers off a node to shorten an outage that ends sooner
RECOVERY_REMEDIES = {TAINT: Remedy.OUT_OF_SERVICE, FORCE: Remedy.FORCE_DELETE, RESTORE: Remedy.RESTORE}
STOPGAP = (
    "During the outage, you can move the pod by hand. Power the node off first, or two pods may write to one volume."
)


class Stopgap(NamedTuple):
    """The *fix* that shortens the outage *cause* while it lasts."""

    cause: RootCause
    fix: Fix


def find_recovery(tables: Mapping[str, Table], cause: RootCause) -> Fix | None:
    """Return the best of the ``recovery_actions`` in *tables* for *cause*, if the snapshot shows it under way."""
    names = {str(cause.object), *(judgement.impact.name for judgement in cause.own)}
    for action in RECOVERY_ACTIONS.read(tables):
        if action.is_best and action.is_under_way and action.object in names:
            step = RECOVERY_REMEDIES[action.action].action
            sentences = [step.format(name=action.object, nodes=listed(action.nodes.items)), *action.risk.items]
            return Fix(
                Label.TO_DO,
                " ".join(f"{sentence[0].upper()}{sentence[1:]}." for sentence in sentences),
                commands=_as_commands(action.commands.commands),
                safeguard=_as_commands(action.commands.safeguard),
                is_destructive=action.commands.is_destructive,
            )
    return None


def _as_commands(lines: Iterable[str]) -> tuple[Command, ...]:
    words = filter(None, (shlex.split(line, comments=True) for line in lines))
    return tuple(Command(program, tuple(arguments)) for program, *arguments in words)


def find_stopgap(
    start: SimulationStart, judge: Judge, causes: Iterable[RootCause], event: Unavailability | None = None
) -> Stopgap | None:
    """Simulate the taint for the first of *causes* whose pods could run elsewhere. Return None if it gains little."""
    state = start.state
    for cause in causes:
        before_s = cause.lead.downtime_s or 0.0
        if cause.harm is not Harm.OUTAGE or cause.failure is Disruption.DRAIN or before_s < MIN_DOWNTIME_S:
            continue
        failure = event or find_worst_failure(state, cause)
        workloads = {vertex.key for vertex in judge.applications.workloads(cause.object)}
        pods = [pod for pod in pods_on_nodes(state, failure.nodes) if pod_workload_key(state, pod) in workloads]
        if before_s < inf and not any(state.template_of(pod).claims for pod in pods):
            continue  # Kubernetes replaces such a pod about as soon as someone could power off its node
        if len(failure.nodes) == 1 and pods and all(can_use_new_node(state, pod) for pod in pods):
            if would_lose_data(state, pods_on_nodes(state, failure.nodes)):
                continue
            node = state.nodes[failure.nodes[0]].name
            after_s = _measure_taint(start, cause, node)
            if after_s <= before_s / 2 and after_s < inf:
                is_only_node = event is not None or list(cause.failed) == [node]
                is_named = is_only_node and not has_assumed_nodes(state.cluster)
                program, *arguments = taint_command(node if is_named else "NODE")
                return Stopgap(cause, Fix(Label.TO_DO, STOPGAP, commands=(Command(program, tuple(arguments)),)))
            return None
    return None


def _measure_taint(start: SimulationStart, cause: RootCause, node: str) -> float:
    spec = RunSpec(faults=(node_stop_fault([node], BEGIN_S, None),), horizon_s=failure_horizon_s(BEGIN_S, None))
    run = RunSubjects.simulate(start, spec, BEGIN_S, [build_taint_fault(node, BEGIN_S + TAINT_DELAY_S)])
    victims = {judgement.impact.vertex for judgement in cause.own}
    downtimes_s = [outage.downtime_s for outage in run.run.outages if outage.vertex in victims]
    return max(downtimes_s, default=inf)  # without an outage, this run says nothing about the cause
