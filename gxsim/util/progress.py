"""Track the current step and early verdict of a command, for callers that display them. Nothing is printed here."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import Any

LOAD, PLACE, SIMULATE, REPORT = "load", "place", "simulate", "report"
PROGRESS_THREAD = "gxsim-progress"  # the name of the thread that displays the steps


@dataclass
class ProgressStep:
    """A step and its *subject*. *share* returns the completed fraction, and may be called from another thread.

    A search of unknown length names its current *attempt* instead, which is shown with the steps inside it.
    """

    name: str
    subject: str = ""
    share: Callable[[], float] | None = None
    attempt: str = ""

    def advance(self, done: float, total: float = 1.0) -> None:
        """Record that *done* of *total* units are complete."""
        self.share = lambda: done / total if total else 1.0


_open_steps: ContextVar[list[ProgressStep] | None] = ContextVar("open_steps", default=None)
_on_verdict: ContextVar[Callable[[Any], None] | None] = ContextVar("on_verdict", default=None)


@contextmanager
def step(name: str, subject: str = "", share: Callable[[], float] | None = None) -> Iterator[ProgressStep]:
    """Mark the enclosed work as a step. Steps nest, and the function also works as a decorator."""
    steps = _open_steps.get() or []  # discarded if nobody is watching
    steps.append(ProgressStep(name, subject, share))
    try:
        yield steps[-1]
    finally:
        steps.pop()
        if len(steps) == 1:
            steps[0] = ProgressStep(REPORT)


@contextmanager
def watch_steps() -> Iterator[Callable[[], ProgressStep]]:
    """Yield a function, callable from any thread, that returns the step to display.

    That is the outermost step with a known share, because the steps inside it repeat, or else the innermost one. Before
    the first step the command is loading, and after it reporting.
    """
    steps = [ProgressStep(LOAD)]

    def current() -> ProgressStep:
        nested = list(steps)
        shown = next((candidate for candidate in nested if candidate.share), nested[-1])
        attempts = (outer.attempt for outer in nested[: nested.index(shown) + 1] if outer.attempt)
        if attempt := next(attempts, ""):
            return replace(shown, subject=f"{shown.subject} ({attempt})".lstrip())
        return shown

    with _open_steps.set(steps):
        yield current


@contextmanager
def watch_verdict(on_verdict: Callable[[Any], None]) -> Iterator[None]:
    """Call *on_verdict* with the first result that is announced within the block."""
    with _on_verdict.set(on_verdict):
        yield


def announce_verdict(build_result: Callable[[], object]) -> None:
    """Announce a partial result whose verdict the remaining work cannot change. It is built only for a watcher."""
    if on_verdict := _on_verdict.get():
        _on_verdict.set(None)
        on_verdict(build_result())
