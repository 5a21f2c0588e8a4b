"""Declare the tables of ``gxsim availability``, and compute the rows of ``recovery_times``."""

import math
from collections import defaultdict
from collections.abc import Iterator
from typing import Annotated

from gxsim.commands.failures.availability.rates import KINDS
from gxsim.commands.failures.availability.recoveries import ObservedRecovery, ReplicaSlot
from gxsim.commands.failures.availability.structure import ClusterFaultTree
from gxsim.kube.state import pod_workload_key
from gxsim.model.base.table import Joined, Row, TableSchema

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


def recovery_rows(structure: ClusterFaultTree) -> Iterator[RecoveryTimeRow]:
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
        yield RecoveryTimeRow(
            kind=kind,
            workload=workload,
            back=back,
            shortest_s=min(times[key])[0],
            longest_s=longest_s,
            slowest_part=title,
        )


_BY = ("gxsim availability",)


class SubjectRow(Row, frozen=True):
    """The first columns of a table about the subjects whose availability is computed."""

    kind: Annotated[str, "product (overall), Service, path, entry, consensus group or channel", "Kind"]
    subject: Annotated[str, "Name of the subject", "Subject"]


PartTitle = Annotated[str, "Kind and name of the component that fails", "Component"]
ChosenRates = Annotated[Joined, "Kinds of components whose failure rates are defaults or assumed", "Assumed rates"]


class AvailabilityRow(SubjectRow, frozen=True):
    """Long-run availability: overall first, then each subject, worst first."""

    available_percent: Annotated[float, "Percentage of time that the subject is up", "Availability"]
    down_minutes: Annotated[float, "Mean downtime per year", "Downtime a year"]
    method: Annotated[str, "exact (analytic), bounds (sampled within analytic bounds), or the estimator", "Method"]
    sampled_low_minutes: Annotated[float, "Lower end of the 95% confidence interval of sampled downtime"]
    sampled_high_minutes: Annotated[float, "Upper end of that interval"]
    year_p50_minutes: Annotated[float | None, "Median downtime of a single year, sampled", "Median year"]
    year_p90_minutes: Annotated[
        float | None, "90th percentile of yearly downtime; empty if unknown", "Worst year in 10"
    ]
    year_p99_minutes: Annotated[float | None, "99th percentile of yearly downtime", "Worst year in 100"]
    outages_per_year: Annotated[float | None, "Mean number of outages per year", "Outages a year"]
    outage_p50_s: Annotated[float | None, "Median outage duration, sampled; empty if unknown", "Median outage"]
    outage_p90_s: Annotated[float | None, "90th percentile of outage duration", "Worst outage in 10"]
    outage_p99_s: Annotated[float | None, "99th percentile of outage duration", "Worst outage in 100"]
    may_be_down_minutes: Annotated[float | None, "Yearly downtime with inferred dependencies; empty if none or unknown"]
    chosen_rates: ChosenRates
    least_minutes: Annotated[float | None, "Analytic lower bound of yearly downtime; empty if unknown"]
    most_minutes: Annotated[float | None, "Analytic upper bound; equals the lower bound if the method is exact"]
    left_out: Annotated[tuple, "Subjects that are already down and excluded from the overall values"]


AVAILABILITY = TableSchema.of(AvailabilityRow, "availability", given_by=_BY)


class CutSetRow(SubjectRow, frozen=True):
    """Minimal sets of up to three components whose failure takes a subject down; the 1000 most likely per subject,
    or all with `--all-cut-sets`.
    """

    parts: Annotated[str, "Kind and name of each component", "Failure"]
    order: Annotated[int, "Number of components", "Order"]
    down_minutes: Annotated[float, "Yearly downtime that this set causes", "Downtime a year"]
    share_percent: Annotated[float, "Percentage of the subject's downtime; sets can overlap in time", "Share"]
    chosen_rates: ChosenRates
    scenario: Annotated[str, "Scenario file that `--out` writes; if empty, use `--scenario-of`"]
    command: Annotated[str, "Command that simulates the failure; empty if it needs a Scenario", "Command"]


CUT_SETS = TableSchema.of(CutSetRow, "cut_sets", given_by=_BY)


class PartImportanceRow(SubjectRow, frozen=True):
    """Importance of each component to each subject, most important first."""

    part: PartTitle
    birnbaum: Annotated[float, "Increase in the probability of an outage while the component is down", "Birnbaum"]
    fussell_vesely: Annotated[float, "Share of the subject's downtime that the component causes", "Fussell–Vesely"]
    chosen_rates: ChosenRates


IMPORTANCE = TableSchema.of(PartImportanceRow, "importance", given_by=_BY)


class FixFirstRow(Row, frozen=True):
    """Overall downtime that each fix would save on its own, largest first."""

    rank: Annotated[int, "Rank, starting at 1", "Rank"]
    part: PartTitle
    gain_minutes: Annotated[
        float, "Yearly downtime saved if its failure has no impact", "Saved if its failure did no harm"
    ]
    faster_gain_minutes: Annotated[
        float, "Yearly downtime saved if repairs take half as long", "Saved by repairs in half the time"
    ]
    stops: Annotated[str, "Subjects that its failure alone takes down", "Takes down"]
    chosen_rates: ChosenRates
    command: Annotated[str, "Command that simulates its failure and tests fixes", "Command"]


FIX_FIRST = TableSchema.of(FixFirstRow, "fix_first", given_by=_BY)


class RecoveryTimeRow(Row, frozen=True):
    """Downtime of a replica after a single failure, over all components of a kind and all repair times."""

    kind: Annotated[str, "Kind of the component that fails", "Failure of"]
    workload: Annotated[str, "Namespace and name; only workloads that a subject depends on", "Workload"]
    back: Annotated[str, "before the repair, after the repair, or not by itself", "Recovers"]
    shortest_s: Annotated[float, "Shortest time until the replica serves again", "Shortest"]
    longest_s: Annotated[float, "Longest time until the replica serves again", "Longest"]
    slowest_part: Annotated[str, "Component whose failure causes the longest time", "Slowest after"]


RECOVERIES = TableSchema.of(RecoveryTimeRow, "recovery_times", given_by=_BY)


class FailureRateRow(Row, frozen=True):
    """Failure rates and repair times used."""

    kind: Annotated[str, "node, disk, zone, link, pod or control plane", "Kind"]
    parts: Annotated[int, "Components of this kind that can take a subject down", "Count"]
    mtbf_s: Annotated[float, "Mean time between failures of one component", "Time between failures"]
    shortest_repair_s: Annotated[float, "Shortest repair time"]
    longest_repair_s: Annotated[float, "Longest repair time"]
    origin: Annotated[str, "default, chosen (the Model marks it as an assumption) or stated", "Origin"]
    source: Annotated[str, "Where the values come from", "Source"]


FAILURE_RATES = TableSchema.of(FailureRateRow, "failure_rates", given_by=_BY)
