"""The documents ``kind: Suite`` and ``kind: BenchSuite``: recovery targets, other expectations and exceptions."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date
from enum import StrEnum
from fnmatch import fnmatchcase
from pathlib import Path

from gxsim.model.base.fields import check_fields, spec
from gxsim.model.base.notes import GapReason
from gxsim.model.spec.expectation import MEASURES, Expectation
from gxsim.model.spec.placement_metrics import HIGHER, METRICS, OPTIMALITY_METRICS, SIMULATED_METRICS

SUITE, BENCH_SUITE = "Suite", "BenchSuite"

UNAVAILABLE, TOLERATES = "unavailable", "tolerates_nodes"
WRITES_LOST = "writes_lost"
DEFAULT_ERROR_SHARE = 0.1
SCORE, SERVICE_SCORE = "score", "service_score"
CPU_PERCENT, MEMORY_PERCENT = "cpu_percent", "memory_percent"
POOL_METRICS = (CPU_PERCENT, MEMORY_PERCENT)  # of the whole cluster, or of the pools that an argument matches
ANSWERED, ALL_PATHS = "answered", "all"
OBJECTIVE_METRICS = ("p50", "p99", ANSWERED)  # of request paths
SERVICE_METRICS = (UNAVAILABLE, SERVICE_SCORE)
EXPECTATION_METRICS = {
    UNAVAILABLE: (True, "duration", "longest downtime of a matching object after a failure"),
    WRITES_LOST: (True, "duration", "how far back a matching store loses writes with the disk of one node (RPO)"),
    TOLERATES: (True, "count", "node failures that a matching consensus group always tolerates"),
    SCORE: (False, "percent", "the score of gxsim survive"),
    SERVICE_SCORE: (True, "percent", "the score of a matching Service"),
    "p50": (True, "duration", "median latency of a path, of path/users or of all paths (all), at the daily peak"),
    "p99": (True, "duration", "p99 latency of a path, of path/users or of all paths (all), at the daily peak"),
    ANSWERED: MEASURES[ANSWERED],
    **{name: (False, "percent" if "percent" in name else "count", title) for name, (_, title) in METRICS.items()},
}

ALL_FIGURES = {**METRICS, **SIMULATED_METRICS, **OPTIMALITY_METRICS, SCORE: (HIGHER, "score (%)")}
TOLERATED = (*ALL_FIGURES, "quorum", "moved")  # the metrics that a tolerance may name

DATA_LOSS = "data-loss"
GAP_RULES = tuple(gap.value for gap in GapReason if gap is not GapReason.SKIPPED_FAILURES)
# Lost data and gaps. A Suite accepts them only by these IDs, never by a pattern.
EXPLICIT_RULES = (DATA_LOSS, "not-judged", *GAP_RULES)
# What an exception may name. ``commands/changes/review/findings.py`` describes the rules of findings.
RULE_IDS = frozenset(EXPLICIT_RULES).union(
    """
    refused no-endpoint no-quorum node-not-ready connection separate-databases not-ready overload oom-killed
    memory-limit flapping hpa-at-max restart startup-cycle escalation node-loss zone-loss single-point
    expectation drain unrendered not-judged duplicate open-grant power lost-permission replicas anti-affinity
    spread budget pinned quota pod-security strategy priority probe toleration requests isolation selector
    topology-key alert preempted held removed node-drift capacity headroom cost baseline disk-full condition latency
    peak node-memory volume-space
    """.split()
)
# Such as shop/example.com/api. A namespace has no dot, and a kind has one only before its API group.
HOST_AND_PATH = re.compile(r"([^/.]+/)?[\w*-]+\.(?!apps/|batch/)[^/]+/")


class Disruption(StrEnum):
    """The kinds of failure that a target or an exception can name."""

    NODE = "node"
    ZONE = "zone"
    DRAIN = "drain"
    ROLLOUT = "rollout"


# The metrics that can name a failure, each with an example of a name, and the failures.
FAILURES: dict[str, tuple[str, tuple[Disruption, ...]]] = {
    UNAVAILABLE: ("shop/*", tuple(Disruption)),
    **dict.fromkeys(POOL_METRICS, ("*", (Disruption.NODE, Disruption.ZONE))),
    **dict.fromkeys(OBJECTIVE_METRICS, (ALL_PATHS, (Disruption.NODE,))),
}


def _check_reason(text: str) -> None:
    if not text.strip():
        raise ValueError("is empty; say why the finding is accepted")


def _check_day(text: str) -> None:
    try:
        date.fromisoformat(text)
    except ValueError:
        raise ValueError(f"expected a date such as 2027-01-31, got {text!r}") from None


@dataclass(frozen=True, slots=True, kw_only=True)
class Accepted:
    """An exception: an outage or a finding that does not fail the command."""

    object: str = spec(doc="What is affected, such as shop/api, a host or app:shop; * is a wildcard")
    rule: str = spec(doc="Rule ID, such as node-loss; * is a wildcard, except for lost data and gaps")
    reason: str = spec(doc="Why it is accepted", check=_check_reason)
    last_day: str = spec(doc="Last day on which the exception applies, such as 2027-01-31", check=_check_day)
    failure: str = spec("", doc="Accept only what this kind of failure causes", choices=tuple(map(str, Disruption)))
    max_downtime_s: float | None = spec(None, doc="Accept only downtime up to this duration", ge=0)
    indirect: bool = spec(False, doc="Accept only outages that a dependency causes, and none of its own pods")
    takes_down: tuple[str, ...] = spec(
        (), doc="Clients, hosts and users whose outage is accepted too where this object causes it; never their data"
    )

    def __post_init__(self) -> None:
        check_fields(self)

    def has_expired(self, day: date) -> bool:
        return date.fromisoformat(self.last_day) < day

    def names(self, name: str) -> bool:
        """Return True if ``object`` matches *name*. It may write ``shop/api`` as ``api`` or as ``shop/deploy/api``."""
        return matches_name(self.object, name)


def matches_name(pattern: str, name: str) -> bool:
    """Return True if *pattern*, the ``object`` of an exception or an entry of its ``takesDown``, matches *name*."""
    parts = pattern.split("/")
    if HOST_AND_PATH.match(name) or HOST_AND_PATH.match(pattern):  # a URL path is not the name of an object
        return fnmatchcase(name, pattern)
    if len(parts) == 1:
        return fnmatchcase(name.rpartition("/")[2], pattern)
    return fnmatchcase(name, pattern) or fnmatchcase(name, f"{parts[0]}/{parts[-1]}")


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchCase:
    """One placement to measure. File paths are relative to the suite file."""

    name: str = spec(doc="Name of the case")
    files: tuple[str, ...] = spec((), doc="Manifests, or one scenario with its starting placement")
    node_shapes: tuple[str, ...] = spec((), doc="Nodes to add, in shorthand")
    remove_nodes: tuple[str, ...] = spec((), doc="Nodes to remove before placing pods")
    grow: int = spec(1, doc="Multiplier for nodes and replicas; quotas are then ignored", ge=1)
    trace_nodes: str = spec("", doc="CSV with the nodes of a trace, instead of files")
    trace_pods: str = spec("", doc="CSV with the pods of the trace, in arrival order")
    clock: bool = spec(False, doc="Also simulate each node failure over time")
    score: bool = spec(False, doc="Track the gxsim survive score as a metric that must not drop")
    losses: int = spec(64, doc="Maximum number of one-node and two-node failures to test, largest first", ge=0)
    optional: bool = spec(False, doc="Skip the case if its files are missing")
    tolerance: Mapping[str, float] = spec(doc="Allowed regression per metric, in the metric's unit", ge=0, factory=dict)
    expect: tuple[str, ...] = spec((), doc="Expectations for this case, in addition to those of the suite")
    values: tuple[str, ...] = spec((), doc="Values files for the Helm charts in files")
    releases: tuple[str, ...] = spec((), doc="Release names of those charts, as for gxsim diff --release")

    def first_missing_file(self, folder: Path) -> str:
        """Return the first file of the case that does not exist in *folder*, or an empty string."""
        paths = (*self.files, *self.values, *(path for path in (self.trace_nodes, self.trace_pods) if path))
        return next((path for path in paths if not (folder / path).exists()), "")


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchSuite:
    """A Suite or BenchSuite: expectations, exceptions, and the cases that gxsim bench measures."""

    name: str = spec("suite", doc="Name of the suite")
    cases: tuple[BenchCase, ...] = spec((), doc="Cases to measure; only for gxsim bench")
    fail_on: str = spec(
        "regressions",
        choices=("regressions", "outcomes"),
        doc="What fails gxsim bench: every metric that regresses, or only Pending pods, node failures and expectations",
    )
    speed_percent: float = spec(
        100.0, doc="Allowed rise in a case's CPU time, relative to the calibration loop; 0.1 s is always allowed", ge=0
    )
    tolerance: Mapping[str, float] = spec(doc="Allowed regression per metric, for all cases", ge=0, factory=dict)
    expect: tuple[str, ...] = spec((), doc="Targets and other expectations, such as unavailable(shop/*) < 2m")
    error_share_fraction: float = spec(
        DEFAULT_ERROR_SHARE,
        doc="Percentage of new connections that must fail for the time to count against the targets of a Suite. Use "
        "100% if clients retry",
        gt=0,
        le=1,
    )
    exceptions: tuple[Accepted, ...] = spec((), doc="Outages and findings that are accepted")

    @property
    def expectations(self) -> list[Expectation]:
        """The parsed entries of ``expect``."""
        return [*map(read_expectation, self.expect)]


def read_expectation(text: str) -> Expectation:
    """Parse an entry of ``expect``, such as ``unavailable(shop/*, zone) < 5m``. Raises ValueError."""
    expectation = Expectation.parse(text, EXPECTATION_METRICS, optional=POOL_METRICS)
    if expectation.measure == WRITES_LOST and not is_target(expectation):
        raise ValueError(f"expected an upper bound, as in {WRITES_LOST}({expectation.argument}) < 1h")
    if expectation.measure == WRITES_LOST and "," in expectation.argument.rpartition("]")[2]:
        raise ValueError(f"{WRITES_LOST} always judges the loss of one node's disk; remove the failure")
    if is_objective(expectation):
        _check_direction(expectation)
    if expectation.measure not in FAILURES or "," not in expectation.argument.rpartition("]")[2]:
        return expectation
    pattern, _, failure = (part.strip() for part in expectation.argument.rpartition(","))
    example_name, failures = FAILURES[expectation.measure]
    if failure not in failures:
        raise ValueError(f"unknown failure {failure!r}; expected one of {', '.join(failures)}")
    if not pattern:
        example = f"{expectation.measure}({example_name}, {failure})"
        raise ValueError(f"expected a name before the failure, as in {example}")
    return replace(expectation, argument=pattern, failure=failure)


def _check_direction(objective: Expectation) -> None:
    subject = f"{objective.measure}({objective.argument})"
    if objective.measure != ANSWERED:
        if objective.comparison not in ("<", "<=") or not objective.value:
            raise ValueError(f"expected an upper bound above 0, as in {subject} < 600ms")
    elif objective.comparison not in (">", ">=") or not objective.holds(100.0):
        raise ValueError(f"expected a lower bound that can be met, as in {subject} >= 99.9%")


def is_objective(expectation: Expectation) -> bool:
    """Return True if *expectation* is about the latency or the success of requests."""
    return expectation.measure in OBJECTIVE_METRICS


def select_paths(objective: Expectation, names: Sequence[str]) -> list[str]:
    """Return those of the paths *names* whose requests *objective* covers. Only ``answered`` takes a pattern."""
    pattern = objective.argument
    if objective.measure == ANSWERED:
        return [name for name in names if fnmatchcase(name, pattern) or pattern == ALL_PATHS]
    path, _, _users = pattern.rpartition("/")
    return [name for name in names if not {name, ALL_PATHS}.isdisjoint((pattern, path))]


def is_reserve(expectation: Expectation) -> bool:
    """Return True if *expectation* is an upper bound on the requested share of CPU or memory."""
    return expectation.measure in POOL_METRICS and expectation.comparison in ("<", "<=")


def is_target(expectation: Expectation) -> bool:
    """Return True if *expectation* is an upper bound on downtime or lost writes, which makes it a recovery target."""
    if expectation.measure not in (UNAVAILABLE, WRITES_LOST):
        return False
    return expectation.comparison in ("<", "<=", "==") and expectation.holds(0.0)
