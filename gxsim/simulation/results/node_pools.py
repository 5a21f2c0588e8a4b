"""The tables ``new_nodes`` and ``pool_refusals``: what node pools added, and why they left pods Pending."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated

from gxsim.kube.state import NO_OWNER, ClusterState, pod_workload_key
from gxsim.kube.state.node_pools import NO_NODE, PoolActivity
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import checked_price, monthly_cost
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.node_pool import PoolRefusal, RefusalCause, is_spot
from gxsim.simulation.reasons import Reason
from gxsim.simulation.reasons.pools import RELEVANCE, refusal_reason

GIVEN_BY = tuple(f"gxsim {command}" for command in ("run", "lose", "drain", "whatif", "diff", "explain"))


class NewNodeRow(Row, frozen=True):
    """Nodes that node pools add. Only for clusters with node pools."""

    node: Annotated[str, "Name that gxsim gives the node", "Node"]
    pool: Annotated[str, "Its pool, as the tables on capacity name it", "Pool"]
    instance_type: Annotated[str, "Its instance type; empty: unknown", "Type"]
    zone: Annotated[str, "Its zone", "Zone"]
    spot: Annotated[bool, "Whether it is a Spot instance"]
    pods: Annotated[int, "Pending pods for which it is launched", "For pods"]
    replaces: Annotated[str, "The failed node that it replaces, if any", "Replaces"]
    requested_s: Annotated[float, "When it is requested"]
    wait_s: Annotated[float, "Time from the request until it takes pods", "Ready after"]
    cost_per_month: Annotated[float | None, "Its on-demand price; Spot is cheaper. Empty: unknown", "Cost/month"]
    currency: Annotated[str, "Currency of the cost"]
    group: Annotated[str, "The node group or NodePool that launches it; a pool may have one in each zone"]


NEW_NODES = TableSchema.of(NewNodeRow, "new_nodes", given_by=GIVEN_BY)


class PoolRefusalRow(Row, frozen=True):
    """Why each node pool adds no node for Pending pods, the most relevant pool first. Only for clusters with node
    pools.
    """

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    pods: Annotated[int, "Its pods that get no new node", "Pods"]
    pool: Annotated[str, "Name of the pool", "Pool"]
    cause: Annotated[str, f"One of {', '.join(RefusalCause)}"]
    is_unknown: Annotated[bool, "Whether the pool may add a node after all, because the input is incomplete"]
    why: Annotated[Reason, "The cause in words", "Why"]


POOL_REFUSALS = TableSchema.of(PoolRefusalRow, "pool_refusals", given_by=GIVEN_BY)
type PoolTables = tuple[Table[NewNodeRow], Table[PoolRefusalRow]] | tuple[()]


def pool_tables(state: ClusterState) -> PoolTables:
    """Build both tables from the final *state* of a run. A cluster without node pools has neither."""
    if not state.cluster.node_pools:
        return ()
    return NEW_NODES.build(new_node_rows(state)), refusal_table(state, recorded_refusals(state))


def new_node_rows(state: ClusterState) -> Iterator[NewNodeRow]:
    """Yield a row for each node that has joined *state* or is starting."""
    activity = state.records.read(PoolActivity)
    if not (launches := (*activity.joined, *activity.starting)):
        return
    nodes = [*state.nodes, *(launch.node for launch in activity.starting)]
    pools = dict(zip((node.name for node in nodes), name_pools(nodes, state.cluster), strict=True))
    for launch in launches:
        price = checked_price(launch.node)
        cost = monthly_cost([price])
        yield NewNodeRow(
            node=launch.node.name,
            pool=pools[launch.node.name],
            instance_type=machine_type_of(launch.node.labels),
            zone=launch.offering.zone,
            spot=is_spot(launch.node),
            pods=len(launch.pods),
            replaces="" if launch.replaces == NO_NODE else state.nodes[launch.replaces].name,
            requested_s=launch.requested_s,
            wait_s=launch.ready_s - launch.requested_s,
            cost_per_month=None if cost is None else round(cost, 2),
            currency=price.currency if price else "",
            group=launch.pool,
        )


def recorded_refusals(state: ClusterState) -> Mapping[int, Sequence[PoolRefusal]]:
    """Return the last refusals of each pod row that got no new node in the run, even if it found another one later."""
    pools = state.cluster.node_pools
    if any(pool.autoscaler for pool in pools):
        return state.records.read(PoolActivity).refusals
    owners = ((pod, state.pod_owner[pod]) for pod in state.pending_pods())
    pods = [pod for pod, owner in owners if owner == NO_OWNER or state.owners[owner].kind != "DaemonSet"]
    return dict.fromkeys(pods, tuple(PoolRefusal(pool.name, RefusalCause.FIXED_SIZE) for pool in pools))


def final_refusal_table(state: ClusterState) -> Table[PoolRefusalRow]:
    """Tabulate the refusals of the pods that are Pending in the final *state* of a run."""
    refusals = recorded_refusals(state)
    return refusal_table(state, {pod: refusals[pod] for pod in state.pending_pods() if pod in refusals})


def refusal_table(state: ClusterState, refusals: Mapping[int, Sequence[PoolRefusal]]) -> Table[PoolRefusalRow]:
    """Tabulate the *refusals* of pod rows by workload and pool."""
    counts = Counter((pod_workload_key(state, pod), refusal) for pod in refusals for refusal in refusals[pod])
    return POOL_REFUSALS.build(
        PoolRefusalRow(
            workload=workload,
            pods=counts[workload, refusal],
            pool=refusal.pool,
            cause=refusal.cause.value,
            is_unknown=refusal.cause.is_unknown,
            why=refusal_reason(refusal),
        )
        for workload, refusal in sorted(counts, key=lambda key: (key[0], RELEVANCE[key[1].cause], key[1].pool))
    )


def uncertain_workloads(refusals: Table[PoolRefusalRow] | None) -> frozenset[str]:
    """Return the workloads in the table *refusals* whose Pending pods may get a new node after all."""
    return frozenset(row.workload for row in (refusals.records() if refusals else ()) if row.is_unknown)
