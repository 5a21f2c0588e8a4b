"""Decide from a workload's software, settings and permissions whether it may run twice.

A simulation cannot tell: two controllers that fight, or two unrelated stores, keep their Service up as well as any two
pods. So controllers and datastores need evidence, and so does whatever serves no requests. An ordinary server without
signs of state passes, but under a recovery target it too needs evidence: see ``needs_confirmation``.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Any

from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, find_replicated_workload
from gxsim.errors import Argument
from gxsim.kube.datastores.catalog import command_line, find_dataless_role
from gxsim.kube.datastores.container_settings import ContainerSettings, SettingsReader
from gxsim.loader.case import Case
from gxsim.loader.objects.rbac import bootstrap_policy, parse_roles_and_bindings
from gxsim.model.catalogue.embedded_databases import (
    EMBEDDED_DEFAULTS,
    EMBEDDED_SETTINGS,
    SHARED_DATABASE,
    EmbeddedDefault,
)
from gxsim.model.catalogue.lookup import (
    find_chart_name,
    find_container_software,
    find_declared_software,
    find_software,
    find_store_guess,
    has_image_pattern,
    list_software,
)
from gxsim.model.catalogue.software import Category, Datastore, SecondReplica, Software
from gxsim.model.k8s.cluster import Cluster, ServicePort, Workload
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.rbac import ACCOUNT, ANY, BINDING_KINDS, Binding, RbacRule, Role

STATELESS_CONDITION = "scaling assumes stateless pods"
CONFIRM_FLAG = "--confirm-replica"
OBJECTIONS = {
    SecondReplica.SEPARATE: ObjectionCode.SEPARATE_STATE,
    SecondReplica.SHARD: ObjectionCode.SHARDED,
    SecondReplica.UNSUPPORTED: ObjectionCode.SINGLE_OPERATOR,
}
MAY_HAVE_STATE = (Category.MONITORING, Category.REGISTRY, Category.APPLICATION)
DATASTORE_NAME = re.compile(
    r"(?<![^\s-])([a-z]*db|database|redis|postgres(ql)?|pgsql|mysql|mongo|memcached|cache|mqtt|broker"
    r"|(?<!schema-)registry|eureka|(?<!\S)discovery|service-discovery|discovery-server)(-server)?(?!\S)"
)
CONTROLLER_NAME = re.compile(r"(?<![a-z])(controller|operator|reconciler|provisioner|autoscaler)(?![a-z])")
RUNS_ONCE_NAME = re.compile(r"(?<![a-z])(load-?generator|loadgen|scheduler|(?:celery-?)?beat|cron)(?![a-z])")
WORKER_NAME = re.compile(r"(?<![a-z])(worker|consumer|bot|sidekiq|celery)s?(?![a-z])")
TELEMETRY_PORT = re.compile(r"metric|prom|monitor|telemetry|exporter|health|probe|debug|pprof|jmx")
# The switch, in any spelling: --leader-elect, --enable-leader-election, LEADER_ELECTION_DISABLE. Not its namespace.
ELECTION_SWITCH = re.compile(r"(?:^|_)(no_|disable_)?leader_?elect(?:ion)?(_enabled?|_disabled?)?$")
BOOLEANS = {"true": True, "1": True, "yes": True, "false": False, "0": False, "no": False}
WRITE_VERBS = frozenset({"create", "update", "patch", "delete", ANY})
HARMLESS_WRITES = frozenset({"events", "tokenreviews", "subjectaccessreviews"})


def list_software_objections(cluster: Cluster, workload: Workload) -> Iterator[Objection]:
    """Yield each reason why *workload* must not get a second replica, apart from its volumes and its owner."""
    template = workload.template
    if (profile := template.operator_of) and profile.single_operator:
        yield Objection(ObjectionCode.SINGLE_OPERATOR, profile.title)
        return
    if workload.replicas > 1:
        return
    switches = dict(_election_switches(template))
    yield from (Objection(ObjectionCode.ELECTION_OFF, name) for name, is_on in switches.items() if not is_on)
    software = find_software(template, cluster.software)
    if software and (second_replica := _catalogued_replica(software, template)):
        if second_replica in OBJECTIONS:
            yield Objection(OBJECTIONS[second_replica], software.name)
    elif switches:
        return
    elif software is None or software.category in (Category.SIDECAR, Category.UNKNOWN):
        if workload.key not in cluster.confirmed_replicas:  # the user knows better than a guess
            yield from _list_signs(cluster, workload)
    elif isinstance(software, Datastore) or software.category is Category.DATASTORE:
        yield Objection(ObjectionCode.SEPARATE_STATE, software.name)
    elif software.category in MAY_HAVE_STATE:
        yield Objection(ObjectionCode.UNKNOWN_STATE, software.name)
    else:
        code = ObjectionCode.RUNS_ONCE if software.category is Category.EXPORTER else ObjectionCode.NO_ELECTION
        yield Objection(code, software.name)


def is_assumed_stateless(cluster: Cluster, workload: Workload) -> bool:
    """Return True if only the lack of contrary signs allows a second replica, so ``STATELESS_CONDITION`` applies."""
    template = workload.template
    software = find_software(template, cluster.software)
    is_catalogued = software is not None and _catalogued_replica(software, template) is not None
    is_confirmed = workload.key in cluster.confirmed_replicas
    return not (is_catalogued or is_confirmed or any(_election_switches(template)))


def needs_confirmation(cluster: Cluster, workload: Workload) -> bool:
    """Return True if neither the input, the catalogue nor the user shows that *workload* can run twice.

    Several replicas show it, and so does an autoscaler that may start them.
    """
    may_run_several = workload.replicas > 1 or any(hpa.max_replicas > 1 for hpa in cluster.find_hpas(workload))
    return not may_run_several and is_assumed_stateless(cluster, workload)


def confirm_replicas(case: Case, names: Iterable[str], namespace: str = "") -> Case:
    """Return *case* with the user's word that the workloads *names* can run twice. Raises ScenarioError."""
    cluster = case.cluster
    keys = {find_replicated_workload(name, cluster, namespace, Argument("confirm_replica", name)).key for name in names}
    return replace(case, cluster=replace(cluster, confirmed_replicas=cluster.confirmed_replicas | keys))


def is_declared_redundant(cluster: Cluster, workload: Workload) -> bool:
    """Return True if a Model says that the software of *workload* may run twice."""
    software = find_declared_software(workload.template, cluster.software)
    return software is not None and _catalogued_replica(software, workload.template) is SecondReplica.REDUNDANT


def _list_signs(cluster: Cluster, workload: Workload) -> Iterator[Objection]:
    """Yield the signs of a datastore, a controller, or work that must happen once, in ports, names and permissions."""
    template = workload.template
    yield from _list_database_objections(cluster, template)
    names = " ".join([workload.name, *(container.image_name for container in template.containers[:1])])
    guess = find_store_guess(template, _list_undeclared_ports(cluster, template), find_chart_name(workload))
    if guess:
        yield Objection(ObjectionCode.MAY_BE_STORE, guess.sign)
    elif DATASTORE_NAME.search(names):
        yield Objection(ObjectionCode.MAY_BE_STORE, "by its name")
    for software in list_software(template):  # beside the main container
        if software.category is Category.DATASTORE:
            yield Objection(ObjectionCode.SEPARATE_STATE, software.name)
    if workload.kind == "StatefulSet":
        yield Objection(ObjectionCode.HAS_IDENTITY)
    if CONTROLLER_NAME.search(names):
        yield Objection(ObjectionCode.NO_ELECTION, "by its name")
    elif match := RUNS_ONCE_NAME.search(names):
        yield Objection(ObjectionCode.RUNS_ONCE, match[1])
    elif _can_reconcile(cluster, template):
        yield Objection(ObjectionCode.NO_ELECTION, "by its RBAC permissions")
    elif workload.kind != "StatefulSet" and (sign := _find_sign_of_worker(cluster, workload, names)):
        yield Objection(ObjectionCode.SERVES_NO_REQUESTS, sign)


def _list_undeclared_ports(cluster: Cluster, template: PodTemplate) -> Iterator[int]:
    """Yield the ports to which Services send requests, but which no container declares. Declaring them is optional."""
    for service in cluster.find_services(template):
        for port in service.ports:
            if isinstance(port.target_port, str) or template.container_with_port(port.target_port):
                continue
            if not _is_telemetry(service.name, port):
                yield port.target_port


def _can_reconcile(cluster: Cluster, template: PodTemplate) -> bool:
    rules = list(_granted_rules(cluster, template))
    watches = any({"watch", ANY}.intersection(rule.verbs) for rule in rules)
    writes = any(WRITE_VERBS.intersection(rule.verbs) and set(rule.resources) - HARMLESS_WRITES for rule in rules)
    return watches and writes


def _find_sign_of_worker(cluster: Cluster, workload: Workload, names: str) -> str:
    """Say what suggests that *workload* finds its own work; empty if nothing does, or if an HPA may copy it anyway."""
    if any(hpa.max_replicas > 1 for hpa in cluster.find_hpas(workload)):
        return ""
    services = cluster.find_services(workload.template)
    if not (services or workload.template.host_ports):
        return "no Service"
    ports = [(service.name, port) for service in services for port in service.ports]
    if ports and all(_is_telemetry(service, port) for service, port in ports):
        return "only monitoring ports"
    return "by its name" if WORKER_NAME.search(names) else ""


def _is_telemetry(service: str, port: ServicePort) -> bool:
    return service.endswith("-metrics") or bool(TELEMETRY_PORT.search(f"{port.name} {port.target_port}"))


def _catalogued_replica(software: Software, template: PodTemplate) -> SecondReplica | None:
    """Return what the catalogue says about a second replica of the component that *template* runs."""
    if not software.scaling and (role := find_dataless_role(template)) and role.can_replicate:
        return SecondReplica.REDUNDANT
    words = {word.rpartition("/")[2] for word in ("", *command_line(template).split())}
    return next((scaling.second_replica for scaling in software.scaling if scaling.component in words), None)


def _election_switches(template: PodTemplate) -> Iterator[tuple[str, bool]]:
    """Yield each flag or variable that turns leader election on or off, and whether it is then on."""
    for setting, value in _settings(template):
        match = ELECTION_SWITCH.search(setting.lower().replace("-", "_").replace(".", "_"))
        if match and (is_set := BOOLEANS.get(value.lower())) is not None:
            is_negated = bool(match[1]) or "disable" in (match[2] or "")
            yield setting, is_set != is_negated


def _settings(template: PodTemplate) -> Iterator[tuple[str, str]]:
    """Yield the flags and literal variables of the containers with their values. A flag alone is ``true``."""
    words = command_line(template).split()
    for word, following in zip(words, [*words[1:], ""], strict=False):
        if word.startswith("-"):
            flag, _, value = word.partition("=")
            yield flag, value.strip("\"'") or (following if following in BOOLEANS else "true")
    for container in template.manifest.get("spec", {}).get("containers", ()):
        for variable in container.get("env") or ():
            yield variable["name"], str(variable.get("value") or "")


def _granted_rules(cluster: Cluster, template: PodTemplate) -> Iterator[RbacRule]:
    """Yield the rules that bindings give to the ServiceAccount of *template* by name. Only those are parsed."""
    name = template.manifest.get("spec", {}).get("serviceAccountName") or "default"

    def names_account(obj: Mapping[str, Any]) -> bool:
        subjects = obj.get("subjects") if obj["kind"] in BINDING_KINDS else None
        return isinstance(subjects, list) and any(isinstance(s, Mapping) and s.get("name") == name for s in subjects)

    bindings, _ = parse_roles_and_bindings(raw for raw in cluster.access_objects if names_account(raw[0]))
    keys = {
        binding.role_key
        for binding in bindings
        if isinstance(binding, Binding)
        and any((s.kind, s.namespace, s.name) == (ACCOUNT, template.namespace, name) for s in binding.subjects)
    }
    if not keys:
        return
    role_names = {role_name for _, _, role_name in keys}
    roles, _ = parse_roles_and_bindings(
        raw for raw in cluster.access_objects if raw[0]["metadata"].get("name") in role_names
    )
    for role in (*roles, *bootstrap_policy()):
        if isinstance(role, Role) and role.full_key in keys:
            yield from role.rules


def _list_database_objections(cluster: Cluster, template: PodTemplate) -> Iterator[Objection]:
    """Yield objections if a second pod of *template* would not share the database, or must not share it."""
    reader, spec = SettingsReader(cluster.configurations), template.manifest.get("spec") or {}
    for container, fields in zip(template.containers, spec.get("containers") or (), strict=False):
        if find_container_software(container):  # a known sidecar may keep its own position in SQLite
            continue
        known = next((entry for entry in EMBEDDED_DEFAULTS if has_image_pattern(container.image, entry.images)), None)
        if known and known.runs_alone:
            yield Objection(ObjectionCode.SINGLE_OPERATOR, known.name)
        if objection := _check_settings(known, reader.read(fields, spec, template.namespace)):
            yield objection


def _check_settings(known: EmbeddedDefault | None, settings: ContainerSettings) -> Objection | None:
    if known and known.development_command in settings.command.split():
        return Objection(ObjectionCode.DEVELOPMENT_MODE, f"{known.name} with {known.development_command}")
    lines = [settings.command, *(f"{name}={value}" for name, value in settings.variables.items() if value)]
    for database, pattern in EMBEDDED_SETTINGS.items():
        if any(map(pattern.search, lines)):
            return Objection(ObjectionCode.EMBEDDED_DATABASE, database)
    if known is None or any(not missing.is_one_key for missing in settings.missing):
        return None  # a ConfigMap or Secret that the input lacks may name the database
    has_shared_database = any(map(SHARED_DATABASE.search, [*lines, *settings.unresolved, *settings.files.values()]))
    return None if has_shared_database else Objection(ObjectionCode.EMBEDDED_DATABASE, known.database)
