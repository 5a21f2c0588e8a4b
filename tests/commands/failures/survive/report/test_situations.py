"""What the screen, the page and the plot of ``survive`` show in each situation."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from gxsim.commands.failures.survive.report import downtime_plot
from gxsim.commands.failures.survive.report.cluster_map import map_context
from gxsim.commands.failures.survive.report.page import application_rows
from gxsim.commands.failures.survive.report.screen import survive_answer
from gxsim.commands.failures.survive.report.user_outages import list_harm_bars
from gxsim.commands.failures.survive.written_plan import _propose
from gxsim.report.common.answer import Detail, Essential
from tests.support.answers import assert_transcript, next_words
from tests.support.cases.survivals import SITUATIONS, get_situation

PLAN = ["survive", "--out", "plan"]


def join_cells(cells):
    return " | ".join(f"{cell.text} <{cell.tone}>" if cell.tone else cell.text for cell in cells)


def describe_grid(grid):
    if grid and grid.rows:
        yield f"{grid.title}: {' | '.join(column.title for column in grid.columns)} ({grid.minor_rows} minor)"
        for cells in grid.rows:
            yield f"  {join_cells(cells)}"
            yield from (f"    {note.text}" for note in grid.notes.get(cells, ()))


def describe_screen(result):
    answer = survive_answer(result)
    yield f"{answer.verdict}: {answer.headline}"
    yield from (f"risk: {risk.title}; {risk.why} {' '.join(risk.owners)}" for risk in answer.risks)
    yield from describe_grid(answer.table)
    for label, sentences in answer.foot.by_label.items():
        for sentence in sentences:
            yield f"{label}{ {Detail: ' (detail)', Essential: ' (essential)'}.get(type(sentence), '') }: {sentence}"
    for grid in answer.details():
        if grid and grid.title not in ("State after each failure", "Coverage"):
            yield from describe_grid(grid)


def describe_page(result):
    context = map_context(result)
    yield f"legend: {', '.join(f'{count} {level.css_class}' for level, count in context['legend'])}"
    for zone in context["zones"]:
        for item in filter(None, [zone.failure, *zone.nodes]):
            if item.command or item.badge:
                yield f"{zone.title}, {item.id}: {item.level.css_class} [{item.badge}] {item.summary}; {item.command}"
                yield f"  {' '.join(item.facts)}"
                yield from (f"  {join_cells(cells)}" for cells in (item.table.rows if item.table else ()))
    for row in application_rows(result, None):
        if row.cause or row.findings:
            flags = [name for name in ("is_minor", "loses_data") if getattr(row, name)]
            yield f"{row.application.name}: {join_cells(row.outcomes)}; {row.cause} {' '.join(flags)}"
            yield from (f"  {' | '.join(finding)}" for finding in row.findings)
    yield from (f"bar: {bar}" for bar in list_harm_bars(result))


def describe_plot(result):
    ax, canvas = MagicMock(), SimpleNamespace(max_rows=10, grows=True, is_single_panel=False, notes=[])
    canvas.add_panels, canvas.count_letters, canvas.shorten = lambda _: [ax], lambda *_: 200, lambda labels, _: labels
    downtime_plot.draw_downtimes(result.assessment, canvas)
    yield from (f"plot: {note}" for note in canvas.notes)
    if ax.set_yticks.called:
        yield f"plot: {ax.set_yticks.call_args.args[1]} by {ax.set_xticks.call_args.args[1]}"
        yield f"  cells {[call.args for call in ax.text.call_args_list]}"
        yield f"  keys {[call.args[0].get_label() for call in ax.add_collection.call_args_list]}"
        yield f"  causes {[call.args[0] for call in ax.annotate.call_args_list]}"
        yield f"  borders {[call.args[0] for call in ax.axvline.call_args_list]}"


def describe_exceptions(result):
    for entry in _propose([result], SimpleNamespace(decisions=())):
        yield f"accept: {entry.object} {entry.rule} {entry.failure} {entry.max_downtime_s} {list(entry.takes_down)}"


@pytest.mark.parametrize("situation", SITUATIONS)
def test_transcript(request, monkeypatch, situation):
    monkeypatch.setattr(downtime_plot, "get_colour", lambda _: "black")
    result = get_situation(situation)
    lines = [*describe_screen(result), *describe_page(result), *describe_plot(result), *describe_exceptions(result)]
    assert_transcript(request, f"survive/{situation}", "".join(f"{line.rstrip()}\n" for line in lines))


@pytest.mark.parametrize(
    ("situation", "without_plan", "with_plan"),
    [
        ("safe", [], []),
        ("outages", ["lose", "b"], ["lose", "b"]),
        ("pause", ["lose", "c"], ["lose", "c"]),
        ("missing-pods", ["lose", "a"], ["lose", "a"]),
        ("zone", ["lose", "zone/x"], ["lose", "zone/x"]),
        ("race", ["lose", "b"], ["lose", "b"]),
        ("one-node", ["lose", "a"], ["lose", "a"]),
        ("down-now-and-outage", ["check"], ["check"]),
        ("met", [], []),
        ("accepted", [], []),
        ("missed", ["lose", "b"], PLAN),
        ("missed-in-a-zone", ["lose", "zone/x"], PLAN),
        ("undecided", ["lose", "a"], ["lose", "a"]),
        ("luck", [], PLAN),
    ],
)
def test_the_next_step(situation, without_plan, with_plan):
    result = get_situation(situation)
    steps = [next_words(survive_answer(replace(result, planning=planning))) for planning in (None, object())]
    assert steps == [without_plan, with_plan]
