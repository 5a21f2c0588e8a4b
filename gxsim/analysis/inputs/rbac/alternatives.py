"""Keep only those ways to an outcome that an escalation path or its fix can need.

Steps of several requests try every combination of grants, so a subject that can add itself to hundreds of bindings has
millions of equivalent steps. A search takes the first way that remains, and a fix removes one subject from one binding.
A later way therefore matters only if some fix removes all earlier ways, but not this one.
"""

from collections.abc import Collection, Hashable


class Alternatives:
    """Decide, in the order of the search, which ways to each outcome are needed."""

    def __init__(self) -> None:
        self._shared_sources: dict[Hashable, set[Hashable]] = {}  # by outcome: what all its needed ways depend on

    def add(self, outcome: Hashable, sources: Collection[Hashable]) -> bool:
        """Record a way to *outcome* that depends on all of *sources*, and return True if it is needed."""
        shared = self._shared_sources.get(outcome)
        if shared is None:
            self._shared_sources[outcome] = set(sources)
            return True
        if shared.issubset(sources):
            return False
        shared.intersection_update(sources)
        return True
