"""Write series in the OpenMetrics 1.0 text format (https://prometheus.io/docs/specs/om/open_metrics_spec/).

The format has no staleness markers. After an import, a series that ended therefore stays visible for the lookback
delta.
"""

import math
import re
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from itertools import groupby

import numpy as np

from gxsim.model.prometheus.labels import ESCAPES, NAME, Labels
from gxsim.monitoring.promql.series import TimeSeries

CHUNK_SAMPLES = 4096  # The number of samples formatted at a time.
_PLAIN_METRIC, _PLAIN_LABEL = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]*"), re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")


def samples_from(series: TimeSeries, from_ms: int) -> TimeSeries:
    """Return the samples of *series* from *from_ms* on, without staleness markers."""
    skipped = np.maximum(-((series.start_ms - from_ms) // series.step_ms), 0)
    return series.trim(skipped, (skipped < series.count) & ~series.is_stale)


def encode_openmetrics(
    all_series: Iterable[TimeSeries], help_of: Callable[[str], str] = lambda metric: ""
) -> Iterator[bytes]:
    """Yield the OpenMetrics text of *all_series* in chunks. *help_of* gives the HELP text of a metric.

    The series must have no staleness markers, and those of one metric must be adjacent.
    """
    for metric, family in groupby(all_series, lambda series: dict(series.labels)[NAME]):
        if text := help_of(metric):
            yield f"# HELP {metric} {text.translate(ESCAPES)}\n".encode()
        for series in family:
            yield from _encode_samples(series)
    yield b"# EOF\n"


def _encode_samples(series: TimeSeries) -> Iterator[bytes]:
    """Yield the OpenMetrics lines of *series*, in chunks of at most CHUNK_SAMPLES samples."""
    name = _format_series_name(series.labels).encode(errors="replace")
    columns = (series.start_ms, series.step_ms, series.count, series.value, series.increment)
    for start_ms, step_ms, count, value, increment in zip(*(column.tolist() for column in columns), strict=True):
        for first in range(0, count, CHUNK_SAMPLES):
            stop = min(first + CHUNK_SAMPLES, count)
            ends = _timestamps(range(start_ms + first * step_ms, start_ms + stop * step_ms, step_ms))
            if increment:
                values = (_format_number(value + k * increment) for k in range(first, stop))
                yield b"".join([b"%b %b%b" % (name, number, end) for number, end in zip(values, ends, strict=True)])
            else:
                prefix = b"%b %b" % (name, _format_number(value))
                yield prefix + prefix.join(ends)


def _format_series_name(labels: Labels) -> str:
    """Format a series name such as ``up{job="cart"}``. Names that only Prometheus 3 allows are quoted."""
    metric = dict(labels)[NAME]
    pairs = [
        f"{name if _PLAIN_LABEL.fullmatch(name) else _quote(name)}={_quote(value)}"
        for name, value in labels
        if name != NAME
    ]
    if not _PLAIN_METRIC.fullmatch(metric):
        metric, pairs = "", [_quote(metric), *pairs]
    return f"{metric}{{{','.join(pairs)}}}" if pairs else metric


def _quote(text: str) -> str:
    return f'"{text.translate(ESCAPES)}"'


def _format_number(value: float) -> bytes:
    """Format *value* with 15 significant digits. Rounding in further digits could make a counter decrease."""
    if math.isfinite(value):
        return b"%.15g" % value
    if math.isnan(value):
        return b"NaN"
    return b"+Inf" if value > 0 else b"-Inf"


@lru_cache(maxsize=128)
def _timestamps(times_ms: range) -> list[bytes]:
    """Format the line ending for each of *times_ms*. All series of a target share them."""
    return [b" %.3f\n" % (time_ms / 1000) for time_ms in times_ms]
