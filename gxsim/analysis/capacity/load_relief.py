"""Decide what to raise, and by how much, so that a cluster carries a load. ``size`` and ``forecast`` then add nodes.

A workload gets more replicas where that is safe, and otherwise higher limits. A new node alone relieves nobody, because
no pod moves to it. So once a pool has busy nodes, its workloads request what they use, and the scheduler makes room
for them. That holds wherever their pods land, whereas the idle CPU of a neighbour does not. New nodes and new pods
make the placement uncertain, so in their pool this also applies to any pod that a failure may move to a crowded node.

Nor does an even spread of new pods, which the scheduler only prefers. A raised workload must therefore carry its load
even if the largest nodes fail with their share of its replicas.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from fractions import Fraction
from itertools import chain
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.capacity.load.load_placement import LoadPlacement, LoadPlacer
from gxsim.analysis.fit.displaced_pods import belongs_to_node, is_pinned_to_nodes
from gxsim.analysis.fit.sampling import FailureTolerance, choose_node_sets, enumerate_failures, failure_kind
from gxsim.analysis.fit.utilisation.table import Limit, Utilisation
from gxsim.analysis.fixes.remediation.safety import check_edit, check_growth
from gxsim.analysis.fixes.remediation.second_replica import is_assumed_stateless
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.decode.pods import with_containers
from gxsim.kube.demand.containers import find_main_container, long_running_containers
from gxsim.kube.demand.supply import NO_ROW
from gxsim.kube.state import CPU, PENDING, ClusterState
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.node_pools.membership import Pool, find_pools
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.node import HOSTNAME, zone_of
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.simulation.results.overloads import FULL, Bottleneck, Resource, Shortage
from gxsim.util.units import Quantity
lazy from gxsim.analysis.capacity.load.load_limits import MAX_RESCHEDULED
lazy from gxsim.analysis.questions.latency.highest_load import ObjectiveLimit

MARGIN = 1.1  # assumed: above the need, because pods may land on other nodes than the simulated ones
MAX_NODE_SHARE = 0.25  # of a node's CPU; a workload that can have more pods does not get larger ones
MIN_EXCESS_MILLI = 50  # assumed: a pod that uses less than this above its request crowds out nobody
BUSY_SHARE = 0.7  # assumed: of the CPU of a pool's present nodes, above which new pods may land on a busy one
MIN_RESCHEDULED = 2  # node failures that are measured again after rescheduling, whatever their pods request
MAX_ATTEMPTS = 10  # at raising and measuring again for one load

LimitKey = tuple[ObjectRef, str, str]
Situation = tuple[str, LoadPlacement]  # the kind of failure, and the pods after it


class Lever(StrEnum):
    """What is raised."""

    REPLICAS = "replicas"
    MIN_REPLICAS = "min-replicas"
    CPU_LIMIT = "cpu-limit"
    CPU_REQUEST = "cpu-request"
    MEMORY_LIMIT = "memory-limit"
    DECIDE = "decide"  # none of these helps


SETTINGS = {
    Lever.REPLICAS: "the replicas",
    Lever.MIN_REPLICAS: "minReplicas",
    Lever.CPU_LIMIT: "the CPU limit",
    Lever.MEMORY_LIMIT: "the memory limit",
    Lever.CPU_REQUEST: "the CPU request",
}
CONTAINER_FIELDS = {
    Lever.CPU_LIMIT: ("limits", "cpu"),
    Lever.CPU_REQUEST: ("requests", "cpu"),
    Lever.MEMORY_LIMIT: ("limits", "memory"),
}


class Ceiling(NamedTuple):
    """The highest ``saturation`` of a limit that meets an ``objective``. It may also hold ``after_failure``."""

    saturation: float = 1.0
    objective: str = ""
    after_failure: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Relief:
    """Raising a ``lever`` to ``amount`` ends the ``cause``, which takes a ``failure`` or misses an ``objective``.

    The amount is in replicas, or in the millicores or bytes of the ``container``.
    """

    lever: Lever
    cause: Shortage
    failure: str = ""
    objective: str = ""
    amount: int = 0
    container: Container | None = None
    keeps_minimum: bool = False  # Only the HPA's maximum rises, so that it adds the pods when they are needed.

    @property
    def quantity(self) -> Quantity:
        if self.lever is Lever.MEMORY_LIMIT:
            return Quantity(Fraction(self.amount), "binary")
        return Quantity(Fraction(self.amount, 1000 if self.container else 1))

    @property
    def target(self) -> str:
        """The workload, as change options name it."""
        subject = self.cause.subject
        return f"{subject.namespace}/{subject.kind.lower()}/{subject.name}"

    @property
    def changes(self) -> list[Change]:
        """The changes that carry it out."""
        workload, hpa = self.cause.workload, self.cause.hpa
        if workload is None or self.lever is Lever.DECIDE:
            return []
        target = self.target
        if self.container:
            part, resource = CONTAINER_FIELDS[self.lever]
            is_sidecar = any(spec.name == self.container.name for spec in workload.template.init_containers)
            path = f"spec.template.spec.{'initContainers' if is_sidecar else 'containers'}[{self.container.name}]"
            texts = [f"{target}:{path}.resources.{part}.{resource}={self.quantity}"]
            if part == "limits" and (request := self.container.requests[resource]) == self.container.limits[resource]:
                # A request that is not written would follow its limit.
                kept = Quantity(Fraction(request, 1000 if resource == "cpu" else 1), self.quantity.family)
                texts.append(f"{target}:{path}.resources.requests.{resource}={kept}")
            return [Change("set", text) for text in texts]
        if hpa is None:
            return [Change("scale", f"{target}={self.amount}")]
        target = f"scaledobject/{hpa.owner.name}" if hpa.owner else f"hpa/{hpa.name}"
        field = "ReplicaCount" if hpa.owner else "Replicas"
        paths = (f"{workload.namespace}/{target}:spec.{bound}{field}" for bound in self._hpa_bounds)
        return [Change("set", f"{path}={self.amount}") for path in paths]

    @property
    def _hpa_bounds(self) -> tuple[str, ...]:
        """Which of "min" and "max" it raises in an HPA."""
        if self.keeps_minimum:
            return ("max",)
        return ("min", "max") if self.cause.hpa and self.amount > self.cause.hpa.max_replicas else ("min",)

    def describe(self) -> str:
        """Word the raise as the object of "raise", such as "the CPU limit of shop/web to 2"."""
        workload, subject = self.cause.workload, str(self.cause.subject)
        if self.container and workload and long_running_containers(workload.template)[1:]:
            subject = f"container {self.container.name} in {subject}"
        setting = SETTINGS[self.lever]
        if self.lever is Lever.MIN_REPLICAS:
            setting = " and ".join(f"{bound}Replicas" for bound in self._hpa_bounds)
        return f"{setting} of {subject} to {self.quantity}"

    def resize(self, template: PodTemplate) -> PodTemplate:
        """Return *template* with the new amount of the container."""
        assert self.container is not None
        (part, resource), spec = CONTAINER_FIELDS[self.lever], dict(template.manifest["spec"])
        for group in filter(spec.get, ("containers", "initContainers")):
            spec[group] = [dict(container) for container in spec[group]]
            for container in spec[group]:
                if container["name"] == self.container.name:
                    resources = container.get("resources") or {}
                    amounts = {**(resources.get(part) or {}), resource: str(self.quantity)}
                    container["resources"] = {**resources, part: amounts}
        return with_containers(template, template.manifest["metadata"], spec)


class _Excess(NamedTuple):
    """A limit in its worst situation: its ``ratio`` to the ceiling, the serving ``pods``, and the CPU of one.

    If it ``is_precaution``, the workload exceeds only its requests, and its present nodes make up for that.
    If it ``is_skewed``, the failed nodes hold more of its pods than in the simulated placement.
    """

    ratio: float
    cause: Shortage
    failure: str
    ceiling: Ceiling
    pods: int
    pod_milli: float
    is_precaution: bool = False
    is_skewed: bool = False


class LoadReliever:
    """Finds the raises for a cluster that must carry its load after the failures to *survive*, even briefly.

    Its first nodes are *present* today, and *largest_milli* is the CPU of the largest node on offer.
    ``ceilings`` are for limits that may not become full.
    """

    def __init__(self, survive: FailureTolerance, present: int, largest_milli: int = 0):
        self._survive, self._present, self._largest_milli = survive, present, largest_milli
        self.ceilings: dict[LimitKey, Ceiling] = {}
        self._undecided: set[LimitKey] = set()
        self._can_scale: dict[str, bool] = {}
        self._must_request: dict[str, bool] = {}  # its usage, by workload; False once that has proved impossible
        self._raised: set[tuple[str, str, str]] = set()  # the workloads that get new pods

    def keep_objective(self, placer: LoadPlacer, limit: ObjectiveLimit) -> None:
        """Keep the limit that binds an objective as busy as it is at the highest load that meets it, and no busier."""
        if not (limit.factor and limit.cause):
            return
        key, placement = limit_key(limit.cause), placer.place(limit.factor)
        state, failed = placement.cpu.state, limit.today.failed_node
        utilisation = placer.measure(limit.factor, (state.node_index[failed],) if failed else ())
        for row in np.flatnonzero(utilisation.saturation).tolist():
            if limit_key(utilisation.limit(row)) == key:
                ceiling = Ceiling(min(float(utilisation.saturation[row]), 1.0), limit.objective.text, bool(failed))
                self.ceilings[key] = min(ceiling, self.ceilings.get(key, ceiling))

    def find_reliefs(self, placer: LoadPlacer, factor: float, *, lead: float = 1.0, attempt: int = 1) -> list[Relief]:
        """Return a relief for each workload that *factor* overloads. Limits last until *lead* times that load.

        Apply them, add nodes and ask again with the next *attempt*. A decision is returned only once.
        """
        placement = placer.place(factor)
        failures = list(enumerate_failures(placement.cpu.state, self._survive))
        survivors = ((failure_kind(nodes, zone), placement.without(nodes)) for nodes, zone in failures)
        reliefs = list[Relief]()
        if len(placement.cpu.state.nodes) > self._present:
            self._note_busy_pools(placer, factor, ())
        if failures:
            self._note_crowded_pods(placer, factor)
        for situations in chain([("", placement)], survivors), self._reschedule(placer, factor, failures):
            if excesses := self._find_excesses(placer, factor, situations):
                overloads = [excess.cause for excess in excesses.values() if not excess.is_precaution]
                starved = [cause.subject for cause in overloads if cause.is_node_bound]
                self._note_busy_pools(placer, factor, map(str, starved))
                chooser = _Chooser(placer, placement, factor, lead, self._largest_milli)
                reliefs += self._choose(chooser, excesses, may_raise=attempt < MAX_ATTEMPTS)
            if any(relief.lever is not Lever.DECIDE for relief in reliefs):
                break  # Rescheduling is expensive, and can wait until the survivors carry the load.
        else:
            if attempt < MAX_ATTEMPTS:
                reliefs += self._allow_for_skew(placer, factor, lead)
        for relief in reliefs:
            if relief.cause.workload and relief.lever is not Lever.DECIDE:
                self._raised.add(relief.cause.workload.full_key)
        return reliefs

    def _allow_for_skew(self, placer: LoadPlacer, factor: float, lead: float) -> list[Relief]:
        """Return a raise for each raised workload that carries *factor* only if its new pods spread evenly.

        Where no raise helps, there is no decision to take, because the simulated placement carries the load.
        """
        if not (self._raised and self._survive.nodes):
            return []
        placement, excesses = placer.place(factor), dict[LimitKey, _Excess]()
        pods_by_workload, pools = list_active_pods(placement.cpu.state), find_pools(placement.cpu.state)
        for workload in sorted(self._raised):
            skewed = _fail_largest_nodes(placement, pods_by_workload.get(workload, []), pools, self._survive.nodes)
            if skewed is None:
                continue
            situation = failure_kind(skewed.failed_nodes, ""), skewed
            for key, excess in self._find_excesses(placer, factor, [situation]).items():
                if excess.cause.workload and excess.cause.workload.full_key == workload:
                    excesses[key] = excess._replace(is_skewed=True)
        if not excesses:
            return []
        chooser = _Chooser(placer, placement, factor, lead, self._largest_milli)
        return self._choose(chooser, excesses, may_raise=True)

    def _choose(self, chooser: _Chooser, excesses: Mapping[LimitKey, _Excess], *, may_raise: bool) -> list[Relief]:
        reliefs: dict[object, Relief] = {}
        for key, excess in sorted(excesses.items(), key=lambda entry: -entry[1].ratio):
            cause = excess.cause
            if cause.subject in reliefs:  # Its first raise may end this one too.
                continue
            relief = None
            if cause.workload and may_raise and math.isfinite(excess.ratio):
                if cause.workload.key not in self._can_scale:
                    self._can_scale[cause.workload.key] = chooser.can_scale(cause, cause.workload)
                relief = chooser.choose(excess, cause.workload, can_scale=self._can_scale[cause.workload.key])
            if relief:
                reliefs[cause.subject] = relief
            elif excess.is_precaution:
                self._must_request[str(cause.subject)] = False
            elif not excess.is_skewed:
                self._undecided.add(key)
                reliefs[key] = _build_relief(Lever.DECIDE, excess)
        return list(reliefs.values())

    def _note_busy_pools(self, placer: LoadPlacer, factor: float, starved: Iterable[str]) -> None:
        """Make the workloads of busy pools request their usage from now on.

        A pool is busy if one of them is *starved*, or if it gets new nodes while its present ones are well used.
        """
        demand, placement = placer.demand, placer.place(factor)
        following = {row for key, row in demand.rows.items() if placer.follows[row] and key not in self._must_request}
        if not following:
            return
        wanted_milli, cpu = placement.measure_pods(placer.build_load(factor))[1], placement.cpu
        starved_rows = {demand.rows.get(key) for key in starved}
        for pool in find_pools(cpu.state):
            is_here = np.isin(placement.nodes, pool.nodes)
            present, rows = [node for node in pool.nodes if node < self._present], set(cpu.rows[is_here].tolist())
            is_well_used = wanted_milli[is_here].sum() > BUSY_SHARE * cpu.capacity[present].sum()
            if rows & starved_rows or (is_well_used and len(present) < len(pool.nodes)):
                self._must_request |= {demand.entries[row].workload.key: True for row in rows & following}

    def _note_crowded_pods(self, placer: LoadPlacer, factor: float) -> None:
        """Make workloads request their usage if a failure in a pool with new nodes or pods may leave them short."""
        demand, placement = placer.demand, placer.place(factor)
        cpu, raised_rows = placement.cpu, [demand.rows_by_full_key.get(workload) for workload in self._raised]
        for pool in find_pools(cpu.state):
            rows = set(cpu.rows[np.isin(placement.nodes, pool.nodes)].tolist())
            if rows.isdisjoint(raised_rows) and all(node < self._present for node in pool.nodes):
                continue
            wanted_milli = placement.measure_pods(placer.build_load(factor))[1]
            for pod in find_crowded_pods(placement, pool.nodes, wanted_milli):
                row = int(cpu.rows[pod])
                if row != NO_ROW and placer.follows[row]:
                    self._must_request.setdefault(demand.entries[row].workload.key, True)

    def _find_excesses(
        self, placer: LoadPlacer, factor: float, situations: Iterable[Situation]
    ) -> dict[LimitKey, _Excess]:
        """Return the worst situation of each exceeded limit. Its failure is named only if it takes one."""
        load, worst = placer.build_load(factor), dict[LimitKey, _Excess]()
        precautions = dict[LimitKey, _Excess]()
        lowest = min([1.0, *(ceiling.saturation for ceiling in self.ceilings.values())])
        for failure, situation in situations:
            utilisation, wanted_milli = situation.measure_pods(load)
            for row in np.flatnonzero(placer.follows & (utilisation.saturation > lowest * FULL)).tolist():
                key = limit_key(utilisation.limit(row))
                ceiling = self.ceilings.get(key, Ceiling())
                ceiling = ceiling if ceiling.after_failure or not failure else Ceiling()
                ratio, known = float(utilisation.saturation[row]) / ceiling.saturation, worst.get(key)
                if key not in self._undecided and ratio > (known.ratio if known else FULL):
                    pod_milli = wanted_milli[(situation.cpu.rows == row) & (situation.nodes != PENDING)].max(initial=0)
                    cause, pods = situation.meter.explain(utilisation, row), int(utilisation.pods[row])
                    if ceiling.objective and utilisation.saturation[row] < 1:
                        cause = cause._replace(busy_share=float(utilisation.saturation[row]))
                    first = known.failure if known else failure
                    worst[key] = _Excess(ratio, cause, first, ceiling, pods, float(pod_milli) / ceiling.saturation)
            if not failure:
                unrequested = self._find_unrequested(situation, utilisation, wanted_milli)
                precautions = {limit_key(excess.cause): excess for excess in unrequested}
        return {key: excess for key, excess in precautions.items() if key not in self._undecided} | worst

    def _find_unrequested(
        self, placement: LoadPlacement, utilisation: Utilisation, wanted_milli: NDArray[np.float64]
    ) -> Iterator[_Excess]:
        """Yield the excess of each workload that must request its usage, and uses more with all nodes up."""
        cpu, is_running = placement.cpu, placement.nodes != PENDING
        for row in (cpu.demand.rows[key] for key, must in sorted(self._must_request.items()) if must):
            pods = np.flatnonzero(is_running & (cpu.rows == row))
            used_milli = float(wanted_milli[pods].max(initial=0))
            if len(pods) and used_milli > (request_milli := cpu.weight[pods].min()) + MIN_EXCESS_MILLI:
                cause = placement.meter.explain(utilisation, row, Bottleneck.BUSY_NODES)
                yield _Excess(used_milli / request_milli, cause, "", Ceiling(), len(pods), used_milli, True)

    def _reschedule(
        self, placer: LoadPlacer, factor: float, failures: Iterable[tuple[Nodes, str]]
    ) -> Iterator[Situation]:
        """Yield the pods once those of a zone, or of one of the costliest node *failures*, are replaced.

        Pods that request what they use get it on any node, so only a sample of the failures that move just those.
        """
        placement, size = placer.place(factor), self._survive.nodes
        state, wanted_milli = placement.cpu.state, placement.measure_pods(placer.build_load(factor))[1]
        bursting = set(placement.nodes[wanted_milli > placement.cpu.weight + MIN_EXCESS_MILLI].tolist())
        chosen = {nodes for nodes in choose_node_sets(state, size, MAX_RESCHEDULED) if bursting.intersection(nodes)}
        chosen.update(choose_node_sets(state, size, MIN_RESCHEDULED))
        for nodes, zone in failures:
            if zone or nodes in chosen:
                yield failure_kind(nodes, zone), placer.reschedule(placement, nodes, is_zone=bool(zone))


def limit_key(limit: Limit | Shortage) -> LimitKey:
    """Identify a limit. All that bounds the CPU of a workload is one."""
    return limit.object, "cpu" if limit.resource.is_cpu else limit.resource, limit.place


class _Chooser:
    """Chooses levers and amounts for the pods of one *placement* with all nodes up."""

    def __init__(self, placer: LoadPlacer, placement: LoadPlacement, factor: float, lead: float, largest_milli: int):
        self._state, self._cpu = placement.cpu.state, placement.cpu
        self._lead, self._largest_milli = max(lead, MARGIN), largest_milli
        self._wanted_milli = placement.measure_pods(placer.build_load(factor))[1]
        self._free_milli = (self._state.allocatable - self._state.requested)[:, CPU]
        self._pods = list_active_pods(self._state)

    def can_scale(self, cause: Shortage, workload: Workload) -> bool:
        """Return True if more replicas are safe, share the work, and do not each need a node of their own."""
        state, demand, template = self._state, self._cpu.demand, workload.template
        row = demand.rows.get(workload.key)
        if row is not None and (not demand.shares_work[row] or demand.has_hot_pods[row]):
            return False
        if check_growth(state, self._pods[workload.full_key][-1]):
            return False
        if hpa := cause.hpa:
            return not hpa.failure and (hpa.owner is None or hpa.owner.kind == "ScaledObject")
        has_affinity = template.pod_affinity.required or template.pod_anti_affinity.required
        if has_affinity or template.host_ports or template.names_its_nodes:
            return False
        is_unproven = workload.replicas < 2 and is_assumed_stateless(state.cluster, workload)
        return workload.kind == "Deployment" and not is_unproven

    def choose(self, excess: _Excess, workload: Workload, *, can_scale: bool) -> Relief | None:
        """Return the raise that ends *excess*, or None if it takes a decision."""
        pods, resource = self._pods[workload.full_key], excess.cause.resource
        if len(pods) < workload.replicas or (self._state.pod_node[pods] == PENDING).any():
            return None
        scaled, relief = None, None
        if can_scale and (resource.is_cpu or resource in (Resource.WORKERS, Resource.MEMORY_LIMIT)):
            scaled = self._scale_out(excess, workload, pods)
            if scaled.lever is not Lever.REPLICAS or not self._prefers_larger_pods(excess, pods, scaled.amount):
                return scaled
        if resource is Resource.MEMORY_LIMIT:
            container = next(c for c in long_running_containers(workload.template) if c.name == excess.cause.place)
            mebibytes = _round_up(container.limits["memory"] * excess.ratio * self._lead / 2**20)
            relief = _build_relief(Lever.MEMORY_LIMIT, excess, mebibytes * 2**20, container)
        elif resource.is_cpu:
            relief = self._scale_up(excess, workload, pods)
        return relief if relief and self._is_admitted(relief, workload, pods[-1]) else scaled

    def _prefers_larger_pods(self, excess: _Excess, pods: list[int], replicas: int) -> bool:
        """Return True if so many *replicas* would not relieve the busiest of *pods*, or may each need a node."""
        state, even_milli = self._state, self._wanted_milli[pods].sum() / max(excess.pods, 1)
        if excess.pod_milli * excess.ceiling.saturation > MARGIN * even_milli:  # Requests are routed to nearby pods.
            return True
        # Under a hard spread, one full node keeps all others to about as few replicas as it has.
        is_spread = _has_hard_host_spread(state.template_of(pods[-1]))
        return is_spread and (replicas >= len(state.nodes) or self._free_milli.min() < self._cpu.weight[pods[-1]])

    def _scale_out(self, excess: _Excess, workload: Workload, pods: list[int]) -> Relief:
        """Add replicas. On busy nodes, first raise the requests of small pods, unless an HPA scales by them."""
        replicas = len(pods) + math.ceil(excess.pods * (excess.ratio * MARGIN - 1))
        request_milli, used_milli = self._cpu.weight[pods[-1]], self._wanted_milli[pods]
        if excess.cause.is_node_bound and not (excess.cause.hpa and workload.template.requests.get("cpu")):
            max_milli = MAX_NODE_SHARE * self._state.allocatable[self._state.pod_node[pods], CPU].max()
            if request_milli < min(used_milli.max(), max_milli):
                relief = self._raise_request(excess, workload, pods, min(used_milli.max() * MARGIN, max_milli))
                if relief and self._is_admitted(relief, workload, pods[-1]):
                    return relief
            elif request_milli >= max_milli:
                replicas = max(replicas, math.ceil(used_milli.sum() * MARGIN / request_milli))
        return _build_relief(Lever.MIN_REPLICAS if excess.cause.hpa else Lever.REPLICAS, excess, replicas)

    def _scale_up(self, excess: _Excess, workload: Workload, pods: list[int]) -> Relief | None:
        """Raise the CPU limit of the container that is throttled first, or else the request."""
        cpu, pod = self._cpu, pods[-1]
        entry = cpu.demand.entries[cpu.rows[pod]]
        node_milli = max(self._largest_milli, self._state.allocatable[self._state.pod_node[pod], CPU])
        if excess.pod_milli > min(entry.process_limit.milli, node_milli):
            return None
        if excess.pod_milli <= cpu.limit[pod]:
            wanted_milli = excess.pod_milli if excess.pod_milli > cpu.weight[pod] else cpu.weight[pod] * excess.ratio
            return self._raise_request(excess, workload, pods, wanted_milli * MARGIN)
        container = find_throttled_container(workload.template, entry.container_shares)
        if container is None:
            return None
        limit_milli = _round_up(container.limits["cpu"] * excess.pod_milli / cpu.limit[pod] * self._lead)
        return _build_relief(Lever.CPU_LIMIT, excess, min(limit_milli, math.ceil(node_milli / 1000) * 1000), container)

    def _raise_request(self, excess: _Excess, workload: Workload, pods: list[int], pod_milli: float) -> Relief | None:
        """Raise the request of the main container until its pod has *pod_milli*, if its limit and nodes allow."""
        state, container = self._state, find_main_container(workload.template)
        request_milli = container.requests.get("cpu", 0)
        present_milli = int(state.template_requests[state.pod_template[pods[-1]], CPU])
        wanted_milli = _round_up(request_milli + pod_milli - present_milli)
        more_milli = min(wanted_milli, container.limits.get("cpu") or math.inf) - request_milli
        pinned = [state.pod_node[pod] for pod in pods if is_tied_to_node(state, pod)]
        for node in pinned:
            more_milli = min(more_milli, self._free_milli[node] // pinned.count(node))
        if not pinned:
            node = state.pod_node[pods[-1]]
            neighbours = np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist()
            daemons_milli = sum(self._cpu.weight[pod] for pod in neighbours if belongs_to_node(state, pod))
            node_milli = max(self._largest_milli, state.allocatable[node, CPU])
            more_milli = min(more_milli, node_milli - daemons_milli - present_milli)
        if more_milli < 1:
            return None
        np.subtract.at(self._free_milli, pinned, int(more_milli))
        return _build_relief(Lever.CPU_REQUEST, excess, request_milli + int(more_milli), container)

    def _is_admitted(self, relief: Relief, workload: Workload, pod: int) -> bool:
        """Return True if *workload* may be edited, and no LimitRange rejects its resized pods."""
        state = self._state
        resized = relief.resize(state.template_of(pod))
        return not (check_edit(workload) or Admission(state).template_denial(state, resized, state.pod_owner[pod]))


def find_throttled_container(template: PodTemplate, shares: Mapping[str, float]) -> Container | None:
    """Return the container that reaches its CPU limit first, given each one's *shares* of the pod's usage."""
    limited = [spec for spec in long_running_containers(template) if spec.limits.get("cpu")]
    return max(limited, key=lambda spec: shares.get(spec.name, 0) / spec.limits["cpu"], default=None)


def list_active_pods(state: ClusterState) -> Mapping[tuple[str, str, str], list[int]]:
    """Return the rows of the active pods of each top-level workload, by its full key."""
    is_active, by_owner = state.pod_active, pods_by_top_owner(state).items()
    return {state.owners[row].full_key: [pod for pod in pods if is_active[pod]] for row, pods in by_owner if row >= 0}


def is_tied_to_node(state: ClusterState, pod: int) -> bool:
    """Return True if the replacement of the scheduled *pod* can run only on the same node, or beside given pods."""
    if state.template_of(pod).pod_affinity.required:
        return True
    return belongs_to_node(state, pod) or is_pinned_to_nodes(state, pod, [int(state.pod_node[pod])])


def find_crowded_pods(placement: LoadPlacement, nodes: Sequence[int], wanted_milli: NDArray[np.float64]) -> set[int]:
    """Return the pods that exceed their requests, and may land on a node that lacks the CPU if one of *nodes* fails.

    The scheduler sees only requests. At worst, it fills the node with the least idle CPU with those pods of both nodes
    that exceed their requests most.
    """
    cpu, state, running = placement.cpu, placement.cpu.state, np.flatnonzero(placement.nodes != PENDING)
    used_milli, hosts = np.minimum(wanted_milli, cpu.usable), placement.nodes[running]
    is_bursting = used_milli > cpu.weight + MIN_EXCESS_MILLI
    if len(nodes) < 2 or not is_bursting.any():
        return set()
    node_milli = np.bincount(hosts, used_milli[running], len(cpu.capacity))
    bursting_milli = np.bincount(hosts, (used_milli * is_bursting)[running], len(cpu.capacity))
    idle_milli = cpu.capacity - cpu.host - node_milli
    tightest, next_tightest = sorted(nodes, key=lambda node: idle_milli[node])[:2]
    crowded = set[int]()
    for failed in sorted(nodes, key=lambda node: -bursting_milli[node])[:MAX_RESCHEDULED]:
        target = next_tightest if failed == tightest else tightest
        if node_milli[failed] <= idle_milli[target]:
            continue
        pods = running[np.isin(hosts, (failed, target))].tolist()
        tied = {pod for pod in pods if is_tied_to_node(state, pod)}
        staying = [pod for pod in pods if pod in tied and placement.nodes[pod] == target]
        free_milli, landing = state.allocatable[target, CPU] - cpu.weight[staying].sum(), []
        for pod in sorted(pods, key=lambda pod: -used_milli[pod] / cpu.weight[pod]):
            if pod not in tied and cpu.weight[pod] <= free_milli:
                landing.append(pod)
                free_milli -= cpu.weight[pod]
        if cpu.host[target] + used_milli[staying + landing].sum() > cpu.capacity[target]:
            crowded.update(pod for pod in landing if is_bursting[pod])
    return crowded


def _has_hard_host_spread(template: PodTemplate) -> bool:
    rules = template.topology_spread_constraints
    return any(rule.topology_key == HOSTNAME and rule.when_unsatisfiable == "DoNotSchedule" for rule in rules)


def _fail_largest_nodes(
    placement: LoadPlacement, pods: Sequence[int], pools: Sequence[Pool], count: int
) -> LoadPlacement | None:
    """Fail the *count* nodes that may attract the largest share of *pods* in their pools, together with that share.

    Return None if some failure takes as many in *placement*, or if a rule keeps the pods apart or in place.
    """
    state = placement.cpu.state
    running = [pod for pod in pods if placement.nodes[pod] != PENDING]
    if not running:
        return None
    template, hosts = state.template_of(running[-1]), set(placement.nodes[running].tolist())
    if template.pod_anti_affinity.required or template.host_ports or _has_hard_host_spread(template):
        return None
    nodes = [node for pool in pools if hosts.intersection(pool.nodes) for node in pool.nodes]
    if len(nodes) <= count:
        return None
    shares = _estimate_node_shares(state, nodes)
    positions = np.argsort(-shares, kind="stable")[:count]
    largest = [nodes[position] for position in positions]
    attracted = math.ceil(round(len(running) * shares[positions].sum(), 6))
    fitting = int((state.allocatable[largest, CPU] // max(state.requests_of(running)[-1, CPU], 1)).sum())
    lost = min(attracted, fitting, len(running) - 1)
    most_simulated = np.sort(np.bincount(placement.nodes[running]))[-count:].sum()
    if lost <= most_simulated or is_tied_to_node(state, running[-1]):
        return None
    skewed_nodes = placement.nodes.copy()
    elsewhere = [pod for pod in running if skewed_nodes[pod] not in largest]
    skewed_nodes[elsewhere[len(running) - lost :]] = largest[0]
    return replace(placement, nodes=skewed_nodes).without(tuple(sorted(largest)))


def _estimate_node_shares(state: ClusterState, nodes: Sequence[int]) -> NDArray[np.float64]:
    """Estimate the share of a workload's pods that each of *nodes* may attract.

    That is its share of the CPU. The scheduler also prefers even zones, so a node in a small zone gets more.
    Assumed: halfway to what it would get if all zones had equally many pods.
    """
    cpu_milli = np.maximum(state.allocatable[list(nodes), CPU], 1)
    zones, zone_rows = np.unique([zone_of(state.nodes[node]) for node in nodes], return_inverse=True)
    by_cpu = cpu_milli / cpu_milli.sum()
    by_zone = cpu_milli / np.bincount(zone_rows, cpu_milli)[zone_rows] / len(zones)
    return np.asarray(np.maximum(by_cpu, (by_cpu + by_zone) / 2))


def _build_relief(lever: Lever, excess: _Excess, amount: int = 0, container: Container | None = None) -> Relief:
    cause, failure, objective = excess.cause, excess.failure, excess.ceiling.objective
    return Relief(lever=lever, cause=cause, failure=failure, objective=objective, amount=amount, container=container)


def _round_up(amount: float) -> int:
    """Round up to two significant digits."""
    unit = 10 ** max(0, len(str(math.ceil(amount))) - 2)
    return int(math.ceil(round(amount / unit, 6)) * unit)
