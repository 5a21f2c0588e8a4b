"""What grows, by the day or with the writes of the request paths: draws of the ranges, and levels over days."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model, Monitoring
from gxsim.model.spec.storage import Growth, Series
from gxsim.simulation.storage.volume_locations import container_counts
from gxsim.util.kernels.growth import accumulated, copied, oldest_kept, spread, weighted_sum
from gxsim.util.rng import Streams

DAY_S = 86_400.0
MONTH_DAYS = 365.25 / 12


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """Data that is written: draws over all paths of its amount per day, of its trend and of what is there besides."""

    name: str
    per_day: NDArray  # (paths,)
    trend: NDArray  # (paths,) the share by which a day's amount exceeds that of the day before
    level: NDArray  # (paths,)
    age_days: float = 0.0
    retention_days: float | None = None
    purge_days: float = 1.0
    saved: bool = True
    unused_share: float = 0.0  # of it that a kubelet may remove

    def levels(self, days: NDArray, paths: slice, out: NDArray | None = None) -> NDArray:
        """(paths, days) what is there on *days*, in *out* if that is given."""
        per_day, trend, besides = self.per_day[paths], self.trend[paths], self.level[paths, None]
        level = np.empty((len(per_day), len(days))) if out is None else out
        if not per_day.any():
            level[:] = besides
            return level
        accumulated(per_day, trend, days, self.age_days, out=level)
        if self.retention_days is not None:
            cut = oldest_kept(days, self.retention_days, self.purge_days)
            level -= accumulated(per_day, trend, cut, self.age_days)
        if besides.any():
            level += besides
        return level

    def is_like(self, other: "Source") -> bool:
        """Whether both grow alike in every path, so that one driver stands for both."""
        drawn = ("per_day", "trend", "level")
        plain = ("name", "age_days", "retention_days", "purge_days", "saved")
        return all(getattr(self, name) == getattr(other, name) for name in plain) and all(
            np.array_equal(getattr(self, name), getattr(other, name)) for name in drawn
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Copies:
    """The copies of a schedule that exist: of other drivers, which stand before it, each so many times."""

    name: str
    of: tuple[tuple[int, float], ...]
    every_days: float
    keep: int
    ratio: NDArray  # (paths,) size of a copy over that of the data
    away: bool

    def levels(self, days: NDArray, paths: slice, drivers: NDArray, out: NDArray | None = None) -> NDArray:
        """(paths, days) what the copies take on consecutive whole *days*; *drivers* are (drivers, paths, days)."""
        data = weighted_sum((drivers[of] for of, _ in self.of), (times for _, times in self.of), drivers.shape[1:])
        return np.multiply(copied(data, days, every=self.every_days, keep=self.keep), self.ratio[paths, None], out=out)


def levels(drivers: Sequence[Source | Copies], days: NDArray, paths: slice, out: NDArray | None = None) -> NDArray:
    """(drivers, paths, days) the level of every driver on consecutive whole *days*, in *out* if that is given."""
    result = np.empty((len(drivers), paths.stop - paths.start, len(days))) if out is None else out
    for number, driver in enumerate(drivers):
        if isinstance(driver, Source):
            driver.levels(days, paths, result[number])
        else:
            driver.levels(days, paths, result, result[number])
    return result


class Draws:
    """Uniform numbers by name, one per path: entries of one name get the same ones, and of one range the same array."""

    def __init__(self, streams: Streams, paths: int):
        self._streams = streams
        self.paths = paths
        self._drawn: dict[str, NDArray] = {}
        self._spread: dict[tuple[str, tuple[float, float], str], NDArray] = {}

    def between(self, name: str, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
        """(paths,) draws of a range, distributed as ``kernels.growth.spread`` says; they must not be changed."""
        low, high = ends
        if low == high:
            return np.broadcast_to(float(low), self.paths)
        if name not in self._drawn:
            self._drawn[name] = self._streams.take(f"storage/{name}").random(self.paths)
        if (name, ends, distribution) not in self._spread:
            self._spread[name, ends, distribution] = spread(self._drawn[name], ends, distribution)
        return self._spread[name, ends, distribution]


class Ends:
    """The low and the high end of every range, in place of draws: two paths, the best and the worst."""

    paths = 2

    def between(self, name: str, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
        """(2,) the two ends, whatever lies between or beyond."""
        return np.array(ends, float)


class Middles:
    """The median of every range, in place of draws: one path."""

    paths = 1

    def between(self, name: str, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
        """(1,) the median of a range."""
        return spread(np.array([0.5]), ends, distribution) if ends[0] != ends[1] else np.array([float(ends[0])])


def writes_per_day(model: Model) -> float:
    """Writes a day of the request paths under the stated populations."""
    rate = sum(population.rate for population in model.populations)
    return rate * sum(path.share for path in model.paths if path.writes) * DAY_S


@dataclass(frozen=True, slots=True, kw_only=True)
class Coupling:
    """What the traffic makes of a growth that is given per write, beside what is stated per day (bytes, both ends)."""

    growth: Growth
    writes_per_day: float
    by_traffic_bytes: tuple[int, int]  # a day


def couplings(model: Model) -> list[Coupling]:
    """Every growth that is given per write, once per name and rate; none where no path writes."""
    writes = writes_per_day(model)
    by_rate: dict[tuple[object, ...], Coupling] = {}
    for growth in model.growth:
        if growth.per_write_bytes is None or not writes:
            continue
        low, high = growth.per_write_bytes
        by_traffic = (round(low * writes), round(high * writes))
        coupling = Coupling(growth=growth, writes_per_day=writes, by_traffic_bytes=by_traffic)
        by_rate.setdefault((growth.name, growth.per_day_bytes, growth.per_write_bytes), coupling)
    return list(by_rate.values())


def coupled(model: Model, *, every: bool = False) -> Model:
    """*model* with growth that is given per write alone as growth per day, or with *every* growth given per write.

    Raises ScenarioError for growth per write alone where no path writes.
    """
    writes = writes_per_day(model)
    return replace(model, growth=tuple(_by_day(growth, writes, every=every) for growth in model.growth))


def _by_day(growth: Growth, writes: float, *, every: bool) -> Growth:
    if growth.per_write_bytes is None or not (every or growth.per_day_bytes == (0, 0)):
        return growth
    if not writes:
        if growth.per_day_bytes == (0, 0):
            raise ScenarioError(
                f"growth {growth.name}", "cannot derive a rate from the request paths and perWrite; set perDay"
            )
        return growth
    low, high = growth.per_write_bytes
    return replace(growth, per_day_bytes=(round(low * writes), round(high * writes)))


def interval_s(monitoring: Monitoring, job: str) -> float:
    """The scrape period of *job*."""
    return next((j.interval_s for j in monitoring.jobs if j.job == job), monitoring.scrape_interval_s)


def series_of(state: ClusterState, series: Series) -> int:
    """How many of what a Series entry is for there are."""
    if series.each == "node":
        return len(state.nodes)
    if series.each == "container":
        return int(container_counts(state).sum())
    if series.each == "pod":
        return int(state.pod_active.sum())
    return series.targets
