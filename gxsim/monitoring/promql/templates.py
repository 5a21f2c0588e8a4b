"""Expand the templates in the labels and annotations of an alert, as rules/alerting.go in Prometheus does.

Error messages match those of Go's text/template.
"""

import inspect
from collections import ChainMap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any, ClassVar, cast

from gxsim.monitoring.promql.go_format import StringMap, sprint, type_name
from gxsim.monitoring.promql.template_functions import BUILTINS, QueryFunction, TemplateContext
from gxsim.monitoring.promql.template_syntax import (
    Body,
    ParsedTemplate,
    TemplateAction,
    TemplateCommand,
    TemplateError,
    TemplatePipeline,
    TemplateTerm,
    parse_template,
    tokenize,
)

PREAMBLE = (  # Prometheus prepends this to each template, and error columns include it.
    "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}"
)
MAX_DEPTH = 150  # Nested bodies, including template calls.
MAX_STEPS = 10**6  # Bodies executed per expansion.
Variables = ChainMap[str, object]
_TYPE_NAMES = {str: "string", list: "template.queryResult"}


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


def execute_template(template: ParsedTemplate, data: object, functions: Mapping[str, Callable[..., object]]) -> str:
    """Execute *template* with *data* as its dot and return the output. Raise TemplateError if it fails."""
    execution = _Execution(template.definitions, functions)
    execution.write(template.body, data, ChainMap({"$": data}))
    return "".join(execution.output)


class _Execution:
    """The state of one execution of a template."""

    def __init__(self, definitions: Mapping[str, Body], functions: Mapping[str, Callable[..., object]]):
        self.output: list[str] = []
        self._definitions, self._functions = definitions, functions
        self._depth = self._steps = 0

    def write(self, body: Body, dot: object, variables: Variables) -> str:
        """Append the output of *body*.

        Return ``break`` or ``continue`` if such an action ended it, and "" otherwise.
        """
        self._depth, self._steps, jump = self._depth + 1, self._steps + 1, ""
        if self._depth > MAX_DEPTH or self._steps > MAX_STEPS:
            raise TemplateError(f"exceeded the {MAX_DEPTH} levels or {MAX_STEPS} steps that gxsim allows")
        scope = variables.new_child()
        for part in body:
            if isinstance(part, str):
                self.output.append(part)
            elif jump := self._execute_action(part, dot, scope):
                break
        self._depth -= 1
        return jump

    def _execute_action(self, action: TemplateAction, dot: object, variables: Variables) -> str:
        """Execute one action.

        Return ``break`` or ``continue`` to pass it to the enclosing ``range``, and "" otherwise.
        """
        if action.keyword in ("break", "continue"):
            return action.keyword
        scope = variables.new_child() if action.keyword else variables
        value = self._evaluate_pipeline(action.pipeline, dot, scope)
        match action.keyword:
            case "if" | "with" if value:
                return self.write(action.body, value if action.keyword == "with" else dot, scope)
            case "range" if elements := _range_items(value, action.pipeline.commands[-1].terms[-1]):
                for key, element in elements:
                    _bind_variables(action.pipeline, (key, element), scope)
                    if self.write(action.body, element, scope) == "break":
                        break
            case "if" | "with" | "range":
                return self.write(action.otherwise, dot, scope)
            case "template" if action.name in self._definitions:
                self.write(self._definitions[action.name], value, ChainMap({"$": value}))
            case "template":
                raise TemplateError(f'template "{action.name}" not defined')
            case _ if not action.pipeline.variables:
                self.output.append("<no value>" if value is None else sprint(value))
        return ""

    def _evaluate_pipeline(self, pipeline: TemplatePipeline, dot: object, variables: Variables) -> object:
        """Evaluate *pipeline*, assign its variables and return its value."""
        piped: tuple[object, ...] = ()
        for command in pipeline.commands:
            piped = (self._evaluate_command(command, piped, dot, variables),)
        value = piped[0] if piped else None
        _bind_variables(pipeline, (value, value), variables)
        return value

    def _evaluate_command(
        self, command: TemplateCommand, piped: tuple[object, ...], dot: object, variables: Variables
    ) -> object:
        """Evaluate *command*. *piped* holds the value of the previous pipeline stage, if there is one."""
        first, *others = command.terms
        value = self._evaluate_term(first, dot, variables)
        if not callable(value):
            if others or piped:
                raise TemplateError(f"can't give argument to non-function {first.text}", first)
            return value
        arguments = []
        for term in others:
            arguments.append(self._evaluate_command(TemplateCommand((term,)), (), dot, variables))
            if (first.text, bool(arguments[-1])) in (("and", False), ("or", True)):
                return arguments[-1]
        return _call(value, [*arguments, *piped], command)

    def _evaluate_term(self, term: TemplateTerm, dot: object, variables: Variables) -> object:
        """Evaluate *term*. A function or method at its end is returned without being called."""
        match term.kind:
            case "dot":
                value = dot
            case "variable":
                value = variables.get(str(term.value))
            case "function":
                value = self._functions[str(term.value)]
            case "pipeline":
                value = self._evaluate_pipeline(cast(TemplatePipeline, term.value), dot, variables)
            case _:
                value = term.value
        for name in term.fields:
            value = _get_field(_call(value, [], TemplateCommand((term,))) if callable(value) else value, name, term)
        return value


def _bind_variables(pipeline: TemplatePipeline, values: tuple[object, object], variables: Variables) -> None:
    """Assign the last of *values* to the last variable of *pipeline*, and the first to the variable before it."""
    for name, value in zip(pipeline.variables[::-1], values[::-1], strict=False):
        scopes = [scope for scope in variables.maps if pipeline.assigns and name in scope]
        (scopes or variables.maps)[0][name] = value


def _range_items(value: object, term: TemplateTerm) -> Sequence[tuple[object, object]]:
    """Return the (key, element) pairs that ``range`` iterates over."""
    if isinstance(value, dict):
        return [(key, value[key]) for key in sorted(value)]
    if isinstance(value, list | None):
        return [*enumerate(value or ())]
    if type(value) is int:
        return [*enumerate(range(min(value, MAX_STEPS)))]
    raise TemplateError(f"range can't iterate over {sprint(value)}", term)


def _get_field(value: Any, name: str, term: TemplateTerm) -> object:
    """Look up the map key, field or method *name* of *value*. *term* locates an error."""
    if isinstance(value, dict | None):
        return value[name] if isinstance(value, StringMap) else (value or {}).get(name)
    if name not in (members := value.members() if hasattr(value, "members") else {}):
        raise TemplateError(f"can't evaluate field {name} in type {type_name(value)}", term)
    return members[name]


def _call(function: Callable[..., object], arguments: list[object], command: TemplateCommand) -> object:
    """Call *function* after checking the number and types of *arguments*. *command* locates an error."""
    name = command.terms[0].text.rpartition(".")[2]
    parameters = inspect.signature(function).parameters.values()
    fixed = [parameter.annotation for parameter in parameters if parameter.kind != parameter.VAR_POSITIONAL]
    if len(arguments) < len(fixed) or len(arguments) > len(fixed) == len(parameters):
        want = f"at least {len(fixed)}" if len(fixed) < len(parameters) else str(len(fixed))
        raise TemplateError(f"wrong number of args for {name}: want {want} got {len(arguments)}", command.terms[0])
    for index, (kind, argument) in enumerate(zip(fixed, arguments, strict=False)):
        expected = _TYPE_NAMES.get(kind) or getattr(kind, "go_type", "")
        if expected and type_name(argument) != expected:
            term = command.terms[min(index + 1, len(command.terms) - 1)]
            raise TemplateError(f"wrong type for value; expected {expected}; got {type_name(argument)}", term)
    try:
        return function(*arguments)
    # AttributeError: a method got an argument of the wrong type.
    except (TemplateError, ValueError, OverflowError, AttributeError) as error:
        raise TemplateError(f"error calling {name}: {error}", command) from None
