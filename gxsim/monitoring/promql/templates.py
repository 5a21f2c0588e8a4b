"""Expand the templates in the labels and annotations of an alert, as rules/alerting.go in Prometheus does."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, ClassVar

from gxsim.monitoring.promql.go_format import StringMap, sprint
from gxsim.monitoring.promql.template_builtins import BUILTINS
from gxsim.monitoring.promql.template_execution import execute_template
from gxsim.monitoring.promql.template_functions import QueryFunction, TemplateContext
from gxsim.monitoring.promql.template_syntax import ParsedTemplate, TemplateError, parse_template, tokenize

PREAMBLE = (  # Prometheus prepends this to each template, and error columns include it.
    "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"
)


@dataclass(frozen=True, slots=True)
class _TemplateData:
    """The data (dot) of an alert template."""

    go_type: ClassVar[str] = (
        "struct { Labels map[string]string; ExternalLabels map[string]string; ExternalURL string; Value interface {} }"
    )
    fields: Mapping[str, Any]

    def __str__(self) -> str:
        return f"{{{' '.join(map(sprint, self.fields.values()))}}}"

    def members(self) -> Mapping[str, Any]:
        """Return the fields by their Go names."""
        return self.fields


def render(
    text: str,
    *,
    labels: Mapping[str, str],
    value: float,
    external_labels: Mapping[str, str] = frozendict(),
    external_url: str = "",
    query: QueryFunction | None = None,
    alert: str = "",
    time_ms: int = 0,
    version: int = 3,
) -> str:
    """Expand *text* for the series with *labels* and *value*. On failure, return ``<error expanding template: …>``.

    *query* evaluates an expression at *time_ms*; NotSupported from it propagates. *alert* is the name used in error
    messages.
    """
    if "{{" not in text:
        return text
    data = {
        "Labels": StringMap(labels),
        "ExternalLabels": StringMap(external_labels),
        "ExternalURL": external_url,
        "Value": float(value),
    }
    functions = TemplateContext(query=query, external_url=external_url, time_ms=time_ms, version=version).functions()
    name = f"__alert_{alert}"
    if problem := find_template_error(text):
        return f"<error expanding template: error parsing template {name}: {problem}>"
    try:
        return execute_template(_parse(text), _TemplateData(data), BUILTINS | functions)
    except TemplateError as error:
        return (
            f"<error expanding template: error executing template {name}: template: {_format_error(error, text, name)}>"
        )


def find_template_error(text: str) -> str:
    """Return the parse error with which Prometheus would reject the template *text*, or "" if it is valid."""
    try:
        _parse(text)
    except TemplateError as error:
        return str(error)
    return ""


def uses_value(text: str) -> bool:
    """Return True if the template *text* reads ``$value`` or a ``.Value`` field."""
    if "{{" not in text or find_template_error(text):
        return False
    return any(token.kind != "text" and token.text in ("$value", ".Value") for token in tokenize(text))


@cache
def _parse(text: str) -> ParsedTemplate:
    return parse_template(PREAMBLE + text, {*BUILTINS, *TemplateContext().functions()})


def _format_error(error: TemplateError, text: str, name: str) -> str:
    """Format *error* with the line, the byte column and the part of the template *text* where it occurred."""
    if error.at is None:
        return f"{name}: {error}"
    lines = (PREAMBLE + text)[: error.at.start].encode().split(b"\n")
    return f'{name}:{len(lines)}:{len(lines[-1])}: executing "{name}" at <{error.at.text}>: {error}'
