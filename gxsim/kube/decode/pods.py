"""Convert Pod and pod template manifests to gxsim's model classes."""

import dataclasses
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from functools import lru_cache
from typing import Any

from msgspec import to_builtins
from msgspec.structs import replace

from gxsim.kube.apiserver.default_values import STORAGE_CLASS_ANNOTATION
from gxsim.kube.apiserver.pod_defaults import default_image_pull_policy
from gxsim.kube.apiserver.pod_requests import (
    effective_limits,
    effective_requests,
    in_units,
    read_resources,
    resized_spec,
    scored_requests,
)
from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.messages import read_message
from gxsim.kube.decode.selectors import label_selector, node_selector, node_selector_term
from gxsim.kube.decode.structs import ObjectMeta, decode_struct
from gxsim.model.k8s.conditions import EVICTED, ReportedCondition
from gxsim.model.k8s.devices import CLAIM_TEMPLATE, RESOURCE_CLAIM, PodClaim
from gxsim.model.k8s.pod import (
    STARTING,
    ClaimTemplate,
    Container,
    HostPort,
    OwnerReference,
    Pod,
    PodAffinity,
    PodAffinityTerm,
    PodTemplate,
    PreferredNodeTerm,
    PreStop,
    Probe,
    Toleration,
    TopologySpreadConstraint,
)
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, Requirement
from gxsim.util.interning import cache_by_content

# Excludes a sleep inside a loop.
SLEEP = re.compile(r"(?<!\bdo )\bsleep\s+(\d+(?:\.\d+)?)s?\s*(?:$|&&|;(?!\s*done\b))")
_SHELL = re.compile(r"^(?:\S*/(?:env|busybox)\s+)?\S*sh\s+(?:-\w+\s+)*-\w*c\s+")
_SEPARATOR = re.compile(r"&&|\|\||[;\n]")
# Heuristics for commands that stop a server from accepting connections, and for commands that do not affect it.
_STOPS = re.compile(
    r"(?:^|[\s/])(?:(?:nginx|openresty)\s.*-s\s+(?:quit|stop)"
    r"|(?:apache2?ctl|httpd|pg_ctl|caddy|catalina\.sh|kong)\s(?:.*\s)?(?:stop|graceful-stop|quit)"
    r"|(?:redis-cli|valkey-cli|mysqladmin)\s.*shutdown|quitquitquit)\b"
    r"|^(?:\S*/)?(?:kill|pkill|killall)\s+(?:-(?:s\s+)?(?:SIG)?(?:TERM|QUIT|INT|KILL|2|3|9|15)\s|(?!-))"
)
_HARMLESS = re.compile(r"(?:\S*/)?(?:echo|printf|date|logger|touch|rm|set|true)(?:\s|$)|#")


def parse_pre_stop(command: Iterable[Any]) -> PreStop:
    """Interpret a preStop *command*: how long it sleeps, and whether it stops the server first.

    The hook lasts as long as its first sleep. Other commands are assumed to take no time.
    """
    text = " ".join(map(str, command))
    slept = SLEEP.search(text)
    if slept is None:
        return PreStop()
    *earlier, _ = _SEPARATOR.split(_SHELL.sub("", text[: slept.start()]))
    commands = [statement for statement in map(str.strip, earlier) if statement and not _HARMLESS.match(statement)]
    if any(map(_STOPS.search, commands)):
        return PreStop(float(slept[1]), stops_first=True)
    return PreStop(float(slept[1]), unknown_first=commands[0].split()[0] if commands else "")


Object = Mapping[str, Any]
MIRROR = "kubernetes.io/config.mirror"  # Annotation on the mirror of a static pod (pkg/kubelet/types/pod_update.go).
RESIZING = ("PodResizePending", "PodResizeInProgress")  # Conditions of a pod during an in-place resize.
_CONDITION_TIMES = ("lastHeartbeatTime", "lastTransitionTime", "lastUpdateTime")
WRITTEN = "written"  # Key under which the loader keeps a spec as it was before admission.


def decode_pod(obj: Object, source: str = "") -> Pod:
    """Decode a Pod manifest, including what its status shows about startup and restarts. *source* is its location."""
    decoded = decode_struct(kubernetes.Pod, obj)
    return build_pod(obj, decoded, decode_shared_fields(decoded.spec or kubernetes.PodSpec()), source)


def build_pod(obj: Object, decoded: kubernetes.Pod, shared_fields: dict[str, Any], source: str) -> Pod:
    """Build the Pod *obj* from its *decoded* form and the result of ``decode_shared_fields``."""
    metadata = decoded.metadata
    spec = decoded.spec or kubernetes.PodSpec()
    status = decoded.status or kubernetes.PodStatus()
    conditions, containers = _Conditions(status), _ContainerStates(status)
    ready, scheduled, unschedulable = conditions.ready, conditions.scheduled, conditions.unschedulable
    init_s, restarted = _init_s(status, conditions, containers), containers.most_restarted
    owner = owner_reference(metadata)
    deletion_s, grace_s = epoch_s(metadata.deletion_timestamp), metadata.deletion_grace_period_seconds
    ips = [status.pod_ip, *[address.ip for address in status.pod_ips or ()]]
    was_exported = bool(metadata.uid or metadata.creation_timestamp)
    has_status = bool(status.phase or status.conditions or status.container_statuses or status.start_time)
    return Pod(
        name=metadata.name,
        template=_build_template(obj, metadata, spec, shared_fields),
        uid=metadata.uid or "",
        node_name=spec.node_name or "",
        owner=owner,
        other_owner=None if owner else first_owner(metadata),
        phase=status.phase or "Pending",
        ready=ready.status == "True" if ready else _is_ready_by_containers(status),
        terminating=bool(metadata.deletion_timestamp),
        disrupted="DisruptionTarget" in conditions.true_since,
        eviction=_read_eviction(status),
        start_s=epoch_s(status.start_time),
        nominated_node_name=status.nominated_node_name or "",
        static=MIRROR in (metadata.annotations or {}) or (owner is not None and owner.kind == "Node"),
        created_unix_s=epoch_s(metadata.creation_timestamp),
        scheduled_unix_s=epoch_s(scheduled.last_transition_time) if scheduled else None,
        deleted_unix_s=None if deletion_s is None else deletion_s - (grace_s or 0.0),
        deletion_grace_s=grace_s,
        ready_since_unix_s=epoch_s(ready.last_transition_time) if ready else None,
        started_unix_s=containers.started_s,
        start_up_s=_start_up_s(spec, status, conditions, containers),
        init_s=init_s,
        pull_s=_pull_s(spec, status, conditions, containers, init_s),
        ran_s=_ran_s(status),
        exited_unix_s=containers.exited_s,
        oom_killed_unix_s=containers.oom_killed_s,
        oom_killed_container=containers.oom_killed_name,
        restarts=restarted.restart_count or 0 if restarted else 0,
        restarted_container=restarted.name or "" if restarted and restarted.restart_count else "",
        last_run_s=_last_run_s(restarted) if restarted else None,
        waiting=containers.waiting,
        waiting_container=containers.waiting_name,
        unschedulable=read_message(unschedulable.message) or "Unschedulable" if unschedulable else "",
        unschedulable_since_unix_s=epoch_s(unschedulable.last_transition_time) if unschedulable else None,
        ips=tuple(dict.fromkeys(filter(None, ips))),
        is_status_stripped=was_exported and bool(spec.node_name) and not has_status,
        source=source,
    )


def _read_eviction(status: kubernetes.PodStatus) -> ReportedCondition | None:
    """Return why the kubelet has evicted a pod, if it has. The time is that of the last change in its *status*."""
    if status.reason != EVICTED.type:
        return None
    times = [status.start_time, *(condition.last_transition_time for condition in status.conditions or ())]
    evicted_unix_s = max(filter(None, map(epoch_s, times)), default=None)
    return ReportedCondition(EVICTED, "", read_message(status.message), evicted_unix_s)


class _Conditions:
    """A pod's conditions, read in one pass. ``true_since`` has the transition time of each true one, by type."""

    __slots__ = ("ready", "scheduled", "true_since", "unschedulable")

    def __init__(self, status: kubernetes.PodStatus) -> None:
        self.ready: kubernetes.Condition | None = None
        self.scheduled: kubernetes.Condition | None = None
        self.unschedulable: kubernetes.Condition | None = None
        self.true_since: dict[str, str | None] = {}
        for condition in status.conditions or ():
            if condition.type == "Ready":
                self.ready = self.ready or condition
            if condition.status == "True":
                self.true_since[condition.type] = condition.last_transition_time
                if condition.type == "PodScheduled":
                    self.scheduled = self.scheduled or condition
            elif condition.status == "False" and condition.reason == "Unschedulable":
                self.unschedulable = self.unschedulable or condition


class _ContainerStates:
    """The states of a pod's containers and waiting init containers, read in one pass. Times are Unix seconds."""

    __slots__ = (
        "exited_s",
        "most_restarted",
        "oom_killed_name",
        "oom_killed_s",
        "started_s",
        "waiting",
        "waiting_name",
    )

    def __init__(self, status: kubernetes.PodStatus) -> None:
        containers = candidates = status.container_statuses or []
        if status.init_container_statuses:
            initialising = [(c, c.state) for c in status.init_container_statuses if c.state]
            containers = [*containers, *(c for c, state in initialising if state.waiting)]
            candidates = [*containers, *(c for c, state in initialising if not state.terminated)]
        self.most_restarted: kubernetes.ContainerStatus | None = None
        for container in candidates:
            if not self.most_restarted or (container.restart_count or 0) > (self.most_restarted.restart_count or 0):
                self.most_restarted = container
        self.oom_killed_s: float | None = None
        self.oom_killed_name = ""
        for container in candidates if self.most_restarted and self.most_restarted.restart_count else ():
            killed_s = _oom_killed_s(container)
            if killed_s is not None and (self.oom_killed_s is None or killed_s > self.oom_killed_s):
                self.oom_killed_s, self.oom_killed_name = killed_s, container.name or ""
        started, exited, self.waiting, self.waiting_name = [], [], "", ""
        for container in containers:
            if state := container.state:
                if state.running:
                    started.append(state.running.started_at)
                if state.terminated:
                    exited.append(state.terminated.finished_at)
                if state.waiting:
                    reason = state.waiting.reason or "Waiting"
                    if not self.waiting or (self.waiting in STARTING and reason not in STARTING):
                        self.waiting, self.waiting_name = reason, container.name or ""
            if container.last_state and container.last_state.terminated:
                exited.append(container.last_state.terminated.finished_at)
        self.started_s, self.exited_s = _latest(started), _latest(exited)


def _oom_killed_s(container: kubernetes.ContainerStatus) -> float | None:
    """Return when *container* was last OOMKilled, or None if its status does not show that."""
    states = filter(None, (container.state, container.last_state))
    runs = (state.terminated for state in states if state.terminated)
    return _latest([run.finished_at for run in runs if run.reason == "OOMKilled"])


def _last_run_s(container: kubernetes.ContainerStatus) -> float | None:
    """Return the duration of the container's last finished run, or None if it is unknown."""
    for state in (container.state, container.last_state):
        if state and state.terminated:
            started_s, finished_s = epoch_s(state.terminated.started_at), epoch_s(state.terminated.finished_at)
            return None if started_s is None or finished_s is None else finished_s - started_s
    return None


def _is_ready_by_containers(status: kubernetes.PodStatus) -> bool:
    """Return True if the pod is Running and no container is unready, for exports without a Ready condition."""
    return status.phase == "Running" and all(c.ready is not False for c in status.container_statuses or ())


def _start_up_s(
    spec: kubernetes.PodSpec, status: kubernetes.PodStatus, conditions: _Conditions, states: _ContainerStates
) -> float | None:
    """Return the time from container start until the pod last became Ready, or None if unknown.

    ContainersReady is preferred because a node failure changes only Ready (MarkPodsNotReady in kubernetes
    pkg/controller/util/node/controller_utils.go). Readiness gates, such as a load balancer's, must also be met. The
    time is unknown if one of several containers restarted. Without container statuses, the pod's start time is used.
    """
    since = conditions.true_since
    ready_times = [since.get("ContainersReady") or since.get("Ready")]
    for gate in spec.readiness_gates or ():
        ready_times.append(since.get(gate.condition_type))
    ready_s = _latest(ready_times)
    containers = status.container_statuses or ()
    has_restarted = len(containers) > 1 and any(c.restart_count for c in containers)
    started_s = states.started_s if containers else epoch_s(status.start_time)
    if ready_s is None or started_s is None or has_restarted or "Ready" not in since or ready_s < started_s:
        return None
    return ready_s - started_s


def _init_s(status: kubernetes.PodStatus, conditions: _Conditions, states: _ContainerStates) -> float | None:
    """Return how long the init containers last held back the other containers, or None if it is unknown."""
    if not status.init_container_statuses:
        return 0.0
    ended = [c.state.terminated for c in status.init_container_statuses if c.state and c.state.terminated]
    times_s = [(epoch_s(run.started_at), epoch_s(run.finished_at)) for run in ended]
    if any(None in pair for pair in times_s):
        return None
    finished_runs_s = sum((finished_s or 0.0) - (started_s or 0.0) for started_s, finished_s in times_s)
    return finished_runs_s + _sidecars_s(status, conditions, states)


def _sidecars_s(status: kubernetes.PodStatus, conditions: _Conditions, states: _ContainerStates) -> float:
    """Return how long the native sidecars took to start. These are the init containers that run beside the others.

    Each counts until the next init container starts or the pod is Initialized. That condition keeps its time when a
    node reboots, and the start of the containers then takes its place.
    """
    if states.started_s is None:
        return 0.0
    initialized_s, total_s = epoch_s(conditions.true_since.get("Initialized")) or 0.0, 0.0
    next_start_s = states.started_s
    for container in reversed(status.init_container_statuses or ()):
        state = container.state or kubernetes.ContainerState()
        run = state.running or state.terminated
        started_s = epoch_s(run.started_at) if run else None
        if started_s is None or started_s > next_start_s:  # it has restarted alone
            continue
        if state.running and initialized_s >= started_s:
            total_s += min(next_start_s, initialized_s) - started_s
        elif state.running and (states.exited_s or 0.0) <= started_s:  # the containers have not restarted since
            total_s += next_start_s - started_s
        next_start_s = started_s
    return total_s


def _pull_s(
    spec: kubernetes.PodSpec,
    status: kubernetes.PodStatus,
    conditions: _Conditions,
    states: _ContainerStates,
    init_s: float | None,
) -> float | None:
    """Estimate the image pull time as the delay until container start minus *init_s*, or return None if unknown.

    A pod with a PVC may have waited for its volume, so its delay counts from the PodReadyToStartContainers condition.
    That condition precedes image pulls only since kubernetes#134660, so older kubelets show no pull time.
    """
    began_at = status.start_time
    for volume in spec.volumes or ():
        if "persistentVolumeClaim" in volume or "ephemeral" in volume:
            began_at = conditions.true_since.get("PodReadyToStartContainers")
    began_s = epoch_s(began_at)
    if began_s is None or states.started_s is None or init_s is None:
        return None
    for container in (*(status.container_statuses or ()), *(status.init_container_statuses or ())):
        if container.restart_count:
            return None
    return max(0.0, states.started_s - began_s - init_s)


def _ran_s(status: kubernetes.PodStatus) -> float | None:
    """Return how long the containers of a Succeeded pod ran, or None if it is unknown."""
    if status.phase != "Succeeded":
        return None
    runs = [c.state.terminated for c in status.container_statuses or () if c.state and c.state.terminated]
    started_s = [epoch_s(run.started_at) for run in runs]
    finished_s = [epoch_s(run.finished_at) for run in runs]
    if not runs or None in (*started_s, *finished_s):
        return None
    return max(time_s or 0.0 for time_s in finished_s) - min(time_s or 0.0 for time_s in started_s)


def decode_pod_template(namespace: str, metadata: Object, spec: Object, written: Object | None = None) -> PodTemplate:
    """Decode a pod template from its *metadata* and *spec*. *written* is the spec before admission, if known."""
    if metadata.get("namespace") != namespace:
        metadata = {**metadata, "namespace": namespace}
    obj = {"metadata": metadata, "spec": spec, WRITTEN: written or {}}
    decoded = decode_struct(kubernetes.PodSpec, spec)
    fields, node_name = decode_shared_fields(decoded), decoded.node_name or ""
    return _build_template(obj, decode_metadata(metadata), decoded, fields, node_name)


def decode_metadata(metadata: Object) -> ObjectMeta:
    """Decode *metadata*, keeping its own labels and annotations instead of copies."""
    decoded = decode_struct(ObjectMeta, metadata)
    if decoded.labels == (labels := metadata.get("labels")):
        decoded.labels = labels
    if decoded.annotations == (annotations := metadata.get("annotations")):
        decoded.annotations = annotations
    return decoded


def _build_template(
    obj: Object, metadata: ObjectMeta, spec: kubernetes.PodSpec, fields: dict[str, Any], node_name: str = ""
) -> PodTemplate:
    """Build the template of the pod *obj* from its decoded parts and shared *fields*, allowing for in-place resizes."""
    namespace = metadata.namespace
    plain_metadata, plain, status = obj["metadata"], obj.get("spec") or {}, obj.get("status")
    if plain_metadata.get("namespace") != namespace:
        plain_metadata = {**plain_metadata, "namespace": namespace}
    labels = _strings(metadata.labels)
    if spec.affinity:
        fields = fields | _affinity_fields(namespace, labels, spec.affinity)
    if status and (resized := resized_spec(plain, status)) is not plain:
        fields = fields | _resource_totals(_resource_fields(resized))
    claims, volumes = [], spec.volumes or ()
    for volume in volumes:
        if claim := volume.get("persistentVolumeClaim"):
            claims.append(claim["claimName"])
    return PodTemplate(
        **fields,
        namespace=namespace,
        manifest={"apiVersion": "v1", "kind": "Pod", "metadata": plain_metadata, "spec": plain},
        written=obj.get(WRITTEN, {}),
        node_name=node_name,
        labels=labels,
        annotations=_strings(metadata.annotations),
        claims=tuple(claims),
        ephemeral_volumes=tuple(_ephemeral_volumes(volumes)),
        volumes=tuple(volumes),
        resource_claims=tuple(map(_pod_claim, plain.get("resourceClaims") or ())),
    )


def with_containers(template: PodTemplate, metadata: Object, spec: Object) -> PodTemplate:
    """Return *template* with a new manifest, recomputing every field that derives from its containers."""
    decoded = decode_pod_template(template.namespace, metadata, spec)
    return dataclasses.replace(
        template,
        containers=decoded.containers,
        init_containers=decoded.init_containers,
        requests=decoded.requests,
        limits=decoded.limits,
        scored_requests=decoded.scored_requests,
        host_ports=decoded.host_ports,
        named_ports=decoded.named_ports,
        manifest=decoded.manifest,
    )


def _pod_claim(entry: Object) -> PodClaim:
    if name := entry.get("resourceClaimName"):
        return PodClaim(RESOURCE_CLAIM, str(name))
    return PodClaim(CLAIM_TEMPLATE, str(entry.get("resourceClaimTemplateName") or ""))


def decode_shared_fields(spec: kubernetes.PodSpec) -> dict[str, Any]:
    """Decode the PodTemplate fields that a workload shares with all its pods, once per distinct *spec*."""
    return _shared_fields(replace(spec, node_name=None, affinity=None, volumes=None))


@cache_by_content
def _shared_fields(spec: kubernetes.PodSpec) -> dict[str, Any]:
    containers, init_containers = spec.containers or (), spec.init_containers or ()
    # Services find the named ports of sidecars, which are restartable init containers, since v1.33 (CHANGELOG-1.33).
    sidecars = [container for container in init_containers if container.restart_policy == "Always"]
    ports = [*(container.ports or ()) for container in (*containers, *sidecars)]
    host_ports = []
    for port in ports:
        if port.host_port:
            host_ports.append(HostPort(port.host_ip or "0.0.0.0", port.protocol, port.host_port))
    return {
        **_resource_totals(_resource_fields(to_builtins(spec))),
        "containers": tuple(map(_container, containers)),
        "init_containers": tuple(map(_container, init_containers)),
        "host_ports": tuple(host_ports),
        "named_ports": tuple(sorted({(port.name, port.protocol) for port in ports if port.name})),
        "node_selector": _strings(spec.node_selector),
        "tolerations": _tolerations(spec.tolerations or ()),
        "topology_spread_constraints": tuple(map(topology_spread_constraint, spec.topology_spread_constraints or ())),
        "priority": spec.priority or 0,
        "priority_class_name": spec.priority_class_name or "",
        "preemption_policy": spec.preemption_policy,
        "scheduling_gates": tuple(gate.name for gate in spec.scheduling_gates or ()),
        "termination_grace_period_s": spec.termination_grace_period_seconds,
        "active_deadline_s": spec.active_deadline_seconds,
        "restart_policy": spec.restart_policy,
        "scheduler_name": spec.scheduler_name,
        "host_network": bool(spec.host_network),
    }


def _affinity_fields(namespace: str, labels: Mapping[str, str], affinity: kubernetes.Affinity) -> dict[str, Any]:
    """Decode the PodTemplate fields for *affinity*, which may depend on the pod's labels or name its node."""
    fields: dict[str, Any] = {}
    if affinity.node_affinity:
        fields["node_affinity"], fields["preferred_node_terms"] = _node_affinity(affinity.node_affinity)
    if affinity.pod_affinity:
        fields["pod_affinity"] = _pod_affinity(namespace, labels, affinity.pod_affinity)
    if affinity.pod_anti_affinity:
        fields["pod_anti_affinity"] = _pod_affinity(namespace, labels, affinity.pod_anti_affinity)
    return fields


@cache_by_content
def _node_affinity(affinity: kubernetes.NodeAffinity) -> tuple[NodeSelector | None, tuple[PreferredNodeTerm, ...]]:
    preferred = (PreferredNodeTerm(p.weight, node_selector_term(p.preference)) for p in affinity.preferred or ())
    return node_selector(affinity.required), tuple(preferred)


def storage_class_name(metadata: kubernetes.ObjectMeta, name: str | None) -> str | None:
    """Return the StorageClass of a PVC or PV. The beta annotation takes precedence over the field value *name*.

    Source: GetPersistentVolumeClaimClass in k8s.io/component-helpers storage/volume/helpers.go.
    """
    return (metadata.annotations or {}).get(STORAGE_CLASS_ANNOTATION, name)


def requested_bytes(resources: kubernetes.Resources | None) -> int:
    return decode_amounts(resources.requests).get("storage", 0) if resources else 0


def claim_template(obj: Object) -> ClaimTemplate:
    """Decode the PVC template of a StatefulSet or a generic ephemeral volume."""
    decoded = decode_struct(kubernetes.PersistentVolumeClaim, obj)
    spec = decoded.spec or kubernetes.ClaimSpec()
    return ClaimTemplate(
        name=decoded.metadata.name,
        storage_class=storage_class_name(decoded.metadata, spec.storage_class_name),
        size_bytes=requested_bytes(spec.resources),
        access_modes=tuple(spec.access_modes or ("ReadWriteOnce",)),
        selector=label_selector(spec.selector),
        volume_mode=spec.volume_mode,
        manifest={"apiVersion": "v1", "kind": "PersistentVolumeClaim", **obj},
    )


def _ephemeral_volumes(volumes: Iterable[Object]) -> Iterator[ClaimTemplate]:
    """Yield the PVC template of each generic ephemeral volume, named after the volume."""
    for volume in volumes:
        if "ephemeral" in volume and (template := (volume["ephemeral"] or {}).get("volumeClaimTemplate")):
            metadata = {**(template.get("metadata") or {}), "name": volume.get("name", "")}
            yield claim_template({**template, "metadata": metadata})


def _resource_fields(spec: Object) -> Object:
    """Extract the fields that determine a pod's total resources, which pods of one template share."""
    containers = {
        group: [
            {name: container.get(name) for name in ("resources", "restartPolicy")}
            for container in spec.get(group) or ()
        ]
        for group in ("initContainers", "containers")
    }
    return {**containers, "resources": spec.get("resources"), "overhead": spec.get("overhead")}


@cache_by_content
def _resource_totals(spec: Object) -> dict[str, Any]:
    """Return the PodTemplate fields for a pod's effective requests and limits, and for what node scoring counts."""
    return {
        "requests": effective_requests(spec),
        "limits": effective_limits(spec),
        "scored_requests": scored_requests(spec),
    }


def owner_reference(metadata: ObjectMeta) -> OwnerReference | None:
    """Return the object's controller reference, or None."""
    for reference in metadata.owner_references or ():
        if reference.controller:
            return _owner(reference.kind, reference.name, reference.uid)
    return None


def first_owner(metadata: ObjectMeta) -> OwnerReference | None:
    """Return the object's first owner, whether or not it is the controller."""
    references = metadata.owner_references or ()
    return next((_owner(reference.kind, reference.name, reference.uid) for reference in references), None)


@lru_cache(maxsize=1 << 6)
def _owner(kind: str, name: str, uid: str) -> OwnerReference:
    return OwnerReference(kind=kind, name=name, uid=uid)


def decode_amounts(quantities: Object | None) -> dict[str, int]:
    """Convert a resource list to integers, with CPU in millicores and other resources in whole units."""
    return dict(_units(tuple(quantities.items()))) if quantities else {}


@lru_cache(maxsize=1 << 12)
def _units(quantities: tuple[tuple[str, Any], ...]) -> Mapping[str, int]:
    return in_units(read_resources(dict(quantities)))


@lru_cache(maxsize=1 << 12)
def epoch_s(timestamp: str | None) -> float | None:
    """Convert an RFC 3339 timestamp to Unix seconds, or return None if it is empty."""
    return None if not timestamp else datetime.fromisoformat(timestamp).timestamp()


def newest_timestamp_s(obj: Object) -> float:
    """Return the newest timestamp of the built-in object *obj* in Unix seconds, or 0 if it has none.

    The deletion timestamp is ignored, because it lies one grace period ahead.
    """
    kind, status = obj["kind"], obj.get("status") or {}
    times = {condition.get(name) for condition in status.get("conditions") or () for name in _CONDITION_TIMES}
    times.add((obj.get("metadata") or {}).get("creationTimestamp"))
    if kind == "Lease":
        times.add((obj.get("spec") or {}).get("renewTime"))
    elif kind == "Event":
        times |= {obj.get("lastTimestamp"), obj.get("eventTime"), (obj.get("series") or {}).get("lastObservedTime")}
    else:
        times |= {status.get("startTime"), status.get("completionTime"), status.get("lastScheduleTime")}
    for container in status.get("containerStatuses") or ():
        for state in (container.get("state") or {}, container.get("lastState") or {}):
            for change in state.values():
                times |= {change.get("startedAt"), change.get("finishedAt")}
    return max(filter(None, map(epoch_s, times)), default=0.0)


def _latest(timestamps: Sequence[str | None]) -> float | None:
    """Return the latest of *timestamps* in Unix seconds, or None if none is set."""
    if len(timestamps) < 2:
        return epoch_s(timestamps[0]) if timestamps else None
    return max([epoch_s(timestamp) or 0.0 for timestamp in timestamps if timestamp], default=None)


def _strings(mapping: Object | None) -> Mapping[str, str]:
    """Return *mapping* with text values, without copying it if it has no others."""
    if mapping and not {str}.issuperset(map(type, mapping.values())):
        return {key: "" if value is None else str(value) for key, value in mapping.items()}
    return mapping or {}


def _container(container: kubernetes.Container) -> Container:
    resources = container.resources or kubernetes.Resources()
    return Container(
        name=container.name,
        image=container.image or "",
        requests=decode_amounts(resources.requests),
        limits=decode_amounts(resources.limits),
        image_pull_policy=container.image_pull_policy or default_image_pull_policy(container.image or ""),
        pre_stop=_pre_stop(container.lifecycle.pre_stop if container.lifecycle else None),
        startup_probe=_probe(container.startup_probe),
        readiness_probe=_probe(container.readiness_probe),
        liveness_probe=_probe(container.liveness_probe),
    )


def _probe(probe: kubernetes.Probe | None) -> Probe | None:
    if probe is None:
        return None
    return Probe(
        initial_delay_s=probe.initial_delay_seconds,
        period_s=probe.period_seconds,
        timeout_s=probe.timeout_seconds,
        success_threshold=probe.success_threshold,
        failure_threshold=probe.failure_threshold,
        termination_grace_period_s=probe.termination_grace_period_seconds,
    )


def _pre_stop(hook: kubernetes.Hook | None) -> PreStop:
    """Decode a preStop *hook*. Only ``sleep`` and ``exec`` hooks can take time; others count as no hook."""
    if hook and hook.sleep:
        return PreStop(hook.sleep.seconds)
    return parse_pre_stop(hook.exec.command or ()) if hook and hook.exec else PreStop()


@cache_by_content
def _tolerations(tolerations: Sequence[kubernetes.Toleration]) -> tuple[Toleration, ...]:
    return tuple(map(_toleration, tolerations))


def _toleration(toleration: kubernetes.Toleration) -> Toleration:
    return Toleration(
        key=toleration.key or "",
        operator=toleration.operator or "Equal",
        value=str(toleration.value or ""),
        effect=toleration.effect or "",
        toleration_s=toleration.toleration_seconds,
    )


@cache_by_content
def _pod_affinity(namespace: str, labels: Mapping[str, str], affinity: kubernetes.PodAffinity) -> PodAffinity:
    """Decode the pod affinity or anti-affinity of a pod that is in *namespace* and has *labels*."""
    preferred = ((term.pod_affinity_term, term.weight) for term in affinity.preferred or ())
    return PodAffinity(
        required=tuple(_affinity_term(namespace, labels, term) for term in affinity.required or ()),
        preferred=tuple(_affinity_term(namespace, labels, term, weight) for term, weight in preferred),
    )


def _affinity_term(
    namespace: str, labels: Mapping[str, str], term: kubernetes.PodAffinityTerm, weight: int = 0
) -> PodAffinityTerm:
    """Decode one affinity term of a pod with *labels*.

    The API server merges ``matchLabelKeys`` into each pod's selector. That is undone here, so that the pods of one
    template have equal terms.
    """
    namespaces = tuple(term.namespaces or ())
    namespace_selector = label_selector(term.namespace_selector)
    if not namespaces and namespace_selector is None:
        namespaces = (namespace,)
    match_keys, mismatch_keys = tuple(term.match_label_keys or ()), tuple(term.mismatch_label_keys or ())
    merged = {Requirement(key, "In", (labels[key],)) for key in match_keys if key in labels}
    merged |= {Requirement(key, "NotIn", (labels[key],)) for key in mismatch_keys if key in labels}
    selector = label_selector(term.label_selector)
    if selector is not None and merged:
        selector = LabelSelector(tuple(rule for rule in selector.requirements if rule not in merged))
    return PodAffinityTerm(
        topology_key=term.topology_key or "",
        selector=selector,
        namespaces=namespaces,
        namespace_selector=namespace_selector,
        weight=weight,
        match_label_keys=match_keys,
        mismatch_label_keys=mismatch_keys,
    )


def topology_spread_constraint(constraint: kubernetes.TopologySpreadConstraint) -> TopologySpreadConstraint:
    """Decode a topology spread constraint, leaving ``matchLabelKeys`` for the scheduler to resolve."""
    return TopologySpreadConstraint(
        topology_key=constraint.topology_key,
        max_skew=constraint.max_skew,
        when_unsatisfiable=constraint.when_unsatisfiable or "DoNotSchedule",
        selector=label_selector(constraint.label_selector),
        min_domains=constraint.min_domains,
        node_affinity_policy=constraint.node_affinity_policy or "Honor",
        node_taints_policy=constraint.node_taints_policy or "Ignore",
        match_label_keys=tuple(constraint.match_label_keys or ()),
    )
