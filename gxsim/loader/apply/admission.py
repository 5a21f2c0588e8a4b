"""Default, validate and admit objects as the API server does, and record those that it rejects."""

import marshal
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial, reduce

from msgspec.json import encode

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import (
    AdmissionContext,
    Object,
    missing_priority_class,
    object_name,
    object_namespace,
)
from gxsim.kube.apiserver.decoding import drop_unknown_fields, find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_and_mutate, default_fields, without_nulls
from gxsim.kube.apiserver.field_errors import FORBIDDEN, REQUIRED, UNDECODABLE, FieldError
from gxsim.kube.apiserver.kinds import Identity, lookup_kind
from gxsim.kube.apiserver.pod_security import validate_pod_security_labels
from gxsim.kube.apiserver.quota import ScopedQuota, UsageByQuota, add_usage, check_quotas, parse_quota, usage_by_quota
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.kube.decode.pods import WRITTEN
from gxsim.loader.apply.existing import existing_objects
from gxsim.loader.apply.object_index import Applied, is_modelled
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.documents import Document
from gxsim.loader.files.problems import ProblemCollector
from gxsim.loader.objects.objects import (
    READ_ERRORS,
    WORKLOADS,
)
from gxsim.loader.objects.precedence import is_from_server, is_live
from gxsim.model.k8s.snapshot_header import VALIDATED
from gxsim.util.interning import Interner
from gxsim.util.nested_fields import mapping_at
from gxsim.util.sharing import SharedResults
lazy from gxsim.kube.apiserver.validate import validate_object
lazy from gxsim.kube.apiserver.validation.services import taken_node_port_violations

_LABEL_KEYS = b"atchLabelKeys"  # matchLabelKeys and mismatchLabelKeys, which copy labels into the spec
_STORED = SharedResults[Document, Object | None]()


class AdmittedSpecs:
    """The pod specs that were admitted in one context. Workloads with equal written specs get the same one."""

    def __init__(self) -> None:
        self._by_content: dict[bytes, Object] = {}
        self._interner = Interner()

    def admit(self, pod: Object, context: AdmissionContext) -> Object:
        """Return *pod* as admitted. The result shares all parts that admission leaves unchanged with *pod*."""
        content = encode(pod["spec"])
        involves_metadata = _LABEL_KEYS in content or context.limit_ranges_in(object_namespace(pod))
        if not involves_metadata and content in self._by_content:
            metadata = without_nulls(pod["metadata"])
            self._interner.share(metadata, pod["metadata"])
            return {**pod, "metadata": metadata, "spec": self._by_content[content]}
        admitted = default_and_mutate(pod, context)
        self._interner.share(admitted, pod)
        if not involves_metadata:
            self._by_content[content] = admitted["spec"]
        return admitted


def can_create(
    document: Document, obj: Object, namespace: str, namespaces: Collection[str], flaws: ProblemCollector
) -> bool:
    """Return True if ``kubectl apply`` would create *obj* in a running cluster; otherwise record the rejection.

    Unknown fields and missing namespaces are rejected. *namespaces* counts as complete only if it includes kube-system,
    which every cluster has.
    """
    if is_live(obj) or obj["kind"] == "Node":
        return True
    problems = [] if is_anonymised_manifest(document) else drop_unknown_fields(obj)[1]
    if namespace and "kube-system" in namespaces and namespace not in namespaces:
        hint = f"add its manifest, or run kubectl create namespace {namespace}"
        problems.append(FieldError("metadata.namespace", f'namespaces "{namespace}" not found', "", hint))
    if problems:
        flaws.reject(document, problems)
    return not problems


def is_anonymised_manifest(document: Document) -> bool:
    """Return True for a manifest of an anonymised snapshot, which lacks required fields and has placeholders."""
    return document.origin is not None and VALIDATED in mapping_at(document.value, "metadata", "annotations")


def reject_over_quota(
    written: Applied, replaced: Applied, stored: dict[Identity, Object], flaws: ProblemCollector
) -> None:
    """Remove the new objects that exceed a ResourceQuota from *stored*, and record the rejections in *flaws*.

    *written* has the objects from manifests. Those in *replaced* update a live object, so they are not new.
    """
    if not any(key[1] == "ResourceQuota" for key in stored):
        return
    created = written.keys() - existing_objects() - replaced.keys()
    new = {key: obj for key, obj in stored.items() if key in created and not is_live(written[key][1])}
    live = {key: obj for key, obj in stored.items() if key not in new}
    for key, reason in find_over_quota(live, new).items():
        flaws.reject(written[key][0], [FieldError("", reason, FORBIDDEN)])
        del stored[key]


def admit(
    document: Document,
    obj: Object,
    context: AdmissionContext,
    flaws: ProblemCollector,
    specs: AdmittedSpecs | None = None,
) -> Object | None:
    """Return *obj* as the API server would store it, or None if it is rejected.

    A workload's template becomes the pod that admission would create from it. Other live objects were admitted when
    they were created and are returned unchanged. For *specs*, see ``with_admitted_template``.
    """
    if obj["kind"] == "Namespace" and not is_from_server(obj) and (problems := list(validate_pod_security_labels(obj))):
        flaws.reject(document, problems)
        return None
    if not is_modelled(obj) or (is_from_server(obj) and obj["kind"] not in WORKLOADS):
        return obj
    note_count = len(flaws.notes)
    stored = _STORED.get(document, (obj, context), partial(_admit_once_per_load, document, obj, context, flaws, specs))
    if len(flaws.notes) > note_count:
        _STORED.forget(document)  # the next cluster needs these notes too
    return stored


def _admit_once_per_load(
    document: Document, obj: Object, context: AdmissionContext, flaws: ProblemCollector, specs: AdmittedSpecs | None
) -> Object | None:
    """Admit *obj*, unless an equal object of another input in the same ``shared_load_cache`` has been admitted."""
    cached = cache_for("stored")
    if cached is None:
        return _admit_uncached(document, obj, context, flaws, specs)
    key, note_count = ("stored", _cache_key(obj)), len(flaws.notes)
    if key in cached and cached[key][0] == context:
        return cached[key][1]
    stored = _admit_uncached(document, obj, context, flaws, specs)
    if len(flaws.notes) == note_count:
        cached[key] = context, stored, obj
    return stored


def _cache_key(obj: Object) -> bytes | int:
    """Return a key that equal manifests share, with 1 distinct from True. Any other object is keyed by its id."""
    if is_from_server(obj):
        return id(obj)
    try:
        return marshal.dumps(obj, 2)  # later marshal versions also encode which parts are shared
    except ValueError:  # a value that JSON lacks, such as a date
        return id(obj)


def _admit_uncached(
    document: Document, obj: Object, context: AdmissionContext, flaws: ProblemCollector, specs: AdmittedSpecs | None
) -> Object | None:
    """Validate and admit *obj* as ``admit`` describes, recording any rejection in *flaws*."""
    if not is_from_server(obj):
        is_anonymised = is_anonymised_manifest(document)
        written, undecoded = (obj, ()) if is_anonymised else drop_and_note_unknown_fields(document, obj, flaws)
        obj, problems = (written, undecoded) if undecoded else _default_and_validate(written, context)
        problems = [problem for problem in problems if not (is_anonymised and problem.reason == REQUIRED)]
        problems = problems or _conflicts(obj, context)
        if problems:
            flaws.reject(document, problems, needed=obj["kind"] == "Node")
            return None
        if obj["kind"] == "Pod":
            return {**obj, WRITTEN: written["spec"]}
    if obj["kind"] not in WORKLOADS:
        return obj
    try:
        return with_admitted_template(obj, context, specs)
    except READ_ERRORS as error:
        flaws.reject(document, explain_read_error(obj, error))
        return None


def drop_and_note_unknown_fields(
    document: Document, obj: Object, flaws: ProblemCollector
) -> tuple[Object, list[FieldError]]:
    """Drop and note unknown fields. Return the remaining object and the violations that prevent decoding it."""
    if not find_decoding_errors(obj):
        return obj, []
    obj, dropped = drop_unknown_fields(obj)
    for field in dropped:
        flaws.drop_field(document, field)
    return obj, find_decoding_errors(obj)


def find_violations(obj: Object) -> Sequence[FieldError]:
    """Return the decoding or validation violations of *obj*, without the defaults that other objects supply."""
    return find_decoding_errors(obj) or _default_and_validate(obj, AdmissionContext())[1]


def find_new_violations(before: Object, after: Object) -> list[FieldError]:
    """Return the violations of *after* in fields that were valid in *before*."""
    old_paths = {violation.path for violation in find_violations(before)}
    return [violation for violation in find_violations(after) if violation.path not in old_paths]


def _default_and_validate(obj: Object, context: AdmissionContext) -> tuple[Object, Sequence[FieldError]]:
    """Return a decodable *obj* with the server's defaults, and its validation violations."""
    try:
        completed = default_and_mutate(obj, context)
        return completed, validate_object(completed)
    except READ_ERRORS as error:
        return obj, explain_read_error(obj, error)


def _conflicts(obj: Object, context: AdmissionContext) -> Sequence[FieldError]:
    """Return violations that depend on other objects: a Service's used node port or a Pod's missing PriorityClass.

    Pods of controllers are not checked here, because their controller keeps retrying.
    """
    if obj["kind"] == "Service":
        return list(taken_node_port_violations(obj, context.taken_node_ports))
    name = (obj["spec"].get("priorityClassName") or "") if obj["kind"] == "Pod" else ""
    missing = missing_priority_class(name, [object_name(priority_class) for priority_class in context.priority_classes])
    return [FieldError("spec.priorityClassName", missing, FORBIDDEN)] if missing else []


def node_ports(services: Iterable[Object]) -> frozenset[int]:
    """Return the node ports that *services* use."""
    ports = (port for obj in services if lookup_kind(obj) for port in (obj.get("spec") or {}).get("ports") or ())
    return frozenset(port["nodePort"] for port in ports if port.get("nodePort"))


def check_change(before: Document, after: Document, *, allows_unknown_values: bool = False) -> None:
    """Raise ScenarioError for validation errors that *after* has and *before* did not have.

    A changed live object is validated too, because it is no longer what the server returned.
    """
    if not is_modelled(after.value):
        return
    violations = find_new_violations(convert_to_current_version(before.value), convert_to_current_version(after.value))
    violations = [violation for violation in violations if not (allows_unknown_values and violation.is_unknown_value)]
    if violations:
        ProblemCollector(strict=True).reject(after, violations)


def explain_read_error(obj: Object, error: Exception) -> Sequence[FieldError]:
    """Turn an *error* raised while reading an unvalidated object into violations that name the cause."""
    if isinstance(error, ScenarioError):
        return [FieldError(str(error.path), error.problem, UNDECODABLE)]
    try:
        problems = find_decoding_errors(obj) or validate_object(default_fields(obj))
    except READ_ERRORS:
        problems = []
    missing = f"missing field {error}" if isinstance(error, KeyError) else str(error)
    return problems or [FieldError("", f"cannot be read: {missing}", UNDECODABLE)]


def with_admitted_template(workload: Object, context: AdmissionContext, specs: AdmittedSpecs | None = None) -> Object:
    """Return *workload* with its template replaced by the admitted pod. The original spec is kept under WRITTEN.

    Admitting one pod per template makes creating pods in a simulation cheap. Through *specs*, workloads with equal pod
    specs, such as a Deployment and its ReplicaSet, share the admitted spec.
    """
    spec = workload["spec"]
    owner_spec = spec["jobTemplate"]["spec"] if workload["kind"] == "CronJob" else spec
    template = owner_spec.get("template") or {}
    metadata = {**(template.get("metadata") or {}), "namespace": object_namespace(workload)}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template.get("spec") or {}}
    admitted = default_and_mutate(pod, context) if specs is None else specs.admit(pod, context)
    owner_spec = {
        **owner_spec,
        "template": {"metadata": admitted["metadata"], "spec": admitted["spec"], WRITTEN: pod["spec"]},
    }
    if workload["kind"] == "CronJob":
        owner_spec = {**spec, "jobTemplate": {**spec["jobTemplate"], "spec": owner_spec}}
    return {**workload, "spec": owner_spec}


def find_over_quota(live: Mapping[Identity, Object], new: Mapping[Identity, Object]) -> dict[Identity, str]:
    """Create the *new* objects in order next to the *live* ones, and return the quota message for each rejection.

    A new quota counts everything that exists by then and applies to what follows. Usage is summed from the live
    objects, not read from ``status.used``, because a manifest may stand for an existing object that the input lacks.
    Pods of controllers are checked when they are created.
    """
    limited = {key[2] for key in (*live, *new) if key[1] == "ResourceQuota"} & {key[2] for key in new}
    present = defaultdict[str, list[Object]](list)
    for key, obj in live.items():
        if key[2] in limited:
            present[key[2]].append(obj)
    counted = {namespace: _quotas_and_usage(present[namespace]) for namespace in limited}
    reasons = {}
    for key, obj in new.items():
        namespace = key[2]
        if namespace not in limited:
            continue
        quotas, used = counted[namespace]
        if denial := check_quotas(quotas, used, obj):
            reasons[key] = denial.problem
            continue
        present[namespace].append(obj)
        if key[1] == "ResourceQuota":
            counted[namespace] = _quotas_and_usage(present[namespace])
        else:
            counted[namespace] = quotas, add_usage(used, _quota_usage(obj, quotas))
    return reasons


def _quotas_and_usage(objects: Sequence[Object]) -> tuple[list[ScopedQuota], UsageByQuota]:
    """Return the quotas among the *objects* of one namespace, and the total usage of those objects."""
    quotas = [parse_quota(obj) for obj in objects if obj["kind"] == "ResourceQuota"]
    return quotas, reduce(add_usage, (_quota_usage(obj, quotas) for obj in objects), {})


def _quota_usage(obj: Object, quotas: list[ScopedQuota]) -> UsageByQuota:
    """Return what *obj* uses of *quotas*. Finished pods and unreadable objects use nothing."""
    try:
        is_finished = obj["kind"] == "Pod" and (obj.get("status") or {}).get("phase") in ("Succeeded", "Failed")
        return {} if is_finished else usage_by_quota(quotas, obj)
    except READ_ERRORS:
        return {}
