"""Find the Alertmanagers of an input and their routing, from operator objects, other workloads and files.

AlertmanagerConfig objects are translated as by ConfigBuilder in pkg/alertmanager/amcfg.go of prometheus-operator 0.93.
"""

import re
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.files.monitoring_files import ALERTMANAGER
from gxsim.model.base.notes import ASSUMED, NO_EFFECT
from gxsim.model.prometheus.alertmanager import Routing
from gxsim.monitoring.config.alertmanager_configuration import parse_routing, routing_from_mapping
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import (
    ALERTMANAGER_SIGNATURE,
    ASSUMED_ALWAYS_UP,
    MonitoringProgram,
    find_configuration_file,
    find_programs,
    resolve_owned_program,
)
from gxsim.monitoring.config.operator_fields import check_key_selectors
from gxsim.monitoring.config.operator_selection import REJECTED, note_unselected, select_objects
from gxsim.monitoring.config.receiver_fields import (
    check_alertmanager_config,
    check_configuration,
    missing_default_error,
    set_field_names,
)

ALERTMANAGER_CONFIG = "AlertmanagerConfig"
_DEFAULT_CONFIG_PATH = "/etc/alertmanager/alertmanager.yml"  # The default in the image's command.
_SECRET_KEY = "alertmanager.yaml"  # In the Secret of an operator-managed Alertmanager.
_STRATEGIES = ("onnamespace", "onnamespaceexceptforalertmanagernamespace", "none")
_INVALID_CONFIG_EFFECT = (
    "a new Alertmanager fails to start with this configuration, and a running one keeps its previous routes"
)
Object = dict[str, Any]
_LISTS = ("receivers", "inhibit_rules", "mute_time_intervals")
_WAITS = ("groupWait", "groupInterval", "repeatInterval")
_TIMES = ("muteTimeIntervals", "activeTimeIntervals")
_RANGES = ("weekdays", "months", "years")
_SETTINGS = {"sendResolved": "send_resolved", "url": "url", "apiURL": "api_url", "smarthost": "smarthost"}
_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})
_MAX_ROUTE_DEPTH = 100  # Of nested routes.


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AlertmanagerServer:
    """An Alertmanager in the input.

    *program* is None if the input lacks its pods, and *routing* is None if its configuration is missing or invalid.
    *owner* is its operator object. *why_unrouted* explains why its configuration is rejected.
    """

    subject: str
    namespace: str = ""
    program: MonitoringProgram | None = None
    routing: Routing | None = None
    owner: Document | None = None
    why_unrouted: str = ""


class _TranslatedConfig(NamedTuple):
    """An AlertmanagerConfig that the operator accepts, and the alertmanager.yml *fields* generated from it."""

    config: Document
    fields: Object


class _ConfigRejectedError(Exception):
    """The whole configuration is rejected because of *error* in *subject*."""

    def __init__(self, subject: str, error: ScenarioError):
        self.subject, self.error = subject, error


def find_alertmanagers(objects: MonitoringObjects, files: Sequence[Document]) -> list[AlertmanagerServer]:
    """Return the Alertmanagers in *objects*. The last of the plain *files* replaces their configurations.

    Raise ScenarioError if that file is invalid.
    """
    for file in files[:-1]:
        objects.note(NO_EFFECT, file.file, f"{files[-1].file} is used as the {ALERTMANAGER}", first=True)
    reader = _AlertmanagerReader(objects, files[-1] if files else None)
    programs, owners = find_programs(objects.cluster, ALERTMANAGER_SIGNATURE), objects.of_kind("Alertmanager")
    servers = [reader.from_operator(owner, resolve_owned_program(objects, owner, programs)) for owner in owners]
    taken = {server.program for server in servers}
    servers += [reader.from_program(program) for program in programs if program not in taken]
    servers = servers or reader.without_pods()
    if owners:
        note_unselected(objects, owners, ALERTMANAGER_CONFIG)
    for stored in objects.unused_files(ALERTMANAGER):
        objects.note(NO_EFFECT, stored.subject, "no Alertmanager in the input reads it", stored.source)
    return servers


@dataclass(frozen=True, slots=True)
class _AlertmanagerReader:
    """Reads Alertmanagers from *objects*.

    *override* is the configuration file that the user passed to replace theirs.
    """

    objects: MonitoringObjects
    override: Document | None

    def from_operator(self, owner: Document, program: MonitoringProgram | None) -> AlertmanagerServer:
        """Read the Alertmanager of the operator object *owner*, which runs as *program*."""
        server = AlertmanagerServer(
            subject=describe_document(owner), namespace=object_namespace(owner.value), program=program, owner=owner
        )
        with self.objects.errors_as_notes(server.subject, REJECTED):
            return self._with_routing(server, lambda: self._operator_routing(owner))
        self.objects.used.update(self.objects.of_kind(ALERTMANAGER_CONFIG))
        return replace(server, why_unrouted=f"the operator rejects {server.subject}")

    def from_program(self, program: MonitoringProgram) -> AlertmanagerServer:
        """Read an Alertmanager that runs as *program* without the operator."""
        path = program.options.get("config.file") or _DEFAULT_CONFIG_PATH
        file = None if self.override else find_configuration_file(self.objects, program, path, ALERTMANAGER)
        server = AlertmanagerServer(subject=program.subject, namespace=program.workload.namespace, program=program)
        return self._with_routing(server, lambda: self._build_routing(file, self._translate_unowned(program.subject)))

    def without_pods(self) -> list[AlertmanagerServer]:
        """Return an assumed Alertmanager if a configuration exists that no workload or operator object uses."""
        file = None if self.override else next(iter(self.objects.unused_files(ALERTMANAGER)), None)
        if not (file or self.override or self.objects.of_kind(ALERTMANAGER_CONFIG)):
            return []
        self.objects.note(ASSUMED, "Alertmanager", f"the input has none; one is {ASSUMED_ALWAYS_UP}")
        server = AlertmanagerServer(subject="Alertmanager")
        return [
            self._with_routing(server, lambda: self._build_routing(file, self._translate_unowned("the Alertmanager")))
        ]

    def _with_routing(self, server: AlertmanagerServer, read: Callable[[], Routing | None]) -> AlertmanagerServer:
        """Return *server* with the routing that *read* returns, or with the reason why it is rejected."""
        try:
            return replace(server, routing=read())
        except _ConfigRejectedError as rejected:
            with self.objects.errors_as_notes(rejected.subject, _INVALID_CONFIG_EFFECT):
                raise rejected.error from None
            reason = f"the whole configuration of Alertmanager is rejected because of an error in {rejected.subject}"
            return replace(server, why_unrouted=reason)

    def _operator_routing(self, owner: Document) -> Routing | None:
        """Build the routing that the operator generates for *owner*, or return None if the input lacks it."""
        spec, namespace, name = ConfigNode.root(owner)["spec"], object_namespace(owner.value), object_name(owner.value)
        secret = "Secret", namespace, spec["configSecret"].text() or f"alertmanager-{name}"
        file = self.objects.files(secret).get(_SECRET_KEY)
        generated = list(self.objects.files(("Secret", namespace, f"alertmanager-{name}-generated")).values())
        self.objects.used.update(generated)
        configs = select_objects(self.objects, owner, ALERTMANAGER_CONFIG)
        root = self._find_root_config(spec["alertmanagerConfiguration"]["name"], namespace)
        strategy = spec["alertmanagerConfigMatcherStrategy"]["type"].choice(_STRATEGIES, _STRATEGIES[0])
        unconfined = {"none": {object_namespace(config.value) for config in configs}, _STRATEGIES[1]: {namespace}}.get(
            strategy, ()
        )
        parts = self._translate_accepted([config for config in configs if config is not root], unconfined)
        if root and not self.override:
            defaults = spec["alertmanagerConfiguration"]["global"]
            check_key_selectors(self.objects, defaults)
            try:
                base = self._translate(root, is_confined=False)
                routing_from_mapping(base.fields, root.source)
            except ScenarioError as error:
                raise _ConfigRejectedError(describe_document(root), error) from None
            _check_defaults([base, *parts], set_field_names(defaults))
            return _merged_routing(base.fields, parts, root.source)
        if file or self.override:
            return self._build_routing(file, parts)
        if generated_file := next((stored for stored in generated if stored.format == ALERTMANAGER), None):
            return self._build_routing(generated_file, ())
        if other_keys := self.objects.files(secret):
            self.objects.used.update(other_keys.values())
            reason = f"it lacks the key {_SECRET_KEY}, so the operator generates a configuration that notifies no one"
            self.objects.note(NO_EFFECT, f"Secret {namespace}/{secret[2]}", reason, owner.source, first=True)
            _check_defaults(parts, ())
            return _merged_routing(default_configuration(), parts, owner.source)
        self.objects.note_missing(secret, f"the {ALERTMANAGER}")
        return self._build_routing(None, parts)

    def _find_root_config(self, name: ConfigNode, namespace: str) -> Document | None:
        """Return the AlertmanagerConfig *name*, which replaces the Secret, or None if no name is set."""
        for config in self.objects.of_kind(ALERTMANAGER_CONFIG) if name else ():
            if (object_namespace(config.value), object_name(config.value)) == (namespace, name.text()):
                self.objects.used.add(config)
                return config
        if name:
            raise name.error(f"the input has no {ALERTMANAGER_CONFIG} {namespace}/{name.text()}; add it with -f")
        return None

    def _build_routing(self, file: StoredFile | None, parts: Sequence[_TranslatedConfig]) -> Routing | None:
        """Build the routing from the user's plain alertmanager.yml or else the stored *file*, and mark *file* as used.

        The routes of the AlertmanagerConfigs *parts* come first. Return None if there is no configuration at all. Raise
        _ConfigRejectedError if *file* is invalid.
        """
        self.objects.used.update(filter(None, [file]))
        if self.override:
            if file:
                self.objects.note(NO_EFFECT, file.subject, f"{self.override.file} is used instead", file.source)
            return self._override_routing(self.override, parts)
        if file is None:
            for part in parts:
                if _missing_default_error(part, ()):
                    reason = (
                        "a receiver lacks a required field; it is assumed to be set under global, which is not in the "
                        "input"
                    )
                    self.objects.note(ASSUMED, describe_document(part.config), reason, part.config.source)
            return replace(_merged_routing(default_configuration(), parts, ""), lacks_root=True) if parts else None
        try:
            parts = () if _is_generated(file) else parts
            routing = _routing_with_configs(file.document, parts)
            _check_receivers(file.document, parts)
        except ScenarioError as error:
            raise _ConfigRejectedError(file.subject, error) from None
        return routing

    def _override_routing(self, override: Document, parts: Sequence[_TranslatedConfig]) -> Routing:
        """Build the routing from the user's file. Missing keys and URLs are assumed to have been redacted."""
        routing = _routing_with_configs(override, parts)
        try:
            _check_receivers(override, parts)
        except ScenarioError as error:
            source, _, field = error.path.partition(": ")
            reason = (
                f"{error.problem}; it is assumed to be redacted from this copy, because Alertmanager rejects such a "
                "file"
            )
            self.objects.note(ASSUMED, field, reason, source, first=True)
        return routing

    def _translate_unowned(self, subject: str) -> list[_TranslatedConfig]:
        """Translate all AlertmanagerConfigs if the input has no Alertmanager object to select them."""
        configs = [] if self.objects.of_kind("Alertmanager") else self.objects.of_kind(ALERTMANAGER_CONFIG)
        for config in configs:
            reason = f"the input has no Alertmanager object to select it; it is assumed to be part of {subject}"
            self.objects.note(ASSUMED, describe_document(config), reason, config.source)
        return self._translate_accepted(configs, ())

    def _translate_accepted(self, configs: Sequence[Document], unconfined: Collection[str]) -> list[_TranslatedConfig]:
        """Translate the *configs* that the operator accepts.

        Those in *unconfined* namespaces get no namespace matcher.
        """
        parts = []
        for config in configs:
            with self.objects.errors_as_notes(describe_document(config), REJECTED):
                namespace = object_namespace(config.value)
                part = self._translate(config, is_confined=namespace not in unconfined)
                _merged_routing(default_configuration(), [part], config.source)
                parts.append(part)
                if "route" in part.fields and namespace not in unconfined:
                    reason = (
                        f'the operator adds namespace="{namespace}" to its route, so other namespaces do not match; '
                        "alertmanagerConfigMatcherStrategy: {type: None} in the Alertmanager disables that"
                    )
                    self.objects.note(ASSUMED, describe_document(config), reason, config.source)
        return parts

    def _translate(self, config: Document, *, is_confined: bool) -> _TranslatedConfig:
        """Translate the AlertmanagerConfig *config* into alertmanager.yml fields.

        With *is_confined*, it matches only alerts from its own namespace. Raise ScenarioError if the operator rejects
        it (checkAlertmanagerConfigResource).
        """
        spec, fields = ConfigNode.root(config)["spec"], translate_config(config, is_confined=is_confined)
        check_alertmanager_config(spec)
        check_key_selectors(self.objects, spec)
        return _TranslatedConfig(config, fields)


def _is_generated(file: StoredFile) -> bool:
    """Return True if the operator generated *file*, which then already includes the AlertmanagerConfigs."""
    return object_name(file.holder.value).endswith("-generated")


def _routing_with_configs(document: Document, configs: Sequence[_TranslatedConfig]) -> Routing:
    """Parse the alertmanager.yml in *document*, and merge the AlertmanagerConfig objects *configs* into its routing."""
    routing = parse_routing(ConfigNode.root(document))
    return _merged_routing(document.value, configs, document.source) if configs else routing


def _check_receivers(document: Document, parts: Sequence[_TranslatedConfig]) -> None:
    """Raise an error if a receiver in *document* or *parts* lacks a required field."""
    top = replace(ConfigNode.root(document), has_secrets=True)
    check_configuration(top)
    _check_defaults(parts, set_field_names(top["global"]))


def _merged_routing(base: Object, parts: Sequence[_TranslatedConfig], source: str) -> Routing:
    """Build the Routing of the alertmanager.yml *base* at *source*, with the AlertmanagerConfigs *parts* merged in."""
    return routing_from_mapping(merge_configs(base, [part.fields for part in parts]), source)


def _check_defaults(parts: Sequence[_TranslatedConfig], defaults: Collection[str]) -> None:
    """Reject the whole configuration if one of *parts* lacks a field that the ``global`` *defaults* lack too.

    The operator does not skip such an AlertmanagerConfig.
    """
    for part in parts:
        if error := _missing_default_error(part, defaults):
            raise _ConfigRejectedError(describe_document(part.config), error)


def _missing_default_error(part: _TranslatedConfig, defaults: Collection[str]) -> ScenarioError | None:
    """Return an error if a receiver of *part* lacks a required field that the ``global`` *defaults* lack too.

    Return None otherwise, or if *part* has no route, since its receivers are then unused.
    """
    if "route" not in part.fields:
        return None
    return missing_default_error(ConfigNode.root(part.config)["spec"]["receivers"], defaults)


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
