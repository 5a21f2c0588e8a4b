"""Read a Prometheus that is configured by a prometheus.yml in a ConfigMap, a Secret or a plain file."""

import glob
import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path

from gxsim.loader.files.documents import Document
from gxsim.loader.files.monitoring_files import PROMETHEUS, RULES, resolve_rule_files
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN
from gxsim.model.prometheus.prometheus import Prometheus, RuleGroup, ScrapeConfig
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import MonitoringProgram, find_configuration_file
from gxsim.monitoring.config.prometheus_configuration import (
    PrometheusConfiguration,
    ScrapeDefaults,
    parse_configuration,
)
from gxsim.monitoring.config.rule_files import parse_rule_groups, read_rule_file

# The defaults of the image.
_CONFIGURATION_PATH, _WORKING_FOLDER = "/etc/prometheus/prometheus.yml", "/prometheus"
DURATION_FLAGS = {
    "query.lookback-delta": "lookback_s",
    "rules.alert.for-outage-tolerance": "outage_tolerance_s",
    "rules.alert.for-grace-period": "grace_period_s",
}
_VERSION = re.compile(r"v?([123])(\.\d|$)")


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PrometheusServer:
    """A Prometheus as the input describes it, before its Alertmanagers are resolved.

    ``alerting`` is how it discovers them, or None if its configuration is unknown. ``version`` is None if unknown.
    ``service_jobs`` holds the values of the ``job`` label that come from Services.
    """

    subject: str
    prometheus: Prometheus
    program: MonitoringProgram | None = None
    version: int | None = None
    defaults: ScrapeDefaults = ScrapeDefaults()
    alerting: tuple[ScrapeConfig, ...] | None = None
    rule_files: tuple[str, ...] = ()
    service_jobs: frozenset[str] = frozenset()
    source: str = ""

    @property
    def is_configured(self) -> bool:
        """True if the input contains its configuration."""
        return self.alerting is not None

    def with_fields(self, **fields: object) -> PrometheusServer:
        """Return a copy with *fields* replaced in its ``prometheus``."""
        return replace(self, prometheus=replace(self.prometheus, **fields))  # type: ignore[arg-type]

    def with_groups(self, groups: Sequence[RuleGroup]) -> PrometheusServer:
        """Return a copy with the rule *groups* appended."""
        return self.with_fields(groups=(*self.prometheus.groups, *groups))

    def with_jobs(self, jobs: Sequence[ScrapeConfig]) -> PrometheusServer:
        """Return a copy with *jobs* appended."""
        return self.with_fields(jobs=(*self.prometheus.jobs, *jobs))

    def with_configuration(self, configuration: PrometheusConfiguration) -> PrometheusServer:
        """Return a copy with everything from *configuration* applied, except the contents of its rule files."""
        server = self.with_fields(
            evaluation_interval_s=configuration.evaluation_interval_s,
            external_labels=configuration.external_labels,
            jobs=configuration.jobs,
            alert_relabelings=configuration.alert_relabelings,
        )
        return replace(
            server,
            defaults=configuration.defaults,
            alerting=configuration.alertmanagers,
            rule_files=configuration.rule_files,
            source=configuration.source,
        )


def major_version(*texts: str) -> int | None:
    """Return 2 or 3 from the first of *texts* that is a Prometheus version or an image tagged with one, else None."""
    tags = (text.partition("@")[0].rpartition(":")[2] for text in texts)
    return next((max(int(match[1]), 2) for tag in tags if (match := _VERSION.match(tag))), None)


def parse_duration_flags(options: Mapping[str, ConfigNode]) -> dict[str, float]:
    """Convert the duration flags in *options* to Prometheus fields in seconds. Raise ScenarioError if invalid."""
    return {field: options[name].duration_s() for name, field in DURATION_FLAGS.items() if options.get(name)}


def unconfigured_server(objects: MonitoringObjects, program: MonitoringProgram) -> PrometheusServer:
    """Describe the Prometheus *program* from its image, flags and volumes alone."""
    _, namespace, name = program.workload
    data = posixpath.join(_WORKING_FOLDER, program.options.get("storage.tsdb.path", ""), "data")
    server = PrometheusServer(
        subject=program.subject,
        prometheus=Prometheus(
            name=f"{namespace}/{name}", workload=program.workload, keeps_data=program.is_persistent_at(data)
        ),
        program=program,
        version=major_version(program.container.image, program.template.labels.get("app.kubernetes.io/version", "")),
        defaults=ScrapeDefaults(namespace=namespace),
        source=program.source,
    )
    with objects.errors_as_notes(f"options of {program.subject}", "the defaults are used"):
        options = {
            option: ConfigNode.from_value(value, program.source, f"--{option}")
            for option, value in program.options.items()
        }
        return server.with_fields(**parse_duration_flags(options))
    return server


def server_from_program(objects: MonitoringObjects, program: MonitoringProgram) -> PrometheusServer:
    """Read the Prometheus *program* with the configuration and rules in the ConfigMaps and Secrets that it mounts."""
    path = posixpath.join(_WORKING_FOLDER, program.options.get("config.file") or _CONFIGURATION_PATH)
    file = find_configuration_file(objects, program, path, PROMETHEUS)
    return configure_from_stored_file(objects, unconfigured_server(objects, program), file, posixpath.dirname(path))


def configure_from_stored_file(
    objects: MonitoringObjects, server: PrometheusServer, file: StoredFile | None, folder: str = "/"
) -> PrometheusServer:
    """Configure *server* from *file*, which it sees in *folder*, and load the rule files that it names.

    Without a valid configuration, all rule files that its pods mount are loaded.
    """
    if file:
        objects.used.add(file)
        with objects.errors_as_notes(file.subject, "Prometheus rejects it, and its configuration is unknown"):
            configuration = parse_configuration(ConfigNode.root(file.document), server.defaults.namespace)
            objects.notes += configuration.notes
            patterns = [posixpath.normpath(posixpath.join(folder, name)) for name in configuration.rule_files]
            files = [*_match_rule_files(objects, server, file, pattern) for pattern in patterns]
            groups = stored_groups(objects, list(dict.fromkeys(files)), configuration.query_offset_s)
            return server.with_configuration(configuration).with_groups(groups)
    return server.with_groups(_mounted_groups(objects, server.program) if server.program else ())


def configure_from_plain_file(
    objects: MonitoringObjects, server: PrometheusServer, document: Document
) -> PrometheusServer:
    """Configure *server* from the prometheus.yml in *document*. Raise ScenarioError if it is invalid.

    The rules come from the neighbouring files that it names and from the files that the pods of *server* mount.
    """
    configuration = parse_configuration(ConfigNode.root(document), server.defaults.namespace)
    objects.notes += configuration.notes
    groups = _mounted_groups(objects, server.program) if server.program else []
    for pattern in configuration.rule_files:
        files = resolve_rule_files(document, pattern)
        groups += [group for file in files for group in read_rule_file(file, configuration.query_offset_s)]
        if not files:
            reason = (
                f"no such file exists next to {Path(document.file).name}; its rules are used only if they are in the "
                "input"
            )
            objects.note(UNKNOWN, f"rule_files {pattern}", reason, document.at(("rule_files",)))
    return server.with_configuration(configuration).with_groups(groups)


def stored_groups(objects: MonitoringObjects, files: Sequence[StoredFile], offset_s: float = 0.0) -> list[RuleGroup]:
    """Return the groups of the rule *files* that Prometheus accepts, and mark all *files* as used.

    A rejected file gets a note. *offset_s* is the query offset of the groups that do not set their own.
    """
    objects.used.update(files)
    groups = list[RuleGroup]()
    for file in files:
        with objects.errors_as_notes(file.subject, "Prometheus rejects the whole file and fails to start"):
            groups += (replace(group, namespace=file.namespace) for group in parse_rule_groups(file.document, offset_s))
    return groups


def _mounted_groups(objects: MonitoringObjects, program: MonitoringProgram) -> list[RuleGroup]:
    """Return the groups of all rule files that *program* mounts. Note rule ConfigMaps that the input lacks."""
    for key in program.holders:
        if "rule" in key[2] and not objects.files(key) and not objects.of_kind("PrometheusRule"):
            objects.note_missing(key, "rules")
    return stored_groups(objects, [file for file in program.mounted_files(objects).values() if file.format == RULES])


def _match_rule_files(
    objects: MonitoringObjects, server: PrometheusServer, configuration: StoredFile, pattern: str
) -> Iterator[StoredFile]:
    """Yield the files that a ``rule_files`` *pattern* in the prometheus.yml *configuration* of *server* matches.

    If no mount covers the pattern, files with a matching name in the same namespace are assumed.
    """
    program, (folder, name) = server.program, posixpath.split(pattern)
    mounted = program.mounted_files(objects) if program else {}
    matches = [path for path in sorted(mounted) if path.count("/") == pattern.count("/") and fnmatchcase(path, pattern)]
    holders = program.holders_at(pattern) if program else []
    missing = [key for key in holders if not objects.files(key)]
    if matches or holders:
        for key in missing if not matches or glob.has_magic(name) else ():
            objects.note_missing(key, "rules")
        if not matches and not missing:
            reason = f"it matches no file that {server.subject} mounts"
            objects.note(NO_EFFECT, f"rule_files {pattern}", reason, configuration.source)
        yield from (mounted[path] for path in matches)
        return
    nearby = [file for file in objects.unused_files(RULES) if file.namespace == configuration.namespace]
    files = [file for file in nearby if fnmatchcase(file.key, name)]
    for file in files:
        if file.holder is not configuration.holder:
            objects.note(ASSUMED, file.subject, f"assumed to be a file in {folder} of {server.subject}", file.source)
    if not files:
        reason = "no ConfigMap or Secret in the input contains such a file; pass it with -f"
        objects.note(UNKNOWN, f"rule_files {pattern}", reason, configuration.source, first=True)
    yield from files
