"""Find out whether an answer about a snapshot and its source also holds for the cluster as it runs."""

from dataclasses import dataclass, replace

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.advice.standing import summarise_outcomes
from gxsim.analysis.fixes.remediation.outcomes import Outcomes
from gxsim.analysis.fixes.remediation.plan import Standing
from gxsim.analysis.inputs.case import with_settled_hpas, without_autoscaling
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case, build_case
from gxsim.loader.reading import ParsedInput
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.loader.write_back.origins import DriftedObject, Origins


@dataclass(frozen=True, slots=True)
class SourceDrift:
    """The ``differences`` between source and cluster.

    ``running`` and ``deployed`` describe the cluster without and with the source. They are None if both cope alike.
    """

    differences: tuple[DriftedObject, ...] = ()
    running: Standing | None = None
    deployed: Standing | None = None


def find_source_drift(start: SimulationStart, namespace: str) -> SourceDrift:
    """Compare the cluster at *start*, to which the source is applied, with its snapshot alone."""
    differences = tuple(Origins(start.case).find_drift())
    is_edited = start.case.objects != start.case.loaded_objects  # the answer is then not about the running cluster
    if not differences or is_edited or not (snapshot := _without_source(start.case)):
        return SourceDrift(differences)
    running, deployed = (
        summarise_outcomes(Outcomes.of_cluster(side), namespace) for side in (SimulationStart(snapshot), start)
    )
    is_alike = running.down_services == deployed.down_services and bool(running.unsafe_nodes) == bool(
        deployed.unsafe_nodes
    )
    return SourceDrift(differences) if is_alike else SourceDrift(differences, running, deployed)


def _without_source(case: Case) -> Case | None:
    """Load the snapshot of *case* with its Model. Return None if that is no cluster by itself."""
    source = {document.file for document in Origins(case).source.values()}
    objects = [
        document
        for document in case.loaded_objects
        if document.is_live or (document.file not in source and document.kind in ("Node", "OperatorProfile"))
    ]
    model = next((document for document in case.own_documents if document.kind == "Model"), None)
    try:
        snapshot = build_case(ParsedInput(paths=(), inputs=InputDocuments({}, objects), scenario=None, model=model))
    except ScenarioError:
        return None
    snapshot = replace(snapshot, profile=case.profile)
    snapshot = snapshot if case.model.autoscaling else without_autoscaling(snapshot)
    return with_settled_hpas(snapshot) if snapshot.cluster.nodes else None
