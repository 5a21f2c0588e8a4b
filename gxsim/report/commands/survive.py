"""What ``survive`` shows of one cluster."""

from gxsim.model.notes import ABOUT_OUTAGES, ABOUT_SERVERS
from gxsim.plan.survive import Survival
from gxsim.report import survive as report
from gxsim.report.answer import Answer
from gxsim.report.document import tables_document


def survive_answer(answer: Survival) -> Answer:
    """What is unsafe to lose, the worst first."""
    fields = {"warnings": answer.warnings, "groups": answer.groups, "safe": answer.is_safe}
    fields |= {"down_before": tuple(answer.down_before), "anyway": answer.anyway}
    return Answer(
        sentences=report.survival_sentences(answer),
        lines=report.survival_lines(answer),
        grids=lambda: report.damage_grids(answer),
        details=lambda: report.survival_grids(answer),
        closing=report.survival_closing(answer),
        document=lambda: tables_document("SurviveResult", answer.tables.values(), **fields),
        main_table=answer.matrix.name,
        beginning=answer.beginning,
        about=(*ABOUT_OUTAGES, ABOUT_SERVERS),
        of_all_namespaces="the control plane and the figures of nodes",
    )
