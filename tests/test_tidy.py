"""Style fails the build: import order, banned calls, words that do not belong. Each test lists every offender."""

import ast
import graphlib
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from gxsim.garbage import collector_paused

ROOT = Path(__file__).parent.parent
PACKAGE = ROOT / "gxsim"
FILES = sorted(PACKAGE.rglob("*.py"))
ORDER = (
    "version errors units garbage progress whole_files command_words kernels rng reliability model promql api state "
    "timeline scheduler loader security controllers nodes consensus dependencies engine traffic storage observe fabric "
    "monitoring study packing plan downtime sweeps gate statements recordings export report notebook cli"
).split()
FREE = ("__init__", "__main__")  # the public surface, which imports lazily, and the entry point
ONLY_IN = {
    "simpy": "engine",
    "highspy": "packing",
    "dd": "reliability",
    "promql_parser": "promql",
    "SALib": "sweeps",
    "distributed": "sweeps",
    "yaml": "loader",
    "typer": "cli",
    "jinja2": "report",
    "matplotlib": "report",
    "ipywidgets": "notebook",
}
BANNED = {"eval", "exec", "hash", "time.time", "datetime.now", "datetime.utcnow", "yaml.load", "yaml.unsafe_load"}
ALLOWED = {
    ("gxsim/export/running_cluster.py", "datetime.now"),  # a snapshot says when it was taken
    ("gxsim/cli/survive.py", "datetime.now"),  # the rows of several clusters say how old each snapshot is
}
DRAWS = {"rand", "randn", "randint", "random", "choice", "shuffle", "seed", "normal", "uniform", "permutation"}
CYCLES = {  # imports that may lead back to their module, and why
    ("gxsim.state.invariants", "gxsim.state.cluster_state"): "a type: the state calls what checks its columns",
    ("gxsim.notebook.explorer", "gxsim.notebook.cluster"): "a type: a cluster makes the widgets that change it",
    ("gxsim.scheduler.demand", "gxsim.scheduler.plugin"): "types: a demand lists the plugins that are asked about it",
}
SHOWS_ITSELF = "gxsim.observe.answer"  # for str() and notebooks, which ask the answer and no function of a later unit
WORDS = re.compile(r"\b(TODO|FIXME)\b|NotImplementedError")


@dataclass(frozen=True)
class Source:
    """A parsed file of the package; *unit* is the package or module under gxsim/ that it belongs to."""

    path: str
    unit: str
    tree: ast.Module
    nodes: tuple[ast.AST, ...]
    calls: tuple[tuple[str, str], ...]  # place and name of every function that it calls

    @property
    def module(self) -> str:
        return self.path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def parsed(path: Path) -> Source:
    tree = ast.parse(path.read_text())
    unit = path.relative_to(PACKAGE).parts[0].removesuffix(".py")
    name, nodes = str(path.relative_to(ROOT)), tuple(ast.walk(tree))
    calls = ((f"{name}:{node.lineno}", ast.unparse(node.func)) for node in nodes if isinstance(node, ast.Call))
    return Source(name, unit, tree, nodes, tuple(calls))


@pytest.fixture(scope="module")
def sources() -> list[Source]:
    with collector_paused():
        return [parsed(path) for path in FILES]


def imports(nodes: tuple[ast.AST, ...]) -> Iterator[str]:
    for node in nodes:
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module


def imported_modules(source: Source, modules: set[str]) -> set[str]:
    """Those of *modules* that the file imports anywhere, for types and inside functions too."""
    names = {alias.name for node in source.nodes if isinstance(node, ast.Import) for alias in node.names}
    for node in source.nodes:
        if isinstance(node, ast.ImportFrom) and node.module:
            members = {f"{node.module}.{alias.name}" for alias in node.names}
            names |= {member if member in modules else node.module for member in members}
    return names & modules


def imports_at_run_time(tree: ast.Module) -> Iterator[str]:
    """What the tree imports outside ``if TYPE_CHECKING:``."""
    body = [n for n in tree.body if not (isinstance(n, ast.If) and getattr(n.test, "id", "") == "TYPE_CHECKING")]
    return imports(tuple(ast.walk(ast.Module(body, []))))


def test_units_import_only_what_stands_before_them(sources):
    offenders = [
        f"{source.path}: {source.unit} may not import {module}"
        for source in sources
        if source.unit not in FREE and source.module != SHOWS_ITSELF
        for module in imports_at_run_time(source.tree)
        if module.startswith("gxsim.") and ORDER.index(module.split(".")[1]) > ORDER.index(source.unit)
    ]
    assert not offenders, "\n".join(offenders)


def test_no_module_imports_itself_through_others(sources):
    """Imports for types and inside functions count too: they only hide that modules depend on each other."""
    modules = {source.module for source in sources}
    graph = {source.module: imported_modules(source, modules) for source in sources}
    graph[SHOWS_ITSELF] = {one for one in graph[SHOWS_ITSELF] if one.split(".")[1] not in ("report", "notebook")}
    for module, imported in CYCLES:
        graph[module].remove(imported)  # fails for an exception that is no longer needed
    try:
        graphlib.TopologicalSorter(graph).prepare()
    except graphlib.CycleError as error:
        raise AssertionError(" is imported by ".join(error.args[1])) from None


def test_kernels_import_numpy_only(sources):
    allowed = {"numpy"} | sys.stdlib_module_names
    offenders = [
        f"{source.path}: {module}"
        for source in sources
        if source.unit == "kernels"
        for module in imports(source.nodes)
        if module.split(".")[0] not in allowed and not module.startswith("gxsim.kernels")
    ]
    assert not offenders, "\n".join(offenders)


def test_each_library_has_its_package(sources):
    offenders = [
        f"{source.path}: {module} is for {ONLY_IN[module.split('.')[0]]} only"
        for source in sources
        for module in imports(source.nodes)
        if ONLY_IN.get(module.split(".")[0], source.unit) != source.unit
    ]
    assert not offenders, "\n".join(offenders)


def test_engine_and_observers_meet_in_the_timeline_only(sources):
    offenders = [
        f"{source.path}: {module}"
        for source in sources
        if source.unit in ("traffic", "storage", "observe", "fabric", "monitoring")
        for module in imports(source.nodes)
        if module.startswith("gxsim.engine")
    ]
    assert not offenders, "\n".join(offenders)


def test_observers_only_read(sources):
    """What simulates, schedules or draws belongs to the package that does that; observers get the result."""
    acting = ("gxsim.scheduler", "gxsim.controllers.admission", "gxsim.rng", "gxsim.traffic.run")
    acting += ("gxsim.traffic.load_curve", "gxsim.consensus.failover", "gxsim.consensus.group")
    offenders = [
        f"{source.path}: {module}"
        for source in sources
        if source.unit == "observe"
        for module in imports_at_run_time(source.tree)
        if module.startswith(acting)
    ]
    assert not offenders, "\n".join(offenders)


def test_functions_read_a_run_from_its_timeline_alone(sources):
    """The state that they would get beside it may be that of another run, or of another moment."""
    offenders = [
        f"{source.path}:{node.lineno}: {node.name}"
        for source in sources
        if source.unit != "engine"
        for node in source.nodes
        if isinstance(node, ast.FunctionDef)
        and {"state", "timeline"}
        <= {argument.arg for argument in (*node.args.posonlyargs, *node.args.args, *node.args.kwonlyargs)}
    ]
    assert not offenders, "\n".join(offenders)


def test_banned_calls_are_absent(sources):
    banned = [(source.path, place, name) for source in sources for place, name in source.calls if name in BANNED]
    offenders = [f"{place}: {name}()" for path, place, name in banned if (path, name) not in ALLOWED]
    assert not offenders, "\n".join(offenders)


def test_only_commands_print(sources):
    offenders = [place for source in sources if source.unit != "cli" for place, name in source.calls if name == "print"]
    assert not offenders, "\n".join(offenders)


def test_random_numbers_come_from_named_streams(sources):
    drawn = re.compile(rf"(np|numpy)\.random\.({'|'.join(DRAWS)})")
    offenders = [f"{place}: {name}()" for source in sources for place, name in source.calls if drawn.fullmatch(name)]
    offenders += [source.path for source in sources if "random" in {m.split(".")[0] for m in imports(source.nodes)}]
    assert not offenders, "\n".join(offenders)


def test_no_word_that_does_not_belong():
    prose = [*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md"), *FILES, *(ROOT / "scenarios").rglob("*.*")]
    offenders = [
        f"{path}:{number}: {line.strip()}"
        for path in prose
        for number, line in enumerate(path.read_text().splitlines(), 1)
        if WORDS.search(line)
    ]
    assert not offenders, "\n".join(offenders)


def test_every_module_says_what_it_is(sources):
    offenders = [source.path for source in sources if not ast.get_docstring(source.tree)]
    assert not offenders, "\n".join(offenders)
