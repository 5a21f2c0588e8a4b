"""What all parts of the incident timeline share: the entry type, name lookups, pod events and their bursts."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ENDPOINT_READY, NO_OWNER, PENDING, PHASE_RUNNING, pod_workload_key
from gxsim.kube.state.selection import all_member_pods, service_member_periods
from gxsim.kube.state.timeline import BLANKS, Timeline
from gxsim.simulation.results.jobs import JobPods
from gxsim.util.kernels.intervals import bursts, combine
from gxsim.util.units import counted, listed

BURST_GAP_S = 5.0  # equal events closer than this form one entry; one period of the node monitor
MIN_DETECTION_DELAY_S = 1.0  # a detection delay longer than this is reported
TRUTH, CONTROL_PLANE, SERVICE, PEOPLE = "truth", "control plane", "service", "people"
MAX_LISTED_NAMES = 3
AffectedObject = tuple[str, str, str, str]  # kind, name, node, detail
QUANTITIES = (
    "pod_exists",
    "pod_node",
    "pod_phase",
    "pod_ready",
    "pod_serving",
    "pod_terminating",
    "pod_restarts",
    "pod_endpoint",
)


@dataclass(frozen=True, slots=True)
class IncidentEntry:
    """One line of the timeline, from *time_s* to *until_s*. *what* is its layer and *event* its type."""

    time_s: float
    what: str
    event: str
    object: str
    sentence: str
    until_s: float = 0.0
    count: int = 1
    objects: tuple[AffectedObject, ...] = ()
    services: tuple[str, ...] = ()


class IncidentContext:
    """A Timeline and its final state, with the lookups that the incident timeline needs repeatedly."""

    def __init__(self, timeline: Timeline):
        state = timeline.state
        self.state, self.timeline = state, timeline
        self.pod_events = _without_routine(find_pod_events(timeline), JobPods(timeline))
        members = service_member_periods(state, state.cluster.services)
        self._served = [service for service in state.cluster.services if all_member_pods(members[service.key])]
        self.service_names = [service.key for service in self._served]
        self._services: dict[tuple[str, tuple[str, ...]], tuple[str, ...]] = {}
        self._services_by_pod = [list[int]() for _ in state.pod_names]  # indices into service_names
        for position, name in enumerate(self.service_names):
            for pod in all_member_pods(members[name]):
                self._services_by_pod[pod].append(position)

    @cached_property
    def pod_rows(self) -> dict[tuple[str, str], list[int]]:
        """The pod rows of each pod and each owner, keyed by kind and ``namespace/name``."""
        state = self.state
        rows: dict[tuple[str, str], list[int]] = defaultdict(list)
        for pod in range(len(state.pod_names)):
            rows["Pod", state.pod_key(pod)].append(pod)
            owner = int(state.pod_owner[pod])
            while owner != NO_OWNER:
                controller = state.owners[owner]
                rows[controller.kind, controller.key].append(pod)
                owner = controller.parent
        return rows

    def services_for_pods(self, pods: NDArray, *, selecting: bool = False) -> tuple[str, ...]:
        """Return the Services that any of *pods* belongs to. With *selecting*, only those with a selector."""
        positions = sorted({position for pod in pods.tolist() for position in self._services_by_pod[pod]})
        return tuple(self.service_names[i] for i in positions if not selecting or self._served[i].selector is not None)

    def services_for_objects(self, kind: str, names: tuple[str, ...]) -> tuple[str, ...]:
        """Return the Services of the pods of the named objects. Cached, as a CronJob has many entries."""
        if (kind, names) not in self._services:
            rows = [row for name in names for row in self.pod_rows.get((kind, name), ())]
            self._services[kind, names] = self.services_for_pods(np.array(rows, np.int64))
        return self._services[kind, names]

    def node_names(self, nodes: Iterable[int]) -> list[str]:
        """Return the distinct names of the node rows *nodes*, in order, skipping PENDING."""
        return [self.state.nodes[node].name for node in dict.fromkeys(int(node) for node in nodes) if node != PENDING]

    def objects(self, events: PodEvents) -> tuple[AffectedObject, ...]:
        """Return an affected object for each pod in *events*, with its node."""
        pairs = zip(events.pods.tolist(), events.nodes.tolist(), strict=True)
        return tuple(("Pod", self.state.pod_key(pod), self.state.node_name(node), "") for pod, node in pairs)

    def describe_pods(self, pods: NDArray) -> str:
        """Describe *pods*, as in ``pod shop/web-1``, ``3 pods of shop/web`` or ``19 pods``."""
        distinct = np.unique(pods)
        if len(distinct) == 1:
            return f"pod {self.state.pod_key(int(distinct[0]))}"
        workloads = list(dict.fromkeys(pod_workload_key(self.state, int(pod)) for pod in distinct))
        suffix = f" of {listed(workloads)}" if len(workloads) < MAX_LISTED_NAMES else ""
        return f"{counted(len(distinct), 'pod')}{suffix}"

    def describe_services(self, services: tuple[str, ...]) -> str:
        """Describe *services*, as in ``Service shop/web`` or ``24 Services``."""
        return f"Service {services[0]}" if len(services) == 1 else counted(len(services), "Service")


def _without_routine(by_type: dict[str, PodEvents], jobs: JobPods) -> dict[str, PodEvents]:
    """Drop the pod events of CronJob runs that went as planned, and the clean-up of finished Job pods."""
    routine = jobs.routine_mask()
    notable = {event_type: events[~routine[events.pods]] for event_type, events in by_type.items()}
    deleted = notable["deleted"]
    is_of_job = np.isin(jobs.state.pod_owner[deleted.pods], list(jobs.pods_by_job))
    return notable | {"deleted": deleted[~is_of_job | (jobs.ended_s[deleted.pods] >= deleted.times_s)]}


def group_into_bursts[T](items: Sequence[T], get_time_s: Callable[[T], float]) -> Iterator[Sequence[T]]:
    """Split the chronological *items* into bursts: series that follow each other within ``BURST_GAP_S``."""
    for first, past in zip(*bursts(np.array([*map(get_time_s, items)]), BURST_GAP_S), strict=True):
        yield items[first:past]


def split_into_bursts(events: PodEvents) -> Iterator[PodEvents]:
    """Split pod *events* into bursts."""
    for first, past in zip(*bursts(events.times_s, BURST_GAP_S), strict=True):
        yield events[first:past]


def burst_span(events: PodEvents) -> tuple[float, float]:
    """Return the first and last time of a burst of *events*."""
    return float(events.times_s[0]), float(events.times_s[-1])


@dataclass(frozen=True, slots=True)
class PodEvents:
    """Events of one type, as parallel arrays sorted by time.

    ``since_s`` is when each event's pod last failed; NaN if the pod is serving.
    """

    times_s: NDArray
    pods: NDArray
    nodes: NDArray
    since_s: NDArray

    def __getitem__(self, chosen: slice | NDArray) -> PodEvents:
        return PodEvents(self.times_s[chosen], self.pods[chosen], self.nodes[chosen], self.since_s[chosen])

    def __len__(self) -> int:
        return len(self.times_s)

    def sorted_by_time(self) -> PodEvents:
        return self[np.argsort(self.times_s, kind="stable")]


def find_pod_events(timeline: Timeline) -> dict[str, PodEvents]:
    """Return all pod events after time 0, by type. The side effects of a deletion count only as the deletion.

    The types are ``created``, ``bound``, ``ready``, ``unready``, ``restarted``, ``deleted``, ``dead`` (stopped
    serving), ``revived`` (serves again without having been marked unready) and ``withdrawn`` (no longer a ready
    endpoint).
    """
    changes = [timeline.changes(quantity) for quantity in QUANTITIES]
    blanks: list[float] = [BLANKS.get(quantity, 0) for quantity in QUANTITIES]
    times, rows, now = combine([(c.times_s, c.rows, c.values) for c in changes], blanks)
    first = np.ones(len(rows), bool)
    first[1:] = rows[1:] != rows[:-1]
    before = np.where(first[:, None], blanks, np.roll(now, 1, axis=0)) if len(rows) else now
    exists, node, phase, ready, serving, ending, restarts, endpoint = (now[:, i] for i in range(len(QUANTITIES)))
    was = dict(zip(QUANTITIES, before.T, strict=True))
    lives = (exists > 0) & (ending == 0) & (phase <= PHASE_RUNNING)
    dies = lives & (was["pod_serving"] > 0) & (serving == 0)
    masks = {
        "dead": dies,
        "revived": lives & (was["pod_serving"] == 0) & (serving > 0) & (ready > 0) & (was["pod_ready"] > 0),
        "unready": lives & (was["pod_ready"] > 0) & (ready == 0),
        "withdrawn": lives & (was["pod_endpoint"] == ENDPOINT_READY) & (endpoint != ENDPOINT_READY),
        "restarted": lives & (restarts > was["pod_restarts"]),
        "deleted": (ending > 0) & (was["pod_terminating"] == 0),
        "created": (exists > 0) & (was["pod_exists"] == 0),
        "bound": (node != PENDING) & (was["pod_node"] == PENDING),
        "ready": lives & (ready > 0) & (was["pod_ready"] == 0),
    }
    died_s = np.where(serving > 0, np.nan, _latest_marked_s(times, first, dies))
    changed = PodEvents(times, rows, node.astype(np.int64), died_s)
    return {event_type: changed[mask & (times > 0.0)].sorted_by_time() for event_type, mask in masks.items()}


def _latest_marked_s(times: NDArray, first: NDArray[np.bool_], marked: NDArray[np.bool_]) -> NDArray:
    """Return, for each of *times*, the latest time so far at which the mask *marked* is True for the same pod.

    *times* is sorted by pod, and *first* is True at each pod's first entry. The result is NaN before a pod's first
    mark.
    """
    if not len(times):
        return times
    index = np.arange(len(times))
    start = np.maximum.accumulate(np.where(first, index, 0))
    latest = np.maximum.accumulate(np.where(marked, index, -1))
    return np.where(latest >= start, times[latest], np.nan)
