"""Attribute failed requests to the faults and load increases that can have caused them."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.timeline import FaultEvent
from gxsim.model.base.table import Table
from gxsim.model.spec.fault import FaultEffect
from gxsim.traffic.results.overloads import LESS_CAPACITY, RETRIES, START, StepOverloadRow
from gxsim.traffic.results.request_failures import LOAD_CAUSES, RequestFailures
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.phases import AFTER, BEFORE, POD_CHURN_GAP_S
from gxsim.util.kernels.intervals import runs

TRANSIENT_ACTIONS = ("rollout-restart", "scale")  # operations that end when pods stop being replaced


class LoadIncrease(NamedTuple):
    """An increase in the rate of ``population`` at ``time_s``. ``kind`` is burst, profile or trace."""

    time_s: float
    kind: str
    population: str


def find_failure_causes(
    failures: RequestFailures, events: Sequence[FaultEvent], overloads: Table[StepOverloadRow] | None
) -> list[FaultEvent | LoadIncrease]:
    """Return the fault starts among *events* and the load increases during which requests fail, in order of time.

    Failures that occur from the start are ignored. Rejections and timeouts under increased load, while all pods are up,
    are attributed to the load.
    """
    traffic, slots = failures.traffic, failures.slots
    counts = np.zeros((2, len(slots.phase)), np.int64)
    for key, slot_counts in failures.counts.items():
        counts[int(key.cause in LOAD_CAUSES)] += 0 if key.from_start else slot_counts
    other_failures, load_failures = counts[0] > 0, failures.failing_slots(counts[1])
    is_baseline, rises = np.isin(slots.phase, (BEFORE, AFTER)), list[LoadIncrease]()
    by_load = np.zeros(len(is_baseline), bool)
    for rise, during, is_overload in _load_increases(traffic, overloads, load_failures):
        if (during & load_failures & (is_baseline | is_overload)).any():
            if rise:
                rises.append(rise)
            by_load |= during & is_baseline
    by_faults, begins = other_failures | (load_failures & ~by_load), [event for event in events if event.begins]
    unsettled = _unsettled_windows(traffic)
    faults = [
        fault
        for fault in begins
        if (by_faults & _overlapping_slots(traffic, fault.time_s, _settled_s(fault, events, unsettled))).any()
    ]
    if not faults and (other_failures | (by_faults & ~is_baseline)).any():  # such as a rollout of slow-starting pods
        faults = [fault for fault in begins if fault.time_s <= slots.edges_s[np.flatnonzero(by_faults)[-1] + 1]]
    return sorted([*faults, *rises], key=lambda cause: cause.time_s)


def _load_increases(
    traffic: Traffic, overloads: Table[StepOverloadRow] | None, failing: NDArray
) -> Iterator[tuple[LoadIncrease | None, NDArray, bool]]:
    """Yield each load increase, a mask of the reporting intervals that it affects, and whether it causes overload.

    The increase is None for a run that starts above capacity. *failing* marks the intervals with load-related failures.
    """
    for row in overloads.records() if overloads else ():
        if row.cause not in (LESS_CAPACITY, RETRIES):
            rise = None if row.cause == START else LoadIncrease(row.from_s, row.cause, row.population or "")
            yield rise, _overlapping_slots(traffic, row.from_s, row.busy_until_s), True
    for first, past in zip(*runs(failing), strict=True):
        begin_s = float(traffic.slots.edges_s[first])
        if (traffic.load.rises_s <= begin_s).any() and (cause := traffic.load.rise_at(begin_s)):
            yield (
                LoadIncrease(begin_s, *cause),
                _overlapping_slots(traffic, begin_s, float(traffic.slots.edges_s[past])),
                False,
            )


def _overlapping_slots(traffic: Traffic, begin_s: float, end_s: float) -> NDArray:
    """Return a mask of the reporting intervals that overlap the time from *begin_s* to *end_s*."""
    return (traffic.slots.edges_s[1:] > begin_s) & (traffic.slots.edges_s[:-1] < end_s)


def _unsettled_windows(traffic: Traffic) -> NDArray:
    """Return the (windows, 2) intervals in which something fails or endpoints change, merged across short gaps."""
    edges_s, (firsts, pasts) = traffic.slots.edges_s, runs(~np.isin(traffic.slots.phase, (BEFORE, AFTER)))
    changes_s = {time_s for stop in traffic.plan.stops for time_s in stop.endpoints.times_s.tolist()}
    windows = [[0.0, 0.0]]
    for begin_s, end_s in sorted([*zip(edges_s[firsts], edges_s[pasts], strict=True), *((t, t) for t in changes_s)]):
        if begin_s < windows[-1][1] + POD_CHURN_GAP_S:
            windows[-1][1] = max(windows[-1][1], end_s)
        else:
            windows.append([begin_s, end_s])
    return np.array(windows)


def _settled_s(fault: FaultEvent, events: Sequence[FaultEvent], unsettled: NDArray) -> float:
    """Return when *fault* and the disruption that follows it have ended, or inf if the fault never ends.

    *unsettled* has a (start, end) row for each period in which something fails or endpoints change.
    """
    is_transient = fault.action in TRANSIENT_ACTIONS or fault.effect == FaultEffect.DELETES_PODS
    ends = (
        event for event in events if event.fault == fault.fault and not event.begins and event.time_s >= fault.time_s
    )
    end_s = fault.time_s if is_transient else next((event.time_s for event in ends), np.inf)
    return max(end_s, float(unsettled[unsettled[:, 0] < end_s + POD_CHURN_GAP_S, 1].max())) + 1e-6
