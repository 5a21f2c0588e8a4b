"""What ``headroom`` shows."""

from gxsim.model.notes import ABOUT_USAGE
from gxsim.plan.headroom import Headroom
from gxsim.report.answer import Answer
from gxsim.report.capacity import headroom_closing, headroom_details, headroom_grids
from gxsim.report.document import tables_document
from gxsim.report.headroom_sentences import headroom_lines, headroom_sentences, purchase_lines


def headroom_answer(answer: Headroom, namespace: str = "", *, by_domain: bool = False, buys: bool = False) -> Answer:
    """The domains stand among the main tables where the user asks *by_domain*, further nodes where he *buys* one."""
    purchase = purchase_lines(answer)
    return Answer(
        sentences=[*headroom_sentences(answer, namespace), *purchase * buys],
        lines=[*headroom_lines(answer, namespace), *purchase * (not buys)],
        grids=lambda: headroom_grids(answer, by_domain=by_domain, buys=buys),
        details=lambda: headroom_details(answer, by_domain=by_domain, buys=buys),
        document=lambda: tables_document("HeadroomResult", answer.tables.values(), increment=answer.name),
        beginning=answer.beginning,
        about=(ABOUT_USAGE,),
        closing=headroom_closing(answer),
        of_all_namespaces="nodes, their loss and the peak",
    )
