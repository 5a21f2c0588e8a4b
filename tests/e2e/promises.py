"""Compare what an answer of ``size`` or ``headroom``, or a fix, promises with what happened after following it.

Unlike a Prediction, a Promise says nothing about the objects that it does not name.
"""

from collections import Counter
from dataclasses import dataclass, field
from enum import StrEnum

from tests.e2e.scoring import Outcome


class Breach(StrEnum):
    PENDING = "pods stay Pending"  # although all were to fit
    OUTAGE = "goes down despite the fix"
    NO_RECOVERY = "stays down despite the fix"
    FIX_STALLS = "the fix does not roll out"  # it left pods Pending before the action
    TOO_HIGH = "headroom too high"  # the counted replicas left a pod Pending or preempted one
    TOO_LOW = "headroom too low"  # one more replica did neither
    NO_ANSWER = "no answer"  # gxsim failed, or kubectl rejected its patch


@dataclass(frozen=True, kw_only=True)
class Promise:
    """What an answer tells the user to do, and what it promises in return. Objects are named ``namespace/name``."""

    new_nodes: list[str] = field(default_factory=list)  # for each, the name of the node that it copies
    patches: list[str] = field(default_factory=list)  # the names of the files
    more_replicas: int | None = None  # exactly so many fit without preemption
    all_pods_fit: bool = False  # except those with a local volume on a failed node, and those of ``may_be_pending``
    may_be_pending: list[str] = field(default_factory=list)  # the workloads that a warning names
    stay_up: list[str] = field(default_factory=list)  # Services
    recover: list[str] = field(default_factory=list)  # Services that may go down, but not stay down
    failure: str = ""

    @property
    def is_testable(self):
        return self.all_pods_fit or self.more_replicas is not None or bool(self.stay_up or self.recover)


@dataclass(frozen=True, kw_only=True)
class Observation:
    """What really happened after following a Promise. Pods are counted by workload."""

    outcome: Outcome | None = None  # of the action; None if kubectl rejected a patch
    rejection: str = ""
    pending_before: dict[str, int] = field(default_factory=dict)  # after the fix, and before the action
    pinned: dict[str, int] = field(default_factory=dict)  # Pending pods with a local volume on the failed node
    one_more: Outcome | None = None  # of the replica after ``more_replicas``

    @classmethod
    def from_dict(cls, record):
        outcomes = {name: Outcome(**record[name]) for name in ("outcome", "one_more") if record[name]}
        return cls(**record | outcomes)


def find_broken_promises(promise, observation):
    """Return each disagreement as (Breach, name of the object). *observation* is None if nothing was promised."""
    if promise.failure:
        return [(Breach.NO_ANSWER, promise.failure)]
    if observation is None:
        return []
    if observation.rejection:
        return [(Breach.NO_ANSWER, observation.rejection)]
    outcome = observation.outcome
    breaches = [(Breach.FIX_STALLS, workload) for workload in observation.pending_before]
    for service in (*promise.stay_up, *promise.recover):
        if service in outcome.still_down:
            breaches.append((Breach.NO_RECOVERY, service))
        elif service in promise.stay_up and service in outcome.downtime_s:
            breaches.append((Breach.OUTAGE, service))
    if promise.all_pods_fit:
        unplaced = _list_unplaced(observation)
        breaches += [(Breach.PENDING, workload) for workload in unplaced if workload not in promise.may_be_pending]
    if promise.more_replicas is not None:
        if not _has_fitted(outcome):
            breaches.append((Breach.TOO_HIGH, f"{promise.more_replicas} more"))
        elif _has_fitted(observation.one_more):
            breaches.append((Breach.TOO_LOW, f"{promise.more_replicas} more"))
    return breaches


def list_warned(promise, observation):
    """Return the workloads whose Pending pods would break *promise*, had it not warned of them."""
    if observation is None or observation.outcome is None:
        return []
    return [workload for workload in _list_unplaced(observation) if workload in promise.may_be_pending]


def summarise_promises(results, unscored=0):
    """Return the lines of the summary for *results*, a list of (Promise, Observation).

    *unscored* seeds have no valid trial. They count in the total, and not as kept. An answer that promises nothing
    counts in neither.
    """
    tested = [(promise, observation) for promise, observation in results if promise.is_testable or promise.failure]
    breaches = [find_broken_promises(*result) for result in tested]
    counts = Counter(breach for trial in breaches for breach, _ in trial)
    warned = [bool(list_warned(*result)) for result, trial in zip(tested, breaches, strict=True) if not trial]
    return [
        f"Promises kept: {sum(not trial for trial in breaches)} of {len(tested) + unscored} trials",
        f"Of those, with Pending pods that a warning named: {sum(warned)}",
        f"Answers with nothing to test: {len(results) - len(tested)}",
        *(f"Errors, {breach}: {counts[breach]}" for breach in Breach),
    ]


def _list_unplaced(observation):
    return sorted(Counter(observation.outcome.pending) - Counter(observation.pinned))


def _has_fitted(scale_up):
    """Return True if the Outcome *scale_up* has placed all new pods. Only preemption deletes a pod meanwhile."""
    return not scale_up.pending and not scale_up.deleted
