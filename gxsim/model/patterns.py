"""Names with wildcards, of which the first that matches holds."""

from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase

WILDCARDS = frozenset("*?[")


class Patterns:
    """Patterns in their order. A look-up costs only those that have a wildcard."""

    def __init__(self, patterns: Iterable[str]):
        self._plain: dict[str, list[int]] = {}
        self._wild: list[tuple[int, str]] = []
        for position, pattern in enumerate(patterns):
            if WILDCARDS.isdisjoint(pattern):
                self._plain.setdefault(pattern, []).append(position)
            else:
                self._wild.append((position, pattern))

    def matching(self, name: str) -> Iterator[int]:
        """The positions of all patterns that match *name*, in no order."""
        yield from self._plain.get(name, ())
        yield from (position for position, pattern in self._wild if fnmatchcase(name, pattern))

    def first(self, name: str) -> int | None:
        """The position of the first pattern that matches *name*."""
        return min(self.matching(name), default=None)
