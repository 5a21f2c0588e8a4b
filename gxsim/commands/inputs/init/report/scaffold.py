"""Implement ``gxsim.init``: write a starter Model and Scenario with JSON Schemas, or copy the bundled examples."""

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from importlib import resources
from pathlib import Path

from gxsim.analysis.fit.placement.place import no_node_error, place_case
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.inputs.init.report.scaffold_files import (
    MODEL,
    SCENARIO,
    SCHEMAS,
    SUITE,
    model_lines,
    scenario_lines,
    suite_lines,
)
from gxsim.commands.inputs.init.scaffold import choose_scaffold_targets
from gxsim.commands.traffic.graph.graph import GraphAnswer, graph
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.datastores.container_settings import list_secret_texts
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.files import STDIN
from gxsim.loader.files.in_memory import expand_home
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.bases import ScenarioLayer, has_manifests, load_layers
from gxsim.loader.scenario.inputs import SCHEDULER, InputDocuments, resolve_input_path
from gxsim.loader.scenario.kinds import bundled_folder, bundled_name
from gxsim.loader.scenario.scenario_files import FIELDS
from gxsim.model.base.notes import Note, NoteCode
from gxsim.simulation.dependencies.graph import EXTERNAL
from gxsim.util.atomic_write import check_folder, check_not_input, write_files

NEEDS_FILE = "a Scenario refers to its input by path; save this input to a file first"

EXAMPLES = "gxsim-examples"
# A wheel has these files at the same place beside the bundled scenarios as a checkout (see pyproject.toml).
EXAMPLE_PATTERNS = ("docs/example*/*.*", "notebooks/*.ipynb")


@dataclass(frozen=True, slots=True, kw_only=True)
class Starter:
    """The files that ``init`` wrote.

    Attributes
    ----------
    model, scenario, schemas
        Paths of the two files and of the folder with the JSON Schemas.
    suite
        Path of the new Suite. None if the input or the folder already has one, which is never overwritten.
    node, reason
        The node that fails in the Scenario, and why it was picked.
    command
        Runs the Scenario from the current folder.
    not_taken
        Input files with a Model or Scenario whose settings were not copied.
    notes
        Notes on the input.
    """

    model: Path
    scenario: Path
    schemas: Path
    node: str
    reason: str
    command: tuple[str, ...]
    not_taken: tuple[str, ...]
    notes: tuple[Note, ...]
    suite: Path | None = None


def init(
    paths: str | Path | Sequence[str | Path],
    out: str | Path = ".",
    *,
    force: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Starter:
    """Write a commented model.yaml, scenario.yaml and suite.yaml for a cluster. On an error, none is written.

    Parameters
    ----------
    paths
        Files, folders, archives or the name of a bundled example.
    out
        Folder to write to.
    force
        Overwrite existing files.
    node_shapes, scheduler, variables, strict
        As in ``gxsim.load``. A Scenario cannot hold node shapes or variables, so ``command`` repeats them.

    Returns
    -------
    Starter
        The paths of the new files, the node that fails in the Scenario, and the command that runs it.

    Raises
    ------
    ScenarioError
        If the input is invalid or a file cannot be written.

    Examples
    --------
    >>> starter = gxsim.init("shop.yaml", "study")
    >>> starter.command
    ('gxsim', 'run', 'study/scenario.yaml')
    """
    return write_starter(paths, out, LoadOptions(node_shapes, scheduler, variables, strict=strict), force=force)


def write_starter(
    paths: str | Path | Sequence[str | Path], out: str | Path, loading: LoadOptions, *, force: bool
) -> Starter:
    """Carry out ``init``, which describes the arguments."""
    if isinstance(paths, Case):
        raise ScenarioError("case", "a Scenario refers to its input by path; pass the files instead of a Case")
    paths, out, scheduler = expand_home([paths, out, loading.scheduler])
    given, folder = [Path(resolve_input_path(path)) for path in as_list(paths)], Path(out)
    for path in (*given, *map(Path, filter(None, [scheduler]))):
        if str(path) == STDIN or (path.exists() and not (path.is_file() or path.is_dir())):
            raise ScenarioError(str(path), NEEDS_FILE)
    check_folder(folder / SCHEMAS, folder)
    schemas = {folder / SCHEMAS / name: content for name, content in _stored_schemas().items()}
    _check_no_overwrite({folder / MODEL: None, folder / SCENARIO: None, **schemas}, force=force)
    case = resolve_case(given, loading)
    if not case.objects:
        raise ScenarioError(" ".join(map(str, given)), "the input has no objects; pass a snapshot or manifests")
    if not case.cluster.nodes:
        raise no_node_error(case, " ".join(map(str, given)))
    placed = place_case(case)
    inputs = InputDocuments(loading.variables or {})
    inputs.add(given)
    targets = [folder / MODEL, folder / SCENARIO, *schemas]
    bases = [layer.document for layer in layers] if _is_base(layers := _layers(inputs)) else []
    input_files = {document.file for document in (*inputs.objects, *case.objects, *bases)}
    check_not_input(targets, input_files, "write to another folder")
    options = replace(loading, scheduler=None).words  # the Scenario names the scheduler
    subjects = choose_scaffold_targets(placed.state)
    files = _named_files(given, inputs, scheduler, folder)
    dependencies = graph(case)
    unmatched = [note for note in dependencies.notes if note.code is NoteCode.UNMATCHED_NAMES]
    model = _content(model_lines(subjects, _without_secret_hosts(dependencies, case)))
    scenario = _content(scenario_lines(subjects, files, ["gxsim", "run", SCENARIO, *options]))
    has_suite = case.suites or os.path.lexists(folder / SUITE)
    suite = {} if has_suite else {folder / SUITE: _content(suite_lines(subjects))}
    _write_with_folders({folder / MODEL: model, folder / SCENARIO: scenario, **suite, **schemas}, folder)
    settings = (document.file for document in (*case.own_documents, *inputs.needs) if document.kind != "Placement")
    replaced = {os.path.realpath(target) for target in targets}
    return Starter(
        model=folder / MODEL,
        scenario=folder / SCENARIO,
        schemas=folder / SCHEMAS,
        node=subjects.node.name,
        reason=subjects.reason,
        command=("gxsim", "run", _as_argument(folder / SCENARIO), *options),
        not_taken=tuple(dict.fromkeys(file for file in settings if os.path.realpath(file) not in replaced)),
        notes=(*placed.notes, *(note for note in unmatched if note not in placed.notes)),
        suite=next(iter(suite), None),
    )


def _stored_schemas() -> dict[str, bytes]:
    files = (resources.files("gxsim") / "schemas").iterdir()
    return dict(sorted((file.name, file.read_bytes()) for file in files if file.name.endswith(".json")))


def _check_no_overwrite(contents: Mapping[Path, bytes | None], *, force: bool) -> None:
    """Raise ScenarioError if writing *contents* would overwrite something different without *force*."""
    for path, content in contents.items():
        if path.exists() and not path.is_file():
            raise ScenarioError(str(path), "exists and is not a file; choose another folder with ", Argument("out"))
        if os.path.lexists(path) and not force and not (path.is_file() and path.read_bytes() == content):
            remedy = ("choose another folder with ", Argument("out"), ", or overwrite it with ", Argument("force"))
            raise ScenarioError(str(path), "already exists; ", *remedy)


def _without_secret_hosts(dependencies: GraphAnswer, case: Case) -> GraphAnswer:
    """Leave out the external hosts that a Secret names, because a Model goes into Git. They are inferred again."""
    secrets = "\n".join(list_secret_texts(case.cluster.configurations)).lower()
    edges = (edge for edge in dependencies.edges if edge.target.kind != EXTERNAL or edge.target.name not in secrets)
    return replace(dependencies, edges=tuple(edges))


def _named_files(
    given: Sequence[Path], inputs: InputDocuments, scheduler: str | Path | None, folder: Path
) -> dict[str, str | list[str]]:
    """Return the path fields of the new Scenario: the *given* files, and those of a Scenario among them."""
    files = {Path(document.file) for document in inputs.objects}
    lists = {"manifests": [path for path in given if _contains_any(path, files)], "overlays": [], "patches": []}
    single = {FIELDS[kind]: Path(chosen.file) for kind in ("Placement", SCHEDULER) if (chosen := inputs.choose(kind))}
    base, layers = {}, _layers(inputs)
    if _is_base(layers):
        file = layers[-1].document.file
        base = {"base": bundled_name(file) or _relative_path(folder, Path(file))}
        lists["manifests"] = [path for path in lists["manifests"] if not _contains_any(path, [Path(file)])]
        single = {
            FIELDS[kind]: single[FIELDS[kind]] for kind in ("Placement", SCHEDULER) if inputs.explicitly_named(kind)
        }
    for layer in () if base else layers:
        scenario, parent = layer.scenario, layer.folder
        manifests = [parent / name for name in scenario.manifests]
        lists["manifests"] += [file for file in manifests if not any(_contains_any(path, [file]) for path in given)]
        lists["overlays"] += [parent / name for name in scenario.overlays]
        lists["patches"] += [parent / name for name in scenario.patches]
        for kind in ("Placement", SCHEDULER):
            if (name := getattr(scenario, FIELDS[kind])) and not inputs.explicitly_named(kind):
                single[FIELDS[kind]] = parent / name
    single |= {FIELDS[SCHEDULER]: Path(scheduler)} if scheduler else {}
    return {
        **base,
        **{
            field: [*dict.fromkeys(_relative_path(folder, p) for p in paths)] for field, paths in lists.items() if paths
        },
        **{field: _relative_path(folder, path) for field, path in single.items()},
    }


def _layers(inputs: InputDocuments) -> list[ScenarioLayer]:
    return load_layers(document) if (document := inputs.choose("Scenario")) else []


def _is_base(layers: Sequence[ScenarioLayer]) -> bool:
    """Return True if the new Scenario must extend *layers*, because no list of files describes their cluster."""
    return has_manifests(layers) and any(layer.scenario.base or layer.scenario.patches for layer in layers)


def _contains_any(path: Path, files: Iterable[Path]) -> bool:
    """Return True if *path* is one of *files* or a folder that contains one."""
    return any(Path(os.path.abspath(file)).is_relative_to(os.path.abspath(path)) for file in files)


def _relative_path(folder: Path, path: Path) -> str:
    """Return *path* relative to *folder*, so that both can move together, unless they share only the root."""
    if not path.exists():  # in an archive
        raise ScenarioError(str(path), NEEDS_FILE)
    real = path.parent.resolve() / path.name if path.is_file() else path.resolve()  # keep a file's symlink
    base = folder.resolve()
    text = Path(os.path.relpath(real, base) if real.parts[:2] == base.parts[:2] else real).as_posix()
    if text != text.encode(errors="replace").decode():
        raise ScenarioError(str(path), "the path is not valid UTF-8, which a Scenario requires; rename it")
    return f"./{text}" if text == STDIN else text


def _as_argument(path: Path) -> str:
    return f"./{path}" if str(path).startswith("-") else str(path)


def _content(lines: Iterable[str]) -> bytes:
    return "".join(f"{line}\n" for line in lines).encode(errors="backslashreplace")


def _write_with_folders(contents: Mapping[Path, bytes], folder: Path) -> None:
    """Write all *contents* or none, and create their folders. Raises ScenarioError for *folder*."""
    try:
        for path in contents:
            path.parent.mkdir(parents=True, exist_ok=True)
        write_files({path: [content] for path, content in contents.items()})
    except OSError as error:
        raise ScenarioError(str(folder), f"cannot be written: {error.strerror}") from None


def write_examples(out: Path, *, force: bool = False) -> Path:
    """Write the examples to a folder in *out*, and return it. A file that was edited is replaced only with *force*."""
    folder = out / EXAMPLES
    contents = {}
    for pattern in EXAMPLE_PATTERNS:
        for file in sorted(bundled_folder().parent.glob(pattern)):
            contents[folder / file.parent.name / file.name] = file.read_bytes()
    _check_no_overwrite(contents, force=force)
    _write_with_folders(contents, folder)
    return folder
