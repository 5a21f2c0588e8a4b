"""The status of each pod and its containers over a run, as the API server stores it."""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import NamedTuple
from uuid import NAMESPACE_OID, uuid5

import numpy as np

from gxsim.kube.state import NO_OWNER, PHASE_PENDING, PHASE_RUNNING, PHASE_SUCCEEDED, Event, Owner
from gxsim.kube.state.columns import EXIT_ERROR, EXIT_KILLED, EXIT_UNKNOWN, LONG_AGO_S
from gxsim.model.k8s.never_ready import waiting_reason
from gxsim.model.k8s.pod import BACK_OFF, CONFIG_ERROR, STARTING, Pod
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, combine, since, step_signal
from gxsim.monitoring.exporters.kube_state.families import KubeObject, negate, snapshot_s
from gxsim.util.grouping import group_by

WAITING, RUNNING, TERMINATED = "waiting", "running", "terminated"
PULL_FAILURES = ("ImagePullBackOff", "ErrImageNeverPull")  # Both Event reasons and container waiting reasons.


class ContainerExit(NamedTuple):
    """The reason and exit code with which containers terminated."""

    reason: str
    code: int


COMPLETED = ContainerExit("Completed", 0)
OUT_OF_MEMORY = ContainerExit("OOMKilled", EXIT_KILLED)
NODE_LOST = ContainerExit("Unknown", EXIT_UNKNOWN)


class ContainerStatus(NamedTuple):
    """The *state* of a pod's containers with its *reason*, and their previous termination."""

    state: str
    reason: str = ""
    last_exit: ContainerExit | None = None


class PodHistory:
    """The history of the pod in *row*.

    Its series start at ``shown_s``, because a snapshot does not reveal the earlier state of an unready pod.
    """

    def __init__(self, run: MonitoredRun, row: int):
        state = run.state
        self.run, self.row, self.owner = run, row, int(state.pod_owner[row])
        self.template = state.template_of(row)
        self.input_pod: Pod | None = state.cluster.pods[row] if row < len(state.cluster.pods) else None
        self.phase, self.ready, self.node = (run.column(f"pod_{name}", row) for name in ("phase", "ready", "node"))
        self.exists = run.column("pod_exists", row)
        has_ended = self.phase.values[0] > PHASE_RUNNING
        self.is_unready_at_start = bool(self.exists.values[0] and not self.ready.values[0] and not has_ended)
        self.shown_s = self._unready_s() if self.is_unready_at_start else -np.inf
        labels = {"namespace": self.template.namespace, "pod": state.pod_names[row], "uid": pod_uid(run, row)}
        self.object = KubeObject(labels, all_of(self.exists, since(self.shown_s)))

    def _unready_s(self) -> float:
        """Return since when an initially unready pod has been unready, in seconds of the run, or -inf if unknown."""
        pod, created_s = self.input_pod, float(self.run.state.pod_created_s[self.row])
        created_s = -np.inf if created_s == LONG_AGO_S else created_s
        if pod is None or self.run.state.details.pod_crashes_after_s[self.row] < np.inf:
            return created_s
        return max(created_s, snapshot_s(self.run, pod.ready_since_unix_s))

    @cached_property
    def is_bound(self) -> Signal:
        """A signal that is 1 once the pod is bound to a node."""
        return combine(lambda node: node >= 0, self.node)

    @cached_property
    def on_node(self) -> KubeObject:
        """The pod while it is bound to a node and therefore has container statuses."""
        return self.object._replace(exists=all_of(self.object.exists, self.is_bound))

    @cached_property
    def is_not_terminating(self) -> Signal:
        """A signal that is 1 while the pod exists and is not terminating."""
        return all_of(self.exists, negate(self.run.column("pod_terminating", self.row)))

    @cached_property
    def is_unfinished(self) -> Signal:
        """A signal that is 1 while the pod exists and has neither succeeded nor failed."""
        return all_of(self.exists, combine(lambda phase: phase <= PHASE_RUNNING, self.phase))

    @cached_property
    def is_active(self) -> Signal:
        """A signal that is 1 while controllers count the pod as a replica."""
        return all_of(self.is_not_terminating, self.is_unfinished)

    @cached_property
    def is_healthy(self) -> Signal:
        """A signal that is 1 while the pod is Ready and not terminating."""
        return all_of(self.is_not_terminating, self.ready)

    def ready_for(self, min_s: float) -> Signal:
        """Return a signal that is 1 while the pod has been Ready for at least *min_s* seconds."""
        if not min_s or len(self.ready.values) == 1:
            return self.ready
        spans = [(from_s + min_s, to_s) for from_s, to_s in self.ready.intervals() if from_s + min_s < to_s]
        points = [
            (time_s, value) for span in spans for time_s, value in zip(span, (1, 0), strict=True) if time_s < np.inf
        ]
        return step_signal([time_s for time_s, _ in points], [value for _, value in points])

    @cached_property
    def is_reported(self) -> Signal:
        """A signal that is 1 while the kubelet can report the pod's container status to the API server."""
        node = int(self.node.values[-1])
        return self.run.cached(_kubelet_reports, node) if node >= 0 else ALWAYS

    @cached_property
    def events(self) -> list[Event]:
        """The Events of this pod, excluding those of other pods with the same name."""
        named = self.run.cached(events_by_object).get(("Pod", self.run.state.pod_key(self.row)), ())
        lifetimes = self.exists.intervals() if named else ()
        return [event for event in named for from_s, to_s in lifetimes if from_s <= event.time_s < to_s]

    @property
    def controller(self) -> tuple[str, str]:
        """The kind and name in its owner reference, or empty strings for a bare pod."""
        if self.input_pod is not None and self.input_pod.owner is not None:
            return self.input_pod.owner.kind, self.input_pod.owner.name
        return ("", "") if self.owner == NO_OWNER else kind_and_name(self.run.state.owners[self.owner])

    @cached_property
    def containers(self) -> Mapping[ContainerStatus, Signal]:
        """A signal for each reported container status that is 1 meanwhile. All containers start and exit together."""
        times_s, statuses = zip(*self._container_changes(), strict=True)
        distinct = dict.fromkeys(statuses)
        return {
            status: step_signal(times_s, [status == other for other in statuses]).frozen_unless(self.is_reported)
            for status in distinct
        }

    def _container_changes(self) -> Iterator[tuple[float, ContainerStatus]]:
        """Yield the time and new status at each change of the pod's containers.

        A first exit shows as terminated. An exit that is followed by a back-off shows as CrashLoopBackOff.
        """
        running, kubelet = self.run.column("pod_running", self.row), self.run.case.model.kubelet
        pulls = {event.time_s: event.reason for event in self.events if event.reason in PULL_FAILURES}
        times_s = sorted(
            {*running.times_s.tolist(), *self.phase.times_s.tolist(), *(max(pull_s, 1e-6) for pull_s in pulls)}
        )
        status, exit_now, exited_s = ContainerStatus(WAITING, self._initial_waiting_reason()), None, -np.inf
        for time_s, next_s in zip(times_s, [*times_s[1:], np.inf], strict=True):
            phase, last_exit = self.phase.at(time_s), status.last_exit
            if running.at(time_s):
                status, exit_now = ContainerStatus(RUNNING, "", exit_now or last_exit), None
            elif phase > PHASE_RUNNING:
                ended = COMPLETED if phase == PHASE_SUCCEEDED else exit_now or self._exit_at(time_s)
                status = ContainerStatus(TERMINATED, ended.reason, last_exit)
            elif phase == PHASE_RUNNING and exit_now is None:
                exit_now = self._exit_at(time_s)
                is_repeated = time_s < 0 or max(time_s, 0.0) - exited_s <= kubelet.crash_backoff_reset_s
                exited_s = -np.inf if exit_now == NODE_LOST else max(time_s, 0.0)
                if exit_now == NODE_LOST or not is_repeated:
                    yield time_s, (status := ContainerStatus(TERMINATED, exit_now.reason, last_exit))
                    time_s += kubelet.crash_backoff_s + kubelet.restart_s
                if exit_now == NODE_LOST or time_s >= next_s:
                    continue
                status = ContainerStatus(WAITING, BACK_OFF, exit_now)
            if status.state != RUNNING and phase <= PHASE_RUNNING:
                failed = [reason for at_s, reason in pulls.items() if max(at_s, 1e-6) == time_s]
                status = ContainerStatus(WAITING, failed[0], exit_now or last_exit) if failed else status
            yield time_s, status

    def _initial_waiting_reason(self) -> str:
        """Return the reason why the containers wait before their first start."""
        shown = self.input_pod.waiting if self.input_pod else ""
        if self.run.state.details.pod_stuck[self.row] and not shown:
            shown = self.run.cached(_waiting_reasons_by_owner).get(self.owner, "")
            shown = shown or waiting_reason(self.template.manifest.get("spec") or {})
            shown = CONFIG_ERROR if self.template.unconfigured else shown
        is_initialising = self.template.init_containers and shown in ("", BACK_OFF)
        return STARTING[1] if is_initialising else shown or STARTING[0]

    def _exit_at(self, time_s: float) -> ContainerExit:
        """Return the reason and code of the container exit at *time_s*."""
        node = int(self.node.at(time_s))
        if any(event.reason == "OOMKilling" and event.time_s == time_s for event in self.events):
            return OUT_OF_MEMORY
        if time_s > 0 and node >= 0 and self.run.column("node_down", node).at(time_s):
            return NODE_LOST
        code = int(self.run.state.details.pod_exit_code[self.row])
        return ContainerExit("Error", EXIT_ERROR if code in (0, EXIT_UNKNOWN) else code)


def pod_histories(run: MonitoredRun) -> list[PodHistory]:
    """Return the history of every pod, by row."""
    return [PodHistory(run, row) for row in range(len(run.state.pod_names))]


def pod_uid(run: MonitoredRun, pod: int) -> str:
    """Return the UID of *pod* from the input, or a generated one that differs between pods of the same name."""
    return run.state.input_uid(pod) or str(uuid5(NAMESPACE_OID, str(run.state.pod_draw_key[pod])))


def kind_and_name(owner: Owner) -> tuple[str, str]:
    """Return the kind and name of *owner* in the cluster, even if it stands in for an object that the input lacks."""
    workload = owner.workload
    if owner.parent == NO_OWNER and workload.owner is not None and not (workload.source or workload.uid):
        return workload.owner.kind, workload.owner.name
    return owner.kind_in_cluster, owner.name


def events_by_object(run: MonitoredRun) -> dict[tuple[str, str], list[Event]]:
    """Group the Events of the run by the kind and name of their object."""
    return group_by(run.timeline.events, lambda event: (event.kind, event.name))


def _kubelet_reports(run: MonitoredRun, node: int) -> Signal:
    """Return a signal that is 1 while the kubelet of *node* can report to the API server."""
    stopped = (negate(run.column(quantity, node)) for quantity in ("node_down", "node_kubelet_down"))
    return all_of(*stopped, run.level("apiserver_up", before=1))


def _waiting_reasons_by_owner(run: MonitoredRun) -> dict[int, str]:
    """Map owner rows to the reason why their pods in the snapshot do not start. New pods fail the same way."""
    pods = run.cached(pod_histories)[: len(run.state.cluster.pods)]
    waiting = (
        (pod.owner, pod.input_pod.waiting) for pod in pods if pod.input_pod and pod.phase.values[0] == PHASE_PENDING
    )
    return {owner: reason for owner, reason in waiting if owner != NO_OWNER and reason not in ("", *STARTING)}
