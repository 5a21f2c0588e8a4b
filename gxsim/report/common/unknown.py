"""Cells and notes for values that the input does not give: usage, disk sizes, consensus groups and volumes."""

from collections.abc import Iterable

from gxsim.kube.state import ClusterState
from gxsim.kube.state.usage import UsageCoverage
from gxsim.model.base.model_options import ADD_GROUP
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.k8s.metrics import TAKE_USAGE
from gxsim.report.text.formatting import listed, percent
from gxsim.report.text.grid import Cell
from gxsim.util.sentences import Sentence
from gxsim.util.units import counted, human_bytes

UNKNOWN_CELL = Cell(UNKNOWN, "quiet")
NO_VALUE = Cell("–", "quiet")
LACKS_VOLUMES = "the input lacks PVCs or PVs"
AT_LEAST = "≥ "
MAX_GROUPS = 6  # named in one sentence


def usage_note(coverage: UsageCoverage, others: str) -> str:
    """Say for how many pods usage is known. Return "" if it is known for all.

    *others* completes the clause "the others …", as "count as idle" does.
    """
    if coverage.is_unknown:
        return f"Usage is unknown: {TAKE_USAGE}."
    if coverage.is_partial:
        return f"Usage is known for {coverage.known} of {counted(coverage.pods, 'pod')}; the others {others}."
    return ""


def percent_cell(share_percent: float | None) -> Cell:
    """Format a percentage, unless it is unknown."""
    return NO_VALUE if share_percent is None else Cell(percent(share_percent))


def disk_cell(size_bytes: int | None) -> Cell:
    """Format a disk size, with a warning if it is negative."""
    if size_bytes is None:
        return UNKNOWN_CELL
    return Cell(human_bytes(size_bytes), "warn" if size_bytes < 0 else "")


def groups_note(groups: Iterable[str]) -> str:
    """Say which consensus *groups* were checked, and how to add others."""
    names = list(dict.fromkeys(groups))
    checked = f"Quorum is checked for {listed(names, MAX_GROUPS)}" if names else "No consensus group is known"
    return Sentence(f"{checked}. To add a group: ", ADD_GROUP)


def lacks_volumes(state: ClusterState) -> bool:
    """Return True if pods mount PVCs, but the snapshot lacks the PVCs or PVs that show where their data is."""
    lacking = state.cluster.missing_kinds("PersistentVolumeClaim", "PersistentVolume")
    return bool(lacking) and any(template.claims for template in state.templates)


def why_data_is_unknown(state: ClusterState, claims: int) -> str:
    """Say why the input cannot show whether data is lost; empty if it can.

    *claims* counts the PVCs on the failed nodes whose PV is missing.
    """
    if not claims:
        return LACKS_VOLUMES if lacks_volumes(state) else ""
    return f"the input lacks the PVs of {counted(claims, 'PVC')}"
