"""List the objects of a running cluster, and record which kinds could not be listed."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from difflib import get_close_matches
from typing import Any

import msgspec
from msgspec import Struct

from gxsim.commands.inputs.snapshot.custom_resources import (
    GATEWAY_FIELDS,
    REPORT_FIELDS,
    VPA_RESOURCE,
    built_in_resources,
    reduce_release,
    without_driver_config,
)
from gxsim.commands.inputs.snapshot.kubectl import Connection, Kubectl, KubectlError
from gxsim.commands.inputs.snapshot.node_pools import reduce_pool_object
from gxsim.commands.inputs.snapshot.saved_dependencies import annotate_dependencies
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.syntax import dns_label
from gxsim.loader.files.live_releases import GROUPS_OF_RELEASES_WITH_PATHS, guess_live_release, list_release_refs
from gxsim.loader.node_pools.karpenter import KINDS as KARPENTER_KINDS
from gxsim.loader.node_pools.node_groups import GROUP_LABELS, STATUS_NAME, is_status
from gxsim.loader.objects.ingress_annotations import strip_ingress_annotations
from gxsim.loader.objects.node_autoscalers import CLUSTER_AUTOSCALER
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.snapshot.outdated import is_active
from gxsim.model.k8s.devices import DEVICE_GROUP, DEVICE_KINDS, RESOURCE_SLICE, TAINT_RULE
from gxsim.model.k8s.export_command import ALL_NAMESPACES, EXPORTED_KINDS, ExportedKind, pluralise_kind
from gxsim.model.k8s.metrics import NODE_METRICS, POD_METRICS
from gxsim.model.k8s.network_policy import CLUSTER_KINDS, GROUP
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE, FORBIDDEN, LIST_FAILED, UNKNOWN_KIND, SnapshotHeader
from gxsim.util.units import counted, listed

Object = dict[str, Any]
Kinds = Sequence[ExportedKind]
Progress = Callable[[int, Kinds], None]  # takes the number of finished kinds and the pending ones

MAX_CONCURRENT_CALLS = 4  # far below kube-apiserver's default --max-requests-inflight of 400
PROGRESS_EVERY_S = 0.2
# A server error for one of these fails the run: a file without them must not replace a complete snapshot.
REQUIRED_KINDS = frozenset(
    {"Namespace", "Node", "Pod", "Service", "PodDisruptionBudget", "PersistentVolumeClaim", "PersistentVolume"}
).union(WORKLOADS)

# StandardErrorMessage and checkErr in k8s.io/kubectl pkg/cmd/util/helpers.go.
_FORBIDDEN, _NOT_FOUND = "Error from server (Forbidden)", "Error from server (NotFound)"
_UNKNOWN = ("the server doesn't have a resource type", "the server could not find the requested resource")
# All other kinds exist since Kubernetes 1.17. If kubectl does not know one of them, discovery has failed.
_RECENT_KINDS = ("CSIStorageCapacity",)
_METRICS = {NODE_METRICS: "nodes", POD_METRICS: "pods"}
_BY_NAME = {kind.name: kind for kind in EXPORTED_KINDS}
_NAMESPACES, _NODES, _CSI_NODES, _PODS = (_BY_NAME[name] for name in ("Namespace", "Node", "CSINode", "Pod"))


class _Listing(Struct, frozen=True):
    """The objects of one kind, or the reason why it was *skipped*."""

    objects: Sequence[Object] = ()
    skipped: str = ""


class _List(msgspec.Struct):
    items: list[Object]


def list_objects(
    connection: Connection, namespace: str, progress: Progress, warn: Callable[[str], None], fallback: str | None = None
) -> tuple[list[Object], SnapshotHeader]:
    """Return the objects that gxsim reads, in a stable order, and the snapshot's header.

    *namespace*, if given, limits namespaced kinds. *warn* receives warnings and login prompts. Forbidden kinds and
    failing optional kinds are recorded in the header; any other error raises ScenarioError.

    If the user may not list the pods of all namespaces, the namespace *fallback* is read instead. "" stands for that
    of the kubeconfig context, and None for no fallback.
    """
    _check_name(namespace)
    started = datetime.now(UTC)
    with ThreadPoolExecutor(MAX_CONCURRENT_CALLS) as pool, Kubectl(connection, warn) as kubectl:
        kubectl.pin_context()
        lister = _Lister(kubectl, namespace, pool, progress, warn)
        # The first call runs alone, so that the others reuse its login and discovery cache.
        listings = lister.list_kinds([_NAMESPACES])
        uids = lister.namespace_uids(listings[_NAMESPACES])
        _check_exists(namespace, uids)
        kinds = [kind for kind in EXPORTED_KINDS if kind is not _NAMESPACES]
        listings |= lister.list_kinds(kinds)
        needs_fallback = fallback is not None and not namespace and listings[_PODS].skipped == FORBIDDEN
        if needs_fallback and (namespace := fallback or kubectl.context_namespace()):
            _check_name(namespace)
            lister = replace(lister, namespace=namespace)
            _check_exists(namespace, lister.namespace_uids(listings[_NAMESPACES]))
            warn(f"Reading only namespace {namespace}: the user may not list the pods of all namespaces.")
            listings |= lister.list_kinds(kinds)
        if listings[_NODES].skipped and listings[_PODS].skipped:
            raise _no_access_error(listings[_PODS].skipped, namespace)
        if _find_orphaned_pods(listings):  # their nodes may have joined after Nodes were listed
            listings |= lister.list_kinds([_NODES, _CSI_NODES])
        metrics = lister.list_metrics()
        policies = lister.list_cluster_network_policies()
        config_maps = lister.list_config_maps() if _uses_config_maps(listings) else []
        api_versions = lister.list_api_versions()
        custom = lister.list_custom_resources(api_versions)
        devices = lister.list_device_objects(api_versions)
        releases = lister.list_releases(listings, api_versions)
        pools = [*lister.list_karpenter_objects(api_versions), *lister.list_autoscaler_status(listings)]
    if orphans := _find_orphaned_pods(listings):
        nodes = listed(sorted({pod["spec"]["nodeName"] for pod in orphans}), 3)
        warn(f"Skipped: {counted(len(orphans), 'pod')} on deleted nodes ({nodes}).")
        keys = {_sort_key(pod) for pod in orphans}
        listings[_PODS] = _Listing([pod for pod in listings[_PODS].objects if _sort_key(pod) not in keys])
    not_listed = {kind.name: listings[kind].skipped for kind in EXPORTED_KINDS if listings[kind].skipped}
    origin = SnapshotHeader(
        time=f"{started:%Y-%m-%dT%H:%M:%SZ}",
        context=kubectl.connection.context,
        cluster=uids.get(CLUSTER_NAMESPACE, ""),
        namespace=namespace,
        kinds=tuple(kind.name for kind in EXPORTED_KINDS if not listings[kind].skipped),
        api_versions=api_versions,
        not_listed=not_listed | lister.not_listed,
    )
    objects = [obj for kind in EXPORTED_KINDS for obj in sorted(listings[kind].objects, key=_sort_key)]
    objects = annotate_dependencies([*objects, *config_maps], complete=False)[: len(objects)]
    optional = [*policies, *map(reduce_pool_object, pools), *custom, *releases, *devices, *metrics]
    return [*map(strip_ingress_annotations, objects), *optional], origin


def _check_name(namespace: str) -> None:
    if namespace and dns_label(namespace):
        raise ScenarioError(Argument("namespace", namespace), "not a valid namespace name")


def _check_exists(namespace: str, known: Collection[str]) -> None:
    if namespace and namespace not in known:
        close = get_close_matches(namespace, known, n=1)
        hint = f"; did you mean {close[0]!r}?" if close else ""
        raise ScenarioError(Argument("namespace", namespace), f"the cluster has no such namespace{hint}")


def _no_access_error(reason: str, namespace: str) -> ScenarioError:
    fix = "Pass -n NAMESPACE to read one namespace"
    if namespace:
        fix = f"Ask for the view role in namespace {namespace}, or pass another with -n"
    return ScenarioError("kubectl", f"cannot list Nodes or Pods ({reason}). {fix}")


@dataclass(frozen=True, slots=True)
class _Lister:
    """Lists the objects of a cluster, or of one *namespace* in it."""

    kubectl: Kubectl
    namespace: str
    pool: ThreadPoolExecutor
    progress: Progress
    warn: Callable[[str], None]
    not_listed: dict[str, str] = field(default_factory=dict)  # the optional kinds that failed, with the reason

    def list_kinds(self, kinds: Kinds) -> dict[ExportedKind, _Listing]:
        """List *kinds* concurrently. The kinds of a failed batch are retried one by one."""
        listings = dict[ExportedKind, _Listing]()
        calls = {self.pool.submit(self._list_batch, batch): batch for batch in self._batches(kinds)}
        while calls:
            self.progress(len(listings), [kind for kind in kinds if kind not in listings][:MAX_CONCURRENT_CALLS])
            for call in wait(calls, PROGRESS_EVERY_S, FIRST_COMPLETED).done:
                batch = calls.pop(call)
                try:
                    listings |= call.result()
                except KubectlError as error:
                    if len(batch) > 1:
                        calls |= {self.pool.submit(self._list_batch, [kind]): [kind] for kind in batch}
                    elif batch[0].name in REQUIRED_KINDS or error.is_login_failure:
                        raise
                    else:
                        # The message may name hosts, so it stays out of the header, which --anonymise keeps.
                        self.warn(f"Warning: {error}")
                        listings[batch[0]] = _Listing(skipped=LIST_FAILED)
        return listings

    def _batches(self, kinds: Kinds) -> list[Kinds]:
        """Group *kinds* into few calls, since each may trigger a login. Pods take longest and get their own."""
        batches = defaultdict[tuple[str, str, bool], list[ExportedKind]](list)
        for kind in kinds:
            batches[self._scope(kind.namespace), kind.fields, kind is _PODS].append(kind)
        return list(batches.values())

    def _list_batch(self, kinds: Kinds) -> dict[ExportedKind, _Listing]:
        """List *kinds* in one kubectl call. Forbidden or unknown kinds are marked as skipped; other errors raise."""
        selector = [f"--field-selector={kinds[0].fields}"] if kinds[0].fields else []
        # No API groups: kubectl would first read networkpolicies.networking.k8s.io as version "networking" of k8s.io
        # and repeat discovery. Built-in kinds take precedence anyway.
        resources = ",".join(kind.plural.lower() for kind in kinds)
        skipped = dict[ExportedKind, str]()
        try:
            output = self.kubectl.get(resources, self._scope(kinds[0].namespace), *selector, retry=len(kinds) == 1)
        except KubectlError as error:
            skipped, output = _find_unlistable(kinds, error), error.output
            if not skipped:
                raise
        objects = defaultdict[str, list[Object]](list)
        for obj in _decode_items(output, resources) if len(skipped) < len(kinds) else ():
            objects[obj["kind"]].append(obj)
        # kubectl also prints the pages that it received before an error. A partial list must not pass as complete.
        return {
            kind: _Listing((), skipped[kind]) if kind in skipped else _Listing(objects[kind.name]) for kind in kinds
        }

    def list_metrics(self) -> list[Object]:
        """List what ``kubectl top`` shows. Many clusters have no working metrics server, so errors are not retried."""
        resources, problem = ",".join(_METRICS).lower(), ""
        try:
            output = self.kubectl.get(resources, self._scope(), retry=False)
        except KubectlError as error:
            output = error.output
            problem = "the cluster has no metrics server" if _UNKNOWN[0] in error.problem else error.problem
        objects = []
        with suppress(KubectlError):
            objects = _decode_items(output, resources)
        if problem:
            kinds = {obj["kind"] for obj in objects}
            if _FORBIDDEN in problem:
                self.not_listed.update({kind: FORBIDDEN for kind in _METRICS if kind not in kinds})
            missing = " and ".join(name for kind, name in _METRICS.items() if kind not in kinds) or "some pods"
            self.warn(f"Skipped: usage of {missing} ({problem}). Requests are used instead.")
        return sorted(objects, key=_sort_key)

    def list_config_maps(self) -> list[Object]:
        """List ConfigMaps, which reveal dependencies and store settings, and are never saved."""
        try:
            return _decode_items(self.kubectl.get("configmaps", self._scope()), "configmaps")
        except KubectlError as error:
            self._skip(["ConfigMap"], error, "ConfigMaps", "The dependencies that they configure are unknown")
            return []

    def list_cluster_network_policies(self) -> list[Object]:
        """List the policies of the Admin and Baseline tiers, if the server has these kinds."""
        try:
            served = self.kubectl.run("api-resources", f"--api-group={GROUP}", "--output=name", "--cached")
        except KubectlError as error:  # discovery of an unrelated API group has failed
            served = error.output
        resources = ",".join(name for name in served.decode().split() if name.endswith(f"networkpolicies.{GROUP}"))
        try:
            return sorted(_decode_items(self.kubectl.get(resources), resources), key=_sort_key) if resources else []
        except KubectlError as error:
            plurals = {name.partition(".")[0] for name in resources.split(",")}
            kinds = [kind for kind in CLUSTER_KINDS if pluralise_kind(kind).lower() in plurals]
            self._skip([f"{kind}.{GROUP}" for kind in kinds], error, resources, "Their rules are not simulated")
            return []

    def list_device_objects(self, api_versions: Sequence[str]) -> list[Object]:
        """List the objects of Dynamic Resource Allocation, if the server has these kinds."""
        if not any(version.startswith(f"{DEVICE_GROUP}/") for version in api_versions):
            return []
        kinds = [kind for kind in DEVICE_KINDS if kind != TAINT_RULE]
        resources = ",".join(pluralise_kind(kind).lower() for kind in kinds)
        try:
            objects = _decode_items(self.kubectl.get(resources, self._scope()), resources)
        except KubectlError as error:
            skipped = [f"{kind}.{DEVICE_GROUP}" for kind in kinds]
            self._skip(skipped, error, "DRA objects", "Device claims are not simulated")
            return []
        if any(obj["kind"] == RESOURCE_SLICE for obj in objects):
            objects += self._list_optional(TAINT_RULE, DEVICE_GROUP, "Tainted devices are unknown")
        return sorted(map(without_driver_config, objects), key=lambda obj: (obj["kind"], _sort_key(obj)))

    def list_karpenter_objects(self, api_versions: Sequence[str]) -> list[Object]:
        """List Karpenter's NodePools, NodeClaims and node classes, if the server has these kinds."""
        groups, objects = {version.partition("/")[0] for version in api_versions}, list[Object]()
        for kind, group in KARPENTER_KINDS.items() if KARPENTER_KINDS["NodePool"] in groups else ():
            if group in groups:
                objects += self._list_optional(kind, group, "Node pools are not fully known")
        return objects

    def list_custom_resources(self, api_versions: Sequence[str]) -> list[Object]:
        """List the custom resources of operators and the Gateway API that the server has, reduced to what is read."""
        saved, groups = built_in_resources(), {version.partition("/")[0] for version in api_versions}
        objects = list[Object]()
        for resource in saved.paths:
            kind, _, group = resource.partition(".")
            effect = "Routes are not fully known" if resource in GATEWAY_FIELDS else "Defaults are assumed"
            if resource == VPA_RESOURCE:
                effect = "Answers that reschedule pods will be UNKNOWN"
            if resource in REPORT_FIELDS:
                effect = "The trouble that they report is unknown"
            if group in groups:
                objects += self._list_optional(kind, group, effect, self._scope())
        return [saved.reduce(obj) for obj in objects if saved.is_read(obj)]

    def list_releases(self, listings: Mapping[ExportedKind, _Listing], api_versions: Sequence[str]) -> list[Object]:
        """List the Applications and Kustomizations that deploy the objects in *listings*, reduced to their paths.

        They are rarely in the namespace of those objects. No verdict depends on them.
        """
        owners = (guess_live_release(obj) for listing in listings.values() for obj in listing.objects)
        refs = {owner.ref for owner in owners if owner}
        kinds, groups = {ref.kind for ref in refs}, {version.partition("/")[0] for version in api_versions}
        releases, scope = list[Object](), self._scope(ALL_NAMESPACES)
        for kind, group in GROUPS_OF_RELEASES_WITH_PATHS.items():
            if kind in kinds and group in groups:
                releases += self._list_optional(kind, group, "Fixes will not name paths in Git", scope, retry=False)
        return [reduce_release(release) for release in releases if refs.intersection(list_release_refs(release))]

    def _list_optional(self, kind: str, group: str, effect: str, *flags: str, retry: bool = True) -> list[Object]:
        """List a kind that the server need not have. If that fails, record it, and warn of the *effect*."""
        resource = f"{pluralise_kind(kind).lower()}.{group}"
        try:
            return sorted(_decode_items(self.kubectl.get(resource, *flags, retry=retry), resource), key=_sort_key)
        except KubectlError as error:
            if not any(message in error.problem for message in _UNKNOWN):
                self._skip([f"{kind}.{group}"], error, resource, effect)
            return []

    def _skip(self, kinds: Iterable[str], error: KubectlError, subject: str, effect: str) -> None:
        reason = FORBIDDEN if _FORBIDDEN in error.problem else LIST_FAILED
        self.not_listed.update(dict.fromkeys(kinds, reason))
        self.warn(f"Skipped: {subject} ({reason}). {effect}.")

    def list_autoscaler_status(self, listings: Mapping[ExportedKind, _Listing]) -> list[Object]:
        """Get cluster-autoscaler's status ConfigMap, if the cluster has node groups or runs the autoscaler."""
        deployments = [obj["metadata"] for obj in listings.get(_BY_NAME["Deployment"], _Listing()).objects]
        namespaces = [metadata["namespace"] for metadata in deployments if CLUSTER_AUTOSCALER in metadata["name"]]
        labels = (node["metadata"].get("labels") or {} for node in listings[_NODES].objects)
        if not namespaces and all(GROUP_LABELS.keys().isdisjoint(node_labels) for node_labels in labels):
            return []
        scope = self._scope(next(iter(namespaces), CLUSTER_NAMESPACE))
        try:
            output = self.kubectl.get("configmaps", scope, f"--field-selector=metadata.name={STATUS_NAME}")
            return [*filter(is_status, _decode_items(output, "configmaps"))]
        except KubectlError as error:
            self._skip(["ConfigMap"], error, f"ConfigMap {STATUS_NAME}", "Node group limits are unknown")
            return []

    def list_api_versions(self) -> tuple[str, ...]:
        """List the served API versions, which Helm charts can test for. Empty if discovery fails."""
        try:
            return tuple(sorted(self.kubectl.run("api-versions").decode().split()))
        except KubectlError:
            return ()

    def namespace_uids(self, listing: _Listing) -> dict[str, str]:
        """Map Namespace names to UIDs, from *listing* if Namespaces could be listed.

        Otherwise, get kube-system and the requested namespace individually. The UID is empty if that is forbidden.
        """
        if not listing.skipped:
            return {obj["metadata"]["name"]: obj["metadata"]["uid"] for obj in listing.objects}
        uids = {}
        for name in filter(None, (CLUSTER_NAMESPACE, self.namespace)):
            try:
                uids[name] = msgspec.json.decode(self.kubectl.get("namespaces", name))["metadata"]["uid"]
            except KubectlError as error:
                if _FORBIDDEN in error.problem:
                    uids[name] = ""
                elif _NOT_FOUND not in error.problem:
                    raise
        return uids

    def _scope(self, fixed_namespace: str = "") -> str:
        """Return the kubectl flag for *fixed_namespace*, or else for the requested namespace or all of them."""
        namespace = fixed_namespace or self.namespace or ALL_NAMESPACES
        return "--all-namespaces" if namespace == ALL_NAMESPACES else f"--namespace={namespace}"


def _decode_items(output: bytes, resources: str) -> list[Object]:
    try:
        return msgspec.json.decode(output, type=_List).items
    except msgspec.DecodeError as error:
        raise KubectlError(f"kubectl get {resources}", f"expected a list of objects in JSON: {error}") from None


def _find_unlistable(kinds: Kinds, error: KubectlError) -> dict[ExportedKind, str]:
    """Return the *kinds* that are forbidden or unknown to the server, each with its reason.

    The result is empty unless they explain all of *error*. If they do, kubectl has listed the other kinds.
    """
    if len(kinds) == 1:
        if kinds[0].name in _RECENT_KINDS and any(message in error.problem for message in _UNKNOWN):
            return {kinds[0]: UNKNOWN_KIND}
        return {kinds[0]: FORBIDDEN} if _FORBIDDEN in error.problem else {}
    # forbiddenMessage in k8s.io/apiserver pkg/endpoints/handlers/responsewriters/errors.go.
    messages = {f'cannot list resource "{kind.plural.lower()}"': kind for kind in kinds}
    forbidden = [kind for line in error.lines if _FORBIDDEN in line for text, kind in messages.items() if text in line]
    return dict.fromkeys(forbidden, FORBIDDEN) if len(forbidden) == len(error.lines) else {}


def _uses_config_maps(listings: Mapping[ExportedKind, _Listing]) -> bool:
    """Return True if the cluster has Services, and a pod spec with a ConfigMap that could name one."""
    running = (obj for kind, listing in listings.items() if kind.name in (*WORKLOADS, "Pod") for obj in listing.objects)
    specs = (msgspec.json.encode(obj.get("spec")) for obj in running)
    return bool(listings.get(_BY_NAME["Service"], _Listing()).objects) and any(
        spec.count(b'"configMap') > spec.count(b'"kube-root-ca.crt"') for spec in specs
    )


def _find_orphaned_pods(listings: Mapping[ExportedKind, _Listing]) -> list[Object]:
    """Return the active pods whose Node is missing from the list. PodGC deletes them about a minute later."""
    if listings[_NODES].skipped:
        return []
    nodes = {node["metadata"]["name"] for node in listings[_NODES].objects}
    bound = (pod for pod in listings[_PODS].objects if pod["spec"].get("nodeName"))
    return [pod for pod in bound if pod["spec"]["nodeName"] not in nodes and is_active(pod)]


def _sort_key(obj: Object) -> str:
    """Sort as the API server does: ``web-dev/a`` before ``web/a``."""
    metadata = obj["metadata"]
    return f"{metadata.get('namespace') or ''}/{metadata['name']}"
