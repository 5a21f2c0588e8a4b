"""Anonymise a snapshot, so that it can be shared and still gives the same results.

Only the fields listed in ``kept_fields`` survive, so a field that a later Kubernetes adds is dropped by default. The
actions in ``values`` mark the private words in those fields, and ``replacement`` then assigns their pseudonyms.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import Any

from msgspec import Struct, convert, field
from msgspec.json import decode, encode

from gxsim.analysis.inputs.rbac.privileges import SYSTEM_ADMIN_PREFIXES, SYSTEM_NAME_PREFIXES
from gxsim.analysis.inputs.rbac.resources import URL_VERBS, VERBS, list_resources, list_subresources
from gxsim.commands.inputs.snapshot.custom_resources import (
    GATEWAY_FIELDS,
    REPORT_FIELDS,
    VPA_RESOURCE,
    ProfileWords,
    reduce_release,
)
from gxsim.commands.inputs.snapshot.kept_fields import KINDS, structs
from gxsim.commands.inputs.snapshot.node_pools import anonymise_status, with_saved_settings
from gxsim.commands.inputs.snapshot.replacement import NameMarker, assign_pseudonyms, substitute_pseudonyms
from gxsim.commands.inputs.snapshot.saved_dependencies import annotate_dependencies, with_metadata
from gxsim.commands.inputs.snapshot.snapshot_file import BuiltSnapshot
from gxsim.commands.inputs.snapshot.values import (
    ACTIONS,
    NUMBER_OPERATORS,
    Action,
    Context,
    group_name,
    kind,
    name,
    word,
)
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.kinds import unqualified_kind
from gxsim.kube.decode.pods import MIRROR
from gxsim.loader.files.documents import Document
from gxsim.loader.files.live_releases import is_live_release
from gxsim.loader.node_pools.karpenter import KINDS as KARPENTER_KINDS
from gxsim.loader.node_pools.karpenter import is_karpenter_object
from gxsim.loader.node_pools.node_groups import is_status
from gxsim.loader.objects.announcements import ANNOUNCEMENT_FIELDS
from gxsim.loader.objects.cni_policies import minimal_spec
from gxsim.loader.objects.devices import is_device_object
from gxsim.loader.objects.ingresses import GATEWAY_ROUTES, is_traefik_route
from gxsim.loader.objects.network_policies import is_network_policy, parse_network_policy
from gxsim.loader.objects.objects import PASSIVE_KINDS, POLICIES, READ_ERRORS, pod_spec_path
from gxsim.loader.objects.precedence import is_from_server
from gxsim.loader.objects.rbac import bootstrap_policy
from gxsim.loader.operators import longhorn_disks
from gxsim.loader.operators.documents import is_operator_profile, read_profiles, resource_name
from gxsim.model.base.notes import FILE, LEFT_OUT, GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.hpa import SCALED_OBJECT
from gxsim.model.k8s.rbac import ACCOUNT_PREFIX, ACCOUNTS, ANONYMOUS, ANY, NODE_PREFIX, NODES, Binding, RbacRule, Role
from gxsim.model.k8s.snapshot_header import VALIDATED, SavedGap, SnapshotHeader
from gxsim.model.k8s.status_reports import CLUSTER_OPERATOR, FOUNDATION_OPERATORS
from gxsim.util.nested_fields import mapping_at


def access_name(value: Any, context: Context) -> Any:
    """Anonymise the name of an RBAC role, binding, subject or resource. Built-in names and prefixes are kept."""
    if value in _builtin_rbac_names():
        return value
    if value.startswith(ACCOUNT_PREFIX):
        namespace, colon, account = value.removeprefix(ACCOUNT_PREFIX).partition(":")
        return f"{ACCOUNT_PREFIX}{name(namespace, context)}{colon}{access_name(account, context)}"
    prefixes = (f"{ACCOUNTS}:", NODE_PREFIX, *SYSTEM_NAME_PREFIXES, *SYSTEM_ADMIN_PREFIXES)
    prefix = next((known for known in prefixes if value.startswith(known)), "")
    return f"{prefix}{name(value.removeprefix(prefix), context)}"


def access_word(value: Any, context: Context) -> Any:
    """Anonymise an RBAC verb, API group, resource or URL. Built-in words are kept."""
    return "/".join(
        part if part.rstrip(ANY) in _builtin_rbac_words() else name(part, context) for part in value.split("/")
    )


def _builtin_rules() -> list[RbacRule]:
    return [rule for role in bootstrap_policy() if isinstance(role, Role) for rule in role.rules]


@cache
def _builtin_rbac_names() -> frozenset[str]:
    """Return the names that appear in the default RBAC policy of Kubernetes."""
    subjects = (subject for obj in bootstrap_policy() if isinstance(obj, Binding) for subject in obj.subjects)
    named = (name for rule in _builtin_rules() for name in rule.resource_names)
    return frozenset((ANONYMOUS, NODES, *named, *(obj.name for obj in (*bootstrap_policy(), *subjects))))


@cache
def _builtin_rbac_words() -> frozenset[str]:
    """Return the verbs, resources, API groups and URL segments of Kubernetes itself."""
    rules = _builtin_rules()
    words = [
        *VERBS,
        *URL_VERBS,
        *list_subresources(ANY, ()),
        *list_subresources("pods", ()),
        *list_subresources("nodes", ()),
    ]
    words += [word for resource in list_resources((), rules) for word in (resource.plural, resource.group)]
    words += [part for rule in rules for text in (*rule.verbs, *rule.urls) for part in text.split("/")]
    return frozenset(words)


ACCESS_ACTIONS: Mapping[str, Action] = {function.__name__: function for function in (access_name, access_word)}


Object = Mapping[str, Any]
OWNERS_WITHOUT_ORDINALS = ("ReplicaSet", "DaemonSet", "Job", "Node")  # the names of their pods do not end in an ordinal
CONSTANT = re.compile(r"[\w.:+,%-]*")  # an API constant, a quantity or a timestamp
WITHHELD = "(anonymised)"  # stands for the cause of a gap
REVISION = "gxsim/revision"  # marks templates that differ only in dropped fields


def anonymise_snapshot(
    objects: Iterable[Object], origin: SnapshotHeader, known: Mapping[str, str] | None = None
) -> BuiltSnapshot:
    """Keep only the fields of *objects* that gxsim reads, and replace all names, addresses and images.

    Words that are *known* from an earlier snapshot keep their pseudonyms. An OperatorProfile among *objects* is not
    saved, but the words and fields that it reads are kept. Raise ScenarioError for a malformed object.
    """
    documents = [Document(dict(obj), "") for obj in objects]
    profiles = ProfileWords.for_profiles(read_profiles(documents))
    objects = [document.value for document in documents if not is_operator_profile(document)]
    objects = [obj for obj in objects if not is_device_object(obj)]  # Selectors cannot be anonymised.
    objects = annotate_dependencies(objects, complete=True)
    objects = [
        obj
        for obj in objects
        if is_supported_kind(obj)
        or is_network_policy(obj)
        or obj["kind"] not in (*PASSIVE_KINDS, *POLICIES)
        or resource_name(obj) in REPORT_FIELDS
    ]
    try:
        context, revisions = _build_context(objects, profiles), RevisionMarker()
        statuses = anonymise_status(objects, context)
        objects = [with_saved_settings(dict(obj)) for obj in objects if not is_status(obj)]
    except READ_ERRORS as error:
        raise ScenarioError("the input", f"contains an invalid object: {error}") from None
    kept, invalid = [], find_invalid_objects(origin.gaps)
    for obj in objects:
        try:
            kept.append(_anonymise_object(obj, replace(context, namespace=object_namespace(obj)), revisions))
        except READ_ERRORS as error:
            raise ScenarioError(f"{obj['kind']} {obj['metadata']['name']}", f"cannot be read: {error}") from None
        if _is_valid_manifest(obj, invalid):
            kept[-1] = with_metadata(kept[-1], annotations={VALIDATED: "true"})
    header = [name(text, context) for text in (origin.context, origin.namespace)]
    gaps = [_anonymise_gap(gap, context) for gap in origin.gaps]
    marked = encode([[*kept, *statuses], header, gaps]).decode()
    words = assign_pseudonyms(marked, known or {})
    kept, (kube_context, namespace), new_gaps = decode(substitute_pseudonyms(marked, words))
    origin = replace(origin, context=kube_context, namespace=namespace, api_versions=())
    return BuiltSnapshot(kept, replace(origin, gaps=convert(new_gaps, tuple[SavedGap, ...])), words)


def _anonymise_gap(gap: SavedGap, context: Context) -> SavedGap:
    """Replace the names of the objects of *gap*, and drop its texts, which may quote anything."""

    def anonymise_ref(ref: ObjectRef) -> ObjectRef:
        if ref.kind == FILE:
            return ObjectRef(FILE, "", word(ref.name, context))
        return ObjectRef(kind(ref.kind, context), name(ref.namespace, context), name(ref.name, context))

    objects = tuple(map(anonymise_ref, gap.objects))
    subject = objects[0].with_kind if objects else "a part of the input"
    cause = WITHHELD if gap.cause else ""
    if gap.closed_by:
        subject = cause = f"the {gap.closed_by} that the snapshot was saved with"
    scope = tuple(map(anonymise_ref, gap.scope))
    detail = f"the gap {gap.reason}, whose details are not shared"
    return replace(gap, objects=objects, cause=cause, subject=subject, detail=detail, scope=scope)


# ---- Facts about the whole cluster ----


def _build_context(objects: Sequence[Object], profiles: ProfileWords) -> Context:
    """Collect the facts about all *objects* that anonymising any one of them needs, such as Service names and ports."""
    services = {(object_namespace(obj), obj["metadata"]["name"]) for obj in objects if obj["kind"] == "Service"}
    stateful_sets = {obj["metadata"]["name"] for obj in objects if obj["kind"] == "StatefulSet"}
    members = {
        pod["name"]
        for pod in (obj["metadata"] for obj in objects if obj["kind"] == "Pod")
        if not any(owner.get("kind") in OWNERS_WITHOUT_ORDINALS for owner in pod.get("ownerReferences") or ())
    }
    compared = {key for obj in filter(is_supported_kind, objects) for key in _numeric_label_keys(obj)}
    specs = (obj.get("spec") or {} for obj in objects if obj["kind"] == "Service")
    listed = (port for spec in specs for port in spec.get("ports") or ())
    ports = {str(port.get(field)) for port in listed for field in ("port", "targetPort")}
    policies = (parse_network_policy(obj) for obj in objects if is_network_policy(obj))
    rules = (rule for policy in policies for rule in (*(policy.ingress or ()), *(policy.egress or ())))
    blocks = (block for rule in rules if rule.peers for block in rule.peers.blocks)
    has_blocks = any(block.excepted or not block.cidr.endswith("/0") for block in blocks)
    pods = (obj["metadata"] for obj in objects if obj["kind"] == "Pod")
    names = NameMarker(stateful_sets, members, {pod["name"] for pod in pods if _is_static(pod)})
    return Context(names, profiles, compared, services, ports, has_blocks=has_blocks)


def _is_static(metadata: Object) -> bool:
    owners = metadata.get("ownerReferences") or ()
    return MIRROR in (metadata.get("annotations") or {}) or any(owner.get("kind") == "Node" for owner in owners)


def _numeric_label_keys(obj: Object) -> Iterator[str]:
    """Yield the label keys that the node affinity of a pod or a workload compares numerically."""
    affinity = mapping_at(obj, *pod_spec_path(obj["kind"]), "affinity", "nodeAffinity")
    selector = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    preferred = affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ()
    terms = [*(selector.get("nodeSelectorTerms") or ()), *(term.get("preference") or {} for term in preferred)]
    for requirement in (requirement for term in terms for requirement in term.get("matchExpressions") or ()):
        if requirement.get("operator") in NUMBER_OPERATORS:
            yield requirement["key"]


# ---- Single objects ----


def _anonymise_object(obj: Object, context: Context, revisions: RevisionMarker) -> dict[str, Any]:
    """Anonymise one object. Of a kind that gxsim does not read, only the metadata is kept.

    A CNI plugin's network policy also keeps a minimal spec. *revisions* keeps different pod templates distinct.
    """
    if is_karpenter_object(obj):
        kept = _apply_action(obj, "NodeClass" if obj["kind"].endswith("NodeClass") else obj["kind"], context)
        return {"apiVersion": f"{KARPENTER_KINDS[obj['kind']]}/v1", "kind": obj["kind"], **kept}
    if is_live_release(obj):
        kept = _apply_action(reduce_release(obj), "Release", context)
        return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **kept}
    known = is_supported_kind(obj)
    if not known and context.profiles.resources.is_read(obj):
        return _anonymise_operator_resource(obj, context)
    if not known and is_network_policy(obj):
        kept = _apply_action({"metadata": obj["metadata"], "spec": minimal_spec(obj)}, "PluginPolicy", context)
        return {"apiVersion": obj["apiVersion"], "kind": unqualified_kind(obj), **kept}
    group, slash, version = str(obj.get("apiVersion", "")).rpartition("/")
    new_kind = kind(obj["kind"], context)
    new_group = group if _is_builtin_group(group) else name(group, context)
    kept = _apply_action(obj, obj["kind"] if known or obj["kind"] == SCALED_OBJECT else "Other", context)
    spec, kept_spec = obj.get("spec") or {}, kept.get("spec") or {}
    if obj["kind"] == "CronJob":
        spec, kept_spec = spec["jobTemplate"]["spec"], kept_spec["jobTemplate"]["spec"]
    if known and spec.get("template"):
        revisions.mark(spec["template"], kept_spec["template"])
    return {"apiVersion": f"{new_group}{slash}{version}", "kind": new_kind, **kept}


def _is_valid_manifest(obj: Object, invalid: Collection[ObjectRef]) -> bool:
    """Return True if *obj* will be validated on loading, unlike a live object, and passed that in the input."""
    return is_supported_kind(obj) and not is_from_server(obj) and not is_among(obj, invalid)


def is_among(obj: Object, refs: Collection[ObjectRef]) -> bool:
    """Return True if one of *refs* names *obj*, with or without its default namespace."""
    namespaces = (object_namespace(obj), obj["metadata"].get("namespace") or "")
    return any(ObjectRef(obj["kind"], namespace, obj["metadata"]["name"]) in refs for namespace in namespaces)


def find_invalid_objects(gaps: Iterable[SavedGap]) -> set[ObjectRef]:
    """Return the objects that *gaps* leave out, because their manifests are invalid."""
    reasons = (GapReason.SKIPPED_WORKLOAD.value, GapReason.SKIPPED_OBJECT.value)
    return {ref for gap in gaps if gap.category == LEFT_OUT and gap.reason in reasons for ref in gap.objects}


def _anonymise_operator_resource(obj: Object, context: Context) -> dict[str, Any]:
    """Anonymise a custom resource that a profile reads. It keeps its name if the profile asks for it."""
    fields = context.profiles.resources.reduce(obj)
    header = {field: fields.pop(field) for field in ("apiVersion", "kind")}
    metadata = header["metadata"] = _apply_action(fields.pop("metadata"), "ObjectMeta", context)
    if resource_name(obj) in ANNOUNCEMENT_FIELDS:
        return header | {"spec": _apply_action(fields.get("spec") or {}, "Announcement", context)}
    if resource_name(obj) in REPORT_FIELDS:
        if obj["kind"] == CLUSTER_OPERATOR and obj["metadata"]["name"] in FOUNDATION_OPERATORS:
            metadata["name"] = obj["metadata"]["name"]
        return header | _apply_action(fields, "Reporter", context)
    if resource_name(obj) == VPA_RESOURCE:
        return header | _apply_action(fields, "Vpa", context)
    if resource_name(obj) == longhorn_disks.NODE:
        return header | _apply_action(fields, "LonghornNode", context)
    if is_traefik_route(obj):
        return header | _apply_action(fields, "TraefikRoute", context)
    if obj["kind"] in GATEWAY_ROUTES:
        return header | {"spec": _apply_action(fields.get("spec") or {}, "RouteSpec", context)}
    if resource_name(obj) in context.profiles.resources.names:
        metadata["name"] = obj["metadata"]["name"]
    elif resource_name(obj) not in GATEWAY_FIELDS:
        metadata["name"] = group_name(obj["metadata"]["name"], context)
    return header | _apply_action(fields, "operator_setting", context)


def is_supported_kind(obj: Object) -> bool:
    """Return True if gxsim reads objects of this kind. A custom resource with the same kind name does not count."""
    return obj["kind"] in KINDS and _is_builtin_group(str(obj.get("apiVersion", "")).rpartition("/")[0])


def _is_builtin_group(group: str) -> bool:
    """Return True if the API group belongs to Kubernetes. Other groups must have their own domain."""
    return "." not in group or group.endswith(".k8s.io")


def _apply_action(value: Any, action: str, context: Context) -> Any:
    """Anonymise *value* recursively according to *action*, which is written as in ``kept_fields``."""
    if value is None:
        return None
    if not action:
        return name(value, context) if isinstance(value, str) and not CONSTANT.fullmatch(value) else value
    if action[0] == "[":
        return [_apply_action(element, action[1:-1], context) for element in value]
    if act := ACTIONS.get(action) or ACCESS_ACTIONS.get(action):
        return act(value, context)
    fields = structs()[action]
    kept = {key: _apply_action(child, fields[key], context) for key, child in value.items() if key in fields}
    return {key: child for key, child in kept.items() if child is not None}


class RevisionMarker(Struct):
    """Keeps pod templates distinct that would become equal once fields are dropped, as after a rollout."""

    specs: dict[bytes, dict[bytes, int]] = field(default_factory=dict)
    annotations: dict[bytes, dict[bytes, int]] = field(default_factory=dict)

    def mark(self, template: Object, kept: dict[str, Any]) -> None:
        """Keep pod templates distinct that differ only in fields that anonymising removes.

        *kept* is the anonymised *template*. If a different template was anonymised to the same, a revision number is
        added to *kept* in place, as an environment variable or an annotation.
        """
        containers = kept["spec"].get("containers")
        number = _variant_index(self.specs, kept["spec"], template["spec"])
        if number and containers:
            containers[0]["env"] = [*(containers[0].get("env") or ()), {"name": REVISION, "value": str(number)}]
        metadata = kept.setdefault("metadata", {})
        original = (template.get("metadata") or {}).get("annotations") or {}
        number = _variant_index(self.annotations, metadata.get("annotations") or {}, original)
        if number:
            metadata["annotations"] = {**(metadata.get("annotations") or {}), REVISION: str(number)}


def _variant_index(seen: dict[bytes, dict[bytes, int]], kept: Object, original: Object) -> int:
    """Return the index of *original* among the distinct originals that were anonymised to *kept*."""
    others = seen.setdefault(encode(kept, order="sorted"), {})
    return others.setdefault(encode(original, order="sorted"), len(others))
