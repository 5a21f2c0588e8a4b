"""Heuristics for whether a pod template runs a standalone database or sets up replication."""

import json
import re
from collections.abc import Mapping
from typing import Any

from gxsim.kube.datastores.catalog import find_dataless_role, find_datastores, identify_datastore, keeps_data
from gxsim.kube.datastores.settings import read_number, read_settings
from gxsim.model.catalogue.lookup import find_container_software, find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.catalogue.store_rules import Scope
from gxsim.model.catalogue.store_settings import REPLICA_MODE, REPLICA_OF
from gxsim.model.k8s.pod import Container, PodTemplate

PLAIN_IMAGES = ("postgres", "postgis", "mysql", "mariadb", "redis", "valkey", "mongo")
CLIENT_PORTS = frozenset({5432, 3306, 6379, 27017})  # Default ports of these programs.
PROGRAMS = ("docker-entrypoint.sh", "postgres", "mysqld", "mariadbd", "redis-server", "valkey-server", "mongod")
# Hints in options and variables at replication, sharding or a config file. This pattern is deliberately broad.
HINTS = re.compile(
    r"repl|slave|master|primary|standby|sentinel|cluster|shard|configsvr|galera|wsrep|patroni|server.id|\.c(o?nf)\b",
    re.IGNORECASE,
)
# Terms that certainly mean replication. This pattern is deliberately narrow.
REPLICATION_TERMS = re.compile(
    r"replicaof|slaveof|replset|replication|basebackup|primary.conninfo|standby", re.IGNORECASE
)
# Bitnami's chart and Percona's operator name arbiters NAME-arbiter. MongoDB's operator uses NAME-arb.
ARBITER_SUFFIXES = ("-arbiter", "-arb")
# Images and labels of distributions with their own startup scripts.
SCRIPTED_DISTRIBUTIONS = re.compile(r"bitnami|operator", re.IGNORECASE)
CONFIG_VOLUME_TYPES = ("configMap", "secret", "projected")  # Volume types that may hold configuration or scripts.
TOKEN_VOLUME = "kube-api-access-"  # Name prefix of the token volume that admission adds to every pod.


def is_exporter(container: Container) -> bool:
    """Return True if the container's image is a metrics exporter."""
    software = find_container_software(container)
    return software is not None and software.category is Category.EXPORTER


def is_standalone_database(template: PodTemplate) -> bool:
    """Return True if *template* runs a stock database image with nothing that could configure replication."""
    spec = template.manifest.get("spec") or {}
    programs = [candidate for candidate in template.containers if not is_exporter(candidate)]
    if len(programs) != 1 or programs[0].image_name not in PLAIN_IMAGES or not keeps_data(template):
        return False
    container = next(
        (candidate for candidate in spec.get("containers") or () if candidate.get("name") == programs[0].name), None
    )
    if container is None or template.init_containers or _may_replicate(container):
        return False
    volumes = (volume for volume in spec.get("volumes") or () if not str(volume.get("name")).startswith(TOKEN_VOLUME))
    has_files = any(kind in volume for volume in volumes for kind in CONFIG_VOLUME_TYPES)
    return not (has_files or SCRIPTED_DISTRIBUTIONS.search(json.dumps([programs[0].image, dict(template.labels)])))


def sets_up_replication(template: PodTemplate) -> bool:
    """Return True if any container's command, arguments or environment mention replication."""
    spec = template.manifest.get("spec") or {}
    containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
    return any(REPLICATION_TERMS.search(_settings(container)) for container in containers)


def shares_data_with_siblings(template: PodTemplate) -> bool:
    """Return True if the pods of a StatefulSet with *template* keep copies of each other's data."""
    software = find_software(template)
    if (software and software.has_full_copies) or (template.managed and template.managed.component.role):
        return True
    has_quorum = any(store.quorum for store in find_datastores(template, has_volume=False))
    return (has_quorum and not is_standalone_database(template)) or sets_up_replication(template)


def name_shared_quorum(template: PodTemplate) -> str:
    """Return the key of the quorum of *template* if each member is a workload of its own, as Ceph's monitors are."""
    store = template.managed.component.datastore if template.managed else None
    return f"{template.namespace}/{store.quorum_name}" if store and store.quorum_name else ""


def is_read_replica(template: PodTemplate) -> bool:
    """Return True if every pod of *template* copies its data from another server, whatever its ordinal."""
    values = read_settings([REPLICA_OF, REPLICA_MODE], template, None)
    return any(value.number for value in values.values())


def holds_no_data(template: PodTemplate, workload_name: str) -> bool:
    """Return True if the pods of a workload run the image of a datastore, but only vote, route or query."""
    if role := find_dataless_role(template):
        return not role.has_bookkeeping
    datastore = identify_datastore(template)
    if datastore.holds_data is None or datastore.holds_data.scope is not Scope.POD_SPEC:
        return False
    return workload_name.endswith(ARBITER_SUFFIXES) or not read_number(datastore.holds_data, template, None)


def _settings(container: Mapping[str, Any]) -> str:
    """Return the container's command, arguments and environment as one JSON string to search."""
    return json.dumps([container.get(field) for field in ("command", "args", "env")], default=str)


def _may_replicate(container: Mapping[str, Any]) -> bool:
    """Return True if *container* has a custom script, a postStart hook or a setting that hints at replication."""
    first = str(next(iter((*(container.get("command") or ()), *(container.get("args") or ()))), "-"))
    is_script = not first.startswith("-") and first.rpartition("/")[2] not in PROGRAMS
    settings = _settings(container)
    return is_script or bool((container.get("lifecycle") or {}).get("postStart")) or bool(HINTS.search(settings))
