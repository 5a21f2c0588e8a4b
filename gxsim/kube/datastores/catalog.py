"""Identify the datastore that a pod runs, from its operator's profile or the catalogue, and whether the pod votes."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import lru_cache
from itertools import takewhile
from typing import Any

from gxsim.kube.datastores.settings import Origin, load_saved, read_number, read_settings
from gxsim.model.catalogue.datastores import DATASTORES, IN_MEMORY_STORES
from gxsim.model.catalogue.lookup import find_container_software, find_software, guess_datastore
from gxsim.model.catalogue.software import Category, Datastore, Quorum, Software
from gxsim.model.catalogue.store_roles import DatalessRoles
from gxsim.model.catalogue.store_settings import APPEND_ONLY, SNAPSHOTS
from gxsim.model.k8s.cluster import Configurations
from gxsim.model.k8s.operator_profile import SERVER, StoredData
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.util.nested_fields import list_at, text_at

UNKNOWN = Datastore(name="unknown", images=(), source="")
SHIPPED_WITH_OTHERS = [entry for entry in DATASTORES if isinstance(entry, Datastore) and entry.shipped_with]
STATELESS = Datastore(
    name="stateless",
    images=(),
    at_full="runs",
    what="only log lines are lost",
    source="",
    full_disk_source="containerd's log writer",
)
# An anonymised snapshot drops arguments, so it saves this setting for such a role: 1 if it can replicate, else 0.
SAVED_ROLE = "datalessRole"


def find_datastores(template: PodTemplate, *, has_volume: bool) -> Iterator[Datastore]:
    """Yield the datastores that pods of *template* run, in container order. *has_volume* means they have a PVC."""
    component = template.managed and template.managed.component
    if component and component.datastore and template.containers:
        yield _from_profile(component.datastore, component.source, template.containers[0].image_name)
    if component and (component.datastore or not component.stores_data):
        return
    for container in template.containers:
        # Agents such as vault-agent use the image of the datastore they call.
        software = None if container.name.endswith("-agent") else find_container_software(container)
        if isinstance(software, Datastore) and (has_volume or not software.has_volume):
            yield _program_in_image(software, template, container)


def _program_in_image(image: Datastore, template: PodTemplate, container: Container) -> Datastore:
    """Return the program that *container* runs, if it is shipped with the datastore of its *image*, or else that."""
    for program in SHIPPED_WITH_OTHERS:
        if program.shipped_with == image.name:
            words = {word.rpartition("/")[2] for word in command_line(template, container.name).split()}
            ports = program.quorum.peer_ports if program.quorum else ()
            if words & {*program.commands} or any(template.container_with_port(port) is container for port in ports):
                return replace(program, images=image.images)
    return image


def is_voter(
    quorum: Quorum, template: PodTemplate, *, has_volume: bool, configurations: Configurations | None = None
) -> bool:
    """Return True if pods of *template* are voting members. *has_volume* says whether they have a PVC."""
    labels = template.labels.items()
    if labels & {*quorum.other_labels}:
        return False
    if quorum.volume_or and not (has_volume or read_number(quorum.volume_or, template, configurations)):
        return False
    if quorum.votes:
        votes = read_settings([quorum.votes], template, configurations)[quorum.votes.name]
        if votes.origin is Origin.CONFIGURED or votes.number != quorum.votes.default:
            return bool(votes.number)
    return not quorum.labels or bool(labels & {*quorum.labels})


@lru_cache(maxsize=1 << 8)
def _from_profile(stored: StoredData, source: str, image_name: str) -> Datastore:
    """Build the datastore that a profile describes, from the catalogue's entry of that name if there is one."""
    known = next((entry for entry in DATASTORES if entry.name == stored.name), None)
    datastore = known if isinstance(known, Datastore) else Datastore(name=stored.name, images=(), source=source)
    if stored.full_disk:
        datastore = replace(datastore, at_full="ends", what=stored.full_disk, full_disk_source=source)
    quorum = datastore.quorum or Quorum(effect="reads and writes fail", stops_all=True, source=source)
    quorum = replace(
        quorum,
        effect=stored.without_quorum or quorum.effect,
        stops_all=not stored.serves_without_quorum and (quorum.stops_all or bool(stored.without_quorum)),
        deployments=stored.quorum_name,
        namespace_group="",
        labels=(),
        other_labels=(),
    )
    return replace(datastore, images=(image_name,), quorum=quorum if stored.votes else None)


def identify_datastore(template: PodTemplate) -> Datastore:
    """Return the datastore that pods of *template* run, else UNKNOWN if they have a PVC and STATELESS if not."""
    unlisted = UNKNOWN if template.persistent_claims else STATELESS
    return next(find_datastores(template, has_volume=bool(template.persistent_claims)), unlisted)


def keeps_data(template: PodTemplate) -> bool:
    """Return True if pods of *template* run a known datastore that is configured to persist data."""
    datastore = identify_datastore(template)
    if datastore is UNKNOWN or datastore.at_full == "runs":
        return False
    role = find_dataless_role(template)
    return not _has_cache_flags(template) and (role is None or role.has_bookkeeping)


def has_store_files(template: PodTemplate) -> bool:
    """Return True if a data directory of *template* is a datastore's. A custom image is recognised by its port."""
    is_custom_store = isinstance(guess_datastore(template), Datastore) and not _has_cache_flags(template)
    return is_custom_store or keeps_data(template)


def has_disposable_files(template: PodTemplate) -> bool:
    """Return True for an operator's internal pods that hold no data of their own, only files such as logs."""
    component = template.managed and template.managed.component
    if not (component and component.internal) or component.datastore:
        return False
    return component.volumes is None or component.volumes.layout == SERVER


def _has_cache_flags(template: PodTemplate) -> bool:
    """Return True if Redis persistence is off, as in Argo CD's ``--save "" --appendonly no`` (redis.conf)."""
    return "--save" in command_line(template) and not _persists(template, None)


def _persists(template: PodTemplate, configurations: Configurations | None) -> bool:
    values = read_settings([SNAPSHOTS, APPEND_ONLY], template, configurations)
    return any(value.number for value in values.values())


def is_cache(template: PodTemplate, configurations: Configurations) -> bool:
    """Return True if the flags of a Redis turn persistence off, or if it has no PVC and its redis.conf does."""
    is_volatile_redis = not template.persistent_claims and identify_datastore(template).name == "Redis"
    return (is_volatile_redis or _has_cache_flags(template)) and not _persists(template, configurations)


def has_valuable_data(template: PodTemplate, name: str, replicas: int) -> bool:
    """Return True if the workload *name* is a datastore whose files somebody relies on, even without a PVC.

    An in-memory store that is named cache, or that may evict any key, saves snapshots only by default.
    """
    if find_dataless_role(template):
        return False
    software = find_software(template)
    if not template.persistent_claims:
        is_evicting = "cache" in name or "allkeys-" in command_line(template)
        if software and (software.has_disposable_data or (software.name in IN_MEMORY_STORES and is_evicting)):
            return False
    # Of some datastores the catalogue knows only the image. Several replicas of those may well have copies.
    is_listed = software is not None and software.category is Category.DATASTORE and not isinstance(software, Datastore)
    return has_store_files(template) or (is_listed and replicas == 1)


def saves_on_sigterm(template: PodTemplate) -> bool:
    """Return True if the pod is a Redis that saves a snapshot on SIGTERM (finishShutdown in 7.2 server.c)."""
    return identify_datastore(template).name == "Redis" and bool(read_number(SNAPSHOTS, template, None))


def command_line(template: PodTemplate, name: str = "") -> str:
    """Join the commands and arguments of all containers in *template*, or of the one with this *name*."""
    containers = (template.manifest.get("spec") or {}).get("containers") or ()
    containers = [container for container in containers if name in ("", container.get("name"))]
    return " ".join(str(word) for c in containers for word in (*(c.get("command") or ()), *(c.get("args") or ())))


def find_dataless_role(template: PodTemplate) -> DatalessRoles | None:
    """Return the roles without data that pods of *template* have, or None if they may hold data."""
    programs = [(container.name, find_container_software(container)) for container in template.containers]
    stores = [(name, software) for name, software in programs if software and _may_hold_data(software)]
    if len(stores) != 1 or not stores[0][1].dataless_roles:
        return None
    (name, software), saved = stores[0], load_saved(template)
    manifests = list_at(template.manifest, "spec", "containers")
    container: Mapping[str, Any] = next((manifest for manifest in manifests if text_at(manifest, "name") == name), {})
    for roles in software.dataless_roles:
        if saved.complete:
            is_match = saved.values.get(SAVED_ROLE) == roles.can_replicate
        else:
            is_match = _has_only_roles(container, roles) or not template.labels.items().isdisjoint(roles.labels)
        if is_match:
            return roles
    return None


def _may_hold_data(software: Software) -> bool:
    return isinstance(software, Datastore) or software.category is Category.DATASTORE or bool(software.dataless_roles)


def _has_only_roles(container: Mapping[str, Any], roles: DatalessRoles) -> bool:
    """Return True if *container* states its roles, and all of them are among *roles*."""
    words = [str(word) for word in (*list_at(container, "command"), *list_at(container, "args"))]
    if not roles.options:
        programs = takewhile(lambda word: not word.startswith("-"), words)
        return any(word.rpartition("/")[2] in roles.names for word in programs)
    stated = _read_option(container, words, roles.options)
    return bool(stated) and set(re.findall(r"[^\s,\[\]\"']+", stated)).issubset(roles.names)


def _read_option(container: Mapping[str, Any], words: list[str], options: tuple[str, ...]) -> str:
    """Return the value of the last flag among *options*, or else of such a variable, or ""."""
    value = ""
    for variable in list_at(container, "env"):
        if text_at(variable, "name") in options:
            value = text_at(variable, "value")
    for word, following in zip(words, [*words[1:], ""], strict=False):
        flag, equals, given = word.partition("=")
        if flag.startswith("-") and flag.lstrip("-") in options:
            value = given if equals else following
    return value
