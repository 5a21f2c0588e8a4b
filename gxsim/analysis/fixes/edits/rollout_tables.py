"""The tables of what happens while a change is rolled out."""

from typing import Annotated

from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.model.base.object_ref import KindAndName
from gxsim.model.base.table import Joined, Row, TableSchema
from gxsim.simulation.reasons import Reason

GIVEN_BY = ("gxsim diff", "gxsim whatif")


class RefusedUpdateRow(Row, frozen=True):
    """Changes and new objects that the API server rejects."""

    object: Annotated[str, "Kind, namespace and name", "Object"]
    why: Annotated[Reason | str, "Message of the API server", "Why"]
    exists: Annotated[bool, "Whether the object exists and stays unchanged"]


REFUSED_UPDATES = TableSchema.of(RefusedUpdateRow, "refused_updates", given_by=GIVEN_BY)


class UnreadyRolloutRow(Row, frozen=True):
    """Workloads with pods that do not become Ready after the change."""

    workload: Annotated[KindAndName, "Kind, namespace and name", "Workload"]
    stuck: Annotated[bool, "Whether the rollout is stuck, so old pods keep running"]
    unready: Annotated[int, "Pods that are not ready in the end", "Not ready"]
    why: Annotated[Reason | str, "Why they are Pending, rejected or failing", "Why"]


UNREADY_ROLLOUTS = TableSchema.of(UnreadyRolloutRow, "unready_rollouts", given_by=GIVEN_BY)


class StillWaitingRow(Row, frozen=True):
    """Workloads with pods that are Pending or rejected both before and after the change."""

    workload: Annotated[KindAndName, "Kind, namespace and name", "Workload"]
    pods: Annotated[int, "Number of such pods", "Pods"]
    why: Annotated[Reason | str, "Why they are Pending or rejected", "Why"]


STILL_WAITING = TableSchema.of(StillWaitingRow, "still_waiting", given_by=GIVEN_BY)


class HeldRolloutRow(Row, frozen=True):
    """Workloads whose pods keep the old template, so that the new one is not tried for them."""

    workload: Annotated[KindAndName, "Kind, namespace and name", "Workload"]
    why: Annotated[str, "What holds the rollout back", "Why"]


HELD_ROLLOUTS = TableSchema.of(HeldRolloutRow, "held_rollouts", given_by=GIVEN_BY)


class PreemptedRow(Row, frozen=True):
    """Pods that are preempted by new pods of higher priority."""

    workload: Annotated[KindAndName, "Kind, namespace and name of the workload, or of a pod without one", "Workload"]
    pods: Annotated[int, "Number of such pods", "Pods"]


PREEMPTED = TableSchema.of(PreemptedRow, "preempted", given_by=GIVEN_BY)


class InterruptedServiceRow(Row, frozen=True):
    """Services that are down during or after the change: they have no ready endpoint, or a dependency is down.
    Others may go down, because they may call one that is down, or have pods that do not listen yet.
    """

    service: Annotated[str, "Namespace and name of the Service", "Service"]
    none_s: Annotated[float | None, "Downtime; inf: permanent; empty: until a later change", "Downtime"]
    for_good: Annotated[bool, "Whether the outage is permanent"]
    effect: Annotated[str, "down or at_risk"]
    risk: Annotated[str, "possible_dependency, or no_readiness_probe with an assumed none_s; empty if it is down"]


INTERRUPTED = TableSchema.of(InterruptedServiceRow, "interrupted_services", given_by=GIVEN_BY)


class DrainObstacleRow(Row, frozen=True):
    """Blockers and side effects of draining the removed nodes."""

    node: Annotated[str, "Name of the node", "Node"]
    pod: Annotated[str, "Namespace and name of the pod; empty: no pod is the cause", "Pod"]
    why: Annotated[Reason | str, "What becomes of it", "Why"]
    blocks: Annotated[bool, "Whether it blocks the drain"]
    cause: Annotated[str, "The cause in a word or two, as in the table obstacles of gxsim drain"]
    remedy: Annotated[Proposal | str, "How to fix it; empty if the cause does not determine that"]


DRAIN_OBSTACLES = TableSchema.of(DrainObstacleRow, "drain_obstacles", given_by=GIVEN_BY)


class DrainGapRow(Row, frozen=True):
    """Services that are down temporarily while removed nodes are drained."""

    service: Annotated[str, "Namespace and name of the Service", "Service"]
    none_s: Annotated[float | None, "Time without a ready endpoint", "Downtime"]


DRAIN_GAPS = TableSchema.of(DrainGapRow, "drain_gaps", given_by=GIVEN_BY)


class DriftedNodeRow(Row, frozen=True):
    """Nodes that no longer match their NodePool, and their replacement by Karpenter. Only for clusters with node
    pools.
    """

    node: Annotated[str, "Name of the node", "Node"]
    pool: Annotated[str, "Its NodePool", "Pool"]
    fields: Annotated[str, "The fields of the NodePool that it no longer matches", "Changed"]
    pods: Annotated[int, "Its pods, without DaemonSet and static pods", "Pods"]
    replaced: Annotated[bool | None, "Whether Karpenter drains and deletes it; empty: unknown"]
    ends_s: Annotated[float | None, "Time from the change until it is deleted; empty: it stays"]
    causes: Annotated[str, "Why it stays, as in the table scale_down"]
    why: Annotated[str, "The causes in words"]
    workloads: Annotated[Joined, "The workloads whose pods keep it"]
    loses: Annotated[str, "Local data and work that are lost with it"] = ""


DRIFTED_NODES = TableSchema.of(DriftedNodeRow, "drifted_nodes", given_by=GIVEN_BY)
