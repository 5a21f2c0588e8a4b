"""Compute the configured request rate of each population over a run, and find its steep changes."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.rates import profile_changes_s, rate_change_times_s, request_rates, trace_request_times_s
from gxsim.model.spec.users import Population
from gxsim.util.kernels.intervals import durations

BURST, PROFILE, TRACE = "burst", "profile", "trace"
# All assumed. Recorded requests are counted in windows. A change in a trace's rate is steep if it exceeds this factor
# and this many standard deviations of a window's count. Only the largest changes of a run count as steep.
WINDOW_S, STEEP_FACTOR, SIGMAS, MAX_STEEP_CHANGES = 10.0, 1.25, 4.0, 48


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfiguredLoad:
    """The ``rates`` (times, populations) in requests per second from each of ``times_s`` on; 0 for closed-loop users.

    ``steep`` indexes the times at which a burst or profile changes a rate, or a trace changes by more than its noise.
    """

    populations: Sequence[Population]
    times_s: NDArray
    rates: NDArray
    steep: NDArray
    horizon_s: float

    @property
    def steep_s(self) -> NDArray:
        return self.times_s[self.steep]

    @property
    def rises_s(self) -> NDArray:
        """The times of the steep changes at which the rate of some population rises."""
        return self.steep_s[(self.rates[self.steep] > self.rates[self.steep - 1]).any(axis=1)]

    def at(self, times_s: NDArray) -> NDArray:
        """Return the (times, populations) rates at *times_s*."""
        return self.rates[np.searchsorted(self.times_s, times_s, side="right") - 1]

    def peak(self) -> tuple[NDArray, float, float]:
        """Return each population's rate at the highest total load, and when that load first starts and ends."""
        first = int(np.argmax(self.rates.sum(axis=1)))
        return self.rates[first], float(self.times_s[first]), float(np.append(self.times_s, self.horizon_s)[first + 1])

    def rise_at(self, time_s: float) -> tuple[str, str] | None:
        """Return why the load at *time_s* is above its earlier minimum, or None if it is not.

        The result is ``BURST``, ``PROFILE`` or ``TRACE``, and the name of the population whose rate rose most.
        """
        now = int(np.searchsorted(self.times_s, time_s, side="right")) - 1
        increase = self.rates[now] - self.rates[: now + 1].min(axis=0)
        if not increase.any():
            return None
        users = self.populations[int(np.argmax(increase))]
        is_burst = any(burst.factor > 1 and 0 <= time_s - burst.at_s < burst.duration_s for burst in users.bursts)
        if users.trace:
            return TRACE, users.name
        return (BURST if is_burst or not users.profile else PROFILE), users.name


def configured_load(populations: Sequence[Population], clock_s: float, horizon_s: float) -> ConfiguredLoad:
    """Compute the load of *populations* in a run that starts *clock_s* after midnight."""
    times_s = np.unique(np.concatenate([[0.0], *(_changes_s(users, clock_s, horizon_s) for users in populations)]))
    times_s = times_s[(times_s >= 0) & (times_s < horizon_s)]
    middles_s = times_s + durations(times_s, horizon_s) / 2
    sent = np.column_stack([_rates(users, middles_s, clock_s, horizon_s) for users in populations])
    is_new = np.append(True, np.diff(sent, axis=0).any(axis=1))
    times_s, sent = times_s[is_new], sent[is_new]
    low, high = np.minimum(sent[1:], sent[:-1]), np.maximum(sent[1:], sent[:-1])
    is_noise = (high < STEEP_FACTOR * low) | (high - low < SIGMAS * np.sqrt((high + low) / WINDOW_S))
    is_noise &= np.array([users.trace is not None for users in populations])
    steps = ((high - low) * ~is_noise).sum(axis=1)
    largest = np.argsort(-steps, kind="stable")[:MAX_STEEP_CHANGES]
    steep = np.sort(largest[steps[largest] > 0]) + 1
    return ConfiguredLoad(populations=populations, times_s=times_s, rates=sent, steep=steep, horizon_s=horizon_s)


def _changes_s(users: Population, clock_s: float, horizon_s: float) -> NDArray:
    """Return the times at which the rate of *users* can change."""
    if users.trace is not None and not users.trace.rates:
        return _windows_s(horizon_s)
    return np.append(rate_change_times_s(users), profile_changes_s(users, clock_s, 0.0, horizon_s))


def _rates(users: Population, times_s: NDArray, clock_s: float, horizon_s: float) -> NDArray:
    """Return the rate of *users* at *times_s*. Recorded requests are averaged over windows."""
    if users.trace is None or users.trace.rates:
        return request_rates(users, times_s, clock_s)
    edges_s = _windows_s(horizon_s)
    counts = np.histogram(trace_request_times_s(users), edges_s)[0]
    return (counts / np.diff(edges_s))[np.searchsorted(edges_s, times_s, side="right") - 1]


def _windows_s(horizon_s: float) -> NDArray:
    """Return the edges of equal windows of about ``WINDOW_S`` that cover the run."""
    return np.linspace(0.0, horizon_s, max(1, round(horizon_s / WINDOW_S)) + 1)
