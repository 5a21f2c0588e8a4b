"""Generate JSON Schemas for gxsim's file kinds from the dataclasses that read them. ``make docs`` stores them.

A schema checks each field in isolation. The loader checks object names, mutually exclusive fields, and the bounds of
amounts with a unit (other than their sign).
"""

import dataclasses
import inspect
import json
import re
import types
import typing
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from gxsim.loader.files.fields import format_in_unit
from gxsim.loader.scenario.kinds import API_VERSION, KINDS
from gxsim.model.base.fields import unit_of, yaml_name
from gxsim.model.k8s.operator_profile import KIND as OPERATOR_PROFILE
from gxsim.model.k8s.operator_profile import OperatorProfile
from gxsim.model.spec.expectation import COMPARISONS, MEASURES, CitedExpectation, Expectation
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.plan import KIND as PLAN
from gxsim.model.spec.plan import Plan
from gxsim.model.spec.study import KIND as STUDY
from gxsim.model.spec.study import Study
from gxsim.model.spec.suite import BENCH_SUITE, SUITE, TOLERATED, BenchCase, BenchSuite
from gxsim.simulation.faults.kinds import EXTRA_PARAMETERS, WORKFLOW, WORKFLOW_ACTIONS, list_fault_kinds
from gxsim.util.units import DURATION_UNITS

Schema = dict[str, Any]

DRAFT = "http://json-schema.org/draft-07/schema#"  # the newest that all editors support; an identifier, never fetched
SPECS: Mapping[str, type] = {
    **KINDS,
    SUITE: BenchSuite,
    BENCH_SUITE: BenchSuite,
    STUDY: Study,
    PLAN: Plan,
    OPERATOR_PROFILE: OperatorProfile,
}
TYPES = {str: "string", int: "integer", float: "number", bool: "boolean"}
BOUNDS = {"gt": ("exclusiveMinimum", "more than"), "ge": ("minimum", "at least"), "le": ("maximum", "at most")}
_NUMBER = r"(\d+\.?\d*|\.\d+)"
_QUANTITY = rf"[+-]?{_NUMBER}([KMGTPE]i|[eE][+-]?\d{{1,3}}|[numkMGTPE])?"
_PERCENTAGE = r"0*(100(\.0*)?|\d{1,2}(\.\d*)?|\.\d+)"
_HALF_OF_DAY = r"\d{1,2}(:[0-5]\d){0,2}\s*[aApP][mM]"


def schema_text(kind: str) -> str:
    """Return the JSON Schema for *kind*, a key of ``SPECS``, as the content of a file."""
    definitions: dict[str, Schema] = {}
    spec = _fields(SPECS[kind], definitions)
    name = {"type": ["string", "integer", "null"], "description": "Defaults to the file name"}
    metadata = {
        "type": ["object", "null"],
        "properties": {"name": name},
        "additionalProperties": SPECS[kind] in (BenchSuite, Plan),
    }
    schema = {
        "$schema": DRAFT,
        "title": f"gxsim {kind}",
        "type": "object",
        "properties": {
            "apiVersion": {"const": API_VERSION},
            "kind": {"const": kind},
            "metadata": metadata,
            "spec": spec,
        },
        "required": ["apiVersion", "kind", "spec"],
        "additionalProperties": False,
        "definitions": _used(spec, definitions | _amounts()),
    }
    return json.dumps(schema, indent=1) + "\n"


def describe_field(field: dataclasses.Field) -> str:
    """Describe *field*, including its bounds and the reason if it has no effect."""
    limits = [
        f"{words} {format_in_unit(field.metadata[key], field)}"
        for key, (_, words) in BOUNDS.items()
        if field.metadata[key] is not None
    ]
    no_effect = f". No effect: {field.metadata['no_effect']}" if field.metadata["no_effect"] else ""
    return field.metadata["doc"] + (f" ({', '.join(limits)})" if limits else "") + no_effect


def _used(spec: Schema, definitions: Mapping[str, Schema]) -> dict[str, Schema]:
    """Return the *definitions* that *spec* or a definition refers to."""
    text = json.dumps([spec, definitions])
    return {name: definitions[name] for name in sorted(definitions) if f'"#/definitions/{name}"' in text}


def _reference(name: str) -> Schema:
    return {"$ref": f"#/definitions/{name}"}


def _text(pattern: str, expected: str) -> Schema:
    """Match strings against all of *pattern*. Editors show patternErrorMessage instead of the pattern."""
    return {"type": "string", "pattern": rf"^\s*({pattern})\s*$", "patternErrorMessage": f"Expected {expected}"}


def _amounts() -> dict[str, Schema]:
    """Return a schema per unit for the notations of ``gxsim.util.units``."""
    words = "|".join("".join(f"[{c}{c.upper()}]" if c.isascii() else c for c in unit) for unit in DURATION_UNITS)
    duration = rf"0|-?({_NUMBER}\s*(?!M(?![a-zA-Z]))({words})\s*)+"  # M may mean months
    in_bytes = rf"[+-]?{_NUMBER}\s*([KMGTPE]i|[kmgtpeKMGTPE][iI][bB]|[eE][+-]?\d{{1,3}}|[numkMGTPE])?"
    number = {"type": ["string", "number"]}
    return {
        "duration": _text(duration, "a duration such as 250ms, 5m or 2h") | number | {"minimum": 0, "maximum": 0},
        "bytes": _text(in_bytes, "a quantity such as 512Mi or 20G") | number,
        "cpu": _text(_QUANTITY, "a cpu quantity such as 500m or 2") | number,
        "rate": _text(f"{_NUMBER}[kmgt]?(bit|bps)|{_QUANTITY}", "a rate such as 10mbit or 2Mi") | number,
        "percentage": _text(f"{_PERCENTAGE}%?", "a percentage such as 5%") | number | {"minimum": 0, "maximum": 100},
    }


def _fields(cls: type, definitions: dict[str, Schema], *, in_fault: bool = False) -> Schema:
    """Return the schema of the dataclass *cls*. The parameters of a fault may also be written as strings."""
    hints = typing.get_type_hints(cls)
    properties, required = dict[str, Schema](), list[str]()
    for field in dataclasses.fields(cls):
        name = yaml_name(field.name, field.metadata["name"])
        value = _value(hints[field.name], field, definitions, in_fault=in_fault)
        if cls is Fault and name == "at":
            value = {"anyOf": [value, _text(_HALF_OF_DAY, "a time of day such as 2:30 pm")]}
        if cls in (BenchSuite, BenchCase) and name == "tolerance":
            metrics = dict.fromkeys(TOLERATED, value["additionalProperties"])
            value = {"type": "object", "properties": metrics, "additionalProperties": False}
        value = {"allOf": [value]} if "$ref" in value else value  # siblings of $ref are ignored
        properties[name] = {"description": describe_field(field), **value, **_default(field)}
        if field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING:
            required.append(name)
    others = properties.pop(EXTRA_PARAMETERS)["additionalProperties"] if EXTRA_PARAMETERS in properties else False
    schema: Schema = {"description": inspect.cleandoc(cls.__doc__ or ""), "type": "object", "properties": properties}
    schema |= {"required": required} if required else {}
    schema |= {"additionalProperties": others}
    if cls is Fault:
        properties["kind"]["enum"] = sorted({WORKFLOW, *(kind.kind for kind in list_fault_kinds())})
        schema["allOf"] = [*_rules_in_faults(definitions)]
    return schema


def _default(field: dataclasses.Field) -> Schema:
    value, unit = field.default, unit_of(field.name)
    if not isinstance(value, str | int | float) or value == "" or unit not in ("", "duration"):
        return {}
    return {"default": f"{value:.10g}s" if unit else value}


def _value(hint: Any, field: dataclasses.Field, definitions: dict[str, Schema], *, in_fault: bool) -> Schema:
    """Return the schema for a value of type *hint*, as ``gxsim.loader.files.fields`` reads it."""
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    parts = [_value(item, field, definitions, in_fault=in_fault) for item in arguments if item is not Ellipsis]
    if origin in (types.UnionType, typing.Union):
        return {"anyOf": parts}
    if origin is tuple and arguments[-1] is Ellipsis:
        return {"type": "array", "items": parts[0]}
    if origin is tuple:
        return {"type": "array", "items": parts, "minItems": len(parts), "maxItems": len(parts)}
    if origin is not None and issubclass(origin, Mapping):
        return {"type": "object", "additionalProperties": parts[1]}
    if hint is Expectation:
        cited = _fields(CitedExpectation, definitions)
        cited["properties"]["that"] |= _expectation()
        return {"anyOf": [_expectation(), cited]}
    if dataclasses.is_dataclass(hint) and isinstance(hint, type):
        if hint.__name__ not in definitions:
            definitions[hint.__name__] = {}  # stops the recursion of nested Faults
            definitions[hint.__name__] = _fields(hint, definitions)
        return _reference(hint.__name__)
    if hint is Any:
        return {}
    return {"type": "null"} if hint is type(None) else _scalar(hint, field, in_fault=in_fault)


def _scalar(hint: type, field: dataclasses.Field, *, in_fault: bool) -> Schema:
    """Return the schema for a scalar *field* of type *hint*.

    With *in_fault*, other spellings such as "5" are allowed.
    """
    declared = field.metadata
    if declared["choices"]:
        return {"enum": list(declared["choices"])}
    if hint is str:
        return {"type": ["string", "number", "boolean"] if in_fault else "string"}
    if hint is bool:
        texts = [spelling for word in ("true", "false") for spelling in (word, word.title(), word.upper())]
        return {"enum": [True, False, *texts, 0, 1, "0", "1"]} if in_fault else {"type": "boolean"}
    if unit := unit_of(field.name):
        return _amount(unit, field)
    bounds = {keyword: declared[key] for key, (keyword, _) in BOUNDS.items() if declared[key] is not None}
    notations = [f"{_PERCENTAGE}%"] if hint is float and declared["le"] == 1 else []
    if in_fault:
        notations.append(rf"[+-]?{_NUMBER}" if hint is float else r"[+-]?\d+")
    if notations:
        return _text("|".join(notations), "a number") | {"type": [TYPES[hint], "string"]} | bounds
    return {"type": TYPES[hint]} | bounds


def _amount(unit: str, field: dataclasses.Field) -> Schema:
    """Return the schema for an amount in *unit*, with the sign that *field* allows."""
    declared = field.metadata
    written = _reference(unit)
    if declared["time_of_day"]:
        written = {"anyOf": [written, _text(rf"{_HALF_OF_DAY}|\d{{1,2}}(:[0-5]\d){{1,2}}", "a time such as 14:30")]}
    if declared["endless"]:
        written = {"anyOf": [written, {"const": "inf"}]}
    if declared["gt"] is not None and declared["gt"] >= 0:
        positive = {"pattern": r"^(?!\s*-).*[1-9]", "patternErrorMessage": "Expected more than 0"}
        return {"allOf": [written], "exclusiveMinimum": 0} | positive
    if declared["ge"] is not None and declared["ge"] >= 0:
        return {"allOf": [written], "minimum": 0, "pattern": r"^(?!\s*-)", "patternErrorMessage": "Expected at least 0"}
    return written


def _expectation() -> Schema:
    """Return the schema for an expectation string such as ``pending == 0``."""
    with_name = "|".join(measure for measure, (takes_name, _, _) in MEASURES.items() if takes_name)
    alone = "|".join(measure for measure, (takes_name, _, _) in MEASURES.items() if not takes_name)
    pattern = rf"(({with_name})\s*\([^()]+\)|{alone})\s*({'|'.join(COMPARISONS)})\s*[^<>=\s][^<>=]*"
    return _text(pattern, "a comparison such as pending == 0 or unavailable(shop/web) < 90s")


def _rules_in_faults(definitions: dict[str, Schema]) -> Iterator[Schema]:
    """Yield rules for the actions of each kind of fault, and for the parameters of each action."""
    actions = {WORKFLOW: list(WORKFLOW_ACTIONS)}
    for kind in list_fault_kinds():
        names = [kind.action, *kind.aliases]
        actions.setdefault(kind.kind, []).extend(names)
        title = re.sub(r"\W", "", f"{kind.parameters.__name__}Of{kind.kind}{kind.action.title()}")
        title = title if dataclasses.fields(kind.parameters) else kind.parameters.__name__
        definitions[title] = _fields(kind.parameters, definitions, in_fault=True)
        required = {"required": ["parameters"]} if "required" in definitions[title] else {}
        yield _rule(
            {"kind": [kind.kind], "action": names}, {"properties": {"parameters": _reference(title)}} | required
        )
    for name, names in actions.items():
        yield _rule({"kind": [name]}, {"properties": {"action": {"enum": names}}})


def _rule(values: Mapping[str, Iterable[str]], consequence: Schema) -> Schema:
    """Require *consequence* if each field has one of its *values*."""
    properties = {name: {"enum": list(choices)} for name, choices in values.items()}
    return {"if": {"properties": properties, "required": list(values)}, "then": consequence}
