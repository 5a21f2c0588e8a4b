"""Wake a controller only when an object that it watches has changed, or when its timer is due.

A controller opts in with the class attribute ``watches``, a set of object kinds. ``Node`` stands for changes to taints,
labels and cordons, and ``Pod`` for any pod. Any other kind covers the objects of that kind and all that they own.
Its ``reconcile`` and ``due`` must depend on nothing else that another controller changes. A controller without
``watches`` is reconciled in every round.
"""

import math
from collections.abc import Sequence

from msgspec import Struct

from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.records import TOLERANCE_S
from gxsim.simulation.engine.components import Controller


class _Watch(Struct):
    """The *kinds* that one controller watches. ``due_s`` is its next timer, and is out of date while it is awake."""

    kinds: frozenset[str]
    is_awake: bool = True
    due_s: float = math.inf


class Wakeups:
    """Reconciles those controllers of one run that may have work."""

    def __init__(self, state: ClusterState):
        self._state = state
        self._controllers: Sequence[Controller] = ()
        self._watches: list[_Watch | None] = []  # by position in _controllers
        self._lengths = self._log_lengths()
        self.next_due: Controller | None = None  # The controller whose timer ``due_s`` last returned.

    def wake_all(self) -> None:
        """Wake every controller, because something other than a controller has acted."""
        self._controllers = ()

    def reconcile(self, controllers: Sequence[Controller], now: float) -> bool:
        """Run one round of *controllers* in order, and return True if any changed the state."""
        state, changed = self._state, False
        for controller, watch in zip(controllers, self._get_watches(controllers), strict=True):
            if watch is None:
                changed |= controller.reconcile(state, now)
                continue
            self._read_changes()
            if watch.is_awake or watch.due_s <= now + TOLERANCE_S:
                changed |= controller.reconcile(state, now)
                watch.is_awake, watch.due_s = False, controller.due(state, now)
        return changed

    def due_s(self, controllers: Sequence[Controller], now: float) -> float:
        """Return the time of the next timer of any of *controllers*, or inf."""
        state, watches = self._state, self._get_watches(controllers)
        times_s = [
            controller.due(state, now) if watch is None or watch.is_awake else watch.due_s
            for controller, watch in zip(controllers, watches, strict=True)
        ]
        first_s = min(times_s, default=math.inf)
        self.next_due = controllers[times_s.index(first_s)] if times_s else None
        return first_s

    def _get_watches(self, controllers: Sequence[Controller]) -> list[_Watch | None]:
        """Return the watch of each of *controllers*. All start awake if the list is a different one than before."""
        if controllers is not self._controllers:
            declared = (getattr(controller, "watches", None) for controller in controllers)
            self._watches = [None if kinds is None else _Watch(kinds) for kinds in declared]
            self._controllers, self._lengths = controllers, self._log_lengths()
        return self._watches

    def _read_changes(self) -> None:
        """Wake the watchers of the objects that have changed since the last call."""
        if (lengths := self._log_lengths()) == self._lengths:
            return
        state, (pods, owners, nodes), self._lengths = self._state, self._lengths, lengths
        kinds = set[str]()
        if len(state.touched) > pods:
            kinds.add("Pod")
        if len(state.revised_nodes) > nodes:
            kinds.add("Node")
        for changed in {*map(state.pod_owner.item, state.touched[pods:]), *state.revised[owners:]}:
            owner = changed
            while owner != NO_OWNER:
                kinds.add(state.owners[owner].kind)
                owner = state.owners[owner].parent
        for watch in self._watches:
            if watch is not None and not kinds.isdisjoint(watch.kinds):
                watch.is_awake = True

    def _log_lengths(self) -> tuple[int, int, int]:
        state = self._state
        return len(state.touched), len(state.revised), len(state.revised_nodes)
