"""Say how to carry out the moves of ``optimise``. No change option makes them, so they are actions to do."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.util.units import listed

MOVES = "moves"  # the subject of the advice
MAX_NODES = 8


def advise_on_moves(emptied: Sequence[str], *, are_steered: bool) -> Iterator[Fix]:
    """Yield the instructions for moves that leave the *emptied* nodes permanently."""
    sentences = [f"Cordon {listed(emptied, MAX_NODES)}."] if emptied else []
    sentences.append("Evict the pods in this order, each once the previous one is replaced and gone.")
    if are_steered:
        sentences.append("During each move, cordon all nodes except its target.")
    yield Fix(Label.TO_DO, " ".join(sentences), (MOVES,))
