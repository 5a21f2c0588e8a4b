"""Declare families of recordings: how to recognize one, how to replay it, and how well it must agree."""

from collections.abc import Callable, Iterable
from itertools import chain
from typing import Annotated, Any, Self, get_args

from msgspec import Meta, Struct, inspect

from gxsim.kube.apiserver.decoding import find_decoding_errors
from gxsim.kube.apiserver.defaulting import without_nulls
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.loader.files.typed_values import convert_typed
from gxsim.loader.objects.objects import READ_ERRORS, assemble_cluster
from gxsim.util.nested_fields import field_at

Count = Annotated[int, Meta(ge=1, le=1_000_000, description="a whole number from 1 to 1,000,000")]
Positive = Annotated[float, Meta(gt=0, description="a number above 0")]
NotNegative = Annotated[float, Meta(ge=0, description="a number of at least 0")]
Share = Annotated[float, Meta(ge=0, le=1, description="a number from 0 to 1")]


class ConformanceCheck(Struct, frozen=True):
    """One comparison of gxsim with a recorded fact. *detail* is shown unless they *agreed*."""

    name: str
    agreed: bool
    detail: str


def check_equal(name: str, actual: object, recorded: object) -> ConformanceCheck:
    return ConformanceCheck(name, actual == recorded, f"got {actual}, recorded {recorded}")


Replay = Callable[[Any], Iterable[ConformanceCheck]]


class RecordingFormat(Struct, frozen=True):
    """One file format of a family of recordings.

    ``recognises`` tests a parsed document, ``type`` declares its fields, and ``replay`` yields the checks for a
    document of that type. ``row_type`` declares the rows of a table that ``replay`` converts itself.
    """

    recognises: Callable[[Any], Any]
    type: Any
    replay: Replay
    row_type: Any = None

    @classmethod
    def mapping(cls, declared: Any, replay: Replay, *keys: str, at: tuple[str | int, ...] = ()) -> Self:
        """Declare a document that is recognized by the *keys* of the mapping at the path *at*."""
        return cls(lambda document: has_keys(field_at(document, *at), *keys), declared, replay)

    @classmethod
    def table(cls, row: Any, replay: Replay, *columns: str) -> Self:
        """Declare a list of rows that is recognized by the *columns* of the first."""
        return cls.mapping(tuple[row, ...], replay, *columns, at=(0,))

    @classmethod
    def summaries(cls, summary: Any, replay: Replay, *keys: str) -> Self:
        """Declare a summary per configuration, recognized by the *keys* of the first. *replay* takes one summary."""
        return cls(
            lambda document: has_keys(first_value(document), *keys),
            dict[str, summary],
            lambda summaries: chain.from_iterable(map(replay, summaries.values())),
        )

    @property
    def numeric_columns(self) -> list[str]:
        """The names of the table columns that are declared as numbers."""
        row = inspect.type_info(self.row_type or get_args(self.type)[0])
        fields = row.fields if isinstance(row, inspect.StructType) else ()
        return [field.encode_name for field in fields if _is_numeric(field.type)]


def _is_numeric(declared: inspect.Type) -> bool:
    if isinstance(declared, inspect.Metadata):
        return _is_numeric(declared.type)
    if isinstance(declared, inspect.UnionType):
        return any(map(_is_numeric, declared.types))
    return isinstance(declared, inspect.IntType | inspect.FloatType)


class RecordingFamily(Struct, frozen=True, kw_only=True):
    """One kind of recording, in one or more formats.

    ``bound`` is the minimum fraction of checks that must agree. ``alternative`` is a second way to replay the same
    recordings, which is reported separately.
    """

    name: str
    bound: float
    forms: tuple[RecordingFormat, ...]
    alternative: RecordingFamily | None = None

    @property
    def variants(self) -> tuple[RecordingFamily, ...]:
        return (self,) if self.alternative is None else (self, self.alternative)

    def recognises(self, document: Any) -> bool:
        """Return True if *document* has one of the family's formats."""
        return any(form.recognises(document) for form in self.forms)

    def replay(self, document: Any) -> list[ConformanceCheck]:
        """Return the checks of a recognized *document*. Raises ScenarioError if a field has the wrong type."""
        form = next(form for form in self.forms if form.recognises(document))
        if isinstance(document, list):
            document = [_without_empty_cells(row) for row in document]
        return list(form.replay(convert_typed(form.type, document, strict=False)))


def _without_empty_cells(row: Any) -> Any:
    """Drop the empty cells of a table row, so that they count as absent."""
    return {name: cell for name, cell in row.items() if cell != ""} if isinstance(row, dict) else row


class RawObject(dict[str, Any]):
    """A Kubernetes object exactly as it was sent to the API. Only its kind and metadata are guaranteed."""

    @classmethod
    def of(cls, value: Any) -> Self:
        """Wrap *value*. Raises ValueError if it lacks a kind or metadata, or has a null list item."""
        convert_typed(_Identity, value)
        if _has_null_item(value):
            raise ValueError("a list has a null item")
        return cls(value)


class DecodableObject(RawObject):
    """An object whose fields an API server can all decode."""

    @classmethod
    def of(cls, value: Any) -> Self:
        """Wrap *value* without its nulls. Raises ValueError if a field cannot be decoded."""
        result = super().of(without_nulls(value))
        for violation in find_decoding_errors(result):
            raise ValueError(str(violation))
        return result


class StoredObject(DecodableObject):
    """An object as an API server stored it, which gxsim can load into a cluster."""

    @classmethod
    def of(cls, value: Any) -> Self:
        """Wrap *value* without its nulls. Raises ValueError if gxsim cannot load it."""
        result = super().of(value)
        try:
            assemble_cluster([result])
        except READ_ERRORS as error:
            raise ValueError(f"cannot be read: {error}") from None
        return result


class _Identity(Struct):
    kind: str
    metadata: dict[str, Any]


def _has_null_item(value: Any) -> bool:
    """Return True if any list within *value* contains None."""
    if isinstance(value, list):
        return None in value or any(map(_has_null_item, value))
    return isinstance(value, dict) and any(map(_has_null_item, value.values()))


def with_default_namespace(obj: dict[str, Any], namespace: str) -> dict[str, Any]:
    """Give *obj* the *namespace* of the recording, if its kind is namespaced and it names none."""
    kind, metadata = lookup_kind(obj), obj.get("metadata") or {}
    if kind is None or not kind.namespaced or metadata.get("namespace"):
        return obj
    return obj | {"metadata": metadata | {"namespace": namespace}}


def has_keys(document: Any, *names: str) -> bool:
    """Return True if *document* is a mapping that has all keys in *names*."""
    return isinstance(document, dict) and set(names) <= document.keys()


def first_value(document: Any) -> Any:
    """Return the first item of a list or the first value of a mapping, and None for anything else."""
    if isinstance(document, dict):
        return next(iter(document.values()), None)
    return next(iter(document), None) if isinstance(document, list) else None
