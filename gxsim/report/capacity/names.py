"""Fit the names of pods, workloads and nodes into one line."""

from collections.abc import Iterable, Sequence

from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.text.name_lists import current_name_lists, join_first_names
from gxsim.report.text.short_names import list_whole_names

MAX_HEADLINE_LENGTH = 88
MAX_TWO_LINES = 172  # of a headline, with some slack for wrapping


def shared_namespace(keys: Iterable[str]) -> str:
    """Return the namespace that all namespaced *keys* are in, or an empty string if they differ."""
    namespaces = set(filter(None, map(namespace_in, keys)))
    return namespaces.pop() if len(namespaces) == 1 else ""


def title_with_namespace(title: str, namespace: str) -> str:
    """Return a column title such as ``Workload (shop)``."""
    return f"{title} ({namespace})" if namespace else title


def join_names(names: Sequence[str], max_length: int, namespace: str = "") -> str:
    """List as many distinct *names* as fit, without *namespace*: ``postgres, redis and 4 more``.

    If not even the first fits, it is shown without its own namespace.
    """
    names = [name.removeprefix(f"{namespace}/") for name in dict.fromkeys(names)]
    text = list_whole_names(names, max_length)
    if names and len(text) > max_length and " " not in names[0] and not current_name_lists().min_names:
        return join_first_names([name_in(names[0]), *names[1:]], 1)
    return text


def join_nodes(names: Sequence[str], max_length: int) -> str:
    """List node *names* like ``join_names``, without their DNS domain if they are too long with it."""
    names = list(dict.fromkeys(names))
    if len(", ".join(names)) > max_length:
        names = list(shorten_node_names(names).values())
    return list_whole_names(names, max_length, are_nodes=True)


def first_that_fits(*sentences: str, max_length: int = MAX_HEADLINE_LENGTH) -> str:
    """Return the first of *sentences* that fits one line, or else the last.

    A reader who has asked for more names gets the first, which says the most.
    """
    if current_name_lists().min_names:
        return sentences[0]
    return next((sentence for sentence in sentences if len(sentence) <= max_length), sentences[-1])
