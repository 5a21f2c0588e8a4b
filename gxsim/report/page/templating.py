"""Render the Jinja templates of the pages. Text is escaped unless it comes from ``gxsim.report.html``."""

import json
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from typing import Any, NamedTuple

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from gxsim.loader.files.file_names import portable_text
from gxsim.report import html
from gxsim.report.charts.palette import PALETTE
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import detail_grids
from gxsim.report.common.risk import Risk
from gxsim.report.text.grid import Tone, drop_constant_columns
from gxsim.report.text.printable import printable
from gxsim.version import VERSION


class Tile(NamedTuple):
    """A metric with a short note on what it counts."""

    title: str
    value: str
    note: str
    tone: Tone = ""


def render_page(template: str, **context: Any) -> str:
    """Return the page that the file *template* in ``report/templates`` gives for *context*."""
    return printable(_environment().get_template(template).render(**context))


def page_context(answer: Answer) -> dict[str, Any]:
    """Return the template variables for *answer*, without the folder names of this machine."""
    answer = with_portable_paths(answer)
    return {"answer": answer, "details": [*map(drop_constant_columns, detail_grids(answer))]}


def with_portable_paths(answer: Answer) -> Answer:
    """Return *answer* with its files named as in stored results, whatever the working directory."""
    if answer.beginning is None:
        return answer
    risks = [_with_portable_place(risk, answer.beginning.file_names) for risk in answer.risks]
    return replace(answer, beginning=answer.beginning.with_portable_paths(), risks=risks)


def _with_portable_place(risk: Risk, file_names: Mapping[str, str]) -> Risk:
    parts = tuple(_with_portable_place(part, file_names) for part in risk.parts)
    return replace(risk, place=portable_text(risk.place, file_names, file_names), parts=parts)


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=PackageLoader("gxsim.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals.update(palette=PALETTE, version=VERSION)
    environment.filters.update(
        verdict=_trusted(html.verdict_html),
        changes=_trusted(html.changes_html),
        findings=_trusted(html.findings_html),
        block=_trusted(html.block_html),
        foot=_trusted(html.foot_html),
        table=_trusted(html.page_table_html),
        fix=_trusted(html.fix_html),
        code=_trusted(html.code),
        json=lambda value: json.dumps(value, separators=(",", ":")),
    )
    return environment


def _trusted(fragment: Callable[..., str]) -> Callable[..., Markup]:
    """Wrap a function that escapes its own text, so that Jinja does not escape it again."""
    return lambda *arguments: Markup(fragment(*arguments))
