"""Compare a prediction with what really happened.

A trial is right if it has none of the errors below. An answer that names several possible outcomes covers each of
them, so such answers are counted too. Downtime is reported, but does not decide whether a trial is right.
"""

import statistics
from collections import Counter
from dataclasses import dataclass, field, replace
from enum import StrEnum


class Error(StrEnum):
    MISSED_OUTAGE = "real outage called safe"  # a Service went down that was neither called down nor at risk
    FALSE_ALARM = "false alarm"  # a Service was called down, and stayed up
    RECOVERY = "wrong recovery"  # a Service stayed down although it was to recover, or the reverse
    PENDING = "wrong Pending pods"  # a workload ended with a number of Pending pods that was not predicted
    REPLICAS = "wrong replicas"  # an HPA ended at a replica count that was not predicted
    DRAIN = "wrong end of drain"  # the drain finished although it was to be blocked, or the reverse
    NO_ANSWER = "no answer"  # gxsim failed


@dataclass(frozen=True, kw_only=True)
class Outcome:
    """What really happened. Keys are ``namespace/name``. ``drain_finishes`` is None unless a node was drained.

    ``replicas`` holds the final count of each workload whose HPA has changed it. ``deleted`` counts the pods that ran
    before the action and were evicted, preempted or replaced.
    """

    downtime_s: dict[str, float]
    still_down: list[str]
    pending: dict[str, int]
    drain_finishes: bool | None = None
    replicas: dict[str, int] = field(default_factory=dict)
    deleted: dict[str, int] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class Prediction:
    """gxsim's default answer. A missing key means that the object is unaffected.

    Each list holds the outcomes that the answer calls possible, starting with that of the run that it describes.
    """

    goes_down: dict[str, list[bool]] = field(default_factory=dict)
    stays_down: dict[str, list[bool]] = field(default_factory=dict)
    pending: dict[str, list[int]] = field(default_factory=dict)
    drain_finishes: list[bool] = field(default_factory=list)
    downtime_s: dict[str, float] = field(default_factory=dict)  # of the Services that recover
    replicas: dict[str, int] = field(default_factory=dict)
    failure: str = ""

    @property
    def services_at_risk(self):
        return sorted(service for service, outcomes in self.goes_down.items() if len(outcomes) > 1)

    @property
    def is_definite(self):
        """Whether the answer names exactly one outcome."""
        choices = (*self.goes_down.values(), *self.stays_down.values(), *self.pending.values(), self.drain_finishes)
        return all(len(outcomes) <= 1 for outcomes in choices)

    def without_alternatives(self):
        """Return the Prediction of only the run that the answer describes."""
        narrowed = {
            name: {key: outcomes[:1] for key, outcomes in getattr(self, name).items()}
            for name in ("goes_down", "stays_down", "pending")
        }
        return replace(self, drain_finishes=self.drain_finishes[:1], **narrowed)


NO_EFFECT = Prediction(drain_finishes=[True])


def find_errors(prediction, outcome):
    """Return each disagreement as (Error, name of the object)."""
    if prediction.failure:
        return [(Error.NO_ANSWER, prediction.failure)]
    errors = []
    for service in sorted({*prediction.goes_down, *outcome.downtime_s}):
        went_down = service in outcome.downtime_s
        if went_down not in prediction.goes_down.get(service, [False]):
            errors.append((Error.MISSED_OUTAGE if went_down else Error.FALSE_ALARM, service))
        elif went_down and (service in outcome.still_down) not in prediction.stays_down.get(service, [False]):
            errors.append((Error.RECOVERY, service))
    for workload in sorted({*prediction.pending, *outcome.pending}):
        if outcome.pending.get(workload, 0) not in prediction.pending.get(workload, [0]):
            errors.append((Error.PENDING, workload))
    for workload in sorted({*prediction.replicas, *outcome.replicas}):
        if prediction.replicas.get(workload) != outcome.replicas.get(workload):
            errors.append((Error.REPLICAS, workload))
    if outcome.drain_finishes is not None and outcome.drain_finishes not in prediction.drain_finishes:
        errors.append((Error.DRAIN, "drain"))
    return errors


def summarise(results, unscored=0):
    """Return the lines of the summary for *results*, a list of (Prediction, Outcome).

    *unscored* seeds have no valid trial. They count in the total, and not as right.
    """
    errors = [find_errors(prediction, outcome) for prediction, outcome in results]
    counts = Counter(error for trial in errors for error, _ in trial)
    definite = [not trial for trial, (prediction, _) in zip(errors, results, strict=True) if prediction.is_definite]
    is_exact = [not find_errors(prediction.without_alternatives(), outcome) for prediction, outcome in results]
    at_risk = [
        service in outcome.downtime_s for prediction, outcome in results for service in prediction.services_at_risk
    ]
    is_uneventful = [not find_errors(NO_EFFECT, outcome) for _, outcome in results]
    total = len(results) + unscored
    lines = [
        f"Right: {sum(not trial for trial in errors)} of {total} trials",
        f"Answers with one outcome: {len(definite)}, of which {sum(definite)} right",
        f"Answers with several possible outcomes: {len(results) - len(definite)}",
        f"Right without counting the alternatives that they name: {sum(is_exact)} of {total}",
        f"Trials in which the answer 'no effect' would be right: {sum(is_uneventful)}",
        f"Answers with a Service at risk: {sum(bool(prediction.services_at_risk) for prediction, _ in results)}",
        f"Services at risk: {len(at_risk)}, of which {sum(at_risk)} went down",
        f"Real outages: {sum(len(outcome.downtime_s) for _, outcome in results)}",
        *(f"Errors, {error}: {counts[error]}" for error in Error),
    ]
    differences_s = [
        abs(predicted_s - outcome.downtime_s[service])
        for prediction, outcome in results
        for service, predicted_s in prediction.downtime_s.items()
        if service in outcome.downtime_s and service not in outcome.still_down
    ]
    if differences_s:
        lines.append(
            f"Downtime error over {len(differences_s)} outages that ended: "
            f"median {statistics.median(differences_s):.1f} s, maximum {max(differences_s):.1f} s"
        )
    return lines
