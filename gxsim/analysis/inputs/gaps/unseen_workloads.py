"""Find what should run pods but is not simulated: custom resources, unrendered releases and skipped workloads."""

import re
from collections.abc import Container, Iterator

from msgspec import Struct

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.custom_resources.operator_workloads import list_generating_resources
from gxsim.loader.gitops.releases import ReleaseKind
from gxsim.loader.objects.ingresses import ROUTING_KINDS
from gxsim.loader.render.unrendered import PULL_REQUEST_GENERATOR, Unrendered, UnrenderedCause
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.custom_resources import (
    GATEWAY_CLASSES_WITH_PODS,
    GATEWAY_CONTROLLERS_WITH_PODS,
    GATEWAY_POD_LABELS,
)
from gxsim.model.catalogue.proxies import GATEWAY_NAMESPACE_LABEL
from gxsim.model.k8s.cluster import RUNNING_KINDS, Cluster
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import HOST_KINDS, SERVICE, Graph, Vertex
from gxsim.util.nested_fields import text_at

CRD_SUFFIXES = ("-crds", "-crd")  # of the releases that install only CustomResourceDefinitions
CRD_URL = re.compile(r"[/.]crds?(\.ya?ml)?(\?|$)")  # such as .../cert-manager.crds.yaml or .../config/crd?ref=v1
# The labels by which Helm, Argo CD and Flux mark the objects of a release.
RELEASE_LABELS = (
    "app.kubernetes.io/instance",
    "argocd.argoproj.io/instance",
    "helm.toolkit.fluxcd.io/name",
    "kustomize.toolkit.fluxcd.io/name",
)


class UnseenWorkload(Struct, frozen=True):
    """An object whose pods are not simulated, for a *reason*.

    Its pods would run in *namespace*, which is empty if that is unknown. *source* is its file and line. *problem* says
    why a release was not rendered or a workload was skipped, and *fix* how to render the release. If it *is_preview*,
    all that is missing are the Applications of open pull requests.
    """

    ref: ObjectRef
    reason: GapReason
    namespace: str
    source: str = ""
    problem: str = ""
    fix: str = ""
    is_preview: bool = False

    @property
    def is_acceptable(self) -> bool:
        """True if no manifest would show its pods, so that a plan proposes an exception."""
        return self.is_preview or self.reason is GapReason.PODS_NOT_IN_INPUT


def find_unseen_workloads(case: Case, state: ClusterState) -> list[UnseenWorkload]:
    """List everything in *case* that should run pods and has none in its initial *state*."""
    return [*find_unseen_resources(case, state), *find_unrendered_releases(case), *_find_skipped_workloads(case)]


def find_unseen_resources(case: Case, state: ClusterState) -> Iterator[UnseenWorkload]:
    """Yield the custom resources that declare pods or that a workload calls, unless their pods are in the input."""
    cluster = state.cluster
    has_live_pods = "Pod" in cluster.exported_kinds
    entries = [entry for entry in cluster.unmodelled if not (entry.is_live and has_live_pods)]
    sources = {entry.creator_of_pods: entry.source for entry in entries if entry.creator_of_pods}
    others = {entry.possible_server: entry.source for entry in entries if entry.possible_server}
    others = {ref: source for ref, source in others.items() if ref not in sources}
    if others:
        calls = AbsentServices(get_graph(state, case.model))
        explained = {vertex for ref in sources for vertex in calls.named_after(ref.namespace, ref.name)}
        for ref, source in others.items():
            if not explained.issuperset(calls.named_after(ref.namespace, ref.name)):
                sources[ref] = source
    owners = _list_operator_owners(case, cluster) if sources else set()
    for ref, source in sources.items():
        if not _has_pods_in_input(ref, owners):
            yield UnseenWorkload(ref, GapReason.PODS_NOT_IN_INPUT, ref.namespace, source)
    if any(entry.kind == "Gateway" for entry in entries):
        yield from _find_unseen_gateways(case)


def find_unrendered_releases(case: Case) -> Iterator[UnseenWorkload]:
    """Yield an entry for each part of a release that was not rendered, unless the input has its pods anyway."""
    is_snapshot = "Pod" in case.cluster.exported_kinds
    with_other_gaps = {release.key for release in case.unrendered if release.detail != PULL_REQUEST_GENERATOR}
    live = _list_live_objects(case) if is_snapshot and case.unrendered else set()
    for release in case.unrendered:
        if is_snapshot and _is_running(case.cluster, release, live):
            continue
        if not (_lacks_only_crds(release) or _has_output_in_input(case.cluster, release)):
            ref, source = ObjectRef(*release.key), f"{release.file}:{release.line}"
            cause, is_preview = release.cause, release.key not in with_other_gaps
            yield UnseenWorkload(
                ref, GapReason.UNRENDERED, release.target_namespace, source, cause.problem, release.fix, is_preview
            )


def _list_live_objects(case: Case) -> set[tuple[str, str, str]]:
    return {document.identity[1:] for document in case.objects if document.is_live and document.identity}


def _is_running(cluster: Cluster, release: Unrendered, live: set[tuple[str, str, str]]) -> bool:
    """Return True if the snapshot *cluster* shows that *release* is installed, so that it has the pods already."""
    if release.key in live:
        return True
    for kind, namespace, name in live:
        if release.target_namespace not in ("", namespace) or kind not in RUNNING_KINDS:
            continue
        # Nothing names the missing part of a partly rendered release, so a sign of the whole has to suffice.
        if release.rendered and (release.target_namespace or (kind, name) in release.rendered):
            return True
        if is_named_after(name, release.name):
            return True
    for workload in cluster.workloads:
        if workload.uid and any(workload.labels.get(label) == release.name for label in RELEASE_LABELS):
            return True
    return False


def find_unknown_kinds(
    case: Case, state: ClusterState, unseen: Container[ObjectRef]
) -> Iterator[tuple[ObjectRef, str]]:
    """Yield the manifests of unknown kinds that may run pods without declaring any, each with its file and line.

    Those that are *unseen* workloads anyway are left out. So are live objects, whose pods a snapshot has.
    """
    release_kinds = {kind.value for kind in ReleaseKind}
    candidates = {}
    for entry in state.cluster.unmodelled:
        ref = entry.possible_server
        if ref is None or entry.is_live or entry.creator_of_pods or ref in unseen or entry.kind in ROUTING_KINDS:
            continue
        candidates[ref] = entry.source
    if not candidates:
        return
    owners, groups = _list_operator_owners(case, state.cluster), find_api_groups(case)
    for ref, source in candidates.items():
        is_release = (groups.get(ref), ref.kind) in release_kinds
        if not (is_release or _has_pods_in_input(ref, owners)):
            yield ref, source


def find_api_groups(case: Case) -> dict[ObjectRef, str]:
    """Map the custom resources of *case* to their API groups, by which one exception can accept them all."""
    kinds = {entry.possible_server.kind for entry in case.cluster.unmodelled if entry.possible_server}
    groups = {}
    for document in case.objects if kinds else ():
        if document.kind in kinds and document.identity:
            group, kind, _, name = document.identity
            namespace = text_at(document.value, "metadata", "namespace")
            groups[ObjectRef(kind, namespace, name)] = group
    return groups


def _lacks_only_crds(release: Unrendered) -> bool:
    """Return True if the name of *release*, or of the remote base that it was rendered without, stands for CRDs."""
    if release.name.endswith(CRD_SUFFIXES):
        return True
    if release.cause is not UnrenderedCause.REMOTE_BASE or not (release.rendered and release.remote):
        return False
    return bool(CRD_URL.search(release.remote.repository))


def _find_skipped_workloads(case: Case) -> Iterator[UnseenWorkload]:
    for note in case.notes:
        if note.gap and note.gap.reason is GapReason.SKIPPED_WORKLOAD:
            for ref in note.gap.objects:
                yield UnseenWorkload(ref, note.gap.reason, ref.namespace, note.source, note.reason)


class AbsentServices:
    """The names inside the cluster that the workloads of *graph* call, and behind which the input has no pods."""

    def __init__(self, graph: Graph):
        self._calls: set[tuple[str, str, Vertex]] = set()  # namespace, Service name and the called vertex
        for dependency in graph.dependencies:
            target = dependency.target
            if dependency.kind == TELEMETRY:
                continue
            if target.kind in HOST_KINDS:
                namespace, name = _parse_host(target.name, dependency.source.namespace)
                self._calls.add((namespace, name, target))
            elif target.kind == SERVICE and not (graph.backends.get(target) or graph.direct_dependencies(target)):
                self._calls.add((target.namespace, target.name, target))

    def named_after(self, namespace: str, name: str) -> list[Vertex]:
        """List the called vertices that an operator or a chart would name after *name*, in any namespace for ""."""
        return sorted(
            vertex
            for called_namespace, service, vertex in self._calls
            if namespace in ("", called_namespace) and is_named_after(service, name)
        )


def is_named_after(service: str, name: str) -> bool:
    """Return True if *service* is *name* with any prefix or suffix, as in ``db-primary`` and ``rfs-cache``."""
    return f"-{name}-" in f"-{service}-"


def _parse_host(host: str, caller_namespace: str) -> tuple[str, str]:
    """Return the namespace and Service that *host* would be. A name outside the cluster gives two empty strings."""
    labels = host.split(".")
    if "svc" in labels[2:]:
        labels = labels[: labels.index("svc", 2)]
    elif len(labels) > 2:
        return "", ""
    return (labels[-1], labels[-2]) if len(labels) > 1 else (caller_namespace, labels[0])


def _list_operator_owners(case: Case, cluster: Cluster) -> set[tuple[ObjectRef, bool]]:
    """Return the custom resources that own workloads or pods, each with whether those come from a running cluster."""
    owned = [(item.namespace, item.operator_owner, item.uid) for item in cluster.workloads]
    owned += [(pod.template.namespace, pod.template.managed_by or pod.owner, pod.uid) for pod in cluster.pods]
    generating = {(ref, False) for ref in list_generating_resources(case.objects)}  # some own no pods themselves
    return generating | {
        (ObjectRef(owner.kind, namespace, owner.name), bool(uid))
        for namespace, owner, uid in owned
        if owner and owner.is_custom_resource
    }


def _has_pods_in_input(resource: ObjectRef, owners: set[tuple[ObjectRef, bool]]) -> bool:
    """Return True if *resource* is among *owners*. In a running cluster, an owner that is named after it counts too."""
    for owner, is_live in owners:
        if resource.namespace not in ("", owner.namespace):
            continue
        if (owner.kind, owner.name) == (resource.kind, resource.name):
            return True
        if is_live and f"{owner.name}-".startswith(f"{resource.name}-"):
            return True
    return False


def _has_output_in_input(cluster: Cluster, release: Unrendered) -> bool:
    """Return True if the input has workloads that ``helm template`` printed for the unrendered *release*."""
    if release.rendered or release.cause is UnrenderedCause.SAVED:  # Such workloads may be only a part of it.
        return False
    labels = {"app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/instance": release.name}
    return any(
        workload.namespace == release.target_namespace and labels.items() <= workload.labels.items()
        for workload in cluster.workloads
    )


def _find_unseen_gateways(case: Case) -> Iterator[UnseenWorkload]:
    """Yield the Gateways for which their controller starts proxies that the input lacks."""
    controllers = {
        text_at(document.value, "metadata", "name"): text_at(document.value, "spec", "controllerName")
        for document in case.objects
        if document.kind == "GatewayClass"
    }
    served = {
        (template.labels.get(GATEWAY_NAMESPACE_LABEL, ""), template.labels.get(label))
        for template in case.cluster.templates
        for label in GATEWAY_POD_LABELS
    }
    has_live_pods = "Pod" in case.cluster.exported_kinds
    for document in case.objects:
        if document.kind != "Gateway" or (document.is_live and has_live_pods):
            continue
        class_name = text_at(document.value, "spec", "gatewayClassName")
        if class_name in controllers:
            has_pods = controllers[class_name] in GATEWAY_CONTROLLERS_WITH_PODS
        else:
            has_pods = class_name in GATEWAY_CLASSES_WITH_PODS
        name = text_at(document.value, "metadata", "name")
        namespace = text_at(document.value, "metadata", "namespace") or DEFAULT_NAMESPACE
        if has_pods and served.isdisjoint({(namespace, name), ("", name)}):
            ref = ObjectRef(document.kind, namespace, name)
            yield UnseenWorkload(ref, GapReason.PODS_NOT_IN_INPUT, namespace, document.source)
