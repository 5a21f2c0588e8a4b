"""Where the pods of a cluster are when the clock starts and why, and what a reader has to know about the input."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.core.autoscaler_notes import with_autoscaler_notes
from gxsim.analysis.core.external_controllers import (
    changed_workloads,
    changes_capacity,
    disrupted_workloads,
    name_external_controllers,
)
from gxsim.analysis.core.new_volumes import notes_on_new_volumes
from gxsim.analysis.core.reschedule import pending_reason
from gxsim.kube.kubelet.image_pulls import is_named_by
from gxsim.kube.netpol.connections import policies_of
from gxsim.kube.scheduler import Framework, Profile
from gxsim.kube.state import PENDING, PHASE_RUNNING, ClusterState, roots, workload_of
from gxsim.kube.state.columns import NOT_CREATED, ORIGIN_PLACEMENT, ORIGIN_SNAPSHOT
from gxsim.kube.state.label_index import LabelIndex, headings_of_pod
from gxsim.kube.state.pod_addresses import pod_addresses
from gxsim.kube.state.selection import NO_ENDPOINTS, pods_on_unknown_nodes, selected, with_unknown_pods
from gxsim.loader.case import Case, only_namespaces
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.files.file_names import note_in_documents
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NO_EFFECT, UNKNOWN, Note, unknown_without
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster, Service, Unmodelled, Workload
from gxsim.model.k8s.export_command import BESIDE_PODS, EXPORTED_KINDS
from gxsim.model.k8s.names import is_in_namespace, namespace_in
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.target_ports import undeclared_ports
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import SERVICE, Graph, service_vertex
from gxsim.simulation.dependencies.graph import UNKNOWN as UNKNOWN_NEEDS
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.refused_needs import RefusedAtStart, refused_at_start
from gxsim.simulation.dependencies.separate_databases import SeparateDatabases, separate_databases
from gxsim.simulation.dependencies.states import FAILS, failing_by_policies, failing_without
from gxsim.simulation.dependencies.workloads import TO_AN_END
from gxsim.simulation.reasons import Reason
from gxsim.util.units import listed

PENDING_PODS = TableSchema(
    "pending",
    "Pods that are Pending at the start, with the scheduler's message",
    (
        Column("pod", str, "Namespace and name of the pod"),
        Column("workload", str, "Namespace and name of its workload"),
        Column("why", str, "Why the scheduler finds no node for it"),
        Column("diagnosis", str, "The scheduler's message without the part on preemption"),
    ),
    given_by=("gxsim.place().beginning",),
)
REFUSED_PODS = TableSchema(
    "refused",
    "Pods that admission rejected",
    (
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("kind", str, "Kind of the workload"),
        Column("missing", int, "Number of missing pods", "Missing"),
        Column("why", str, "Message of the API server", "Why"),
    ),
    given_by=("gxsim place",),
)


class OneRun(NamedTuple):
    """The *seed* of a single run, and the *command* that gives the range of its times."""

    seed: int
    command: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Beginning:
    """The cluster at t = 0 in counts and names, and the notes about its input.

    ``running`` pods are where the snapshot shows them, ``given`` ones where a Placement puts them, ``placed`` ones
    where the scheduler of gxsim does. ``in_input`` says whether the input has pods at all, ``rolled_out`` whether a
    manifest replaced some of them, ``is_snapshot`` whether its objects come from a running cluster. ``pending`` has one
    row for each pod without a node, ``refused`` one for each workload that lacks pods because admission refused them.
    ``unready_services`` have a selector, or named pods, and no ready endpoint; ``taken_down`` are those of them that
    had one before the manifests beside the snapshot were applied. ``not_listed`` says why kinds are not in a snapshot,
    as far as it records that, ``is_limited`` whether it has the objects of some namespaces only.
    ``incomplete`` are the exported kinds of which the input lacks objects, ``files`` the names of the input's files.
    ``file_names`` are what stored documents call these, by their paths.
    ``lacks_pods`` says that a snapshot has workloads, and not their pods, so that gxsim chose where these run.
    ``unknown_needs`` are so many of so many workloads, in answers where one of them may fail unseen;
    ``failing_services`` fail from the start with the unready ones. ``one_run`` is set where times are of a single run.
    ``refused_needs`` are the stated ones that network policies refuse, and the links within consensus groups;
    ``refused_services`` fail by these.
    ``separate_databases`` are called by one name and do not share their data.
    ``has_jobs`` says that the input has CronJobs, or Jobs that have not ended.
    """

    running: int
    given: int
    placed: int
    in_input: bool
    rolled_out: bool
    is_snapshot: bool
    pending: Table
    refused: Table
    unready_services: tuple[str, ...]
    taken_down: tuple[str, ...]
    notes: tuple[Note, ...]
    not_listed: Mapping[str, str] = field(default_factory=dict)
    is_limited: bool = False
    incomplete: frozenset[str] = frozenset()
    files: tuple[str, ...] = ()
    file_names: Mapping[str, str] = field(default_factory=dict)
    lacks_pods: bool = False
    unknown_needs: tuple[int, int] = (0, 0)
    failing_services: tuple[str, ...] = ()
    refused_needs: tuple[RefusedAtStart, ...] = ()
    refused_services: tuple[str, ...] = ()
    separate_databases: tuple[SeparateDatabases, ...] = ()
    one_run: OneRun | None = None
    has_jobs: bool = False
    namespaces: frozenset[str] = frozenset()
    without_nodes: int = 0  # pods of an input that has no node, in an answer that needs none

    @property
    def pods(self) -> int:
        """All pods that exist and are not over, with or without a node."""
        return self.running + self.given + self.placed + len(self.pending)

    def with_notes(self, notes: Iterable[Note]) -> "Beginning":
        """The same with more *notes*, each once."""
        return replace(self, notes=tuple(dict.fromkeys((*self.notes, *notes))))

    def of_runs(self, runs: int, seed: int, command: str) -> "Beginning":
        """The same for an answer of *command* with so many *runs* from *seed* on; a single one says that it is one."""
        return replace(self, one_run=OneRun(seed, command) if runs == 1 else None)

    def with_needs(self, graph: Graph, *, has_outage: bool = True) -> "Beginning":
        """The same with the notes of *graph*, and where the answer *has an outage* how much of it is unknown."""
        unknown = sum(known == UNKNOWN_NEEDS for known in graph.known.values()) if has_outage else 0
        unready = set(map(service_vertex, self.unready_services))
        states = failing_without(graph, unready) if any(map(graph.needed_by, unready)) else {}
        failing = [v.key for v, state in states.items() if (v.kind, state) == (SERVICE, FAILS) and v not in unready]
        needs = (unknown, len(graph.known))
        return replace(self.with_graph(graph), unknown_needs=needs, failing_services=tuple(failing))

    def with_graph(self, graph: Graph) -> "Beginning":
        """The same with the notes of *graph*, and with its stated needs that network policies refuse."""
        services = tuple(vertex.key for vertex in failing_by_policies(graph) if vertex.kind == SERVICE)
        refused = tuple(refused_at_start(graph))
        return replace(self.with_notes(graph.notes), refused_needs=refused, refused_services=services)

    def with_run(self, health: Health, *, has_outage: bool = True) -> "Beginning":
        """Add what a run shows: its dependencies, affected operators, and groups that policies split."""
        own, graph = self.with_needs(health.graph, has_outage=has_outage), health.graph
        own = own.with_external_controllers(
            health.timeline.state, disrupted_workloads(health), affects_capacity=changes_capacity(health.timeline)
        )
        apart = tuple(apart_at_start(health))
        states = failing_without(graph, [group.source for group in apart if group.fails]) if apart else {}
        failing = (v.key for v, state in states.items() if (v.kind, state) == (SERVICE, FAILS))
        services = tuple(dict.fromkeys((*own.refused_services, *failing)))
        return replace(own, refused_needs=(*apart, *own.refused_needs), refused_services=services)

    def with_external_controllers(
        self, state: ClusterState, workloads: Iterable[Workload], *, affects_capacity: bool = True
    ) -> "Beginning":
        """Name the operators of the affected *workloads*, and the node autoscalers, beside the verdict."""
        return replace(
            self, notes=name_external_controllers(self.notes, state, workloads, affects_capacity=affects_capacity)
        )

    def with_change(self, before: ClusterState, after: ClusterState) -> "Beginning":
        """Name the operators and node autoscalers that could react to the change from *before* to *after*."""
        affects_capacity = bool(before.node_exists.sum() != after.node_exists.sum() or after.pending_pods())
        return self.with_external_controllers(
            before, changed_workloads(before, after), affects_capacity=affects_capacity
        )

    def with_problems_of(self, namespace: str) -> "Beginning":
        """The same with only those Pending or refused pods and unready Services that are of *namespace*, if given."""
        if not namespace:
            return self
        return replace(
            self,
            pending=self.pending.where(lambda row: is_in_namespace(row["pod"], namespace)),
            refused=self.refused.where(lambda row: is_in_namespace(row["workload"], namespace)),
            unready_services=tuple(name for name in self.unready_services if is_in_namespace(name, namespace)),
            taken_down=tuple(name for name in self.taken_down if is_in_namespace(name, namespace)),
        )

    def in_documents(self) -> "Beginning":
        """The same with the names that stored documents have for files."""
        notes = (note_in_documents(note, self.file_names) for note in self.notes)
        return replace(self, notes=tuple(dict.fromkeys(notes)))


def beginning(case: Case, state: ClusterState) -> Beginning:
    """What there is to say about *state*, which is that of *case* when the clock starts."""
    bound = state.pod_exists & (state.pod_phase <= PHASE_RUNNING) & (state.pod_node != PENDING)
    running = int(np.count_nonzero(bound & (state.pod_origin == ORIGIN_SNAPSHOT)))
    from_placement = int(np.count_nonzero(bound & (state.pod_origin == ORIGIN_PLACEMENT)))
    unready = tuple(unready_services(state))
    found = (*_unknown_endpoints(state), *_missing_ports(state), *_unknown_nodes(state), *_few_addresses(state))
    notes = notes_of(case, [*state.notes, *found, *notes_on_new_volumes(case.cluster, state), *_idle_images(case)])
    if from_placement or any(pod.placed for pod in case.cluster.pods):
        notes = (*_impossible_placement(case, state), *_written_placement(case), *notes)
    return Beginning(
        running=running,
        given=from_placement,
        placed=int(np.count_nonzero(bound)) - running - from_placement,
        in_input=bool(case.cluster.pods),
        rolled_out=any(pod.placed for pod in case.cluster.pods),
        is_snapshot=case.cluster.taken_unix_s is not None,
        pending=pending_pods(state, case.profile),
        refused=refused_pods(state),
        unready_services=unready,
        taken_down=tuple(name for name in unready if name in case.served_before),
        notes=with_autoscaler_notes(notes, case, state),
        not_listed=state.cluster.not_listed,
        is_limited=bool(state.cluster.exported_namespaces or state.cluster.partial_kinds),
        incomplete=_incomplete(state.cluster),
        files=tuple(Path(name).name for name in case.digests),
        file_names=case.file_names,
        lacks_pods=state.cluster.lacks("Pod"),
        separate_databases=tuple(separate_databases(state, case.model, partial(graph_of, state, case.model))),
        namespaces=frozenset(state.cluster.namespaces),
        has_jobs=any(one.kind in TO_AN_END and not one.finished for one in state.cluster.workloads),
    )


def _written_placement(case: Case) -> Iterator[Note]:
    """A note that the answer rests on the Placement of *case*, if a file has one."""
    document = next((document for document in case.own_documents if document.kind == "Placement"), None)
    if document is None or case.placement is None:
        return
    entries = enumerate(case.placement.pods)
    places = (("spec", "pods", index, "node" if entry.pod else "nodes") for index, entry in entries)
    files = dict.fromkeys(document.written_at(place)[0].file for place in places)  # patches have files of their own
    subject = f"the placement in {listed([case.file_names.get(file, file) for file in files])}"
    reason = "not read from a running cluster"
    yield Note(category=ASSUMED, subject=subject, reason=reason, first=True)


def overfull_nodes(case: Case, state: ClusterState) -> dict[str, str]:
    """The nodes on which the written Placement of *case* puts more than they have, each with the first such resource.

    A kubelet rejects the pods that do not fit, see ``admission.node_name.rejection``.
    """
    if not any(document.kind == "Placement" for document in case.own_documents):
        return {}
    given = state.pod_active & (state.pod_origin == ORIGIN_PLACEMENT) & (state.pod_node != PENDING)
    short = {
        node: state.requested[node] > state.allocatable[node] for node in np.unique(state.pod_node[given]).tolist()
    }
    return {state.nodes[node].name: state.resources[int(of.argmax())] for node, of in short.items() if of.any()}


def _impossible_placement(case: Case, state: ClusterState) -> Iterator[Note]:
    for node, resource in overfull_nodes(case, state).items():
        reason = f"they request more {resource} than it has, so its kubelet would reject some"
        subject = f"all pods that the Placement puts on {node} run"
        yield Note(category=ASSUMED, subject=subject, reason=f"{reason} with OutOf{resource}", first=True)


def _idle_images(case: Case) -> Iterator[Note]:
    """A note for each entry of ``localImages`` that names no image of the input."""
    cluster = case.cluster
    later = (one.template for manifests in cluster.later_manifests.values() for one in manifests.workloads)
    templates = (*cluster.templates, *later) if case.model.local_images else ()
    images = sorted({one.image for template in templates for one in (*template.init_containers, *template.containers)})
    for index, entry in enumerate(case.model.local_images):
        if not any(is_named_by(image, entry.image) for image in images):
            reason = f"no pod has an image {entry.image!r}; {unknown_name(entry.image, images)}"
            yield Note(category=NO_EFFECT, subject=f"localImages[{index}].image", reason=reason, first=True)


def apart_at_start(health: Health) -> Iterator[RefusedAtStart]:
    """The consensus groups and datastores of which a policy keeps one member from another at 0."""
    for group, links in health.own.voter_links.items():
        if (state := health.own(group).at(0.0)) and (why := links.why_apart(0.0)):
            lacks = "no quorum" if state == FAILS else "fewer members"
            yield RefusedAtStart(group, f"{group.key} has {lacks}: {why}", bool(state == FAILS))


def _incomplete(cluster: Cluster) -> frozenset[str]:
    """The exported kinds that *cluster* lacks, or has for some namespaces only."""
    lacking = {kind.name for kind in EXPORTED_KINDS if cluster.lacks(kind.name)} | cluster.partial_kinds.keys()
    if only_namespaces(cluster):
        lacking |= BESIDE_PODS
    return frozenset(lacking)


def pending_pods(state: ClusterState, profile: Profile) -> Table:
    """One row per pod that has no node, with the sentence of the scheduler."""
    pods = np.flatnonzero(state.pod_active & (state.pod_node == PENDING)).tolist()
    reasons: dict[tuple[int, int], dict[str, Reason | str]] = {}
    # A scheduler of its own: one that breaks ties at random must not spend a draw on a question.
    framework = Framework(state, profile) if pods else None
    rows = []
    for pod in pods:
        alike = (int(state.pod_template[pod]), int(state.pod_owner[pod]))
        if framework is not None and alike not in reasons:
            decision, waits = framework.decide(pod), "it fits on a node and is waiting for the scheduler"
            diagnosis = Reason.unschedulable(decision.diagnosis.fit_error) if decision.diagnosis else waits
            reasons[alike] = {"why": pending_reason(decision) or waits, "diagnosis": diagnosis}
        rows.append({"pod": state.pod_key(pod), "workload": workload_of(state, pod), **reasons[alike]})
    return PENDING_PODS.table(rows)


def refused_pods(state: ClusterState) -> Table:
    """One row per workload that lacks pods because admission refused them, in the API server's words."""
    messages = {(e.kind, e.name): e.message for e in state.events if e.reason in NOT_CREATED}
    rows = []
    for index, owner in enumerate(state.owners):
        message = messages.get((owner.kind, owner.key))
        if message:
            owners = roots(state) if owner.kind == "Deployment" else state.pod_owner
            have = int(np.count_nonzero(state.pod_active & (owners == index)))
            missing = max(1, owner.replicas - have) if owner.kind != "DaemonSet" else 1
            workload = owner.key
            rows.append({"workload": workload, "kind": owner.kind, "missing": missing, "why": message})
    return REFUSED_PODS.table(rows)


def unready_services(state: ClusterState) -> Iterator[str]:
    """Services with a selector or with named pods that have no ready endpoint."""
    ready = _Templates(state, state.pod_active & state.pod_ready)
    existing = _Templates(state, state.pod_active)
    for service in state.cluster.services:
        if service.selector is None:
            pods = selected(state, service)
            if pods.any() and not service.outside_endpoints and not (pods & state.pod_active & state.pod_ready).any():
                yield service.key
            continue
        templates = existing if service.publish_not_ready_addresses else ready
        if not any(service.reaches(template) for template in templates.selected_by(service)):
            yield service.key


def _unknown_endpoints(state: ClusterState) -> Iterator[Note]:
    """A note for each Service of which the input does not say which pods it has."""
    for name, reason in with_unknown_pods(state).items():
        lacking = state.cluster.lacking("EndpointSlice", namespace=namespace_in(name))
        missing = lacking if reason == NO_ENDPOINTS else ()
        subject = f"EndpointSlice of {name}" if missing else f"Service {name}"
        yield Note(category=UNKNOWN, subject=subject, reason=reason, about=ABOUT_SERVICES, missing=missing)


def _missing_ports(state: ClusterState) -> Iterator[Note]:
    """A note for each port of a Service that has no endpoint, or whose number none of the pods declares."""
    existing = _Templates(state, state.pod_active)
    for service in state.cluster.services:
        if service.headless:
            continue
        templates = existing.selected_by(service)
        for undeclared in undeclared_ports(service, templates):
            reason = f"it {undeclared.what}; they are assumed to listen on it"
            subject = f"Service {service.key}"
            yield Note(category=ASSUMED, subject=subject, reason=reason, source=service.source, about=ABOUT_SERVICES)
        for port in service.ports if templates else ():
            if not any(port.is_port_of(template) for template in templates):
                subject = f"port {port.port} of Service {service.key}"
                reason = f"none of its pods has a {port.protocol} port named {port.target_port}"
                yield Note(
                    category=NO_EFFECT, subject=subject, reason=reason, source=service.source, about=ABOUT_SERVICES
                )


def _unknown_nodes(state: ClusterState) -> Iterator[Note]:
    """A note on the workloads that run on nodes that the input does not tell, although it has other pods."""
    if state.cluster.lacks("Pod"):
        return
    pods = np.flatnonzero(pods_on_unknown_nodes(state)).tolist()
    if pods:
        subject = f"pods of {listed(sorted({workload_of(state, pod) for pod in pods}))}"
        yield unknown_without("Pod", subject, "their nodes are unknown; placed by gxsim")


def _few_addresses(state: ClusterState) -> Iterator[Note]:
    """A note on the nodes whose pod network is smaller than the number of pods that they may have."""
    by_count: dict[int, list[str]] = {}
    for node, count in pod_addresses(state.cluster).items():
        by_count.setdefault(count, []).append(node)
    for count, nodes in by_count.items():
        reason = f"its pod network has {count} addresses, so gxsim schedules no more pods there; "
        reason += "the real scheduler may, and they would stay in ContainerCreating"
        yield Note(category=ASSUMED, subject=f"podCIDR of {listed(nodes, 3)}", reason=reason)


class _Templates:
    """The templates of some *pods*, one for all that no Service tells apart; they are indexed when first asked for."""

    def __init__(self, state: ClusterState, pods: NDArray[np.bool_]):
        self._state, self._pods = state, pods

    def selected_by(self, service: Service) -> list[PodTemplate]:
        if service.selector is None:
            return []
        templates, index = self._indexed
        numbers = index.numbers(index.headings_of_selector(service.namespace, service.selector))
        return [templates[number] for number in numbers if service.selects(templates[number])]

    @cached_property
    def _indexed(self) -> tuple[list[PodTemplate], LabelIndex]:
        used = (self._state.templates[row] for row in np.unique(self._state.pod_template[self._pods]).tolist())
        templates = list({(one.namespace, *one.labels.items(), one.named_ports): one for one in used}.values())
        index = LabelIndex()
        for number, template in enumerate(templates):
            index.file(number, headings_of_pod(template.namespace, template.labels))
        return templates, index


def notes_of(case: Case, more: Iterable[Note] = ()) -> tuple[Note, ...]:
    """All notes about *case* and *more*, each once, with what is not modelled first."""
    listed = [*_not_modelled(case.cluster.unmodelled, case.notes), *case.notes, *policies_of(case.cluster).notes, *more]
    return tuple({(note.category, note.subject, note.reason, str(note.value)): note for note in listed}.values())


def _not_modelled(objects: Sequence[Unmodelled], notes: Sequence[Note]) -> Iterator[Note]:
    """A note for each of *objects* that *notes* do not mention."""
    known = {(note.source, note.reason) for note in notes if note.source}
    for obj in sorted(objects, key=lambda obj: (obj.kind, obj.name, obj.source)):
        if (obj.source, obj.reason) not in known:
            yield obj.note
