"""The expectations of a Scenario, each one comparison such as ``unavailable(backend-mainnet/*) < 90s``."""

import math
import operator
import re
from collections.abc import Container, Mapping
from dataclasses import dataclass
from difflib import get_close_matches

from gxsim.model.base.fields import spec
from gxsim.util.units import AmbiguousValueError, duration_s

COMPARISONS = {
    "==": operator.eq,
    "!=": operator.ne,
    "<=": operator.le,
    ">=": operator.ge,
    "<": operator.lt,
    ">": operator.gt,
}
# metric: (whether it takes a name or pattern in parentheses, unit, description)
MEASURES: dict[str, tuple[bool, str, str]] = {
    "quorum": (True, "word", "lost if the consensus group lost quorum at any time, otherwise kept"),
    "quorum_lost": (True, "duration", "total time that the consensus group had no quorum"),
    "tolerates_members": (True, "count", "minimum number of additional member failures that the group could tolerate"),
    "tolerates_nodes": (True, "count", "minimum number of additional node failures that the group could tolerate"),
    "members": (True, "count", "voting members of the consensus group at the start"),
    "write_gap": (True, "duration", "longest interval in which the consensus group committed no write"),
    "commit": (True, "duration", "highest commit latency of the consensus group while it accepted writes"),
    "elections": (True, "count", "number of leader elections won in the consensus group"),
    "unavailable": (
        True,
        "duration",
        "highest total downtime of a matching Service, including failovers and that caused by dependencies; if no "
        "Service matches, that of the matching workloads, hosts, app:NAME, users:NAME or channel:NAME, as in a Suite",
    ),
    "no_endpoint": (True, "duration", "highest total time that a matching Service had no working endpoints"),
    "degraded": (
        True,
        "duration",
        "highest total time that a matching Service had some working endpoints, but fewer than at the start",
    ),
    "undetected": (True, "duration", "highest total time that failed endpoints of a matching Service received traffic"),
    "fewest": (True, "count", "minimum number of working endpoints of a matching Service"),
    "p50": (True, "duration", "median latency of a path, of path/users or of all paths (all), in the worst phase"),
    "p99": (
        True,
        "duration",
        "p99 latency of a path, of path/users or of all paths (all), in the worst phase of any length",
    ),
    "detected": (True, "duration", "time from the failure of a matching node until it was marked NotReady"),
    "without": (True, "duration", "longest time that a matching workload (namespace/name) lacked a desired pod"),
    "ready": (True, "count", "pods of all matching workloads (namespace/name) that are Ready and serving at the end"),
    "not_ready": (
        True,
        "count",
        "desired pods of all matching workloads that are down or missing at the end",
    ),
    "not_ready_for": (True, "count", "desired pods that are down at the end with a matching cause, such as volume"),
    "restarts": (True, "count", "highest restart count of any pod of a matching workload"),
    "moved": (False, "count", "pods rescheduled on another node"),
    "in_place": (False, "count", "pods that recovered on the same node"),
    "stuck": (
        False,
        "count",
        "pods that failed and were not replaced by the end, or were admitted but did not start",
    ),
    "pending": (False, "count", "unschedulable pods at the end"),
    "missing": (False, "count", "pods rejected by admission and still missing at the end"),
    "refused_claims": (
        False,
        "count",
        "PVCs rejected during the run, excluding those skipped when the input is loaded",
    ),
    "stuck_rollouts": (True, "count", "matching workloads (namespace/name) whose rollout is stuck at the end"),
    "succeeded": (True, "count", "lowest number of completed Jobs of a matching CronJob; 1 or 0 for a standalone Job"),
    "failed": (True, "count", "highest number of failed Jobs of a matching CronJob; 1 or 0 for a standalone Job"),
    "missed": (True, "count", "highest number of skipped runs of a matching CronJob"),
    "without_success": (True, "duration", "longest time in which no Job of a matching CronJob completed"),
    "completed_after": (
        True,
        "duration",
        "longest time from creation to completion of a matching Job, or of a Job of a matching CronJob",
    ),
    "full": (True, "duration", "highest total time that a matching node's disk was full"),
    "answered": (
        True,
        "percent",
        "percentage of successful requests on the worst matching path, or on all paths combined (all)",
    ),
    "attempts": (
        True,
        "count",
        "mean attempts per request by matching users, including retries, in the worst phase",
    ),
    "stood_still": (
        True,
        "duration",
        "highest total time that a matching channel's event peer committed nothing, whether stalled or idle",
    ),
    "outbox": (True, "count", "peak number of a matching channel's commands not yet acknowledged by an orderer"),
    "projector_lag": (
        True,
        "duration",
        "maximum lag of a matching channel's projection behind its blocks",
    ),
    "projection_age": (
        True,
        "duration",
        "longest time in which a matching channel's projector stored no event; does not require a data plane",
    ),
    "commit_p99": (
        True,
        "duration",
        "p99 latency from submission to commit in a matching channel",
    ),
    "applied_twice": (True, "count", "commands of a matching channel that took effect twice"),
    "fires": (True, "delay", "longest time from a failure until a matching alert fires; never if none does"),
    "notified": (
        True,
        "delay",
        "longest time from a failure until a matching receiver is notified; never if no alert is sent",
    ),
    "targets_down": (True, "count", "targets of all matching scrape jobs that no Prometheus scrapes at the end"),
    "cost": (False, "count", "on-demand cost of all nodes during a replay"),
    "node_hours": (False, "count", "hours of all nodes during a replay"),
    "overload_time": (False, "duration", "time of a replay in which any workload is overloaded"),
    "pending_time": (False, "duration", "time of a replay in which any pod has no node"),
    "volumes_lost": (False, "count", "volumes whose data is lost"),
    "data_lost": (True, "count", "volumes of all matching workloads (namespace/name) whose data is lost"),
    "writes_lost": (True, "duration", "how far back a matching workload can lose acknowledged writes (RPO)"),
    "volumes_unreachable": (False, "count", "volumes that were unreachable at any time"),
    "requests": (
        True,
        "percent",
        "peak percentage of a node's cpu or memory that is requested, or of its disk at the end",
    ),
}
SERVICE_METRICS = ("unavailable", "no_endpoint", "degraded", "undetected", "fewest")
WORKLOAD_METRICS = ("without", "ready", "not_ready", "restarts", "stuck_rollouts", "data_lost", "writes_lost")
GROUP_METRICS = ("quorum", "quorum_lost", "tolerates_members", "tolerates_nodes", "members", "write_gap", "elections")
ALERT_METRICS = ("fires", "notified")
CONSENSUS_METRICS = ("commit", "members")  # read from the consensus_groups table
SCRAPE_METRIC = "targets_down"
NEVER = "never"  # the delay of an event that does not happen
SYNONYMS = {
    "downtime": "unavailable",
    "outage": "unavailable",
    "rto": "unavailable",
    "rpo": "writes_lost",
    "latency": "p99",
    "median": "p50",
}
REQUIRED_DATA_PLANE = {  # by measure
    **dict.fromkeys(("p50", "p99", "answered", "attempts"), "traffic"),
    **dict.fromkeys(("stood_still", "outbox", "projector_lag", "commit_p99", "applied_twice"), "ledger"),
}
WORDS = ("kept", "lost")
EXAMPLES = {
    "duration": "a duration such as 90s",
    "delay": f"a duration such as 10m, or {NEVER}",
    "percent": "a percentage such as 60%",
    "count": "a number",
}
_GRAMMAR = re.compile(r"^\s*(\w+)\s*(?:\(([^()]*)\))?\s*(==|!=|<=|>=|<|>)\s*(\S(?:[^<>=]*\S)?)\s*$")


@dataclass(frozen=True, slots=True, kw_only=True)
class Expectation:
    """A condition that a run must meet: a metric of the objects that match a shell pattern, compared with a value."""

    text: str
    measure: str
    argument: str
    comparison: str
    value: float | str
    source: str = ""
    failure: str = ""  # only in a suite: the kind of failure, if it names one
    may_be_ratio: bool = False  # the lower bound of a percentage is a bare number up to 1

    @classmethod
    def parse(
        cls, text: str, measures: Mapping[str, tuple[bool, str, str]] = MEASURES, *, optional: Container[str] = ()
    ) -> Expectation:
        """Parse a comparison such as ``pending == 0`` against the known *measures*. Raises ValueError.

        The *optional* measures may be written with or without an argument.
        """
        match = _GRAMMAR.match(text)
        if not match:
            raise ValueError(f"expected a comparison such as 'pending == 0' or 'quorum(etcd) == kept', got {text!r}")
        measure, argument, comparison, value = match.groups()
        if measure not in measures:
            near = get_close_matches(SYNONYMS.get(measure.lower(), measure), measures, n=1)
            hint = f"did you mean {near[0]!r}?" if near else f"expected one of {', '.join(measures)}"
            raise ValueError(f"unknown metric {measure!r}; {hint}")
        takes_argument, unit, _ = measures[measure]
        if measure not in optional and takes_argument != bool(argument and argument.strip()):
            raise ValueError(
                f"{measure!r} {'requires a name in parentheses' if takes_argument else 'takes no argument'}"
            )
        bound = _parse_value(unit, value, measure)
        is_bare_minimum = unit == "percent" and comparison in (">", ">=") and not value.endswith("%")
        return cls(
            text=text.strip(),
            measure=measure,
            argument=(argument or "").strip(),
            comparison=comparison,
            value=bound,
            may_be_ratio=is_bare_minimum and 0 < float(bound) <= 1,
        )

    @property
    def ambiguity(self) -> str:
        """Why an observed value that ``holds`` does not decide this expectation, or an empty string."""
        if not self.may_be_ratio:
            return ""
        bound = float(self.value)
        return f"the bound has no unit; write {100 * bound:.10g}% or {bound:.10g}%"

    def holds(self, observed: float | str) -> bool:
        """Return True if the *observed* value, in the metric's unit, satisfies the comparison."""
        return bool(COMPARISONS[self.comparison](observed, self.value))


@dataclass(frozen=True, slots=True, kw_only=True)
class CitedExpectation:
    """An entry of `expect` that cites the record which supports it."""

    that: str = spec(doc="Condition that must hold, such as 'pending == 0'")
    source: str = spec("", doc="Location and date of the record that supports the expectation")


def _parse_value(unit: str, text: str, measure: str) -> float | str:
    """Parse *text*, the right side of a comparison with the metric *measure*, in its *unit*. Raise ValueError."""
    if unit == "word":
        if text not in WORDS:
            raise ValueError(f"{measure!r} must be compared with {' or '.join(WORDS)}, got {text!r}")
        return text
    try:
        if unit == "delay" and text == NEVER:
            return math.inf
        if unit in ("duration", "delay"):
            return duration_s(text)
        return float(text.removesuffix("%") if unit == "percent" else text)
    except AmbiguousValueError:
        raise
    except ValueError:
        raise ValueError(f"{measure!r} must be compared with {EXAMPLES[unit]}, got {text!r}") from None
