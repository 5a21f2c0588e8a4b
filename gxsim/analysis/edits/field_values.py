"""Read the value that ``--set`` assigns to a field of an object."""

import json
from typing import Any, NamedTuple

from gxsim.kube.apiserver.decoding import find_decoding_errors
from gxsim.loader.apply.object_index import is_modelled
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import Path
from gxsim.loader.scenario.field_paths import FieldPath, find_fields, with_field, with_value_at
from gxsim.util.nested_fields import field_at
from gxsim.util.units import read_quantity

STRING_MAPS = ("annotations", "labels", "data", "stringData")
SUBTRACT = "-="


class FieldValue(NamedTuple):
    """The *operator* of an assignment, which is ``=``, ``-=`` or missing, and the *text* that follows it."""

    operator: str
    text: str


def split_assignment(assignment: str) -> tuple[str, FieldValue]:
    """Split ``PATH=VALUE`` or ``PATH-=AMOUNT`` into the path and the rest."""
    path, equals, text = assignment.partition("=")
    if equals and path.endswith("-"):
        return path.removesuffix("-"), FieldValue(SUBTRACT, text)
    return path, FieldValue(equals, text)


def assign_value(document: Document, steps: FieldPath, value: FieldValue) -> Document:
    """Return *document* with *value* assigned to, or subtracted from, each field that *steps* match."""
    if value.operator != SUBTRACT:
        return with_field(document, steps, parse_value(value.text, document, steps))
    for path in find_fields(document, steps):
        document = with_value_at(document, path, _subtract(document, path, value.text))
    return document


def _subtract(document: Document, path: Path, text: str) -> int | str:
    """Return the quantity at *path* less the amount *text*. Raises ScenarioError if nothing is there, or too little."""
    present = field_at(document.value, *path)
    if present is None:
        raise document.error(path, "the field is not set, so nothing can be subtracted; set it with =")
    try:
        rest = read_quantity(present) - read_quantity(text)
    except ValueError as error:
        raise document.error(path, str(error)) from None
    if rest.value < 0:
        raise document.error(path, f"cannot subtract {text} from {present}")
    if isinstance(present, int) and rest.value.denominator == 1:  # a count, such as replicas, must stay a number
        return int(rest.value)
    return str(rest)


def parse_value(text: str, document: Document, steps: FieldPath) -> Any:
    """Parse *text* as JSON, or as a YAML list or mapping unless the field at *steps* takes a string.

    Anything else is a string, so ``no`` and ``010`` stay as they are.
    """
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        collection = _parse_collection(text)
    return text if collection is None or _takes_string(document, steps, text, collection) else collection


def _parse_collection(text: str) -> list[Any] | dict[str, Any] | None:
    from gxsim.loader.files.yaml_values import YamlError, yaml_documents  # start-up time

    try:
        documents = yaml_documents(text.encode(), has_aliases=False)
    except YamlError:
        return None
    value = documents[0].value if len(documents) == 1 else None
    return value if isinstance(value, list | dict) else None


def _takes_string(document: Document, steps: FieldPath, text: str, collection: Any) -> bool:
    """Decide by the API's type of the field. If that is unknown, go by its present value, or else by its name."""
    if is_modelled(document.value):
        text_errors = find_decoding_errors(with_field(document, steps, text).value)
        collection_errors = find_decoding_errors(with_field(document, steps, collection).value)
        if text_errors != collection_errors:
            return len(text_errors) < len(collection_errors)
    path = find_fields(document, steps)[0]
    present = field_at(document.value, *path)
    if present is not None:
        return isinstance(present, str)
    is_flow_style = text.lstrip().startswith(("[", "{"))
    return not is_flow_style or path[-1] == "value" or any(key in STRING_MAPS for key in path[-2:-1])
