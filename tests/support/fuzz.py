"""Runs gxsim on real files with random changes; every run has to end with an answer or an error about the input.

``make fuzz`` calls it, with ``EXAMPLES=100000`` or ``TIME=1h``. What ends otherwise is printed once for each place in
the code, as soon as it is found, with the smallest input that leads there and the command that reproduces it.
"""

import argparse
import io
import resource
import shlex
import signal
import sys
import tempfile
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import chdir, contextmanager, redirect_stderr, redirect_stdout
from copy import deepcopy
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any
from unittest import mock
from warnings import catch_warnings, simplefilter

import typer
from hypothesis import HealthCheck, Phase, given, seed, settings

import gxsim
from gxsim.cli import BAD_INPUT, app
from gxsim.errors import GxsimError, InvariantError
from gxsim.util.units import duration_s
from tests.support.fuzz_inputs import Command, Value, commands, places, text_of

PACKAGE = Path(gxsim.__file__).parent
MOST_MEMORY_BYTES, MOST_CPU_S = 2**30, 10.0  # of one example, the memory beyond what the process had before
BATCH = 500  # examples of one search of Hypothesis, which remembers all of them
MOST_TRIES, MOST_TRIES_S = 500, 60.0  # to make an input smaller


class TooSlow(BaseException):
    """An example that takes too long; nothing in gxsim may catch it."""


@dataclass
class Search:
    """What was tried, how it ended, and the first command for each place in the code that failed."""

    endings: Counter[str] = field(default_factory=Counter)
    failures: dict[str, tuple[Command, BaseException]] = field(default_factory=dict)

    def run(self, examples: int, *, first_seed: int = 0, until_s: float = float("inf")) -> Iterator[int]:
        """Try so many *examples*, or as many as there is time for; the same seed gives the same ones.

        Yields the seed of each batch that is done.
        """
        for batch, begin in enumerate(range(0, examples, BATCH)):
            if time.monotonic() >= until_s:
                return
            search = given(commands())(self._try)
            search = settings(
                max_examples=min(BATCH, examples - begin),
                database=None,
                deadline=None,
                phases=[Phase.generate],
                suppress_health_check=list(HealthCheck),
            )(search)
            seed(first_seed + batch)(search)()
            yield first_seed + batch

    def _try(self, command: Command) -> None:
        ending, error = outcome(command)
        self.endings[ending] += 1
        if error is not None and ending not in self.failures:
            self.failures[ending] = command, error


def outcome(command: Command) -> tuple[str, BaseException | None]:
    """How *command* ends in the current folder: ``answer``, ``refusal``, or a place in the code and its error."""
    for name, content in command.files.items():
        Path(name).write_text(text_of(content), encoding="utf-8", errors="replace")
    try:
        with _limited_time():
            _gxsim(command.arguments)
    except typer.Exit, typer.Abort:
        return "answer", None
    except BaseException as error:
        if isinstance(error, KeyboardInterrupt) or not _is_fault(error):
            return "refusal", None
        return _place_of(error), error
    return "answer", None


def _gxsim(arguments: tuple[str, ...]) -> None:
    """Run a command in this process; what it prints is dropped, and numpy's warnings count as errors."""
    output = io.StringIO()
    with redirect_stdout(output), redirect_stderr(output), mock.patch("sys.stdin", io.StringIO()), catch_warnings():
        simplefilter("error", RuntimeWarning)
        _COMMAND.main(list(arguments), prog_name="gxsim", standalone_mode=False)


_COMMAND = typer.main.get_command(app)


def _is_fault(error: BaseException) -> bool:
    """Whether *error* is a fault of gxsim, not of its input or arguments."""
    if getattr(error, "exit_code", 0) == BAD_INPUT:
        return False
    if isinstance(error, OSError) and error.filename is not None:
        return False
    return not isinstance(error, GxsimError) or isinstance(error, InvariantError)


def _place_of(error: BaseException) -> str:
    """The last line of gxsim that ran before *error*, or before what it was raised from, and its type."""
    while error.__cause__ is not None:
        error = error.__cause__
    frames = [
        frame for frame in traceback.extract_tb(error.__traceback__) if Path(frame.filename).is_relative_to(PACKAGE)
    ]
    last = frames[-1] if frames else traceback.extract_tb(error.__traceback__)[-1]
    return f"{Path(last.filename).relative_to(PACKAGE.parent)}:{last.lineno} {type(error).__name__}"


@contextmanager
def _limited_time() -> Iterator[None]:
    def stop(*_: Any) -> None:
        raise TooSlow(f"more than {MOST_CPU_S:g} s of CPU")

    before = signal.signal(signal.SIGPROF, stop)
    signal.setitimer(signal.ITIMER_PROF, MOST_CPU_S)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)


@contextmanager
def limited_memory() -> Iterator[None]:
    """Let this process take a gibibyte more than it has; beyond it Python raises MemoryError."""
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    pages = int(Path("/proc/self/statm").read_text().split()[0])
    resource.setrlimit(resource.RLIMIT_AS, (pages * resource.getpagesize() + MOST_MEMORY_BYTES, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_AS, (soft, hard))


def smallest(command: Command, ending: str) -> Command:
    """*command* without the files, fields, items and lines that it does not need to end like this."""
    tries, until_s = 0, time.monotonic() + MOST_TRIES_S

    def still(files: dict[str, Value]) -> bool:
        nonlocal tries
        tries += 1
        return (
            tries <= MOST_TRIES and time.monotonic() < until_s and outcome(replace(command, files=files))[0] == ending
        )

    files = dict(command.files)
    for name in command.files:
        files[name] = _smaller(files[name], lambda content, name=name: still({**files, name: content}))
    return replace(command, files=files)


def _smaller(content: Value, still: Callable[[Value], bool]) -> Value:
    """*content* without what can go while *still* holds, the largest parts first."""
    if isinstance(content, str):
        lines = content.splitlines(keepends=True)
        for index in reversed(range(len(lines))):
            if still("".join([*lines[:index], *lines[index + 1 :]])):
                del lines[index]
        return "".join(lines)
    number = 0
    while number < len(places(content)):
        tried = deepcopy(content)
        holder, key = places(tried)[number]
        del holder[key]
        if still(tried):
            content = tried
        else:
            number += 1
    return content


def main() -> int:
    """Search as the arguments say; returns 1 where something was found."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--examples", type=int, default=0, help="how many; without it as many as there is time for")
    parser.add_argument("--time", default="", help="how long, such as 10m")
    parser.add_argument("--seed", type=int, default=0, help="where to begin; the same seed gives the same examples")
    parser.add_argument("--out", type=Path, default=Path("out/fuzz"), help="folder for the inputs that fail")
    options = parser.parse_args()
    out, search, begin_s = options.out.resolve(), Search(), time.monotonic()
    until_s = begin_s + duration_s(options.time) if options.time else float("inf")
    examples = options.examples or (sys.maxsize if options.time else 100_000)
    with tempfile.TemporaryDirectory() as folder, chdir(folder), limited_memory():
        shown = 0
        for done in search.run(examples, first_seed=options.seed, until_s=until_s):
            for ending, (command, error) in list(search.failures.items())[shown:]:
                shown += 1
                _show(smallest(command, ending), ending, error, out / str(shown))
            typer.echo(f"seed {done}: {search.endings.total()} examples, {shown} faults", err=True)
    took_s = time.monotonic() - begin_s
    tried, places_found = search.endings.total(), len(search.failures)
    answers, refusals = search.endings["answer"], search.endings["refusal"]
    typer.echo(f"{tried} examples in {took_s:.0f} s: {answers} answers, {refusals} refusals, {places_found} faults")
    return 1 if search.failures else 0


def _show(command: Command, ending: str, error: BaseException, folder: Path) -> None:
    """Print a failure, and write its files into *folder*."""
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in command.files.items():
        (folder / name).write_text(text_of(content), encoding="utf-8", errors="replace")
    typer.echo(f"{ending}: {str(error)[:200]}")
    typer.echo(f"  (cd {shlex.quote(str(folder))} && gxsim {shlex.join(command.arguments)})\n")


if __name__ == "__main__":
    sys.exit(main())
