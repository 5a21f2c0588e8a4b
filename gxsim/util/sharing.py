"""Share derived results between questions, and between the versions of a cluster, such as the sides of a diff.

Input objects are immutable, and a changed cluster holds the very same objects wherever nothing has changed. A result
is therefore stored with the object that it is derived from, its *subject*, and is dropped with that object.

One rule decides whether a stored result is valid: the subject is the same object, the arguments are equal, and each
key that the computation looked up in a ``TrackedTable`` still has an equal value or is still absent. A computation
must read nothing else that can change. Its result must not be modified, and must not refer to the subject.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary


class TrackedTable[Key: Hashable, Value](Mapping[Key, Value]):
    """A view of *entries* that logs each lookup in ``lookups``, with None for an absent key. It cannot be iterated."""

    def __init__(self, entries: Mapping[Key, Value]):
        self.entries = entries
        self.lookups: dict[Key, Value | None] = {}

    def get(self, key: Key, default: Any = None) -> Any:
        value = self.lookups[key] = self.entries.get(key)
        return default if value is None else value

    def __contains__(self, key: Any) -> bool:
        return self.get(key) is not None

    def __getitem__(self, key: Key) -> Value:
        self.lookups[key] = self.entries.get(key)
        return self.entries[key]

    def __iter__(self) -> Iterator[Key]:
        raise TypeError("a shared result may depend on single keys only")

    def __len__(self) -> int:
        raise TypeError("a shared result may depend on single keys only")


class _Entry(NamedTuple):
    """A result and its inputs. Each lookup is the position of a table, a key and the value that it had."""

    result: Any
    arguments: tuple[Any, ...]
    lookups: tuple[tuple[int, Any, Any], ...]

    def is_valid(self, arguments: tuple[Any, ...], tables: Sequence[TrackedTable]) -> bool:
        if arguments != self.arguments:
            return False
        for position, key, earlier in self.lookups:
            value = tables[position].entries.get(key)
            if value is not earlier and value != earlier:
                return False
        return True


class SharedResults[Subject, Result]:
    """The latest result of one computation for each subject. Subjects must be compared by identity."""

    def __init__(self) -> None:
        self._entries = WeakKeyDictionary[Subject, _Entry]()

    def get(
        self,
        subject: Subject,
        arguments: tuple[Any, ...],
        compute: Callable[[], Result],
        tables: Sequence[TrackedTable] = (),
    ) -> Result:
        """Return the stored result for *subject* if it is valid. Otherwise *compute* and store it."""
        entry = self._entries.get(subject)
        if entry is None or not entry.is_valid(arguments, tables):
            del entry
            self.forget(subject)  # frees the outdated result before its successor takes memory
            for table in tables:
                table.lookups.clear()
            computed = compute()
            lookups: list[tuple[int, Any, Any]] = []
            for position, table in enumerate(tables):
                lookups += [(position, key, value) for key, value in table.lookups.items()]
            entry = self._entries[subject] = _Entry(computed, arguments, tuple(lookups))
        result: Result = entry.result
        return result

    def forget(self, subject: Subject) -> None:
        """Drop the result for *subject*, so that it is computed again."""
        self._entries.pop(subject, None)
