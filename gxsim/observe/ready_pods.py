"""The ready pods of workloads over a run, whether or not a Service selects them."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.dependencies.endpoints import ServiceSeries, ready_series
from gxsim.dependencies.workloads import TO_AN_END
from gxsim.kernels.intervals import at
from gxsim.observe.services import spent
from gxsim.state import NO_OWNER, ClusterState
from gxsim.state.names import pods_by_root
from gxsim.state.selection import ever, member_rows, one_off_pods
from gxsim.state.workloads import Resize, Resized
from gxsim.timeline import Timeline


class ReadyPods(NamedTuple):
    """How many pods of a workload answered.

    ``none_s`` is the time without any after the first, but for that in which it is scaled to 0; ``lasts`` says that
    the run ends so.
    """

    workload: str
    at_start: int
    fewest: int
    first_s: float | None  # None: no pod ever answered
    none_s: float
    lasts: bool


def lasting_workloads(state: ClusterState, *, but: tuple[str, ...] = ()) -> dict[str, list[int]]:
    """Rows of the pods of each workload and bare Pod that does not run to an end, *but* those of these kinds."""
    of_root, one_off, members = pods_by_root(state), one_off_pods(state), dict[str, list[int]]()
    for index, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER and owner.kind not in (*TO_AN_END, *but):
            members.setdefault(f"{owner.namespace}/{owner.name}", []).extend(of_root[index])
    for pod in of_root[NO_OWNER]:
        if not (state.pod_static[pod] or one_off[pod]):
            members.setdefault(state.pod_key(pod), []).append(pod)
    return members


def without_service(state: ClusterState) -> dict[str, list[int]]:
    """Those of them that no Service selects; a DaemonSet has no need of a ready pod then."""
    served = set[int]().union(*map(ever, member_rows(state, state.cluster.services).values()))
    return {
        name: pods for name, pods in lasting_workloads(state, but=("DaemonSet",)).items() if served.isdisjoint(pods)
    }


def ready_pods(timeline: Timeline, members: Mapping[str, list[int]]) -> list[ReadyPods]:
    """The ready pods of each of *members* that has a pod in the run."""
    found, state = [], timeline.state
    resizes = defaultdict[str, list[Resize]](list)
    for resize in state.records.take(Resized).resizes:
        resizes[f"{state.owners[resize.owner].namespace}/{state.owners[resize.owner].name}"].append(resize)
    for series in ready_series(timeline, members) if members else ():
        series, is_wanted = _while_wanted(series, resizes[series.name])
        had_some = np.maximum.accumulate(series.answering) > 0
        none_s, _, until_s = spent(series, had_some & is_wanted & (series.answering == 0), timeline.horizon_s)
        first_s = float(series.times_s[had_some][0]) if had_some.any() else None
        fewest, lasts = int(series.answering.min()), bool(none_s) and until_s is None
        found.append(ReadyPods(series.name, series.answering_at_start, fewest, first_s, none_s, lasts))
    return found


def _while_wanted(series: ServiceSeries, resizes: Sequence[Resize]) -> tuple[ServiceSeries, NDArray[np.bool_]]:
    """The *series* with the times of *resizes*, and for each of its times whether the workload has replicas."""
    if not resizes:
        return series, np.ones(len(series.times_s), bool)
    resized_s, replicas = np.array([one.time_s for one in resizes]), np.array([one.after for one in resizes])
    times_s = np.union1d(series.times_s, resized_s)
    believed, answering = (at(series.times_s, levels, times_s) for levels in (series.believed, series.answering))
    series = replace(series, times_s=times_s, believed=believed, answering=answering, autoscaled=None)
    return series, at(resized_s, replicas, times_s, blank=resizes[0].before) > 0
