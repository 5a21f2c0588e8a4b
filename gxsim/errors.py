"""The exceptions of gxsim: ScenarioError for invalid input, and InvariantError for bugs in gxsim itself."""

import re
import traceback
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

MAX_ERRORS = 50  # checking stops here
_FILE_AND_LINE = re.compile(r"(.*?):(\d+)(?::|$)")
_LONG_NUMBER = re.compile(r"\d(?:,?\d){39,}", re.ASCII)  # no real amount has this many digits


class GxsimError(Exception):
    """The base class of every exception that gxsim raises deliberately."""


class BriefTraceback(Exception):
    """A base for a user's mistakes, which IPython and Jupyter show without the frames inside gxsim.

    See "Custom exception tracebacks" in IPython's docs/source/config/integrating.rst. ``%debug`` still has all frames.
    """

    def _render_traceback_(self) -> list[str]:
        package, callers = str(Path(__file__).parent), []
        for frame in traceback.extract_tb(self.__traceback__):
            if frame.filename.startswith(package):
                break
            callers.append(frame)
        lines = [f"Line {frame.lineno}: {frame.line}" for frame in callers[-1:] if frame.line]
        return [*lines, f"{type(self).__name__}: {self}", *getattr(self, "__notes__", ())]


@dataclass(frozen=True, slots=True)
class Argument:
    """A reference to an argument of a public function in an error message, optionally with a *value*.

    The command line prints it as the corresponding option. *function* is given if only some functions have the
    argument.
    """

    name: str
    value: str = ""
    function: str = ""

    def __str__(self) -> str:
        text = f"{self.name}={self.value!r}" if self.value else self.name
        return f"{self.function}(…, {text})" if self.function else text


@dataclass(frozen=True, slots=True)
class InvalidField:
    """The field at *path* of the document that starts at *source*. A misspelled field has the *intended* name."""

    source: str
    path: tuple[str | int, ...]
    intended: str = ""


class ScenarioError(GxsimError, BriefTraceback):
    """The input or an argument is invalid.

    Parameters
    ----------
    path : str or Argument
        Where the problem is: ``file:line: field.path`` as far as each part is known, or an argument.
    *problem : str or Argument
        What is wrong and how to fix it. The parts are concatenated.

    Attributes
    ----------
    path, problem : str
        The same as text. ``args`` keeps the separate parts, so that the command line can show options instead of
        arguments. Text attached with ``add_note``, such as a command to run, is printed on separate lines.
    errors : tuple of ScenarioError
        Every problem that was found, by file and line. `path` and `problem` describe the first, and ``str()`` has a
        line for each.

    Examples
    --------
    >>> try:
    ...     gxsim.check("shop.yaml", fail_on="sometimes")
    ... except gxsim.ScenarioError as error:
    ...     print(error.path)
    fail_on
    """

    invalid_field: InvalidField | None = None
    _errors: tuple[ScenarioError, ...] = ()

    def __init__(self, path: str | Argument, *problem: str | Argument):
        super().__init__(path, *problem)
        self.path = str(path)
        self.problem = abbreviate_long_numbers("".join(map(str, problem)))

    @property
    def errors(self) -> tuple[ScenarioError, ...]:
        return self._errors or (self,)

    def __str__(self) -> str:
        return "\n".join(f"{error.path}: {error.problem}" if error.path else error.problem for error in self.errors)


def combine_errors(errors: Iterable[ScenarioError]) -> ScenarioError:
    """Return one exception for all distinct *errors*. It has the type and the attributes of the first by line."""
    distinct = {str(error): error for group in errors for error in group.errors}.values()
    positions, files = dict[ScenarioError, tuple[int, int]](), dict[str, int]()
    for error in distinct:
        match = _FILE_AND_LINE.match(error.path)
        file, line = match.groups() if match else ("", "0")
        positions[error] = files.setdefault(file, len(files)), int(line)
    first, *others = sorted(distinct, key=positions.__getitem__)
    if not others:
        return first
    # Once Dask has registered tblib for exceptions, the result of copy() shares its attributes with the original.
    combined = type(first)(*first.args)
    vars(combined).update(vars(first))
    combined._errors = (first, *others)[:MAX_ERRORS]
    return combined


class ErrorCollector:
    """Gathers the errors of independent checks. Each ``with collector:`` block ends at its own ScenarioError."""

    def __init__(self) -> None:
        self.errors: list[ScenarioError] = []

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if not isinstance(error, ScenarioError):
            return False
        self.add(error)
        return True

    def add(self, error: ScenarioError) -> None:
        """Record *error*. Raise everything once there are MAX_ERRORS."""
        self.errors += error.errors
        if len(self.errors) >= MAX_ERRORS:
            self.raise_if_any()

    def raise_if_any(self) -> None:
        """Raise the recorded errors as one ScenarioError."""
        if self.errors:
            raise combine_errors(self.errors) from None


def raise_all(errors: Iterable[ScenarioError]) -> None:
    """Raise *errors* as one ScenarioError, if there are any."""
    collector = ErrorCollector()
    for error in errors:
        collector.add(error)
    collector.raise_if_any()


class ExpectationError(ScenarioError):
    """An expectation names something that the run lacks. *cause* is the problem without the expectation's text."""

    @property
    def cause(self) -> str:
        return abbreviate_long_numbers(str(self.args[-1]))


def abbreviate_long_numbers(text: str) -> str:
    """Abbreviate each number of 40 or more digits in *text*, such as ``999999… (300 digits)``."""
    return _LONG_NUMBER.sub(_short_number, text)


def _short_number(number: re.Match[str]) -> str:
    digits = number[0].replace(",", "")
    return f"{digits[:6]}… ({len(digits)} digits)"


class InvariantError(GxsimError):
    """An internal consistency check failed. This is a bug in gxsim, not a problem with the input.

    Examples
    --------
    Catching ``ScenarioError`` does not hide it:

    >>> issubclass(gxsim.InvariantError, gxsim.ScenarioError)
    False
    """
