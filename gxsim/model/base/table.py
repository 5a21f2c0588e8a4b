"""Result tables. A Row declares each column once, for calculations, files, pages and docs/reference/tables.md.

Calculations build a table from such rows, and read them back with ``Table.records``. Users read cells by name.
"""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from annotationlib import get_annotations
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import compress, groupby
from operator import attrgetter
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, TypeAliasType, get_args, get_origin

from msgspec import Struct
lazy import pandas  # importing it is slow

SOONEST_S = 1e-6  # a fault at 0 starts here, after the initial state is recorded; tables show it as 0

UNITS = {  # by column name suffix
    "per_s": "per second",
    "_s": "seconds",
    "_bytes": "bytes",
    "_milli": "millicores",
    "_percent": "percent",
    "_days": "days",
}
SCALAR_TYPES = (bool, int, float, str)
# The columns that can name the object that a row is about. The first that a table has decides what ``-n`` keeps.
SUBJECT_COLUMNS = (
    *("namespace", "path", "channel", "group", "object", "step", "service", "claim", "job", "cron_job", "workload"),
    *("autoscaler", "pod", "caller", "from", "name"),
)
OTHER_ENDS = {"caller": "target", "from": "to"}  # a connection belongs to the namespaces of both its ends


def find_subject_columns(names: Collection[str]) -> tuple[str, ...]:
    """Return those of the column *names* that identify what a row is about. Tables about nodes have none."""
    subject = next((name for name in SUBJECT_COLUMNS if name in names), "")
    return tuple(name for name in (subject, OTHER_ENDS.get(subject)) if name and name in names)


@cache
def _find_unit(column_name: str) -> str:
    return next((unit for ending, unit in UNITS.items() if column_name.endswith(ending)), "")


class TypedCell:
    """A value for a text column. The table publishes ``str(value)`` and keeps the value for ``records``."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Joined(TypedCell):
    """A list of names in one text cell."""

    items: tuple[str, ...] = ()
    separator: str = ", "

    def __bool__(self) -> bool:
        return bool(self.items)

    def __str__(self) -> str:
        return self.separator.join(self.items)


@dataclass(frozen=True, slots=True)
class Column:
    """A table column. Its ``name`` ends with the unit, and ``meaning`` describes its values.

    ``title`` is its heading in the terminal and on the page, if it is shown there unchanged.
    A downtime is inf if it is permanent. A cell is None only if its value is unknown or does not apply.
    """

    name: str
    type: type
    meaning: str
    title: str = ""
    attribute: str = field(default="", repr=False, compare=False)  # the field of the Row
    key: str | None = field(default=None, repr=False, compare=False)  # within that field, if it is ``Repeated``

    @property
    def unit(self) -> str:
        """The unit implied by the name's suffix, or "" for counts and text."""
        return _find_unit(self.name)

    @property
    def reader(self) -> Callable[[Row], Any]:
        """The function that returns this column's cell of a record."""
        read_field = attrgetter(self.attribute)
        return read_field if self.key is None else lambda row: read_field(row)[self.key]


class Repeated(NamedTuple):
    """Marks a field that maps names from the input to cells. ``TableSchema.for_each`` gives each name a column."""

    column: str  # with a placeholder for the name, as in "requests_RESOURCE"


class Row(Struct, frozen=True):
    """A row of a table. The docstring of a subclass says what the table holds, and each field is a column.

    A field is annotated with its meaning, and then with its heading if it has one. Its name ends with the unit, or
    with an underscore if it is a keyword::

        class GapRow(Row, frozen=True):
            '''One row per interval without a leader.'''

            gap_s: Annotated[float | None, "Duration of the gap; empty if it never ends", "Write gap"]

        GAPS = TableSchema.of(GapRow, "gaps")
    """


def _list_columns(row_type: type[Row]) -> Iterator[Column]:
    annotations: dict[str, Any] = {}
    for base in reversed(row_type.__mro__):
        annotations |= get_annotations(base, eval_str=True)  # a module may keep its annotations as text
    for name in row_type.__struct_fields__:
        annotation, *texts = get_args(annotations[name])
        column_name = name.removesuffix("_")
        if isinstance(texts[0], Repeated):
            column_name, annotation = texts.pop(0).column, get_args(annotation)[1]
        meaning, *title = texts
        yield Column(column_name, _find_published_type(annotation), meaning, "".join(title), attribute=name)


def _find_published_type(annotation: Any) -> type:
    """Return the type of the cells that users get from a field of type *annotation*, apart from None."""
    origin = get_origin(annotation) or annotation
    if isinstance(origin, TypeAliasType):
        return _find_published_type(origin.__value__)
    if origin is Literal:
        return type(get_args(annotation)[0])
    if origin is UnionType:
        return _find_published_type(next(member for member in get_args(annotation) if member is not NoneType))
    return str if issubclass(origin, str | TypedCell) else origin


@dataclass(frozen=True, slots=True)
class TableSchema[R: Row = Any]:
    """The declaration of a table. ``about`` describes one row, and ``given_by`` lists the commands that produce it.

    A table that is only output may list its columns itself. It is then a ``TableSchema[Row]``, and has no records.
    """

    name: str
    about: str
    columns: tuple[Column, ...] = field(repr=False)
    given_by: tuple[str, ...] = ("gxsim run",)
    row_type: type[R] | None = field(default=None, repr=False)

    @staticmethod
    def of[T: Row](row_type: type[T], name: str, *, given_by: tuple[str, ...] = ("gxsim run",)) -> TableSchema[T]:
        """Declare the table *name*, whose rows are of *row_type*."""
        about = " ".join((row_type.__doc__ or "").split()).removesuffix(".")
        return TableSchema(name, about, tuple(_list_columns(row_type)), given_by, row_type)

    def __getitem__(self, name: str) -> Column:
        """Return the column *name*. Raises KeyError."""
        return {column.name: column for column in self.columns}[name]

    @property
    def subject_columns(self) -> tuple[str, ...]:
        """The names of the columns by which ``-n`` filters the rows."""
        return find_subject_columns([column.name for column in self.columns if column.type is str])

    def lead_with(self, *names: str) -> TableSchema[R]:
        """Return the schema with the columns *names* at the front. In a row, the inherited fields always come first."""
        return replace(self, columns=tuple(sorted(self.columns, key=lambda column: column.name not in names)))

    def with_row_type[T: Row](self, row_type: type[T]) -> TableSchema[T]:
        """Return the same table for rows of *row_type*, which has the same fields but may leave more of them None."""
        return TableSchema(self.name, self.about, self.columns, self.given_by, row_type)

    def build(self, rows: Iterable[R]) -> Table[R]:
        """Build a table from *rows*."""
        records = list(rows)
        return self._from_cells({column.name: list(map(column.reader, records)) for column in self.columns})

    def read(self, tables: Mapping[str, AnyTable]) -> Sequence[R]:
        """Return the rows of this table among *tables*, or none if it is missing."""
        return tables[self.name].records() if self.name in tables else ()

    def table(self, rows: Iterable[Mapping[str, Any]]) -> Table[R]:
        """Build a table from *rows*, each a mapping with exactly the schema's columns. Raises KeyError otherwise."""
        names = {column.name for column in self.columns}
        values: dict[str, list[Any]] = {column.name: [] for column in self.columns}
        for row in rows:
            if row.keys() != names:
                differing = ", ".join(sorted(row.keys() ^ names))
                raise KeyError(f"a row of table {self.name} has missing or extra columns: {differing}")
            for name, value in row.items():
                values[name].append(value)
        return self._from_cells(values)

    def _from_cells(self, values: dict[str, list[Any]]) -> Table[R]:
        for column in self.columns:
            if column.unit == "seconds":
                values[column.name] = [0.0 if value == SOONEST_S else value for value in values[column.name]]
        return Table(self, values)

    def deferred(self, build: Callable[[], Table[R]]) -> Table[R]:
        """Return a table that calls *build* when its cells are first read, compared, copied or pickled.

        Use it for a costly table that few reports show. Nothing that *build* reads may change later, so it must not
        draw from a shared random generator. It should not reject input, because that error would come too late.
        """
        table = object.__new__(Table)
        object.__setattr__(table, "schema", self)
        object.__setattr__(table, "_build", build)
        return table

    def for_each(self, placeholder: str, names: Iterable[str]) -> TableSchema[R]:
        """Return the schema with each column whose name contains *placeholder* repeated for each of *names*."""
        columns: list[Column] = []
        listed = list(names)
        for varies, group in groupby(
            self.columns, key=lambda column: column.key is None and placeholder in column.name
        ):
            templates = list(group)
            if not varies:
                columns += templates
                continue
            for name in listed:
                columns += [
                    replace(column, name=column.name.replace(placeholder, name), key=name) for column in templates
                ]
        return replace(self, columns=tuple(columns))


@dataclass(frozen=True, slots=True)
class Table[R: Row = Any]:
    """Columns of equal length, by name, as declared by ``schema``."""

    schema: TableSchema[R]
    columns: Mapping[str, Sequence[Any]] = field(repr=False)
    _typed_columns: Mapping[str, Sequence[Any]] = field(init=False, repr=False, compare=False)
    _build: Callable[[], Table[R]] | None = field(default=None, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        published = dict(self.columns)
        for column in self.schema.columns:
            cells = published.get(column.name, ())
            if column.type is str and any(issubclass(kind, TypedCell) for kind in set(map(type, cells))):
                published[column.name] = [str(cell) if isinstance(cell, TypedCell) else cell for cell in cells]
        object.__setattr__(self, "_typed_columns", self.columns)
        object.__setattr__(self, "columns", published)

    if not TYPE_CHECKING:  # a type checker would accept every misspelt attribute

        def __getattr__(self, name: str) -> Any:
            """Fill the empty slots of a table from ``TableSchema.deferred``. Python calls this only for those."""
            if name in ("columns", "_typed_columns") and (build := self._build):
                built = build()
                object.__setattr__(self, "columns", built.columns)
                object.__setattr__(self, "_typed_columns", built._typed_columns)
                object.__setattr__(self, "_build", None)
            return object.__getattribute__(self, name)

    @property
    def name(self) -> str:
        return self.schema.name

    @property
    def about(self) -> str:
        """A one-sentence description of a row."""
        return self.schema.about

    @property
    def is_deferred(self) -> bool:
        """True if the cells are yet to be computed. Even ``len`` would compute them."""
        return self._build is not None

    @classmethod
    def stacked(cls, tables: Sequence[Table[R]]) -> Table[R]:
        """Concatenate the rows of tables that have the same columns."""
        first = tables[0]
        columns = {name: [cell for table in tables for cell in table._typed_columns[name]] for name in first.columns}
        return replace(first, columns=columns)

    def __len__(self) -> int:
        return len(next(iter(self.columns.values()), ()))

    def rows(self) -> Iterator[dict[str, Any]]:
        """Yield each row as a dict, in order."""
        for values in zip(*self.columns.values(), strict=True):
            yield dict(zip(self.columns, values, strict=True))

    def records(self) -> list[R]:
        """Return the rows as they were built, with each ``TypedCell`` in place of its text."""
        row_type = self.schema.row_type
        assert row_type is not None, f"table {self.name} has no fixed columns"
        names = {column.attribute: column.name for column in self.schema.columns if column.key is None}
        fields = row_type.__struct_fields__
        cells = [self._typed_columns[names[name]] if name in names else self._gather(name) for name in fields]
        return list(map(row_type, *cells, strict=True))

    def _gather(self, attribute: str) -> list[dict[str | None, Any]]:
        """Return the value of the ``Repeated`` field *attribute* in each row."""
        columns = [column for column in self.schema.columns if column.attribute == attribute]
        return [{column.key: self._typed_columns[column.name][row] for column in columns} for row in range(len(self))]

    def keep(self, is_kept: Callable[[R], bool]) -> Table[R]:
        """Return a table with only the records for which *is_kept* returns True."""
        return self.select([is_kept(record) for record in self.records()])

    def subjects(self) -> Iterator[dict[str, Any]]:
        """Yield for each row the typed cells that say what it is about, with its ``kind`` if it has one."""
        names = [*self.schema.subject_columns, *({"kind"} & self.columns.keys())]
        for index in range(len(self)):
            yield {name: self._typed_columns[name][index] for name in names}

    def where(self, is_kept: Callable[[dict[str, Any]], bool]) -> Table[R]:
        """Return a table with only the rows for which *is_kept* returns True."""
        return self.select([is_kept(row) for row in self.rows()])

    def select(self, kept: Sequence[bool]) -> Table[R]:
        """Return a table with only the rows for which *kept* is True."""
        return replace(self, columns={name: [*compress(cells, kept)] for name, cells in self._typed_columns.items()})

    def frame(self) -> pandas.DataFrame:
        """Convert the table to a DataFrame."""
        frame = pandas.DataFrame(dict(self.columns))
        if len(self):
            return frame
        types = {column.name: column.type for column in self.schema.columns if column.type in SCALAR_TYPES}
        return frame.astype({name: types.get(name, object) for name in self.columns})

    def _repr_html_(self) -> str:
        return self.frame().to_html(index=False, border=0)


type AnyTable = Table[Any]  # for code that handles every table alike; a type checker cannot check its records
