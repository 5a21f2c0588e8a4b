"""Runs tests against mutants, as a plugin of pytest.

Importing and collecting take far longer than most tests. They happen once, and each run is a fork of that process in
which the mutated functions get new code. A mutant therefore does not change what was computed during import.
"""

import gc
import importlib
import io
import os
import pickle
import resource
import signal
import sys
import tempfile
import time
import traceback
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import redirect_stdout, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from types import CodeType, FunctionType

import coverage
import pytest

from tests.mutate.mutants import Mutant, compile_mutant

MAX_MEMORY_BYTES = 4 * 2**30
MAX_UNCHANGED_S = 600.0  # CPU time of one test file
MAX_SLOWDOWN, SLACK_S = 2, 3.0  # a mutant that needs more CPU time than this is taken to hang
WALL_TIME_FACTOR = 10  # ends a run that waits, yet allows for a busy machine
WHOLE_FILE = "setup"  # the coverage context of fixtures, whose results several tests may share


class MutationError(Exception):
    """The tests cannot judge any mutant."""


@dataclass
class UnchangedRun:
    """What the tests of one file did without a mutant. ``tests_by_line`` goes by source path and line."""

    failure: str
    cpu_s: dict[str, float]
    modules: list[str]
    tests_by_line: dict[tuple[str, int], list[str]]


@dataclass(eq=False)  # pytest hashes its plugins
class MutationPlugin:
    """Tries each test file of the ``plan`` on the mutants that are still alive in its sources."""

    plan: dict[str, set[str]]
    alive: list[Mutant]
    executed: set[Mutant] = field(default_factory=set)
    error: str = ""
    _failure: str = ""
    _coverage: coverage.Coverage | None = None
    _functions: dict[str, list[FunctionType]] = field(default_factory=dict)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        if session.testsfailed:
            return None  # pytest reports the errors of collection
        tests_by_file = defaultdict(list)
        for test in session.items:
            tests_by_file[test.nodeid.partition("::")[0]].append(test)
        try:
            self._find_functions()
            for file, sources in self.plan.items():
                mutants = [mutant for mutant in self.alive if mutant.path in sources]
                if mutants and tests_by_file[file]:
                    self._try_file(file, tests_by_file[file], mutants)
        except MutationError as error:
            self.error = str(error)
        return True

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        if self._coverage:
            self._coverage.switch_context(WHOLE_FILE)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> None:
        if self._coverage:
            self._coverage.switch_context(item.nodeid)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self._failure = f"{report.nodeid}\n{report.longreprtext}"

    def _find_functions(self) -> None:
        paths = {os.path.abspath(mutant.path): mutant.path for mutant in self.alive}
        for filename, path in paths.items():
            module = importlib.import_module(path.removesuffix(".py").removesuffix("/__init__").replace("/", "."))
            if module.__file__ != filename:
                raise MutationError(f"The tests import {module.__file__} instead of the copy.")
            self._functions[path] = []
        gc.unfreeze()  # or get_objects leaves out what conftest.py has frozen
        for function in gc.get_objects():
            if type(function) is FunctionType and function.__code__.co_filename in paths:
                self._functions[paths[function.__code__.co_filename]].append(function)
        gc.freeze()

    def _try_file(self, file: str, tests: Sequence[pytest.Item], mutants: Sequence[Mutant]) -> None:
        paths = {mutant.path for mutant in mutants}
        unchanged = run_forked(partial(self._run_unchanged, tests, paths), MAX_UNCHANGED_S)
        if unchanged is None or unchanged.failure:
            reason = unchanged.failure if unchanged else f"{file} crashes or hangs."
            raise MutationError(f"The tests must pass without a mutant, but do not:\n{reason}")
        for module in unchanged.modules:  # those that the tests import late, which each fork would import again
            with suppress(ImportError):
                importlib.import_module(module)
        gc.freeze()

        fastest_first = sorted(tests, key=lambda test: unchanged.cpu_s[test.nodeid])
        # One test may have filled a cache for the others, so the limit allows for the whole file.
        limit_s = MAX_SLOWDOWN * sum(unchanged.cpu_s.values()) + SLACK_S
        for mutant in mutants:
            contexts = {name for line in mutant.lines for name in unchanged.tests_by_line.get((mutant.path, line), ())}
            covering = [test for test in fastest_first if test.nodeid in contexts or WHOLE_FILE in contexts]
            if covering:
                self.executed.add(mutant)
                if not run_forked(partial(self._survives, mutant, covering), limit_s):
                    self.alive.remove(mutant)
        if killed := len(set(mutants).difference(self.alive)):
            print(f"{file} kills {killed}, which leaves {len(self.alive)}.", file=sys.stderr, flush=True)

    def _run_unchanged(self, tests: Sequence[pytest.Item], paths: set[str]) -> UnchangedRun:
        imported = set(sys.modules)
        self._coverage = coverage.Coverage(data_file=None, config_file=False, include=list(paths))
        self._coverage.set_option("run:core", "ctrace")  # the default core has no contexts
        self._coverage.set_option("run:disable_warnings", ["no-data-collected"])
        with self._coverage.collect():
            cpu_s = self._run_until_failure(tests)
        data = self._coverage.get_data()
        tests_by_line = {}
        for path in paths:
            for line, contexts in data.contexts_by_lineno(os.path.abspath(path)).items():
                tests_by_line[path, line] = contexts
        modules = [name for name in sys.modules if name.startswith("gxsim.") and name not in imported]
        return UnchangedRun(self._failure, cpu_s, modules, tests_by_line)

    def _survives(self, mutant: Mutant, tests: Sequence[pytest.Item]) -> bool:
        module = compile_mutant(mutant, Path(mutant.path).read_text("utf-8"), os.path.abspath(mutant.path))
        replace_code(self._functions[mutant.path], module)
        self._run_until_failure(tests)
        return not self._failure

    def _run_until_failure(self, tests: Sequence[pytest.Item]) -> dict[str, float]:
        cpu_s = {}
        for test, following in zip(tests, [*tests[1:], None], strict=True):
            start_s = time.process_time()
            test.config.hook.pytest_runtest_protocol(item=test, nextitem=following)
            cpu_s[test.nodeid] = time.process_time() - start_s
            if self._failure:
                break
        return cpu_s


def replace_code(functions: Sequence[FunctionType], module: CodeType) -> None:
    """Give each of *functions* its code in the compiled *module*, so that all who imported it see the change."""

    def identify(code: CodeType) -> tuple:
        return code.co_qualname, code.co_firstlineno, code.co_freevars

    def walk(code: CodeType) -> Iterator[CodeType]:
        for constant in code.co_consts:
            if isinstance(constant, CodeType):
                yield constant
                yield from walk(constant)

    # Two lambdas on one line cannot be told apart.
    codes = {identify(code): code for code in walk(module) if code.co_name != "<lambda>"}
    for function in functions:
        function.__code__ = codes.get(identify(function.__code__), function.__code__)


def run_forked[Result](function: Callable[[], Result], limit_s: float) -> Result | None:
    """Call *function* in a fork. Return None if the process dies, or needs more than *limit_s* of CPU time."""
    with tempfile.TemporaryFile() as result_file:
        child = os.fork()
        if child == 0:
            try:
                os.setsid()
                with suppress(ValueError):  # the system has a lower limit, or none of this kind
                    resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
                signal.setitimer(signal.ITIMER_PROF, limit_s)
                signal.setitimer(signal.ITIMER_REAL, WALL_TIME_FACTOR * limit_s)
                pickle.dump(function(), result_file)
            except Exception:
                pickle.dump(MutationError(traceback.format_exc()), result_file)
            finally:
                result_file.flush()
                os._exit(0)
        try:
            os.waitpid(child, 0)
        finally:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(child, signal.SIGKILL)  # whatever its tests have started
        result_file.seek(0)
        content = result_file.read()
    result = pickle.loads(content) if content else None
    if isinstance(result, MutationError):  # a fault of this tool must not count as a killed mutant
        raise result
    return result


def main() -> int:
    """Try the mutants that ``__main__`` sends, in the copy that is the working folder, and print the survivors."""
    plan, mutants = pickle.load(sys.stdin.buffer)
    plugin = MutationPlugin(plan, list(mutants))
    if plan:
        with redirect_stdout(io.StringIO()) as output:
            status = pytest.main([*plan, "-m", "not slow", "--tb=line", "--assert=plain"], plugins=[plugin])
        if plugin.error or status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
            print(plugin.error or output.getvalue(), file=sys.stderr)
            return 2
    for mutant in plugin.alive:
        print(mutant if mutant in plugin.executed else f"{mutant} (not executed)")
    print(f"Killed {len(mutants) - len(plugin.alive)} of {len(mutants)} mutants.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
