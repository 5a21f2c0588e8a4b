"""Turn an Answer into files: a page, the JSON document, and a CSV file per table."""

from collections.abc import Mapping
from typing import Any

from gxsim.model.base.table import AnyTable
from gxsim.report.common import document
from gxsim.report.common.answer import Answer
from gxsim.report.page.files import table_files
from gxsim.report.page.templating import page_context, render_page
from gxsim.util.output_record import DOCUMENT, PAGE


def answer_texts(
    answer: Answer,
    tables: Mapping[str, AnyTable],
    *,
    name: str,
    question: str,
    pictures: Mapping[str, str] | None = None,
    template: str = "answer.html.j2",
    **context: Any,
) -> dict[str, str]:
    """Return the contents of the HTML page, the JSON result and the table files, by file name.

    *name* names the input and *question* is what the page answers. *pictures* are SVG elements by title.
    Another *template* may need more *context*.
    """
    page = render_page(
        template, name=name, question=question, pictures=pictures or {}, **page_context(answer), **context
    )
    return {PAGE: page, DOCUMENT: document.format_json(answer.json_document()) + "\n"} | table_files(tables)
