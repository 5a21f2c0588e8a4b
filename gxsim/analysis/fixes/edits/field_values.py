"""Read the value that ``--set`` assigns to a field of an object, or calculate it from the present one."""

import json
import math
import re
from contextlib import suppress
from fractions import Fraction
from typing import Any, NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.decoding import find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.loader.apply.object_index import is_modelled
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import Path
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.loader.scenario.field_paths import FieldPath, find_fields, with_field, with_value_at
from gxsim.util.nested_fields import field_at
from gxsim.util.units import Quantity, read_quantity
lazy from gxsim.loader.files.yaml_values import YamlError, yaml_documents

STRING_MAPS = ("annotations", "labels", "data", "stringData")
ADD, SUBTRACT, MULTIPLY = "+=", "-=", "*="
FACTOR = re.compile(r"\d*\.?\d+")


class FieldValue(NamedTuple):
    """The *operator* of an assignment, such as ``=`` or ``+=``, and the *text* that follows it. Both may be empty."""

    operator: str
    text: str

    @property
    def is_relative(self) -> bool:
        """True if the result depends on the field's present value."""
        return self.operator in (ADD, SUBTRACT, MULTIPLY)


def split_assignment(assignment: str) -> tuple[str, FieldValue]:
    """Split ``PATH=VALUE``, or the same with ``+=``, ``-=`` or ``*=``, into the path and the rest."""
    path, equals, text = assignment.partition("=")
    relative = FieldValue(path[-1:] + equals, text)
    return (path[:-1], relative) if relative.is_relative else (path, FieldValue(equals, text))


def has_operand(document: Document, steps: FieldPath, value: FieldValue) -> bool:
    """Return False if *value* is relative, and *document* has no field for it to change."""
    if not value.is_relative:
        return True
    try:
        return bool(_find_operands(document, steps, value))
    except ScenarioError:  # a list lacks the named entry
        return False


def assign_value(document: Document, steps: FieldPath, value: FieldValue) -> Document:
    """Return *document* with *value* applied to each field that *steps* match. Raises ScenarioError.

    A relative value skips the fields that are not set, and fails if none is.
    """
    if not value.is_relative:
        return with_field(document, steps, parse_value(value.text, document, steps))
    operands = _find_operands(document, steps, value)
    if not operands:
        problem = f"the field is not set, so {value.operator} has nothing to change; set it with ="
        raise document.error(find_fields(document, steps)[0], problem)
    for path, present in operands.items():
        try:
            is_appended = value.operator == ADD and isinstance(present, list)
            changed = _append(present, value.text) if is_appended else _calculate(present, value, path)
        except ValueError as error:
            raise document.error(path, str(error)) from None
        document = with_value_at(document, path, changed)
    return document


def _find_operands(document: Document, steps: FieldPath, value: FieldValue) -> dict[Path, Any]:
    """Return the present value of each field that *steps* match and that is set.

    The API server's default counts, such as 1 for ``replicas``. A missing list is empty, so that items can be appended.
    """
    operands = {}
    for path in find_fields(document, steps):
        present = field_at(document.value, *path)
        if present is None:
            with suppress(*READ_ERRORS):  # validation reports an invalid object
                present = field_at(default_fields(document.value), *path)
        if present is None and value.operator == ADD and not _is_quantity(value.text):
            present = []
        if present is not None:
            operands[path] = present
    return operands


def _is_quantity(text: str) -> bool:
    try:
        read_quantity(text)
    except ValueError:
        return False
    return True


def _append(present: list[Any], text: str) -> list[Any]:
    """Return the list *present* with the item in *text*, or with all of them if *text* is a list."""
    try:
        added = json.loads(text)
    except json.JSONDecodeError:
        added = _parse_collection(text) or text
    if isinstance(added, list):
        return [*present, *added]
    takes_strings = bool(present) and all(isinstance(item, str) for item in present)
    return [*present, text if takes_strings and not isinstance(added, str) else added]


def _calculate(present: Any, value: FieldValue, path: Path) -> int | float | str:
    """Return the quantity *present*, which is at *path*, after the arithmetic of *value*. Raises ValueError."""
    if isinstance(present, list | dict):
        raise ValueError(f"{value.operator} cannot change a {'list' if isinstance(present, list) else 'mapping'}")
    old = read_quantity(present)
    if value.operator == MULTIPLY:
        new = _multiply(old, value.text, is_cpu=str(path[-1]).endswith("cpu"))
    elif value.operator == ADD:
        new = old + read_quantity(value.text)
    else:
        new = old - read_quantity(value.text)
    if new.value < 0:
        raise ValueError(f"cannot subtract {value.text.removeprefix('-')} from {present}")
    if isinstance(present, int) and new.value.denominator == 1:  # a count, such as replicas, must stay a number
        return int(new.value)
    return float(new.value) if isinstance(present, float) else str(new)


def _multiply(amount: Quantity, factor: str, *, is_cpu: bool) -> Quantity:
    """Multiply *amount*, and round up to bytes or counts. CPU and other fractions are rounded up to thousandths."""
    if not FACTOR.fullmatch(factor):
        raise ValueError(f"expected a factor such as 2 or 0.8, got {factor!r}")
    is_fraction = amount.value.denominator > 1 and amount.family != "binary"
    step = Fraction(1, 1000) if is_cpu or is_fraction else Fraction(1)
    return Quantity(math.ceil(amount.value * Fraction(factor) / step) * step, amount.family)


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
