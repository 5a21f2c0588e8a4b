"""Column declarations, integer codes and small record types used by ClusterState."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.names import NamespacedName
from gxsim.model.k8s.pod import PodTemplate

PENDING = -1  # Value of pod_node for an unscheduled pod.
NO_OWNER = -1
LONG_AGO_S = -86_400.0  # Start time of objects whose real start time is unknown.

PHASES = ("Pending", "Running", "Succeeded", "Failed")
PHASE_PENDING, PHASE_RUNNING, PHASE_SUCCEEDED, PHASE_FAILED = range(4)

CONDITIONS = ("Unknown", "False", "True")  # Values of a node's Ready condition.
UNKNOWN, NOT_READY, READY = range(3)

CPU, MEMORY, STORAGE, PODS = range(4)  # Extended resources follow these, sorted by name.
RESOURCES = ("cpu", "memory", "ephemeral-storage", "pods")

# A pod's state in EndpointSlices, combining the ready, serving and terminating conditions.
ENDPOINTS = ("absent", "notReady", "ready", "notReady terminating", "notReady serving terminating")
NO_ENDPOINT, ENDPOINT_NOT_READY, ENDPOINT_READY, ENDPOINT_TERMINATING, ENDPOINT_SERVING = range(5)

# How a pod got its node at t = 0. ORIGIN_RUN marks pods created later.
ORIGIN_RUN, ORIGIN_SNAPSHOT, ORIGIN_PLACEMENT, ORIGIN_SCHEDULER = range(4)

# When a pod blocks on its dependencies. Init containers run only at the first start and after a reboot.
NO_WAIT, IN_INIT_CONTAINER, AT_EACH_START = range(3)

# Container exit codes: generic error, 128 + SIGKILL, 128 + SIGTERM, and containerd's code after a reboot.
EXIT_ERROR, EXIT_KILLED, EXIT_TERMINATED, EXIT_UNKNOWN = 1, 137, 143, 255

POD_COLUMNS: dict[str, tuple[type, object]] = {
    "pod_template": (np.int32, 0),
    "pod_owner": (np.int32, NO_OWNER),
    "pod_ordinal": (np.int64, -1),
    "pod_node": (np.int32, PENDING),
    "pod_phase": (np.int8, PHASE_PENDING),
    "pod_exists": (np.bool_, False),
    "pod_ready": (np.bool_, False),
    "pod_terminating": (np.bool_, False),
    "pod_running": (np.bool_, False),
    "pod_answering": (np.bool_, False),
    "pod_stalled": (np.int16, 0),
    "pod_restarts": (np.int32, 0),
    "pod_created_s": (np.float64, np.nan),
    "pod_started_s": (np.float64, np.nan),
    "pod_ready_since_s": (np.float64, np.nan),
    "pod_deleted_s": (np.float64, np.nan),
    "pod_grace_s": (np.float64, np.nan),
    "pod_endpoint": (np.int8, NO_ENDPOINT),
    "pod_draw_key": (np.uint64, 0),  # Identifies the pod in random streams.
}

# Rarely read columns. The first ones are the kubelet's view of the pod's containers. The kubelet resumes from them,
# whether they were filled by a run or from a snapshot.
DETAIL_COLUMNS: dict[str, tuple[type, object]] = {
    "pod_seen_s": (np.float64, np.nan),  # When the kubelet first saw the pod.
    "pod_seen_running": (np.bool_, False),
    "pod_seen_ready": (np.bool_, False),
    "pod_exits": (np.int32, 0),  # Consecutive exits, for CrashLoopBackOff.
    "pod_exited_s": (np.float64, np.nan),  # Time of the last exit.
    "pod_exit_code": (np.int32, EXIT_ERROR),  # Code of the last exit.
    "pod_finished_s": (np.float64, np.nan),  # Final exit time, once reported to the API server.
    "pod_disrupted": (np.bool_, False),  # Has the DisruptionTarget condition.
    "pod_released": (np.bool_, False),  # Only a finalizer keeps the object.
    "pod_crashes_after_s": (np.float64, np.inf),  # The containers crash this long after each start.
    "pod_gone_s": (np.float64, np.inf),  # Time of an exit that the kubelet has not noticed yet.
    "pod_killed_s": (np.float64, np.inf),  # When containers that the kubelet is killing will exit.
    "pod_silent_s": (np.float64, np.inf),  # When the pod stopped responding.
    "pod_answers_s": (np.float64, -np.inf),  # When it started responding again.
    "pod_broken": (np.int16, 0),  # Number of stalls that a restart does not clear.
    "pod_rebooted": (np.bool_, False),  # The containers died in a node reboot.
    "pod_tolerates_s": (np.float64, np.nan),  # When its taint eviction timer started.
    "pod_evicted_s": (np.float64, np.inf),  # When that timer expires.
    "pod_stuck": (np.bool_, False),  # Stays Pending or not Ready for a reason that is not simulated.
    "pod_static": (np.bool_, False),  # A static pod, which has no controller and cannot be evicted.
    "pod_origin": (np.int8, ORIGIN_RUN),
    "pod_lacks": (np.bool_, False),  # A dependency is unmet, so one of the next three columns is set.
    "pod_waits": (np.int8, NO_WAIT),  # Which starts block on the unmet dependency.
    "pod_unready_s": (np.float64, np.inf),  # When a dependency of the readiness probe failed.
    "pod_unalive_s": (np.float64, np.inf),  # When a dependency of the liveness probe failed.
}


class DetailColumns:
    """Typed attributes for the columns declared in ``DETAIL_COLUMNS``."""

    pod_seen_s: NDArray[np.float64]
    pod_seen_running: NDArray[np.bool_]
    pod_seen_ready: NDArray[np.bool_]
    pod_exits: NDArray[np.int32]
    pod_exited_s: NDArray[np.float64]
    pod_exit_code: NDArray[np.int32]
    pod_finished_s: NDArray[np.float64]
    pod_disrupted: NDArray[np.bool_]
    pod_released: NDArray[np.bool_]
    pod_crashes_after_s: NDArray[np.float64]
    pod_gone_s: NDArray[np.float64]
    pod_killed_s: NDArray[np.float64]
    pod_silent_s: NDArray[np.float64]
    pod_answers_s: NDArray[np.float64]
    pod_broken: NDArray[np.int16]
    pod_rebooted: NDArray[np.bool_]
    pod_tolerates_s: NDArray[np.float64]
    pod_evicted_s: NDArray[np.float64]
    pod_stuck: NDArray[np.bool_]
    pod_static: NDArray[np.bool_]
    pod_origin: NDArray[np.int8]
    pod_lacks: NDArray[np.bool_]
    pod_waits: NDArray[np.int8]
    pod_unready_s: NDArray[np.float64]
    pod_unalive_s: NDArray[np.float64]


class PodColumns(DetailColumns):
    """Typed attributes, each with shape (pods,), for the columns in ``POD_COLUMNS`` and ``DETAIL_COLUMNS``."""

    pod_template: NDArray[np.int32]
    pod_owner: NDArray[np.int32]
    pod_ordinal: NDArray[np.int64]
    pod_node: NDArray[np.int32]
    pod_phase: NDArray[np.int8]
    pod_exists: NDArray[np.bool_]
    pod_ready: NDArray[np.bool_]
    pod_terminating: NDArray[np.bool_]
    pod_running: NDArray[np.bool_]
    pod_answering: NDArray[np.bool_]
    pod_stalled: NDArray[np.int16]
    pod_restarts: NDArray[np.int32]
    pod_created_s: NDArray[np.float64]
    pod_started_s: NDArray[np.float64]
    pod_ready_since_s: NDArray[np.float64]
    pod_deleted_s: NDArray[np.float64]
    pod_grace_s: NDArray[np.float64]
    pod_endpoint: NDArray[np.int8]
    pod_draw_key: NDArray[np.uint64]


def allocate_pod_columns(columns: Mapping[str, NDArray], rows: int, capacity: int) -> dict[str, NDArray]:
    """Allocate every pod column for *capacity* pods, copying the first *rows* rows from *columns*."""
    declared = {**POD_COLUMNS, **DETAIL_COLUMNS}
    result: dict[str, NDArray] = {name: np.full(capacity, blank, dtype) for name, (dtype, blank) in declared.items()}
    for name, column in columns.items():
        result[name][:rows] = column[:rows]
    return result


def arrays_differ(column: NDArray, other: NDArray) -> bool:
    """Return True if two arrays of the same dtype differ.

    For node columns this is 20 times faster than ``np.array_equal``.
    """
    return column.tobytes() != other.tobytes()


class ReadyPod(NamedTuple):
    """Column values of a running, Ready pod. The field names match the column names."""

    pod_template: int
    pod_owner: int
    pod_ordinal: int
    pod_node: int
    pod_draw_key: int
    pod_created_s: float
    pod_started_s: float
    pod_ready_since_s: float
    pod_restarts: int
    pod_origin: int


class UnmetDependencies(NamedTuple):
    """Effects of a pod's failed dependencies: which starts it ``waits`` at, and which of its probes fail."""

    waits: int
    readiness: bool
    liveness: bool


class BindingEntry(NamedTuple):
    """A journal entry.

    ``sign`` is +1 if the pod was bound to the node, -1 if it left, and 0 if it started terminating.
    """

    pod: int
    node: int
    sign: int


class Event(NamedTuple):
    """A Kubernetes Event, as shown by ``kubectl get events``. ``kind`` and ``name`` identify the involved object.

    A repeated Event is stored once, with its ``count`` and the time of its last occurrence in ``last_s`` (None if it
    occurred once). Some reasons have extra fields. ``denial`` is the admission error behind a FailedCreate. ``related``
    is the preemptor of a preempted pod, or the condition's reason for a Job's FailureTarget or SuccessCriteriaMet.
    ``resource`` is the starved resource behind a node-pressure eviction. ``fit_error`` is the last attempt behind a
    FailedScheduling. ``probe`` is the kind of probe whose failure caused a Killing.
    """

    time_s: float
    kind: str
    name: str
    reason: str
    message: str
    count: int = 1  # type: ignore[assignment]  # Named as in the API; tuple.count is not needed.
    last_s: float | None = None
    denial: Denial | None = None
    related: str = ""
    resource: str = ""
    fit_error: FitError | None = None
    probe: str = ""

    @property
    def repeats(self) -> bool:
        """True if this kind of Event is emitted on every retry."""
        return self.reason in RETRY_REASONS


def append_event(events: list[Event], retry_rows: dict[tuple, int], event: Event) -> None:
    """Append *event* to *events*, or increment the count of an identical earlier retry Event.

    *retry_rows* maps the identity of each retry Event to its index in *events*.
    """
    key = event[1:5]
    if event.repeats and key in retry_rows:
        before = events[retry_rows[key]]
        events[retry_rows[key]] = before._replace(
            count=before.count + event.count, last_s=event.last_s or event.time_s, fit_error=event.fit_error
        )
        return
    if event.repeats:
        retry_rows[key] = len(events)
    events.append(event)


REPLICA_SET_CREATE_ERROR = "ReplicaSetCreateError"  # FailedRSCreateReason in kubernetes pkg/controller/deployment/util
NOT_CREATED = ("FailedCreate", REPLICA_SET_CREATE_ERROR)  # Event reasons of a controller whose new object was rejected.
RETRY_REASONS = frozenset({*NOT_CREATED, "FailedScheduling", "EvictionRefused", "FailedAttachVolume", "Unhealthy"})


@dataclass(kw_only=True)
class Owner(NamespacedName):
    """A live controller object, such as a Deployment, ReplicaSet or Job.

    Once the initial state is built, an Owner is shared between copies of the state. A change replaces it in its row.

    ``parent`` is the row of the owner that created it, such as a ReplicaSet's Deployment. ``revision_name`` is the
    revision label that a snapshot's pods of ``named_template`` carry. ``current_template`` is the template of a
    StatefulSet's current revision during a rollout to ``template``.

    For a StatefulSet inferred from its pods, ``pod_templates`` holds each ordinal's template, and ``pod_names`` holds
    the pod names if they do not end in the ordinal.

    Role labels, such as ``role=primary``, are set on running pods by something other than the controller.
    ``role_labels`` holds them by StatefulSet ordinal. For a ReplicaSet, ``role_templates`` maps each template with role
    labels to its number of pods.
    """

    kind: str
    namespace: str
    name: str
    workload: Workload
    template: PodTemplate
    replicas: int
    parent: int = NO_OWNER
    revision: int = 1
    created_s: float = 0.0
    deleted: bool = False
    revision_name: str = ""
    named_template: PodTemplate | None = None
    current_template: PodTemplate | None = None
    pod_templates: Mapping[int, PodTemplate] = frozendict()
    pod_names: Mapping[int, str] = frozendict()
    role_labels: Mapping[int, Mapping[str, str]] = frozendict()
    role_templates: Mapping[PodTemplate, int] = frozendict()

    def copy(self) -> Owner:
        """Return a shallow copy. This is ten times faster than ``dataclasses.replace``."""
        clone = object.__new__(Owner)
        clone.__dict__ = self.__dict__.copy()
        return clone

    @property
    def full_key(self) -> tuple[str, str, str]:
        """The unique (kind, namespace, name) of the object."""
        return self.kind, self.namespace, self.name

    @property
    def kind_in_cluster(self) -> str:
        """The object's real kind.

        It differs from ``kind`` for a ReplicationController, which is simulated as a ReplicaSet.
        """
        return "ReplicationController" if self.workload.kind == "ReplicationController" else self.kind

    @property
    def subject(self) -> str:
        """The name used in notes, such as ``Deployment shop/cart``."""
        return f"{self.kind_in_cluster} {self.key}"

    @property
    def ordinals(self) -> list[int]:
        """The ordinals of a StatefulSet's desired pods in ascending order, starting with those in ``pod_templates``."""
        known = sorted(self.pod_templates)[: self.replicas]
        first = known[-1] + 1 if known else self.workload.first_ordinal
        return known + list(range(first, first + self.replicas - len(known)))

    def pod_name(self, ordinal: int) -> str:
        """Return the name of the StatefulSet's pod with this *ordinal*."""
        return self.pod_names.get(ordinal, f"{self.name}-{ordinal}")

    def labels_of_role(self, ordinal: int) -> Mapping[str, str]:
        """Return the role labels of the StatefulSet's pod with this *ordinal*. An operator adds pods as standbys."""
        if ordinal in self.role_labels:
            return self.role_labels[ordinal]
        role = self.template.managed and self.template.managed.component.role
        return dict.fromkeys(role.labels, role.standby) if role and role.standby else {}

    def ordinal_of(self, pod_name: str) -> int:
        """Return the ordinal of the StatefulSet's pod named *pod_name*, or -1 if the name has none."""
        stem, _, suffix = pod_name.rpartition("-")
        if self.pod_names and (stem != self.name or pod_name in self.pod_names.values()):
            return next((ordinal for ordinal, name in self.pod_names.items() if name == pod_name), -1)
        return int(suffix) if suffix.isdecimal() else -1

    def name_revision(self, name: str) -> None:
        """Use *name* instead of gxsim's hash as the revision label of the current template."""
        self.revision_name, self.named_template = name, self.template

    @classmethod
    def from_workload(cls, workload: Workload, *, parent: int = NO_OWNER, created_s: float = 0.0) -> Owner:
        """Create the controller object for *workload*. If an operator assigns roles, the first pod starts as leader."""
        role = workload.template.managed and workload.template.managed.component.role
        return cls(
            kind=workload.kind,
            namespace=workload.namespace,
            name=workload.name,
            workload=workload,
            template=workload.template,
            replicas=workload.replicas,
            pod_names=dict(enumerate(workload.stand_in.pod_names, workload.first_ordinal)) if workload.stand_in else {},
            role_labels={workload.first_ordinal: dict.fromkeys(role.labels, role.leader[0])} if role else {},
            parent=parent,
            created_s=created_s,
        )
