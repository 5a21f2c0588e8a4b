"""Load the manifests that a Scenario's ``apply`` operations use, as the cluster's API server would store them."""

import json
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.apply import apply_manifest
from gxsim.kube.apiserver.decoding import drop_unknown_fields
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.kinds import KINDS, lookup_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.apply.immutable_fields import find_rejected_updates
from gxsim.loader.apply.pod_security import SUBJECT as POD_SECURITY
from gxsim.loader.case import Case, admit_manifests
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.files.problems import note_rejection, raise_if_any_left_out
from gxsim.loader.files.reader import read_documents
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.objects import PASSIVE_KINDS, POLICIES, READ_ERRORS, WORKLOADS
from gxsim.loader.objects.precedence import as_manifest, is_live
from gxsim.loader.scenario.kinds import attribute_errors_to
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NOT_MODELLED, Gap, GapReason, NamedAssumption, Note
from gxsim.model.k8s.cluster import CONFIGURING_KINDS, Cluster, Service
from gxsim.model.k8s.devices import DEVICE_KINDS
from gxsim.model.k8s.network_policy import CNI_TIER
from gxsim.model.k8s.pod import CONFIG_ERROR
from gxsim.model.k8s.rbac import RBAC_KINDS
from gxsim.model.k8s.webhook import NAMESPACE_LABEL, WEBHOOK_KINDS
from gxsim.model.spec.fault import Fault

APPLY, DELETE_POLICY = ("Operation", "apply"), ("Operation", "delete-policy")
POLICY_CHANGE_NOTE = Note(  # up to the plugin: "NetworkPolicy's impact on existing connections" in the Kubernetes docs
    category=ASSUMED,
    subject="network policy changes",
    reason="apply immediately, including to open connections; some plugins keep those open",
)
Object = dict[str, Any]

# Kinds that a run can create or update, except for the changes in ``_unsupported_field_changes``.
UPDATABLE_KINDS = (
    *(*WORKLOADS, "Pod", "PersistentVolumeClaim", "Namespace", "Service", "PodDisruptionBudget"),
    *("ResourceQuota", "LimitRange", "PriorityClass", AUTOSCALER),
)
# Kinds that affect placement but are read only at the start of a run.
START_ONLY_KINDS = (
    "Node",
    "PersistentVolume",
    "StorageClass",
    "CSINode",
    "CSIDriver",
    "CSIStorageCapacity",
    "RuntimeClass",
    *DEVICE_KINDS,
)
ENDPOINTS = ("Endpoints", "EndpointSlice")
IGNORED_KIND_REASON = "changes to this kind do not affect a run"
IGNORED_RBAC_REASON = "RBAC changes do not affect a run; review them with gxsim diff"
IGNORED_WEBHOOK_REASON = "webhook changes do not take effect during a run"


def with_scenario_manifests(case: Case, variables: Mapping[str, str], *, strict: bool = False) -> Case:
    """Return *case* with ``later_manifests`` set: the admitted objects of each file that a fault applies.

    Raises ScenarioError for an unreadable file or a change that a run cannot simulate. *strict* is as for
    ``load_case``.
    """
    if case.document is None:
        return case
    accepted = dict[str, list[Document]]()
    notes = list[Note]()
    digests = dict(case.digests)
    names = dict(case.file_names)
    for name in dict.fromkeys(_applied_files(sorted(case.scenario.faults, key=attrgetter("at_s")))):
        path = Path(case.document.file).parent / name
        with attribute_errors_to(case.document, "faults"):
            documents, file_digests, file_notes = read_bundled("manifests", path, partial(_read, path, variables))
        notes += file_notes
        for file, digest in file_digests.items():
            names[file] = f"{name}{file.removeprefix(str(path))}"
            digests[names[file]] = digest
        accepted[name], rejections = _drop_rejected_updates(
            _with_created(case, accepted.values()), documents, strict=strict
        )
        notes += rejections
    if any((fault.kind, fault.action) == DELETE_POLICY for fault in _flatten_faults(case.scenario.faults)):
        case = replace(case, notes=(*case.notes, POLICY_CHANGE_NOTE))
    if not accepted:
        return case
    later = dict[str, Cluster]()
    for name, documents in accepted.items():
        start = _with_priority_classes(case, documents, accepted.values())
        later[name], admission = admit_manifests(start, documents, strict=strict, merged=True)
        later[name] = _without_known_namespaces(later[name], documents, [case.cluster, *list(later.values())[:-1]])
        for note in admission:
            is_misread = note.gap is not None and note.gap.reason is GapReason.SKIPPED_OBJECT
            if is_misread or note.category == LEFT_OUT or note.subject.startswith(POD_SECURITY):
                notes.append(note)
    notes += check_changes(case, {name: (accepted[name], later[name]) for name in accepted})
    if POLICY_CHANGE_NOTE not in case.notes and any(objects.network_policies for objects in later.values()):
        notes.append(POLICY_CHANGE_NOTE)
    cluster = replace(case.cluster, later_manifests=later)
    return replace(case, cluster=cluster, notes=(*case.notes, *notes), digests=digests, file_names=names)


def _flatten_faults(faults: Sequence[Fault]) -> Iterator[Fault]:
    for fault in faults:
        yield from _flatten_faults(fault.steps)
        yield fault


def _read(path: Path, variables: Mapping[str, str]) -> tuple[list[Document], dict[str, str], list[Note]]:
    """Return the documents at *path*, the digests of their files, and the notes on them."""
    digests, notes = dict[str, str](), list[Note]()
    return read_documents([path], digests, variables, notes), digests, notes


def _applied_files(faults: Sequence[Fault]) -> Iterator[str]:
    for fault in _flatten_faults(faults):
        if (fault.kind, fault.action) == APPLY and fault.parameters.get("file"):
            yield str(fault.parameters["file"])


def _without_known_namespaces(objects: Cluster, documents: Sequence[Document], before: Sequence[Cluster]) -> Cluster:
    """Return *objects* without the namespaces that already exist in a cluster in *before*, so that their labels stay.

    Namespaces that *documents* define with a Namespace object are kept.
    """
    described = {key[3] for document in documents if (key := document.identity) and key[1] == "Namespace"}
    kept = {name for cluster in before for name in cluster.namespaces} - described
    return replace(
        objects, namespaces={name: labels for name, labels in objects.namespaces.items() if name not in kept}
    )


def _with_created(case: Case, earlier: Iterable[Sequence[Document]]) -> list[Document]:
    """Return the objects of *case* plus those that the *earlier* files create."""
    present = {document.identity for document in case.objects}
    return [*case.objects, *(document for file in earlier for document in file if document.identity not in present)]


def _drop_rejected_updates(
    present: Sequence[Document], documents: Sequence[Document], *, strict: bool
) -> tuple[list[Document], list[Note]]:
    """Return *documents* without the updates to *present* objects that the API server rejects, and a note for each."""
    objects = [document for document in documents if isinstance(document.value, dict)]
    rejected = {update.document: update for update in find_rejected_updates(present, [*present, *objects]).values()}
    notes = [note_rejection(update.subject, update.why, document.source) for document, update in rejected.items()]
    if strict:
        raise_if_any_left_out(notes)
    return [document for document in documents if document not in rejected], notes


def _with_priority_classes(case: Case, documents: Sequence[Document], files: Iterable[Sequence[Document]]) -> Case:
    """Return *case* with the PriorityClasses from other *files* that bare pods in *documents* name.

    The run checks whether each class exists by the time its pod is created.
    """
    specs = (document.value.get("spec") for document in documents if document.kind == "Pod")
    named = {str(spec.get("priorityClassName")) for spec in specs if isinstance(spec, dict)}
    named -= {priority_class.name for priority_class in case.cluster.priority_classes}
    classes = [
        document
        for file in files
        for document in file
        if file is not documents and (key := document.identity) and key[1] == "PriorityClass" and key[3] in named
    ]
    return replace(case, objects=(*case.objects, *classes))


# ---- whether a run can simulate the manifests -----------------------------------------------------------------------
# An unsupported change is an error if it could affect the result, and a note otherwise.


def _note_on_ignored_change(document: Document, kind: str) -> Note:
    """Build the note on an applied object that the run ignores. It is a gap unless only permissions change."""
    subject = describe_document(document)
    note = partial(Note, category=NOT_MODELLED, subject=subject, source=document.source, first=True)
    if kind in RBAC_KINDS:
        return note(reason=IGNORED_RBAC_REASON, no_gap=NamedAssumption.INERT_KINDS)
    reason = IGNORED_WEBHOOK_REASON if kind in WEBHOOK_KINDS else IGNORED_KIND_REASON
    return note(reason=reason, gap=Gap((), GapReason.UNSIMULATED_CHANGE, subject))


def check_changes(case: Case, files: Mapping[str, tuple[list[Document], Cluster]]) -> Iterator[Note]:
    """Yield notes on new or changed objects whose kind a run ignores. Raise ScenarioError for unsupported changes.

    *files* maps each file name to its accepted documents and the objects stored from them.
    """
    present = {document.identity: document.value for document in case.objects}
    clusters, peers = [case.cluster], {peer for ledger in case.model.ledgers for peer in ledger.peers}
    for documents, objects in files.values():
        simulated_policies = {policy.source for policy in objects.network_policies if policy.tier != CNI_TIER}
        for document in documents:
            key = document.identity
            if key is None or not key[3] or is_no_op(document.value, present.get(key)):
                continue
            # "" if the kind is in another API group
            kind = key[1] if key[1] not in KINDS or lookup_kind(document.value) else ""
            if what := _unsupported_change(document.value, kind, present.get(key), case.cluster):
                raise _unsupported_error(document.source, describe_document(document), what)
            is_ignored = kind in RBAC_KINDS or kind not in (*UPDATABLE_KINDS, *PASSIVE_KINDS, *POLICIES)
            if is_ignored and document.source not in simulated_policies:
                yield _note_on_ignored_change(document, kind)
            present.setdefault(key, document.value)
        for before in clusters:
            for source, subject, what in _unsupported_field_changes(before, objects, peers):
                raise _unsupported_error(source, subject, what)
        clusters.append(objects)
    _check_namespaces(clusters, files)


def _unsupported_error(source: str, subject: str, what: str) -> ScenarioError:
    remedy = "use gxsim whatif --apply, or list it under the scenario's manifests"
    return ScenarioError(f"{source}: {subject}", f"a run cannot simulate {what}; {remedy}")


def _unsupported_change(obj: Object, kind: str, present: Object | None, cluster: Cluster) -> str:
    """Describe the change from *present* (None if new) to *obj* if a run cannot simulate it, or return ""."""
    if kind in START_ONLY_KINDS:
        return f"a {'changed' if present else 'new'} {kind}"
    if kind == "Pod" and present:
        return "a change to an existing Pod"
    if kind == "PriorityClass" and present and present.get("value") != obj.get("value"):
        return "a change to the value of a PriorityClass"
    if kind in ENDPOINTS and any(_defines_endpoints_of(obj, service) for service in cluster.services):
        return "a change to the endpoints of a Service without a selector"
    if kind in (*CONFIGURING_KINDS, "ServiceAccount") and _is_awaited(obj, cluster):
        return f"a new {kind} that pods in the snapshot are waiting for"
    return ""


def _defines_endpoints_of(endpoints: Object, service: Service) -> bool:
    """Return True if the Endpoints or EndpointSlice *endpoints* belongs to the selectorless *service*."""
    labels = endpoints["metadata"].get("labels")
    name = (isinstance(labels, dict) and labels.get("kubernetes.io/service-name")) or object_name(endpoints)
    return service.selector is None and service.key == f"{object_namespace(endpoints)}/{name}"


def _is_awaited(obj: Object, cluster: Cluster) -> bool:
    """Return True if pods in *cluster* cannot start or are rejected, and their spec or error names *obj*."""
    namespace, name = object_namespace(obj), object_name(obj)
    waiting = (pod.template for pod in cluster.pods if pod.waiting == CONFIG_ERROR)
    texts = [json.dumps(t.manifest.get("spec"), default=str) for t in waiting if t.namespace == namespace]
    texts += [w.refused.problem for w in cluster.workloads if w.refused and w.namespace == namespace]
    return any(f'"{name}"' in text for text in texts)


def _unsupported_field_changes(
    before: Cluster, after: Cluster, peers: Container[str]
) -> Iterator[tuple[str, str, str]]:
    """Yield the source, subject and description of each PVC or Service change that a run cannot simulate.

    *peers* are the Services of ledger peers, whose pods are fixed for the whole run.
    """
    claims = {claim.key: claim for claim in before.claims if not claim.assumed}
    for claim in after.claims:
        if not claim.assumed and claims.get(claim.key, claim).size_bytes != claim.size_bytes:
            yield claim.source, f"PersistentVolumeClaim {claim.key}", "a PVC resize"
    services = {service.key: service for service in before.services}
    for new in after.services:
        old = services.get(new.key, new)
        changes = {
            "adding or removing a selector": (old.selector is None) != (new.selector is None),
            "a change to the pods behind a ledger peer": new.key in peers and new.as_update_of(old).live is not None,
            "a change to sessionAffinity": old.session_affinity != new.session_affinity,
            "a change to publishNotReadyAddresses": old.publish_not_ready_addresses != new.publish_not_ready_addresses,
            "a change to externalTrafficPolicy": old.external_traffic_policy != new.external_traffic_policy,
            "a change to internalTrafficPolicy": old.internal_traffic_policy != new.internal_traffic_policy,
            "a change to trafficDistribution": old.traffic_distribution != new.traffic_distribution,
        }
        yield from ((new.source, f"Service {new.key}", what) for what, differs in changes.items() if differs)


def _check_namespaces(clusters: list[Cluster], files: Mapping[str, tuple[list[Document], Cluster]]) -> None:
    """Raise ScenarioError if Namespace labels change while any pod affinity uses a ``namespaceSelector``."""
    known = dict(clusters[0].namespaces)
    for documents, objects in files.values():
        for document in documents:
            _, kind, _, name = document.identity or ("", "", "", "")
            if kind != "Namespace":
                continue
            labels = objects.namespaces.get(name, {})
            if _custom_labels(known.setdefault(name, labels)) != _custom_labels(labels) and any(
                map(_selects_namespaces, clusters)
            ):
                what = "a change to Namespace labels while pods use a namespaceSelector"
                raise _unsupported_error(document.source, describe_document(document), what)


def _custom_labels(labels: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in labels.items() if name != NAMESPACE_LABEL}


def _selects_namespaces(cluster: Cluster) -> bool:
    """Return True if any pod affinity or anti-affinity term has a non-empty ``namespaceSelector``."""
    templates = cluster.templates
    affinities = (affinity for t in templates for affinity in (t.pod_affinity, t.pod_anti_affinity))
    terms = (term for affinity in affinities for term in (*affinity.required, *affinity.preferred))
    return any(term.namespace_selector is not None and term.namespace_selector.requirements for term in terms)


def is_no_op(manifest: Object, present: Object | None) -> bool:
    """Return True if applying *manifest* does not change *present*, as when a folder is applied again.

    A live object keeps the fields that a manifest omits. An earlier manifest is replaced entirely.
    """
    if present is None or manifest == present:
        return present is not None
    with suppress(*READ_ERRORS):  # a malformed object is reported when it is parsed
        return _adds_nothing(manifest, present) and (is_live(present) or _adds_nothing(present, manifest))
    return False


def _adds_nothing(manifest: Object, present: Object) -> bool:
    """Return True if *manifest* only repeats fields of *present*, or if applying it leaves *present* unchanged."""
    manifest = as_manifest(convert_to_current_version(manifest))
    present = convert_to_current_version(present)
    if _is_subset(manifest, present):
        return True
    if lookup_kind(present) is None:
        return False
    stored = default_fields(drop_unknown_fields(present)[0])
    return apply_manifest(stored, drop_unknown_fields(manifest)[0]) is stored


def _is_subset(manifest: object, present: object) -> bool:
    """Return True if every field of *manifest* already has the same value in *present*."""
    if isinstance(manifest, dict) and isinstance(present, dict):
        return all(_is_subset(value, present.get(name)) for name, value in manifest.items())
    if isinstance(manifest, list) and isinstance(present, list):
        return len(manifest) == len(present) and all(map(_is_subset, manifest, present, strict=True))
    return manifest == present
