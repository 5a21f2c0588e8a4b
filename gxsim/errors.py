"""The exceptions of gxsim: ScenarioError for invalid input, and InvariantError for bugs in gxsim itself."""

import re
from dataclasses import dataclass

_LONG_NUMBER = re.compile(r"\d(?:,?\d){39,}", re.ASCII)  # no real amount has this many digits


class GxsimError(Exception):
    """The base class of every exception that gxsim raises deliberately."""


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


class ScenarioError(GxsimError):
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

    Examples
    --------
    >>> try:
    ...     gxsim.check("shop.yaml", fail_on="sometimes")
    ... except gxsim.ScenarioError as error:
    ...     print(error.path)
    fail_on
    """

    def __init__(self, path: str | Argument, *problem: str | Argument):
        super().__init__(path, *problem)
        self.path = str(path)
        self.problem = abbreviate_long_numbers("".join(map(str, problem)))

    def __str__(self) -> str:
        return f"{self.path}: {self.problem}" if self.path else self.problem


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
