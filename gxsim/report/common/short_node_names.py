"""Show the nodes in a report without their DNS domain. Its fixes have these short names already."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.short_node_names import apply_short_names, find_short_names
from gxsim.kube.state import ClusterState
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.risk import Risk
from gxsim.report.text.grid import Grid

Shorten = Callable[[str], str]


def name_node(state: ClusterState, name: str) -> str:
    """Return the short name of a node of *state*, for a text that is measured or combined before it is shown."""
    return find_short_names(state).get(name, name)


def shorten_nodes(sentence: str, state: ClusterState) -> str:
    """Shorten the nodes of *state* in *sentence*."""
    return apply_short_names(sentence, find_short_names(state))


def with_short_node_names(answer: Answer, state: ClusterState) -> Answer:
    """Shorten the nodes of *state* on the default screen of *answer*. Its detail tables keep full names."""
    shorten = partial(apply_short_names, short_names=find_short_names(state))
    return replace(
        answer,
        headline=shorten(answer.headline),
        bound=shorten(answer.bound),
        risks=[_shorten_risk(risk, shorten) for risk in answer.risks],
        blocks=[_shorten_block(block, shorten) for block in answer.blocks],
        table=answer.table and _shorten_grid(answer.table, shorten),
        second_table=answer.second_table and _shorten_grid(answer.second_table, shorten),
        foot=answer.foot.map(shorten),
    )


def _shorten_block(block: Block, shorten: Shorten) -> Block:
    return replace(block, title=shorten(block.title), why=shorten(block.why), breaks=shorten(block.breaks))


def _shorten_risk(risk: Risk, shorten: Shorten) -> Risk:
    return replace(
        risk,
        name=shorten(risk.name),
        harm=shorten(risk.harm),
        trigger=shorten(risk.trigger),
        why=shorten(risk.why),
        parts=tuple(_shorten_risk(part, shorten) for part in risk.parts),
    )


def _shorten_grid(grid: Grid, shorten: Shorten) -> Grid:
    rows = {cells: tuple(cell._replace(text=shorten(cell.text)) for cell in cells) for cells in grid.rows}
    notes = {}
    for cells, below in grid.notes.items():
        notes[rows[cells]] = tuple(note._replace(text=shorten(note.text)) for note in below)
    return replace(grid, rows=tuple(rows[cells] for cells in grid.rows), notes=notes)
