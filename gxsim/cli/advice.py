"""The options of advice, and the words of the command that it tells the user to repeat."""

from collections.abc import Mapping, Sequence
from typing import Annotated

import typer

Changes = Annotated[
    list[str] | None,
    typer.Option(
        "--with",
        metavar="CHANGE=WORKLOAD",
        help="Make a change first, such as spread=shop/cart: replica, standby, spread, zone-spread, any-node, budget "
        "or toleration; or taint=WORKLOAD:KEY, volume=POD:NODE, uncordon=NODE, node=NODE, servers=3, "
        " zone-servers=3, up=NODE. Repeatable.",
    ),
]
Advise = Annotated[
    bool | None,
    typer.Option(
        "--advise/--no-advise",
        help="Try changes for all outages, or for none; absent: for as many as take a few seconds.",
        show_default=False,
    ),
]


def command_words(words: Sequence[str], options: Mapping[str, Sequence[object] | None]) -> tuple[str, ...]:
    """``gxsim``, *words*, and each of *options* once for each value that it was given."""
    given = [
        (name, str(value)) for name, values in options.items() for value in values or () if value not in ("", None)
    ]
    return ("gxsim", *filter(None, words), *(word for pair in given for word in pair))
