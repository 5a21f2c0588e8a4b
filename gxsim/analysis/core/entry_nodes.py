"""The nodes at which users come in, in answers that take nodes away without following requests."""

from collections.abc import Collection

from gxsim.model.base.notes import NOT_MODELLED, Note
from gxsim.model.spec.model import Model
from gxsim.util.units import listed


def entry_nodes(model: Model) -> set[str]:
    """The nodes whose address DNS gives to users, and those that alone run a proxy."""
    alone = {edge.nodes[0] for edge in model.edges if len(edge.nodes) == 1}
    return alone | {population.edge for population in model.populations if population.edge}


def notes_on_entries(model: Model, away: Collection[str]) -> list[Note]:
    """That the answer does not count what users lose while the nodes *away* are."""
    if not (names := sorted(entry_nodes(model).intersection(away))):
        return []
    reason = f"their requests fail while it is down; see gxsim lose {names[0]}"
    return [
        Note(category=NOT_MODELLED, subject=f"users whose entry point is {listed(names, 3)}", reason=reason, first=True)
    ]
