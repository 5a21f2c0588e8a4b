"""Phrase the requests of an input without nodes."""

from collections.abc import Mapping

from gxsim.analysis.capacity.demand import RequestTotal
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.report.text.formatting import counted, plural
from gxsim.util.units import human_bytes, human_cpu


def describe_requests(requests: Mapping[str, int]) -> str:
    """Format *requests* for a sentence, as in "1.5 CPU and 2Gi"."""
    if not (requests["cpu"] or requests["memory"]):
        return "no CPU or memory"
    cpu = human_cpu(requests["cpu"]) if requests["cpu"] else "no"
    return f"{cpu} CPU and {human_bytes(requests['memory']) if requests['memory'] else 'no memory'}"


def qualify_requests(beginning: InputSummary) -> str:
    """Return "at least " if the input may hide further pods, and otherwise an empty string."""
    return "at least " if any(gap.may_hide_pods for gap in beginning.gaps) else ""


def describe_total(total: RequestTotal, beginning: InputSummary) -> str:
    """Say what the pods of *total* request, as in "3 pods request at least 1.5 CPU and 2Gi"."""
    pods = f"{counted(total.pods, 'pod')} {plural(total.pods, 'requests', 'request')}"
    qualifier = qualify_requests(beginning) if total.requests["cpu"] or total.requests["memory"] else ""
    return f"{pods} {qualifier}{describe_requests(total.requests)}"
