"""Build the files of ``audit --out``: page, JSON and tables."""

from gxsim.commands.studies.audit.audit import Audit
from gxsim.commands.studies.audit.report.screen import audit_answer
from gxsim.report.page.answer_page import answer_texts
from gxsim.report.text.name_lists import use_name_lists


@use_name_lists(None)
def audit_files(audit: Audit) -> dict[str, str]:
    """Return the text of each file for *audit* by its name."""
    question = f"Does {audit.name} match its documentation?"
    return answer_texts(audit_answer(audit), audit.tables, name=audit.name, question=question)
