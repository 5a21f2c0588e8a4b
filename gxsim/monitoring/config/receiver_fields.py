"""Check receivers for the fields that the Prometheus operator and Alertmanager require.

Each string in the tables lists alternatives, one of which must be set; ``url`` also accepts ``url_file``. Names are
compared ignoring case and underscores, so ``apiURL`` in an AlertmanagerConfig matches ``api_url`` in alertmanager.yml.
"""

from collections.abc import Collection, Iterator, Mapping

from gxsim.errors import ScenarioError
from gxsim.monitoring.config.config_node import ConfigNode

# UnmarshalYAML of each kind in Alertmanager 0.34, config/notifiers.go and notify/*/config.go.
_REQUIRED_BY_ALERTMANAGER = {
    **dict.fromkeys(("discord", "msteams", "msteamsv2"), ("webhook_url",)),
    **dict.fromkeys(("incidentio", "webhook"), ("url",)),
    "email": ("to",),
    "jira": ("project", "issue_type"),
    "pagerduty": ("routing_key service_key",),
    "pushover": ("user_key", "token"),
    "telegram": ("chat_id",),
    "victorops": ("routing_key",),
    "webex": ("room_id",),
}
# validateReceivers in pkg/alertmanager/validation/v1alpha1/validation.go of prometheus-operator 0.93.
_REQUIRED_BY_OPERATOR = {
    "email": ("to",),
    "pagerduty": ("routingKey serviceKey",),
    "pushover": ("userKey", "token"),
    "sns": ("topicARN targetARN phoneNumber",),
    "telegram": ("botToken", "chatID"),
    "victorops": ("routingKey",),
    "webhook": ("url urlSecret",),
}
# Required fields that can default to a field of ``global``: Config.UnmarshalYAML in Alertmanager 0.34,
# config/config.go.
_INHERITED = {
    "email": {"smarthost": "smtp_smarthost", "from": "smtp_from"},
    "jira": {"api_url": "jira_api_url"},
    "mattermost": {"webhook_url": "mattermost_webhook_url"},
    "opsgenie": {"api_key": "opsgenie_api_key"},
    "rocketchat": {"token": "rocketchat_token", "token_id": "rocketchat_token_id"},
    "slack": {"api_url app_token": "slack_api_url slack_app_token"},
    "telegram": {"bot_token": "telegram_bot_token"},
    "victorops": {"api_key": "victorops_api_key"},
    "wechat": {"api_secret": "wechat_api_secret", "corp_id": "wechat_api_corp_id"},
}


def check_configuration(configuration: ConfigNode) -> None:
    """Raise ScenarioError if a receiver in an alertmanager.yml lacks a required field."""
    _check_required(configuration["receivers"], _REQUIRED_BY_ALERTMANAGER)
    if error := missing_default_error(configuration["receivers"], set_field_names(configuration["global"])):
        raise error


def check_alertmanager_config(spec: ConfigNode) -> None:
    """Raise ScenarioError if the operator rejects the AlertmanagerConfig *spec* for a missing field."""
    _check_required(spec["receivers"], _REQUIRED_BY_OPERATOR)


def missing_default_error(receivers: ConfigNode, defaults: Collection[str]) -> ScenarioError | None:
    """Return an error for the first required field that is missing from both a receiver and ``global``, or None.

    *defaults* holds the normalized names of the fields set in ``global``.
    """
    for kind, settings in iter_integrations(receivers):
        for required, inherited in _INHERITED.get(kind, {}).items():
            if not (_has_any_field(set_field_names(settings), required) or _has_any_field(defaults, inherited)):
                field, default = required.split()[0], inherited.split()[0]
                return settings.error(f"it has no {field}, and global has no {default}")
    return None


def set_field_names(part: ConfigNode) -> set[str]:
    """Return the normalized names of the fields set in *part*. ``smtp: {from: a}`` also counts as ``smtp_from``."""
    fields = {str(name): part[name].value for name in part.names() if part[name].value}
    inner = (f"{name}{key}" for name, value in fields.items() if isinstance(value, dict) for key in value if value[key])
    return set(map(_normalize_name, (*fields, *inner)))


def iter_integrations(receivers: ConfigNode) -> Iterator[tuple[str, ConfigNode]]:
    """Yield the kind and settings of each integration in *receivers*."""
    for receiver in receivers.entries():
        for name in receiver.names():
            if (plain := _normalize_name(name)).endswith("configs"):
                yield from ((plain.removesuffix("configs"), settings) for settings in receiver[name].entries())


def _check_required(receivers: ConfigNode, required: Mapping[str, tuple[str, ...]]) -> None:
    """Raise ScenarioError if an integration lacks one of the fields *required* for its kind."""
    for kind, settings in iter_integrations(receivers):
        for fields in required.get(kind, ()):
            if not _has_any_field(set_field_names(settings), fields):
                raise settings.error(f"it has no {' or '.join(fields.split())}")


def _has_any_field(names: Collection[str], fields: str) -> bool:
    """Return True if *names* contains one of the space-separated *fields* or its ``_file`` variant."""
    return any(_normalize_name(field) + end in names for field in fields.split() for end in ("", "file"))


def _normalize_name(name: str) -> str:
    return str(name).replace("_", "").lower()
