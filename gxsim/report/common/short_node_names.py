"""Show nodes without their DNS domain, such as ``ip-10-0-13-73``. Every command accepts these names.

Only a ``NamedNode`` is shortened. Commands and options keep full names, which kubectl and manifests need.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.fix_table import Fix
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.risk import Risk
from gxsim.report.common.spelling import map_foot
from gxsim.report.text.grid import Grid
from gxsim.util.sentences import NamedNode, Part, Sentence, map_parts

Shorten = Callable[[str], str]


def name_node(state: ClusterState, name: str) -> str:
    """Return the short name of a node of *state*, for a text that is measured or combined before it is shown."""
    return find_short_names(state).get(name, name)


def shorten_nodes(sentence: str, state: ClusterState) -> str:
    """Shorten the nodes of *state* in *sentence*."""
    return _build_shortener(state)(sentence)


def with_short_node_names(answer: Answer, state: ClusterState) -> Answer:
    """Shorten the nodes of *state* on the default screen of *answer*. Its detail tables keep full names."""
    shorten = _build_shortener(state)
    return replace(
        answer,
        headline=shorten(answer.headline),
        bound=shorten(answer.bound),
        risks=[_shorten_risk(risk, shorten) for risk in answer.risks],
        blocks=[_shorten_block(block, shorten) for block in answer.blocks],
        table=answer.table and _shorten_grid(answer.table, shorten),
        second_table=answer.second_table and _shorten_grid(answer.second_table, shorten),
        foot=map_foot(answer.foot, shorten),
    )


def with_short_risks(risks: Sequence[Risk], state: ClusterState) -> list[Risk]:
    """Shorten the nodes of *state* in *risks*."""
    shorten = _build_shortener(state)
    return [_shorten_risk(risk, shorten) for risk in risks]


def find_short_names(state: ClusterState) -> dict[str, str]:
    """Map each node of *state* to its short name."""
    workloads = {owner.workload.name for owner in state.owners}
    return shorten_node_names((node.name for node in state.nodes), reserved=workloads)


def apply_short_names(text: str, short_names: Mapping[str, str]) -> str:
    """Replace each node in *text* by its entry in *short_names*."""

    def shorten(part: Part) -> Part:
        return NamedNode(short_names.get(part.name, part.name)) if isinstance(part, NamedNode) else part

    return map_parts(text, shorten) if isinstance(text, Sentence) else text


def _build_shortener(state: ClusterState) -> Shorten:
    return partial(apply_short_names, short_names=find_short_names(state))


def _shorten_block(block: Block, shorten: Shorten) -> Block:
    fixes = _shorten_fixes(block.fixes, shorten)
    return replace(block, title=shorten(block.title), why=shorten(block.why), breaks=shorten(block.breaks), fixes=fixes)


def _shorten_fixes(fixes: Sequence[Fix], shorten: Shorten) -> tuple[Fix, ...]:
    return tuple(replace(fix, text=shorten(fix.text)) for fix in fixes)


def _shorten_risk(risk: Risk, shorten: Shorten) -> Risk:
    return replace(
        risk,
        name=shorten(risk.name),
        harm=shorten(risk.harm),
        trigger=shorten(risk.trigger),
        why=shorten(risk.why),
        fixes=_shorten_fixes(risk.fixes, shorten),
        parts=tuple(_shorten_risk(part, shorten) for part in risk.parts),
    )


def _shorten_grid(grid: Grid, shorten: Shorten) -> Grid:
    rows = {cells: tuple(cell._replace(text=shorten(cell.text)) for cell in cells) for cells in grid.rows}
    notes = {}
    for cells, below in grid.notes.items():
        notes[rows[cells]] = tuple(note._replace(text=shorten(note.text)) for note in below)
    return replace(grid, rows=tuple(rows[cells] for cells in grid.rows), notes=notes)
