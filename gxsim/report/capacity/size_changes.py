"""Report what a plan of ``size`` changes besides nodes: requests and the maxReplicas of HPAs."""

from collections.abc import Callable, Iterator, Sequence

from gxsim.analysis.edits.replica_growth import ReplicaCap, describe_raising_maximum
from gxsim.analysis.size.result import Sizing
from gxsim.analysis.size.right_sizing import NEW_REQUESTS
from gxsim.model.k8s.metrics import MIN_P95_SAMPLES
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Fix
from gxsim.report.common.gaps import ADD_USAGE
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.units import human_bytes, human_cpu

NO_USAGE = "Requests cannot be right-sized: no pod usage was measured."


def describe_caps(caps: Sequence[ReplicaCap]) -> Iterator[str]:
    """Yield a sentence on the HPA that is furthest from the wanted replicas, if there is one."""
    for cap in caps[:1]:
        name = join_names([str(cap.workload)], 36)
        yield f"{name} needs {cap.wanted} replicas, but its HPA allows {cap.hpa.max_replicas}."


def cap_fixes(caps: Sequence[ReplicaCap]) -> Iterator[Fix]:
    """Yield the maxReplicas that the plan assumes, which the first fix may sum up for several HPAs."""
    fixes = [f"{describe_raising_maximum(cap.hpa)} to {cap.wanted}" for cap in caps]
    if fixes[1:]:
        yield Fix(f"{fixes[0]}, and that of {len(fixes) - 1} more (-v).", commands=[f"# {fix}" for fix in fixes[1:]])
    elif fixes:
        yield Fix(f"{fixes[0]}.")


def right_sizing_fixes(result: Sizing) -> Iterator[Fix]:
    """Yield the change of requests that the plan rests on, or how to supply usage."""
    if result.lacks_usage:
        yield Fix(ADD_USAGE)
    elif result.requests:
        yield Fix(f"First set the new requests of {counted(len(result.requests), 'workload')}; --out writes patches.")


def right_sizing_facts(result: Sizing) -> Iterator[str]:
    """Yield where the usage behind the new requests is thin, and why others are withheld."""
    for violation in result.withheld[-1:]:
        yield f"{'Some requests' if result.requests else 'Requests'} stay as they are; otherwise {violation}."
    if result.requests and (thin := sum(not known for known in result.requests.columns["has_history"])):
        samples = f"a single sample, or fewer than {MIN_P95_SAMPLES}"
        yield f"Usage of {counted(thin, 'workload')} is {samples}. Check that peaks are no higher."
    if result.usage and result.usage.known and result.usage.is_partial:
        yield f"Usage is known for {result.usage.known} of {result.usage.pods} pods; the others keep their requests."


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
    titles = ("Workload", "CPU request", "Memory request", "Peak memory")
    columns = tuple(Heading(title, keep_if_constant=True) for title in titles)
    yield Grid(name=NEW_REQUESTS.name, title="New requests per pod", columns=columns, rows=rows)


def _format_change(old: int, new: int, format_amount: Callable[[int], str]) -> str:
    return format_amount(old) if old == new else f"{format_amount(old)} → {format_amount(new)}"
