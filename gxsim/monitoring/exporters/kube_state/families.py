"""Building blocks for the metrics of all object kinds: versions of an object, counts and conditions."""

import re
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.kube.state.timeline import PolicySnapshot
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ABSENT, ALWAYS, NEVER, Signal, combine, constant, step_signal

# Yields the series of one metric, which are the same at every endpoint.
MetricFamily = Callable[[MonitoredRun], Iterable[ExposedSeries]]
Sample = tuple[Mapping[str, str], float | None]  # Extra labels and a value. None means no sample.
# The state of an object from each time on. None once it is deleted.
type Versions[T] = Sequence[tuple[float, T | None]]

LABEL = "label_"
STATUSES = ("unknown", "false", "true")  # Of a condition, in the order of ``gxsim.kube.state.CONDITIONS``.


class KubeObject(NamedTuple):
    """The *labels* that identify an object in all its series, and a signal that is 1 while it *exists*."""

    labels: Mapping[str, str]
    exists: Signal

    def series(self, signal: Signal = ALWAYS, /, **labels: str) -> ExposedSeries:
        """Return a series that follows *signal* while the object exists."""
        return ExposedSeries({**self.labels, **labels}, signal.during(self.exists))

    def series_while(self, condition: Signal, **labels: str) -> ExposedSeries:
        """Return a series that is 1 while *condition* holds and absent otherwise."""
        return self.series(ALWAYS.during(condition), **labels)

    def one_hot(self, label: str, names: Sequence[str], position: Signal, **labels: str) -> Iterator[ExposedSeries]:
        """Yield a series for each of *names*, as values of *label*. The one at index *position* is 1, the others 0."""
        position = position.during(self.exists)
        for index, name in enumerate(names):
            yield ExposedSeries({**self.labels, **labels, label: name}, _is_at(position, index))

    def condition(self, holds: Signal, /) -> Iterator[ExposedSeries]:
        """Yield the true, false and unknown series of a condition that is True while *holds* is 1."""
        return self.one_hot("condition", STATUSES, combine(lambda is_true: is_true + 1, holds))

    def versioned_series[T](
        self, versions: Versions[T], samples: Callable[[T], Iterable[Sample]]
    ) -> Iterator[ExposedSeries]:
        """Yield the series that result from applying *samples* to each of *versions* in turn."""
        values = defaultdict[tuple[tuple[str, str], ...], list[float]](lambda: [ABSENT] * len(versions))
        for index, (_, version) in enumerate(versions):
            for labels, value in () if version is None else samples(version):
                if value is not None:
                    values[tuple(labels.items())][index] = value
        for pairs, levels in values.items():
            yield self.series(step_signal([time_s for time_s, _ in versions], levels, ABSENT), **dict(pairs))


def _is_at(position: Signal, index: int) -> Signal:
    """Return a signal that is 1 while *position* equals *index* and 0 otherwise.

    It is absent while *position* is absent.
    """
    if len(position.values) == 1 and position.values[0] >= 0:
        return ALWAYS if position.values[0] == index else NEVER
    return combine(lambda at: np.where(np.isnan(at), ABSENT, at == index), position)


def versions_by_key[Key: Hashable, T](
    log: Iterable[tuple[float, Mapping[Key, T | None]]],
) -> dict[Key, list[tuple[float, T | None]]]:
    """Regroup a *log* of (time, objects by key) into a list of (time, version) per key, omitting unchanged versions."""
    versions = defaultdict[Key, list[tuple[float, T | None]]](list)
    for time_s, objects in log:
        for key, version in objects.items():
            if key not in versions or versions[key][-1][1] is not version:
                versions[key].append((time_s, version))
    return dict(versions)


def policy_versions[Key: Hashable, T](
    run: MonitoredRun, objects: Callable[[PolicySnapshot], Mapping[Key, T]]
) -> dict[Key, list[tuple[float, T | None]]]:
    """Return the versions of the objects that *objects* extracts from each recorded set of policies.

    This covers the kinds that have no columns in the Timeline.
    """
    return versions_by_key((time_s, objects(policies)) for time_s, policies in run.timeline.objects.policies)


def over_time[T](versions: Versions[T], value: Callable[[T], float]) -> Signal:
    """Return a step signal with the *value* of each of *versions*, and 0 while the object does not exist."""
    return step_signal(
        [time_s for time_s, _ in versions], [0 if version is None else value(version) for _, version in versions]
    )


def object_from_versions[T](versions: Versions[T], **labels: str) -> KubeObject:
    """Build the KubeObject with *labels* that exists while it has one of *versions*."""
    return KubeObject(labels, over_time(versions, lambda _: 1))


def version_periods[T](versions: Versions[T]) -> Iterator[tuple[T, Signal]]:
    """Yield each of *versions* with a signal that is 1 while it is current."""
    for index, (time_s, version) in enumerate(versions):
        if version is not None:
            times_s = [time_s, *(next_s for next_s, _ in versions[index + 1 : index + 2])]
            yield version, step_signal(times_s, [1, 0][: len(times_s)])


def negate(condition: Signal) -> Signal:
    """Return the logical NOT of *condition*."""
    return ALWAYS if condition is NEVER else combine(lambda value: value == 0, condition)


def above_zero(signal: Signal) -> Signal:
    """Return a signal that is 1 while *signal* is above 0."""
    return combine(lambda values: values > 0, signal)


def equal_to(signal: Signal, value: float) -> Signal:
    """Return a signal that is 1 while *signal* equals *value*."""
    return combine(lambda values: values == value, signal)


def sum_counts(counts: Iterable[Signal]) -> Signal:
    """Add integer step signals. The cost is proportional to their total number of changes."""
    start, times_s, changes = 0.0, [], []
    for count in counts:
        start += count.values[0]
        if len(count.values) > 1:
            times_s.append(count.times_s[1:])
            changes.append(np.diff(count.values))
    if not times_s:
        return constant(float(start))
    distinct_s, position = np.unique(np.concatenate([ALWAYS.times_s, *times_s]), return_inverse=True)
    sums = np.cumsum(np.bincount(position, np.concatenate([[start], *changes])), dtype=float)
    return combine(np.asarray, Signal(distinct_s, sums, np.zeros(len(sums))))


def any_of_many(conditions: Iterable[Signal]) -> Signal:
    """Return the logical OR of *conditions*. Unlike ``any_of``, this scales to many conditions."""
    return above_zero(sum_counts(conditions))


def resource_samples(resources: Mapping[str, int]) -> Iterator[Sample]:
    """Convert *resources* from gxsim's units to samples with the labels ``resource`` and ``unit``."""
    for name, amount in resources.items():
        if name == "cpu":
            yield {"resource": name, "unit": "core"}, amount / 1000
            continue
        is_bytes = name in ("memory", "storage", "ephemeral-storage") or name.startswith(("hugepages-", "attachable-"))
        yield {"resource": label_name(name), "unit": "byte" if is_bytes else "integer"}, amount


def label_name(key: str) -> str:
    """Replace each character of *key* that is not allowed in a label name with an underscore."""
    return "".join(letter if letter.isalnum() else "_" for letter in key)


def object_labels(labels: Mapping[str, str]) -> dict[str, str]:
    """Convert the Kubernetes *labels* of an object to the labels of its ``kube_*_labels`` metric."""
    return {exposed_label(key): value for key, value in labels.items()}


def exposed_label(key: str) -> str:
    """Convert a Kubernetes label *key* to a name such as ``label_app_kubernetes_io_part_of``.

    Source: labelName in kube-state-metrics internal/store/utils.go.
    """
    return LABEL + re.sub("(?<=[a-z0-9])(?=[A-Z])", "_", label_name(key)).lower()


def unix_s(run: MonitoredRun, time_s: float) -> float:
    """Convert seconds of the run to whole Unix seconds, as the API stores timestamps."""
    return float(run.unix_ms(time_s) // 1000)


def snapshot_s(run: MonitoredRun, known_unix_s: float | None) -> float:
    """Convert a Unix time from the snapshot to seconds of the run (at most 0), or to -inf if it is unknown."""
    taken_unix_s = run.case.cluster.taken_unix_s
    return -np.inf if known_unix_s is None or taken_unix_s is None else min(0.0, known_unix_s - taken_unix_s)


def owner_labels(kind: str, name: str) -> dict[str, str]:
    """Return the labels that identify an object's owner. They are empty if *kind* is."""
    return {"owner_kind": kind, "owner_name": name, "owner_is_controller": "true" if kind else ""}
