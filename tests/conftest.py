"""Options and fixtures of all tests."""

import gc
import os
import shutil
from collections import Counter
from collections.abc import Generator, Iterator
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest
import typer.main
import typer.testing
from hypothesis import HealthCheck, settings
from hypothesis.internal import constants_ast

from gxsim.util.gc_tuning import collector_paused, keep_freed_memory
from tests.support import sampling

# Threads and memory are tuned as for a command, in gxsim/__main__.py.
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
gc.set_threshold(100_000, 20, 20)
keep_freed_memory()
os.environ["GXSIM_PROGRESS"] = "0"  # what a command prints must not depend on how busy the machine is
os.environ["COLUMNS"] = "80"  # or workers inherit the width of the terminal, which readline exports
os.environ["LINES"] = "1000"  # likewise; an answer that is taller than the terminal repeats its verdict
os.environ["LOKY_MAX_CPU_COUNT"] = "1"  # each worker process imports gxsim again; tests of workers ask for them
typer.testing._get_command = cache(typer.main.get_command)  # or each call builds the options of all commands anew

# Property tests try the same examples in every run. `make fuzz` selects the random profile.
settings.register_profile("seeded", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("random", settings.get_profile("seeded"), derandomize=False, print_blob=True)
settings.load_profile("seeded")
# Hypothesis now and then draws a constant from the local source. To find them it parses all of gxsim, which takes a
# third of the collection in a fresh clone. It has no setting for this.
if sampling.ONE_IN > 1:
    constants_ast._is_local_file = lambda _: False


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rewrite", action="store_true", help="write the transcripts under testdata anew")


def pytest_terminal_summary(terminalreporter) -> None:
    """List why tests were skipped. Unlike ``-rs``, this gives each reason one line."""
    skipped = terminalreporter.stats.get("skipped", [])
    if not skipped:
        return
    terminalreporter.section("skipped tests by reason")
    reasons = Counter(report.longrepr[2].removeprefix("Skipped: ") for report in skipped)
    for reason, count in reasons.most_common():
        terminalreporter.line(f"{count:5}  {reason}")


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_setupnodes() -> None:
    """Compile the request loop once. In a fresh clone each worker would interpret it for long, and then compile it."""
    from gxsim.traffic.loop.compiled import compile_entry_point

    compile_entry_point()


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector away from modules and tests, which stay to the end."""
    with collector_paused():
        result = yield
        gc.freeze()
    return result


def pytest_sessionfinish() -> None:
    """Skip the collections that pytest and Python run on exit."""
    gc.freeze()


@pytest.hookimpl(tryfirst=True)  # before -m deselects
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    """Decide which cases are slow, and deselect those that a run with few examples omits."""
    mark_slow_variations(items)
    omitted = sampling.find_omitted_cases(items, sampling.ONE_IN)
    config.hook.pytest_deselected(items=[item for item in items if item in omitted])
    items[:] = [item for item in items if item not in omitted]


def mark_slow_variations(items: list[pytest.Function]) -> None:
    """Mark the cases of each ``slow_variations`` test as slow, except the first that is not slow already."""
    tests_with_quick_case = set()
    for item in items:
        if item.get_closest_marker("slow_variations") and not item.get_closest_marker("slow"):
            test = item.parent, item.originalname
            if test in tests_with_quick_case:
                item.add_marker(pytest.mark.slow)
            tests_with_quick_case.add(test)


@pytest.fixture(scope="module", autouse=True)
def frozen_heap() -> None:
    """Free the garbage of the previous module, and keep later collections away from what it has cached."""
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def shared_channel_capacity() -> Iterator[None]:
    """Measure the capacity of each Fabric channel once. It ignores faults, and takes most of a short ledger run."""
    # These load numpy, which must see OPENBLAS_NUM_THREADS.
    from gxsim.analysis.questions.scenario import channels
    from tests.support.loading import cache_by_channel

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(channels, "saturation_sweep", cache_by_channel(channels.saturation_sweep))
        patch.setattr(channels, "limit_table", cache_by_channel(channels.limit_table))
        yield


@pytest.fixture
def short_losses(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a permanent failure for ten minutes instead of an hour. Pods are evicted after six."""
    # The defining module comes last, so that no other imports the patched value and keeps it.
    for module in (
        "commands.changes.advise.outage_fixes",
        "analysis.fixes.advice.advice_tables",
        "analysis.failures.outage.outage_reasons",
        "analysis.failures.outage.simulated_failure",
    ):
        monkeypatch.setattr(f"gxsim.{module}.PERMANENT_FAILURE_HORIZON_S", 600.0)


@pytest.fixture(scope="session")
def kubectl() -> str:
    """Return the path of kubectl, or skip the test."""
    return shutil.which("kubectl") or pytest.skip("kubectl is not on PATH")


@pytest.fixture(scope="session")
def helm() -> str:
    """Return the path of helm, or skip the test."""
    return shutil.which("helm") or pytest.skip("helm is not on PATH")


@pytest.fixture
def serve(kubectl: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator:
    """Work in an empty folder, and return a function that starts a local API server and points kubectl at it."""
    from tests.support.api_server import OBJECTS, ApiServer, serving

    (tmp_path / "home").mkdir()
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))  # where kubectl keeps what it knows of a server
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    with ExitStack() as stack:

        def start(objects=OBJECTS, **options) -> ApiServer:
            server = stack.enter_context(serving(ApiServer(objects, **options)))
            (tmp_path / "kubeconfig").write_text(server.kubeconfig("prod"))
            return server

        yield start


@pytest.fixture
def few_scheduling_orders(monkeypatch: pytest.MonkeyPatch) -> None:
    """Compare two scheduling orders where pods compete for capacity. For tests that are not about races."""
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.MAX_RUNS", 2)


@pytest.fixture
def findings_without_fixes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave ``fix`` and ``fix_label`` in the table ``findings`` empty, because filling them tries every fix."""
    monkeypatch.setattr("gxsim.commands.changes.review.findings.index_fixes", lambda _: {})


@pytest.fixture
def rough_availability(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let ``availability`` draw few samples. Its cut sets and exact values do not depend on them."""
    for budget in ("EVENTS", "EVENTS_TO_CHECK"):
        monkeypatch.setattr(f"gxsim.commands.failures.availability.availability.{budget}", 10_000)
