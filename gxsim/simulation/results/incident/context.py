"""What all parts of the incident timeline share: the entry type, name lookups, and grouping events into bursts."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import NO_OWNER, PENDING, pod_workload_key
from gxsim.kube.state.selection import all_member_pods, service_member_periods
from gxsim.kube.state.timeline import Timeline
from gxsim.simulation.results.job_pods import JobPods
from gxsim.simulation.results.pod_events import PodEvents, find_pod_events
from gxsim.util.kernels.intervals import bursts
from gxsim.util.units import counted, listed

BURST_GAP_S = 5.0  # equal events closer than this form one entry; one period of the node monitor
MIN_DETECTION_DELAY_S = 1.0  # a detection delay longer than this is reported
TRUTH, CONTROL_PLANE, SERVICE, PEOPLE = "truth", "control plane", "service", "people"
MAX_LISTED_NAMES = 3
AffectedObject = tuple[str, str, str, str]  # kind, name, node, detail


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
        self._services_by_pod: list[list[int]] = [
            [] for _ in state.pod_names
        ]  # for each pod, indices into service_names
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

    def node_name(self, node: int) -> str:
        return self.state.node_name(node)

    def node_names(self, nodes: Iterable[int]) -> list[str]:
        """Return the distinct names of the node rows *nodes*, in order, skipping PENDING."""
        return [self.state.nodes[node].name for node in dict.fromkeys(int(node) for node in nodes) if node != PENDING]

    def objects(self, events: PodEvents, detail: str = "") -> tuple[AffectedObject, ...]:
        """Return an affected object for each pod in *events*, with its node."""
        pairs = zip(events.pods.tolist(), events.nodes.tolist(), strict=True)
        return tuple(("Pod", self.state.pod_key(pod), self.node_name(node), detail) for pod, node in pairs)

    def describe_pods(self, pods: NDArray, noun: str = "pod") -> str:
        """Describe *pods*, as in ``pod shop/web-1``, ``3 pods of shop/web`` or ``19 pods``."""
        distinct = np.unique(pods)
        if len(distinct) == 1:
            return f"{noun} {self.state.pod_key(int(distinct[0]))}"
        workloads = list(dict.fromkeys(pod_workload_key(self.state, int(pod)) for pod in distinct))
        suffix = f" of {listed(workloads)}" if len(workloads) < MAX_LISTED_NAMES else ""
        return f"{counted(len(distinct), noun)}{suffix}"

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


def split_into_bursts(events: PodEvents, keys: NDArray | None = None) -> Iterator[PodEvents]:
    """Split *events* into bursts: series of events that follow each other within ``BURST_GAP_S``.

    If *keys* (one per event) are given, split each key's events separately.
    """
    for key in [None] if keys is None else np.unique(keys).tolist():
        matching = events if keys is None else events[keys == key]
        for first, past in zip(*bursts(matching.times_s, BURST_GAP_S), strict=True):
            yield matching[slice(first, past)]


def burst_span(events: PodEvents) -> tuple[float, float]:
    """Return the first and last time of a burst of *events*."""
    return float(events.times_s[0]), float(events.times_s[-1])
