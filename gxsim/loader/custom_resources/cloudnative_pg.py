"""Add the objects that the CloudNativePG operator creates for the manifest of a Cluster.

The instances are simulated as a StatefulSet that the Cluster owns, with the operator's names for pods and PVCs.
Sources in github.com/cloudnative-pg/cloudnative-pg: pods.go, services.go and poddisruptionbudget.go in pkg/specs,
api/v1/cluster_defaults.go, and reconcilePodDisruptionBudget in internal/controller/cluster_create.go.

On top of a snapshot, the Cluster adopts its running pods, and keeps the primary when it shrinks. An update replaces the
primary last and moves its role to another pod, whatever ``primaryUpdateMethod`` says. A new replica is Ready as soon as
it starts. Poolers are not read.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.precedence import as_manifest, in_apply_order
from gxsim.loader.scenario.strategic_patch import PatchedDocument
from gxsim.loader.snapshot.outdated import is_active
from gxsim.model.k8s.cluster import STAND_IN
from gxsim.util.nested_fields import field_at, list_at, mapping_at
from gxsim.util.units import parse_quantity

Object = dict[str, Any]
FieldPath = tuple[str | int, ...]

GROUP, CLUSTER = "postgresql.cnpg.io", "Cluster"
CLUSTER_LABEL, POD_ROLE_LABEL, ROLE_LABEL = "cnpg.io/cluster", "cnpg.io/podRole", "cnpg.io/instanceRole"
OLD_ROLE_LABEL = "role"  # deprecated, but still set
HIBERNATION = "cnpg.io/hibernation"  # "on" deletes the pods and keeps the PVCs
CONTAINER, DATA_DIRECTORY = "postgres", "/var/lib/postgresql"
DEFAULT_IMAGE = "ghcr.io/cloudnative-pg/postgresql"  # the tag depends on the operator's release
DEFAULT_STOP_DELAY_S, DEFAULT_START_DELAY_S, PROBE_PERIOD_S = 1800, 3600, 10
PORTS = {"postgresql": 5432, "metrics": 9187, "status": 8000}
SERVICE_SELECTORS = {"rw": {ROLE_LABEL: "primary"}, "ro": {ROLE_LABEL: "replica"}, "r": {POD_ROLE_LABEL: "instance"}}
ASSUMED_SIZE = "1Gi"  # for a partial manifest; the operator requires a size
MIN_INSTANCES_FOR_REPLICA_PDB = 3
SIDECAR_FIELDS = ("name", "image", "resources", "restartPolicy", "securityContext")
GENERATED_KINDS = ("StatefulSet", "Service", "PodDisruptionBudget")

_POD: FieldPath = ("spec", "template", "spec")
# The field of a Cluster's spec that each field of the StatefulSet comes from.
FIELD_SOURCES: Mapping[FieldPath, FieldPath] = {
    ("spec", "replicas"): ("instances",),
    ("spec", "volumeClaimTemplates"): ("storage",),
    ("spec", "volumeClaimTemplates", 0, "spec", "storageClassName"): ("storage", "storageClass"),
    ("spec", "volumeClaimTemplates", 0, "spec", "resources"): ("storage", "size"),
    (*_POD, "affinity"): ("affinity",),
    (*_POD, "affinity", "nodeAffinity"): ("affinity", "nodeAffinity"),
    (*_POD, "nodeSelector"): ("affinity", "nodeSelector"),
    (*_POD, "tolerations"): ("affinity", "tolerations"),
    (*_POD, "topologySpreadConstraints"): ("topologySpreadConstraints",),
    (*_POD, "priorityClassName"): ("priorityClassName",),
    (*_POD, "schedulerName"): ("schedulerName",),
    (*_POD, "terminationGracePeriodSeconds"): ("stopDelay",),
    (*_POD, "containers", 0, "image"): ("imageName",),
    (*_POD, "containers", 0, "resources"): ("resources",),
}
# The fields of a Cluster's spec whose edits are simulated.
READ_FIELDS = frozenset(
    {path[0] for path in FIELD_SOURCES.values()}
    | {"walStorage", "enablePDB", "nodeMaintenanceWindow", "inheritedMetadata", "startDelay", "failoverDelay"}
    | {"tablespaces"}
)
_IMAGE, _CATALOG = ("spec", "imageName"), ("spec", "imageCatalogRef", "major")
_SIZES = (("size",), ("pvcTemplate", "resources", "requests", "storage"))
_COPYING_BOOTSTRAPS = (("recovery",), ("pg_basebackup",), ("initdb", "import"))


def with_postgres_clusters(documents: Sequence[Document], added: Sequence[Document] | None = None) -> list[Document]:
    """Return *documents* with the objects for each Cluster manifest among them, or only for those in *added*.

    The pods, PVCs and Services of a snapshot are adopted. Its PDBs are updated or removed.
    """
    candidates = set(filter(is_postgres_cluster, documents if added is None else added))
    if not candidates:
        return list(documents)
    names = {document.identity for document in candidates}
    latest = {document.identity: document for document in in_apply_order(documents) if document.kind == CLUSTER}
    owned = dict[tuple[str, str], list[Document]]()
    for document in documents:
        if document.kind in ("Pod", *GENERATED_KINDS) and (owner := owning_cluster(document)):
            owned.setdefault((object_namespace(document.value), owner), []).append(document)
    generated, replaced = list[Document](), set[Document]()
    for manifest in (manifest for key, manifest in latest.items() if key in names and not manifest.is_live):
        existing = owned.get((object_namespace(manifest.value), object_name(manifest.value)), [])
        if not _is_complete(manifest) or any(pod.kind == "Pod" and not pod.is_live for pod in existing):
            continue  # it only holds settings for the profile, or its pods are manifests too
        cluster = _PostgresCluster(manifest, [document for document in existing if document.is_live])
        if cluster.is_renamed:  # clients call its Services by their new names
            existing = [document for document in existing if document.kind != "Service"]
        objects = list(cluster.objects())
        wanted = {document.identity for document in objects}
        replaced.update(
            document
            for document in existing
            if (document.kind in GENERATED_KINDS and not document.is_live)
            or (document.kind == "PodDisruptionBudget" and document.identity not in wanted)
        )
        generated += objects
    return [*(document for document in documents if document not in replaced), *generated]


def is_postgres_cluster(document: Document) -> bool:
    identity = document.identity if document.kind == CLUSTER else None
    return identity is not None and identity[0] == GROUP and bool(identity[3])


def _is_complete(manifest: Document) -> bool:
    return not mapping_at(manifest.value, "spec").keys().isdisjoint(("instances", "storage"))


def owning_cluster(document: Document) -> str:
    """Return the name of the Cluster that controls *document*, or ""."""
    owner = ("metadata", "ownerReferences", 0)
    group, kind, name = (value_at(document.value, (*owner, field)) for field in ("apiVersion", "kind", "name"))
    is_operators = not group or group.startswith(f"{GROUP}/")  # an anonymised reference has no apiVersion
    return name if kind == CLUSTER and is_operators else ""


def infer_cluster_manifest(cluster: Document, documents: Sequence[Document]) -> Document:
    """Return *cluster* as a complete manifest. What a snapshot has dropped from it is read from an instance."""
    namespace, name, manifest = object_namespace(cluster.value), object_name(cluster.value), as_manifest(cluster.value)
    in_namespace = (document for document in documents if document.identity and document.identity[2] == namespace)
    objects = [document for document in in_namespace if document.kind in ("Pod", "PersistentVolumeClaim")]
    pods = [pod.value for pod in objects if pod.kind == "Pod" and owning_cluster(pod) == name and _serial(pod.value)]
    if "storage" in mapping_at(manifest, "spec") or not pods:
        return cluster.with_value(manifest)
    pvcs = {object_name(pvc.value): mapping_at(pvc.value, "spec") for pvc in objects if pvc.kind != "Pod"}
    pod = max(pods, key=_serial)
    spec = describe_instance(mapping_at(pod, "spec"), pvcs.get(object_name(pod), {}))
    spec["stopDelay"] = mapping_at(pod, "spec").get("terminationGracePeriodSeconds")
    spec["topologySpreadConstraints"] = mapping_at(pod, "spec").get("topologySpreadConstraints")
    spec["affinity"] |= _describe_anti_affinity(mapping_at(pod, "spec", "affinity", "podAntiAffinity"))
    if wal := pvcs.get(f"{object_name(pod)}-wal"):
        spec["walStorage"] = _describe_storage(wal)
    return cluster.with_value(manifest | {"spec": {**_without_none(spec), **mapping_at(manifest, "spec")}})


def describe_instance(pod_spec: Mapping[str, Any], pvc_spec: Mapping[str, Any]) -> Object:
    """Return the fields of a Cluster's spec whose instances are sized and placed like the given pod and its PVC."""
    affinity = {name: pod_spec.get(name) for name in ("nodeSelector", "tolerations")}
    affinity["nodeAffinity"] = mapping_at(pod_spec, "affinity").get("nodeAffinity")
    spec = {
        "resources": field_at(pod_spec, "containers", 0, "resources"),
        "priorityClassName": pod_spec.get("priorityClassName"),
        "storage": _describe_storage(pvc_spec),
        "affinity": _without_none(affinity),
    }
    return _without_none(spec)


def _describe_storage(pvc_spec: Mapping[str, Any]) -> Object:
    size = field_at(pvc_spec, "resources", "requests", "storage") or ASSUMED_SIZE
    return _without_none({"size": size, "storageClass": pvc_spec.get("storageClassName")})


def _describe_anti_affinity(rules: Mapping[str, Any]) -> Object:
    """Return the fields of a Cluster's ``affinity`` from which the operator has generated the *rules* of a pod."""
    for strength in ("required", "preferred"):
        for rule in list_at(rules, f"{strength}DuringSchedulingIgnoredDuringExecution"):
            return {"podAntiAffinityType": strength, "topologyKey": rule.get("podAffinityTerm", rule)["topologyKey"]}
    return {"enablePodAntiAffinity": False}


def _without_none(fields: Mapping[str, Any]) -> Object:
    return {name: value for name, value in fields.items() if value is not None}


def _serial(pod: Object) -> int:
    """Return the number at the end of an instance's name, or 0 for another pod."""
    suffix = object_name(pod).rpartition("-")[2]
    return int(suffix) if suffix.isdecimal() else 0


def _is_primary(pod: Object) -> bool:
    labels = mapping_at(pod, "metadata", "labels")
    return "primary" in (labels.get(ROLE_LABEL), labels.get(OLD_ROLE_LABEL))


def _list_shared_labels(pod: Object) -> dict[str, str]:
    """Return the labels of an instance, without those that hold its name or role."""
    labels, roles = mapping_at(pod, "metadata", "labels"), (ROLE_LABEL, OLD_ROLE_LABEL)
    return {key: value for key, value in labels.items() if key not in roles and value != object_name(pod)}


class _PostgresCluster:
    """Builds the objects for the Cluster in *manifest*. *live* are those that it already owns in a snapshot.

    Values are copied unchecked, so that validation of the built objects reports them with the Cluster's lines.
    """

    def __init__(self, manifest: Document, live: Sequence[Document]):
        self.manifest, self.name, self.spec = manifest, object_name(manifest.value), mapping_at(manifest.value, "spec")
        self.live = {(document.kind, object_name(document.value)): document.value for document in live}
        pods = (pod for (kind, _), pod in self.live.items() if kind == "Pod" and _serial(pod) and is_active(pod))
        # A StatefulSet removes and updates its last pod first. The operator starts with the newest replica, and ends
        # with the primary (findDeletableInstance in internal/controller/replicas.go).
        self.pods = sorted(pods, key=lambda pod: (not _is_primary(pod), _serial(pod)))
        self.instances = self.spec.get("instances", len(self.pods) or 1)
        self.labels = {CLUSTER_LABEL: self.name, POD_ROLE_LABEL: "instance"}
        # An anonymised snapshot has renamed the second label, the container and the Services.
        self.is_renamed = bool(self.pods) and "apiVersion" not in self.pods[0]["metadata"]["ownerReferences"][0]
        if self.is_renamed:
            self.labels = _list_shared_labels(self.pods[0])

    def objects(self) -> Iterator[Document]:
        """Yield the StatefulSet, the PDBs, and the Services that do not exist yet."""
        yield self._stateful_set()
        yield from self._pdbs()
        services = () if self.is_renamed else self._services()
        yield from (service for service in services if ("Service", object_name(service.value)) not in self.live)

    def _document(
        self, header: tuple[str, str], metadata: Object, spec: Object, sources: Mapping[FieldPath, FieldPath]
    ) -> Document:
        """Build an object that the Cluster owns. *sources* maps its fields to those in the Cluster's spec."""
        owner = {"apiVersion": f"{GROUP}/v1", "kind": CLUSTER, "name": self.name, "uid": self.name, "controller": True}
        live = mapping_at(self.live.get((header[1], metadata["name"])), "metadata")
        inherited = {
            "namespace": self.manifest.value["metadata"].get("namespace"),
            "labels": {CLUSTER_LABEL: self.name},
            "ownerReferences": live.get("ownerReferences", [owner]),
        }
        value = {"apiVersion": header[0], "kind": header[1], "metadata": _without_none(inherited) | metadata}
        places = {path: (self.manifest, ("spec", *source)) for path, source in sources.items()}
        return PatchedDocument(value | {"spec": spec}, self.manifest, {(): (self.manifest, ()), **places})

    # ---- instances

    def _stateful_set(self) -> Document:
        volumes = list(self._volumes())
        stand_in = {
            "podNames": [object_name(pod) for pod in self.pods],
            "pvcSuffixes": {name: suffix for name, suffix, _, _ in volumes},
        }
        inherited = mapping_at(self.spec, "inheritedMetadata")
        metadata = {
            "labels": {**mapping_at(inherited, "labels"), **self.labels},
            "annotations": inherited.get("annotations"),
        }
        mounts = [{"name": name, "mountPath": f"{DATA_DIRECTORY}/{directory}"} for name, _, directory, _ in volumes]
        is_hibernated = value_at(self.manifest.value, ("metadata", "annotations", HIBERNATION)) == "on"
        spec = {
            "replicas": 0 if is_hibernated else self.instances,
            "serviceName": self.name,
            "podManagementPolicy": "Parallel",
            # New instances continue after the highest number in use.
            "ordinals": {"start": max(map(_serial, self.pods), default=0) - len(self.pods) + 1},
            "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Retain" if is_hibernated else "Delete"},
            "selector": {"matchLabels": self.labels},
            "template": {"metadata": _without_none(metadata), "spec": self._pod_spec(mounts)},
            "volumeClaimTemplates": [_claim_template(name, storage) for name, _, _, storage in volumes],
        }
        annotations = {STAND_IN: json.dumps(stand_in)}
        return self._document(
            ("apps/v1", "StatefulSet"), {"name": self.name, "annotations": annotations}, spec, FIELD_SOURCES
        )

    def _volumes(self) -> Iterator[tuple[str, str, str, Mapping[str, Any]]]:
        """Yield the name, PVC suffix, directory and storage configuration of each volume of an instance."""
        yield "pgdata", "", "data", mapping_at(self.spec, "storage")
        if wal := mapping_at(self.spec, "walStorage"):
            yield "pg-wal", "-wal", "wal", wal
        for tablespace in list_at(self.spec, "tablespaces"):
            name = value_at(tablespace, ("name",)).lower().replace("_", "-")
            yield f"tbs-{name}", f"-tbs-{name}", f"tablespaces/{name}", mapping_at(tablespace, "storage")

    def _pod_spec(self, mounts: list[Object]) -> Object:
        """Build the spec of an instance. The default image and the sidecars of plugins come from a running one."""
        spec, affinity = self.spec, mapping_at(self.spec, "affinity")
        running = mapping_at(self.pods[-1], "spec") if self.pods else {}
        images = {container["name"]: container.get("image") for container in list_at(running, "containers")}
        main = next(iter(images)) if self.is_renamed else CONTAINER
        start_delay_s = spec["startDelay"] if isinstance(spec.get("startDelay"), int) else DEFAULT_START_DELAY_S
        container = {
            "name": main,
            "image": spec.get("imageName") or images.get(main) or DEFAULT_IMAGE,
            "imagePullPolicy": spec.get("imagePullPolicy") or "IfNotPresent",
            "resources": spec.get("resources"),
            "ports": [{"name": name, "containerPort": port} for name, port in PORTS.items()],
            "startupProbe": _probe("/startupz") | {"failureThreshold": max(1, -(-start_delay_s // PROBE_PERIOD_S))},
            "readinessProbe": _probe("/readyz"),
            "livenessProbe": _probe("/healthz"),
            "volumeMounts": mounts,
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        }
        sidecars = [
            {name: sidecar[name] for name in SIDECAR_FIELDS if name in sidecar}
            for sidecar in list_at(running, "initContainers")
            if sidecar.get("restartPolicy") == "Always"
        ]
        return _without_none(
            {
                "containers": [_without_none(container)],
                "initContainers": sidecars or None,
                "affinity": self._affinity(affinity) or None,
                "nodeSelector": affinity.get("nodeSelector"),
                "tolerations": affinity.get("tolerations"),
                "topologySpreadConstraints": spec.get("topologySpreadConstraints"),
                "priorityClassName": spec.get("priorityClassName"),
                "schedulerName": spec.get("schedulerName"),
                "terminationGracePeriodSeconds": spec.get("stopDelay") or DEFAULT_STOP_DELAY_S,
                "automountServiceAccountToken": False,
                "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
            }
        )

    def _affinity(self, config: Mapping[str, Any]) -> Object:
        """Combine the generated anti-affinity between instances with the additional rules (CreateAffinitySection)."""
        anti_affinity = dict(mapping_at(config, "additionalPodAntiAffinity"))
        strength = config.get("podAntiAffinityType") or "preferred"
        if config.get("enablePodAntiAffinity") is not False and strength in ("required", "preferred"):
            expressions = [{"key": key, "operator": "In", "values": [value]} for key, value in self.labels.items()]
            term: Object = {
                "labelSelector": self._running_selector() or {"matchExpressions": expressions},
                "topologyKey": config.get("topologyKey") or "kubernetes.io/hostname",
            }
            rule = term if strength == "required" else {"weight": 100, "podAffinityTerm": term}
            field = f"{strength}DuringSchedulingIgnoredDuringExecution"
            anti_affinity[field] = [rule, *list_at(anti_affinity, field)]
        return _without_none(
            {
                "podAntiAffinity": anti_affinity or None,
                "podAffinity": config.get("additionalPodAffinity"),
                "nodeAffinity": config.get("nodeAffinity"),
            }
        )

    def _running_selector(self) -> Mapping[str, Any]:
        """Return the selector of the generated anti-affinity in a running pod. It differs between releases."""
        rules = mapping_at(self.pods[-1] if self.pods else None, "spec", "affinity", "podAntiAffinity").values()
        terms = (term.get("podAffinityTerm", term) for terms in rules for term in (terms or ())[:1])
        selectors = (mapping_at(term, "labelSelector") for term in terms)
        first_key = ("matchExpressions", 0, "key")
        return next((selector for selector in selectors if value_at(selector, first_key) == CLUSTER_LABEL), {})

    # ---- Services and PDBs

    def _services(self) -> Iterator[Document]:
        """Yield the default Services that are not disabled, and the additional ones."""
        managed = mapping_at(self.spec, "managed", "services")
        disabled = list_at(managed, "disabledDefaultServices")
        roles = (role for role in SERVICE_SELECTORS if role not in disabled)
        entries: list[tuple[str, str, Mapping[str, Any]]] = [(f"{self.name}-{role}", role, {}) for role in roles]
        for entry in list_at(managed, "additional"):
            name, role = value_at(entry, ("serviceTemplate", "metadata", "name")), value_at(entry, ("selectorType",))
            if name and role in SERVICE_SELECTORS:
                entries.append((name, role, mapping_at(entry, "serviceTemplate", "spec")))
        ports = [{"name": "postgres", "port": PORTS["postgresql"], "targetPort": PORTS["postgresql"]}]
        for name, role, template in entries:
            spec = {"ports": ports, **template, "selector": {CLUSTER_LABEL: self.name, **SERVICE_SELECTORS[role]}}
            yield self._document(("v1", "Service"), {"name": name}, spec, {(): ("managed", "services")})

    def _pdbs(self) -> Iterator[Document]:
        """Yield the PDB of the primary and, from three instances on, one that lets one replica go at a time."""
        if self.spec.get("enablePDB") is False:
            return
        window = mapping_at(self.spec, "nodeMaintenanceWindow")
        is_relaxed = window.get("inProgress") is True and window.get("reusePVC") is not False
        if not (is_relaxed and self.instances == 1):
            yield self._pdb(f"{self.name}-primary", "primary", 1)
        if not is_relaxed and isinstance(self.instances, int) and self.instances >= MIN_INSTANCES_FOR_REPLICA_PDB:
            yield self._pdb(self.name, "replica", self.instances - 2)

    def _pdb(self, name: str, role: str, min_available: int) -> Document:
        live_selector = mapping_at(self.live.get(("PodDisruptionBudget", name)), "spec", "selector")
        selector = live_selector or {"matchLabels": {CLUSTER_LABEL: self.name, ROLE_LABEL: role}}
        spec = {"minAvailable": min_available, "selector": selector}
        return self._document(("policy/v1", "PodDisruptionBudget"), {"name": name}, spec, {(): ("instances",)})


def _probe(path: str) -> Object:
    return {"httpGet": {"path": path, "port": PORTS["status"]}, "periodSeconds": PROBE_PERIOD_S, "timeoutSeconds": 5}


def _claim_template(name: str, storage: Mapping[str, Any]) -> Object:
    """Build a volumeClaimTemplate from a StorageConfiguration (pkg/reconciler/persistentvolumeclaim/build.go)."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": ASSUMED_SIZE}}}
    spec |= mapping_at(storage, "pvcTemplate")
    if storage.get("storageClass") is not None:
        spec["storageClassName"] = storage["storageClass"]
    if storage.get("size"):
        spec["resources"] = {"requests": {"storage": storage["size"]}}
    return {"metadata": {"name": name}, "spec": spec}


# ---- edits of a Cluster, beyond a rolling update --------------------------------------------------------------------
# Sources in github.com/cloudnative-pg/cloudnative-pg: validateImageChange and validateStorageConfigurationChange in
# internal/webhook/v1/cluster_webhook.go, and docs/src/postgres_upgrades.md.


def major_version(cluster: Any) -> int | None:
    """Return the PostgreSQL major version of the manifest *cluster*, or None if it leaves that to the operator."""
    image = value_at(cluster, _IMAGE).partition("@")[0].rpartition("/")[2]
    match = re.match(r"\d+", value_at(cluster, _CATALOG) or image.partition(":")[2])
    return int(match[0]) if match else None


def version_field(cluster: Any) -> tuple[str, ...]:
    """Return the field that sets the major version of *cluster*."""
    return _CATALOG if value_at(cluster, _CATALOG) else _IMAGE


def find_rejected_fields(old: Any, new: Any) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield each field of the update from *old* to *new* that the operator's webhook rejects, with the reason."""
    before, after = major_version(old), major_version(new)
    if before and after and after < before:
        yield version_field(new), f"cannot downgrade from PostgreSQL {before} to {after}"
    for volume in ("storage", "walStorage"):
        (_, old_size), (path, new_size) = _size(old, volume), _size(new, volume)
        with suppress(ValueError):  # a missing size is not compared, and an invalid one is reported by the loader
            if parse_quantity(new_size) < parse_quantity(old_size):
                yield path, f"cannot shrink {volume} from {old_size} to {new_size}"


def _size(cluster: Any, volume: str) -> tuple[tuple[str, ...], str]:
    paths = [("spec", volume, *path) for path in _SIZES]
    path = next((path for path in paths if value_at(cluster, path)), paths[0])
    return path, value_at(cluster, path)


def starts_with_data(cluster: Any) -> bool:
    """Return True if a new *cluster* is restored, cloned or imported from another."""
    return any(value_at(cluster, ("spec", "bootstrap", *path)) for path in _COPYING_BOOTSTRAPS)
