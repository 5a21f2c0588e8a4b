"""Find the raises that lift the first limit on load, as candidates for ``try_fix``."""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.capacity.capacity_fixes import describe_raises
from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load.load_result import (
    FACTORS,
    HIGHEST,
    LOAD,
    LOW_FACTOR,
    N_MINUS_1,
    NOW,
    ZONE_DOWN,
    LoadLimits,
    format_multiple,
)
from gxsim.analysis.capacity.load_relief import Lever, LoadReliever, Relief
from gxsim.analysis.capacity.sizing.load_changes import LoadChanges, apply_raises, lift_quotas
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.fixes.advice.fix_sentences import name_field
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.commands.capacity.headroom.result import FirstLimit, HeadroomConcern
from gxsim.util.sentences import Option, gxsim_command

MAX_ROUNDS = 4  # of raising and measuring again; ``size --load`` goes further
LEAD = 2.0  # chosen: a raised limit lasts until this multiple of the load that fills it now
TOLERANCES = {NOW: FailureTolerance(), N_MINUS_1: FailureTolerance(nodes=1), ZONE_DOWN: FailureTolerance(zone=True)}
FAILURES = {N_MINUS_1: "node", ZONE_DOWN: "zone"}


def build_load_finding(load: LoadLimits, first: FirstLimit, placed: Placed) -> TrialFinding:
    """Return the finding for the *first* limit of *load*, which is that of the cluster *placed*."""
    situation, limit = first
    candidates = [draft_fix(propose_for_overload(limit.overloaded[0].cause), placed.case.cluster)]
    if raises := [] if limit.has_unknown_processes else _find_raises(load, first, placed):
        candidates = [refer_to_size(load, first)]
        # A higher request only helps together with the nodes to which it moves other pods.
        if all(relief.lever is not Lever.CPU_REQUEST for relief in raises):
            candidates.insert(0, _build_candidate(raises))

    def describe_gain(_: float, percent: float) -> str:
        article = "a different" if load.list_stops(situation) else "a"
        failure = f" with {article} {FAILURES[situation]} down" if situation in FAILURES else ""
        return f"then {format_multiple(round(100 / percent, 2))} {load.reference} fits{failure}"

    measure = Measure(LOAD.name, "load_percent", (("situation", situation),))
    return TrialFinding((HeadroomConcern.LOAD_LIMIT,), (measure,), candidates, describe_gain)


def falls_short(fix: Fix) -> bool:
    """Return True if *fix* was tried for the first limit on load, and leaves the present load above it."""
    return any(entry.measure.table == LOAD.name and (entry.after or 0.0) > 100 for entry in fix.findings)


def _choose_factor(load: LoadLimits, first: FirstLimit) -> float:
    """Return the load to raise for: just above the limit, and with a margin if the present load is close to it."""
    factor = FACTORS[bisect_right(FACTORS, first.limit.factor, hi=HIGHEST)]
    return max(factor, LOW_FACTOR if first.situation == NOW else 1.0) if load.is_tight else factor


def _find_raises(load: LoadLimits, first: FirstLimit, placed: Placed) -> list[Relief]:
    """Return the raises that lift the *first* limit, in the order found. Empty if none is for its workloads.

    If the present load is too much, the raised cluster is measured again until nothing more can be raised.
    """
    case, state, raises = placed.case, placed.state, list[Relief]()
    reliever, factor = LoadReliever(TOLERANCES[first.situation], len(state.nodes)), _choose_factor(load, first)
    for attempt in range(1, MAX_ROUNDS + 1):
        placer = LoadPlacer(state, case.model, case.profile, load.scope, case.began_unix_s)
        reliefs = [relief for relief in reliever.find_reliefs(placer, factor, lead=LEAD) if relief.changes]
        raises += [_leave_to_hpa(relief) if first.situation == NOW else relief for relief in reliefs]
        if not reliefs or first.limit.factor >= 1 or attempt == MAX_ROUNDS:
            break
        case = apply_raises(lift_quotas(case, state) if attempt == 1 else case, state, reliefs)
        state = place_case(case).state
    subjects = {entry.cause.subject for entry in first.limit.overloaded}
    return raises if any(relief.cause.subject in subjects for relief in raises) else []


def _leave_to_hpa(relief: Relief) -> Relief:
    """Raise only the maximum of an HPA that would exceed it. Without a failure, it has the time to add pods."""
    hpa = relief.cause.hpa
    is_capped = relief.lever is Lever.MIN_REPLICAS and hpa is not None and relief.amount > hpa.max_replicas
    return replace(relief, keeps_minimum=is_capped)


def _build_candidate(raises: Sequence[Relief]) -> Fix:
    last_changes = {name_field(change): change for relief in raises for change in relief.changes}
    return Fix(
        Label.TO_DO,
        "Raise " + describe_raises(LoadChanges(reliefs=raises, quotas={}, overload=None).raises, Option("-v")),
        changes=tuple(last_changes.values()),
        workloads=frozenset(str(relief.cause.subject) for relief in raises),
    )


def refer_to_size(load: LoadLimits, first: FirstLimit) -> Fix:
    """Return the advice to let ``size`` find all that it takes to lift the *first* limit."""
    options = [Option("--load", f"{load.scope.namespace}={_choose_factor(load, first):g}x".removeprefix("="))]
    options += [Option("--survive", FAILURES[first.situation])] if first.situation in FAILURES else []
    text = "Add the replicas, limits and nodes that the command below finds"
    return Fix(Label.TO_DO, text, commands=(gxsim_command("size", *options),))
