"""Tell ordinary edits of a pod template from those whose effect on the cluster is unknown.

What a program does with its variables, arguments, files and privileges is taken on trust, as with a new image. Such an
edit is an ordinary rollout unless it touches something outside the container: a dependency, a persistent volume or a
port.
"""

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from gxsim.analysis.edits.unread_fields import MOUNTS, NETWORK_HANDLERS, PROBE_HANDLERS, SETTINGS, is_ordinary_field
from gxsim.commands.changes.diff.rules.workload import PROBES
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.datastores.container_settings import objects_in
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import READ_ERRORS, pod_spec_path
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.cluster_dns_names import host_vertex
from gxsim.simulation.dependencies.graph import UNRESOLVED
from gxsim.simulation.dependencies.references import TELEMETRY, Reference, ReferenceFinder
from gxsim.util.nested_fields import mapping_at

TRANSIENT_VOLUMES = frozenset({"configMap", "secret", "projected", "downwardAPI", "emptyDir"})


def describe_unknown_fields(change: ReviewedChange, key: Key, fields: Sequence[str]) -> list[str]:
    """Describe what is not ordinary about the edit of the unread *fields* of the object *key*."""
    if not fields:
        return []
    edit = change.edits[key]
    old, new = _find_template(change.old, change.old_key(key), edit.old), _find_template(change.new, key, edit.new)
    if old is None or new is None:
        return list(fields)
    unknown = [name for name in fields if not is_ordinary_field(name)]
    if not SETTINGS.isdisjoint(fields):
        unknown += [f"dependency on {host}" for host in _unverified_dependencies(change, old, new)]
    if not PROBE_HANDLERS.isdisjoint(fields):
        unknown += [f"probe of undeclared port {port}" for port in sorted(_probed_ports(new) - _known_ports(old, new))]
    if MOUNTS in fields:
        names = {name for name, *_ in _persistent_mounts(old) - _persistent_mounts(new)}
        unknown += [f"mount of volume {name}" for name in sorted(names)]
    return unknown


def _find_template(side: ClusterView, key: Key, document: Document | None) -> PodTemplate | None:
    """Return the pod template of the object *key*. That of a finished Job or a bare Pod is only in its *document*."""
    if key in side.workloads_and_hooks:
        return side.workloads_and_hooks[key].workload.template
    if document and (path := pod_spec_path(document.kind)):
        pod = mapping_at(document.value, *path[:-1])
        with suppress(*READ_ERRORS):  # the loader reports malformed objects
            return decode_pod_template(key[1], mapping_at(pod, "metadata"), mapping_at(pod, "spec"))
    return None


def _references(side: ClusterView, template: PodTemplate) -> dict[tuple[str, str], Reference]:
    """Index the hosts that *template* needs by namespace and name. Telemetry is not needed."""
    finder = ReferenceFinder(side.state.cluster.services, side.state.cluster.configurations)
    needed = (reference for reference in finder.find(template) if reference.kind != TELEMETRY)
    return {(reference.namespace, reference.name): reference for reference in needed}


def _is_in_cluster(reference: Reference) -> bool:
    """Return True for a Service, and for a name that only a Service could have."""
    return bool(reference.namespace) or "." not in reference.name or host_vertex(reference.name).kind == UNRESOLVED


def _unverified_dependencies(change: ReviewedChange, old: PodTemplate, new: PodTemplate) -> list[str]:
    """Name the hosts that the pods call instead of others, and the new cluster hosts or ports that the input lacks."""
    before, after = _references(change.old, old), _references(change.new, new)
    replaced_settings = {reference.setting for target, reference in before.items() if target not in after}
    drops_cluster_host = any(_is_in_cluster(before[target]) for target in before.keys() - after.keys())
    hosts = []
    for reference in (after[target] for target in after if target not in before):
        is_missing = _is_in_cluster(reference) and not reference.namespace
        if is_missing or drops_cluster_host or reference.setting in replaced_settings:
            hosts.append(reference.name)
    for service in change.new.state.cluster.services:
        if (service.namespace, service.name) in after and service.ports:
            added = _called_ports(new, service.name) - _called_ports(old, service.name)
            hosts += [f"{service.name}:{port}" for port in sorted(added - {port.port for port in service.ports})]
    return hosts


def _called_ports(template: PodTemplate, service: str) -> set[int]:
    """Return the ports that follow a DNS name of *service* in the variables and arguments of *template*."""
    settings = str([container.get(name) for container in _containers(template) for name in SETTINGS])
    return {int(port) for port in re.findall(rf"(?<![\w-]){re.escape(service)}(?:\.[\w.-]+)?:(\d{{1,5}})\b", settings)}


def _containers(template: PodTemplate) -> list[Any]:
    spec = template.manifest.get("spec") or {}
    return [*objects_in(spec.get("containers")), *objects_in(spec.get("initContainers"))]


def _probed_ports(template: PodTemplate) -> set[str]:
    """Return the port numbers that probes connect to. The simulation itself checks port names."""
    probes = objects_in([container.get(name) for container in _containers(template) for name in PROBES.values()])
    handlers = objects_in([probe.get(name) for probe in probes for name in NETWORK_HANDLERS])
    return {port for handler in handlers if (port := str(handler.get("port"))).isdecimal()}


def _known_ports(old: PodTemplate, new: PodTemplate) -> set[str]:
    """Return the numbers that the pods probed before, declare as ports or mention in their settings."""
    ports = _probed_ports(old)
    for container in _containers(new):
        ports.update(re.findall(r"\d+", str([container.get(name) for name in ("ports", *SETTINGS)])))
    return ports


def _persistent_mounts(template: PodTemplate) -> set[tuple[str, ...]]:
    """Return the volume name and the location of each mount whose data outlives the pod."""
    transient = {volume.get("name") for volume in template.volumes if TRANSIENT_VOLUMES & volume.keys()}
    mounts = (mount for container in _containers(template) for mount in objects_in(container.get(MOUNTS)))
    return {
        tuple(str(mount.get(name) or "") for name in ("name", "mountPath", "subPath", "readOnly"))
        for mount in mounts
        if mount.get("name") not in transient
    }
