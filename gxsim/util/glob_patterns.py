"""Match names against an ordered list of glob patterns."""

from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase

WILDCARDS = frozenset("*?[")


class GlobPatterns:
    """An ordered list of glob patterns, indexed so that a lookup tests only those that can match its namespace."""

    def __init__(self, patterns: Iterable[str]):
        self._plain: dict[str, list[int]] = {}
        self._wild: dict[str, list[tuple[int, str]]] = {}  # by "namespace/"; "" for any
        for position, pattern in enumerate(patterns):
            if WILDCARDS.isdisjoint(pattern):
                self._plain.setdefault(pattern, []).append(position)
            else:
                namespace = _namespace(pattern)
                key = namespace if WILDCARDS.isdisjoint(namespace) else ""
                self._wild.setdefault(key, []).append((position, pattern))

    def matching(self, name: str) -> Iterator[int]:
        """Yield the positions of all patterns that match *name*, in no particular order."""
        yield from self._plain.get(name, ())
        for namespace in {"", _namespace(name)}:
            yield from (position for position, pattern in self._wild.get(namespace, ()) if fnmatchcase(name, pattern))

    def first(self, name: str) -> int | None:
        """Return the position of the first pattern that matches *name*, or None."""
        return min(self.matching(name), default=None)


def _namespace(name: str) -> str:
    """Return *name* up to and including its first slash; empty if it has none."""
    return name[: name.find("/") + 1]
