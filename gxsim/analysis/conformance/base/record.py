"""What every family of recordings says about itself: how to know one, how to replay it, how well it must agree."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Annotated, Any, Self, get_args

from msgspec import Meta, Struct, inspect

from gxsim.kube.apiserver.decoding import undecodable
from gxsim.kube.apiserver.defaulting import without_nulls
from gxsim.loader.files.typed_values import typed
from gxsim.loader.objects.objects import READ_ERRORS, cluster

Count = Annotated[int, Meta(ge=1, le=1_000_000, description="a whole number from 1 to 1,000,000")]
Positive = Annotated[float, Meta(gt=0, description="a number above 0")]
NotNegative = Annotated[float, Meta(ge=0, description="a number of at least 0")]
Share = Annotated[float, Meta(ge=0, le=1, description="a number from 0 to 1")]


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """One comparison of gxsim with a recorded fact; *detail* says what differed."""

    name: str
    agreed: bool
    detail: str = ""


@dataclass(frozen=True, slots=True)
class Form:
    """One shape that recordings of a family have.

    ``recognises`` looks at a parsed document (file names do not count), ``type`` declares its fields, and ``replay``
    yields the checks of a document that has this type. ``row_type`` declares the rows of a table that ``replay``
    converts itself.
    """

    recognises: Callable[[Any], Any]
    type: Any
    replay: Callable[[Any], Iterable[Check]]
    row_type: Any = None

    @property
    def numeric_columns(self) -> list[str]:
        """The fields of a table's rows that are declared as numbers."""
        row = inspect.type_info(self.row_type or get_args(self.type)[0])
        fields = row.fields if isinstance(row, inspect.StructType) else ()
        return [field.encode_name for field in fields if _is_numeric(field.type)]


def _is_numeric(declared: inspect.Type) -> bool:
    if isinstance(declared, inspect.Metadata):
        return _is_numeric(declared.type)
    if isinstance(declared, inspect.UnionType):
        return any(map(_is_numeric, declared.types))
    return isinstance(declared, inspect.IntType | inspect.FloatType)


@dataclass(frozen=True, slots=True, kw_only=True)
class Family:
    """One kind of recording, in one or more forms.

    ``bound`` is the least share of checks that must agree. ``beside`` is another way to replay the same recordings,
    reported apart.
    """

    name: str
    bound: float
    forms: tuple[Form, ...]
    beside: "Family | None" = None

    def recognises(self, document: Any) -> bool:
        """Whether *document* has one of the forms."""
        return any(form.recognises(document) for form in self.forms)

    def replay(self, document: Any) -> list[Check]:
        """The checks of a *document* that has one of the forms; raises ScenarioError where a field does not fit."""
        form = next(form for form in self.forms if form.recognises(document))
        if isinstance(document, list):
            document = [_filled(row) for row in document]
        return list(form.replay(typed(form.type, document, strict=False)))


def _filled(row: Any) -> Any:
    """A row of a table without its empty cells, which say nothing."""
    return {name: cell for name, cell in row.items() if cell != ""} if isinstance(row, dict) else row


class Manifest(dict[str, Any]):
    """An object of the Kubernetes API as it was sent, whole; all that is sure is that it has a kind and metadata."""

    @classmethod
    def of(cls, value: Any) -> Self:
        """*value* itself; raises ValueError."""
        typed(_Identity, value)
        if _has_null_item(value):
            raise ValueError("a list has a null item")
        return cls(value)


class ReadObject(Manifest):
    """An object of which an API server could read each field."""

    @classmethod
    def of(cls, value: Any) -> Self:
        """*value* itself without what is null; raises ValueError."""
        result = super().of(without_nulls(value))
        for violation in undecodable(result):
            raise ValueError(str(violation))
        return result


class StoredObject(ReadObject):
    """An object as an API server has stored it, which gxsim can take into a cluster."""

    @classmethod
    def of(cls, value: Any) -> Self:
        """*value* itself without what is null; raises ValueError."""
        result = super().of(value)
        try:
            cluster([result])
        except READ_ERRORS as error:
            raise ValueError(f"cannot be read: {error}") from None
        return result


class _Identity(Struct):
    kind: str
    metadata: dict[str, Any]


def _has_null_item(value: Any) -> bool:
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return (isinstance(value, list) and None in value) or any(map(_has_null_item, parts))


def at(document: Any, *path: str | int) -> Any:
    """What stands at *path* of a parsed document; None where nothing does."""
    for step in path:
        try:
            document = document[step]
        except (KeyError, IndexError, TypeError):
            return None
    return document


def has(document: Any, *names: str) -> bool:
    """Whether *document* is a mapping with all of these names."""
    return isinstance(document, dict) and set(names) <= document.keys()


def first(document: Any) -> Any:
    """The first item of a list, or the first value of a mapping; None of anything else."""
    items = document.values() if isinstance(document, dict) else document if isinstance(document, list) else ()
    return next(iter(items), None)
