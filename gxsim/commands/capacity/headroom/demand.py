"""Answer ``headroom`` for an input without nodes: what its pods request, and which quotas stop them."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated, NamedTuple

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.demand import (
    DemandLevel,
    RequestedPods,
    list_demands,
    sum_demands,
    summarise_without_nodes,
)
from gxsim.analysis.capacity.peak import AUTOSCALERS
from gxsim.analysis.capacity.pending_pods import PENDING_PODS
from gxsim.analysis.capacity.requests.request_advice import REQUESTS_AND_USAGE
from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.pool_table import POOLS
from gxsim.analysis.fit.placement.refusal_fixes import advise_on_rejections
from gxsim.analysis.fit.placement.resource_table import RESOURCE
from gxsim.analysis.fit.placement.scale_up import ReplicaFactory
from gxsim.analysis.fit.placement.storage_requests import STORAGE_BY_CLASS, STORAGE_REQUESTS
from gxsim.analysis.fit.placement.storage_supply import STORAGE_SUPPLY
from gxsim.analysis.fit.placement.totals import TOTALS
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import InputSummary, RejectedPodsRow, RejectionMessage
from gxsim.commands.capacity.headroom.result import DOMAINS, FITS, FREE_ON_NODES, GIVEN_BY
from gxsim.commands.capacity.headroom.shapes import SHAPES
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.denial import Denial
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.node import is_extended
from gxsim.simulation.results.scope import resolve_scope

PLAIN_TOTALS = TOTALS.for_each(RESOURCE, ())
NODE_SCHEMAS = (
    FITS,
    FREE_ON_NODES,
    DOMAINS,
    SHAPES,
    POOLS,
    AUTOSCALERS,
    REQUESTS_AND_USAGE,
    PENDING_PODS,
    PLAIN_TOTALS,
)
STORAGE_SCHEMAS = (STORAGE_REQUESTS, STORAGE_BY_CLASS, STORAGE_SUPPLY)


class RequestedDemandRow(Row, frozen=True):
    """Without nodes: what the pods request, by node selector."""

    selector: Annotated[str, "The labels that the pods require of a node; empty: any node"]
    per_node: Annotated[bool, "Whether these are DaemonSets, whose requests count on each such node"]
    situation: Annotated[str, "now, hpa-max, or peak: also with every rollout surging and every Job running"]
    pods: Annotated[int, "Their number"]
    cpu_milli: Annotated[int, "CPU that they request"]
    memory_bytes: Annotated[int, "Memory that they request"]
    devices: Annotated[str, "GPUs and other extended resources that they request, as NAME=COUNT"]


DEMAND = TableSchema.of(RequestedDemandRow, "demand", given_by=GIVEN_BY)


class RejectedReplicas(NamedTuple):
    """Admission lets a ``workload`` have only the ``admitted`` of its ``wanted`` replicas, because of ``denial``."""

    workload: str
    admitted: int
    wanted: int
    denial: Denial


@dataclass(frozen=True, slots=True, kw_only=True)
class DemandSummary(CommandResult):
    """The ``demands`` of an input without nodes, and the replicas that are ``rejected`` up to the maxima of HPAs."""

    demands: tuple[RequestedPods, ...]
    rejected: tuple[RejectedReplicas, ...]
    beginning: InputSummary

    @property
    def harm(self) -> Verdict:
        """Always UNKNOWN, because capacity is."""
        return Verdict.UNKNOWN

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice on the ``rejected`` replicas."""
        rows = (
            RejectedPodsRow(entry.workload, kind="", missing=0, why=RejectionMessage("", entry.denial))
            for entry in self.rejected
        )
        return tabulate_fixes([*advise_on_rejections(rows), *list_gap_needs(self.beginning)])

    @property
    def workloads(self) -> list[RequestedPods]:
        """The demands that do not depend on the number of nodes."""
        return [demand for demand in self.demands if not demand.is_per_node]

    @property
    def groups(self) -> dict[tuple[bool, str], list[RequestedPods]]:
        """The demands by ``is_per_node`` and ``selector``, in that order."""
        groups = defaultdict[tuple[bool, str], list[RequestedPods]](list)
        for demand in self.demands:
            groups[demand.is_per_node, demand.selector].append(demand)
        return dict(sorted(groups.items()))

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The table ``demand``, and the tables about nodes and their storage, which are empty."""
        rows = []
        for (is_per_node, selector), demands in self.groups.items():
            for level in DemandLevel:
                pods, requests = sum_demands(demands, level)
                devices = [f"{name}={count}" for name, count in sorted(requests.items()) if is_extended(name)]
                rows.append(
                    RequestedDemandRow(
                        selector=selector,
                        per_node=is_per_node,
                        situation=level.value,
                        pods=pods,
                        cpu_milli=requests["cpu"],
                        memory_bytes=requests["memory"],
                        devices=",".join(devices),
                    )
                )
        empty = (schema.build(()) for schema in NODE_SCHEMAS + STORAGE_SCHEMAS)
        return tables_by_name(DEMAND.build(rows), self.fixes, *empty)


def summarise_demand(case: Case, namespace: str = "", *, ignore_quota: bool = False) -> DemandSummary:
    """Sum the requests of *namespace* in *case*, which has no nodes. Raises ScenarioError for an unknown namespace."""
    resolve_scope(case, namespace)
    placed = place_case(case)
    rejected = []
    for rejection in _find_rejected_replicas(placed.state):
        if is_in_namespace(rejection.workload, namespace) and not (ignore_quota and rejection.denial.exceeded_quota):
            rejected.append(rejection)
    return DemandSummary(
        demands=tuple(demand for demand in list_demands(placed.state) if is_in_namespace(demand.key, namespace)),
        rejected=tuple(rejected),
        beginning=summarise_without_nodes(placed, namespace),
    )


def _find_rejected_replicas(state: ClusterState) -> Iterator[RejectedReplicas]:
    """Scale all workloads to their replicas or maxReplicas, and yield those that admission stops."""
    admitted = Counter(pod_top_owners(state)[state.pod_active].tolist())
    wanted = {}
    for row, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER and owner.kind in SCALABLE_KINDS and not owner.deleted:
            wanted[row] = owner.replicas
    quotas = Admission(state).quotas
    for row, hpa in find_autoscaled_workloads(state):
        if quotas.get(state.owners[row].namespace):  # Nothing else admits today's replicas and rejects further ones.
            wanted[row] = max(hpa.max_replicas, state.owners[row].replicas)
    factory = ReplicaFactory(state.copy())
    # Workloads take turns, so that the first does not use up a shared quota.
    while growing := [row for row in wanted if admitted[row] < wanted[row]]:
        for row in growing:
            try:
                factory.create(row)
            except AdmissionError as error:
                yield RejectedReplicas(state.owners[row].key, admitted[row], wanted.pop(row), error.denial)
            else:
                admitted[row] += 1
