"""Size a cluster for a changed load: raise what binds, choose nodes for the new pods, and measure again."""

from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import replace
from fractions import Fraction

from gxsim.analysis.capacity.changes import ChangedInput, with_waiting_ordinals
from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load_relief import MARGIN, MAX_ATTEMPTS, Lever, LoadReliever, Relief
from gxsim.analysis.capacity.sizing.load_changes import LoadChanges, apply_raises, lift_quotas
from gxsim.analysis.capacity.sizing.result import REMOVED, Sizing
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.required_quotas import round_quota
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fit.utilisation.extrapolation import find_capacity_range
from gxsim.analysis.fit.utilisation.meter import has_load
from gxsim.analysis.inputs.rollout_run import find_unfinished_rollouts
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.demand.workloads import get_demand
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.util.units import Quantity
lazy from gxsim.analysis.capacity.load_objectives import keep_missed_objectives, notes_on_objectives


def size_for_load(
    changed: ChangedInput, solve: Callable[[ChangedInput], Sizing], survive: FailureTolerance, suite: Suite
) -> Sizing:
    """Return the nodes that *solve* finds for *changed*, once its workloads carry the load after failures to *survive*.

    They are then raised further until they meet the objectives of *suite*.
    If no nodes fit the raised workloads, the answer is the last one that fits, with the overload that remains.
    """
    first = answer = solve(changed)
    if not (first.passed and first.state and has_load(changed.case.model, first.state)):
        return qualify_for_load(first, changed.case, suite)
    sized = changed.case
    reliever, reliefs = LoadReliever(survive, first.present), list[Relief]()
    quotas = Admission(first.state).quotas.items()
    limits = {f"{namespace}/{name}": quota.hard for namespace, by_name in quotas for name, quota in by_name.items()}
    unfinished = len(find_unfinished_rollouts(first.state))
    for attempt in range(1, MAX_ATTEMPTS + 1):
        case = changed.case
        state = place_case(case).state if answer.is_enough or answer.state is None else answer.state
        placer = LoadPlacer(state, case.model, case.profile, None, case.began_unix_s)
        found = reliever.find_reliefs(placer, 1.0, attempt=attempt)
        planned = answer.addition.case if answer.addition else case
        checks_objectives = not found and suite.objectives and not answer.is_interrupted
        if checks_objectives and keep_missed_objectives(reliever, planned, suite):
            found = reliever.find_reliefs(placer, 1.0, attempt=attempt)
        raises = [relief for relief in found if relief.lever is not Lever.DECIDE]
        reliefs += [relief for relief in found if relief.lever is Lever.DECIDE]
        if not raises or answer.is_interrupted:
            break
        case = apply_raises(lift_quotas(case, first.state) if answer is first else case, state, raises)
        changed = replace(changed, case=with_waiting_ordinals(case))
        resized = solve(changed)
        if not (resized.passed and resized.state) or len(find_unfinished_rollouts(resized.state)) > unfinished:
            break
        answer, sized, reliefs = resized, changed.case, [*reliefs, *raises]
    if reliefs:
        exceeded = {} if answer is first or answer.state is None else _find_exceeded_quotas(answer.state, limits)
        answer = replace(answer, load_changes=LoadChanges(reliefs=reliefs, quotas=exceeded, overload=first.overload))
    return qualify_for_load(answer, sized, suite)


def qualify_for_load(answer: Sizing, case: Case, suite: Suite) -> Sizing:
    """Record how far the *answer* for the loaded *case* extrapolates, and which objectives of *suite* it may miss."""
    if answer.state is None:
        return answer
    demand = get_demand(answer.state, case.model.usage)
    factors = [factor for entry, factor in zip(demand.entries, demand.load_factors, strict=True) if entry.is_measured]
    answer = replace(answer, load_range=find_capacity_range(float(max(factors, default=1.0)), 1.0))
    if not suite.objectives or answer.is_interrupted:
        return answer
    removed = [row.shape for row in answer.records_of(REMOVED)]
    notes = list(notes_on_objectives(answer.addition.case if answer.addition else case, removed, suite))
    return replace(answer, beginning=answer.beginning.with_notes(notes))


def _find_exceeded_quotas(state: ClusterState, limits: Mapping[str, Quantities]) -> dict[str, Quantities]:
    """Return new values for those of *limits* that the pods of *state* exceed, with a margin for rollouts."""
    admission, raised = Admission(state), defaultdict[str, Quantities](dict)
    for key, hard in limits.items():
        namespace, _, name = key.partition("/")
        for resource, used in admission.quota_usage(state, namespace, 0.0).get(name, {}).items():
            if resource in hard and used.value > hard[resource].value:
                raised[key][resource] = round_quota(resource, Quantity(used.value * Fraction(str(MARGIN))))
    return dict(raised)
