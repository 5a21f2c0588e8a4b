"""Cache loading results across nearly equal inputs, such as the two sides of a diff."""

from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

_CACHES: ContextVar[dict[str, dict[Hashable, Any]] | None] = ContextVar("known", default=None)
_PER_OBJECT_STEPS = ("stored", "objects", "fields")  # per-object steps; their keys never collide


@contextmanager
def shared_load_cache(objects: dict[Hashable, Any] | None = None) -> Iterator[None]:
    """Share the results for equal files and objects among all inputs loaded in this context.

    If *objects* is given, per-object results are stored in it and outlive the context.
    """
    with _CACHES.set({} if objects is None else dict.fromkeys(_PER_OBJECT_STEPS, objects)):
        yield


def cache_for(step: str) -> dict[Hashable, Any] | None:
    """Return the cache of one loading *step*, or None outside ``shared_load_cache``."""
    caches = _CACHES.get()
    return None if caches is None else caches.setdefault(step, {})
