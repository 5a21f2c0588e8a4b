"""Connections between sets of pods during a run: when NetworkPolicies allow them, and which ones they deny."""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise, product
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.timeline import Timeline
from gxsim.simulation.dependencies.policy_denials import PolicyDenials, Port, TimedDenial
from gxsim.util.kernels.intervals import runs
from gxsim.util.kernels.uptime import ALWAYS, Windows, intersect_windows, union_windows, windows_from_steps


class PodConnection(NamedTuple):
    """Each pod in *callers* connects to *port* of the pods in *targets*, from *from_s* to *to_s*. Pods are rows."""

    callers: Sequence[int]
    targets: Sequence[int]
    port: Port
    from_s: float = 0.0
    to_s: float = math.inf


class DeniedConnection(NamedTuple):
    """A denial of connections from the workload *source* to *port* of *target* (a workload or a host)."""

    source: str
    target: str
    port: Port
    denial: TimedDenial


def allowed_windows(timeline: Timeline, denials: PolicyDenials, link: PodConnection) -> Windows:
    """Return the time windows in which at least one caller of *link* may connect to at least one target.

    On each side, only serving pods count if there are any. The link must start and end at period boundaries of
    *denials*. Nothing is denied outside the link's lifetime.
    """
    matrices = [
        denials.matrix(link.callers, link.targets, *link.port, span.from_s)
        if link.from_s <= span.from_s < link.to_s
        else np.ones((len(link.callers), len(link.targets)), bool)
        for span in denials.periods
    ]
    if all(matrix.all() for matrix in matrices):
        return ALWAYS
    changes = timeline.changes("pod_serving")
    changes_s = changes.times_s[np.isin(changes.rows, [*link.callers, *link.targets])]
    times_s = np.unique(np.concatenate([[0.0], changes_s, denials.change_times_s]))
    allowed = []
    for time_s, period in zip(times_s.tolist(), denials.change_times_s.searchsorted(times_s, "right"), strict=True):
        serving = timeline.at("pod_serving", time_s) > 0
        calling, called = (serving[list(pods)] | ~serving[list(pods)].any() for pods in (link.callers, link.targets))
        allowed.append(matrices[period][np.ix_(calling, called)].any())
    return windows_from_steps(times_s, np.array(allowed))


def find_denied_connections(
    timeline: Timeline, denials: PolicyDenials, link: PodConnection
) -> Iterator[DeniedConnection]:
    """Yield the certain and possible denials of *link*, limited to when both sides have pods.

    One pod represents its template: the first as the caller and the last as the target. hostNetwork pods count per
    node.
    """
    state = timeline.state
    for callers, targets in product(
        _group_equivalent_pods(timeline, link.callers), _group_equivalent_pods(timeline, link.targets)
    ):
        if periods := clip_denials(denials.between(callers[0], targets[-1], *link.port), link.from_s, link.to_s):
            source, target = pod_workload_key(state, callers[0]), pod_workload_key(state, targets[-1])
            for denial in clip_to_scheduled_pods(timeline, periods, callers, targets):
                yield DeniedConnection(source, target, link.port, denial)


def clip_denials(denials: Sequence[TimedDenial], from_s: float, to_s: float) -> list[TimedDenial]:
    """Return the parts of *denials* that lie between *from_s* and *to_s*."""
    parts = (denial._replace(from_s=max(denial.from_s, from_s), to_s=min(denial.to_s, to_s)) for denial in denials)
    return [part for part in parts if part.from_s < part.to_s]


def clip_to_scheduled_pods(
    timeline: Timeline, denials: Sequence[TimedDenial], *sides: Sequence[int]
) -> Iterator[TimedDenial]:
    """Trim each denial to the first and last time at which each of *sides* (lists of pod rows) has a pod on a node.

    A denial without any such time is dropped.
    """
    for denial in denials:
        windows = np.array([[denial.from_s, denial.to_s]])
        for pods in sides:
            windows = intersect_windows(windows, union_windows([_scheduled_windows(timeline, pod) for pod in pods]))
        if len(windows):
            yield denial._replace(from_s=float(windows[0, 0]), to_s=float(windows[-1, 1]))


def container_lifetimes(timeline: Timeline, pod: int) -> Iterator[tuple[float, float]]:
    """Yield the (start, stop) times of each container run of *pod*. The last stop may be inf."""
    times_s, running = timeline.changes("pod_running").for_row(pod)
    ends_s, restarts_s = np.append(times_s, np.inf), timeline.changes("pod_restarts").for_row(pod)[0]
    for first, past in zip(*runs(running > 0), strict=True):
        instant_restarts_s = restarts_s[(ends_s[first] < restarts_s) & (restarts_s < ends_s[past])]
        yield from pairwise([float(ends_s[first]), *instant_restarts_s.tolist(), float(ends_s[past])])


def _scheduled_windows(timeline: Timeline, pod: int) -> Windows:
    """Return the time windows in which *pod* exists and is bound to a node."""
    (times_s, exists), (bound_s, nodes) = (timeline.changes(name).for_row(pod) for name in ("pod_exists", "pod_node"))
    has_node = windows_from_steps(np.append(-np.inf, bound_s), np.append(False, nodes >= 0))
    return intersect_windows(windows_from_steps(np.append(-np.inf, times_s), np.append(False, exists > 0)), has_node)


def _group_equivalent_pods(timeline: Timeline, pods: Sequence[int]) -> list[list[int]]:
    """Group *pods* that policies treat alike: by workload and template, and by node for hostNetwork pods."""
    state, groups = timeline.state, dict[tuple[str, int, int], list[int]]()
    for pod in pods:
        template = int(state.pod_template[pod])
        node = int(state.pod_node[pod]) if state.templates[template].host_network else 0
        groups.setdefault((pod_workload_key(state, pod), template, node), []).append(pod)
    return list(groups.values())
