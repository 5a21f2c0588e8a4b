"""Word the table ``recovery_actions`` of a result."""

from collections.abc import Mapping

from gxsim.analysis.failures.outage.outages import QUORUM
from gxsim.analysis.fixes.advice.advice_tables import ADVICE
from gxsim.analysis.fixes.remediation.recovery_actions import RECOVERY_ACTIONS, RecoveryActionRow
from gxsim.model.base.table import AnyTable
from gxsim.report.common.costly_details import omit_detail
from gxsim.report.text.formatting import approximate_duration
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.simulation.reasons import brief_text
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence


def recovery_grids(tables: Mapping[str, AnyTable]) -> list[Grid]:
    """Tabulate every recovery action that was simulated."""
    if ADVICE.name not in tables:
        return []
    if tables[RECOVERY_ACTIONS.name].is_deferred and omit_detail("Recovery actions", RECOVERY_ACTIONS.name):
        return []
    groups = group_by(RECOVERY_ACTIONS.read(tables), _recovery_cells)
    return [
        Grid(
            name=RECOVERY_ACTIONS.name,
            title="Recovery actions",
            legend=Sentence(
                "Downtime counts from when the node is marked NotReady. ",
                Option("--table", RECOVERY_ACTIONS.name),
                " has the commands and their risks.",
            ),
            columns=(
                Heading("Down"),
                *(Heading(title, keep_if_constant=True) for title in ("Action", "Without", "With")),
                Heading("Obstacle", keep_if_constant=any(_why_useless(group[0]) for group in groups.values())),
            ),
            rows=tuple(row(", ".join(map(_subject, group)), *cells) for cells, group in groups.items()),
        ),
    ]


def _recovery_cells(action: RecoveryActionRow) -> tuple[str, ...]:
    downtimes_s = action.left_s, action.left_with_action_s + (action.restore_s or 0.0)
    return action.action, *map(approximate_duration, downtimes_s), _why_useless(action)


def _why_useless(action: RecoveryActionRow) -> str:
    return brief_text(action.risk.misfit) if action.risk.misfit else ""


def _subject(action: RecoveryActionRow) -> str:
    return f"{action.object} quorum" if action.kind == QUORUM else action.object
