"""The state of a cluster at one moment: columns, the few verbs that change them, and what must always hold.

What is true and what the control plane believes are different columns. True: ``node_down``, ``node_kubelet_down``,
``pod_running``, ``pod_answering``, ``pod_stalled``. Believed (the API's objects): everything else.
"""

import copy
import dataclasses
from collections import Counter
from collections.abc import Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.kube.state.columns import (
    CONDITIONS,
    DETAIL_COLUMNS,
    EXIT_ERROR,
    NO_OWNER,
    NOT_READY,
    PENDING,
    PHASE_RUNNING,
    POD_COLUMNS,
    READY,
    RESOURCES,
    Binding,
    DetailColumns,
    Event,
    Owner,
    PodColumns,
    ReadyPod,
    Unmet,
    record,
    with_room,
)
from gxsim.kube.state.degradation import Degradation, Degradations, Ends
from gxsim.kube.state.node_lookup import NodeLookup
from gxsim.kube.state.pod_addresses import ADDRESSES, UNLIMITED, pod_addresses
from gxsim.kube.state.records import Records
from gxsim.kube.state.storage import Storage
from gxsim.kube.state.templates import Templates, extended_resources
from gxsim.model.base.notes import Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.node import Node, Taint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.rng import object_key, part_key


class ClusterState(PodColumns):
    """Struct of arrays: ``(nodes, resources)``, ``(nodes,)`` and ``(pods,)``; cpu in millicores, memory in bytes.

    Rows are only appended; a replaced pod is a new row. Nothing but the verbs below assigns to a column.
    ``journal`` lists bindings in order, so that caches can catch up; ``node_revision`` counts changes of node
    properties. Claims and volumes are in ``storage``, and in ``records`` what components remember. A run goes on from a
    copy as it would have gone on from here: whatever decides its future is in the state.
    """

    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.nodes: list[Node] = list(cluster.nodes)
        self.node_index = {node.name: i for i, node in enumerate(self.nodes)}
        self.node_lookup = NodeLookup(self.nodes)
        addresses = pod_addresses(cluster)
        self.resources = (*RESOURCES, *extended_resources(cluster), *([ADDRESSES] if addresses else ()))
        self.resource_index = {name: i for i, name in enumerate(self.resources)}
        count = len(self.nodes)
        # Column by column in memory: the scheduler's arithmetic runs over the nodes, three times faster that way
        # (benchmarks/test_placement.py, every pod a different size).
        self.allocatable = np.zeros((count, len(self.resources)), np.int64, order="F")
        for i, node in enumerate(self.nodes):
            self.allocatable[i] = self.vector({ADDRESSES: addresses.get(node.name, UNLIMITED), **node.allocatable})
        self.requested = np.zeros_like(self.allocatable)
        self.scored_requested = np.zeros((count, 2), np.int64, order="F")  # cpu, memory as LeastAllocated counts them
        self.node_draw_key = np.array([object_key(n.uid, "Node", n.name) for n in self.nodes], np.uint64)
        self.unschedulable = np.array([n.unschedulable for n in self.nodes], bool)
        self.node_exists = np.ones(count, bool)
        self.node_ready = np.array([CONDITIONS.index(n.condition) for n in self.nodes], np.int8)
        # What the kubelet says of its node while it lives: NOT_READY where the input says that it does.
        self.node_reports = np.where(self.node_ready == NOT_READY, NOT_READY, READY).astype(np.int8)
        self.node_down = np.zeros(count, np.int32)  # open faults that stop the host or cut it off
        self.node_kubelet_down = np.zeros(count, np.int32)  # open faults that stop the kubelet only
        self.taints: list[tuple[Taint, ...]] = [node.taints for node in self.nodes]
        self.taint_times_s: dict[tuple[int, str, str], float] = {}  # node, key, effect: since when
        self.node_revision = self.label_revision = 0
        self.node_restrictions = 0  # the revisions of nodes that are a new taint or a cordon

        self._templates = Templates(len(self.resources))
        self.pod_names: list[str] = []
        self.names_of_input = frozenset((pod.template.namespace, pod.name) for pod in cluster.pods)
        self._columns: dict[str, NDArray] = with_room({}, 0, 64)
        self.details = self._details()
        self._show(0)

        self.owners: list[Owner] = []
        self.owner_draw_key: list[int] = []
        self._made: dict[tuple[int, int], int] = {}  # pods made so far by owner and ordinal
        self.storage = Storage(cluster.claims, cluster.volumes)
        self.degradations = Degradations(count)
        self.records = Records()
        self.journal: list[Binding] = []
        self.touched: list[int] = []  # rows of pods and
        self.revised: list[int] = []  # of owners as verbs changed them, for those who follow along
        self.revised_nodes: list[int] = []  # of nodes, one for each ``node_revision``
        self.published: list[int] = []  # rows of pods whose endpoint changed
        self.events: list[Event] = []
        self.last_event: Event | None = None  # as it was emitted
        self.notes: list[Note] = []  # what was assumed, left out or is unknown about this state
        self._tries: dict[tuple, int] = {}  # what a failed try says: its row in ``events``

    def vector(self, amounts: Mapping[str, int]) -> NDArray[np.int64]:
        """*amounts* by resource name as a (resources,) row; names no node or pod uses are left out."""
        row = np.zeros(len(self.resources), np.int64)
        for name, amount in amounts.items():
            if name in self.resource_index:
                row[self.resource_index[name]] = amount
        return row

    def requests_of(self, template: PodTemplate, amounts: Mapping[str, int] | None = None) -> NDArray[np.int64]:
        """What a pod takes of a node as a (resources,) row: its requests, or *amounts*, its place and its address."""
        own = {"pods": 1, ADDRESSES: int(not template.host_network)}
        return self.vector({**(template.requests if amounts is None else amounts), **own})

    def template(self, template: PodTemplate) -> int:
        """The index of *template*, which is taken in when it is new."""
        return self._templates.index(template, self.requests_of)

    @property
    def templates(self) -> list[PodTemplate]:
        """Every pod template of the run; a pod's is ``templates[pod_template[pod]]``."""
        return self._templates.nouns

    def templates_in(self, namespace: str) -> Sequence[int]:
        """Rows of the templates of *namespace*."""
        return self._templates.in_namespace.get(namespace, ())

    @property
    def template_requests(self) -> NDArray[np.int64]:
        """(templates, resources) effective requests; every pod requests one of ``pods``."""
        return self._templates.requests[: len(self.templates)]

    @property
    def template_scored(self) -> NDArray[np.int64]:
        """(templates, 2) cpu and memory as LeastAllocated counts them."""
        return self._templates.scored[: len(self.templates)]

    # ---- pods

    def create(
        self,
        name: str,
        template: PodTemplate,
        *,
        now: float = 0.0,
        owner: int = NO_OWNER,
        ordinal: int = -1,
        draw_key: int | None = None,
    ) -> int:
        """A new pod, bound nowhere; returns its row. *draw_key* is that of a pod of the input, None of a new one."""
        pod = self._add_rows([name])
        self.pod_template[pod] = self.template(template.of_pod(name))
        self.pod_owner[pod] = owner
        self.pod_ordinal[pod] = ordinal
        self.pod_exists[pod] = True
        self.pod_created_s[pod] = now
        self.pod_draw_key[pod] = self._next_draw_key(name, template, owner, ordinal) if draw_key is None else draw_key
        self.touched.append(pod)
        return pod

    def create_like(self, other: "ClusterState", pods: NDArray[np.intp], templates: Sequence[int]) -> None:
        """``create`` and ``bind`` at once: new pods with the names, owners and nodes of the *pods* of *other*.

        Both states have the same owners and nodes in the same rows; *templates* are rows of this one.
        """
        first = self._add_rows([other.pod_names[pod] for pod in pods.tolist()])
        for name in ("pod_owner", "pod_ordinal", "pod_node", "pod_draw_key"):
            getattr(self, name)[first:] = other._columns[name][pods]
        self.pod_template[first:], self.pod_exists[first:], self.pod_created_s[first:] = templates, True, 0.0
        made = Counter(zip(self.pod_owner[first:].tolist(), self.pod_ordinal[first:].tolist(), strict=True))
        self._made |= {key: self._made.get(key, -1) + count for key, count in made.items() if key[0] != NO_OWNER}
        self._take_in(first)

    def create_ready(self, names: Sequence[str], pods: Sequence[ReadyPod]) -> None:
        """``create``, ``bind``, ``start`` and ``mark_pod_ready`` at once, for *pods* with these *names*."""
        first = self._add_rows(names)
        for name, values in zip(ReadyPod._fields, zip(*pods, strict=True), strict=False):
            getattr(self, name)[first:] = np.array(values, self._columns[name].dtype)
        self.pod_exists[first:] = self.pod_running[first:] = self.pod_answering[first:] = self.pod_ready[first:] = True
        self.pod_phase[first:] = PHASE_RUNNING
        if not self.node_exists[self.pod_node[first:]].all():
            raise InvariantError(f"a pod from {self.pod_key(first)} on is bound to a deleted node")
        self._take_in(first)

    def _add_rows(self, names: Sequence[str]) -> int:
        """Blank rows for pods with these *names*; returns the first."""
        first, end = len(self.pod_names), len(self.pod_names) + len(names)
        if end > len(self._columns["pod_node"]):
            self._columns = with_room(self._columns, first, 2 * end)
            self.details = self._details()
        self.pod_names += names
        self._show(end)
        return first

    def _take_in(self, first: int) -> None:
        """Let the new pods from the row *first* on take the resources of their nodes, and note them in the logs."""
        bound = first + np.flatnonzero(self.pod_node[first:] != PENDING)
        nodes = self.pod_node[bound]
        np.add.at(self.requested, nodes, self._templates.requests[self.pod_template[bound]])
        np.add.at(self.scored_requested, nodes, self._templates.scored[self.pod_template[bound]])
        self.journal += [Binding(pod, node, 1) for pod, node in zip(bound.tolist(), nodes.tolist(), strict=True)]
        self.touched += range(first, len(self.pod_names))

    def uid_of_input(self, pod: int) -> str:
        """The ``metadata.uid`` that *pod* has in the input; empty for one that a run made."""
        return self.cluster.pods[pod].uid if pod < len(self.cluster.pods) else ""

    def pods_made(self, owner: int, ordinal: int = -1) -> int:
        """How many pods *owner* has had so far for *ordinal* (of a DaemonSet: for that node), as new ones count."""
        return self._made.get((owner, ordinal), -1) + 1

    def _next_draw_key(self, name: str, template: PodTemplate, owner: int, ordinal: int) -> int:
        """The key of the next pod that *owner* makes for *ordinal*, or of one without an owner, by its name."""
        if owner == NO_OWNER:
            return object_key("", "Pod", template.namespace, name)
        number = self._made[owner, ordinal] = self._made.get((owner, ordinal), -1) + 1
        of_node = self.owners[owner].kind == "DaemonSet" and 0 <= ordinal < len(self.nodes)  # rows are no keys
        return part_key(self.owner_draw_key[owner], int(self.node_draw_key[ordinal]) if of_node else ordinal, number)

    def bind(self, pod: int, node: int) -> None:
        """Give *pod* to *node*, whose resources it takes from now on."""
        self._changing(
            pod, self.pod_node[pod] == PENDING and self.pod_phase[pod] <= PHASE_RUNNING, "is already bound or finished"
        )
        if not self.node_exists[node]:
            raise InvariantError(f"pod {self.pod_names[pod]} is bound to a deleted node")
        self.pod_node[pod] = node
        template, requested, scored = self.pod_template.item(pod), self.requested[node], self.scored_requested[node]
        requested += self._templates.requests[template]
        scored += self._templates.scored[template]
        self.journal.append(Binding(pod, node, 1))

    def bind_all(self, pods: list[int], nodes: list[int]) -> None:
        """``bind`` for each of *pods*, which differ, and its node."""
        rows, node_rows = np.array(pods), np.array(nodes)
        waiting = self.pod_exists[rows] & (self.pod_node[rows] == PENDING) & (self.pod_phase[rows] <= PHASE_RUNNING)
        if not (waiting & self.node_exists[node_rows]).all():
            raise InvariantError(
                f"pods from {self.pod_key(pods[0])} on are already bound or finished, or their nodes are deleted"
            )
        self.pod_node[rows] = node_rows
        np.add.at(self.requested, node_rows, self._templates.requests[self.pod_template[rows]])
        np.add.at(self.scored_requested, node_rows, self._templates.scored[self.pod_template[rows]])
        self.touched += pods
        self.journal += [Binding(pod, node, 1) for pod, node in zip(pods, nodes, strict=True)]

    def start(self, pod: int, now: float, *, answering: bool = True) -> None:
        """The containers of *pod* run, and the kubelet has said so; they answer already, or from ``answer`` on."""
        self._changing(pod, self.pod_node[pod] != PENDING and self.pod_phase[pod] <= PHASE_RUNNING, "cannot start")
        self.pod_running[pod] = True
        self.pod_phase[pod] = PHASE_RUNNING
        self.pod_started_s[pod] = now
        self.pod_answering[pod] = answering

    def answer(self, pod: int) -> None:
        """The application in the containers of *pod* has started up."""
        self._changing(pod, bool(self.pod_running[pod]), "is not running")
        self.pod_answering[pod] = True

    def crash(self, pod: int, exit_code: int = EXIT_ERROR) -> None:
        """The containers of *pod* are dead; the control plane does not know it yet."""
        self._changing(pod, True, "")
        self.pod_running[pod] = False
        self.details.pod_exit_code[pod] = exit_code

    def restart(self, pod: int) -> None:
        """Count a restart of the containers of *pod*; they run again from ``start``."""
        self._changing(pod, True, "")
        self.pod_running[pod] = False
        self.pod_restarts[pod] += 1

    def loop(self, pod: int, after_s: float) -> None:
        """From now on the containers of *pod* end *after_s* after each start; inf: they run on."""
        self._changing(pod, True, "")
        self.details.pod_crashes_after_s[pod] = after_s

    def count_exits(self, pod: int, exits: int, exited_s: float) -> None:
        """The containers of *pod* ended *exits* times in a row, last at *exited_s*; CrashLoopBackOff goes by it."""
        self._changing(pod, True, "")
        self.details.pod_exits[pod], self.details.pod_exited_s[pod] = exits, exited_s

    def stall(self, pod: int, *, broken: bool = False) -> None:
        """*pod* stops answering while its containers run (a counter: faults may overlap).

        A restart of its containers ends that, unless the pod is *broken*.
        """
        self._changing(pod, True, "")
        self.pod_stalled[pod] += 1
        self.details.pod_broken[pod] += broken

    def unstall(self, pod: int, *, broken: bool = False) -> None:
        """End one stall of *pod*; one that a restart has ended already leaves the others as they are."""
        self.details.pod_broken[pod] -= broken
        self.pod_stalled[pod] = max(self.details.pod_broken[pod], self.pod_stalled[pod] - 1)
        self.touched.append(pod)

    def lack(self, pod: int, unmet: Unmet, now: float) -> bool:
        """From now on *pod* lacks what *unmet* says, and nothing else; returns whether that is a change."""
        details = self.details
        before = Unmet(
            int(details.pod_waits[pod]), details.pod_unready_s[pod] < np.inf, details.pod_unalive_s[pod] < np.inf
        )
        if unmet == before:
            return False
        details.pod_lacks[pod], details.pod_waits[pod] = any(unmet), unmet.waits
        details.pod_unready_s[pod] = min(details.pod_unready_s[pod], now) if unmet.readiness else np.inf
        details.pod_unalive_s[pod] = min(details.pod_unalive_s[pod], now) if unmet.liveness else np.inf
        if before.readiness and not unmet.readiness:
            details.pod_answers_s[pod] = now
        self.touched.append(pod)
        return True

    def publish(self, pod: int, endpoint: int) -> None:
        """Set what the EndpointSlices say of *pod*: one of ``ENDPOINTS``."""
        self.pod_endpoint[pod] = endpoint
        self.published.append(pod)

    def mark_pod_ready(self, pod: int, now: float) -> None:
        """Set the pod's Ready condition."""
        self._changing(pod, self.pod_phase[pod] == PHASE_RUNNING, "is not Running")
        if not self.pod_ready[pod]:
            self.pod_ready[pod] = True
            self.pod_ready_since_s[pod] = now

    def mark_pod_not_ready(self, pod: int) -> None:
        """Clear the pod's Ready condition; its phase stays."""
        self._changing(pod, True, "")
        self.pod_ready[pod] = False
        self.pod_ready_since_s[pod] = np.nan

    def terminate(self, pod: int, now: float, grace_s: float | None = None) -> None:
        """Set the deletion timestamp; the object stays until ``delete``. A shorter grace period may follow."""
        self._changing(pod, True, "")
        if grace_s is None:
            grace_s = self.templates[self.pod_template[pod]].termination_grace_period_s
        if self.pod_terminating[pod]:
            self.pod_grace_s[pod] = min(self.pod_grace_s[pod], grace_s)
            return
        self.pod_terminating[pod] = True
        self.pod_deleted_s[pod] = now
        self.pod_grace_s[pod] = grace_s
        if self.pod_node[pod] != PENDING and self.pod_phase[pod] <= PHASE_RUNNING:
            self.journal.append(Binding(pod, int(self.pod_node[pod]), 0))

    def disrupt(self, pod: int) -> None:
        """Give *pod* the condition DisruptionTarget: it ends for a reason that is not its own."""
        if not self.details.pod_disrupted[pod]:
            self._changing(pod, True, "")
            self.details.pod_disrupted[pod] = True

    def release(self, pod: int, now: float) -> None:
        """Delete *pod* without a grace period while a finalizer keeps it; the object stays until ``delete``."""
        self.terminate(pod, now, 0.0)
        self.details.pod_released[pod] = True

    def report_exit(self, pod: int, exit_code: int, finished_s: float) -> None:
        """Let the status of *pod* say when and how its containers ended for good."""
        self._changing(pod, True, "")
        self.details.pod_exit_code[pod], self.details.pod_finished_s[pod] = exit_code, finished_s

    def finish(self, pod: int, phase: int) -> None:
        """The containers have ended for good (``PHASE_SUCCEEDED`` or ``PHASE_FAILED``); the resources are free."""
        self._changing(pod, self.pod_phase[pod] <= PHASE_RUNNING, "is already finished")
        self._release(pod)
        self.pod_phase[pod] = phase
        self.pod_running[pod] = self.pod_ready[pod] = False

    def delete(self, pod: int, *, keep_claims: bool = False) -> None:
        """Remove the object; the row stays, so that a row number means one pod for the whole run.

        The claims of its ephemeral volumes go with it, unless *keep_claims*.
        """
        self._changing(pod, True, "")
        if self.pod_phase[pod] <= PHASE_RUNNING:
            self._release(pod)
        self.pod_exists[pod] = self.pod_ready[pod] = self.pod_running[pod] = self.details.pod_lacks[pod] = False
        if not keep_claims:
            self.release_ephemeral_claims(pod)

    def release_ephemeral_claims(self, pod: int) -> None:
        """Delete the PVCs of the pod's generic ephemeral volumes."""
        template = self.templates[self.pod_template[pod]]
        for name in template.ephemeral_claims:
            if (key := f"{template.namespace}/{name}") in self.storage.claims:
                self.storage.release_claim(key)

    @property
    def pod_active(self) -> NDArray[np.bool_]:
        """(pods,) True for objects that exist, are not over and are not being deleted."""
        return self.pod_exists & ~self.pod_terminating & (self.pod_phase <= PHASE_RUNNING)

    def pending_pods(self) -> list[int]:
        """The rows of the active pods that wait for a node."""
        return np.flatnonzero(self.pod_active & (self.pod_node == PENDING)).tolist()

    @property
    def pod_serving(self) -> NDArray[np.bool_]:
        """(pods,) True where the containers truly run, have started up and answer, and their node is reachable."""
        return self.are_serving(slice(None))

    def are_serving(self, pods: NDArray[np.intp] | slice) -> NDArray[np.bool_]:
        """The same of the rows *pods*."""
        serving = self.pod_running[pods] & self.pod_answering[pods] & (self.pod_stalled[pods] == 0)
        serving[serving] = self.node_down[self.pod_node[pods][serving]] == 0  # what runs has a node
        severed = self.degradations.severed
        return serving & ~np.isin(np.arange(len(self.pod_names))[pods], severed) if severed else serving

    # ---- nodes

    def fail(self, node: int) -> None:
        """One more fault stops *node* or cuts it off."""
        self.node_down[node] += 1

    def repair(self, node: int) -> None:
        """One fault of *node* is over."""
        if self.node_down[node] < 1:
            raise InvariantError(f"node {self.nodes[node].name} was repaired but was not down")
        self.node_down[node] -= 1

    def stop_kubelet(self, node: int) -> None:
        """One more fault stops the kubelet of *node*; its containers run on."""
        self.node_kubelet_down[node] += 1

    def start_kubelet(self, node: int) -> None:
        """One fault of the kubelet of *node* is over."""
        if self.node_kubelet_down[node] < 1:
            raise InvariantError(f"the kubelet on {self.nodes[node].name} was started but was not down")
        self.node_kubelet_down[node] -= 1

    @property
    def node_heartbeats(self) -> NDArray[np.bool_]:
        """(nodes,) True where the kubelet lives and its heartbeats reach the API server's network."""
        return (self.node_down == 0) & (self.node_kubelet_down == 0) & self.node_exists & ~self.degradations.silent

    def mark_ready(self, node: int, condition: int) -> None:
        """Set what the control plane believes: ``READY``, ``NOT_READY`` or ``UNKNOWN``."""
        self.node_ready[node] = condition

    def report_ready(self, node: int, condition: int) -> None:
        """Let the kubelet of *node* say from its next status on that it is ``READY``, or ``NOT_READY``."""
        self.node_reports[node] = condition

    def cordon(self, node: int) -> None:
        self.unschedulable[node] = True
        self.node_restrictions += 1
        self._revise_node(node)

    def uncordon(self, node: int) -> None:
        self.unschedulable[node] = False
        self._revise_node(node)

    def taint(self, node: int, taint: Taint, now: float = 0.0) -> None:
        """Put *taint* on *node*, since *now*, in place of one with the same key and effect."""
        self.untaint(node, taint.key, taint.effect)
        self.taint_times_s[node, taint.key, taint.effect] = now
        self.taints[node] = (*self.taints[node], taint)
        self.node_restrictions += 1
        self._revise_node(node)

    def untaint(self, node: int, key: str, effect: str) -> None:
        """Remove the taint with this key and effect, if it is there."""
        taints = tuple(t for t in self.taints[node] if (t.key, t.effect) != (key, effect))
        if len(taints) != len(self.taints[node]):
            self.taint_times_s.pop((node, key, effect), None)
            self.taints[node] = taints
            self._revise_node(node)

    def tainted_s(self, node: int, taint: Taint) -> float:
        """Since when *node* has *taint*; 0 for one of the input without a time."""
        return self.taint_times_s.get((node, taint.key, taint.effect), 0.0)

    def relabel(self, node: int, labels: Mapping[str, str]) -> None:
        """Give *node* these labels."""
        self.nodes[node] = dataclasses.replace(self.nodes[node], labels=labels)
        self.node_lookup = NodeLookup(self.nodes)
        self.label_revision += 1
        self._revise_node(node)

    def remove_node(self, node: int) -> None:
        """Delete the Node object; its pods stay until pod GC finds them."""
        self.node_exists[node] = False
        self._revise_node(node)

    def restore_node(self, node: int) -> None:
        """Register a deleted Node object again, with the taints it was given in the input and without a cordon."""
        self.uncordon(node)
        self.node_exists[node] = True
        self.taints[node] = self.nodes[node].taints
        self._revise_node(node)

    # ---- links, disks, processors, clocks

    def degrade(self, degradation: Degradation) -> None:
        """A fault begins that slows its targets, or their links, down."""
        self.degradations.begin(degradation)
        self.touched.extend(degradation.near.pods)

    def recover(self, fault: str, near: Ends, now: float) -> Degradation:
        """The oldest such *fault* at *near* is over; returns it."""
        self.touched.extend(near.pods)
        return self.degradations.end(fault, near, now)

    # ---- owners, events

    def own(self, owner: Owner) -> int:
        """Take in a controller object; returns its index."""
        self.owners.append(owner)
        same = (owner.workload.kind, owner.workload.name) == (owner.kind, owner.name)  # not the Deployment of a set
        uid = owner.workload.uid if same else ""
        self.owner_draw_key.append(object_key(uid, owner.kind, owner.namespace, owner.name))
        self.revised.append(len(self.owners) - 1)
        return len(self.owners) - 1

    def scale(self, owner: int, replicas: int) -> None:
        """Set the desired number of replicas."""
        self.owners[owner].replicas = replicas
        self.revised.append(owner)

    def roll(self, owner: int, template: PodTemplate) -> None:
        """Give *owner* another pod template, as a new revision."""
        controller = self.owners[owner]
        controller.current_template = controller.current_template or controller.template
        controller.template = template
        controller.revision += 1
        self.revised.append(owner)

    def apply(self, owner: int, workload: Workload) -> None:
        """Let the controller object *owner* be as *workload* says; another template is a new revision."""
        controller = self.owners[owner]
        controller.workload = workload
        if controller.template != workload.template:
            self.roll(owner, workload.template)
        self.scale(owner, workload.replicas)

    def revise(self, owner: int) -> None:
        """Let those who follow *owner* know that its status has changed."""
        self.revised.append(owner)

    def disown(self, owner: int) -> None:
        """Remove a controller object; its pods are left to its controller."""
        self.owners[owner].deleted = True
        self.revised.append(owner)

    def emit(self, event: Event) -> None:
        """Record an Event for users; nothing is ever decided on one. Equal ones of failed tries are counted."""
        record(self.events, self._tries, event)
        self.last_event = event

    def copy(self, *, same_owners: bool = False) -> "ClusterState":
        """An independent state with the same rows, for trying something out; nouns are shared.

        With *same_owners* the owners are shared, too: for a trial that may add some, and changes none.
        """
        twin = copy.copy(self)
        for name, value in vars(self).items():
            if isinstance(value, (np.ndarray, list, dict)) and name not in self._columns:
                setattr(twin, name, copy.copy(value))  # an array keeps its order in memory
        if not same_owners:
            twin.owners = [owner.copy() for owner in self.owners]
        twin._templates = self._templates.copy()
        twin.storage, twin.degradations = self.storage.copy(), self.degradations.copy()
        twin.records = self.records.copy()
        twin._columns = {name: column.copy() for name, column in self._columns.items()}
        twin.details = twin._details()
        twin._show(len(self.pod_names))
        return twin

    def check(self) -> None:
        """Raise InvariantError unless the columns agree with one another."""
        bound = self.pod_exists & (self.pod_node != PENDING) & (self.pod_phase <= PHASE_RUNNING)
        rows = self.pod_template[bound]
        for name, column, per_template in (
            ("requested", self.requested, self.template_requests),
            ("scored_requested", self.scored_requested, self.template_scored),
        ):
            total = np.zeros_like(column)
            np.add.at(total, self.pod_node[bound], per_template[rows])
            if not np.array_equal(total, column):
                raise InvariantError(f"{name} differs from the sum over bound pods")
        self._never(self.pod_ready & (self.pod_phase != PHASE_RUNNING), "is Ready but not Running")
        self._never(self.pod_running & (self.pod_node == PENDING), "is running but not bound to a node")
        self._never(self.pod_running & ~self.pod_exists, "runs but does not exist")
        self._never(self.pod_stalled < 0, "has a negative count of stalls")
        if (self.node_down < 0).any() or (self.node_kubelet_down < 0).any():
            raise InvariantError("a node has a negative count of faults")

    def _never(self, wrong: NDArray[np.bool_], what: str) -> None:
        if wrong.any():
            raise InvariantError(f"pod {self.pod_key(int(np.flatnonzero(wrong)[0]))} {what}")

    def pod_key(self, pod: int) -> str:
        """``namespace/name`` of a pod, as texts name it."""
        return f"{self.templates[self.pod_template[pod]].namespace}/{self.pod_names[pod]}"

    def _changing(self, pod: int, allowed: bool, problem: str) -> None:
        """Refuse what is not allowed; otherwise note that the row changes."""
        if not self.pod_exists[pod]:
            raise InvariantError(f"pod {self.pod_key(pod)} no longer exists")
        if not allowed:
            raise InvariantError(f"pod {self.pod_key(pod)} {problem}")
        self.touched.append(pod)

    def _revise_node(self, node: int) -> None:
        self.node_revision += 1
        self.revised_nodes.append(node)

    def _release(self, pod: int) -> None:
        node = int(self.pod_node[pod])
        if node == PENDING:
            return
        template = self.pod_template[pod]
        self.requested[node] -= self._templates.requests[template]
        self.scored_requested[node] -= self._templates.scored[template]
        self.journal.append(Binding(pod, node, -1))

    def _show(self, count: int) -> None:
        """Let the attribute of each column in ``POD_COLUMNS`` be its first *count* rows."""
        for name in POD_COLUMNS:
            setattr(self, name, self._columns[name][:count])

    def _details(self) -> DetailColumns:
        """The other columns, with room for more pods: what changes with each new pod would cost too much."""
        details = DetailColumns()
        for name in DETAIL_COLUMNS:
            setattr(details, name, self._columns[name])
        return details

    def __getattr__(self, name: str) -> NDArray:
        """A column of ``DETAIL_COLUMNS`` (pods,); ``details`` has them for those who read single pods."""
        if name not in DETAIL_COLUMNS:
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        return self._columns[name][: len(self.pod_names)]
