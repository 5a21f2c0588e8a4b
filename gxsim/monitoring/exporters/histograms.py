"""Build classic histograms of durations from observation rates."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.monitoring.base.exporter import ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, combine, counter, product, sum_signals
from gxsim.monitoring.promql.series import Floats


class Observations(NamedTuple):
    """A stream of *rate* observations per second, each of *duration_s*. The counters reset at *resets_s*."""

    labels: Mapping[str, str]
    rate: Signal
    duration_s: Signal
    resets_s: Floats


def bucket_label(bound_s: float) -> dict[str, str]:
    """Return the ``le`` label of the bucket with the upper bound *bound_s*."""
    return {"le": f"{bound_s:g}".replace("inf", "+Inf")}


def histogram(
    name: str, bounds_s: Sequence[float], observed: Callable[[MonitoredRun, ScrapeEndpoint], Iterable[Observations]]
) -> dict[str, MetricFunction]:
    """Build the ``_bucket``, ``_sum`` and ``_count`` metrics of the histogram *name*.

    *observed* yields the observations at an endpoint. Those with equal labels are added up.
    """

    def counters(
        run: MonitoredRun, endpoint: ScrapeEndpoint, rates: Callable[[Observations], Iterable[ExposedSeries]]
    ) -> Iterator[ExposedSeries]:
        by_labels: dict[tuple[tuple[str, str], ...], list[Signal]] = {}
        for stream in observed(run, endpoint):
            for labels, rate in rates(stream):
                by_labels.setdefault((*stream.labels.items(), *labels.items()), []).append(
                    counter(rate, stream.resets_s)
                )
        return (
            ExposedSeries(dict(labels), sum_signals(parts) if parts[1:] else parts[0])
            for labels, parts in by_labels.items()
        )

    def buckets(stream: Observations) -> Iterator[ExposedSeries]:
        for bound_s in (*bounds_s, np.inf):
            is_within = combine(partial(np.greater_equal, bound_s), stream.duration_s)
            yield ExposedSeries(bucket_label(bound_s), stream.rate.during(is_within, 0.0))

    return {
        f"{name}_bucket": partial(counters, rates=buckets),
        f"{name}_sum": partial(
            counters, rates=lambda stream: [ExposedSeries({}, product(stream.rate, stream.duration_s))]
        ),
        f"{name}_count": partial(counters, rates=lambda stream: [ExposedSeries({}, stream.rate)]),
    }
