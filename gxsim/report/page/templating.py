"""Render the Jinja templates of the pages. Text is escaped unless it comes from ``gxsim.report.html``."""

import json
import re
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from typing import Any, NamedTuple

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup, escape

from gxsim.report import html
from gxsim.report.charts.palette import PALETTE
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import detail_grids, ranked_caveats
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
    if answer.beginning is not None:
        answer = replace(answer, beginning=answer.beginning.with_portable_paths())
    return {
        "answer": answer,
        "caveats": ranked_caveats(answer),
        "details": [*map(drop_constant_columns, detail_grids(answer))],
    }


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
        risks=_trusted(partial(html.risks_html, with_trials=True)),
        table=_trusted(html.page_table_html),
        fixes=_trusted(html.fixes_html),
        code=_trusted(html.code),
        json=lambda value: json.dumps(value, separators=(",", ":")),
        backticks=_format_backticks,
    )
    return environment


def _trusted(fragment: Callable[..., str]) -> Callable[..., Markup]:
    """Wrap a function that escapes its own text, so that Jinja does not escape it again."""
    return lambda *arguments: Markup(fragment(*arguments))


def _format_backticks(text: str) -> Markup:
    return Markup(re.sub(r"`([^`]+)`", r"<code>\1</code>", str(escape(text))))
