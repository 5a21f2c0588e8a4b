"""Find the Study among the input files, and read its fields other than the axes."""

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
    """Return the Study among the files *paths*, or None, and the other paths.

    Notes on its file are added to *notes*.
    """
    for path in paths:
        if Path(path).is_file() and not large_file(path):
            file_notes = list[Note]()
            documents = read([path], notes=file_notes)
            if study := next((document for document in documents if document.kind == KIND and document.named), None):
                if len(documents) > 1:
                    raise study.error((), "a Study must be alone in its file; list the other documents under input")
                notes += file_notes
                return study, [other for other in paths if other != path]
    return None, [*paths]


def study_of(document: Document) -> Study:
    """Decode *document* as a Study. Raises ScenarioError."""
    check_header(document, KIND)
    return read_fields(Study, document, ("spec",))


def name_of(document: Document) -> str:
    """Return the ``metadata.name`` of the Study in *document*, or else the stem of its file name."""
    metadata = document.value.get("metadata")
    return str((isinstance(metadata, dict) and metadata.get("name")) or Path(document.file).stem)


def input_of(document: Document) -> list[Input]:
    """Return the inputs that the Study names, with paths resolved relative to its file. Raises ScenarioError."""
    paths = list[Input]()
    for name in items_of(study_of(document).input):
        path = Path(document.file).parent / name
        is_name = name == STDIN or (name.partition("/")[0] == CLUSTER and not path.is_file())
        paths.append(name if is_name and not path.exists() else path)
    return paths


def fixed_settings(document: Document) -> list[Setting]:
    """Return the settings that the Study applies to all points. Raises ScenarioError."""
    with at_field(document, "set"):
        return [Setting(Field.parse(text), value) for text, value in study_of(document).set.items()]


def measures_of(study: Study, document: Document, defaults: Sequence[Measure]) -> list[Measure]:
    """Return the metrics that *study* names, or else *defaults*, with its goal applied to the first one.

    Raises ScenarioError.
    """
    measures = dict[str, Measure]()
    for index, text in enumerate(study.measures):
        with at_field(document, "measures", index):
            measures[text.strip()] = Measure.parse(text)
    first, *others = measures.values() or defaults
    return [replace(first, is_higher_better=study.goal == "highest") if study.goal else first, *others]


def is_yearly(document: Document) -> bool:
    """Return True if all metrics of the Study are yearly downtimes, so that it needs no Scenario."""
    study = study_of(document)
    return bool(study.measures) and all(measure.is_yearly for measure in measures_of(study, document, ()))


@contextmanager
def at_field(document: Document, *path: str | int) -> Iterator[None]:
    """Convert a ValueError to a ScenarioError that points at *path* in the spec of *document*."""
    try:
        yield
    except ValueError as error:
        raise document.error(("spec", *path), str(error)) from None
