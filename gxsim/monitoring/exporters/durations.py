"""Classic histograms of durations, of which all that are observed at one moment are equal."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.monitoring.exporter import Endpoint, Exposed, Metric
from gxsim.monitoring.run import Run
from gxsim.monitoring.signals import Signal, combined, counter
from gxsim.promql.series import Floats


class Observed(NamedTuple):
    """So many observations a second, the *rate*, each of *duration_s*; the counts begin anew at *resets_s*."""

    labels: Mapping[str, str]
    rate: Signal
    duration_s: Signal
    resets_s: Floats


def bucket_label(bound_s: float) -> dict[str, str]:
    """The label of the bucket that ends at *bound_s*."""
    return {"le": f"{bound_s:g}".replace("inf", "+Inf")}


def histogram(
    name: str, bounds_s: Sequence[float], observed: Callable[[Run, Endpoint], Iterable[Observed]]
) -> dict[str, Metric]:
    """The metrics ``_bucket``, ``_sum`` and ``_count`` of the histogram *name*."""

    def buckets(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        for labels, rate, duration_s, resets_s in observed(run, endpoint):
            for bound_s in (*bounds_s, np.inf):
                within = rate.during(combined(partial(np.greater_equal, bound_s), duration_s), 0.0)
                yield Exposed({**labels, **bucket_label(bound_s)}, counter(within, resets_s))

    def sums(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        for labels, rate, duration_s, resets_s in observed(run, endpoint):
            yield Exposed(labels, counter(combined(np.multiply, rate, duration_s), resets_s))

    def counts(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        return (Exposed(one.labels, counter(one.rate, one.resets_s)) for one in observed(run, endpoint))

    return {f"{name}_bucket": buckets, f"{name}_sum": sums, f"{name}_count": counts}
