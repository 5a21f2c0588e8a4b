"""The base class of every command's result."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from collections.abc import Mapping
from dataclasses import dataclass, fields
from typing import TYPE_CHECKING, Literal, Protocol, cast, final

from msgspec import Struct, structs

from gxsim.analysis.base.verdict import Verdict, qualify_verdict
from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.notes import Gap, Note
from gxsim.model.base.table import AnyTable, Table
from gxsim.util.display import render

Size = Literal["notebook", "slide"]

if TYPE_CHECKING:
    import pandas
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


class _Judged[V: Verdict | None](Protocol):
    """Tells type checkers that a verdict can be None only if the harm can."""

    @property
    def harm(self) -> V: ...

    @property
    def gaps(self) -> tuple[Gap, ...]: ...


class ResultPart(Struct, frozen=True):
    """Fields of a result that are set together. Its tables count as fields of the result, in its place."""


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The result of a command. ``tables`` holds what ``-o json`` prints, and ``str()`` returns the text report.

    ``harm`` is the worst thing that the command found, and ``gaps`` are the unread or unsimulated things that its
    answer rests on. The ``verdict`` follows from the two.
    """

    @property
    def harm(self) -> Verdict | None:
        """The worst thing that the command found, ignoring the gaps. None if it only lists facts."""
        return None

    @property
    def gaps(self) -> tuple[Gap, ...]:
        """The gaps that the answer rests on. These are all gaps of the input, unless it recorded what it touched."""
        summary = getattr(self, "beginning", None)
        return () if summary is None else summary.gaps

    @final
    @property
    def verdict[V: Verdict | None](self: _Judged[V]) -> V:
        """The ``harm``, but at least UNKNOWN if the answer rests on a gap. None for a mere listing."""
        harm = self.harm
        return harm if harm is None else cast(V, qualify_verdict(harm, self.gaps))

    @final
    def _judge_part(self, harm: Verdict) -> Verdict:
        """Return the verdict on a part of the answer, such as one namespace, that has *harm*."""
        return qualify_verdict(harm, self.gaps)

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The fields that hold a Table, keyed by table name, in field order."""
        return tables_by_name(*find_table_fields(self).values())

    @property
    def notes(self) -> tuple[Note, ...]:
        """The notes on the input: what is left out, not modelled, without effect, assumed or unknown.

        Empty for results that are not about a cluster.
        """
        summary = getattr(self, "beginning", None)
        return () if summary is None else summary.notes

    def table(self, name: str) -> pandas.DataFrame:
        """Return the table *name* as a DataFrame. Raise ScenarioError if there is no such table."""
        tables = self.tables
        if name not in tables:
            raise ScenarioError("table", f"there is no table {name!r}; {suggest_name(name, list(tables))}")
        return tables[name].frame()

    def plot(self, size: Size = "notebook", *, ax: Axes | None = None) -> Figure:
        """Plot the result, for a "notebook", a "slide" or on the axes *ax*. Raise ScenarioError if it has no plot."""
        return render(self).plot(size, ax=ax)

    def __str__(self) -> str:
        return repr(render(self))

    def _repr_html_(self) -> str:
        return render(self)._repr_html_()

    def _ipython_display_(self) -> None:
        render(self)._ipython_display_()


def find_table_fields(result: CommandResult) -> dict[str, AnyTable]:
    """Return the tables in the fields of *result* and of its parts, by field name and in field order."""
    values: dict[str, object] = {}
    for field in fields(result):
        value = getattr(result, field.name)
        values |= structs.asdict(value) if isinstance(value, ResultPart) else {field.name: value}
    return {name: value for name, value in values.items() if isinstance(value, Table)}


def tables_by_name(*tables: AnyTable) -> dict[str, AnyTable]:
    """Index *tables* by name."""
    return {table.name: table for table in tables}
