"""Decide which pods ``--growth`` adds, so that the requests of each node pool follow the rate.

Growth means more workloads like the present ones. A workload that is safe to copy gets replicas, and any other gets
stand-ins. The pods that each node has of its own do not grow: those of DaemonSets, static pods, and those of operators
such as Longhorn. Neither do kube-system and the pods of tainted control-plane nodes.

The added pods depend on the factor alone, and a larger factor never removes a replica. So a forecast that reaches a
factor month by month has the same pods as ``size`` has at once.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.displaced_pods import is_per_node_pod
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas
from gxsim.analysis.fixes.edits.load import LoadScope, resolve_load_scope
from gxsim.analysis.fixes.edits.replica_growth import (
    RESOURCES,
    SYSTEM_NAMESPACE,
    GrowthBasis,
    Key,
    ReplicaCap,
    parse_growth,
)
from gxsim.analysis.fixes.edits.stand_ins import build_stand_in, name_stand_in
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.pod_requests import Quantities, is_extended
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.workloads.missing_pods import next_pod
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, PODS, ClusterState, Owner, pod_top_owner, pod_workload_key
from gxsim.loader.files.size_limits import MAX_PODS
from gxsim.loader.node_pools.membership import find_pools
from gxsim.model.base.input_limits import format_limit
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, Gap, GapReason, Note, NoteCode
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import Quantity

Floats = NDArray[np.float64]
LARGE_SHARE = 0.05  # of the CPU or memory in its pool; a whole copy of a larger pod would overshoot the rate
DIGITS = 6  # to which factors are rounded, as on the command line


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowingPods:
    """The ``count`` pods of one ``workload`` that have equal requests and run in one pool.

    Attributes
    ----------
    owner, template
        The controller's row and the template of the newest of these pods.
    scaled
        The workload that gets replicas, or None if the group gets stand-ins.
    stand_in_owner
        The row of the controller of its stand-ins, or NO_OWNER if it never has any.
    scopes
        The positions of the scopes whose factors apply to it.
    """

    workload: str
    count: int
    owner: int
    template: PodTemplate
    scaled: Key | None
    stand_in_owner: int
    scopes: tuple[int, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class AddedDemand:
    """The ``replicas`` and ``stand_ins`` that growth adds, and the HPAs and quotas that must be raised for them.

    ``quota_usage`` is what all pods then use of each quota, in the resources that grow.
    """

    replicas: int
    stand_ins: int
    caps: tuple[ReplicaCap, ...]
    quotas: RequiredQuotas
    quota_usage: Mapping[str, Quantities]


class _Cohort(NamedTuple):
    """The groups of one pool that grow by the same factor as the ``first`` of them.

    Whole pods are copied in the ``order`` of their groups, each once growth passes its entry in ``thresholds``. The
    order repeats with every further 100%. The ``large`` groups follow the factor exactly, with a partial stand-in.
    """

    first: GrowingPods
    large: list[int]
    order: NDArray[np.intp]
    thresholds: Floats


class DemandGrowth:
    """The growth of the pods in *state*. Each of *names* is a namespace, a workload, or empty for the whole cluster.

    Add its pods to copies of ``state``, which also has the controllers of the stand-ins. Raises ScenarioError for an
    unknown name, and for one without pods that could grow unless it is among the *exempt*. Workloads with different
    *starts*, which are 0 by default, can grow by different factors within one scope.
    """

    def __init__(
        self,
        state: ClusterState,
        names: Sequence[str],
        *,
        starts: Mapping[str, int] | None = None,
        exempt: Collection[str] = (),
    ):
        self.scopes = [resolve_load_scope(name, state.cluster, Argument("growth", name)) for name in names]
        self._uncopyable = GrowthBasis(state).uncopyable
        self._autoscaled = {hpa.target for hpa in state.cluster.autoscalers}
        self.state = state.copy()
        self.groups: list[GrowingPods] = []
        members = defaultdict[tuple[str, tuple[int, ...], int], list[list[int]]](list)
        for pool, pods in group_growing_pods(state, self.scopes):
            start = starts.get(pod_workload_key(state, pods[-1]), 0) if starts else 0
            members[pool, self._find_scopes(pods[-1]), start].append(pods)
        self._cohorts = [self._add_cohort(scopes, groups) for (_, scopes, _), groups in members.items()]
        for position, name in enumerate(names):
            if name and name not in exempt and not any(position in group.scopes for group in self.groups):
                problem = "it has no pods that could grow; DaemonSets and other per-node pods follow nodes"
                raise ScenarioError(Argument("growth", name), problem)

    def count_copies(self, factors: Sequence[float]) -> Floats:
        """Return the pods that each group gains, given the factor of each name. A fraction is a partial stand-in."""
        return self.count_copies_by(lambda group: math.prod(factors[position] for position in group.scopes))

    def count_copies_by(self, factor_of: Callable[[GrowingPods], float]) -> Floats:
        """Return the pods that each group gains. Groups with the same scopes and start must have the same factor."""
        copies = np.zeros(len(self.groups))
        for cohort in self._cohorts:
            growth = round(factor_of(cohort.first) - 1, DIGITS)
            rounds, rest = divmod(growth, 1)
            np.add.at(copies, cohort.order, rounds + (cohort.thresholds < round(rest, DIGITS)))
            for index in cohort.large:
                copies[index] = round(self.groups[index].count * growth, DIGITS)
        return copies

    def find_covering(self, workload: str) -> list[int]:
        """Return the positions of the names that cover *workload*: the cluster, then its namespace, then its own."""
        positions = [position for position, scope in enumerate(self.scopes) if _covers(scope, workload)]
        return sorted(positions, key=lambda position: (self.scopes[position].workload, self.scopes[position].namespace))

    def list_whole_pods(self, copies: Floats, present: Floats | None = None) -> Iterator[NewPod]:
        """Yield the whole pods of *copies* that those of *present* lack, smallest first."""
        first = np.zeros(len(copies), int) if present is None else present.astype(int)
        ordinals = Counter[int]()  # the further replicas of each StatefulSet
        for group, count in zip(self.groups, first.tolist(), strict=True):
            ordinals[group.owner] += count
        for index in self._sort_by_size(np.flatnonzero(copies.astype(int) > first).tolist()):
            group = self.groups[index]
            row = group.owner if group.scaled else group.stand_in_owner
            owner = self.state.owners[row]
            template = group.template if group.scaled else owner.template
            for number in range(first[index], int(copies[index])):
                if owner.kind == "StatefulSet":
                    ordinals[row] += 1
                    yield next_pod(self.state, row, max(owner.ordinals, default=-1) + ordinals[row])
                else:
                    yield NewPod(owner=row, name=f"{owner.name}-more{index}x{number}", template=template)

    def list_partial_pods(self, copies: Floats) -> Iterator[NewPod]:
        """Yield a stand-in for each fraction in *copies*, smallest first."""
        devices = self._share_devices(copies)
        for index in self._sort_by_size(np.flatnonzero(copies % 1).tolist()):
            group = self.groups[index]
            name = f"{self.state.owners[group.stand_in_owner].name}-part"
            template = build_stand_in(group.template, name, copies[index] % 1, devices.get(index)).template
            yield NewPod(owner=group.stand_in_owner, name=name, template=template)

    def count_devices(self, copies: Floats, resource: str) -> int:
        """Count the devices of the kind *resource* that the groups request together with their *copies*."""
        pods = np.array([group.count for group in self.groups]) + copies.astype(int)
        whole = int(pods @ [group.template.requests.get(resource, 0) for group in self.groups])
        return whole + sum(devices.get(resource, 0) for devices in self._share_devices(copies).values())

    def count_replicas(self, copies: Floats) -> Counter[Key]:
        """Count the replicas that *copies* add to each workload."""
        added = Counter[Key]()
        for group, count in zip(self.groups, copies.astype(int).tolist(), strict=True):
            if group.scaled and count:
                added[group.scaled] += count
        return added

    def sum_quota_usage(self, copies: Floats, admission: Admission) -> dict[str, Quantities]:
        """Return what *copies* add to the usage of each ResourceQuota, by its ``namespace/name``.

        A stand-in counts in the namespace of its original.
        """
        usage = defaultdict[str, Quantities](dict)
        for group, count in zip(self.groups, copies.tolist(), strict=True):
            namespace = group.template.namespace
            if not (count and admission.quotas.get(namespace)):
                continue
            for name, amounts in admission.pod_demands(group.template).items():
                total = usage[f"{namespace}/{name}"]
                for resource, amount in amounts.items():
                    added = Quantity(amount.value * Fraction(str(count)), amount.family)
                    total[resource] = total[resource] + added if resource in total else added
        return dict(usage)

    def check_size(self, copies: Floats) -> None:
        """Raise ScenarioError if *copies* are more pods than can be simulated."""
        if copies.sum() > MAX_PODS:
            problem = f"that adds {copies.sum():,.0f} pods; gxsim simulates {format_limit(MAX_PODS)}"
            raise ScenarioError(Argument("growth"), problem)

    @property
    def notes(self) -> list[Note]:
        """A note on the growing pods that request neither CPU nor memory. It is a gap if all are like that."""
        pods = sum(group.count for group in self.groups)
        lacking = sum(group.count for group in self.groups if not any(map(group.template.requests.get, RESOURCES)))
        if lacking == pods:
            reason, gap = "no pod that should grow has requests", Gap((), GapReason.NO_REQUESTS)
            return [Note(category=UNKNOWN, subject="growth of CPU and memory", reason=reason, gap=gap)]
        if not lacking:
            return []
        subject = f"{lacking} of {pods} pods grow without taking CPU or memory"
        reason = "they have no requests"
        return [Note(category=ASSUMED, subject=subject, reason=reason, first=True)]

    def _share_devices(self, copies: Floats) -> dict[int, dict[str, int]]:
        """Return the devices, such as GPUs, of the partial stand-in of each group.

        A device cannot be split. Only the sum of a cohort is rounded up, or any growth would add one per workload.
        """
        devices = defaultdict[int, dict[str, int]](dict)
        for cohort in self._cohorts:
            totals = defaultdict[str, float](float)
            for index in cohort.large:
                for resource, amount in self.groups[index].template.requests.items():
                    if is_extended(resource):
                        before = totals[resource]
                        totals[resource] = round(before + amount * (copies[index] % 1), DIGITS)
                        devices[index][resource] = math.ceil(totals[resource]) - math.ceil(before)
        return devices

    def _sort_by_size(self, indexes: list[int]) -> list[int]:
        """Sort groups so that large pods come last. In gradual growth too, they must fit among the others."""

        def size(index: int) -> tuple[int, int]:
            requests = self.groups[index].template.requests
            return requests.get("memory", 0), requests.get("cpu", 0)

        return sorted(indexes, key=size)

    def _find_scopes(self, pod: int) -> tuple[int, ...]:
        """Return the positions of the scopes that apply to *pod*. If only its name lets it scale, only that counts."""
        positions = sorted(self.find_covering(pod_workload_key(self.state, pod)))
        named = [position for position in positions if self.scopes[position].workload]
        return tuple(named if named and not self._can_copy(pod) else positions)

    def _can_copy(self, pod: int) -> bool:
        """Return True if more replicas of *pod* are safe, and can share nodes as other workloads would."""
        state = self.state
        row, template = pod_top_owner(state, pod), state.template_of(pod)
        if row == NO_OWNER or state.owners[row].kind != "Deployment" or state.owners[row].full_key in self._uncopyable:
            return False
        needs_own_node = template.pod_anti_affinity.required or template.host_ports
        return not (needs_own_node or template.claims or template.names_its_nodes)

    def _add_cohort(self, scopes: tuple[int, ...], members: Sequence[list[int]]) -> _Cohort:
        """Add a group for each list of pods in *members*, and decide in which order they are copied."""
        state, first = self.state, len(self.groups)
        is_named = any(self.scopes[position].workload for position in scopes)
        counts = np.array([len(pods) for pods in members])
        sizes = state.template_requests[state.pod_template[[pods[-1] for pods in members]]][:, [CPU, MEMORY, PODS]]
        shares = sizes / np.maximum(counts @ sizes, 1)
        large, small = list[int](), list[int]()
        for index, pods in enumerate(members):
            pod, key = pods[-1], pod_workload_key(state, pods[-1])
            template, top = state.template_of(pod), pod_top_owner(state, pod)
            is_scaled = top != NO_OWNER and (is_named or self._can_copy(pod))
            scaled = state.owners[top].full_key if is_scaled else None
            is_large = shares[index, :2].max() > LARGE_SHARE and not (is_named or scaled in self._autoscaled)
            (large if is_large else small).append(index)
            stand_in_owner = NO_OWNER
            if is_large or not scaled:
                name = name_stand_in(key, len(self.groups))
                stand_in_owner = state.add_owner(Owner.from_workload(build_stand_in(template, name)))
            self.groups.append(
                GrowingPods(
                    workload=key,
                    count=len(pods),
                    owner=int(state.pod_owner[pod]),
                    template=template,
                    scaled=scaled,
                    stand_in_owner=stand_in_owner,
                    scopes=scopes,
                )
            )
        order, thresholds = order_copies(counts[small], sizes[small])
        large = [first + index for index in large]
        return _Cohort(self.groups[first], large, first + np.array(small, np.intp)[order], thresholds)


def group_growing_pods(state: ClusterState, scopes: Sequence[LoadScope]) -> Iterator[tuple[str, list[int]]]:
    """Yield the pods in *scopes* that grow, with their pool, grouped by workload and requests.

    Pending pods count towards the largest pool. Pods on the control plane grow only if they are named, or if the
    cluster has no workers.
    """
    pools = find_pools(state)
    pool_of = {row: pool for pool in pools for row in pool.nodes}
    largest = max(pools, key=lambda pool: (not pool.is_control_plane, len(pool.nodes)), default=None)
    has_workers = largest is not None and not largest.is_control_plane
    groups = defaultdict[tuple[str, str, tuple[int, ...]], list[int]](list)
    for pod in np.flatnonzero(state.pod_active).tolist():
        key, pool = pod_workload_key(state, pod), pool_of.get(int(state.pod_node[pod]), largest)
        covering = [scope for scope in scopes if _covers(scope, key)]
        is_on_control_plane = has_workers and pool is not None and pool.is_control_plane
        if not covering or (is_on_control_plane and not any(scope.workload for scope in covering)):
            continue
        if not (is_per_node_pod(state, pod) or state.template_of(pod).scheduling_gates):
            size = tuple(state.requests_of(pod).tolist())
            groups[pool.name if pool else "", key, size].append(pod)
    for (pool_name, _, _), pods in sorted(groups.items()):
        yield pool_name, pods


def _covers(scope: LoadScope, workload: str) -> bool:
    if scope.workload:
        return workload == scope.workload
    namespace = workload.partition("/")[0]
    return namespace == scope.namespace if scope.namespace else namespace != SYSTEM_NAMESPACE


def order_copies(counts: NDArray[np.int64], sizes: NDArray[np.int64]) -> tuple[NDArray[np.intp], Floats]:
    """Order one copy of each pod so that all resources grow evenly, and each group in proportion to its *counts*.

    *sizes* has shape (groups, resources). Return the group of each copy, and the growth between 0 and 1 beyond which it
    is needed, because some resource would otherwise lag the rate.
    """
    totals = counts @ sizes
    shares = sizes[:, totals > 0] / totals[totals > 0]
    emphasis = shares / shares.sum(axis=1, keepdims=True)
    added, copies = np.zeros(shares.shape[1]), np.zeros(len(counts))
    order, thresholds = np.zeros(counts.sum(), np.intp), np.zeros(counts.sum())
    for position in range(len(order)):
        lagging = added.argmin()
        growth, progress = round(added[lagging], 9), copies / counts
        is_due = (progress <= max(growth, progress.min())) & (copies < counts)
        is_overdue = copies + 1 <= counts * growth
        group = np.where(is_due, emphasis[:, lagging] + is_overdue, -1).argmax()
        order[position], thresholds[position] = group, growth
        added += shares[group]
        copies[group] += 1
    return order, thresholds


def notes_on_shortfall(text: str, replicas: dict[Key, int], state: ClusterState) -> Iterator[Note]:
    """Yield a note if the *replicas* of ``--grow`` *text* raise requests by less than half of what was asked."""
    name, factor = parse_growth(text, "grow")
    if factor <= 1 or (name and not state.templates_in(name)):  # a named workload always gets its replicas
        return
    before, added = Counter[str](), Counter[str]()
    running: dict[str, Mapping[str, int]] = {}  # Unlike its template, a workload's pods have their injected sidecars.
    for _, pods in group_growing_pods(state, [LoadScope(namespace=name)]):
        requests = running[pod_workload_key(state, pods[-1])] = state.template_of(pods[-1]).requests
        before.update({resource: len(pods) * requests.get(resource, 0) for resource in RESOURCES})
    for workload in state.cluster.workloads:
        more = replicas.get(workload.full_key, workload.replicas) - workload.replicas
        requests = running.get(workload.key, workload.template.requests)
        added.update({resource: more * requests.get(resource, 0) for resource in RESOURCES})
    rise, resource = min(((added[key] / total, key) for key, total in before.items() if total), default=(math.inf, ""))
    if rise < (factor - 1) / 2:
        reason = f"raises {'CPU' if resource == 'cpu' else resource} requests by only {100 * max(rise, 0):.2g}%"
        yield Note(category=NO_EFFECT, subject=f"--grow {text}", reason=reason, code=NoteCode.GROWTH_SHORTFALL)
