"""Turn an Answer into files: a page, the JSON document, and a CSV file per table."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from gxsim.model.base.table import Table
from gxsim.report.charts.shapes import Picture
from gxsim.report.charts.svg_picture import svg_file
from gxsim.report.common import document
from gxsim.report.common.answer import Answer
from gxsim.report.common.caveats import detail_grids, ranked_caveats
from gxsim.report.page.files import DOCUMENT, PAGE, table_files
from gxsim.report.text.grid import drop_constant_columns
from gxsim.report.text.templating import render_page


def answer_texts(
    answer: Answer,
    tables: Mapping[str, Table],
    *,
    name: str,
    question: str,
    pictures: Mapping[str, Picture] | None = None,
) -> dict[str, str]:
    """Return the contents of the files by name. *name* is the input, and *pictures* are keyed by title."""
    images = {title: svg_file(picture, title) for title, picture in (pictures or {}).items()}
    page = render_page("answer.html.j2", name=name, question=question, pictures=images, **page_context(answer))
    return {PAGE: page, DOCUMENT: document.format_json(answer.document()) + "\n"} | table_files(tables)


def page_context(answer: Answer) -> dict[str, Any]:
    """Return the template variables for *answer*, without the folder names of this machine."""
    if answer.beginning is not None:
        answer = replace(answer, beginning=answer.beginning.with_portable_paths())
    return {
        "answer": answer,
        "caveats": ranked_caveats(answer),
        "details": [*map(drop_constant_columns, detail_grids(answer))],
    }
