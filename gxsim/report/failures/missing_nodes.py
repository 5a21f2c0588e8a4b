"""Say that a snapshot has no Nodes, which leaves all downtimes unknown, and how to get them."""

from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.k8s.snapshot_header import FORBIDDEN
from gxsim.report.common.caveats import export_hint, with_purpose


def describe_missing_nodes(beginning: InputSummary | None) -> str:
    """Return the sentence that opens a headline."""
    if _is_forbidden(beginning):
        return "You may not list Nodes, so downtimes are unknown."
    return "The snapshot has no Nodes, so downtimes are unknown."


def explain_how_to_add_nodes(beginning: InputSummary | None) -> str:
    """Return the fix. The built-in role ``view`` covers no Nodes, so most developers must ask for them."""
    if beginning is None or _is_forbidden(beginning):
        return "To get downtimes, ask for a ClusterRole that may list nodes; the role view does not cover them."
    return with_purpose("To get downtimes", export_hint(beginning, ["Node"]))


def _is_forbidden(beginning: InputSummary | None) -> bool:
    return beginning is not None and beginning.not_listed.get("Node") == FORBIDDEN
