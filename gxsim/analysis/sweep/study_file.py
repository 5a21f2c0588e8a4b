"""The file of a Study: finding it among the arguments, and what it says beside its axes."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from gxsim.analysis.sweep.measures import Measure
from gxsim.analysis.sweep.settings import Field, Setting
from gxsim.loader.files.documents import STDIN, Document, read
from gxsim.loader.files.fields import items_of, read_fields
from gxsim.loader.files.files import large_file
from gxsim.loader.scenario.inputs import Input
from gxsim.loader.scenario.kinds import CLUSTER, check_header
from gxsim.model.base.notes import Note
from gxsim.model.spec.study import KIND, Study


def find_study(paths: Sequence[Input], notes: list[Note]) -> tuple[Document | None, list[Input]]:
    """The Study among the files *paths*, if there is one, and the other paths; *notes* receives those on its file."""
    for path in paths:
        if Path(path).is_file() and not large_file(path):
            own = list[Note]()
            documents = read([path], notes=own)
            if study := next((one for one in documents if one.kind == KIND and one.named), None):
                if len(documents) > 1:
                    raise study.error((), "a Study must be alone in its file; list the other documents under input")
                notes += own
                return study, [other for other in paths if other != path]
    return None, [*paths]


def study_of(document: Document) -> Study:
    """The Study in *document*; raises ScenarioError."""
    check_header(document, KIND)
    return read_fields(Study, document, ("spec",))


def name_of(document: Document) -> str:
    """The name of the study in *document*, else of its file."""
    metadata = document.value.get("metadata")
    return str((isinstance(metadata, dict) and metadata.get("name")) or Path(document.file).stem)


def input_of(document: Document) -> list[Input]:
    """The files and bundled names that the study in *document* names; raises ScenarioError."""
    paths = list[Input]()
    for name in items_of(study_of(document).input):
        path = Path(document.file).parent / name
        is_name = name == STDIN or (name.partition("/")[0] == CLUSTER and not path.is_file())
        paths.append(name if is_name and not path.exists() else path)
    return paths


def fixed_settings(document: Document) -> list[Setting]:
    """What the study in *document* sets for all points; raises ScenarioError."""
    with at_field(document, "set"):
        return [Setting(Field.parse(text), value) for text, value in study_of(document).set.items()]


def measures_of(study: Study, document: Document, usual: Sequence[Measure]) -> list[Measure]:
    """Those that *study* names, else the *usual* ones, with its goal; raises ScenarioError."""
    measures = dict[str, Measure]()
    for index, text in enumerate(study.measures):
        with at_field(document, "measures", index):
            measures[text.strip()] = Measure.parse(text)
    first, *others = measures.values() or usual
    return [replace(first, is_higher_better=study.goal == "highest") if study.goal else first, *others]


def is_yearly(document: Document) -> bool:
    """Whether all measures of the study in *document* are of the long run, which needs no Scenario."""
    study = study_of(document)
    return bool(study.measures) and all(measure.is_yearly for measure in measures_of(study, document, ()))


@contextmanager
def at_field(document: Document, *path: str | int) -> Iterator[None]:
    """A ValueError within becomes a ScenarioError at *path* of the spec."""
    try:
        yield
    except ValueError as error:
        raise document.error(("spec", *path), str(error)) from None
