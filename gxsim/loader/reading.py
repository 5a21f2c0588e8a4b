"""The first half of loading: read and classify the user's files.

The second half, ``case.build_case``, needs no files, so the workers of a study can run it on other machines.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list
from gxsim.loader.render.options import current_render_options
from gxsim.loader.scenario.bases import load_layers
from gxsim.loader.scenario.inputs import SCHEDULER, Input, InputDocuments
from gxsim.loader.scenario.model_changes import with_assignments
from gxsim.loader.scenario.scenario_files import ScenarioFiles


@dataclass(frozen=True, slots=True, kw_only=True)
class ParsedInput:
    """The patched documents that the user's ``paths`` lead to. ``overlays`` is a subset of ``inputs.objects``."""

    paths: tuple[str, ...]
    inputs: InputDocuments
    scenario: Document | None
    files: ScenarioFiles | None = None
    overlays: Sequence[Document] = ()
    model: Document | None = None
    placement: Document | None = None
    scheduler: Document | None = None


def read_paths(paths: Input | Sequence[Input], variables: Mapping[str, str] | None = None) -> ParsedInput:
    """Read *paths* without following the file references of a Scenario. Raises ScenarioError."""
    inputs, paths = InputDocuments(variables or {}), as_list(paths)
    inputs.add(paths)
    return ParsedInput(paths=tuple(map(str, paths)), inputs=inputs, scenario=inputs.choose("Scenario"))


def with_more_paths(reading: ParsedInput, paths: Sequence[str]) -> ParsedInput:
    """Return the result of ``read_paths``, *reading*, with the files at *paths* added. Raises ScenarioError."""
    inputs = reading.inputs.copy()
    inputs.add(paths)
    return ParsedInput(paths=(*reading.paths, *paths), inputs=inputs, scenario=inputs.choose("Scenario"))


def with_referenced_files(reading: ParsedInput) -> ParsedInput:
    """Read the files that the Scenario references, and choose the Model, Placement and scheduler configuration.

    The Model gets the assignments of ``--set``. Raises ScenarioError.
    """
    return with_model_fields(read_references(reading))


def with_model_fields(reading: ParsedInput) -> ParsedInput:
    """Return *reading* with the assignments of ``--set`` in its Model. Raises ScenarioError."""
    inputs = reading.inputs.copy()
    model = with_assignments(reading.model, current_render_options().model_fields, inputs)
    return replace(reading, inputs=inputs, model=model)


def read_references(reading: ParsedInput) -> ParsedInput:
    """Do the part of ``with_referenced_files`` that reads files. Raises ScenarioError."""
    inputs, scenario = reading.inputs.copy(), reading.scenario
    files = ScenarioFiles(inputs, load_layers(scenario, inputs.digests) if scenario else ())
    overlays = files.add_objects()
    model, placement, scheduler = map(files.choose, ("Model", "Placement", SCHEDULER))
    inputs.digest_rule_files()
    if (values := current_render_options().values) and not inputs.has_charts:
        raise ScenarioError(
            Argument("values", str(values[0])), "applies to Helm charts, but no folder has a Chart.yaml"
        )
    return replace(
        reading, inputs=inputs, files=files, overlays=overlays, model=model, placement=placement, scheduler=scheduler
    )
