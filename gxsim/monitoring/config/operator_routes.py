"""Translate AlertmanagerConfig objects into the parts of alertmanager.yml that the operator generates.

Source: ConfigBuilder in pkg/alertmanager/amcfg.go of prometheus-operator 0.93.
"""

import re
from collections.abc import Sequence
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document
from gxsim.monitoring.config.config_node import ConfigNode

Object = dict[str, Any]
_LISTS = ("receivers", "inhibit_rules", "mute_time_intervals")
_WAITS = ("groupWait", "groupInterval", "repeatInterval")
_TIMES = ("muteTimeIntervals", "activeTimeIntervals")
_RANGES = ("weekdays", "months", "years")
_SETTINGS = {"sendResolved": "send_resolved", "url": "url", "apiURL": "api_url", "smarthost": "smarthost"}
_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})
_MAX_ROUTE_DEPTH = 100  # Of nested routes.


def default_configuration() -> Object:
    """Return the configuration of an Alertmanager without a Secret, which notifies no one."""
    return {"route": {"receiver": "null"}, "receivers": [{"name": "null"}]}


def translate_config(config: Document, *, is_confined: bool) -> Object:
    """Translate the AlertmanagerConfig *config* into alertmanager.yml fields. Raise ScenarioError if it is invalid.

    With *is_confined*, its route and inhibition rules match only alerts from its own namespace.
    """
    spec, namespace = ConfigNode.root(config)["spec"], object_namespace(config.value)
    prefix = f"{namespace}/{object_name(config.value)}/"
    namespace_matchers = [f'namespace="{namespace}"'] if is_confined else []
    intervals = (*spec["muteTimeIntervals"].entries(), *spec["timeIntervals"].entries())
    result: Object = {
        "inhibit_rules": [_translate_inhibit_rule(rule, namespace_matchers) for rule in spec["inhibitRules"].entries()]
    }
    if spec["route"]:
        route = _translate_route(spec["route"], prefix)
        spec["route"]["receiver"].required_text("a receiver, which the first route must have")
        result["route"] = {**route, "matchers": [*route["matchers"], *namespace_matchers]}
        result["receivers"] = [_translate_receiver(receiver, prefix) for receiver in spec["receivers"].entries()]
        result["mute_time_intervals"] = [_translate_time_intervals(named, prefix) for named in intervals]
    return result


def merge_configs(base: Object, parts: Sequence[Object]) -> Object:
    """Merge the translated *parts* into the configuration *base*. Their routes come first, with ``continue: true``."""
    routes = [{**part["route"], "continue": True} for part in parts if "route" in part]
    lists = {name: [entry for part in (base, *parts) for entry in part.get(name) or ()] for name in _LISTS}
    return {**base, **lists, "route": {**base["route"], "routes": [*routes, *(base["route"].get("routes") or ())]}}


def _translate_route(part: ConfigNode, prefix: str) -> Object:
    """Translate a route and its children. *prefix* is prepended to the names of receivers and time intervals."""
    part.check_names(("receiver", "groupBy", "matchers", "continue", "routes", *_WAITS, *_TIMES))
    if len(part.path) > 2 * _MAX_ROUTE_DEPTH:
        raise part.error(f"expected a route at most {_MAX_ROUTE_DEPTH} levels deep")
    return {
        "receiver": prefix + name if (name := part["receiver"].text()) else None,
        "group_by": list(part["groupBy"].texts()) or None,
        "matchers": _translate_matchers(part["matchers"]),
        "continue": part["continue"].flag(),
        "routes": [_translate_route(child, prefix) for child in part["routes"].entries()],
        **{_to_snake_case(name): part[name].text() or None for name in _WAITS},
        **{_to_snake_case(name): [prefix + interval for interval in part[name].texts()] for name in _TIMES},
    }


def _translate_matchers(part: ConfigNode) -> list[str]:
    return [*map(_translate_matcher, part.entries())]


def _translate_matcher(part: ConfigNode) -> str:
    """Translate an AlertmanagerConfig matcher into text such as ``severity="critical"``.

    ``matchType`` takes precedence over ``regex``.
    """
    name, kind = part["name"].required_text("the name of a label"), part["matchType"]
    if kind.text():
        operator = kind.choice(("=", "!=", "=~", "!~"))
    else:
        operator = "=~" if part["regex"].flag() else "="
    return f'{name}{operator}"{part["value"].text().translate(_ESCAPES)}"'


def _translate_inhibit_rule(part: ConfigNode, namespace_matchers: list[str]) -> Object:
    sides = {
        f"{side}_matchers": [*_translate_matchers(part[f"{side}Match"]), *namespace_matchers]
        for side in ("source", "target")
    }
    return {**sides, "equal": list(part["equal"].texts())}


def _translate_receiver(part: ConfigNode, prefix: str) -> Object:
    """Translate a receiver, keeping only the address and ``sendResolved`` of each integration."""
    integrations = {
        f"{name.removesuffix('Configs').lower()}_configs": [
            {key: settings[field].value for field, key in _SETTINGS.items()} for settings in part[name].entries()
        ]
        for name in part.names()
        if name != "name"
    }
    return {"name": prefix + part["name"].required_text("the name of the receiver"), **integrations}


def _translate_time_intervals(named: ConfigNode, prefix: str) -> Object:
    return {
        "name": prefix + named["name"].text(),
        "time_intervals": [*map(_translate_time_interval, named["timeIntervals"].entries())],
    }


def _translate_time_interval(part: ConfigNode) -> Object:
    part.check_names(("times", "daysOfMonth", *_RANGES))
    days = [(day["start"].integer(), day["end"].integer()) for day in part["daysOfMonth"].entries()]
    fields = {
        "times": [
            {_to_snake_case(name): time[name].text() for name in time.names()} for time in part["times"].entries()
        ],
        "days_of_month": [f"{start}:{end}" for start, end in days],
        **{name: list(part[name].texts()) for name in _RANGES},
    }
    return {name: values for name, values in fields.items() if values}


def _to_snake_case(name: str) -> str:
    return re.sub("[A-Z]", r"_\g<0>", name).lower()
