"""Read HorizontalPodAutoscalers (HPAs), and apply their bounds to the workloads that manifests change."""

import math
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.live_types import find_type_error
from gxsim.kube.apiserver.validation.scaling import hpa_violations
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.decode.conditions import read_bad_conditions
from gxsim.kube.decode.pods import owner_reference
from gxsim.kube.decode.structs import Condition, ObjectMeta, decode_struct
from gxsim.kube.demand.workloads import build_demand_with_requests
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import is_from_server
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.conditions import ReportedCondition
from gxsim.model.k8s.hpa import (
    AVERAGE_VALUE,
    HTTP_SCALED_OBJECT,
    KEDA_BOUNDS,
    SCALED_OBJECT,
    SKIP_SCALED_OBJECT,
    UTILIZATION,
    VALUE,
    Behavior,
    HorizontalPodAutoscaler,
    HpaMetric,
    ScalingPolicy,
    ScalingRules,
)
from gxsim.model.spec.model import Model
from gxsim.util.nested_fields import field_at, mapping_at, text_at
from gxsim.util.units import counted, parse_quantity

KIND = "HorizontalPodAutoscaler"
CPU_TARGET = "targetCPUUtilizationPercentage"  # the only metric with a field in autoscaling/v1
# autoscaling/v1 keeps the rest here: MetricSpecsAnnotation and BehaviorSpecsAnnotation in pkg/apis/autoscaling.
V1_ANNOTATIONS = ("autoscaling.alpha.kubernetes.io/metrics", "autoscaling.alpha.kubernetes.io/behavior")


class Pause(NamedTuple):
    """The *replicas* at which the KEDA object named *scaled_object* holds its workload."""

    scaled_object: str
    replicas: int


def with_autoscaled_replicas(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with the replicas that its HPAs set after the manifests are applied, and a note per change.

    A workload keeps the snapshot's replicas if no manifest changes it or its HPA.
    """
    autoscalers = {autoscaler.target: autoscaler for autoscaler in cluster.autoscalers}
    workloads, notes = [], []
    for workload in cluster.workloads:
        autoscaler = autoscalers.get(workload.full_key)
        if autoscaler is not None and (autoscaler.applied or workload.live or not workload.uid):
            replicas = autoscaler.replicas(workload.replicas, _live_replicas(workload))
            if replicas != workload.replicas:
                reason = f"{KIND} {autoscaler.name} sets {replicas} replicas instead of {workload.replicas}"
                subject = f"{workload.kind} {workload.key}"
                notes.append(Note(category=ASSUMED, subject=subject, reason=reason, source=workload.source))
                workload = _with_replicas(workload, replicas)
        workloads.append(workload)
    return replace(cluster, workloads=tuple(workloads)), notes


def with_paused_replicas(cluster: Cluster, pauses: Mapping[tuple[str, str, str], Pause]) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with the replicas at which KEDA *pauses* workloads, without their HPAs, and a note for each."""
    if not pauses:
        return cluster, []
    workloads, notes = [], []
    for workload in cluster.workloads:
        if pause := pauses.get(workload.full_key):
            subject = f"{workload.kind} {workload.key}"
            reason = f"{SCALED_OBJECT} {pause.scaled_object} is paused at {counted(pause.replicas, 'replica')}"
            notes.append(Note(category=ASSUMED, subject=subject, reason=reason, source=workload.source))
            workload = replace(_with_replicas(workload, pause.replicas), paused_by=pause.scaled_object)
        workloads.append(workload)
    autoscalers = tuple(hpa for hpa in cluster.autoscalers if hpa.target not in pauses)
    return replace(cluster, workloads=tuple(workloads), autoscalers=autoscalers), notes


def with_called_workloads_awake(cluster: Cluster, called: Container[str]) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with one replica for each idle workload behind the *called* Services, and a note for each.

    An autoscaler scales a workload to zero only while there is no demand.
    """
    targets = {autoscaler.target for autoscaler in cluster.autoscalers if autoscaler.wakes_from_zero}
    services = [service for service in cluster.services if service.key in called] if targets else []
    if not services:
        return cluster, []
    workloads, notes = [], []
    for workload in cluster.workloads:
        is_idle = workload.full_key in targets and not workload.replicas
        if is_idle and any(service.selects(workload.template) for service in services):
            subject, reason = f"{workload.kind} {workload.key}", "scaled from 0 to 1 replica, because a path calls it"
            notes.append(Note(category=ASSUMED, subject=subject, reason=reason, source=workload.source))
            workload = _with_replicas(workload, 1)
        workloads.append(workload)
    return replace(cluster, workloads=tuple(workloads)), notes


def with_replicas_for_demand(cluster: Cluster, model: Model) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with the pods that its HPAs would add for the CPU demand, and a note for each workload.

    A snapshot may be from a quiet hour, while the demand is that of the busy time. If the demand is that of the
    snapshot's own pods, the HPA is reacting to it just now, which the simulation shows.
    """
    if not (cluster.autoscalers and (demand := build_demand_with_requests(cluster, model))):
        return cluster, []
    states = {state.hpa.target: state for state in find_steady_states(cluster, demand, model.control_plane).values()}
    workloads, notes = [], []
    for workload in cluster.workloads:
        state = states.get(workload.full_key)
        entry = demand.entries[demand.rows[workload.key]] if workload.key in demand.rows else None
        if state and entry and not entry.is_current and state.replicas > workload.replicas:
            load = "its measured usage" if entry.is_measured else "its assumed load"
            reason = f"at {load}, HPA {state.hpa.name} runs {state.replicas} replicas, not {workload.replicas}"
            if state.is_held_by_memory:
                reason += ", because of memory"
            notes.append(Note(category=ASSUMED, subject=f"{workload.kind} {workload.key}", reason=reason))
            workload = _with_replicas(workload, state.replicas)
        workloads.append(workload)
    return (replace(cluster, workloads=tuple(workloads)) if notes else cluster), notes


def _live_replicas(workload: Workload) -> int:
    if workload.live is not None:
        return workload.live.replicas
    return workload.replicas if workload.uid else 0


def _with_replicas(workload: Workload, replicas: int) -> Workload:
    """Return *workload* with *replicas*. ``live`` is the snapshot's version, or None if that is now identical."""
    live = workload.live or (workload if workload.uid else None)
    same = live is not None and live.template is workload.template and live.replicas == replicas
    return replace(workload, replicas=replicas, live=None if same else live)


def find_hpa_violation(obj: dict[str, Any]) -> FieldError | None:
    """Return why the API server rejects the HPA *obj*. Missing fields pass, since a live HPA may supply them."""
    if (problem := find_type_error(obj)) or is_from_server(obj):
        return problem
    spec = {name: value for name, value in (obj.get("spec") or {}).items() if value is not None}
    if spec.get("minReplicas") == 0:  # valid with the feature gate HPAScaleToZero
        del spec["minReplicas"]
    spec = _v2_spec({**obj, "spec": spec})
    paths = tuple(f"spec.{name}" for name in ("minReplicas", "maxReplicas", "metrics", "behavior") if name in spec)
    defaulted = default_fields({"apiVersion": "autoscaling/v2", "kind": KIND, "spec": spec})
    return next((violation for violation in hpa_violations(defaulted) if violation.path.startswith(paths)), None)


def parse_hpas(documents: Sequence[Document]) -> Iterator[HorizontalPodAutoscaler]:
    """Yield each HPA after merging all of its *documents*, which must be in the order of application."""
    specs: dict[tuple[str, str], tuple[dict[str, Any], Document]] = {}
    failures: dict[tuple[str, str], tuple[ReportedCondition, dict[str, Any]]] = {}  # each with the spec that fails
    for document in documents:
        if document.kind != KIND or find_hpa_violation(value := document.value):
            continue
        key = object_namespace(value), str((value.get("metadata") or {}).get("name"))
        if key in specs:
            before = specs[key][0]
        else:
            before = {"metrics": None} if is_from_server(value) else {}
        specs[key] = {**before, **_v2_spec(value)}, document
        if is_from_server(value) and (failure := _read_failure(value)):
            failures[key] = failure, specs[key][0]
    scalers = _find_keda_scalers(documents)
    for (namespace, name), (spec, document) in specs.items():
        target, max_replicas = spec.get("scaleTargetRef") or {}, spec.get("maxReplicas")
        if isinstance(max_replicas, int):
            min_replicas = spec.get("minReplicas")
            if min_replicas is None:
                min_replicas = DEFAULTS["HorizontalPodAutoscalerSpec"]["minReplicas"]
            metrics, behavior = _metrics_and_behavior(spec)
            failure, failing_spec = failures.get((namespace, name), (None, spec))
            if failure and _metrics_and_behavior(failing_spec)[0] != metrics:  # the manifest may repair it
                failure = None
            owner = owner_reference(decode_struct(ObjectMeta, document.value.get("metadata") or {}))
            if owner and owner.kind == SCALED_OBJECT and (HTTP_SCALED_OBJECT, namespace, owner.name) in scalers:
                owner = replace(owner, kind=HTTP_SCALED_OBJECT)  # it would revert an edit of its ScaledObject
            yield HorizontalPodAutoscaler(
                name=name,
                target=(str(target.get("kind")), namespace, str(target.get("name"))),
                min_replicas=min_replicas,
                max_replicas=max_replicas,
                applied=not is_from_server(document.value),
                metrics=metrics,
                behavior=behavior,
                failure=failure,
                owner=owner,
                has_editable_owner=owner is not None and scalers.get((owner.kind, namespace, owner.name), False),
                source=document.source,
            )


def is_keda_scaler(document: Document) -> bool:
    """Return True for a ScaledObject, and for an HTTPScaledObject that creates one."""
    if document.kind not in KEDA_BOUNDS:
        return False
    return text_at(document.value, "metadata", "annotations", SKIP_SCALED_OBJECT).lower() != "true"


def _find_keda_scalers(documents: Sequence[Document]) -> dict[tuple[str, str, str], bool]:
    """Map the kind, namespace and name of each KEDA object to True if it has no owner and never scales to zero.

    KEDA's default minimum is 0, and ``idleReplicaCount`` also scales to zero.
    """
    scalers: dict[tuple[str, str, str], bool] = {}
    for document in filter(is_keda_scaler, documents):
        obj, spec = document.value, mapping_at(document.value, "spec")
        key = document.kind, object_namespace(obj), text_at(obj, "metadata", "name")
        minimum = field_at(spec, *KEDA_BOUNDS[document.kind]["minReplicas"])
        keeps_a_pod = bool(minimum) and spec.get("idleReplicaCount") is None
        is_editable = keeps_a_pod and not field_at(obj, "metadata", "ownerReferences")
        scalers[key] = is_editable and scalers.get(key, True)
    return scalers


def _read_failure(obj: dict[str, Any]) -> ReportedCondition | None:
    """Return the condition by which the HPA *obj* reports that it cannot scale, if any."""
    conditions = (obj.get("status") or {}).get("conditions") or ()
    reported = read_bad_conditions(KIND, (decode_struct(Condition, condition) for condition in conditions))
    return next(iter(reported), None)


def _v2_spec(obj: dict[str, Any]) -> dict[str, Any]:
    """Convert the spec to autoscaling/v2. ``metrics`` is None if they are in v1 annotations, which are not read.

    Empty metrics are omitted. An API server always returns some, so an older anonymised snapshot has dropped them.
    """
    spec = dict((convert_to_current_version(obj) if obj.get("apiVersion") else obj).get("spec") or {})
    if not spec.get("metrics"):
        spec.pop("metrics", None)
    if (percent := spec.pop(CPU_TARGET, None)) is not None:
        target = {"type": UTILIZATION, "averageUtilization": percent}
        spec["metrics"] = [{"type": "Resource", "resource": {"name": "cpu", "target": target}}]
    if any(name in ((obj.get("metadata") or {}).get("annotations") or {}) for name in V1_ANNOTATIONS):
        spec["metrics"] = None
    return spec


def _metrics_and_behavior(spec: dict[str, Any]) -> tuple[tuple[HpaMetric, ...], Behavior | None]:
    """Return the defaulted metrics and behavior of *spec*, or ((), None) if they are unknown or invalid."""
    if spec.get("metrics", ()) is None:
        return (), None
    obj = default_fields({"apiVersion": "autoscaling/v2", "kind": KIND, "spec": spec})
    if any(violation.path.startswith(("spec.metrics", "spec.behavior")) for violation in hpa_violations(obj)):
        return (), None
    rules = obj["spec"].get("behavior")
    behavior = None
    if rules:
        behavior = Behavior(up=_parse_scaling_rules(rules["scaleUp"]), down=_parse_scaling_rules(rules["scaleDown"]))
    return tuple(map(_parse_metric, obj["spec"]["metrics"])), behavior


def _parse_metric(entry: dict[str, Any]) -> HpaMetric:
    """Convert one entry of an autoscaling/v2 ``spec.metrics``.

    The target is a percentage for Utilization, and otherwise the quantity in thousandths, rounded up.
    """
    source = entry[entry["type"][0].lower() + entry["type"][1:]]
    target, identifier = source["target"], source.get("metric") or source
    if "averageUtilization" in target and "metric" not in source:
        target_type, amount = UTILIZATION, target["averageUtilization"]
    else:
        is_whole = "value" in target and entry["type"] != "Pods" and target["type"] == VALUE
        target_type = VALUE if "averageValue" not in target or is_whole else AVERAGE_VALUE
        amount = math.ceil(1000 * parse_quantity(target["value" if target_type == VALUE else "averageValue"]))
    selector = identifier.get("selector")
    return HpaMetric(
        source=entry["type"],
        name=identifier["name"],
        target_type=target_type,
        target=amount,
        container=source.get("container", ""),
        described_kind=source.get("describedObject", {}).get("kind", ""),
        match_labels=None if selector is None else tuple(sorted(selector.get("matchLabels", {}).items())),
    )


def _parse_scaling_rules(rules: dict[str, Any]) -> ScalingRules:
    return ScalingRules(
        policies=tuple(
            ScalingPolicy(type=policy["type"], value=policy["value"], period_s=policy["periodSeconds"])
            for policy in rules["policies"]
        ),
        select_policy=rules["selectPolicy"],
        window_s=rules.get("stabilizationWindowSeconds"),
        tolerance=float(parse_quantity(rules["tolerance"])) if "tolerance" in rules else None,
    )
