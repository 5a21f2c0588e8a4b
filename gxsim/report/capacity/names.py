"""Fit the names of pods, workloads and nodes into one line."""

from collections.abc import Iterable, Sequence

from gxsim.model.k8s.names import namespace_in
from gxsim.util.units import counted

MAX_HEADLINE_LENGTH = 88


def shared_namespace(keys: Iterable[str]) -> str:
    """Return the namespace that all namespaced *keys* are in, or an empty string if they differ."""
    namespaces = set(filter(None, map(namespace_in, keys)))
    return namespaces.pop() if len(namespaces) == 1 else ""


def title_with_namespace(title: str, namespace: str) -> str:
    """Return a column title such as ``Workload (shop)``."""
    return f"{title} ({namespace})" if namespace else title


def shorten(name: str, max_length: int) -> str:
    """Cut the middle out of a long *name*. Generated names differ at their end."""
    if len(name) <= max_length:
        return name
    tail = max_length // 3
    return f"{name[: max_length - tail - 1]}…{name[-tail:]}"


def join_names(names: Sequence[str], max_length: int, namespace: str = "") -> str:
    """List as many *names* as fit, without *namespace*: ``postgres, redis, 4 others``."""
    names = [name.removeprefix(f"{namespace}/") for name in dict.fromkeys(names)]
    for count in range(min(len(names), max_length // 3), 0, -1):
        others = [counted(len(names) - count, "other")] if names[count:] else []
        if len(text := ", ".join([*names[:count], *others])) <= max_length:
            return text
    others_text = f", {counted(len(names) - 1, 'other')}" if names[1:] else ""
    return shorten(names[0], max_length - len(others_text)) + others_text if names else ""


def first_that_fits(*sentences: str, max_length: int = MAX_HEADLINE_LENGTH) -> str:
    """Return the first of *sentences* that fits one line, or else the last."""
    return next((sentence for sentence in sentences if len(sentence) <= max_length), sentences[-1])
