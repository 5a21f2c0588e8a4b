"""Shorten node names for the screen. ``find_nodes`` accepts them back.

A short name leaves out the DNS domain: ``ip-10-0-1-7`` for ``ip-10-0-1-7.ec2.internal``. Other parts of a name are not
accepted, because a mistyped ``worker-1`` must not act on ``gpu-worker-1`` or ``worker-12``.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable

COPY_SUFFIX = re.compile(r"-twin(-\d+)?$")  # follows the whole name of the node that gxsim has copied


def shorten_node_names(all_node_names: Iterable[str], reserved: Collection[str] = ()) -> dict[str, str]:
    """Map each node of a cluster to the shortest name that `find_nodes` accepts for it.

    A command that also takes workloads prefers one whose name is exact, so pass their names as *reserved*.
    """
    spellings = {name: _list_spellings(name) for name in all_node_names}
    uses = Counter(spelling for of_node in spellings.values() for spelling in of_node)
    short_names = {}
    for name, of_node in spellings.items():
        unique = (spelling for spelling in of_node if uses[spelling] == 1 and spelling not in reserved)
        short_names[name] = next(unique, name)
    return short_names


def is_short_node_name(text: str, node_name: str) -> bool:
    """Return True if *text* is *node_name* without all or some of its domain."""
    return node_name.startswith(f"{text}.") and text in _list_spellings(node_name)


def needs_node_noun(name: str) -> bool:
    """Return False for a name such as ``node-3``, which says itself that it is a node."""
    return not name.startswith("node")


def with_node_noun(name: str) -> str:
    """Return "node worker-1" or "node-3", for running text."""
    return f"node {name}" if needs_node_noun(name) else name


def _list_spellings(name: str) -> list[str]:
    """List the ways to write the node *name*, shortest first.

    An IP address has only one. So has a copy of a node, which would otherwise pass for its original.
    """
    labels = name.split(".")
    if labels[0].isdecimal() or COPY_SUFFIX.search(name):
        return [name]
    return [".".join(labels[:length]) for length in range(1, len(labels) + 1)]
