"""One way from anything that a user has to the Case that every command works with."""

import dataclasses
import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.loader.apply.admission_additions import notes_on_additions
from gxsim.loader.apply.applied import new_in_default, with_shown_workloads
from gxsim.loader.apply.existing import existing_objects, find_retained
from gxsim.loader.apply.feature_gates import without_gated_fields
from gxsim.loader.apply.manifests import cluster_of
from gxsim.loader.apply.missing_claims import with_missing_storage
from gxsim.loader.apply.pod_security import with_pod_security, without_refused_pods
from gxsim.loader.apply.required_objects import with_required_objects
from gxsim.loader.apply.storage_classes import notes_on_refused_claims
from gxsim.loader.control_plane.defaults import given_fields, with_assumed
from gxsim.loader.control_plane.nodes import with_servers
from gxsim.loader.control_plane.scheduler_configuration import read_scheduler_configuration, scheduler_configuration_of
from gxsim.loader.control_plane.version_concerns import Question
from gxsim.loader.cost_warnings import warn_of_placement, warn_of_requests
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import items_of
from gxsim.loader.files.problems import refuse_left_out
from gxsim.loader.files.size_limits import check_members, check_requests, check_schedules, check_size
from gxsim.loader.nodes.cloned_nodes import with_twins
from gxsim.loader.nodes.csi_nodes import notes_on_missing_drivers
from gxsim.loader.nodes.node_shape import nodes_of_shapes
from gxsim.loader.nodes.typed_nodes import notes_on_types
from gxsim.loader.objects.fractional_bytes import notes_on_fractional_bytes
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.hpa import with_autoscaled_replicas
from gxsim.loader.objects.ingresses import with_routed_ports
from gxsim.loader.objects.node_autoscalers import unmodelled_autoscalers
from gxsim.loader.objects.pod_fields import unmodelled_disk_limits
from gxsim.loader.objects.precedence import as_manifest, identity_of, manifests_last
from gxsim.loader.objects.priorities import notes_on_priorities
from gxsim.loader.reading import Reading, read_paths, with_named_files
from gxsim.loader.scenario.fault_traces import refuse_empty_traces, with_traces
from gxsim.loader.scenario.inputs import Input, Inputs
from gxsim.loader.scenario.kinds import located, read_kind
from gxsim.loader.scenario.needs import with_needs
from gxsim.loader.scenario.no_effect import notes_without_effect
from gxsim.loader.scenario.path_shares import notes_on_waiting_users, without_other_requests
from gxsim.loader.scenario.references import (
    names_in,
    notes_on_idle_entries,
    notes_on_repeated_entries,
    problems_of_run,
    wrong_names,
)
from gxsim.loader.scenario.request_traces import with_request_traces
from gxsim.loader.snapshot.coverage import notes_on_lacking_pods, partial_kinds
from gxsim.loader.snapshot.missing_nodes import MissingNodes, resolve_missing_nodes
from gxsim.loader.snapshot.outdated import without_outdated
from gxsim.loader.snapshot.same_cluster import files_of_one_cluster
from gxsim.loader.usage.usage_amounts import notes_on_usage
from gxsim.model.base.notes import Note, unknown_without
from gxsim.model.k8s.cluster import REPLACING_PODS, Cluster
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, Profile
from gxsim.model.spec.model import Model
from gxsim.model.spec.placement import Placement
from gxsim.model.spec.scenario import DEFAULT_SEED, Scenario
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.units import listed

TAKEN_AS_FREE = "the resources they use are counted as free"


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """What every command works with: cluster, Model, Placement and Scenario, loaded.

    ``file_names`` are what stored documents call the files of the input, by their paths as they were written;
    ``digests`` maps each such name to the SHA-256 of the file. ``objects`` are the documents that the cluster was made
    of, and ``document`` is that of the scenario, None where the input has none; ``own_documents`` are those of the
    scenario, the Model and the Placement that there are. ``monitoring_files`` are the rule files and the
    configurations of Prometheus and Alertmanager that stand in no object.

    ``notes`` is the one list of what a reader has to know about the input; each part of gxsim that leaves out or
    assumes something adds to it.

    ``served_before`` are the Services with a ready endpoint before manifests beside the snapshot were applied,
    ``ran_before`` the workloads with a ready pod. ``removed`` has the nodes that edits took out, and the bare pods that
    went with them. ``draw_keys`` let it meet the chance of the input that it is a variant of (``state.draw_keys``).
    """

    scenario: Scenario
    cluster: Cluster
    model: Model
    placement: Placement | None = None
    profile: Profile = DEFAULT_PROFILE
    digests: dict[str, str] = field(default_factory=dict)
    file_names: Mapping[str, str] = field(default_factory=dict, repr=False)
    notes: tuple[Note, ...] = ()
    served_before: frozenset[str] = frozenset()
    ran_before: frozenset[str] = frozenset()
    images_before: frozenset[tuple[str, str]] | None = None  # (node, image) before a change; None: there is none
    removed: Cluster = field(default_factory=Cluster, repr=False)
    document: Document | None = field(default=None, repr=False)
    own_documents: tuple[Document, ...] = field(default=(), repr=False)
    objects: tuple[Document, ...] = field(default=(), repr=False)
    monitoring_files: tuple[Document, ...] = field(default=(), repr=False)
    draw_keys: Mapping[str, Sequence[int]] = field(default_factory=dict, repr=False)

    @property
    def began_unix_s(self) -> float:
        """The start in seconds since 1970: by the scenario, else the time of the snapshot, else 2026-01-01."""
        return self.scenario.began_unix_s

    def gives(self, name: str) -> bool:
        """Whether the scenario's file gives the field *name*, such as ``ties``."""
        return self.document is not None and name in self.document.value["spec"]

    def with_seed(self, seed: int | None) -> "Case":
        """Return this case with another *seed*; None changes nothing.

        Unless the Scenario sets ``ties``, its own seed breaks the scheduler's ties by node name and every other seed
        breaks them at random. The seed alone therefore identifies a run.
        """
        if seed is None or seed == self.scenario.seed:
            return self
        ties = self.scenario.ties
        if not self.gives("ties"):
            spec = self.document.value["spec"] if self.document else {}
            ties = "name" if seed == spec.get("seed", DEFAULT_SEED) else "random"
        return dataclasses.replace(self, scenario=dataclasses.replace(self.scenario, seed=seed, ties=ties))

    def located(self) -> AbstractContextManager[None]:
        """Errors about fields of ``own_documents`` that turn up within get the field's file and line."""
        return located(*self.own_documents)

    def check_names(self, *data_planes: str) -> None:
        """Raise ScenarioError where the Model names what is not there and a run with *data_planes* needs it."""
        with self.located():
            for path, problem in problems_of_run(self.model, self.cluster, data_planes):
                raise ScenarioError(dotted_path(path), problem)
            check_members(self.model, self.cluster)
            if data_planes:
                check_requests(self.model, self.scenario.horizon_s)
        if "traffic" in data_planes:
            warn_of_requests(self.model, self.scenario.horizon_s)

    def __repr__(self) -> str:
        start = f"placement {self.placement.name!r}" if self.placement else "placed from scratch"
        return f"<Case {self.scenario.name!r}: {len(self.scenario.faults)} faults, {start}, {self.cluster!r}>"


@collector_paused()
def case_of(
    inputs: Input | Sequence[Input],
    node_shapes: Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    scheduler: Input | None = None,
    *,
    strict: bool = False,
    former_nodes: Collection[str] = (),
    missing_nodes: MissingNodes = MissingNodes.REJECT,
    allow_all_rejected: bool = False,
) -> Case:
    """The Case that *inputs* describe, with the nodes of *node_shapes* added.

    *inputs* are files, folders, archives, ``-`` or names of bundled scenarios, in any mix of manifests, snapshots,
    Scenario, Model, Placement and KubeSchedulerConfiguration, which differ by their kind. *variables* replace
    ``${NAME}`` in them. *scheduler* is a KubeSchedulerConfiguration file, in place of any other. *strict* makes the
    first object that is left out an error. *former_nodes* are those before a change: the pods on one that the input
    lacks have gone with it, and a Placement that names it no longer holds. *missing_nodes* applies to pods
    on any other node that the input lacks. *allow_all_rejected* is as for ``cluster_of``. Raises ScenarioError.
    """
    reading = with_named_files(read_paths(inputs, variables))
    case = made_of(
        reading,
        node_shapes,
        scheduler,
        strict=strict,
        former_nodes=former_nodes,
        missing_nodes=missing_nodes,
        allow_all_rejected=allow_all_rejected,
    )
    return with_file_names(case, reading)


def with_file_names(case: Case, reading: Reading) -> Case:
    """*case*, which was made of *reading*, with the names that stored documents have for its files."""
    assert reading.files
    names = reading.files.names([*case.digests, *(file for note in case.notes for file in note.files)], reading.paths)
    digests = dict(sorted((names.get(file, file), digest) for file, digest in case.digests.items()))
    return replace(case, digests=digests, file_names=names)


@collector_paused()
def made_of(
    reading: Reading,
    node_shapes: Sequence[str] = (),
    scheduler: Input | None = None,
    *,
    strict: bool = False,
    former_nodes: Collection[str] = (),
    missing_nodes: MissingNodes = MissingNodes.REJECT,
    allow_all_rejected: bool = False,
) -> Case:
    """The Case of *reading*, with its files called by their paths; the other arguments are those of ``case_of``."""
    inputs, document, overlays = reading.inputs.copy(), reading.scenario, reading.overlays
    description, places, configuration = reading.model, reading.placement, reading.scheduler
    scenario = Scenario(name="manifests", manifests=reading.paths)
    if document:
        scenario, folder = read_kind(document, "Scenario"), Path(document.file).parent
        refuse_empty_traces(document)
        inputs.notes += notes_without_effect(document, scenario)
        with located(document):
            check_schedules(scenario)
            scenario = replace(scenario, faults=with_traces(scenario.faults, folder, inputs.digests))
        if not inputs.objects:
            raise document.error(
                ("spec",), "missing field 'manifests'; list the files and folders of Kubernetes manifests"
            )
    last = {id(overlay) for overlay in overlays}
    files = files_of_one_cluster([document for document in inputs.objects if id(document) not in last], inputs.notes)
    partial = partial_kinds(inputs.objects)  # also of files whose pods a newer one shows
    inputs.objects = without_outdated(inputs.objects, inputs.notes, files)
    inputs.objects = [*inputs.objects, *find_retained(inputs.objects, inputs.notes)]
    inputs.objects, node_shapes = with_twins(inputs.objects, node_shapes)
    manifests = [manifest for manifest in inputs.objects if id(manifest) not in last]
    cluster = cluster_of(manifests, overlays=overlays, strict=strict, allow_all_rejected=allow_all_rejected)
    cluster = replace(cluster, partial_kinds=partial)
    if gone := set(former_nodes if cluster.nodes else ()).difference(node.name for node in cluster.nodes):
        cluster = replace(cluster, pods=tuple(pod for pod in cluster.pods if pod.node_name not in gone))
    cluster, notes = _with_nodes(cluster, node_shapes, missing_nodes)
    documents = manifests_last(inputs.objects)
    notes += notes_on_lacking_pods(cluster, documents)
    cluster, assumptions = _with_assumptions(cluster, inputs.objects)
    question = Question(cluster=cluster, documents=documents, scenario=scenario if document else None)
    model, assumed = _model(inputs, description, question)
    cluster = with_routed_ports(without_gated_fields(cluster, model, documents), documents)
    existing = {f"{namespace}/{name}" for _, kind, namespace, name in existing_objects() if kind == "Pod"}
    cluster = without_refused_pods(with_pod_security(cluster, model, documents), existing)
    limits = unmodelled_disk_limits(cluster, model, scenario.faults)
    cluster = replace(cluster, unmodelled=(*cluster.unmodelled, *limits))
    placement = _placement(places, cluster, gone) if places else None
    inputs.notes += notes_on_repeated_entries(placement, places) if placement and places else ()
    profile = DEFAULT_PROFILE
    if configuration:
        scheduling = scheduler_configuration_of(configuration)
        profile = scheduling.profile()
        cluster = replace(cluster, unmodelled=(*cluster.unmodelled, *scheduling.unmodelled))
    cluster = replace(cluster, unmodelled=(*unmodelled_autoscalers(cluster), *cluster.unmodelled))
    notes = [*inputs.notes, *cluster.notes, *notes, *assumptions, *assumed]
    if strict:
        refuse_left_out(notes)
    if scheduler is not None:
        profile, cluster = with_scheduler(scheduler, cluster, inputs.digests)
    warn_of_placement(cluster)
    return Case(
        scenario=starting_at(scenario, cluster.taken_unix_s, document.value["spec"] if document else ()),
        cluster=cluster,
        model=model,
        placement=placement,
        profile=profile.of(model.control_plane),
        digests=inputs.digests,
        notes=tuple(notes),
        document=document,
        own_documents=tuple(one for one in (document, description, places) if one),
        objects=tuple(documents),
        monitoring_files=tuple(inputs.monitoring),
    )


def _with_assumptions(cluster: Cluster, objects: Sequence[Document]) -> tuple[Cluster, list[Note]]:
    """*cluster* with the replicas, claims and classes that its *objects* do not say, and what is assumed or unknown."""
    unplaced = new_in_default(cluster, _without_namespace(objects))
    cluster, storage = with_missing_storage(with_shown_workloads(cluster, _without_replicas(objects)))
    cluster, scaled = with_autoscaled_replicas(cluster)
    cluster, required = with_required_objects(cluster)
    check_size(cluster, " after HPA scaling")
    unsure = [*notes_on_additions(cluster), *notes_on_priorities(cluster), *_notes_on_capacity(cluster)]
    unsure += [*notes_on_fractional_bytes(cluster), *notes_on_missing_drivers(cluster)]
    unsure += notes_on_refused_claims(cluster)
    return cluster, [*storage, *unplaced, *unsure, *scaled, *required]


def admitted_objects(
    case: Case, documents: Iterable[Document], *, strict: bool = False, merged: bool = False
) -> tuple[Cluster, tuple[Note, ...]]:
    """What the manifests in *documents* would add to the cluster of *case*, and the notes on them.

    They are read and admitted like manifests beside the input. An object that the cluster has already counts as a new
    one, so that its manifest alone holds, unless both are to be *merged* as by ``kubectl apply``; a namespace that it
    lacks counts as created before. *strict* is as for ``case_of``. Raises ScenarioError.
    """
    manifests = _manifests(documents)
    new = {key for manifest in manifests if (key := identity_of(manifest))}
    present = [document for document in case.objects if merged or identity_of(document) not in new]
    described = {name for _, kind, _, name in new if kind == "Namespace"}
    namespaces = {namespace for _, _, namespace, _ in new if namespace} | described
    created = [_namespace(name) for name in sorted(namespaces - described - case.cluster.namespaces.keys())]
    objects = [*present, *created, *manifests]
    cluster = cluster_of(objects, strict=strict)
    cluster = replace(cluster, nodes=case.cluster.nodes, partial_kinds=case.cluster.partial_kinds)
    cluster, assumptions = _with_assumptions(without_gated_fields(cluster, case.model, objects), objects)
    cluster = with_pod_security(cluster, case.model, objects)
    known = {(note.subject, note.reason) for note in case.notes}
    notes = tuple(note for note in (*cluster.notes, *assumptions) if (note.subject, note.reason) not in known)
    sources, keys = {manifest.source for manifest in manifests}, {key[1:] for key in new}
    claims = {claim.key for claim in case.cluster.claims}
    classes = {storage_class.name for storage_class in case.cluster.storage_classes}

    def given(kind: str, objects: Iterable[Mapping[str, Any]]) -> tuple[Mapping[str, Any], ...]:
        return tuple(obj for obj in objects if (kind, namespace_of(obj), name_of(obj)) in keys)

    added = Cluster(
        namespaces={name: labels for name, labels in cluster.namespaces.items() if name in namespaces},
        workloads=tuple(
            workload for workload in cluster.workloads if workload.source in sources or workload.full_key in keys
        ),
        pods=tuple(pod for pod in cluster.pods if pod.source in sources),
        claims=tuple(claim for claim in cluster.claims if claim.source in sources or claim.key not in claims),
        storage_classes=tuple(added for added in cluster.storage_classes if added.name not in classes),
        pod_security={name: shown for name, shown in cluster.pod_security.items() if name in namespaces},
        quotas=given("ResourceQuota", cluster.quotas),
        limit_ranges=given("LimitRange", cluster.limit_ranges),
        priority_classes=tuple(c for c in cluster.priority_classes if ("PriorityClass", "", c.name) in keys),
        services=tuple(replace(s, live=None) for s in cluster.services if ("Service", s.namespace, s.name) in keys),
        disruption_budgets=tuple(
            b for b in cluster.disruption_budgets if ("PodDisruptionBudget", b.namespace, b.name) in keys
        ),
        autoscalers=tuple(a for a in cluster.autoscalers if (AUTOSCALER, a.target[1], a.name) in keys),
        network_policies=tuple(
            p for p in cluster.network_policies if p.source in sources or (p.kind, p.namespace, p.name) in keys
        ),
        access_objects=tuple(
            (obj, lines)
            for obj, lines in cluster.access_objects
            if lines.source in sources or (obj["kind"], namespace_of(obj), name_of(obj)) in keys
        ),
    )
    return added, notes


def _manifests(documents: Iterable[Document]) -> list[Document]:
    """*documents* as manifests: of an export without what servers, the scheduler and controllers among them made."""
    documents = list(documents)
    names = {key[1:] for document in documents if (key := identity_of(document))}
    manifests = []
    for document in documents:
        if document.is_live:
            obj = as_manifest(document.value)
            owners = obj["metadata"].get("ownerReferences") or ()
            if any((owner.get("kind"), namespace_of(obj), owner.get("name")) in names for owner in owners):
                continue
            if obj["kind"] == "Pod":
                obj["spec"] = {name: value for name, value in (obj.get("spec") or {}).items() if name != "nodeName"}
            document = document.with_value(obj)
        manifests.append(document)
    return manifests


def _namespace(name: str) -> Document:
    return Document({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}, "")


def _without_replicas(objects: Iterable[Document]) -> set[tuple[str, str, str]]:
    """Kind, namespace and name of the workloads that do not say how many replicas they want."""
    keys = set()
    for value in (document.value for document in objects if document.kind in REPLACING_PODS):
        spec, metadata = value.get("spec"), value.get("metadata")
        if isinstance(spec, dict) and isinstance(metadata, dict) and spec.get("replicas") is None:
            keys.add((str(value.get("kind")), namespace_of(value), str(metadata.get("name"))))
    return keys


def _without_namespace(objects: Iterable[Document]) -> set[tuple[str, str, str]]:
    """Kind, namespace default and name of the objects that do not say in which namespace they are."""
    keys = set()
    for value in (document.value for document in objects):
        metadata = value.get("metadata") if isinstance(value, dict) else None
        if isinstance(metadata, dict) and metadata.get("name") and not metadata.get("namespace"):
            keys.add((str(value.get("kind")), "default", str(metadata["name"])))
    return keys


def _model(inputs: Inputs, document: Document | None, question: Question) -> tuple[Model, tuple[Note, ...]]:
    """The Model in *document* with what its cluster tells, and what was assumed."""
    cluster = question.cluster
    model, stated_fields, others = Model(), frozenset[str](), tuple[Note, ...]()
    if document:
        model, stated_fields = read_kind(document, "Model"), given_fields(document.value["spec"])
    model, assumed = with_assumed(model, question, stated_fields)
    if document:
        inputs.notes += notes_without_effect(document, model)
        with located(document):
            model = with_request_traces(model, document, inputs.digests)
            model, others = without_other_requests(model)
        inputs.notes += [wrong.note(document) for wrong in wrong_names(model, names_in(cluster, model))]
        inputs.notes += [*notes_on_idle_entries(model, cluster, document), *notes_on_repeated_entries(model, document)]
        inputs.notes += notes_on_waiting_users(model)
        inputs.notes += notes_on_usage(model, cluster.nodes, document)
    others_needs = [needs for needs in inputs.needs if not (document and needs.source == document.source)]
    model = with_needs(model, [*filter(None, [document]), *others_needs])
    model, servers = with_servers(model, cluster)
    return model, (*others, *assumed, *servers)


def _placement(document: Document, cluster: Cluster, gone: Collection[str]) -> Placement | None:
    """The Placement in *document*, None if it names a node that is *gone*; raises ScenarioError for an unknown one."""
    placement: Placement = read_kind(document, "Placement")
    missing = [*wrong_names(placement, names_in(cluster, Model()))]
    for wrong in (wrong for wrong in missing if wrong.name not in gone):
        raise document.error(("spec", *wrong.path), wrong.problem)
    return None if missing else placement


# ---- what a snapshot lacks -----------------------------------------------------------------------------------------


def _with_nodes(cluster: Cluster, node_shapes: Sequence[str], policy: MissingNodes) -> tuple[Cluster, list[Note]]:
    """Add the nodes of *node_shapes*, and apply *policy* to pods whose nodes the input lacks."""
    added = nodes_of_shapes(items_of(node_shapes), {node.name for node in cluster.nodes})
    if added and cluster.nodes and any(pod.uid and not pod.node_name for pod in cluster.pods):
        cluster = replace(cluster, applied_kinds=cluster.applied_kinds | {"Node"})  # what waits for room goes on
    cluster = replace(cluster, nodes=(*cluster.nodes, *added))
    if added:
        check_size(cluster, " on these nodes")
    resolved, notes = resolve_missing_nodes(cluster, policy, has_shapes=bool(node_shapes))
    return resolved, [*_notes_on_pods(replace(cluster, nodes=resolved.nodes)), *notes_on_types(added), *notes]


def _notes_on_capacity(cluster: Cluster) -> Iterator[Note]:
    """A note for each class whose driver says where it has room for new volumes, if the input lacks that."""
    if cluster.csi_storage_capacities or "CSIStorageCapacity" in cluster.exported_kinds:
        return
    tracking = {driver.name for driver in cluster.csi_drivers if driver.storage_capacity}
    for storage_class in cluster.storage_classes:
        if storage_class.provisioner in tracking:
            taken = f"storage capacity is assumed sufficient for new volumes of class {storage_class.name}"
            yield unknown_without("CSIStorageCapacity", "CSIStorageCapacities", taken)


def only_namespaces(cluster: Cluster) -> list[str]:
    """The namespaces of all pods in the input, where it must lack those of others; empty where it need not.

    Each cluster has pods in kube-system.
    """
    if cluster.exported_namespaces or cluster.has_all_pods:
        return sorted(cluster.exported_namespaces)
    namespaces = {pod.template.namespace for pod in cluster.pods}
    is_partial = "kube-system" not in namespaces and (len(namespaces) == 1 or "kube-system" in cluster.namespaces)
    return sorted(namespaces) if is_partial else []


def _notes_on_pods(cluster: Cluster) -> list[Note]:
    """What a snapshot of nodes cannot tell that has no pods, or those of some namespaces only."""
    namespaces = only_namespaces(cluster)
    if "Node" in cluster.exported_kinds and "Pod" not in cluster.exported_kinds:
        are_placed = cluster.lacks("Pod")  # those of the workloads that it has
        taken = "their nodes are unknown, so placement is simulated" if are_placed else TAKEN_AS_FREE
        return [unknown_without("Pod", "pods", taken)]
    if cluster.taken_unix_s is None or not cluster.nodes or not namespaces:
        return []
    subject = f"pods outside {listed(namespaces, 3)}"
    return [unknown_without("Pod", subject, TAKEN_AS_FREE)]


# ---- scenario and scheduler ----------------------------------------------------------------------------------------


def starting_at(scenario: Scenario, taken_unix_s: float | None, stated_fields: Collection[str] = ()) -> Scenario:
    """*scenario* with the date and clock of its snapshot, as far as its file does not give them.

    *taken_unix_s* is the time of the snapshot, None without one. A date without a clock begins at midnight.
    """
    if taken_unix_s is None or "date" in stated_fields:
        return scenario
    taken = datetime.fromtimestamp(math.ceil(taken_unix_s), UTC)
    clock = scenario.clock if "clock" in stated_fields else f"{taken:%H:%M:%S}"
    return dataclasses.replace(scenario, date=f"{taken:%Y-%m-%d}", clock=clock)


def with_scheduler(
    path: str | Path, cluster: Cluster, digests: dict[str, str] | None = None
) -> tuple[Profile, Cluster]:
    """The default scheduler's profile in a KubeSchedulerConfiguration file; what it cannot change is listed."""
    configuration = read_scheduler_configuration(path, digests)
    listed = (*cluster.unmodelled, *configuration.unmodelled)
    return configuration.profile(), dataclasses.replace(cluster, unmodelled=listed)
