"""Findings about the whole cluster: what is requested, and what room is left, also with one node less."""

from collections.abc import Iterator
from operator import lt
from typing import NamedTuple

import numpy as np

from gxsim.analysis.core.reschedule import losses
from gxsim.analysis.headroom.free_capacity import RoomsAfterLosses, Search, room
from gxsim.analysis.headroom.requested_increment import median_pod
from gxsim.analysis.placement.increments import OnePod
from gxsim.analysis.placement.resource_measures import REQUESTS
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.findings import CLUSTER, WARNING, Finding, Key
from gxsim.kube.state import CPU, MEMORY
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import WITH_REPLICAS
from gxsim.util.units import counted, human_bytes, human_cpu, listed


def crowded_nodes(survival: Table) -> list[str]:
    """The nodes whose loss leaves more pods Pending than before, by the table ``survival``."""
    return [row["node_lost"] for row in survival.rows() if (row["new_pending"] or 0) > (row["old_pending"] or 0)]


def capacity_findings(change: Change, survival: Table) -> Iterator[Finding]:
    """More requests, and more pods that stay Pending after the loss of a node."""
    if change.is_restart:
        return
    more = _more_requested(change)
    old, new = (max(filter(None, survival.columns[f"{side}_pending"]), default=0) for side in ("old", "new"))
    parts = [f"total requests grow: {listed(more)}"] if more else []
    if new > old + max(0, len(change.new.surplus) - len(change.restarted.surplus)):
        parts.append(f"a node failure leaves {counted(new, 'pod')} Pending (was {old})")
    if parts:
        text = "; ".join(parts)
        yield Finding(
            object=CLUSTER,
            rule="capacity",
            severity=WARNING,
            before=str(old),
            after=str(new),
            message=text,
            summary=parts[-1],
            cause=_grown_workload(change) if more and change.has_other_nodes else None,  # else a node would be named
        )


def _grown_workload(change: Change) -> Key | None:
    """The first edited workload whose pods together request more CPU or memory."""

    def requested(side: Side, key: Key) -> np.ndarray:
        return side.state.template_requests[side.state.pod_template[side.pods.get(key, [])]][:, [CPU, MEMORY]].sum(0)

    return next((key for key in change.edits if any(requested(change.new, key) > requested(change.old, key))), None)


def _more_requested(change: Change) -> list[str]:
    totals = [side.requested + _of_waiting(change, side) for side in (change.restarted, change.new)]
    amounts = ((CPU, "CPU", human_cpu), (MEMORY, "memory", human_bytes))
    return [f"+{text(totals[1][i] - totals[0][i])} {name}" for i, name, text in amounts if totals[1][i] > totals[0][i]]


def _of_waiting(change: Change, side: Side) -> np.ndarray | int:
    """(resources,) what the replicas request of the workloads that run no pod on either side."""
    owners = (side.workloads[key] for key in change.waiting if key[0] in WITH_REPLICAS)
    templates = ((owner.replicas, owner.workload.template) for owner in owners)
    return sum(replicas * side.state.requests_of(one, one.requests) for replicas, one in templates)


class Rooms(NamedTuple):
    """How many pods of a *size* fit, now and with one node less, on the *old* side and on the *new* one."""

    size: str
    old: tuple[int, int]
    new: tuple[int, int]

    @property
    def gain(self) -> str:
        """The sentence on more room; empty where there is none, or less of one kind."""
        if self.new == self.old or any(map(lt, self.new, self.old)):
            return ""
        changes = [f"{old} → {new}" for old, new in zip(self.old, self.new, strict=True)]
        return f"Headroom for pods {self.size} grows: {changes[0]} (N-1: {changes[1]})"


def rooms_of(change: Change) -> Rooms | None:
    """The room for pods of the median size before the change; None unless more is requested or nodes change."""
    if change.is_restart:
        return None
    if not (_more_requested(change) or change.has_other_nodes or _pods(change.new) > _pods(change.restarted)):
        return None
    pod = median_pod(change.old.state, change.new.state)
    return Rooms(pod.size, *(_headroom(side, pod) for side in (change.restarted, change.new)))


def _pods(side: Side) -> int:
    return int(side.state.pod_active.sum()) - len(side.surplus)


def headroom_findings(rooms: Rooms) -> Iterator[Finding]:
    """That fewer pods fit."""
    size, old, new = rooms
    if new[0] < old[0] or new[1] < old[1]:
        summary = f"headroom for pods {size}: {old[0]} → {new[0]} (N-1: {old[1]} → {new[1]})"
        yield Finding(
            object=CLUSTER,
            rule="headroom",
            severity=WARNING,
            before=f"{old[0]} (N-1: {old[1]})",
            after=f"{new[0]} (N-1: {new[1]})",
            message=summary,
            summary=summary,
        )


def _headroom(side: Side, pod: OnePod) -> tuple[int, int]:
    """How many of *pod* fit now, and after the worst loss of one node."""
    state, search = side.state, Search(profile=side.placed.framework.profile)
    now, rooms = room(state, pod, REQUESTS, search).fits, RoomsAfterLosses(state, pod, [REQUESTS], search)
    after = (rooms.after(side.lose(lost))[0].fits for lost in losses(state, 1))
    return now, min(now, min(after, default=0))
