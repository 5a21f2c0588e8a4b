"""Source conventions that ruff and import-linter do not cover. Each rule has an example that violates it."""

import re
import sys

import pytest

from tests.support.paths import ROOT, TESTS
from tests.support.source_files import Source, read_sources

LIBRARY_OWNERS = {
    "simpy": "gxsim/simulation",
    "highspy": "gxsim/analysis/fit/packing",
    "oxidd": "gxsim/commands/failures/availability/fault_tree",
    "promql_parser": "gxsim/monitoring/promql",
    "SALib": "gxsim/commands/studies/sweep",
    "distributed": "gxsim/analysis/base/runs",
    "yaml": "gxsim/loader",
    "typer": "gxsim/cli",
    "ipywidgets": "gxsim/notebook",
}
PRESENTATION_LIBRARIES = {"jinja2", "matplotlib"}
PRESENTATION = re.compile(r"/report(/|\.py$)")
BANNED_CALLS = {"eval", "exec", "hash", "time.time", "datetime.now", "datetime.utcnow", "yaml.load", "yaml.unsafe_load"}
EXCEPTIONS = {
    ("gxsim/analysis/fit/placement/resource_table.py", "hash"),  # only in __hash__
    ("gxsim/kube/datastores/setting_syntax.py", "yaml"),  # a store's own configuration file; kube lies below loader
    ("gxsim/report/progress.py", "print"),  # commands and notebooks share the progress display
    ("gxsim/commands/inputs/snapshot/running_cluster.py", "datetime.now"),  # the time of a snapshot
    ("gxsim/cli/commands/survive.py", "datetime.now"),  # the age of a snapshot
}
KERNELS = "gxsim/util/kernels"
TIMELINE_WRITERS = ("gxsim/simulation/simulator.py", "gxsim/simulation/engine", "gxsim/simulation/faults")
GLOBAL_DRAW = re.compile(
    r"(np|numpy)\.random\.(rand|randn|randint|random|choice|shuffle|seed|normal|uniform|permutation)"
)
UNFINISHED = re.compile(r"(?<![!|])\b(TODO|FIXME)\b|NotImplementedError")  # a regular expression may name them
TEST_IMPORT = re.compile(r"^ *(?:from|import) tests\b.*\btest_\w+", re.MULTILINE)


def kernel_dependencies(source):
    if not source.path.startswith(KERNELS):
        return []
    external = [module for module in source.imports if not module.startswith("gxsim.util.kernels")]
    return [module for module in external if module.split(".")[0] not in {"numpy", *sys.stdlib_module_names}]


def misplaced_libraries(source):
    return [name for name in source.imports if not source.path.startswith(LIBRARY_OWNERS.get(name.split(".")[0], ""))]


def presentation_libraries_in_calculations(source):
    if PRESENTATION.search(source.path):
        return []
    return [name for name in source.imports if name.split(".")[0] in PRESENTATION_LIBRARIES]


def state_beside_timeline(source):
    """A state that is passed beside a Timeline may belong to another run, or to another moment."""
    if not source.path.startswith(TIMELINE_WRITERS):
        for name, parameters in source.functions:
            if {"state", "timeline"} <= parameters:
                yield name


def banned_calls(source):
    return BANNED_CALLS.intersection(source.calls)


def print_outside_cli(source):
    return ["print"] if "print" in source.calls and not source.path.startswith("gxsim/cli") else []


def unnamed_random_streams(source):
    return [*filter(GLOBAL_DRAW.fullmatch, source.calls), *{"random"}.intersection(source.imports)]


def tables_without_row_type(source):
    """mypy accepts any use of their records. Its disallow_any_generics would also reject each bare NDArray."""
    return source.bare_types & {"Table", "TableSchema"}


def missing_docstring(source):
    return [] if source.docstring else ["no module docstring"]


RULES = {
    kernel_dependencies: "import pandas",
    misplaced_libraries: "from simpy.core import Environment",
    presentation_libraries_in_calculations: "import matplotlib.figure",
    state_beside_timeline: "def read(state, *, timeline): ...",
    banned_calls: "time.time()",
    print_outside_cli: "print()",
    unnamed_random_streams: "np.random.rand()",
    tables_without_row_type: "def read(tables: list[Table | None]): ...",
    missing_docstring: "",
}


@pytest.mark.parametrize("rule", RULES)
def test_rule_detects_its_violation(rule):
    assert list(rule(Source(f"{KERNELS}/example.py", RULES[rule])))


def test_rules_name_existing_paths():
    assert [path for path in (KERNELS, *TIMELINE_WRITERS, *LIBRARY_OWNERS.values()) if not (ROOT / path).exists()] == []


@pytest.mark.slow
def test_source_follows_the_rules():
    violations = set()
    for source in read_sources():
        violations |= {(source.path, name) for rule in RULES for name in rule(source)}
    assert violations == EXCEPTIONS


@pytest.mark.slow_variations
@pytest.mark.parametrize("pattern", ["*.md", "docs/**/*.md", "gxsim/**/*.py", "scenarios/**/*.*"])
def test_nothing_is_marked_unfinished(pattern):
    paths = list(ROOT.glob(pattern))
    assert paths
    assert [path for path in paths if UNFINISHED.search(path.read_text())] == []


def test_no_module_imports_a_test_module():
    assert TEST_IMPORT.search("from tests.cli.test_cli import run")
    assert [path for path in TESTS.rglob("*.py") if TEST_IMPORT.search(path.read_text())] == []
