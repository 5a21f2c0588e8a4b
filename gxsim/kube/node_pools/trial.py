"""A scheduling trial on nodes that do not exist yet.

Each offering gets a probe: an empty node on which the scheduler's filters show whether a pod could use the offering.
Planned nodes are further rows, to which the trial binds pods so that the inter-pod filters see them.
"""

import copy
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice, product, starmap
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.controllers.workloads.daemon_set import daemon_tolerations
from gxsim.kube.node_pools.capacity import ClusterTotals, PoolUsage
from gxsim.kube.scheduler import Framework, SchedulerProfile, trial_state
from gxsim.kube.scheduler.decision import Diagnosis
from gxsim.kube.scheduler.plugins.dynamic_resources import DynamicResources
from gxsim.kube.scheduler.plugins.inter_pod_affinity import InterPodAffinity
from gxsim.kube.scheduler.plugins.node_ports import NodePorts, ports_conflict
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.plugins.node_volume_limits import NodeVolumeLimits
from gxsim.kube.scheduler.plugins.pod_topology_spread import PodTopologySpread
from gxsim.kube.scheduler.plugins.volume_restrictions import VolumeRestrictions
from gxsim.kube.state import CPU, MEMORY, PENDING, ClusterState
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.ownership import live_owners
from gxsim.model.k8s.cluster import CSINode
from gxsim.model.k8s.fit_error import Violation
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NodePool, Offering
from gxsim.model.k8s.pod import HostPort, PodTemplate
from gxsim.model.k8s.selectors import Requirement

INTER_POD_FILTERS = frozenset(
    plugin.name for plugin in (NodePorts, VolumeRestrictions, NodeVolumeLimits, PodTopologySpread, InterPodAffinity)
)
MAX_LABEL_VARIANTS = 16  # combinations of custom label values that are tried per pool
MIN_SPARE_ROWS = 4
Mask = NDArray[np.bool_]


class PodFit(NamedTuple):
    """The scheduler's view of one pod in a trial. The masks have one entry per node row.

    ``matches`` holds the filters on labels, taints and volumes, and ``coexists`` those on other pods.
    """

    pod: int
    requests: NDArray[np.int64]
    matches: Mask
    coexists: Mask
    diagnosis: Diagnosis

    def find_hosts(self, count: int) -> NDArray[np.intp]:
        """Return those of the first *count* rows that pass all filters."""
        if self.diagnosis.pod is not None:
            return np.zeros(0, np.intp)
        return np.flatnonzero(self.diagnosis.codes[:count] == 0)


@dataclass(slots=True)
class NewNode:
    """A planned node in row ``row``. It becomes the offering of ``probes[0]``; the other probes also hold its pods."""

    pool: NodePool
    row: int
    probes: NDArray[np.intp]
    requested: NDArray[np.int64]
    pods: list[int]
    delay_s: float = 0.0
    has_fixed_site: bool = False  # True once its probes differ only in their instance type


@dataclass(slots=True)
class KnownProbes:
    """State record of the nodes that were last built as probes, by number. Copies of the state share it."""

    nodes: dict[int, tuple[Offering, Node]] = field(default_factory=dict)

    def get_node(self, number: int, offering: Offering) -> Node:
        if number not in self.nodes or self.nodes[number][0] is not offering:
            self.nodes[number] = offering, offering.build_node(f"probe {number}")
        return self.nodes[number][1]

    def copy(self) -> KnownProbes:
        return self


class Trial:
    """A copy of *state* with the nodes that are starting, and with probes for the offerings of *pools*.

    Probes do not exist until they are exposed. No pod goes to the rows *leaving*.
    """

    def __init__(
        self,
        state: ClusterState,
        pools: Sequence[NodePool],
        pods: Iterable[int],
        profile: SchedulerProfile,
        leaving: Collection[int] = (),
    ):
        activity = state.records.read(PoolActivity)
        self.profile = replace(profile.without_scoring(), preemption=False)
        self.state = trial_state(state, with_history=False)
        self.lost_zones = {*filter(activity.is_zone_down, activity.lost_zones), *activity.cut_off_zones}
        self.usage = {pool.name: PoolUsage(state, pool, leaving) for pool in pools}
        # Summing all nodes is skipped unless a limit needs it.
        has_cluster_limit = any(pool.cluster_maxima for pool in pools)
        self.cluster_totals = ClusterTotals.from_state(state) if has_cluster_limit else ClusterTotals()
        for launch in activity.starting:
            self.cluster_totals.add(launch.node)
        self.new_nodes: list[NewNode] = []
        self.offerings: dict[int, Offering] = {}  # by probe row
        self.probes: dict[str, NDArray[np.intp]] = {}  # rows by pool name
        self._spare_rows = defaultdict[int, list[int]](list)  # by probe row
        self.evicted: set[int] = set()  # the replacements of pods on the nodes that are leaving
        self._leaving = leaving
        self.joined_count = len(state.nodes)
        self.host_count = len(state.nodes) + len(activity.starting)
        templates = [state.templates[row] for row in dict.fromkeys(state.pod_template[list(pods)].tolist())]
        added = [(launch.node, launch.offering) for launch in activity.starting]
        known = state.records.get_or_create(KnownProbes)
        for pool in pools:
            first = len(state.nodes) + len(added)
            for row, offering in enumerate(_with_custom_labels(pool, templates), first):
                self.offerings[row] = offering
                added.append((known.get_node(len(self.offerings), offering), offering))
            self.probes[pool.name] = np.arange(first, len(state.nodes) + len(added))
        rows = add_offered_nodes(self.state, added)
        self.framework = Framework(self.state, self.profile)
        self._daemon_ports: list[tuple[NDArray[np.intp], tuple[HostPort, ...]]] = []  # with the rows that have them
        self._reserve_for_daemons(rows)
        self.hide(self.offerings)
        for row in leaving:
            self.state.cordon(row)
            self.state.allocatable[row] = 0  # or pods that tolerate everything would go there

    def fork(self) -> Trial:
        """Return an independent copy in which to try an option."""
        clone = copy.copy(self)
        clone.state = trial_state(self.state)
        clone.framework = Framework(clone.state, self.profile)
        clone.usage = {name: copy.copy(usage) for name, usage in self.usage.items()}
        for usage in clone.usage.values():
            usage.total, usage.by_zone = usage.total.copy(), usage.by_zone.copy()
        clone.cluster_totals = self.cluster_totals.copy()
        clone.new_nodes = [replace(node, pods=[*node.pods]) for node in self.new_nodes]
        clone._spare_rows = defaultdict(list, {probe: [*rows] for probe, rows in self._spare_rows.items()})
        return clone

    def _reserve_for_daemons(self, rows: range) -> None:
        """Subtract the requests of their DaemonSet pods from the allocatable resources of the nodes in *rows*."""
        state = self.state
        for row in live_owners(state) if rows else ():
            if (owner := state.owners[row]).kind == "DaemonSet":
                template = apply_webhook_mutations(state, row, owner.template)
                template = replace(template, tolerations=daemon_tolerations(template))
                runs = rows.start + np.flatnonzero(self.framework.eligible(template)[rows.start :])
                state.allocatable[runs] -= state.request_vector(template)
                self._daemon_ports += [(runs, template.host_ports)] if template.host_ports else []
        is_overloaded = (state.allocatable[:, [CPU, MEMORY]] < 0).any(axis=1)
        state.allocatable[is_overloaded] = 0  # not even for a pod without requests
        np.maximum(state.allocatable, 0, out=state.allocatable)

    def expose(self, rows: Iterable[int]) -> None:
        """Make the nodes in *rows* exist, so that they count as topology domains."""
        for row in rows:
            self.state.restore_node(row)

    def hide(self, rows: Iterable[int]) -> None:
        for row in rows:
            self.state.remove_node(row)

    # ---- pods

    def template_of(self, pod: int) -> PodTemplate:
        return self.state.template_of(pod)

    def unbind(self, pod: int) -> int:
        """Return *pod* if it is Pending. Otherwise delete it, and return the row of a Pending replacement."""
        node = int(self.state.pod_node[pod])
        if self.state.pod_exists[pod]:
            if node == PENDING:
                return pod
            self.state.delete(pod)
        replacement = self.create_like(pod, self.template_of(pod))
        if node in self._leaving:
            self.evicted.add(replacement)
        return replacement

    def create_like(self, pod: int, template: PodTemplate) -> int:
        """Create a Pending pod with the name and owner of *pod* from *template*, and return its row."""
        state = self.state
        owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
        return create_trial_pod(state, state.pod_names[pod], template, owner=owner, ordinal=ordinal)

    def check(self, pod: int) -> PodFit:
        """Run the scheduler's filters for *pod* on all rows."""
        diagnosis = self.framework.diagnose(pod)
        matches = np.full(len(self.state.nodes), diagnosis.pod is None)
        coexists = matches.copy()
        for verdict in diagnosis.verdicts:
            plugin = verdict.rejections[0].plugin if verdict.rejections else ""
            if plugin in INTER_POD_FILTERS:
                coexists &= verdict.passes
            elif plugin != NodeResourcesFit.name:
                matches &= verdict.passes
            if plugin == DynamicResources.name:  # Devices depend on both the offering and the other pods.
                coexists &= verdict.passes
        wanted = self.template_of(pod).host_ports
        for rows, ports in self._daemon_ports if wanted else ():
            matches[rows] &= not any(starmap(ports_conflict, product(ports, wanted)))
        requests = self.state.requests_of(pod)
        return PodFit(pod, requests, matches, coexists, diagnosis)

    def bind_to_host(self, fit: PodFit) -> bool:
        """Bind the pod to a node that exists or is starting, and return True. Return False if none has capacity."""
        hosts = fit.find_hosts(self.host_count)
        if len(hosts):
            self.framework.bind(fit.pod, int(hosts[0]))
        return len(hosts) > 0

    def holding(self, probes: NDArray[np.intp], requested: NDArray[np.int64]) -> NDArray[np.intp]:
        """Return those of *probes* that have the *requested* resources beside their DaemonSet pods."""
        return probes[(self.state.allocatable[probes] >= requested).all(axis=1)]

    def suitable(self, fit: PodFit, pool: NodePool) -> NDArray[np.intp]:
        """Return the probes of *pool* on which the pod could run if no other pod objected."""
        probes = self.probes[pool.name]
        return self.holding(probes[fit.matches[probes]], fit.requests)

    def in_live_zones(self, probes: NDArray[np.intp]) -> NDArray[np.intp]:
        """Return those of *probes* whose zone is not down."""
        if not self.lost_zones:
            return probes
        return probes[np.array([self.offerings[probe].zone not in self.lost_zones for probe in probes.tolist()], bool)]

    def violations(self, fit: PodFit, probes: NDArray[np.intp]) -> tuple[Violation, ...]:
        """Return why the pod fits on none of *probes*, from the filter that rejects the last of them."""
        if fit.diagnosis.pod is not None:
            return fit.diagnosis.pod.violations
        verdicts = [verdict for verdict in fit.diagnosis.verdicts if verdict.rejections]
        # Rules come before sizes, because no instance type would satisfy them.
        for verdict in sorted(verdicts, key=lambda verdict: verdict.rejections[0].plugin == NodeResourcesFit.name):
            codes = verdict.codes[probes]
            if codes.all():
                rejections = [verdict.rejections[code - 1] for code in np.unique(codes).tolist()]
                return min((rejection.violations for rejection in rejections), key=len)
            probes = probes[codes == 0]
        return ()

    # ---- planned nodes

    def open_row(self, probe: int) -> int:
        """Add an empty node like *probe*, and return its row.

        Rows are added in growing batches, because each batch rebuilds the scheduler's indexes.
        """
        spare, offering = self._spare_rows[probe], self.offerings[probe]
        if not spare:
            first, count = len(self.state.nodes), max(MIN_SPARE_ROWS, len(self.new_nodes))
            nodes = [(offering.build_node(f"planned {row}"), offering) for row in range(first, first + count)]
            spare += reversed(add_offered_nodes(self.state, nodes))
            self.hide(spare)
            self.framework = Framework(self.state, self.profile)
        self.expose([spare[-1]])
        return spare.pop()

    def close_row(self, probe: int, row: int) -> None:
        """Undo ``open_row`` for a node that got no pod."""
        self.hide([row])
        self._spare_rows[probe].append(row)

    def add_node(self, pool: NodePool, row: int, probes: NDArray[np.intp]) -> NewNode:
        """Plan a node of *pool* in the opened *row*, as the first of *probes*."""
        node = NewNode(pool, row, probes, np.zeros(len(self.state.resources), np.int64), [])
        self.new_nodes.append(node)
        self.usage[pool.name].add(self.offering_of(node).node)
        self.cluster_totals.add(self.offering_of(node).node)
        return node

    def bind(self, pod: int, node: NewNode) -> None:
        self.framework.bind(pod, node.row)
        node.requested = node.requested + self.state.requests_of(pod)
        node.pods.append(pod)

    def offering_of(self, node: NewNode) -> Offering:
        return self.offerings[int(node.probes[0])]


def add_offered_nodes(state: ClusterState, nodes: Sequence[tuple[Node, Offering]]) -> range:
    """Add each node to *state* with the CSINode of its offering, and return their rows."""
    csi_nodes = [
        CSINode(name=node.name, limits=offering.attach_limits, topology_keys=offering.topology_keys, assumed=True)
        for node, offering in nodes
        if offering.topology_keys
    ]
    return state.add_nodes([node for node, _ in nodes], csi_nodes)


def required_node_labels(template: PodTemplate) -> list[Requirement]:
    """List the requirements of the nodeSelector and of all required node affinity terms of *template*."""
    terms = template.node_affinity.terms if template.node_affinity else ()
    selected = [Requirement(key, "In", (value,)) for key, value in template.node_selector.items()]
    return [*selected, *(expression for term in terms for expression in term.expressions)]


def _with_custom_labels(pool: NodePool, templates: Sequence[PodTemplate]) -> Iterator[Offering]:
    """Yield the offerings of *pool* with each combination of the custom label values that pods could need."""
    if not pool.custom_requirements:
        yield from pool.offerings
        return
    values = _custom_label_values(pool.custom_requirements, templates)
    for combination in islice(product(*values.values()), MAX_LABEL_VARIANTS):
        labels = dict(zip(values, combination, strict=True))
        for offering in pool.offerings:
            yield replace(offering, node=replace(offering.node, labels={**offering.node.labels, **labels}))


def _custom_label_values(allowed: Sequence[Requirement], templates: Sequence[PodTemplate]) -> Mapping[str, list[str]]:
    """Return the values to try for each label key that the *allowed* requirements leave open."""
    asked = [requirement for template in templates for requirement in required_node_labels(template)]
    used_keys = {requirement.key for requirement in asked}
    used_keys |= {rule.topology_key for template in templates for rule in template.topology_spread_constraints}
    by_key = {}
    for key in dict.fromkeys(requirement.key for requirement in allowed):
        rules = [requirement for requirement in allowed if requirement.key == key]
        named = [value for requirement in (*asked, *rules) if requirement.key == key for value in requirement.values]
        values = [
            value for value in dict.fromkeys([*named, "any"]) if all(rule.matches({key: value}) for rule in rules)
        ]
        if values:
            by_key[key] = values if key in used_keys else values[:1]
    return by_key
