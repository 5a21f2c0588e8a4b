"""Results of a scheduling attempt: the chosen node, the rejection of each node, scores and preemption."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.status import UNRESOLVABLE, UNSCHEDULABLE, FilterVerdict, Rejection
from gxsim.kube.state import PENDING
from gxsim.model.k8s.fit_error import Constraint, FitError, NodeCounts, count_violations


@dataclass(frozen=True)
class Diagnosis:
    """The first rejection of each node.

    ``codes`` has shape (nodes,). It is 0 where the pod fits, -1 for a deleted node, and otherwise a 1-based index into
    the tuple of rejections. ``pod`` is a PreFilter rejection, which applies to all nodes. ``verdicts`` holds the
    results of all filters, including those after a node's first rejection.
    """

    codes: NDArray[np.int64]
    rejections: tuple[Rejection, ...]
    pod: Rejection | None = None
    verdicts: tuple[FilterVerdict, ...] = ()

    @property
    def node_count(self) -> int:
        return int(np.count_nonzero(self.codes >= 0))

    @cached_property
    def plugins(self) -> frozenset[str]:
        """The names of the plugins that rejected the pod. Their ``retry_on`` hints decide when it is retried."""
        if self.pod is not None:
            return frozenset({self.pod.plugin})
        plugins = {self.rejections[index].plugin for index in np.flatnonzero(np.bincount(self.codes + 1)[2:]).tolist()}
        # NodeAffinity prunes nodes by name without naming itself.
        return frozenset(plugin or "NodeAffinity" for plugin in plugins)

    def resolvable(self) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes on which preempting pods could help."""
        if self.pod is not None:
            return np.zeros(len(self.codes), bool)
        helps = np.array([False, *(r.code == UNSCHEDULABLE for r in self.rejections), False])
        return helps[self.codes]

    def rejection_for(self, node: int) -> Rejection | None:
        """Return the rejection of *node*, or None if the pod fits there."""
        if self.pod is not None:
            return self.pod
        code = int(self.codes[node])
        return self.rejections[code - 1] if code > 0 else None

    def with_rejections(self, rejected: Mapping[int, Rejection]) -> Diagnosis:
        """Return a copy of the diagnosis with the additional rejections in *rejected*, keyed by node row."""
        codes, rejections = self.codes.copy(), list(self.rejections)
        for node, rejection in rejected.items():
            rejections.append(rejection)
            codes[node] = len(rejections)
        return replace(self, codes=codes, rejections=tuple(rejections))

    @cached_property
    def blocking(self) -> Diagnosis:
        """The diagnosis in which a full node instead reports any rule that would reject the pod even with capacity.

        A request that exceeds the node's allocatable resources is reported as well.
        """
        codes, rejections = self.codes.copy(), list(self.rejections)
        is_full = np.array([False, *(rejection.is_capacity_shortage for rejection in rejections), False])[codes]
        for verdict in self.verdicts if np.count_nonzero(is_full) else ():
            for number, rule in enumerate(verdict.rejections, 1):
                if rule.is_capacity_shortage:
                    continue
                is_hidden = is_full & (verdict.codes == number)
                if not np.count_nonzero(is_hidden):
                    continue
                is_full &= ~is_hidden
                for code in sorted(set(codes[is_hidden].tolist())):
                    shortage = rejections[code - 1]
                    oversized = shortage.violations if shortage.code == UNRESOLVABLE else ()
                    rejections.append(rule._replace(violations=rule.violations + oversized))
                    codes[is_hidden & (codes == code)] = len(rejections)
        return Diagnosis(codes, tuple(rejections), self.pod)

    @cached_property
    def fit_error(self) -> FitError:
        """The FitError, with the number of nodes that each violation rules out."""
        if self.pod is not None:
            violation = self.pod.violations[0]
            return FitError(self.node_count, blocking=((violation, self.node_count),), pod_violation=violation)
        reported = self._count_violations()
        if len(self.blocking.rejections) == len(self.rejections):
            return FitError(self.node_count, reported, blocking=reported)
        blocking = self.blocking._count_violations()
        reported_counts = dict(reported)
        hidden = tuple((violation, count) for violation, count in blocking if count > reported_counts.get(violation, 0))
        return FitError(self.node_count, reported, hidden, blocking)

    def fit_error_after(self, preemption_message: str) -> FitError:
        """Return the FitError with the result of preemption. It is shared by the pods that share this diagnosis."""
        if preemption_message not in self._fit_errors:
            self._fit_errors[preemption_message] = replace(self.fit_error, preemption_message=preemption_message)
        return self._fit_errors[preemption_message]

    @cached_property
    def _fit_errors(self) -> dict[str, FitError]:
        return {}

    def _count_violations(self) -> NodeCounts:
        counts = np.bincount(self.codes + 1, minlength=len(self.rejections) + 2)[2:].tolist()
        return count_violations(zip((rejection.violations for rejection in self.rejections), counts, strict=True))


class PreemptionCandidate(Struct, frozen=True):
    """A node on which preemption would make the pod fit, with its victims, most important first."""

    node: int
    victims: tuple[int, ...]
    violations: int  # Number of victims whose PDB would be violated.


class VictimsByNode(Struct, frozen=True):
    """The candidates of one preemption. The victims on ``nodes[i]`` are ``pods[bounds[i]:bounds[i + 1]]``."""

    nodes: NDArray[np.int32]
    pods: NDArray[np.intp]
    bounds: NDArray[np.intp]
    violations: NDArray[np.int64]

    def candidate(self, position: int) -> PreemptionCandidate:
        """Return the candidate for the node at *position*."""
        victims = self.pods[self.bounds[position] : self.bounds[position + 1]]
        return PreemptionCandidate(self.nodes.item(position), tuple(victims.tolist()), self.violations.item(position))


@dataclass(frozen=True, slots=True)
class Nomination:
    """The result of preemption: the nominated node and the victims to preempt. ``tied`` nodes are equally good.

    If preemption does not help, ``node`` is PENDING and ``message`` says why. Any earlier nomination is then cleared
    unless ``keeps_earlier`` is set.
    """

    node: int
    victims: tuple[int, ...] = ()
    by_node: VictimsByNode | None = field(default=None, compare=False, repr=False)
    tied: tuple[int, ...] = ()
    message: str = ""
    keeps_earlier: bool = False

    @property
    def candidates(self) -> tuple[PreemptionCandidate, ...]:
        """Every node on which preemption would make the pod fit."""
        return tuple(map(self.by_node.candidate, range(len(self.by_node.nodes)))) if self.by_node else ()


@dataclass(slots=True)
class Decision:
    """The outcome of one scheduling attempt. ``node`` is PENDING if no node is feasible.

    ``diagnosis`` and ``nomination`` are set only in that case. ``gated`` means that scheduling gates prevented the
    attempt.
    """

    pod: int
    node: int
    node_names: Sequence[str] = field(repr=False)
    diagnosis: Diagnosis | None = None
    nomination: Nomination | None = None
    gated: bool = False

    @property
    def scheduled(self) -> bool:
        return self.node != PENDING

    @property
    def plugins(self) -> frozenset[str]:
        """The names of the plugins that rejected the pod, empty if it was scheduled."""
        return self.diagnosis.plugins if self.diagnosis is not None else frozenset()

    @property
    def blockers(self) -> Mapping[str, Rejection]:
        """The rejection that really blocks the pod on each node, by node name. See ``Diagnosis.blocking``."""
        if self.diagnosis is None:
            return {}
        blocking = self.diagnosis.blocking
        codes = zip(self.node_names, blocking.codes.tolist(), strict=False)
        if blocking.pod is not None:
            return {name: blocking.pod for name, code in codes if code >= 0}
        return {name: blocking.rejections[code - 1] for name, code in codes if code > 0}

    @property
    def fit_error(self) -> FitError | None:
        """The reason why no node fits, or None if the pod was scheduled."""
        if self.diagnosis is None:
            return None
        return self.diagnosis.fit_error_after(self.nomination.message if self.nomination else "")

    def message(self) -> str:
        """Return kube-scheduler's message, which is empty when the pod was scheduled."""
        return error.message if (error := self.fit_error) else ""


class SchedulingExplanation(Struct, frozen=True):
    """A scheduling attempt in full detail: each node's first rejection, and the scores of the feasible nodes.

    ``scores`` maps each plugin that scored the pod to its weighted scores, with shape (nodes,). ``total`` is their sum,
    or -1 where the pod does not fit. ``best`` lists the nodes with the highest total in name order.
    """

    pod: int
    diagnosis: Diagnosis
    feasible: NDArray[np.bool_]
    scores: Mapping[str, NDArray[np.int64]]
    total: NDArray[np.int64]
    best: tuple[int, ...]


NOT_HELPFUL = Rejection.of("DefaultPreemption", UNRESOLVABLE, Constraint.PREEMPTION_NOT_HELPFUL)
NO_VICTIMS = Rejection.of("DefaultPreemption", UNRESOLVABLE, Constraint.NO_PREEMPTION_VICTIMS)
