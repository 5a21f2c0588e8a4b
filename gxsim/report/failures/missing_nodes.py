"""Say that a snapshot has no Nodes, which leaves all downtimes unknown, and how to get them."""

from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.k8s.snapshot_header import FORBIDDEN
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import export_hint
from gxsim.report.common.gaps import build_need, with_needs


def describe_missing_nodes(beginning: InputSummary | None) -> str:
    """Return the sentence that opens a headline."""
    if _is_forbidden(beginning):
        return "You may not list Nodes, so downtimes are unknown."
    return "The snapshot has no Nodes, so downtimes are unknown."


def with_missing_nodes(answer: Answer) -> Answer:
    """Add a block on how to get the Nodes. The built-in role ``view`` covers none, so most developers must ask."""
    beginning = answer.beginning
    if beginning is None or _is_forbidden(beginning):
        need = "Ask for a ClusterRole that may list nodes; the role view does not cover them."
    else:
        need = export_hint(beginning, ["Node"])
    why = "Without the Nodes, gxsim cannot tell where pods are rescheduled, or how soon."
    return with_needs(answer, [build_need("All workloads: downtimes are unknown", why, need)])


def _is_forbidden(beginning: InputSummary | None) -> bool:
    return beginning is not None and beginning.not_listed.get("Node") == FORBIDDEN
