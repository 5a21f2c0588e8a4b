"""How long a store takes to answer again after a crash: one time for runs, their tables and the forecast."""

from collections.abc import Iterator
from dataclasses import dataclass

from gxsim.kube.kubelet.pod_timing import Timings
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.model.base.notes import ABOUT_START_UPS, NO_EFFECT, Note
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Store, store_in_force
from gxsim.simulation.storage import databases
from gxsim.util.units import human_duration

WorkloadKey = tuple[str, str]  # namespace and name


@dataclass(frozen=True, slots=True, kw_only=True)
class StartTimes:
    """What a workload's pods take from the start of their process: until it answers, and until a probe first asks.

    *ready_s* is None where the Model's ``podTimings`` do not say it.
    """

    ready_s: float | None = None
    probed_s: float = 0.0


def start_times(state: ClusterState, model: Model) -> dict[WorkloadKey, StartTimes]:
    """Those of every workload that a Store is about."""
    timings, by_workload = Timings(model.kubelet, model.pod_timings), {}
    for owner in state.owners:
        if owner.parent == NO_OWNER and any(store.is_about(owner.namespace, owner.name) for store in model.stores):
            probes = (probe for c in owner.template.containers for probe in (c.startup_probe, c.readiness_probe))
            by_workload[owner.namespace, owner.name] = StartTimes(
                ready_s=timings.given_ready_s(owner.template),
                probed_s=max((probe.initial_delay_s for probe in probes if probe), default=0.0),
            )
    return by_workload


def own_recovery_s(store: Store) -> tuple[float, float]:
    """Shortest and longest time until *store* answers by its own ``recovery`` and ``wal``."""
    low_s, high_s = store.recovery_s
    if store.wal_bytes is None:
        return low_s, high_s
    return low_s + databases.recovery_s(store.wal_bytes[0])[0], high_s + databases.recovery_s(store.wal_bytes[1])[1]


def recovery_within_s(store: Store, ready_s: float) -> float:
    """The time until *store* answers where ``podTimings`` give *ready_s*.

    Recovery is a part of that time, and makes it longer only where even the shortest recovery does not fit.
    """
    return max(ready_s, own_recovery_s(store)[0])


def played_recoveries_s(state: ClusterState, model: Model) -> dict[WorkloadKey, float]:
    """What a run takes for each workload's recovery; the middle of its store's range without ``podTimings``."""
    return {
        key: sum(own_recovery_s(store)) / 2 if times.ready_s is None else recovery_within_s(store, times.ready_s)
        for key, store, times in _in_force(state, model)
    }


def recovery_notes(state: ClusterState, model: Model) -> Iterator[Note]:
    """The stores whose own recovery may take longer than ``podTimings`` say."""
    for (namespace, name), store, times in _in_force(state, model):
        longest_s = own_recovery_s(store)[1]
        if times.ready_s is not None and longest_s > (taken_s := recovery_within_s(store, times.ready_s)):
            reason = (
                f"recovery takes up to {human_duration(longest_s)} and is also included in podTimings.ready, so a "
                f"crash takes {human_duration(taken_s)}; remove one of the two"
            )
            subject = f"recovery and wal of store {namespace}/{name}"
            yield Note(category=NO_EFFECT, subject=subject, reason=reason, about=ABOUT_START_UPS)


def _in_force(state: ClusterState, model: Model) -> Iterator[tuple[WorkloadKey, Store, StartTimes]]:
    for key, times in start_times(state, model).items():
        store = store_in_force(model.stores, *key)
        if store is not None:
            yield key, store, times
