"""An audit as files: a page, the document, and a CSV file for each table."""

from pathlib import Path

from gxsim.report import document
from gxsim.report.commands.audit import audit_answer
from gxsim.report.files import DOCUMENT, PAGE, table_files, write_texts
from gxsim.report.footer import footer, input_lines
from gxsim.report.palette import PALETTE
from gxsim.report.printable import printable
from gxsim.report.templating import page_template
from gxsim.statements.audit import Audit
from gxsim.statements.tables import CLAIMS
from gxsim.version import VERSION


def write_audit(audit: Audit, folder: Path) -> list[Path]:
    """Write *audit* into *folder* as ``write`` does a run, and return the files; raises ScenarioError."""
    answer, beginning = audit_answer(audit), audit.beginning.in_documents()
    page = page_template("audit.html.j2").render(
        name=audit.name,
        sentences=answer.sentences,
        grids=[*answer.grids(), *answer.details()],
        command=CLAIMS["command"].title,
        closing=[*input_lines(beginning, full=True), *footer(beginning, full=True, missing=False)],
        palette=PALETTE,
        version=VERSION,
    )
    texts = {PAGE: printable(page), DOCUMENT: document.lines(answer.document()) + "\n"}
    return write_texts(texts | table_files(audit.tables), folder, audit.case)
