"""Translate a Prometheus object into the configuration that the operator generates for it.

Source: pkg/prometheus/promcfg.go and pkg/prometheus/server/ in prometheus-operator 0.93.
"""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.files.monitoring_files import PROMETHEUS, RULES
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.prometheus.prometheus import Discovery, Prometheus, RuleGroup, ScrapeConfig
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.enforced_namespaces import enforce_on_group
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import MonitoringProgram, is_scaled_to_zero
from gxsim.monitoring.config.operator_fields import check_key_selectors
from gxsim.monitoring.config.operator_monitors import MONITOR_KINDS, MonitorReader, endpoints_role, keep_port
from gxsim.monitoring.config.operator_selection import REJECTED, select_objects
from gxsim.monitoring.config.prometheus_configuration import (
    API_VERSIONS,
    IGNORED_LIMIT_REASON,
    SAMPLE_LIMIT_REASON,
    PrometheusConfiguration,
    ScrapeDefaults,
    alertmanager_notes,
    job_notes,
    not_modelled_note,
    parse_alertmanagers,
    parse_configuration,
    parse_jobs,
)
from gxsim.monitoring.config.prometheus_servers import (
    PrometheusServer,
    major_version,
    parse_duration_flags,
    stored_groups,
    unconfigured_server,
)
from gxsim.monitoring.config.relabelings import META, keep, parse_regex, parse_relabelings
from gxsim.monitoring.config.rule_files import PROMETHEUS_RULE, parse_rule_groups

OPERATOR_INTERVAL_S = 30.0  # The default of scrapeInterval and evaluationInterval.
_UNSUPPORTED_FIELDS = {
    "sampleLimit": SAMPLE_LIMIT_REASON,
    "enforcedSampleLimit": SAMPLE_LIMIT_REASON,
    "enforcedTargetLimit": IGNORED_LIMIT_REASON,
    "remoteRead": "rules do not see series from remote servers",
}


def server_from_operator(
    objects: MonitoringObjects, owner: Document, program: MonitoringProgram | None
) -> PrometheusServer:
    """Read the Prometheus object *owner*, which runs as *program*. Raise ScenarioError if it is invalid."""
    spec, namespace, name = ConfigNode.root(owner)["spec"], object_namespace(owner.value), object_name(owner.value)
    check_key_selectors(objects, spec["alerting"])
    objects.notes += _unsupported_field_notes(spec, describe_document(owner))
    server = unconfigured_server(objects, program) if program else PrometheusServer(subject="", prometheus=Prometheus())
    version = major_version(spec["version"].text(), spec["image"].text(), spec["tag"].text()) or server.version
    keeps_data = bool(spec["storage"]["volumeClaimTemplate"]) or (program is not None and server.prometheus.keeps_data)
    server = server.with_fields(name=f"{namespace}/{name}", keeps_data=keeps_data, **parse_duration_flags(_flags(spec)))
    server = server.with_fields(is_scaled_to_zero=is_scaled_to_zero(owner))
    server = replace(server, subject=describe_document(owner), version=version)
    for api_version in (entry["apiVersion"] for entry in spec["alerting"]["alertmanagers"].entries()):
        if api_version.text().lower() == "v1" and version != 2:
            reason = "the operator omits it for Prometheus 3, which posts to API v2"
            objects.note(NO_EFFECT, f"apiVersion: v1 of {server.subject}", reason, api_version.source)
    server = _configure(objects, owner, server)
    return server.with_groups(_selected_groups(objects, owner))


def accepted_groups(objects: MonitoringObjects, rules: Sequence[Document], offset_s: float = 0.0) -> list[RuleGroup]:
    """Return the groups of the PrometheusRule objects *rules*. Objects that the operator rejects get a note instead.

    *offset_s* is the query offset of the groups that do not set their own.
    """
    groups = list[RuleGroup]()
    for document in rules:
        with objects.errors_as_notes(describe_document(document), f"{REJECTED} with all its rules"):
            groups += parse_rule_groups(document, offset_s)
    return groups


def _unsupported_field_notes(spec: ConfigNode, subject: str) -> list[Note]:
    """Return a note for each field of the Prometheus *spec* that gxsim does not simulate, including sharding."""
    notes = [
        not_modelled_note(spec[name], f"{name} of {subject}", reason)
        for name, reason in _UNSUPPORTED_FIELDS.items()
        if spec[name]
    ]
    if spec["shards"].integer(1) > 1:
        reason = "the first shard is assumed to scrape all targets"
        notes.append(not_modelled_note(spec["shards"], f"shards of {subject}", reason))
    return notes


def _flags(spec: ConfigNode) -> dict[str, ConfigNode]:
    """Return the command-line flags that the operator derives from *spec*, by name."""
    return {
        "query.lookback-delta": spec["query"]["lookbackDelta"],
        "rules.alert.for-outage-tolerance": spec["rules"]["alert"]["forOutageTolerance"],
        "rules.alert.for-grace-period": spec["rules"]["alert"]["forGracePeriod"],
        **{argument["name"].text(): argument["value"] for argument in spec["additionalArgs"].entries()},
    }


def _configure(objects: MonitoringObjects, owner: Document, server: PrometheusServer) -> PrometheusServer:
    """Configure *server* from *owner* and its monitors or, without monitors, from the operator's generated Secret."""
    spec, namespace = ConfigNode.root(owner)["spec"], object_namespace(owner.value)
    files = objects.files(("Secret", namespace, f"prometheus-{object_name(owner.value)}")).values()
    objects.used.update(files)
    monitors = [monitor for kind in MONITOR_KINDS for monitor in select_objects(objects, owner, kind)]
    generated = None if monitors else next((file for file in files if file.format == PROMETHEUS), None)
    if generated:
        configuration = parse_configuration(ConfigNode.root(generated.document), namespace)
        objects.notes += configuration.notes
        return server.with_configuration(configuration)
    interval_s, timeout_s = ScrapeDefaults(interval_s=OPERATOR_INTERVAL_S).interval_and_timeout_s(
        spec["scrapeInterval"], spec["scrapeTimeout"]
    )
    reader = MonitorReader(
        objects, spec, ScrapeDefaults(interval_s=interval_s, timeout_s=timeout_s, namespace=namespace)
    )
    jobs = [job for monitor in monitors for job in reader.jobs(monitor)]
    more_jobs, more_alertmanagers, alert_relabelings = (
        _read_additional_config(objects, spec[f"additional{name}Configs"], namespace)
        for name in ("Scrape", "AlertManager", "AlertRelabel")
    )
    objects.notes += [*job_notes(more_jobs), *alertmanager_notes(more_alertmanagers)]
    entries = (
        _alertmanager_discovery(entry, spec, namespace, server.version)
        for entry in spec["alerting"]["alertmanagers"].entries()
    )
    configuration = PrometheusConfiguration(
        defaults=reader.defaults,
        evaluation_interval_s=spec["evaluationInterval"].duration_s() or OPERATOR_INTERVAL_S,
        external_labels=_external_labels(spec, server.prometheus.name),
        jobs=(*jobs, *parse_jobs(more_jobs, reader.defaults)),
        alertmanagers=(*entries, *parse_alertmanagers(more_alertmanagers, namespace)),
        alert_relabelings=parse_relabelings(alert_relabelings),
        source=owner.source,
    )
    return replace(server.with_configuration(configuration), service_jobs=frozenset(reader.service_jobs))


def _external_labels(spec: ConfigNode, name: str) -> dict[str, str]:
    """Return the external labels. The replica label is omitted because the operator drops it from alerts."""
    label = spec["prometheusExternalLabelName"].text("prometheus")
    return spec["externalLabels"].labels() | ({label: name} if label else {})


def _read_additional_config(objects: MonitoringObjects, reference: ConfigNode, namespace: str) -> ConfigNode:
    """Return the YAML in the Secret key that *reference* names.

    If the input lacks it, add a note and return an empty node.
    """
    key = "Secret", namespace, reference["name"].text()
    if file := objects.files(key).get(reference["key"].text()):
        return ConfigNode.root(file.document)
    if reference:
        objects.note_missing(key, f"the {reference.path[-1]}")
    return replace(reference, value=None)


def _alertmanager_discovery(entry: ConfigNode, spec: ConfigNode, namespace: str, version: int | None) -> ScrapeConfig:
    """Translate one ``alerting.alertmanagers`` entry. The operator omits ``apiVersion: v1`` unless *version* is 2."""
    role, port = endpoints_role(spec), entry["port"]
    is_number = isinstance(port.value, int)
    return ScrapeConfig(
        job_name="alertmanager",
        discoveries=(Discovery(role=role, namespaces=(entry["namespace"].text(namespace),)),),
        timeout_s=entry["timeout"].duration_s() or ScrapeDefaults().timeout_s,
        relabelings=(
            keep(f"{META}service_name", parse_regex(entry["name"], "the name of a Service")),
            keep(f"{META}pod_container_port_number", str(port.value))
            if is_number
            else keep_port(role, parse_regex(port, "the name or number of a port")),
            *parse_relabelings(entry["relabelings"], is_operator=True),
        ),
        path_prefix=entry["pathPrefix"].text(),
        api_version=entry["apiVersion"].choice(API_VERSIONS, "v2") if version == 2 else "v2",
        alert_relabelings=parse_relabelings(entry["alertRelabelings"], is_operator=True),
        source=entry.source,
    )


def _selected_groups(objects: MonitoringObjects, owner: Document) -> list[RuleGroup]:
    """Return the rule groups that *owner* selects.

    Groups from the operator's generated ConfigMaps are added unless the PrometheusRules come from the live cluster.
    """
    prefix, namespace = f"prometheus-{object_name(owner.value)}-rulefiles-", object_namespace(owner.value)
    generated: list[StoredFile] = [
        file
        for file in objects.unused_files(RULES)
        if file.namespace == namespace and object_name(file.holder.value).startswith(prefix)
    ]
    objects.used.update(generated)
    spec = ConfigNode.root(owner)["spec"]
    offset_s = spec["ruleQueryOffset"].duration_s()
    rules = select_objects(objects, owner, PROMETHEUS_RULE)
    is_live = any(rule.is_live for rule in rules)
    groups = [
        enforce_on_group(group, rule, spec) for rule in rules for group in accepted_groups(objects, [rule], offset_s)
    ]
    names = {group.name for group in groups}
    generated_groups = [] if is_live else stored_groups(objects, generated, offset_s)
    return [*(group for group in generated_groups if group.name not in names), *groups]
