"""How many minutes a year each Service is down, and why: the function behind ``gxsim availability``."""

import shlex
import sys
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from gxsim.analysis.availability.fault_tree.bounds import Sample
from gxsim.analysis.availability.fault_tree.cut_sets import rounded
from gxsim.analysis.availability.fault_tree.exact import Exact, solve_each
from gxsim.analysis.availability.fault_tree.histories import YEAR_S
from gxsim.analysis.availability.fault_tree.rare_events import Approximation, approximate
from gxsim.analysis.availability.fault_tree.sampled import estimate
from gxsim.analysis.availability.fault_tree.system import System
from gxsim.analysis.availability.rates import NODE, TARGETS, WHAT_FAILS, ZONE, Rate, chosen_kinds, rates_of
from gxsim.analysis.availability.recovery_times import recovery_rows
from gxsim.analysis.availability.replay import AND, scenario_of
from gxsim.analysis.availability.structure import Structure, structure_of
from gxsim.analysis.availability.subjects import PRODUCT, Subject
from gxsim.analysis.availability.tables import AVAILABILITY, CUT_SETS, FAILURE_RATES, FIX_FIRST, IMPORTANCE, RECOVERIES
from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.external_controllers import workloads_on_nodes
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.result import Answer
from gxsim.loader.case import Case
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.scenario.targets import DOMAIN, Target, targets
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, Note
from gxsim.model.base.table import Joined, Table
from gxsim.model.spec.model import FOR_AVAILABILITY
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.failover import changes
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.rng import Streams
from gxsim.util.units import human_duration, listed

Row = dict[str, Any]
EXACT, BOUNDS = "exact", "bounds"
ORDER = 3  # most parts of a cut set
MOST_CUT_SETS = 1000  # rows of one subject
MOST_FIXES, MOST_SCENARIOS = 5, 10
PRECISION, PRECISION_TO_CHECK = 0.02, 0.05  # of sampled figures, as a share of their value
EVENTS, EVENTS_TO_CHECK = 10_000_000, 2_000_000  # that are sampled at most; fewer where no figure rests on them
YEAR_MINUTES = YEAR_S / 60


@dataclass(frozen=True, slots=True, kw_only=True)
class Availability(Answer):
    """The long run of ``case`` at its ``failure_rates``; what is sampled comes from ``seed``.

    ``failing`` are the subjects that are down without any failure, and have no rows. ``scenarios`` are the documents
    that play the likeliest cut sets of the product, by the names of their files. ``product`` names what that
    consists of, and ``doubts`` say why it may be down for longer. The ``lost_nodes`` are down in the input, and stay
    so. ``options`` give another command the same input. ``restores`` says of each workload whose data a failed disk
    erases whether the time of its restore is known. ``shut_out`` says why users cannot reach subjects whose pods
    work; ``unneeded`` are the workloads that the product is not known to need. ``lose_arguments`` make
    ``gxsim lose`` simulate the first part of ``fix_first``; they are empty where it cannot.
    """

    availability: Table
    cut_sets: Table
    importance: Table
    fix_first: Table
    failure_rates: Table
    recovery_times: Table
    product: tuple[Subject, ...]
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
    beginning: Beginning
    case: Case

    @property
    def unmeasured_rates(self) -> str:
        """``default failure rates (zone) and assumed failure rates (node)``; empty if it uses neither."""
        used = [rate for rate in self.failure_rates.rows() if rate["parts"]]
        groups = []
        for origin, adjective in (("default", "default"), ("chosen", "assumed")):
            if kinds := [rate["kind"] for rate in used if rate["origin"] == origin]:
                groups.append(f"{adjective} failure rates ({', '.join(kinds)})")
        return " and ".join(groups)


@collector_paused()
def availability(
    paths: Input,
    *,
    seed: int | None = None,
    all_cut_sets: bool = False,
    namespace: str = "",
    not_in_product: Collection[str] = (),
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Availability:
    """How much of the time the product and each Service, path, consensus group and channel of *paths* is down.

    Parts fail at the ``failureRates`` of the Model, else at default rates. *seed* is that of the sampled figures;
    without one the scenario's. Of each subject the likeliest 1000 cut sets are listed, or *all_cut_sets*.
    With *namespace* the product consists of its paths or Services; what these need elsewhere still fails.
    It does without the subjects *not_in_product*, such as ``["Service shop/admin"]``, unless it has no others.
    The other arguments are as for ``place``. Raises ScenarioError.
    """
    case = case_of(paths, node_shapes, variables, scheduler, strict=strict)
    rates, seed = rates_of(case), case.scenario.seed if seed is None else seed
    structure = structure_of(case, rates, namespace, not_in_product=not_in_product)
    options = _options(paths, node_shapes, scheduler, variables or {})
    solved = _Solved(structure, rates, seed=seed, options=options, most=sys.maxsize if all_cut_sets else MOST_CUT_SETS)
    state = structure.rest.start.state
    start = beginning(case, state).with_needs(graph_of(state, case.model))
    start = start.with_external_controllers(state, workloads_on_nodes(state, range(len(state.nodes))))
    notes = [note for note in start.notes if note.reason != FOR_AVAILABILITY]
    keys = [*structure.subjects, *(subject.key for subject in structure.failing)]
    for name in sorted(set(not_in_product).difference(keys)):
        notes.append(
            Note(category=NO_EFFECT, subject=f"not_in_product {name}", reason=unknown_name(name, keys), first=True)
        )
    return Availability(
        availability=AVAILABILITY.table(map(solved.figures, solved.keys)),
        cut_sets=CUT_SETS.table(row for key in solved.keys for row in solved.cut_sets(key)),
        importance=IMPORTANCE.table(row for key in solved.keys for row in solved.importance(key)),
        fix_first=FIX_FIRST.table(solved.fixes()),
        failure_rates=FAILURE_RATES.table(_rate_rows(structure.system, rates)),
        recovery_times=RECOVERIES.table(recovery_rows(structure)),
        product=tuple(subject for subject in structure.product if subject not in structure.failing),
        not_in_product=structure.not_in_product,
        shut_out=structure.shut_out,
        unneeded=structure.unneeded,
        doubts=tuple(doubt.text for doubt in structure.doubts),
        restores=structure.restores,
        failing=tuple(subject.key for subject in structure.failing),
        lost_nodes=tuple(state.nodes[node].name for node in state.node_down.nonzero()[0]),
        options=tuple(options),
        lose_arguments=tuple(solved.lose_arguments(solved.by_gain(PRODUCT)[:1])),
        scenarios={
            name: scenario_of(structure.rest, (structure.failures[part] for part in parts))
            for parts, name in solved.files.items()
        },
        seed=seed,
        beginning=replace(start, notes=(*solved.notes(), *notes)),
        case=case,
    )


def exact_results(system: System) -> dict[str, Exact]:
    """Those of the subjects of *system* that are not too large."""
    return {key: result for key, result in solve_each(system, ORDER).items() if isinstance(result, Exact)}


def _causes_of(system: System) -> dict[str, Exact | Approximation]:
    exact = exact_results(system)
    solved = {gate: exact.get(key) for key, gate in system.subjects.items()}
    causes = {key: exact.get(key) or approximate(system, key, ORDER, solved=solved) for key in system.subjects}
    return {key: result for key, result in causes.items() if result}


def _between_bounds(causes: Exact | Approximation, seed: int) -> Sample:
    if isinstance(causes, Exact):
        return Sample(causes.unavailability, *causes.bounds)
    return causes.any_of.sample(Streams(seed).generator("availability/overlaps"))


def _options(
    paths: Input, node_shapes: str | Sequence[str], scheduler: str | Path | None, variables: Mapping[str, str]
) -> list[str]:
    """The words that give another command the same input; a Case has none."""
    files = [paths] if isinstance(paths, str | Path) else paths if isinstance(paths, Sequence) else []
    values: dict[str, Iterable[object]] = {
        "-f": files,
        "--node-shape": [node_shapes] if isinstance(node_shapes, str) else node_shapes,
        "--scheduler-config": filter(None, [scheduler]),
        "--set-var": [f"{name}={value}" for name, value in variables.items()],
    }
    return [word for option, given in values.items() for value in given for word in (option, str(value))]


def _rate_rows(system: System, rates: Mapping[str, Rate]) -> Iterator[Row]:
    counts = Counter(system.parts[part].kind for part in parts_below(system, system.subjects.values()))
    for kind, rate in rates.items():
        yield {
            "kind": kind,
            "parts": counts[kind],
            "mtbf_s": rate.mtbf_s,
            "shortest_repair_s": rate.repair_s[0],
            "longest_repair_s": rate.repair_s[1],
            "origin": "default" if rate.is_default else "chosen" if rate.is_chosen else "stated",
            "source": rate.source,
        }


def parts_below(system: System, gates: Iterable[int]) -> set[int]:
    """The parts that *gates* depend on."""
    return {system.effects[event].part for event in system.formula.events_of(gates)}


class _Solved:
    """The subjects of *structure*, solved and sampled, as rows; ``keys`` has the product first, then the worst."""

    def __init__(
        self, structure: Structure, rates: Mapping[str, Rate], *, seed: int, options: Sequence[str], most: int
    ):
        self.most_cut_sets = most
        self.structure, self.system, self.rates, self.options = structure, structure.system, rates, options
        self.causes = _causes_of(self.system)
        self.exact = {key: causes for key, causes in self.causes.items() if isinstance(causes, Exact)}
        inferred = _causes_of(replace(self.system, subjects=structure.may_fail))
        self.if_inferred = {key: _between_bounds(causes, seed).unavailability for key, causes in inferred.items()}
        only_checks = len(self.causes) == len(structure.subjects)
        precision, events = (PRECISION_TO_CHECK, EVENTS_TO_CHECK) if only_checks else (PRECISION, EVENTS)
        self.sampled = estimate(self.system, seed=seed, precision=precision, events=events)
        for key in self.causes.keys() - self.exact.keys():
            self.sampled[key] = replace(self.sampled[key], **_between_bounds(self.causes[key], seed)._asdict())
        self.keys = sorted(structure.subjects, key=lambda key: (key != PRODUCT, -rounded(self._best(key)), key))
        likeliest = self.causes[PRODUCT].cut_sets.worst(MOST_SCENARIOS) if PRODUCT in self.causes else []
        self.files = {one.parts: f"cut-set-{rank}.yaml" for rank, one in enumerate(likeliest, 1)}
        self.targets = _targets_of(structure)

    def figures(self, key: str) -> Row:
        sampled, exact, inferred = self.sampled[key], self.exact.get(key), self.if_inferred.get(key)
        unavailability, members = self._best(key), self.structure.product if key == PRODUCT else ()
        bounds = [share * YEAR_MINUTES for share in self.causes[key].bounds] if key in self.causes else None
        return {
            **self._subject(key),
            "available_percent": 100 * (1 - unavailability),
            "down_minutes": unavailability * YEAR_MINUTES,
            "method": EXACT if exact else BOUNDS if bounds else sampled.method,
            "sampled_low_minutes": sampled.low * YEAR_MINUTES,
            "sampled_high_minutes": sampled.high * YEAR_MINUTES,
            **{f"year_p{round(100 * share)}_minutes": minutes for share, minutes in sampled.year_minutes.items()},
            "outages_per_year": exact.outages_per_s * YEAR_S if exact else sampled.outages_per_year,
            **{f"outage_p{round(100 * share)}_s": length_s for share, length_s in sampled.outage_s.items()},
            "may_be_down_minutes": None if inferred is None else max(inferred, unavailability) * YEAR_MINUTES,
            "least_minutes": bounds and bounds[0],
            "most_minutes": bounds and bounds[1],
            "chosen_rates": self._chosen_of(key),
            "left_out": tuple(one.key for one in members if one in self.structure.failing),
        }

    def cut_sets(self, key: str) -> Iterator[Row]:
        causes = self.causes.get(key)
        if causes is None or not causes.unavailability:
            return
        for cut_set in causes.cut_sets.worst(self.most_cut_sets):
            yield {
                **self._subject(key),
                "parts": AND.join(self.structure.failures[part].title for part in cut_set.parts),
                "order": len(cut_set.parts),
                "down_minutes": cut_set.unavailability * YEAR_MINUTES,
                "share_percent": 100 * cut_set.unavailability / causes.unavailability,
                "chosen_rates": self._chosen(cut_set.parts),
                "scenario": self.files.get(cut_set.parts, ""),
                "command": self._command(cut_set.parts),
            }

    def importance(self, key: str) -> Iterator[Row]:
        chosen = self._chosen_of(key)
        for part in self.by_gain(key):
            importance = self.causes[key].importance[part]
            yield {
                **self._subject(key),
                "part": self.structure.failures[part].title,
                "birnbaum": importance.birnbaum,
                "fussell_vesely": importance.fussell_vesely,
                "chosen_rates": chosen,
            }

    def fixes(self) -> Iterator[Row]:
        stops = defaultdict[tuple[int, ...], list[str]](list)
        for key in (key for key in self.keys if key in self.exact and key != PRODUCT):
            for parts in (parts for parts in self.exact[key].cut_sets.unavailability if len(parts) == 1):
                stops[parts].append(key)
        for rank, part in enumerate(self.by_gain(PRODUCT)[:MOST_FIXES], 1):
            importance = self.causes[PRODUCT].importance[part]
            yield {
                "rank": rank,
                "part": self.structure.failures[part].title,
                "gain_minutes": importance.gain * YEAR_MINUTES,
                "faster_gain_minutes": importance.gain_if_faster * YEAR_MINUTES,
                "stops": listed(stops[part,], 2) if stops[part,] else "",
                "chosen_rates": self._chosen_of(PRODUCT),
                "command": self._command([part]),
            }

    def notes(self) -> Iterator[Note]:
        """What the structure assumes, and what the tables lack."""
        for subject, assumption in self.structure.notes:
            yield Note(category=ASSUMED, subject=subject, reason=assumption)
        for why in self.structure.shut_out:
            yield Note(category=ASSUMED, subject="already down", reason=why)
        if names := self.structure.unneeded:
            yield Note(category=ASSUMED, subject=", ".join(names), reason="not counted overall; no known dependants")
        for doubt in self.structure.doubts:
            yield Note(category=UNKNOWN, subject="additional downtime", reason=doubt.text)
        used = {self.system.parts[part].kind for part in parts_below(self.system, self.system.subjects.values())}
        for rate in self.structure.rest.start.case.model.failure_rates:
            for kind in (kind for kind, target in TARGETS.items() if target == rate.target and kind not in used):
                reason = f"nothing depends on {WHAT_FAILS[kind]}"
                yield Note(category=NO_EFFECT, subject=f"failureRates of {rate.target}", reason=reason, first=True)
        model = self.structure.rest.start.case.model
        if model.dns and changes(model.dns) and not model.edges:
            yield Note(category=NO_EFFECT, subject="dns", reason="the Model has no edges to fail over to", first=True)
        if keys := [key for key in self.causes if key not in self.exact]:
            subject = f"cut sets of {listed(keys)} never overlap"
            yield Note(category=ASSUMED, subject=subject, reason="too large to solve analytically")
        sets = {key: causes.cut_sets for key, causes in self.causes.items()}
        lacking = {
            f"only the top {MOST_CUT_SETS} are listed; use --all-cut-sets": [
                key for key in sets if len(sets[key]) > self.most_cut_sets
            ],
            f"too many sets of {ORDER} components to list": [key for key in sets if sets[key].order < ORDER],
        }
        for reason, keys in lacking.items():
            if keys:
                yield Note(category=UNKNOWN, subject=f"more cut sets of {listed(keys)}", reason=reason)
        if keys := [key for key in self.structure.may_fail if key not in self.if_inferred]:
            subject = f"downtime from inferred dependencies of {listed(keys)}"
            yield Note(category=UNKNOWN, subject=subject, reason="too large to solve analytically")

    def _best(self, key: str) -> float:
        return (self.exact.get(key) or self.sampled[key]).unavailability

    def _subject(self, key: str) -> Row:
        return {"kind": self.structure.subjects[key].kind, "subject": self.structure.subjects[key].name}

    def by_gain(self, key: str) -> list[int]:
        """The parts whose failures cost the subject time, the most first."""
        importance = self.causes[key].importance if key in self.causes else {}
        return sorted(
            (part for part in importance if importance[part].gain > 0), key=lambda p: -rounded(importance[p].gain)
        )

    def _chosen(self, parts: Iterable[int]) -> Joined:
        return Joined(tuple(chosen_kinds(self.rates, (self.system.parts[part].kind for part in parts))))

    def _chosen_of(self, key: str) -> Joined:
        return self._chosen(parts_below(self.system, [self.system.subjects[key]]))

    def _command(self, parts: Sequence[int]) -> str:
        """The ``gxsim lose`` in which *parts* fail; empty where it cannot name one of them."""
        arguments = self.lose_arguments(parts)
        return shlex.join(["gxsim", "lose", *arguments, *self.options]) if arguments else ""

    def lose_arguments(self, parts: Sequence[int]) -> list[str]:
        """Return the targets and times that make ``gxsim lose`` fail *parts*, or nothing if it cannot."""
        if not parts or not self.targets.keys() >= set(parts):
            return []
        duration = human_duration(max(self.structure.failures[part].duration_s for part in parts))
        rest, words = self.structure.rest, [*(self.targets[part] for part in parts), "--for", duration]
        if rest.changed:
            words += ["--at", f"{datetime.fromtimestamp(round(rest.start.case.began_unix_s) + rest.at_s, UTC):%H:%M}"]
        return words


def _targets_of(structure: Structure) -> dict[int, str]:
    """How ``gxsim lose`` names each part that it can let fail."""
    state, written = structure.rest.start.state, dict[int, str]()
    areas = [target for target in targets(state) if target.kind in ("Zone", "Region")]
    for index, failure in enumerate(structure.failures):
        part, selector = failure.part, failure.fault.selector
        if part.kind == NODE:
            written[index] = Target(kind="Node", name=part.name).written
        elif selector.pods:
            namespace, _, name = part.name.partition("/")
            written[index] = Target(kind="Pod", name=name, namespace=namespace).written
        elif part.kind == ZONE and selector.failure_domains:
            written[index] = Target(kind=DOMAIN, name=part.name).written
        elif part.kind == ZONE and len(named := [area for area in areas if area.name == part.name]) == 1:
            written[index] = named[0].written
    return written
