"""A snapshot without names and values of its owner, from which gxsim gives the same answers."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from msgspec.json import decode, encode

from gxsim.analysis.snapshot.access_values import ACCESS_ACTIONS
from gxsim.analysis.snapshot.kept_fields import KINDS, structs
from gxsim.analysis.snapshot.replacement import Names, filled, replacements
from gxsim.analysis.snapshot.saved_needs import with_saved_needs
from gxsim.analysis.snapshot.values import ACTIONS, NUMBER_OPERATORS, Context, kind, name
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.loader.objects.cni_policies import plain_spec
from gxsim.loader.objects.network_policies import is_network_policy, network_policy
from gxsim.loader.objects.objects import NAMED_ONLY, POLICIES, READ_ERRORS
from gxsim.model.k8s.snapshot_header import Origin

Object = Mapping[str, Any]
WITHOUT_NUMBERS = ("ReplicaSet", "DaemonSet", "Job", "Node")  # owners whose pods have names that end at random
CONSTANT = re.compile(r"[\w.:+,%-]*")  # of the API, a quantity or a time
REVISION = "gxsim/revision"  # annotation and variable that tell templates apart which differ only in what is dropped


@dataclass(frozen=True, slots=True)
class Anonymised:
    """The ``objects`` and ``origin`` of a snapshot as others may read them, and what ``replacements`` stand for."""

    objects: list[dict[str, Any]]
    origin: Origin
    replacements: dict[str, str]


def anonymised(objects: Iterable[Object], origin: Origin, known: Mapping[str, str] | None = None) -> Anonymised:
    """*objects* with the fields that gxsim reads, all names, addresses and images replaced.

    What is *known* by its replacement in another snapshot gets the same one here. Raises ScenarioError for an object
    that no server has returned so.
    """
    objects = with_saved_needs([dict(obj) for obj in objects], complete=True)
    objects = [
        obj for obj in objects if is_read(obj) or is_network_policy(obj) or obj["kind"] not in (*NAMED_ONLY, *POLICIES)
    ]
    try:
        context, revisions = _context(objects), Revisions()
    except READ_ERRORS as error:
        raise ScenarioError("the input", f"contains an invalid object: {error}") from None
    kept = []
    for obj in objects:
        try:
            kept.append(_object(obj, replace(context, namespace=namespace_of(obj)), revisions))
        except READ_ERRORS as error:
            raise ScenarioError(f"{obj['kind']} {obj['metadata']['name']}", f"cannot be read: {error}") from None
    about = [name(text, context) for text in (origin.context, origin.namespace)]
    marked = encode([kept, about]).decode()
    words = replacements(marked, known or {})
    kept, (own_context, namespace) = decode(filled(marked, words))
    return Anonymised(kept, replace(origin, context=own_context, namespace=namespace, api_versions=()), words)


# ---- what has to be known of all objects before the first is rewritten ----------------------------------------------


def _context(objects: Sequence[Object]) -> Context:
    services = {(namespace_of(obj), obj["metadata"]["name"]) for obj in objects if obj["kind"] == "Service"}
    stateful_sets = {obj["metadata"]["name"] for obj in objects if obj["kind"] == "StatefulSet"}
    members = {
        pod["name"]
        for pod in (obj["metadata"] for obj in objects if obj["kind"] == "Pod")
        if not any(owner.get("kind") in WITHOUT_NUMBERS for owner in pod.get("ownerReferences") or ())
    }
    compared = {key for obj in objects for key in _compared(_pod_spec(obj))}
    specs = (obj.get("spec") or {} for obj in objects if obj["kind"] == "Service")
    listed = (port for spec in specs for port in spec.get("ports") or ())
    ports = {str(port.get(field)) for port in listed for field in ("port", "targetPort")}
    policies = (network_policy(obj) for obj in objects if is_network_policy(obj))
    rules = (rule for policy in policies for rule in (*(policy.ingress or ()), *(policy.egress or ())))
    blocks = (block for rule in rules if rule.peers for block in rule.peers.blocks)
    has_blocks = any(block.excepted or not block.cidr.endswith("/0") for block in blocks)
    return Context(Names(stateful_sets, members), compared, services, ports, has_blocks=has_blocks)


def _pod_spec(obj: Object) -> Object:
    """The spec of a pod, or that of the pods of a workload; empty for other objects."""
    spec = obj.get("spec") or {}
    if obj["kind"] == "CronJob":
        spec = spec["jobTemplate"]["spec"]
    return spec if obj["kind"] == "Pod" else (spec.get("template") or {}).get("spec") or {}


def _compared(pod_spec: Object) -> Iterator[str]:
    """The keys of labels that a node affinity compares as numbers."""
    affinity = (pod_spec.get("affinity") or {}).get("nodeAffinity") or {}
    selector = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    preferred = affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ()
    terms = [*(selector.get("nodeSelectorTerms") or ()), *(term.get("preference") or {} for term in preferred)]
    for requirement in (requirement for term in terms for requirement in term.get("matchExpressions") or ()):
        if requirement.get("operator") in NUMBER_OPERATORS:
            yield requirement["key"]


# ---- one object -----------------------------------------------------------------------------------------------------


def _object(obj: Object, context: Context, revisions: "Revisions") -> dict[str, Any]:
    """One object; of a kind that gxsim does not read only its name."""
    known = is_read(obj)
    if not known and is_network_policy(obj):
        kept = _kept({"metadata": obj["metadata"], "spec": plain_spec(obj)}, "PluginPolicy", context)
        return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **kept}
    group, slash, version = str(obj.get("apiVersion", "")).rpartition("/")
    own_kind = kind(obj["kind"], context)
    own_group = group if _is_of_kubernetes(group) else name(group, context)
    kept = _kept(obj, obj["kind"] if known else "Other", context)
    spec, kept_spec = obj.get("spec") or {}, kept.get("spec") or {}
    if obj["kind"] == "CronJob":
        spec, kept_spec = spec["jobTemplate"]["spec"], kept_spec["jobTemplate"]["spec"]
    if known and spec.get("template"):
        revisions.tell_apart(spec["template"], kept_spec["template"])
    return {"apiVersion": f"{own_group}{slash}{version}", "kind": own_kind, **kept}


def is_read(obj: Object) -> bool:
    """Whether *obj* is of a kind that gxsim reads, not one of another API with the same name."""
    return obj["kind"] in KINDS and _is_of_kubernetes(str(obj.get("apiVersion", "")).rpartition("/")[0])


def _is_of_kubernetes(group: str) -> bool:
    """Whether an API group is one of Kubernetes itself: others need a domain."""
    return "." not in group or group.endswith(".k8s.io")


def _kept(value: Any, action: str, context: Context) -> Any:
    """What stays of *value*: ``kept_fields`` says what the *action* is."""
    if value is None:
        return None
    if not action:
        return name(value, context) if isinstance(value, str) and not CONSTANT.fullmatch(value) else value
    if action[0] == "[":
        return [_kept(own, action[1:-1], context) for own in value]
    if act := ACTIONS.get(action) or ACCESS_ACTIONS.get(action):
        return act(value, context)
    fields = structs()[action]
    kept = {key: _kept(own, fields[key], context) for key, own in value.items() if key in fields}
    return {key: own for key, own in kept.items() if own is not None}


@dataclass(slots=True)
class Revisions:
    """Pod templates: by what stays of them, the different ones that it stands for."""

    specs: dict[bytes, dict[bytes, int]] = field(default_factory=dict)
    annotations: dict[bytes, dict[bytes, int]] = field(default_factory=dict)

    def tell_apart(self, template: Object, kept: dict[str, Any]) -> None:
        """Number the *kept* part of *template* where others differ only in what is dropped, as after a rollout."""
        containers = kept["spec"].get("containers")
        number = _number(self.specs, kept["spec"], template["spec"])
        if number and containers:
            containers[0]["env"] = [*(containers[0].get("env") or ()), {"name": REVISION, "value": str(number)}]
        metadata = kept.setdefault("metadata", {})
        original = (template.get("metadata") or {}).get("annotations") or {}
        number = _number(self.annotations, metadata.get("annotations") or {}, original)
        if number:
            metadata["annotations"] = {**(metadata.get("annotations") or {}), REVISION: str(number)}


def _number(seen: dict[bytes, dict[bytes, int]], kept: Object, original: Object) -> int:
    """How many others with the same *kept* part came before the first *original* like this."""
    others = seen.setdefault(encode(kept, order="sorted"), {})
    return others.setdefault(encode(original, order="sorted"), len(others))
