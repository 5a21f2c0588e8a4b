"""Declare the tables of ``gxsim availability``, and compute the rows of ``recovery_times``."""

import math
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from gxsim.commands.failures.availability.rates import KINDS
from gxsim.commands.failures.availability.recoveries import ObservedRecovery, ReplicaSlot
from gxsim.commands.failures.availability.structure import ClusterFaultTree
from gxsim.kube.state import pod_workload_key
from gxsim.model.base.table import Column, TableSchema

NOT_BY_ITSELF, AFTER_REPAIR, BEFORE_REPAIR = RECOVERY_KINDS = ("not by itself", "after the repair", "before the repair")


def _slowest_slots(recovery: ObservedRecovery) -> Iterator[ReplicaSlot]:
    """Yield one replica for each pod that goes down in *recovery*, choosing the view of it that recovers later.

    A pod is tracked both as a Service endpoint, which must be Ready, and as a consensus group voter, which need not be.
    A voter can be Ready and still have no vote.
    """
    for ready in (replica for replica in recovery.replicas if replica.needs_readiness):
        if ready.pod in recovery.obsolete:
            continue
        both = (replica for replica in (ready, ReplicaSlot(ready.pod, False)) if replica in recovery.replicas)
        yield max(both, key=lambda replica: recovery.replicas[replica][-1].to_s)


def recovery_rows(structure: ClusterFaultTree) -> Iterator[dict[str, Any]]:
    """Yield the rows of the ``recovery_times`` table, grouped by kind of part, slowest first."""
    times = defaultdict[tuple[str, str, str], list[tuple[float, str]]](list)
    for index, (failure, recovery) in enumerate(zip(structure.failures, structure.recoveries, strict=True)):
        for replica in _slowest_slots(recovery):
            end_s = recovery.replicas[replica][-1].to_s
            if end_s == math.inf:
                back = NOT_BY_ITSELF
            else:
                back = BEFORE_REPAIR if end_s < failure.duration_s else AFTER_REPAIR
            last = [effect for effect in structure.effects_on[replica] if effect.part == index][-1]
            times[failure.part.kind, pod_workload_key(structure.steady.settled.state, replica.pod), back] += (
                (min(last.until_s, repair_s + last.after_repair_s), failure.title) for repair_s in failure.part.repair_s
            )
    for key in sorted(
        times, key=lambda key: (KINDS.index(key[0]), RECOVERY_KINDS.index(key[2]), -max(times[key])[0], key)
    ):
        (kind, workload, back), (longest_s, title) = key, max(times[key])
        yield {
            "kind": kind,
            "workload": workload,
            "back": back,
            "shortest_s": min(times[key])[0],
            "longest_s": longest_s,
            "slowest_part": title,
        }


_BY = ("gxsim availability",)
_SUBJECT = (
    Column("kind", str, "product (overall), Service, path, entry, consensus group or channel", "Kind"),
    Column("subject", str, "Name of the subject", "Subject"),
)
_PART = Column("part", str, "Kind and name of the component that fails", "Component")
_CHOSEN = Column(
    "chosen_rates", str, "Kinds of components whose failure rates are defaults or assumed", "Assumed rates"
)
AVAILABILITY = TableSchema(
    "availability",
    "Long-run availability: overall first, then each subject, worst first",
    (
        *_SUBJECT,
        Column("available_percent", float, "Percentage of time that the subject is up", "Availability"),
        Column("down_minutes", float, "Mean downtime per year", "Downtime a year"),
        Column("method", str, "exact (analytic), bounds (sampled within analytic bounds), or the estimator", "Method"),
        Column("sampled_low_minutes", float, "Lower end of the 95% confidence interval of sampled downtime"),
        Column("sampled_high_minutes", float, "Upper end of that interval"),
        Column("year_p50_minutes", float, "Median downtime of a single year, sampled", "Median year"),
        Column("year_p90_minutes", float, "90th percentile of yearly downtime; empty if unknown", "Worst year in 10"),
        Column("year_p99_minutes", float, "99th percentile of yearly downtime", "Worst year in 100"),
        Column("outages_per_year", float, "Mean number of outages per year", "Outages a year"),
        Column("outage_p50_s", float, "Median outage duration, sampled; empty if unknown", "Median outage"),
        Column("outage_p90_s", float, "90th percentile of outage duration", "Worst outage in 10"),
        Column("outage_p99_s", float, "99th percentile of outage duration", "Worst outage in 100"),
        Column("may_be_down_minutes", float, "Yearly downtime with inferred dependencies; empty if none or unknown"),
        _CHOSEN,
        Column("least_minutes", float, "Analytic lower bound of yearly downtime; empty if unknown"),
        Column("most_minutes", float, "Analytic upper bound; equals the lower bound if the method is exact"),
        Column("left_out", tuple, "Subjects that are already down and excluded from the overall values"),
    ),
    given_by=_BY,
)
CUT_SETS = TableSchema(
    "cut_sets",
    "Minimal sets of up to three components whose failure takes a subject down; the 1000 most likely per subject, "
    "or all with `--all-cut-sets`",
    (
        *_SUBJECT,
        Column("parts", str, "Kind and name of each component", "Failure"),
        Column("order", int, "Number of components", "Order"),
        Column("down_minutes", float, "Yearly downtime that this set causes", "Downtime a year"),
        Column("share_percent", float, "Percentage of the subject's downtime; sets can overlap in time", "Share"),
        _CHOSEN,
        Column("scenario", str, "Scenario file that `--out` writes; if empty, use `--scenario-of`"),
        Column("command", str, "Command that simulates the failure; empty if it needs a Scenario", "Command"),
    ),
    given_by=_BY,
)
IMPORTANCE = TableSchema(
    "importance",
    "Importance of each component to each subject, most important first",
    (
        *_SUBJECT,
        _PART,
        Column("birnbaum", float, "Increase in the probability of an outage while the component is down", "Birnbaum"),
        Column("fussell_vesely", float, "Share of the subject's downtime that the component causes", "Fussell–Vesely"),
        _CHOSEN,
    ),
    given_by=_BY,
)
FIX_FIRST = TableSchema(
    "fix_first",
    "Overall downtime that each fix would save on its own, largest first",
    (
        Column("rank", int, "Rank, starting at 1", "Rank"),
        _PART,
        Column(
            "gain_minutes",
            float,
            "Yearly downtime saved if its failure has no impact",
            "Saved if its failure did no harm",
        ),
        Column(
            "faster_gain_minutes",
            float,
            "Yearly downtime saved if repairs take half as long",
            "Saved by repairs in half the time",
        ),
        Column("stops", str, "Subjects that its failure alone takes down", "Takes down"),
        _CHOSEN,
        Column("command", str, "Command that simulates its failure and tests fixes", "Command"),
    ),
    given_by=_BY,
)
RECOVERIES = TableSchema(
    "recovery_times",
    "Downtime of a replica after a single failure, over all components of a kind and all repair times",
    (
        Column("kind", str, "Kind of the component that fails", "Failure of"),
        Column("workload", str, "Namespace and name; only workloads that a subject depends on", "Workload"),
        Column("back", str, "before the repair, after the repair, or not by itself", "Recovers"),
        Column("shortest_s", float, "Shortest time until the replica serves again", "Shortest"),
        Column("longest_s", float, "Longest time until the replica serves again", "Longest"),
        Column("slowest_part", str, "Component whose failure causes the longest time", "Slowest after"),
    ),
    given_by=_BY,
)
FAILURE_RATES = TableSchema(
    "failure_rates",
    "Failure rates and repair times used",
    (
        Column("kind", str, "node, disk, zone, link, pod or control plane", "Kind"),
        Column("parts", int, "Components of this kind that can take a subject down", "Count"),
        Column("mtbf_s", float, "Mean time between failures of one component", "Time between failures"),
        Column("shortest_repair_s", float, "Shortest repair time"),
        Column("longest_repair_s", float, "Longest repair time"),
        Column("origin", str, "default, chosen (the Model marks it as an assumption) or stated", "Origin"),
        Column("source", str, "Where the values come from", "Source"),
    ),
    given_by=_BY,
)
