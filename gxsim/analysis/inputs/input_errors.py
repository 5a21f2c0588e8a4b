"""Find the other errors of a Scenario, Model and Placement once one has been raised.

Valid input never gets here. Invalid fields are taken out, and what is left goes through the checks of a run. An error
that may follow from a field that was taken out is not reported.
"""

from collections.abc import Callable, Iterator, Sequence, Set
from contextlib import contextmanager
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial

from gxsim.analysis.base.state.initial_state import build_initial_state, build_unscheduled_state
from gxsim.errors import ErrorCollector, ScenarioError, combine_errors, raise_all
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import guess_field, suggest_name
from gxsim.loader.files.repair import existing_part, list_removed, repair, without_invalid_fields
from gxsim.loader.reading import ParsedInput, with_referenced_files
from gxsim.loader.scenario.kinds import KINDS, locate_errors, read_kind
from gxsim.loader.scenario.references import (
    DEFINED_IN,
    find_run_problems,
    find_unknown_references,
    find_unmatched_workloads,
    known_names,
    list_workload_keys,
)
from gxsim.loader.scenario.suites import parse_suite
from gxsim.loader.scenario_apply import with_scenario_manifests
from gxsim.model.base.fields import python_names
from gxsim.model.spec.dependencies import PROJECTION
from gxsim.model.spec.expectation import GROUP_METRICS, SERVICE_METRICS, WORKLOAD_METRICS
from gxsim.model.spec.model import Model
from gxsim.model.spec.suite import UNAVAILABLE
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.simulation.faults.injections import build_injections
from gxsim.simulation.faults.kinds import WORKFLOW, find_fault_kind

CLUSTER_FIELDS = ("base", "manifests", "overlays", "patches")  # without one of these, any name may be missing
MAX_BUILDS = 5  # each builds the cluster again
MAX_WARNINGS = 5


@contextmanager
def reporting_all_errors(case: Case) -> Iterator[None]:
    """If a run of the Scenario raises an error about one of gxsim's documents, add all others."""
    try:
        with case.located():
            yield
    except ScenarioError as error:
        if error.invalid_field and error.invalid_field.path[:2] == ("spec", "expect"):
            raise  # the run has passed every other check
        errors = ErrorCollector()
        errors.add(error)
        _check_references(case, frozenset(), errors)
        errors.raise_if_any()


def raise_all_load_errors(first: ScenarioError, parsed: ParsedInput, build: Callable[[ParsedInput], Case]) -> None:
    """Raise *first*, at which loading *parsed* stopped, together with the other errors in gxsim's documents."""
    errors = ErrorCollector()
    errors.add(first)
    written = parsed if parsed.files else _read_referenced_files(parsed, errors)
    valid = _repair_documents(written, errors)
    lost = _find_incomplete_fields(valid.scenario, "Scenario") if parsed.scenario else set()
    case = _build_valid_part(valid, build, errors) if written.files and lost.isdisjoint(CLUSTER_FIELDS) else None
    if case is None:
        if valid.scenario:
            _check_fault_kinds(valid.scenario, errors)
        raise combine_errors(errors.errors) from None
    model = next((document for document in case.own_documents if document.kind == "Model"), None)
    incomplete = _find_incomplete_fields(model, "Model") if written.model or "model" in lost else set()
    with errors:
        case = with_scenario_manifests(case, case.variables)
        _check_references(case, incomplete, errors)
    combined = combine_errors(errors.errors)
    if model:
        _warn_of_unused_names(case, model, incomplete, combined)
    raise combined from None


def _repair(document: Document | None, kind: str, errors: ErrorCollector) -> Document | None:
    return repair(document, partial(read_kind, kind=kind), errors)


def _read_referenced_files(parsed: ParsedInput, errors: ErrorCollector) -> ParsedInput:
    """Read the files that the valid part of the Scenario refers to, as far as they exist."""
    scenario = _repair(parsed.scenario, "Scenario", errors)
    while True:
        try:
            return with_referenced_files(replace(parsed, scenario=scenario))
        except ScenarioError as error:
            is_about_scenario = scenario and error.invalid_field and error.invalid_field.source == scenario.source
            if is_about_scenario or _find_incomplete_fields(scenario, "Scenario").isdisjoint(
                (*CLUSTER_FIELDS, "model")
            ):
                errors.add(error)
            rest = scenario and without_invalid_fields(scenario, error.errors)
            if rest is None:
                return replace(parsed, scenario=scenario)
            scenario = rest


def _repair_documents(parsed: ParsedInput, errors: ErrorCollector) -> ParsedInput:
    """Return *parsed* with the valid part of each Model and Placement, and check its Suites."""
    model, placement = _repair(parsed.model, "Model", errors), _repair(parsed.placement, "Placement", errors)
    inputs = parsed.inputs.copy()
    inputs.needs = [valid for document in inputs.needs if (valid := _repair(document, "Model", errors))]
    for document in inputs.suites:
        with errors:
            parse_suite(document)
    return replace(parsed, inputs=inputs, model=model, placement=placement)


def _find_incomplete_fields(document: Document | None, kind: str) -> set[str]:
    """Return the fields under ``spec`` that were taken out or lost an entry. Without a *document*, that is all."""
    if document is None:
        return set(python_names(KINDS[kind]))
    paths = (path[1:] if path[0] == "spec" else path for path in list_removed(document, ()))
    return {guess_field(KINDS[kind], path[0]) for path in paths if len(path) <= 2 or isinstance(path[-1], int)}


def _build_valid_part(parsed: ParsedInput, build: Callable[[ParsedInput], Case], errors: ErrorCollector) -> Case | None:
    """Build a Case, taking out each field that the loader rejects. Return None if that does not help."""
    for _ in range(MAX_BUILDS):
        try:
            return build(parsed)
        except ScenarioError as error:
            for role, document in (
                ("scenario", parsed.scenario),
                ("model", parsed.model),
                ("placement", parsed.placement),
            ):
                if document and error.invalid_field and (rest := without_invalid_fields(document, error.errors)):
                    if not list_removed(document, error.invalid_field.path[:2]):
                        errors.add(error)
                    parsed = replace(parsed, **{role: _repair(rest, document.kind, ErrorCollector())})  # type: ignore[arg-type]
                    break
            else:
                errors.add(error)
                break
    return None


def _check_fault_kinds(scenario: Document, errors: ErrorCollector) -> None:
    """Check the kind and action of each fault, which needs no cluster."""
    for index, fault in enumerate(read_kind(scenario, "Scenario").faults):
        if fault.kind != WORKFLOW:
            with errors, locate_errors(scenario):
                find_fault_kind(fault, f"faults[{index}]")


def _check_references(case: Case, incomplete: Set[str], errors: ErrorCollector) -> None:
    """Check the names in the Model, faults and expectations. *incomplete* are the Model's fields that lost entries."""
    if not case.cluster.nodes:  # the command may assume nodes, or ask for them
        with errors:
            get_graph(build_unscheduled_state(case), _dependencies_only(case.model, incomplete, has_valid_names=False))
        return
    model, candidates = case.model, ErrorCollector()
    with candidates, case.located():
        problems = find_run_problems(model, case.cluster, case.scenario.data_plane, incomplete)
        raise_all(ScenarioError(dotted_path(path), problem) for path, problem in problems)
    with candidates:
        state, _ = build_initial_state(case, case.placement)
        with candidates, case.located():
            get_graph(state, _dependencies_only(model, incomplete, has_valid_names=not candidates.errors))
        with candidates, case.located():
            build_injections(state, case.scenario.faults, model.failure_domains, model.consensus_groups)
        with case.located():
            raise_all(_find_unmatched_expectations(case, state, incomplete))
    for error in candidates.errors:
        if not _may_follow_from_repair(error, case, incomplete):
            errors.add(error)


def _dependencies_only(model: Model, incomplete: Set[str], *, has_valid_names: bool) -> Model:
    """Return a Model with the dependencies whose names can be checked. Their groups may have lost entries."""
    needs = tuple(replace(need, group="") for need in model.needs)
    if has_valid_names and incomplete.isdisjoint(("network", "consensusGroups", "ledgers", "edges")):
        return replace(model, needs=needs)
    return Model(needs=tuple(need for need in needs if not need.to.startswith((GROUP, PROJECTION))))


def _find_unmatched_expectations(case: Case, state: ClusterState, incomplete: Set[str]) -> Iterator[ScenarioError]:
    """Yield an error for each expectation about a Service, workload or consensus group that no run could have."""
    if case.cluster.later_manifests:
        return
    workloads = [*(owner.key for owner in state.owners), *list_workload_keys(case.cluster)]
    subjects: list[tuple[str, tuple[str, ...], list[str]]] = [
        ("service", SERVICE_METRICS, [service.key for service in case.cluster.services]),
        ("workload", WORKLOAD_METRICS, workloads),
    ]
    if "consensusGroups" not in incomplete:
        subjects.append(("group", GROUP_METRICS, [group.name for group in case.model.consensus_groups]))
    for position, expectation in enumerate(case.scenario.expect):
        if expectation.measure == UNAVAILABLE and _may_name_other_objects(expectation.argument, case, workloads):
            continue
        for noun, metrics, names in subjects:
            if expectation.measure in metrics and not any(fnmatchcase(name, expectation.argument) for name in names):
                hint = suggest_name(expectation.argument, sorted(set(names)))
                yield ScenarioError(f"expect[{position}]", f"{expectation.text}: no {noun} matches; {hint}")


def _may_name_other_objects(pattern: str, case: Case, workloads: Sequence[str]) -> bool:
    """Return True if *pattern* matches one of *workloads*, or may be a host or a name such as ``app:shop``."""
    namespace, slash, _ = pattern.partition("/")
    if "." in namespace or ":" in namespace:
        return True
    if not slash:  # a consensus group or a host, unless it is a Service without its namespace
        is_group = any(group.name == pattern for group in case.model.consensus_groups)
        return is_group or all(service.name != pattern for service in case.cluster.services)
    return any(fnmatchcase(workload, pattern) for workload in workloads)


def _may_follow_from_repair(error: ScenarioError, case: Case, incomplete: Set[str]) -> bool:
    """Return True if *error* may only be due to a field that was taken out.

    In an entry that lost a field, only errors about values that are intact count.
    """
    if error.invalid_field is None:
        return False
    path = error.invalid_field.path
    if "failureDomains" in incomplete and "failureDomains" in path[2:]:
        return True
    document = next(
        (document for document in case.own_documents if document.source == error.invalid_field.source), None
    )
    if document is None or not list_removed(document, path[:3]):
        return False
    requires_sibling = path[-1] == "mttr"
    return requires_sibling or existing_part(document, path) != path or bool(list_removed(document, path))


def _warn_of_unused_names(case: Case, model: Document, incomplete: Set[str], error: ScenarioError) -> None:
    """Attach the Model's other unknown names to *error*. They are errors only for a command that uses them."""
    references = find_unknown_references(case.model, known_names(case.cluster, case.model))
    reported = {single.path for single in error.errors}
    warnings = [
        f"warning: {location}: {wrong.problem}"
        for wrong in (*references, *find_unmatched_workloads(case.model, list_workload_keys(case.cluster)))
        if DEFINED_IN.get(wrong.kind) not in incomplete
        and (location := model.describe_location(("spec", *wrong.path))) not in reported
    ]
    for warning in warnings[:MAX_WARNINGS]:
        error.add_note(warning)
