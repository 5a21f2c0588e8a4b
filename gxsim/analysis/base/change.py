"""A change option with its value, as a user or a fix gives it."""

import shlex
from collections.abc import Iterable
from typing import NamedTuple

from gxsim.util.shell_command import mask_option

WITH = "changes"  # the argument that takes the values of ``--with``


class Change(NamedTuple):
    """One change option with its value. *option* is the name of its argument in Python, such as ``add_node``."""

    option: str
    value: str

    @property
    def flag(self) -> str:
        """The option as it is typed on the command line."""
        return "--with" if self.option == WITH else f"--{self.option.replace('_', '-')}"

    @property
    def masked_value(self) -> str:
        """The value as an output may repeat it."""
        return mask_option(self.flag, self.value)

    def __str__(self) -> str:
        return shlex.join([self.flag, self.value])


def format_options(changes: Iterable[Change]) -> str:
    """Format *changes* as they are typed on the command line."""
    return " ".join(map(str, changes))


def without_date(change: Change) -> Change:
    """Return *change* for today, if it adds nodes in a later month of a forecast, as ``like=w-1@2027-06`` does."""
    return change._replace(value=change.value.partition("@")[0]) if change.option == "add_node" else change
