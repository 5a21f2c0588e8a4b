"""Pods that a loss takes and that nothing brings back, whether or not their Service keeps an endpoint."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from functools import cached_property
from typing import Any

from gxsim.analysis.connectivity.one_connection import Written
from gxsim.analysis.outage.loss import RECOVERY_S, PlayedLoss
from gxsim.analysis.placement.admission_denials import denied_field, lasting_denial, refusal_with_place
from gxsim.analysis.placement.replacement_fit import KUBELET
from gxsim.analysis.placement.restart_tables import why_stopped
from gxsim.analysis.placement.restarts import ADMISSION, SCHEDULER, VOLUME, Obstacle
from gxsim.analysis.placement.unschedulable import why_no_node_fits
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.state import NO_OWNER, workload_of
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.denial import QUOTA_EXCEEDED, WEBHOOK
from gxsim.model.k8s.names import is_in_namespace, split_key
from gxsim.simulation.dependencies.graph import group_vertex
from gxsim.simulation.dependencies.outages import judged_groups
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.causes import ADMISSION_CAUSES
from gxsim.simulation.results.pod_reasons import owner_blocker

MISSING_PODS = TableSchema(
    "missing_pods",
    "Pods that are not replaced, excluding those that only wait for their node to be repaired",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("kind", str, "Kind of the workload"),
        Column("pods", int, "Number of pods missing for this reason"),
        Column("for_good", bool, "Whether they stay missing even after repair"),
        Column("cause", str, "Category of the cause, as in the table unrecovered"),
        Column("why", str, "Explanation, with field, file and line if admission rejects the pods"),
        Column("leaves", str, "State of their consensus group, if it has no member to spare"),
        Column("is_outage", bool, "Whether this is why the Service or workload is down at the end"),
    ),
    given_by=("gxsim lose",),
)
LASTING = (
    Cause.ADMISSION,
    Cause.QUOTA,
    Cause.BARE_POD,
    Cause.DATA_LOST,
    Cause.GATED,
    Cause.CONFIGURATION,
)  # no repair of the loss ends them
WITHOUT_PLACE = (
    Cause.UNSCHEDULABLE,
    Cause.MISSING_PVC,
    Cause.IMAGE_NEVER_PULLED,
    Cause.LOCAL_IMAGE,
)  # the same once it is repaired
OF_STAGES = {
    ADMISSION: Cause.ADMISSION,
    SCHEDULER: Cause.UNSCHEDULABLE,
    VOLUME: Cause.VOLUME,
    KUBELET: Cause.CONFIGURATION,
}


def missing_pods(loss: PlayedLoss, down: Collection[str]) -> Table:
    """One row per workload and reason; *down* are the workloads whose Service, or which, end with nothing ready."""
    return MISSING_PODS.table(_Missing(loss).rows(down))


class _Missing:
    def __init__(self, loss: PlayedLoss):
        self.loss, self.state = loss, loss.state
        owners = enumerate(self.state.owners)
        self.owners = {(one.kind, one.key): row for row, one in owners if one.parent == NO_OWNER}

    def rows(self, down: Collection[str]) -> Iterator[dict[str, Any]]:
        """Those that stay away for good first."""
        loss, is_over = self.loss, self.loss.duration_s is not None
        hidden = {workload_of(self.state, pod) for pod in loss.hidden.nonzero()[0].tolist()}
        places, alike = loss.unrecovered_after(RECOVERY_S), dict[tuple[str, str, str], dict[str, Any]]()
        for place in places:
            name, pods = place["workload"], place["pods"] - place["never_up"]
            if (
                not pods
                or place["since_s"] < loss.lost_s
                or name in hidden
                or not is_in_namespace(name, loss.namespace)
            ):
                continue
            reason, obstacle = self._replacement_blocker(place), self._obstacle(place)
            cause, denial = (reason.cause, reason.denial) if reason else (place["cause"], None)
            if obstacle and not denial:
                cause = OF_STAGES[obstacle.stage]
            if is_over or obstacle or cause in (*LASTING, *ADMISSION_CAUSES, *WITHOUT_PLACE):
                key = name, place["kind"], cause
                if key not in alike:
                    alike[key] = {
                        "workload": name,
                        "kind": place["kind"],
                        "pods": 0,
                        "for_good": bool(obstacle) or cause in LASTING or (is_over and cause in WITHOUT_PLACE),
                        "cause": cause,
                        "why": why_stopped(self._written, obstacle) if obstacle else self._why(place, reason),
                        "leaves": self._quorums.get(name, ""),
                        "is_outage": name in down and (cause == place["cause"] or not (denial or obstacle)),
                    }
                alike[key]["pods"] += pods
        more = _counts(places) - _counts(loss.unrecovered_anyway) if alike else {}
        rows = (row for row in alike.values() if row["workload"] in more)
        return iter(sorted(rows, key=lambda row: (not row["for_good"], not row["leaves"], row["workload"])))

    def _obstacle(self, place: Mapping[str, Any]) -> Obstacle | None:
        """What stopped the successor before the loss, too; None also while the lost pod is not deleted."""
        workload, pod = place["workload"], self._pods.get((place["workload"], place["pod"]))
        if pod is not None and pod < len(self.loss.start.state.pod_names) and not self.state.pod_terminating[pod]:
            return None
        own = self._obstacles.get(workload, {})
        is_named = place["kind"] == "StatefulSet" and pod is not None
        return own.get(place["pod"]) if is_named else next(iter(own.values()), None)

    @cached_property
    def _obstacles(self) -> dict[str, dict[str, Obstacle]]:
        """By workload and pod; whether a webhook answers, and what several lost pods free of a quota, the run shows."""
        state, obstacles = self.loss.start.state, defaultdict[str, dict[str, Obstacle]](dict)
        for pod, obstacle in self.loss.restarts.obstacles.items():
            if obstacle.stops and not (obstacle.denial and obstacle.denial.rule in (WEBHOOK, QUOTA_EXCEEDED)):
                obstacles[workload_of(state, pod)][state.pod_names[pod]] = obstacle
        return obstacles

    def _replacement_blocker(self, place: Mapping[str, Any]) -> Reason | None:
        """Of a pod that waits for its node to confirm its end: what keeps its successor away after that."""
        owner = self.owners.get((place["kind"], place["workload"]), NO_OWNER)
        if place["cause"] in ADMISSION_CAUSES and owner != NO_OWNER and (refused := self.loss.causes.refused(owner)):
            return refused
        pod = self._pods.get((place["workload"], place["pod"]))
        if pod is not None and self.state.pod_terminating[pod]:
            if owner == NO_OWNER and (bare := owner_blocker(self.state, pod)):
                return bare
            maker = int(self.state.pod_owner[pod])
            if maker != NO_OWNER and (denial := lasting_denial(self.state, self._admission, maker)):
                return Reason(ReasonCode.REJECTED_BY_ADMISSION, details={"message": str(denial), "denial": denial})
        return None

    def _why(self, place: Mapping[str, Any], reason: Reason | None) -> Reason | str:
        if reason and reason.denial:
            namespace, name = split_key(place["workload"])
            field = denied_field(self.state.cluster, reason.denial, (place["kind"], namespace, name))
            return refusal_with_place(self._written, reason.denial, field)
        pod = self._pods.get((place["workload"], place["pod"]))
        if place["cause"] == Cause.UNSCHEDULABLE and pod is not None:
            lost = [self.state.nodes[node].name for node in self.loss.nodes if self.loss.duration_s is None]
            return why_no_node_fits(self.state, self.loss.start.case.profile, pod, lost)
        return reason or place["why"]

    @cached_property
    def _admission(self) -> Admission:
        return Admission(self.state)

    @cached_property
    def _written(self) -> Written:
        return Written(self.loss.start.case)

    @cached_property
    def _pods(self) -> dict[tuple[str, str], int]:
        """Rows of the pods that exist at the end, by workload and name."""
        pods = self.state.pod_exists.nonzero()[0].tolist()
        return {(workload_of(self.state, pod), self.state.pod_names[pod]): pod for pod in pods}

    @cached_property
    def _quorums(self) -> dict[str, str]:
        """What is left at the end of each consensus group without a member to spare, by the workloads of these."""
        health, left = self.loss.health, dict[str, str]()
        for name, votes in judged_groups(health):
            if (up := int(votes.up[-1])) <= votes.needed and up < votes.members:
                what = "has no member to spare" if up == votes.needed else "has lost quorum"
                workloads = (workload_of(self.state, pod) for pod in health.own.pods(group_vertex(name)))
                left |= dict.fromkeys(workloads, f"{name} {what} ({up} of {votes.members} voters left)")
        return left


def _counts(places: Collection[Mapping[str, Any]]) -> Counter[str]:
    counts = Counter[str]()
    for place in places:
        counts[place["workload"]] += place["pods"]
    return counts
