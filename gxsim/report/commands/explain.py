"""What ``explain`` shows."""

from gxsim.model.notes import ABOUT_OUTAGES
from gxsim.plan.explain import Explained
from gxsim.plan.explain_failure import ExplainedFailure
from gxsim.report.answer import Answer
from gxsim.report.causes import cause_grids, verdict
from gxsim.report.document import tables_document
from gxsim.report.planned import explained_grid, explained_sentences


def explain_answer(explained: Explained | ExplainedFailure) -> Answer:
    """The scheduler's score or refusal for each node, or the chain of causes."""
    if isinstance(explained, ExplainedFailure):
        facts = {"object": explained.object, "state": explained.state, "firstCause": explained.first_cause}
        return Answer(
            sentences=[verdict(explained)],
            grids=lambda: cause_grids(explained),
            document=lambda: tables_document(
                "ExplainResult", explained.tables.values(), **facts, atSeconds=explained.at_s
            ),
            beginning=explained.beginning,
            about=ABOUT_OUTAGES,
            is_of_namespace=True,
        )
    choice = {"pod": explained.pod, "chosen": explained.chosen}
    return Answer(
        sentences=explained_sentences(explained),
        grids=lambda: [explained_grid(explained)],
        document=lambda: tables_document("ExplainResult", explained.tables.values(), **choice),
        is_of_namespace=True,
        beginning=explained.beginning,
    )
