"""Report what a plan of ``size`` changes besides nodes: the requests of workloads."""

from collections.abc import Callable, Iterator

from gxsim.analysis.capacity.requests.request_holds import HoldReason
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.model.k8s.metrics import MIN_P95_SAMPLES
from gxsim.report.common.answer import Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import human_bytes, human_cpu
lazy from gxsim.analysis.capacity.requests.right_sizing import NEW_REQUESTS, REQUEST_DECISIONS

NO_USAGE = "Requests cannot be right-sized: no pod usage was measured."
NO_NODES = Sentence("The input has no nodes, so the pods may not fit. Add them, or ", Option("--shape"), ".")
MAX_DECISIONS = 3  # that get a line of their own


def describe_right_sizing(result: Sizing) -> Foot:
    """Say why requests are withheld, and where the usage behind the new ones is thin."""
    checked, assumed, not_checked = [], [], []
    for violation in result.withheld[-1:]:
        checked.append(f"{'Some requests' if result.requests else 'Requests'} stay as they are; otherwise {violation}.")
    checked += _describe_decisions(result)
    if result.plans_nodes and result.usage and result.usage.known and not (result.requests or checked):
        checked.append("Right-sizing changes no request.")
    if result.requests and (thin := sum(not known for known in result.requests.columns["has_history"])):
        samples = f"The usage of {counted(thin, 'workload')} rests on fewer than {MIN_P95_SAMPLES} samples"
        assumed.append(Essential(f"{samples}, so the real peaks may be higher."))
    if (usage := result.usage) and usage.known and usage.is_partial:
        not_checked.append(f"Usage is known for {usage.known} of {usage.pods} pods; the others keep their requests.")
    return Foot(checked=checked, assumed=assumed, not_checked=not_checked)


def _describe_decisions(result: Sizing) -> Iterator[str]:
    decisions = [*result.request_decisions.rows()] if result.request_decisions else []
    for decision in decisions[:MAX_DECISIONS]:
        changes = []
        if decision["cpu_milli"] != decision["new_cpu_milli"]:
            changes.append(f"CPU {_format_change(decision['cpu_milli'], decision['new_cpu_milli'], human_cpu)}")
        if decision["memory_bytes"] != decision["new_memory_bytes"]:
            memory = _format_change(decision["memory_bytes"], decision["new_memory_bytes"], human_bytes)
            changes.append(f"memory {memory}")
        why = "admission rejects the new pods" if decision["reason"] == HoldReason.REJECTED else decision["why"]
        yield f"The change of {decision['workload']} ({', '.join(changes)}) is left to you: {why}."
    if more := len(decisions[MAX_DECISIONS:]):
        yield f"The requests of {counted(more, 'more workload')} are left to you too."


def decisions_grids(result: Sizing) -> Iterator[Grid]:
    """Yield the table of the requests that are left to the user, if there are any."""
    if not result.request_decisions:
        return
    rows = tuple(
        row(
            entry["workload"],
            _format_change(entry["cpu_milli"], entry["new_cpu_milli"], human_cpu),
            _format_change(entry["memory_bytes"], entry["new_memory_bytes"], human_bytes),
            entry["why"],
            entry["option"],
        )
        for entry in result.request_decisions.rows()
    )
    titles = ("Workload", "CPU request", "Memory request", "Why it stays", "Option")
    columns = tuple(Heading(title, keep_if_constant=True) for title in titles)
    yield Grid(name=REQUEST_DECISIONS.name, title="Requests that are your decision", columns=columns, rows=rows)


def requests_grids(result: Sizing) -> Iterator[Grid]:
    """Yield the table of old and new requests, if the plan changes any."""
    if not result.requests:
        return
    rows = tuple(
        row(
            entry["workload"],
            _format_change(entry["cpu_milli"], entry["new_cpu_milli"], human_cpu),
            _format_change(entry["memory_bytes"], entry["new_memory_bytes"], human_bytes),
            human_bytes(entry["peak_memory_bytes"]),
        )
        for entry in result.requests.rows()
    )
    titles = ("Workload", "CPU request (now → new)", "Memory request (now → new)", "Peak memory used")
    columns = tuple(Heading(title, keep_if_constant=True) for title in titles)
    yield Grid(name=NEW_REQUESTS.name, title="New requests per pod", columns=columns, rows=rows)


def _format_change(old: int, new: int, format_amount: Callable[[int], str]) -> str:
    return format_amount(old) if old == new else f"{format_amount(old)} → {format_amount(new)}"
