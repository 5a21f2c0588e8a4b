"""Build classic histograms of durations from observation rates."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.monitoring.base.exporter import Endpoint, Exposed, Metric
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, combined, counter, product, total
from gxsim.monitoring.promql.series import Floats


class Observed(NamedTuple):
    """A stream of *rate* observations per second, each of *duration_s*. The counters reset at *resets_s*."""

    labels: Mapping[str, str]
    rate: Signal
    duration_s: Signal
    resets_s: Floats


def bucket_label(bound_s: float) -> dict[str, str]:
    """Return the ``le`` label of the bucket with the upper bound *bound_s*."""
    return {"le": f"{bound_s:g}".replace("inf", "+Inf")}


def histogram(
    name: str, bounds_s: Sequence[float], observed: Callable[[Run, Endpoint], Iterable[Observed]]
) -> dict[str, Metric]:
    """Build the ``_bucket``, ``_sum`` and ``_count`` metrics of the histogram *name*.

    *observed* yields the observations at an endpoint. Those with equal labels are added up.
    """

    def counters(run: Run, endpoint: Endpoint, rates: Callable[[Observed], Iterable[Exposed]]) -> Iterator[Exposed]:
        by_labels: dict[tuple[tuple[str, str], ...], list[Signal]] = {}
        for stream in observed(run, endpoint):
            for labels, rate in rates(stream):
                by_labels.setdefault((*stream.labels.items(), *labels.items()), []).append(
                    counter(rate, stream.resets_s)
                )
        return (Exposed(dict(labels), total(parts) if parts[1:] else parts[0]) for labels, parts in by_labels.items())

    def buckets(stream: Observed) -> Iterator[Exposed]:
        for bound_s in (*bounds_s, np.inf):
            is_within = combined(partial(np.greater_equal, bound_s), stream.duration_s)
            yield Exposed(bucket_label(bound_s), stream.rate.during(is_within, 0.0))

    return {
        f"{name}_bucket": partial(counters, rates=buckets),
        f"{name}_sum": partial(counters, rates=lambda stream: [Exposed({}, product(stream.rate, stream.duration_s))]),
        f"{name}_count": partial(counters, rates=lambda stream: [Exposed({}, stream.rate)]),
    }
