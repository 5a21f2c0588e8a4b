"""Translate a Prometheus object into the configuration that the operator generates for it.

Source: pkg/prometheus/promcfg.go and pkg/prometheus/server/ in prometheus-operator 0.93.
"""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.files.monitoring_files import PROMETHEUS, RULES
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.prometheus.prometheus import Discovery, Prometheus, RuleGroup, ScrapeConfig
from gxsim.monitoring.config.enforced_namespaces import enforced_group
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import Program, is_scaled_to_zero
from gxsim.monitoring.config.operator_fields import check_keys
from gxsim.monitoring.config.operator_monitors import MONITORS, MonitorReader, endpoints_role, keep_port
from gxsim.monitoring.config.operator_selection import REJECTED, selected
from gxsim.monitoring.config.parts import Part
from gxsim.monitoring.config.prometheus_configuration import (
    API_VERSIONS,
    NO_LIMIT,
    SOME_SAMPLES,
    Configuration,
    ScrapeDefaults,
    alertmanagers_of,
    configuration_of,
    jobs_of,
    not_followed,
    notes_on_alertmanagers,
    notes_on_jobs,
)
from gxsim.monitoring.config.prometheus_servers import (
    PrometheusServer,
    durations_of,
    major_version,
    stored_groups,
    unconfigured,
)
from gxsim.monitoring.config.relabelings import META, keep, regex_of, relabelings_of
from gxsim.monitoring.config.rule_files import PROMETHEUS_RULE, rule_groups

INTERVAL_S = 30.0  # The default of scrapeInterval and evaluationInterval.
_NOT_FOLLOWED = {
    "sampleLimit": SOME_SAMPLES,
    "enforcedSampleLimit": SOME_SAMPLES,
    "enforcedTargetLimit": NO_LIMIT,
    "remoteRead": "rules do not see series from remote servers",
}


def of_operator(objects: MonitoringObjects, owner: Document, program: Program | None) -> PrometheusServer:
    """Read the Prometheus object *owner*, which runs as *program*. Raise ScenarioError if it is invalid."""
    spec, namespace, name = Part.of(owner)["spec"], namespace_of(owner.value), name_of(owner.value)
    check_keys(objects, spec["alerting"])
    objects.notes += _notes(spec, subject_of(owner))
    server = unconfigured(objects, program) if program else PrometheusServer(subject="", prometheus=Prometheus())
    version = major_version(spec["version"].text(), spec["image"].text(), spec["tag"].text()) or server.version
    keeps_data = bool(spec["storage"]["volumeClaimTemplate"]) or (program is not None and server.prometheus.keeps_data)
    server = server.with_fields(name=f"{namespace}/{name}", keeps_data=keeps_data, **durations_of(_options(spec)))
    server = server.with_fields(is_scaled_to_zero=is_scaled_to_zero(owner))
    server = replace(server, subject=subject_of(owner), version=version)
    for api_version in (entry["apiVersion"] for entry in spec["alerting"]["alertmanagers"].entries()):
        if api_version.text().lower() == "v1" and version != 2:
            reason = "the operator omits it for Prometheus 3, which posts to API v2"
            objects.note(NO_EFFECT, f"apiVersion: v1 of {server.subject}", reason, api_version.source)
    server = _configured(objects, owner, server)
    return server.with_groups(_groups(objects, owner))


def groups_of(objects: MonitoringObjects, rules: Sequence[Document], offset_s: float = 0.0) -> list[RuleGroup]:
    """Return the groups of the PrometheusRule objects *rules*. Objects that the operator rejects get a note instead."""
    groups = list[RuleGroup]()
    for document in rules:
        with objects.refusals_noted(subject_of(document), f"{REJECTED} with all its rules"):
            groups += rule_groups(document, offset_s)
    return groups


def _notes(spec: Part, subject: str) -> list[Note]:
    notes = [
        not_followed(spec[name], f"{name} of {subject}", reason) for name, reason in _NOT_FOLLOWED.items() if spec[name]
    ]
    if spec["shards"].whole(1) > 1:
        notes.append(
            not_followed(spec["shards"], f"shards of {subject}", ("the first shard is assumed to scrape all targets"))
        )
    return notes


def _options(spec: Part) -> dict[str, Part]:
    """Return the command-line flags that the operator derives from *spec*, by name."""
    return {
        "query.lookback-delta": spec["query"]["lookbackDelta"],
        "rules.alert.for-outage-tolerance": spec["rules"]["alert"]["forOutageTolerance"],
        "rules.alert.for-grace-period": spec["rules"]["alert"]["forGracePeriod"],
        **{argument["name"].text(): argument["value"] for argument in spec["additionalArgs"].entries()},
    }


def _configured(objects: MonitoringObjects, owner: Document, server: PrometheusServer) -> PrometheusServer:
    """Configure *server* from *owner* and its monitors or, without monitors, from the operator's generated Secret."""
    spec, namespace = Part.of(owner)["spec"], namespace_of(owner.value)
    files = objects.files(("Secret", namespace, f"prometheus-{name_of(owner.value)}")).values()
    objects.used.update(files)
    monitors = [monitor for kind in MONITORS for monitor in selected(objects, owner, kind)]
    generated = None if monitors else next((file for file in files if file.format == PROMETHEUS), None)
    if generated:
        configuration = configuration_of(Part.of(generated.document), namespace)
        objects.notes += configuration.notes
        return server.configured(configuration)
    interval_s, timeout_s = ScrapeDefaults(interval_s=INTERVAL_S).times_s(spec["scrapeInterval"], spec["scrapeTimeout"])
    reader = MonitorReader(
        objects, spec, ScrapeDefaults(interval_s=interval_s, timeout_s=timeout_s, namespace=namespace)
    )
    jobs = [job for monitor in monitors for job in reader.jobs(monitor)]
    more_jobs, more_alertmanagers, alert_relabelings = (
        _additional(objects, spec[f"additional{name}Configs"], namespace)
        for name in ("Scrape", "AlertManager", "AlertRelabel")
    )
    objects.notes += [*notes_on_jobs(more_jobs), *notes_on_alertmanagers(more_alertmanagers)]
    entries = (
        _alertmanager(entry, spec, namespace, server.version) for entry in spec["alerting"]["alertmanagers"].entries()
    )
    configuration = Configuration(
        defaults=reader.defaults,
        evaluation_interval_s=spec["evaluationInterval"].duration_s() or INTERVAL_S,
        external_labels=_external_labels(spec, server.prometheus.name),
        jobs=(*jobs, *jobs_of(more_jobs, reader.defaults)),
        alertmanagers=(*entries, *alertmanagers_of(more_alertmanagers, namespace)),
        alert_relabelings=relabelings_of(alert_relabelings),
        source=owner.source,
    )
    return replace(server.configured(configuration), service_jobs=frozenset(reader.service_jobs))


def _external_labels(spec: Part, name: str) -> dict[str, str]:
    """Return the external labels. The replica label is omitted because the operator drops it from alerts."""
    label = spec["prometheusExternalLabelName"].text("prometheus")
    return spec["externalLabels"].labels() | ({label: name} if label else {})


def _additional(objects: MonitoringObjects, reference: Part, namespace: str) -> Part:
    """Return the YAML in the Secret key that *reference* names.

    If the input lacks it, add a note and return an empty node.
    """
    key = "Secret", namespace, reference["name"].text()
    if file := objects.files(key).get(reference["key"].text()):
        return Part.of(file.document)
    if reference:
        objects.note_lacking(key, f"the {reference.path[-1]}")
    return replace(reference, value=None)


def _alertmanager(entry: Part, spec: Part, namespace: str, version: int | None) -> ScrapeConfig:
    """Translate one ``alerting.alertmanagers`` entry. The operator omits ``apiVersion: v1`` unless *version* is 2."""
    role, port = endpoints_role(spec), entry["port"]
    is_number = isinstance(port.value, int)
    return ScrapeConfig(
        job_name="alertmanager",
        discoveries=(Discovery(role=role, namespaces=(entry["namespace"].text(namespace),)),),
        timeout_s=entry["timeout"].duration_s() or ScrapeDefaults().timeout_s,
        relabelings=(
            keep(f"{META}service_name", regex_of(entry["name"], "the name of a Service")),
            keep(f"{META}pod_container_port_number", str(port.value))
            if is_number
            else keep_port(role, regex_of(port, "the name or number of a port")),
            *relabelings_of(entry["relabelings"], of_operator=True),
        ),
        path_prefix=entry["pathPrefix"].text(),
        api_version=entry["apiVersion"].choice(API_VERSIONS, "v2") if version == 2 else "v2",
        alert_relabelings=relabelings_of(entry["alertRelabelings"], of_operator=True),
        source=entry.source,
    )


def _groups(objects: MonitoringObjects, owner: Document) -> list[RuleGroup]:
    """Return the rule groups that *owner* selects.

    Groups from the operator's generated ConfigMaps are added unless the PrometheusRules come from the live cluster.
    """
    prefix, namespace = f"prometheus-{name_of(owner.value)}-rulefiles-", namespace_of(owner.value)
    generated: list[StoredFile] = [
        file
        for file in objects.unused_files(RULES)
        if file.namespace == namespace and name_of(file.holder.value).startswith(prefix)
    ]
    objects.used.update(generated)
    spec = Part.of(owner)["spec"]
    offset_s = spec["ruleQueryOffset"].duration_s()
    rules = selected(objects, owner, PROMETHEUS_RULE)
    is_live = any(rule.is_live for rule in rules)
    groups = [enforced_group(group, rule, spec) for rule in rules for group in groups_of(objects, [rule], offset_s)]
    names = {group.name for group in groups}
    generated_groups = [] if is_live else stored_groups(objects, generated, offset_s)
    return [*(group for group in generated_groups if group.name not in names), *groups]
