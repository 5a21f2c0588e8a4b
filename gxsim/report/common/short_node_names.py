"""Show nodes without their DNS domain, such as ``ip-10-0-13-73``. Every command accepts these names."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.common.answer import Answer, FixLine, Standalone
from gxsim.report.common.risk import Risk
from gxsim.report.text.grid import Grid
from gxsim.util.sentences import NodeName, Part, map_parts

DOMAIN_NAME = re.compile(r"[\w-]+(?:\.[\w-]+)+")


def with_short_node_names(answer: Answer, state: ClusterState) -> Answer:
    """Shorten the nodes of *state* on the default screen of *answer*.

    What is pasted into kubectl or a manifest keeps its full name. So do the detail tables and the JSON document.
    """
    short_names = _find_short_names(state)
    if not short_names:
        return answer
    shorten = partial(_shorten_text, short_names)
    return replace(
        answer,
        headline=shorten(answer.headline),
        bound=shorten(answer.bound),
        risks=[_shorten_risk(risk, short_names) for risk in answer.risks],
        blocks=[
            replace(block, title=shorten(block.title), why=shorten(block.why), breaks=shorten(block.breaks))
            for block in answer.blocks
        ],
        foot=replace(
            answer.foot,
            checked=[*map(shorten, answer.foot.checked)],
            assumed=[*map(shorten, answer.foot.assumed)],
            not_checked=[*map(shorten, answer.foot.not_checked)],
        ),
        table=answer.table and _shorten_grid(answer.table, shorten),
        second_table=answer.second_table and _shorten_grid(answer.second_table, shorten),
        facts=[fact if isinstance(fact, Standalone) else shorten(fact) for fact in answer.facts],
        fixes=[_shorten_fix(fix, short_names) for fix in answer.fixes],
        next_command=[*map(shorten, answer.next_command)],
        caveats=[*map(shorten, answer.caveats)],
    )


def with_short_risks(risks: Sequence[Risk], state: ClusterState) -> list[Risk]:
    """Shorten the nodes of *state* in *risks*."""
    short_names = _find_short_names(state)
    return [_shorten_risk(risk, short_names) for risk in risks]


def shorten_nodes(sentence: str, state: ClusterState) -> str:
    """Shorten the nodes of *state* in *sentence*."""
    return _shorten_text(_find_short_names(state), sentence)


def _find_short_names(state: ClusterState) -> dict[str, str]:
    workloads = {owner.workload.name for owner in state.owners}
    short_names = shorten_node_names((node.name for node in state.nodes), reserved=workloads)
    return {name: short for name, short in short_names.items() if short != name}


def _shorten_text(short_names: Mapping[str, str], text: str) -> str:
    """Replace the *short_names* in *text*, which stays Essential or Detail if it is."""

    def shorten(part: Part) -> Part:
        if isinstance(part, NodeName):
            return NodeName(short_names.get(part.name, part.name))
        return DOMAIN_NAME.sub(lambda name: short_names.get(name[0], name[0]), part) if isinstance(part, str) else part

    return map_parts(text, shorten)


def _shorten_fix(fix: FixLine, short_names: Mapping[str, str]) -> FixLine:
    examples = {name: short_names[name] for name in fix.nodes if name in short_names}
    return replace(fix, text=_shorten_text(examples, fix.text))


def _shorten_risk(risk: Risk, short_names: Mapping[str, str]) -> Risk:
    shorten = partial(_shorten_text, short_names)
    steps = risk.proposal.steps if risk.proposal else ()
    examples = {step.like: short_names[step.like] for step in steps if step.like in short_names}
    return replace(
        risk,
        name=shorten(risk.name),
        harm=shorten(risk.harm),
        trigger=shorten(risk.trigger),
        why=shorten(risk.why),
        fix=_shorten_text(examples, risk.fix),
        parts=tuple(_shorten_risk(part, short_names) for part in risk.parts),
    )


def _shorten_grid(grid: Grid, shorten: Callable[[str], str]) -> Grid:
    rows = {cells: tuple(cell._replace(text=shorten(cell.text)) for cell in cells) for cells in grid.rows}
    notes = {}
    for cells, below in grid.notes.items():
        notes[rows[cells]] = tuple(note._replace(text=shorten(note.text)) for note in below)
    return replace(grid, rows=tuple(rows[cells] for cells in grid.rows), notes=notes)
