"""Group items by a key. Unlike ``itertools.groupby``, this needs no sorted input."""

from collections import defaultdict
from collections.abc import Callable, Iterable


def group_by[T, K](items: Iterable[T], key: Callable[[T], K]) -> defaultdict[K, list[T]]:
    """Return the *items* of each *key*, both in their given order. Any other key has an empty list."""
    groups = defaultdict[K, list[T]](list)
    for item in items:
        groups[key(item)].append(item)
    return groups
