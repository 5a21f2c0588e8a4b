"""Describe the faults of a scenario in one line."""

from collections.abc import Sequence

from gxsim.analysis.questions.scenario.result import Result
from gxsim.kube.state.timeline import FaultEvent
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.report.text.formatting import counted, duration, listed, plural, time_of_day
from gxsim.simulation.faults.injections import fault_name
from gxsim.simulation.faults.kinds import WORKFLOW, find_fault_kind

MAX_NAMED = 3


def describe_faults(result: Result) -> str:
    """Name the first faults of a run in a sentence, with the targets that they picked."""
    scenario, events = result.case.scenario, result.timeline.fault_events
    if not scenario.faults:
        return f"Simulated {duration(scenario.horizon_s)} without faults."
    faults = [
        describe_fault(fault, scenario.clock_s, _describe_picks(fault, fault_name(fault, position), events))
        for position, fault in enumerate(scenario.faults)
    ]
    return f"{plural(len(faults), 'Fault', 'Faults')}: {listed(faults, MAX_NAMED)}."


def _describe_picks(fault: Fault, name: str, events: Sequence[FaultEvent]) -> str:
    """Name what the fault *name* hit, if it occurred once and picked its targets only then. Otherwise return ""."""
    starts = [event for event in events if event.fault == name and event.begins]
    if len(starts) != 1 or (fault.mode == "all" and not fault.selector.leader_of):
        return ""
    picks = [target.rpartition("/")[2] for target in starts[0].targets]
    basis = _describe_selector(fault.selector) if fault.selector.leader_of else "picked at random"
    return f"{listed(picks, 3) if picks else 'nothing'} ({basis})"


def describe_fault(fault: Fault, start_s: float, picks: str = "") -> str:
    """Return the action, targets and time of *fault*. *start_s* is the time of day at which the run starts.

    *picks* names what the fault hit, and replaces its selector.
    """
    if fault.steps:
        return f"{_steps(fault)} {_when(fault, start_s)}"
    return " ".join(filter(None, [fault.action, picks or _targets(fault), _when(fault, start_s)]))


def _steps(fault: Fault) -> str:
    """Describe the nested steps of a serial or parallel *fault*, in parentheses."""
    steps = [_steps(step) if step.steps else f"{step.action} {_targets(step)}".rstrip() for step in fault.steps]
    return f"({(' then ' if fault.action == 'serial' else ' with ').join(steps)})"


def _targets(fault: Fault) -> str:
    """Name the targets of *fault*, unless its action implies them."""
    if fault.kind == WORKFLOW:
        return ""
    match find_fault_kind(fault, fault.name).targets:
        case "the cluster":
            return "/".join(
                str(fault.parameters[key]) for key in ("namespace", "name", "file") if key in fault.parameters
            )
        case "components":
            return str(fault.parameters.get("component", ""))
    targets = _describe_selector(fault.selector)
    if fault.mode != "all":
        amount = f"{fault.mode} {fault.value}" if fault.value else fault.mode
        return f"{amount} of {targets}"
    return targets


def _describe_selector(selector: FaultSelector) -> str:
    """List the criteria of a fault's *selector*, separated by commas, or return ``everything`` if it has none."""
    if selector.leader_of:  # the other criteria can only rule the leader out
        return f"the leader of {selector.leader_of}"
    parts = [
        *selector.failure_domains,
        *selector.nodes,
        *(f"{key}={value}" for key, value in selector.node_selectors.items()),
        *(f"{namespace}/{pod}" for namespace, pods in selector.pods.items() for pod in pods),
        *selector.workloads,
        *(f"{key}={value}" for key, value in selector.label_selectors.items()),
        *(f"{rule.key} {rule.operator} {','.join(rule.values)}".rstrip() for rule in selector.expression_selectors),
        *(f"{key}={value}" for key, value in selector.field_selectors.items()),
        *(f"namespace {namespace}" for namespace in selector.namespaces),
    ]
    return ", ".join(parts) or "everything"


def _when(fault: Fault, start_s: float) -> str:
    """Say when *fault* occurs and for how long. *start_s* is the time of day at which the run starts."""
    if fault.mtbf_s is not None:
        lasting_s = fault.mttr_s if fault.mttr_s is not None else fault.duration_s
        lasting = f", for {duration(lasting_s)}" if lasting_s is not None else ""
        return f"at random, every {duration(fault.mtbf_s)} on average{lasting}"
    if fault.trace or fault.trace_file:
        return (
            f"from a trace ({counted(len(fault.trace), 'occurrence')})" if fault.trace else f"from {fault.trace_file}"
        )
    lasting = f" for {duration(fault.duration_s)}" if fault.duration_s is not None else ""
    again = f", every {duration(fault.schedule_s)}" if fault.schedule_s is not None else ""
    return f"at {time_of_day(fault.at_s, start_s)}{lasting}{again}"
