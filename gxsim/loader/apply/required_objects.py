"""ServiceAccounts, ConfigMaps and Secrets that new pods need and that the input lacks.

Every namespace has the ServiceAccount ``default`` and the ConfigMap ``kube-root-ca.crt`` (kubernetes pkg/controller/
serviceaccount and pkg/controller/certificates/rootcacertpublisher). An export with one of them is taken to have all
of that kind and namespace: what it lacks is missing. A file has all Secrets of a namespace if it has most of those that
running pods there needed to start: its own pods, or without any those of the other files. One Secret alone in a file
was asked for by name. Anything else is taken to exist, and a note says so.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import cache
from typing import TypeVar

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.kube.apiserver.pod_references import (
    ACCOUNT,
    IN_EACH_NAMESPACE,
    FieldPath,
    Object,
    Required,
    _keys_in,
    find_references,
    is_missing,
    lacking_objects,
    lacks_for_certain,
    referenced_name,
)
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import is_returned
from gxsim.model.base.notes import ABOUT_START_UPS, ASSUMED, LEFT_OUT, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.denial import SERVICE_ACCOUNT_NAME, Denial
from gxsim.model.k8s.pod import Pod, PodTemplate

Key = tuple[str, str, str]  # kind, namespace, name
User = TypeVar("User", Workload, Pod)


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
    references = (one for spec in specs for kind, one, _ in find_references(spec) if kind == "Secret")
    return {referenced_name(one) for one in references if not one.get("optional")}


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
    return bool(template.unconfigured or (template.refusal and template.refusal.pod_field == SERVICE_ACCOUNT_NAME))


def _repaired(cluster: Cluster) -> dict[PodTemplate, PodTemplate]:
    """The templates that lacked what a later change has added, each with one that no longer says so."""
    marked = (workload.template for workload in cluster.workloads if _is_marked(workload.template))
    return {
        template: replace(template, unconfigured="", refusal=template.refusal if template.unconfigured else None)
        for template in marked
        if not lacks_for_certain(cluster, template)
    }


def reference_path(template: PodTemplate, required: Required) -> FieldPath:
    """The field that names the ConfigMap or Secret *required*, from the spec of a pod of *template* on."""
    for kind, reference, path in find_references(template.manifest["spec"]):
        is_named = (kind, referenced_name(reference)) == (required.kind, required.name) and not reference.get(
            "optional"
        )
        if is_named and required.key in ("", *_keys_in(reference)):
            return path
    return ()


def _has_new_template(workload: Workload) -> bool:
    return workload.live.template is not workload.template if workload.live else not workload.uid


def _marked(template: PodTemplate, required: Required) -> PodTemplate:
    if required.kind == ACCOUNT:
        denial = Denial(problem=required.message, pod_field=SERVICE_ACCOUNT_NAME)
        return replace(template, refusal=template.refusal or denial)
    return replace(template, unconfigured=required.message)


def _note(required: Required, source: str, *, missing: bool, first: bool) -> Note:
    """That *required* is *missing*, or is taken to exist; the latter is said *first* where it is new to a cluster."""
    effect = "are rejected" if required.kind == ACCOUNT else "cannot start"
    if missing:
        reason = f"not among the {required.kind}s of its namespace; new pods that need it {effect}"
    else:
        reason = f"not in the input but assumed to exist; otherwise new pods {effect}"
    about = "" if missing or first or required.kind == ACCOUNT else ABOUT_START_UPS
    return Note(
        category=ASSUMED, subject=required.subject, reason=reason, source=source, about=about, first=missing or first
    )


def _left_out(pod: Pod) -> Note:
    subject = f"Pod {pod.template.namespace}/{pod.name}"
    reason = f'pods "{pod.name}" is forbidden: {pod.template.refusal}'
    return Note(category=LEFT_OUT, subject=subject, reason=reason, source=pod.source, first=True)
