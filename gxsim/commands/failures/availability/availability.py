"""Compute the yearly downtime of each Service and its causes, for ``gxsim availability``."""

import math
import shlex
import sys
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Unpack

from gxsim.analysis.base.fix_table import FIXES, Fix, FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.fixes.edits.edits import Changes, list_changes
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.external_controllers import workloads_on_nodes
from gxsim.analysis.inputs.gaps.pool_notes import add_notes_on_all_pools
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.commands.failures.availability.fault_tree.bounds import UnavailabilitySample
from gxsim.commands.failures.availability.fault_tree.cut_sets import round_for_ranking
from gxsim.commands.failures.availability.fault_tree.exact import ExactSolution, solve_each
from gxsim.commands.failures.availability.fault_tree.histories import YEAR_S
from gxsim.commands.failures.availability.fault_tree.rare_events import RareEventApproximation, approximate
from gxsim.commands.failures.availability.fault_tree.sampled import estimate
from gxsim.commands.failures.availability.fault_tree.system import FaultTree
from gxsim.commands.failures.availability.fixes import (
    advise_on_control_plane,
    advise_on_part,
    advise_on_present_outages,
)
from gxsim.commands.failures.availability.rates import (
    NODE,
    PART_DESCRIPTIONS,
    TARGETS,
    ZONE,
    PartRate,
    assumed_kinds,
    resolve_rates,
)
from gxsim.commands.failures.availability.replay import PART_SEPARATOR, build_scenario
from gxsim.commands.failures.availability.structure import ClusterFaultTree, build_fault_tree
from gxsim.commands.failures.availability.subjects import PRODUCT, SUBJECT_KINDS, AvailabilitySubject
from gxsim.commands.failures.availability.tables import (
    AVAILABILITY,
    CUT_SETS,
    FAILURE_RATES,
    FIX_FIRST,
    IMPORTANCE,
    RECOVERIES,
    AvailabilityRow,
    CutSetRow,
    FailureRateRow,
    FixFirstRow,
    PartImportanceRow,
    RecoveryTimeRow,
    recovery_rows,
)
from gxsim.kube.state.records import ETCD
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.targets import DOMAIN, ObjectTarget, list_targets
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, NoGap, Note
from gxsim.model.base.table import Joined, Table
from gxsim.model.spec.model import FOR_AVAILABILITY
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.entry_nodes import has_dns_failover
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams
from gxsim.util.sentences import join_sentences
from gxsim.util.units import human_duration, listed

EXACT, BOUNDS = "exact", "bounds"
WITH_INFERRED = "with inferred dependencies: "  # opens the key of a gate in ``ClusterFaultTree.may_fail``
MAX_CUT_SET_ORDER = 3  # maximum number of parts in a cut set
MAX_CUT_SETS = 1000  # table rows per subject
MAX_FIXES, MAX_SCENARIOS = 5, 10
PRECISION, PRECISION_TO_CHECK = 0.02, 0.05  # relative half-width of the 95% interval
EVENTS, EVENTS_TO_CHECK = 10_000_000, 2_000_000  # sampling budget; smaller if sampling only checks analytic results
YEAR_MINUTES = YEAR_S / 60
MIN_SAVING_MINUTES = 1 / 60  # less is not worth a fix
TIE = 0.01  # parts whose shares of the downtime differ by less than this fraction gain alike


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability(CommandResult):
    """Long-run availability of a cluster: the result of ``gxsim.availability``.

    Attributes
    ----------
    availability, cut_sets, importance, fix_first, failure_rates, recovery_times : Table
        The result tables.
    product : tuple
        Subjects that count toward overall availability.
    background : frozenset of str
        Subjects that are background software. They give a warning at most, and do not count overall.
    not_in_product : tuple of str
        Subjects that the caller excluded from overall availability.
    shut_out : tuple of str
        Reasons why users cannot reach subjects whose pods are healthy.
    unneeded : tuple of str
        Workloads that the product has no known dependency on.
    doubts : tuple of str
        Reasons why the real downtime may be longer.
    restores : mapping of str to bool
        For each workload whose data a disk failure erases, whether the restore time is known.
    failing : tuple of str
        Subjects that are down without any failure. They have no table rows.
    lost_nodes : tuple of str
        Nodes that are down in the input. They stay down.
    options : tuple of str
        Command-line options that give another command the same input.
    lose_arguments : tuple of str
        Arguments of ``gxsim lose`` that fail the first part of ``fix_first``. Empty if it cannot target that part.
    scenarios : mapping
        Scenario documents that simulate the most likely cut sets of the product, by file name.
    seed : int
        Seed of the sampled values.
    fixes : Table
        What to do about the first part of ``fix_first``, the control plane and what is down now.
    down_minutes_without_plan : float or None
        The overall yearly downtime without the Plan that was applied. None if there was none, or if it changes what is
        down without any failure.
    """

    availability: Table[AvailabilityRow]
    cut_sets: Table[CutSetRow]
    importance: Table[PartImportanceRow]
    fix_first: Table[FixFirstRow]
    failure_rates: Table[FailureRateRow]
    recovery_times: Table[RecoveryTimeRow]
    product: tuple[AvailabilitySubject, ...]
    background: frozenset[str]
    not_in_product: tuple[str, ...]
    shut_out: tuple[str, ...]
    unneeded: tuple[str, ...]
    doubts: tuple[str, ...]
    restores: Mapping[str, bool]
    failing: tuple[str, ...]
    lost_nodes: tuple[str, ...]
    options: tuple[str, ...]
    lose_arguments: tuple[str, ...]
    scenarios: Mapping[str, Mapping[str, Any]]
    seed: int
    beginning: InputSummary
    case: Case
    fixes: Table[FixRow] = field(default_factory=lambda: FIXES.build(()))
    down_minutes_without_plan: float | None = None

    @property
    def down_minutes(self) -> float | None:
        """The overall yearly downtime. None if everything is down without any failure."""
        return next((row.down_minutes for row in self.availability.records() if row.kind == PRODUCT), None)

    @property
    def saved_minutes(self) -> float | None:
        """The yearly downtime that the applied Plan saves, or None if ``down_minutes_without_plan`` is."""
        if self.down_minutes is None or self.down_minutes_without_plan is None:
            return None
        return self.down_minutes_without_plan - self.down_minutes

    @property
    def harm(self) -> Verdict:
        """OUTAGE if something is down already, and AT_RISK if one failure takes down more than background software."""
        if self.failing:
            return Verdict.OUTAGE
        is_approximate = any(row.method not in (EXACT, BOUNDS) for row in self.availability.records())
        single = (row for row in self.cut_sets.records() if row.order == 1)
        exposed = {AvailabilitySubject(row.kind, row.subject).key for row in single}
        if self.background.issuperset(subject.key for subject in self.product):
            exposed.discard(PRODUCT)
        return derive_verdict(
            is_at_risk=bool(exposed - self.background), has_warnings=bool(exposed or self.doubts) or is_approximate
        )

    @property
    def node_parts(self) -> set[str]:
        """The name of each node as a fault tree component, such as ``node worker-1``."""
        return {f"node {node.name}" for node in self.case.cluster.nodes}

    @property
    def control_plane_cut_set(self) -> CutSetRow | None:
        """The single node failure that costs etcd its quorum for longest, if there is one."""
        nodes = self.node_parts
        for cut_set in self.cut_sets.records():
            if cut_set.parts in nodes and (cut_set.kind, cut_set.subject) == (SUBJECT_KINDS[GROUP], ETCD):
                return cut_set
        return None

    @property
    def unmeasured_rates(self) -> str:
        """A phrase that names the failure rates that are not measured, or an empty string if all are.

        For example: ``default failure rates (zone) and assumed failure rates (node)``.
        """
        used = [rate for rate in self.failure_rates.records() if rate.parts]
        groups = []
        for origin, adjective in (("default", "default"), ("chosen", "assumed")):
            if kinds := [rate.kind for rate in used if rate.origin == origin]:
                groups.append(f"{adjective} failure rates ({', '.join(kinds)})")
        return " and ".join(groups)


def availability(
    paths: Input,
    *,
    seed: int | None = None,
    all_cut_sets: bool = False,
    namespace: str = "",
    not_in_product: Collection[str] = (),
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
    **changes: Unpack[Changes],
) -> Availability:
    """Compute the yearly downtime of each Service, request path, consensus group and channel, and overall.

    Nodes, disks, zones, network links, pods and the control plane fail independently, at the ``failureRates`` of the
    Model or at default rates. Overload, rollouts and human error are not counted, so a real year is usually worse.
    The input may have up to 1,000 nodes and 40,000 pods.

    Parameters
    ----------
    paths : str, Path, sequence of these, or Case
        Snapshots, manifests and Models, or a Case from ``load``.
    seed : int, optional
        Seed of the sampled values. Defaults to the seed of the Scenario. Exact values do not depend on it.
    all_cut_sets : bool, default False
        List every minimal cut set instead of the 1000 most likely per subject.
    namespace : str, optional
        Count only the paths and Services of this namespace. Their dependencies in other namespaces still fail.
    not_in_product : collection of str, optional
        Subjects to exclude from overall availability, such as ``["Service shop/admin"]``. Ignored if it would
        exclude all of them.
    node_shapes, scheduler, variables, strict
        See ``place``.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.
    **changes : str or sequence of str
        Changes to make first, as for ``whatif``. With ``apply="plan"``, the result has ``saved_minutes``.

    Returns
    -------
    Availability
        Has the tables ``availability``, ``cut_sets``, ``importance``, ``fix_first``, ``failure_rates``,
        ``recovery_times`` and ``fixes``.

    Raises
    ------
    ScenarioError
        If the input is invalid, has nothing that could go down, or has more than 1,000 nodes or 40,000 pods.

    Examples
    --------
    >>> result = gxsim.availability(["shop.yaml", "model.yaml"])
    >>> overall = next(iter(result.availability.rows()))
    >>> overall["subject"], overall["method"], round(overall["available_percent"], 1)
    ('product', 'exact', 99.8)
    """
    loading = LoadOptions(node_shapes, scheduler, variables, strict=strict, autoscaling=autoscaling)
    return estimate_availability(
        paths,
        loading,
        changes,
        seed=seed,
        all_cut_sets=all_cut_sets,
        namespace=namespace,
        not_in_product=not_in_product,
    )


@collector_paused()
@step(SIMULATE, "availability")
def estimate_availability(
    paths: Input,
    loading: LoadOptions,
    changes: Mapping[str, Any],
    *,
    seed: int | None,
    all_cut_sets: bool,
    namespace: str,
    not_in_product: Collection[str] = (),
) -> Availability:
    """Answer ``availability``, which describes the arguments."""
    case = resolve_case(paths, loading)
    case = apply_changes(case, changes, loading.variables, strict=loading.strict, namespace=namespace)
    rates, seed = resolve_rates(case), case.scenario.seed if seed is None else seed
    structure = build_fault_tree(case, rates, namespace, not_in_product=not_in_product)
    options = [*_list_file_options(paths), *loading.words]
    options += [word for change in list_changes(changes) for word in (change.flag, change.masked_value)]
    solved = _SolvedSubjects(
        structure, rates, seed=seed, options=options, max_cut_sets=sys.maxsize if all_cut_sets else MAX_CUT_SETS
    )
    state = structure.steady.start.state
    start = summarise_input(case, state).with_dependencies(get_graph(state, case.model))
    start = replace(start, notes=tuple(add_notes_on_all_pools(start.notes, state.cluster)))
    start = start.with_external_controllers(state, workloads_on_nodes(state, range(len(state.nodes))))
    start = start.with_node_failures(state, namespace)
    notes = [note for note in start.notes if note.reason != FOR_AVAILABILITY]
    keys = [*structure.subjects, *(subject.key for subject in structure.failing)]
    for name in sorted(set(not_in_product).difference(keys)):
        notes.append(
            Note(category=NO_EFFECT, subject=f"not_in_product {name}", reason=suggest_name(name, keys), first=True)
        )
    worst_parts = solved.rank_parts(PRODUCT)[:1]
    result = Availability(
        availability=AVAILABILITY.build(map(solved.availability_row, solved.keys)),
        cut_sets=CUT_SETS.build(row for key in solved.keys for row in solved.cut_set_rows(key)),
        importance=IMPORTANCE.build(row for key in solved.keys for row in solved.importance_rows(key)),
        fix_first=FIX_FIRST.build(solved.fix_rows()),
        failure_rates=FAILURE_RATES.build(_rate_rows(structure.system, rates)),
        recovery_times=RECOVERIES.build(recovery_rows(structure)),
        product=tuple(subject for subject in structure.product if subject not in structure.failing),
        background=structure.background,
        not_in_product=structure.not_in_product,
        shut_out=structure.shut_out,
        unneeded=structure.unneeded,
        doubts=tuple(doubt.text for doubt in structure.caveats),
        restores=structure.restores,
        failing=tuple(subject.key for subject in structure.failing),
        lost_nodes=tuple(state.nodes[node].name for node in state.node_down.nonzero()[0]),
        options=tuple(options),
        lose_arguments=tuple(solved.lose_arguments(worst_parts)),
        scenarios={
            name: build_scenario(structure.steady, (structure.failures[part] for part in parts))
            for parts, name in solved.scenario_files.items()
        },
        seed=seed,
        beginning=replace(start, notes=(*solved.notes(), *notes)),
        case=case,
    )
    result = replace(
        result, fixes=tabulate_fixes([*_list_fixes(result, structure, worst_parts), *list_gap_needs(result.beginning)])
    )
    if case.without_plan:
        before = availability(case.without_plan, seed=seed, namespace=namespace, not_in_product=not_in_product)
        if set(before.failing) == set(result.failing):  # the overall downtime leaves those out
            result = replace(result, down_minutes_without_plan=before.down_minutes)
    return result


def _list_fixes(result: Availability, structure: ClusterFaultTree, worst_parts: Sequence[int]) -> Iterator[Fix]:
    if result.failing:
        yield advise_on_present_outages()
    if worst_parts and (gains := result.fix_first.records()[0]).gain_minutes >= MIN_SAVING_MINUTES:
        yield from advise_on_part(structure, worst_parts[0], gains, _list_tied_parts(result))
    if result.control_plane_cut_set:
        yield advise_on_control_plane()


def _list_tied_parts(result: Availability) -> list[str]:
    """Return the part that causes the most downtime, and then those that cause about as much."""
    worst = result.fix_first.records()[0].part
    shares = {row.part: row.fussell_vesely for row in result.importance.records() if row.kind == PRODUCT}
    least = (1 - TIE) * shares.pop(worst, math.inf)
    return [worst, *(part for part, share in shares.items() if share >= least)]


def _solve_or_approximate(system: FaultTree) -> dict[str, ExactSolution | RareEventApproximation]:
    """Solve each subject exactly, or else by the rare-event approximation. Omit those for which both fail."""
    exact = solve_each(system, MAX_CUT_SET_ORDER)
    solved = {gate: exact.get(key) for key, gate in system.subjects.items()}
    causes = {
        key: exact.get(key) or approximate(system, key, MAX_CUT_SET_ORDER, solved=solved) for key in system.subjects
    }
    return {key: result for key, result in causes.items() if result}


def _estimate_within_bounds(solution: ExactSolution | RareEventApproximation, seed: int) -> UnavailabilitySample:
    """Return the unavailability of *solution* with its confidence interval.

    An exact solution gives its value and an interval of zero width. An approximation gives a Monte Carlo estimate,
    drawn with *seed*, that lies within its analytic bounds.
    """
    if isinstance(solution, ExactSolution):
        return UnavailabilitySample(solution.unavailability, *solution.bounds)
    return solution.any_of.sample(Streams(seed).generator("availability/overlaps"))


def _list_file_options(paths: Input) -> list[str]:
    """Return the options ``-f`` that give another command the same *paths*. A loaded Case has none."""
    files = [paths] if isinstance(paths, str | Path) else paths
    return [word for file in files for word in ("-f", str(file))] if isinstance(files, Sequence) else []


def _rate_rows(system: FaultTree, rates: Mapping[str, PartRate]) -> Iterator[FailureRateRow]:
    """Yield the rows of the ``failure_rates`` table, one per kind of part."""
    counts = Counter(system.parts[part].kind for part in parts_below(system, system.subjects.values()))
    for kind, rate in rates.items():
        if rate.is_default:
            origin = "default"
        else:
            origin = "chosen" if rate.is_assumed else "stated"
        yield FailureRateRow(
            kind=kind,
            parts=counts[kind],
            mtbf_s=rate.mtbf_s,
            shortest_repair_s=rate.repair_s[0],
            longest_repair_s=rate.repair_s[1],
            origin=origin,
            source=rate.source,
        )


def parts_below(system: FaultTree, gates: Iterable[int]) -> set[int]:
    """Return the indices of the parts that *gates* depend on."""
    return {system.effects[event].part for event in system.formula.events_below(gates)}


class _SolvedSubjects:
    """Solves and samples every subject of a fault tree, and turns the results into table rows.

    ``keys`` lists the subjects in table order: the product first, then by decreasing unavailability.
    """

    def __init__(
        self,
        structure: ClusterFaultTree,
        rates: Mapping[str, PartRate],
        *,
        seed: int,
        options: Sequence[str],
        max_cut_sets: int,
    ):
        self.max_cut_sets = max_cut_sets
        self.structure, self.system, self.rates, self.options = structure, structure.system, rates, options
        # One call for both kinds of gates computes the states of each part only once.
        inferred = {WITH_INFERRED + key: gate for key, gate in structure.may_fail.items()}
        solved = _solve_or_approximate(replace(self.system, subjects=self.system.subjects | inferred))
        self.solutions = {key: solved[key] for key in self.system.subjects if key in solved}
        self.exact = {key: solution for key, solution in self.solutions.items() if isinstance(solution, ExactSolution)}
        self.unavailability_with_inferred = {
            key.removeprefix(WITH_INFERRED): _estimate_within_bounds(solved[key], seed).unavailability
            for key in inferred
            if key in solved
        }
        only_checks = len(self.solutions) == len(structure.subjects)
        precision, events = (PRECISION_TO_CHECK, EVENTS_TO_CHECK) if only_checks else (PRECISION, EVENTS)
        self.sampled = estimate(self.system, seed=seed, precision=precision, events=events)
        for key in self.solutions.keys() - self.exact.keys():
            self.sampled[key] = replace(
                self.sampled[key], **_estimate_within_bounds(self.solutions[key], seed)._asdict()
            )
        self.keys = sorted(
            structure.subjects, key=lambda key: (key != PRODUCT, -round_for_ranking(self._unavailability(key)), key)
        )
        likeliest = self.solutions[PRODUCT].cut_sets.worst(MAX_SCENARIOS) if PRODUCT in self.solutions else []
        self.scenario_files = {cut_set.parts: f"cut-set-{rank}.yaml" for rank, cut_set in enumerate(likeliest, 1)}
        self.targets = _lose_targets(structure)

    def availability_row(self, key: str) -> AvailabilityRow:
        """Build the row of the ``availability`` table for the subject *key*."""
        sampled, exact, inferred = self.sampled[key], self.exact.get(key), self.unavailability_with_inferred.get(key)
        unavailability, members = self._unavailability(key), self.structure.product if key == PRODUCT else ()
        bounds = [share * YEAR_MINUTES for share in self.solutions[key].bounds] if key in self.solutions else None
        if exact:
            method = EXACT
        else:
            method = BOUNDS if bounds else sampled.method
        return AvailabilityRow(
            kind=self.structure.subjects[key].kind,
            subject=self.structure.subjects[key].name,
            available_percent=100 * (1 - unavailability),
            down_minutes=unavailability * YEAR_MINUTES,
            method=method,
            sampled_low_minutes=sampled.low * YEAR_MINUTES,
            sampled_high_minutes=sampled.high * YEAR_MINUTES,
            year_p50_minutes=sampled.year_minutes[0.5],
            year_p90_minutes=sampled.year_minutes[0.9],
            year_p99_minutes=sampled.year_minutes[0.99],
            outages_per_year=exact.outages_per_s * YEAR_S if exact else sampled.outages_per_year,
            outage_p50_s=sampled.outage_s[0.5],
            outage_p90_s=sampled.outage_s[0.9],
            outage_p99_s=sampled.outage_s[0.99],
            may_be_down_minutes=None if inferred is None else max(inferred, unavailability) * YEAR_MINUTES,
            least_minutes=bounds[0] if bounds else None,
            most_minutes=bounds[1] if bounds else None,
            chosen_rates=self._assumed_kinds_for_subject(key),
            left_out=tuple(member.key for member in members if member in self.structure.failing),
        )

    def cut_set_rows(self, key: str) -> Iterator[CutSetRow]:
        """Yield the rows of the ``cut_sets`` table for the subject *key*, most downtime first."""
        solution = self.solutions.get(key)
        if solution is None or not solution.unavailability:
            return
        for cut_set in solution.cut_sets.worst(self.max_cut_sets):
            yield CutSetRow(
                kind=self.structure.subjects[key].kind,
                subject=self.structure.subjects[key].name,
                parts=join_sentences((self.structure.failures[part].title for part in cut_set.parts), PART_SEPARATOR),
                order=len(cut_set.parts),
                down_minutes=cut_set.unavailability * YEAR_MINUTES,
                share_percent=100 * cut_set.unavailability / solution.unavailability,
                chosen_rates=self._assumed_kinds(cut_set.parts),
                scenario=self.scenario_files.get(cut_set.parts, ""),
                command=self._lose_command(cut_set.parts),
            )

    def importance_rows(self, key: str) -> Iterator[PartImportanceRow]:
        """Yield the rows of the ``importance`` table for the subject *key*, most important part first."""
        assumed_kinds = self._assumed_kinds_for_subject(key)
        for part in self.rank_parts(key):
            importance = self.solutions[key].importance[part]
            yield PartImportanceRow(
                kind=self.structure.subjects[key].kind,
                subject=self.structure.subjects[key].name,
                part=self.structure.failures[part].title,
                birnbaum=importance.birnbaum,
                fussell_vesely=importance.fussell_vesely,
                chosen_rates=assumed_kinds,
            )

    def fix_rows(self) -> Iterator[FixFirstRow]:
        """Yield the rows of the ``fix_first`` table: the parts that cause the most overall downtime."""
        stops = defaultdict[tuple[int, ...], list[str]](list)
        for key in (key for key in self.keys if key in self.exact and key != PRODUCT):
            for parts in (parts for parts in self.exact[key].cut_sets.unavailability if len(parts) == 1):
                stops[parts].append(key)
        for rank, part in enumerate(self.rank_parts(PRODUCT)[:MAX_FIXES], 1):
            importance = self.solutions[PRODUCT].importance[part]
            yield FixFirstRow(
                rank=rank,
                part=self.structure.failures[part].title,
                gain_minutes=importance.gain * YEAR_MINUTES,
                faster_gain_minutes=importance.gain_if_faster * YEAR_MINUTES,
                stops=listed(stops[part,], 2) if stops[part,] else "",
                chosen_rates=self._assumed_kinds_for_subject(PRODUCT),
                command=self._lose_command([part]),
            )

    def notes(self) -> Iterator[Note]:
        """Yield notes on assumptions, on Model fields without effect, and on results that the tables lack."""
        for subject, assumption in self.structure.notes:
            yield Note(category=ASSUMED, subject=subject, reason=assumption)
        for why in self.structure.shut_out:
            yield Note(category=ASSUMED, subject="already down", reason=why)
        if names := self.structure.unneeded:
            yield Note(category=ASSUMED, subject=", ".join(names), reason="not counted overall; no known dependants")
        for doubt in self.structure.caveats:
            yield Note(category=UNKNOWN, subject="additional downtime", reason=doubt.text, no_gap=NoGap.JUDGED)
        used = {self.system.parts[part].kind for part in parts_below(self.system, self.system.subjects.values())}
        for rate in self.structure.steady.start.case.model.failure_rates:
            for kind in (kind for kind, target in TARGETS.items() if target == rate.target and kind not in used):
                reason = f"nothing depends on {PART_DESCRIPTIONS[kind]}"
                yield Note(category=NO_EFFECT, subject=f"failureRates of {rate.target}", reason=reason, first=True)
        model = self.structure.steady.start.case.model
        if model.dns and has_dns_failover(model.dns) and not model.edges:
            yield Note(category=NO_EFFECT, subject="dns", reason="the Model has no edges to fail over to", first=True)
        if keys := [key for key in self.solutions if key not in self.exact]:
            subject = f"cut sets of {listed(keys)} never overlap"
            yield Note(category=ASSUMED, subject=subject, reason="too large to solve analytically")
        sets = {key: solution.cut_sets for key, solution in self.solutions.items()}
        incomplete = {
            f"only the top {MAX_CUT_SETS} are listed; use --all-cut-sets": [
                key for key in sets if len(sets[key]) > self.max_cut_sets
            ],
            f"too many sets of {MAX_CUT_SET_ORDER} components to list": [
                key for key in sets if sets[key].order < MAX_CUT_SET_ORDER
            ],
        }
        for reason, keys in incomplete.items():
            if keys:
                yield Note(
                    category=UNKNOWN, subject=f"more cut sets of {listed(keys)}", reason=reason, no_gap=NoGap.NOT_ASKED
                )
        if keys := [key for key in self.structure.may_fail if key not in self.unavailability_with_inferred]:
            subject = f"downtime from inferred dependencies of {listed(keys)}"
            yield Note(category=UNKNOWN, subject=subject, reason="too large to solve analytically", no_gap=NoGap.JUDGED)

    def _unavailability(self, key: str) -> float:
        """Return the unavailability of the subject *key*: exact if available, otherwise sampled."""
        return (self.exact.get(key) or self.sampled[key]).unavailability

    def rank_parts(self, key: str) -> list[int]:
        """Return the indices of the parts that cause downtime of the subject *key*, most downtime first."""
        importance = self.solutions[key].importance if key in self.solutions else {}
        return sorted(
            (part for part in importance if importance[part].gain > 0),
            key=lambda part: -round_for_ranking(importance[part].gain),
        )

    def _assumed_kinds(self, parts: Iterable[int]) -> Joined:
        """Return the kinds of *parts* whose failure rates are defaults or assumed, as a table cell."""
        return Joined(tuple(assumed_kinds(self.rates, (self.system.parts[part].kind for part in parts))))

    def _assumed_kinds_for_subject(self, key: str) -> Joined:
        """Return the kinds of parts with default or assumed failure rates that the subject *key* depends on."""
        return self._assumed_kinds(parts_below(self.system, [self.system.subjects[key]]))

    def _lose_command(self, parts: Sequence[int]) -> str:
        """Build the ``gxsim lose`` command that fails *parts*. Return an empty string if it cannot target them all."""
        arguments = self.lose_arguments(parts)
        return shlex.join(["gxsim", "lose", *arguments, *self.options]) if arguments else ""

    def lose_arguments(self, parts: Sequence[int]) -> list[str]:
        """Return the arguments that make ``gxsim lose`` fail *parts*, or an empty list if it cannot target them all."""
        if not parts or not self.targets.keys() >= set(parts):
            return []
        duration = human_duration(max(self.structure.failures[part].duration_s for part in parts))
        rest, words = self.structure.steady, [*(self.targets[part] for part in parts), "--for", duration]
        if rest.changed:
            words += ["--at", f"{datetime.fromtimestamp(round(rest.start.case.began_unix_s) + rest.at_s, UTC):%H:%M}"]
        return words


def _lose_targets(structure: ClusterFaultTree) -> dict[int, str]:
    """Map the index of each part that ``gxsim lose`` can fail to its command-line target."""
    state, target_by_part = structure.steady.start.state, dict[int, str]()
    areas = [target for target in list_targets(state) if target.kind in ("Zone", "Region")]
    for index, failure in enumerate(structure.failures):
        part, selector = failure.part, failure.fault.selector
        if part.kind == NODE:
            target_by_part[index] = ObjectTarget(kind="Node", name=part.name).qualified_name
        elif selector.pods:
            namespace, _, name = part.name.partition("/")
            target_by_part[index] = ObjectTarget(kind="Pod", name=name, namespace=namespace).qualified_name
        elif part.kind == ZONE and selector.failure_domains:
            target_by_part[index] = ObjectTarget(kind=DOMAIN, name=part.name).qualified_name
        elif part.kind == ZONE and len(named := [area for area in areas if area.name == part.name]) == 1:
            target_by_part[index] = named[0].qualified_name
    return target_by_part
