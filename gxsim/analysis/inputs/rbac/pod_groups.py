"""Group the pods of each workload by their security traits: ServiceAccount, token, Secrets, host access and nodes."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from gxsim.analysis.inputs.rbac.authorizer import service_account_for
from gxsim.analysis.inputs.rbac.host_access import (
    HostAccess,
    NodeFolder,
    find_host_access,
    is_sensitive,
    running_containers,
)
from gxsim.kube.decode.pods import MIRROR
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.kube.state.columns import ORIGIN_SNAPSHOT
from gxsim.kube.state.storage import Storage
from gxsim.loader.apply.pod_security import template_path
from gxsim.loader.source_locations import ObjectField
from gxsim.model.catalogue.openshift import is_openshift_component
from gxsim.model.k8s.cluster import Claim, Volume, Workload
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, PodTemplate
from gxsim.model.k8s.rbac import ACCOUNT, Key, RbacSubject
from gxsim.util.grouping import group_by

Object = Mapping[str, Any]
ClaimedFolders = tuple[tuple[str, NodeFolder], ...]  # (volume name, host folder) for the PVCs of a pod
SYSTEM_NAMESPACE = "kube-system"
SAVED_SHIPPED = "gxsim/shipped"  # the label with which an anonymised snapshot marks what a distribution installs
# Labels that the add-on managers of GKE, AKS, EKS, K3s and RKE2 put on what they install.
SYSTEM_LABELS = (
    *("addonmanager.kubernetes.io/mode", "kubernetes.io/cluster-service", "kubernetes.azure.com/managedby"),
    *("eks.amazonaws.com/component", "svccontroller.k3s.cattle.io/svcname", "kubernetes.io/bootstrapping"),
)
# K3s labels the user's manifests and charts like its own, so only the names identify its components.
SYSTEM_NAMES = (
    *("coredns", "kube-dns", "kube-proxy", "local-path-provisioner", "metrics-server", "traefik", "kindnet"),
    *("aws-node", "konnectivity-agent", "helm-install-traefik", "helm-install-traefik-crd"),
)
SYSTEM_PREFIXES = ("rke2-", "helm-install-rke2-", "svclb-")
# Static pods, whose names end with the node name.
STATIC_PREFIXES = (
    *("etcd-", "kube-apiserver-", "kube-controller-manager-", "kube-scheduler-", "kube-proxy-"),
    "cloud-controller-manager-",
)


@dataclass(kw_only=True, eq=False)
class WorkloadPods:
    """Pods of one *workload* (or a bare pod) with the same security traits. *source* has their *template*.

    *nodes* maps their node names to whether a snapshot shows them there, and *pods* lists their names. *account* is
    None for static pods. *is_shipped* marks components of Kubernetes or its distribution.
    """

    workload: Key
    source: Key
    template: PodTemplate
    account: RbacSubject | None
    has_token: bool
    secrets: frozenset[str]
    access: HostAccess | None
    is_shipped: bool
    nodes: dict[str, bool] = field(default_factory=dict)
    pods: list[str] = field(default_factory=list)

    @property
    def namespace(self) -> str:
        return self.workload[1]

    @property
    def name(self) -> str:
        return f"{self.workload[1]}/{self.workload[2]}"

    @property
    def spec_path(self) -> tuple[str, ...]:
        """The path of the pod spec in ``source``."""
        return *template_path(self.source[0]), "spec"

    @property
    def token_places(self) -> tuple[ObjectField, ...]:
        """The fields and objects that give the pods their token: the pod spec, the workload and the ServiceAccount."""
        places = (ObjectField(self.source, (*self.spec_path, "serviceAccountName")), ObjectField(self.workload))
        return (*places, ObjectField((ACCOUNT, self.namespace, self.account.name))) if self.account else places

    @property
    def traits(self) -> tuple[object, ...]:
        """The properties that determine escalation paths from or through these pods."""
        return self.account, self.has_token, self.secrets, self.access and self.access.how

    @property
    def node_rules(self) -> tuple[object, ...]:
        """The fields that determine which nodes these pods can run on."""
        template = self.template
        selector = tuple(sorted(template.node_selector.items()))
        return template.node_name, selector, template.node_affinity, template.tolerations, template.pod_affinity

    def is_like(self, other: WorkloadPods) -> bool:
        """Return True if *other* has the same traits and container names."""
        mine, others = (
            [container.name for container in (*template.init_containers, *template.containers)]
            for template in (self.template, other.template)
        )
        return self.traits == other.traits and mine == others


def group_pods(state: ClusterState, accounts: Mapping[Key, Object]) -> list[WorkloadPods]:
    """Build one group per workload template, and more for pods that differ from it, as after sidecar injection.

    *accounts* are the ServiceAccount objects of the input, by key.
    """
    known = {workload.full_key: workload for workload in state.cluster.workloads}
    groups: dict[Key, list[WorkloadPods]] = {}
    folders = _node_folders(state.storage)

    def find_or_add_group(workload: Key, source: Key, template: PodTemplate, claimed: ClaimedFolders) -> WorkloadPods:
        new = _group(workload, source, template, definition=known.get(workload), accounts=accounts, claimed=claimed)
        others = groups.setdefault(workload, [])
        same = next((other for other in others if other.is_like(new)), None)
        if not same:
            others.append(new)
        return same or new

    for key, workload in known.items():
        if workload.owner_key not in known and not workload.finished:
            find_or_add_group(key, key, workload.template, _claimed_folders(workload.template, "", folders))
    alike: dict[object, WorkloadPods] = {}
    for workload_key, name, template, node, is_real in active_pods(state):
        spec = template.manifest.get("spec") or {}
        revision = [template.labels.get(label) for label in (REVISION_LABEL, HASH_LABEL)]
        shape = (workload_key, *revision, spec.get("serviceAccountName"), len(spec), len(template.containers))
        claimed = _claimed_folders(template, name, folders)
        if (shape, claimed) not in alike:
            alike[shape, claimed] = find_or_add_group(
                workload_key, ("Pod", template.namespace, name), template, claimed
            )
        group = alike[shape, claimed]
        group.pods.append(name)
        if node:
            group.nodes[node] = is_real or group.nodes.get(node, False)
    return [group for key in sorted(groups, key=lambda key: (*key[1:], key[0])) for group in groups[key]]


def active_pods(state: ClusterState) -> Iterator[tuple[Key, str, PodTemplate, str, bool]]:
    """Yield (workload, name, template, node name, whether a snapshot shows it there) for each active pod.

    The node name is empty for a Pending pod.
    """
    rows, chosen = np.flatnonzero(state.pod_active), {pod.key for pod in state.cluster.pods if pod.placed}
    columns = rows, pod_top_owners(state)[rows], state.pod_template[rows], state.pod_node[rows], state.pod_origin[rows]
    for row, root, template_row, node, origin in zip(*(column.tolist() for column in columns), strict=True):
        template, name = state.templates[template_row], state.pod_names[row]
        workload = ("Pod", template.namespace, name) if root == NO_OWNER else state.owners[root].full_key
        is_real = origin == ORIGIN_SNAPSHOT and f"{template.namespace}/{name}" not in chosen
        yield workload, name, template, state.node_name(node), is_real


def _node_folders(storage: Storage) -> dict[str, list[NodeFolder]]:
    """Map each PVC key to the sensitive host folders behind it. An unbound PVC gets all that it could bind."""
    sensitive = (volume for volume in storage.unclaimed.values() if is_sensitive(_host_path(volume)))
    free = group_by(sensitive, lambda volume: volume.storage_class)

    def candidate_volumes(claim: Claim) -> Sequence[Volume]:
        if claim.volume:
            return [storage.volumes[claim.volume]] if claim.volume in storage.volumes else []
        return storage.volumes_for_claim(claim.key) or free[claim.storage_class or ""]

    folders = defaultdict[str, list[NodeFolder]](list)
    for key, claim in storage.claims.items():
        for volume in (volume for volume in candidate_volumes(claim) if is_sensitive(_host_path(volume))):
            folders[key].append(NodeFolder(_host_path(volume), claim.name, volume.name))
    return dict(folders)


def _host_path(volume: Volume) -> str:
    """Return the host path of a hostPath or local PV, and an empty string for other types."""
    return str((volume.spec.get("hostPath") or volume.spec.get("local") or {}).get("path") or "")


def _claimed_folders(template: PodTemplate, pod: str, folders: Mapping[str, list[NodeFolder]]) -> ClaimedFolders:
    """Return the host *folders* behind the PVCs of *pod*, including StatefulSet and ephemeral volume claims."""
    if not folders:
        return ()
    spec = template.manifest.get("spec") or {}
    written = {volume.get("name"): volume.get("persistentVolumeClaim") or {} for volume in spec.get("volumes") or ()}
    mounts = (mount for _, container in running_containers(spec) for mount in container.get("volumeMounts") or ())
    return tuple(
        (name, folder)
        for name in dict.fromkeys(str(mount.get("name")) for mount in mounts)
        for claim in dict.fromkeys((written.get(name, {}).get("claimName"), f"{name}-{pod}", f"{pod}-{name}"))
        for folder in folders.get(f"{template.namespace}/{claim}", ())
    )


def _group(
    workload: Key,
    source: Key,
    template: PodTemplate,
    *,
    definition: Workload | None,
    accounts: Mapping[Key, Object],
    claimed: ClaimedFolders,
) -> WorkloadPods:
    """Build the WorkloadPods for *template*, with its ServiceAccount, token, Secrets and host access.

    *source* is the object that holds the template, and *claimed* has the host folders behind its PVCs.
    """
    spec, is_static = template.manifest.get("spec") or {}, MIRROR in template.annotations
    account = service_account_for(template)
    return WorkloadPods(
        workload=workload,
        source=source,
        template=template,
        account=None if is_static else account,
        has_token=not is_static and _has_token(spec, accounts.get((ACCOUNT, account.namespace, account.name), {})),
        secrets=frozenset(_secrets(spec)),
        access=find_host_access(spec, claimed),
        is_shipped=_is_shipped(workload, template, definition),
    )


def _has_token(spec: Object, account: Object) -> bool:
    """Return True if the pod gets an API server token. Its own automount setting overrides that of its *account*.

    A projected token for another audience, such as a cloud or a mesh, does not count. Source: shouldAutomount in
    kubernetes plugin/pkg/admission/serviceaccount/admission.go.
    """
    tokens = (source["serviceAccountToken"] for source in _projections(spec) if "serviceAccountToken" in source)
    audiences = ((token or {}).get("audience") or "" for token in tokens)
    if any(not audience or "kubernetes.default" in audience for audience in audiences):
        return True
    settings = (obj.get("automountServiceAccountToken") for obj in (spec, account))
    return bool(next((value for value in settings if value is not None), True))


def _projections(spec: Object) -> Iterator[Object]:
    for volume in spec.get("volumes") or ():
        yield from (volume.get("projected") or {}).get("sources") or ()


def _secrets(spec: Object) -> Iterator[str]:
    """Yield the names of the Secrets that a pod mounts or has in its environment."""
    references = [source.get("secret") for source in (*(spec.get("volumes") or ()), *_projections(spec))]
    for _, container in running_containers(spec):
        references += [source.get("secretRef") for source in container.get("envFrom") or ()]
        references += [(variable.get("valueFrom") or {}).get("secretKeyRef") for variable in container.get("env") or ()]
    return (str(reference.get("secretName") or reference.get("name")) for reference in references if reference)


def _is_shipped(workload: Key, template: PodTemplate, definition: Workload | None) -> bool:
    """Return True if Kubernetes or its distribution installs *workload*, judging by namespace, labels and name."""
    kind, namespace, name = workload
    labels = definition.labels if definition else {}
    if SAVED_SHIPPED in labels or SAVED_SHIPPED in template.labels:
        return True
    if namespace != SYSTEM_NAMESPACE:
        return is_openshift_component(namespace, definition)
    is_kubeadm_manifest = kind == "Pod" and template.labels.get("tier") == "control-plane"
    is_static = is_kubeadm_manifest or MIRROR in template.annotations
    prefixes = (*SYSTEM_PREFIXES, *STATIC_PREFIXES) if is_static else SYSTEM_PREFIXES
    is_labelled = any(label in labels or label in template.labels for label in SYSTEM_LABELS)
    return is_labelled or name in SYSTEM_NAMES or name.startswith(prefixes)
