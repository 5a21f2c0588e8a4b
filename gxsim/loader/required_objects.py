"""ServiceAccounts, ConfigMaps and Secrets that new pods need and that the input lacks.

Every namespace has the ServiceAccount ``default`` and the ConfigMap ``kube-root-ca.crt`` (kubernetes pkg/controller/
serviceaccount and pkg/controller/certificates/rootcacertpublisher). An export with one of them is taken to have all
of that kind and namespace: what it lacks is missing. A file has all Secrets of a namespace if it has most of those that
running pods there needed to start: its own pods, or without any those of the other files. One Secret alone in a file
was asked for by name. Anything else is taken to exist, and a note says so.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cache
from typing import Any, NamedTuple, TypeVar

from gxsim.api.context import name_of, namespace_of
from gxsim.loader.documents import Document
from gxsim.loader.precedence import is_returned
from gxsim.model.cluster import Cluster, Workload
from gxsim.model.notes import ABOUT_START_UPS, ASSUMED, LEFT_OUT, Note
from gxsim.model.pod import Pod, PodTemplate

Object = Mapping[str, Any]
Key = tuple[str, str, str]  # kind, namespace, name
FieldPath = tuple[str | int, ...]
User = TypeVar("User", Workload, Pod)

ACCOUNT = "ServiceAccount"
_NO_ACCOUNT = "error looking up service account"
IN_EACH_NAMESPACE = {ACCOUNT: "default", "ConfigMap": "kube-root-ca.crt"}
_REFERENCES = {
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), "ConfigMap"),
    **dict.fromkeys(("secret", "secretRef", "secretKeyRef"), "Secret"),
}


class Required(NamedTuple):
    """An object that a pod cannot do without, or one *key* of it."""

    kind: str
    namespace: str
    name: str
    key: str = ""

    @property
    def subject(self) -> str:
        return f"{f'key {self.key} of ' if self.key else ''}{self.kind} {self.namespace}/{self.name}"

    @property
    def message(self) -> str:
        """What admission (plugin/pkg/admission/serviceaccount) or the kubelet (kubelet_pods.go) says without it."""
        if self.key:
            return f"couldn't find key {self.key} in {self.kind} {self.namespace}/{self.name}"
        not_found = f'{self.kind.lower()} "{self.name}" not found'
        if self.kind == ACCOUNT:
            return f"{_NO_ACCOUNT} {self.namespace}/{self.name}: {not_found}"
        return not_found


def whole_lists(objects: Iterable[tuple[Document, Object]]) -> frozenset[tuple[str, str]]:
    """The kinds and namespaces of which *objects* have all; ``gxsim snapshot`` keeps some ConfigMaps at most."""
    lists = set[tuple[str, str]]()
    secrets, pods = defaultdict[tuple[str, str], set[str]](set), defaultdict[tuple[str, str], list[Object]](list)
    all_pods, sizes = defaultdict[str, list[Object]](list), Counter[str]()
    for document, obj in objects:
        kind = obj["kind"]
        sizes[document.file] += 1
        if not (kind in ("Pod", "Secret") or (kind in IN_EACH_NAMESPACE and name_of(obj) == IN_EACH_NAMESPACE[kind])):
            continue
        if not (kind in document.origin.kinds if document.origin else is_returned(obj)):
            continue
        if kind == "Secret":
            secrets[document.file, namespace_of(obj)].add(name_of(obj))
        elif kind == "Pod":
            pods[document.file, namespace_of(obj)].append(obj)
            all_pods[namespace_of(obj)].append(obj)
        else:
            lists.add((kind, namespace_of(obj)))
    needed_by_all = cache(lambda namespace: _needed_secrets(all_pods[namespace]))
    for (file, namespace), names in secrets.items():
        own = pods[file, namespace]
        needed = _needed_secrets(own) if own else needed_by_all(namespace)
        if sizes[file] > 1 and 2 * len(needed & names) > len(needed):
            lists.add(("Secret", namespace))
    return frozenset(lists)


def _needed_secrets(pods: Iterable[Object]) -> set[str]:
    """The names of the Secrets without which those of *pods* that run had not started."""
    specs = (pod.get("spec") or {} for pod in pods if (pod.get("status") or {}).get("phase") == "Running")
    references = (one for spec in specs for kind, one, _ in _references(spec) if kind == "Secret")
    return {_name_in(one) for one in references if not one.get("optional")}


def with_required_objects(
    cluster: Cluster, edited: Collection[Key] = (), before: Iterable[Workload] = ()
) -> tuple[Cluster, list[Note]]:
    """*cluster*, in which new templates say what they are known to lack, and a note on each object that is lacking.

    New are the templates of manifests, and those of the *edited* objects. What running pods use, and what the workloads
    *before* the edit needed, is asked for when a pod is created (``without_account``, ``missing_configuration``).
    """
    workloads = [one for one in cluster.workloads if one.full_key in edited or _has_new_template(one)]
    pods = [pod for pod in cluster.pods if not pod.node_name and not pod.uid and pod.owner is None]
    users: list[Workload | Pod] = [*workloads, *pods]
    needs = {user.template: [*lacking_objects(cluster, user.template)] for user in users}
    namespaces = {template.namespace for template, lacking in needs.items() if lacking}
    old = {one.template for one in before} | {one.live.template for one in workloads if one.live}
    old |= {pod.template for pod in cluster.pods if namespaces and pod.node_name and pod.ready}
    known = [template for template in old if template.namespace in namespaces and not _is_marked(template)]
    used = {required for template in known for required in lacking_objects(cluster, template)}
    notes, changed = dict[Required, Note](), _repaired(cluster)
    for user in users:
        for required in (required for required in needs[user.template] if required not in used):
            missing = is_missing(cluster, required)
            notes.setdefault(required, _note(required, user.source, missing=missing, first=bool(old)))
            if missing:
                changed.setdefault(user.template, _marked(user.template, required))
    if changed:
        cluster = replace(
            cluster, workloads=_with_templates(cluster.workloads, changed), pods=_with_templates(cluster.pods, changed)
        )
    refused = [pod for pod in cluster.pods if changed and pod.template.refusal and pod.owner is None]
    cluster = replace(cluster, pods=tuple(pod for pod in cluster.pods if pod not in refused)) if refused else cluster
    return cluster, [*map(_left_out, refused), *notes.values()]


def _with_templates(users: Iterable[User], changed: Mapping[PodTemplate, PodTemplate]) -> tuple[User, ...]:
    return tuple(replace(one, template=changed[one.template]) if one.template in changed else one for one in users)


def _is_marked(template: PodTemplate) -> bool:
    return bool(template.unconfigured) or template.refusal.startswith(_NO_ACCOUNT)


def _repaired(cluster: Cluster) -> dict[PodTemplate, PodTemplate]:
    """The templates that lacked what a later change has added, each with one that no longer says so."""
    marked = (workload.template for workload in cluster.workloads if _is_marked(workload.template))
    return {
        template: replace(template, unconfigured="", refusal=template.refusal if template.unconfigured else "")
        for template in marked
        if not lacks_for_certain(cluster, template)
    }


def lacks_for_certain(cluster: Cluster, template: PodTemplate) -> bool:
    """Whether *template* needs an object that is known to be missing in *cluster*."""
    return any(is_missing(cluster, one) for one in lacking_objects(cluster, template))


def without_account(cluster: Cluster, template: PodTemplate) -> str:
    """Why new pods of *template* are refused where their ServiceAccount is known to be missing; else empty."""
    is_listed = (ACCOUNT, template.namespace) in cluster.whole_lists
    first = next(lacking_objects(cluster, template), None) if is_listed else None
    return first.message if first and first.kind == ACCOUNT else ""


def is_missing(cluster: Cluster, required: Required) -> bool:
    """Whether what *cluster* lacks is known not to exist: by a whole list, or as a key of an export that has others."""
    if not required.key:
        return (required.kind, required.namespace) in cluster.whole_lists
    obj = cluster.configurations[required[:3]]
    is_whole = required.kind == "ConfigMap" and (required.kind, required.namespace) in cluster.whole_lists
    return is_whole or bool(obj["metadata"].get("resourceVersion") and obj.get("data"))


def missing_configuration(cluster: Cluster, template: PodTemplate) -> Required | None:
    """The first ConfigMap, Secret or key without which no kubelet starts a pod of *template*, and that is missing."""
    lacking = lacking_objects(cluster, template) if cluster.configurations else ()
    return next((one for one in lacking if one.kind != ACCOUNT and is_missing(cluster, one)), None)


def reference_path(template: PodTemplate, required: Required) -> FieldPath:
    """The field that names the ConfigMap or Secret *required*, from the spec of a pod of *template* on."""
    for kind, reference, path in _references(template.manifest["spec"]):
        is_named = (kind, _name_in(reference)) == (required.kind, required.name) and not reference.get("optional")
        if is_named and required.key in ("", *_keys_in(reference)):
            return path
    return ()


def _has_new_template(workload: Workload) -> bool:
    return workload.live.template is not workload.template if workload.live else not workload.uid


def _marked(template: PodTemplate, required: Required) -> PodTemplate:
    if required.kind == ACCOUNT:
        return replace(template, refusal=template.refusal or required.message)
    return replace(template, unconfigured=required.message)


def _note(required: Required, source: str, *, missing: bool, first: bool) -> Note:
    """That *required* is *missing*, or is taken to exist; the latter is said *first* where it is new to a cluster."""
    effect = "are refused" if required.kind == ACCOUNT else "do not start"
    if missing:
        reason = f"missing, as the input lists the {required.kind}s of its namespace: new pods that need it {effect}"
    else:
        reason = f"not in the input and taken to exist; else new pods {effect}"
    about = "" if missing or first or required.kind == ACCOUNT else ABOUT_START_UPS
    return Note(
        category=ASSUMED, subject=required.subject, reason=reason, source=source, about=about, first=missing or first
    )


def _left_out(pod: Pod) -> Note:
    subject = f"Pod {pod.template.namespace}/{pod.name}"
    reason = f'pods "{pod.name}" is forbidden: {pod.template.refusal}'
    return Note(category=LEFT_OUT, subject=subject, reason=reason, source=pod.source, first=True)


def lacking_objects(cluster: Cluster, template: PodTemplate) -> Iterator[Required]:
    """What the pods of *template* need and *cluster* does not have; the ServiceAccount first."""
    spec, namespace = template.manifest.get("spec") or {}, template.namespace
    account = spec.get("serviceAccountName") or spec.get("serviceAccount") or IN_EACH_NAMESPACE[ACCOUNT]
    if account != IN_EACH_NAMESPACE[ACCOUNT] and (namespace, account) not in cluster.accounts:
        yield Required(ACCOUNT, namespace, account)
    for kind, reference, _ in _references(spec):
        name = _name_in(reference)
        if not name or reference.get("optional") or name == IN_EACH_NAMESPACE.get(kind):
            continue
        obj = cluster.configurations.get((kind, namespace, name))
        if obj is None:
            yield Required(kind, namespace, name)
            continue
        parts = [part for part in map(obj.get, ("data", "binaryData", "stringData")) if isinstance(part, dict)]
        lacking = [key for key in _keys_in(reference) if not any(key in part for part in parts)]
        yield from (Required(kind, namespace, name, key) for key in lacking)


def _name_in(reference: Object) -> str:
    return str(reference.get("name") or reference.get("secretName") or "")


def _keys_in(reference: Object) -> list[str]:
    return [entry["key"] for entry in (reference, *(reference.get("items") or ())) if entry.get("key")]


def _references(spec: Object) -> Iterator[tuple[str, Object, FieldPath]]:
    """The references to ConfigMaps and Secrets in the variables of a pod *spec* and in the volumes that it mounts."""
    containers = [*_entries(spec, (), "initContainers"), *_entries(spec, (), "containers")]
    mounted = {mount.get("name") for container, _ in containers for mount in container.get("volumeMounts") or ()}
    volumes = [(volume, path) for volume, path in _entries(spec, (), "volumes") if volume.get("name") in mounted]
    sources = [*volumes]
    for volume, path in volumes:
        sources += _entries(volume.get("projected") or {}, (*path, "projected"), "sources")
    for container, path in containers:
        sources += _entries(container, path, "envFrom")
        variables = _entries(container, path, "env")
        sources += [(one["valueFrom"], (*at, "valueFrom")) for one, at in variables if one.get("valueFrom")]
    for source, path in sources:
        yield from ((kind, source[field], (*path, field)) for field, kind in _REFERENCES.items() if source.get(field))


def _entries(parent: Object, path: FieldPath, field: str) -> list[tuple[Object, FieldPath]]:
    """The entries of the list *field* of *parent*, which is at *path*, each with its own path."""
    return [(entry, (*path, field, index)) for index, entry in enumerate(parent.get(field) or ())]
