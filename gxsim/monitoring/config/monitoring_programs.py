"""The containers that run Prometheus, Alertmanager or an exporter: their options, and the files that they see."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.objects.pod_owners import HASH_LABEL, workload_key
from gxsim.loader.usage.pod_workloads import parents_of
from gxsim.model.base.notes import ASSUMED, NO_EFFECT
from gxsim.model.k8s.cluster import REPLACING_PODS, Cluster
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.prometheus.prometheus import WorkloadName

if TYPE_CHECKING:
    from gxsim.monitoring.config.monitoring_objects import Key, MonitoringObjects, StoredFile

Object = Mapping[str, Any]
ALWAYS_RUNS = "assumed to be always up, even if its own pod or node fails"
NO_REPLICAS = "has replicas: 0, so the operator runs no pod"
_OPTION = re.compile(r"(?<!\S)--([\w.-]+)(?:(?:=|\s+(?!-))['\"]?([^\s'\"]+))?")
_GONE_WITH_POD = ("emptyDir", "ephemeral")


class Signs(NamedTuple):
    """What tells a program: the name of its *image*, or else that of its *container* together with an *option*."""

    image: str
    container: str = ""
    option: str = ""


# Rancher and OpenShift put words before the names of images; OpenShift also names them by digest alone.
PROMETHEUS_SIGNS = Signs(r"(.*prometheus-|prom-|ose-)?prometheus", r"prometheus(-server)?", "storage.tsdb.path")
ALERTMANAGER_SIGNS = Signs(r"(.*-)?alertmanager", "alertmanager", "config.file")


@dataclass(frozen=True, eq=False)
class Program:
    """A *container* in the pods of *workload*; *fields* is the container as written."""

    workload: WorkloadName
    template: PodTemplate
    container: Container
    fields: Object
    source: str

    @property
    def subject(self) -> str:
        return f"{self.workload.kind} {self.workload.namespace}/{self.workload.name}"

    @cached_property
    def options(self) -> dict[str, str]:
        """The values of the options of its command line, also where a shell starts it."""
        words = (str(word) for field in ("command", "args") for word in self.fields.get(field) or ())
        return dict(_OPTION.findall(" ".join(words)))

    @property
    def holders(self) -> list[Key]:
        """The ConfigMaps and Secrets in the volumes of its pods."""
        return [key for volume in self.template.volumes for key, _ in self._holders_in(volume)]

    def holders_at(self, path: str) -> list[Key]:
        """Those that are mounted at *path* or around it."""
        return [key for key, _ in self._holders_in(self._volume_at(path) or {})]

    def holders_of(self, name: str) -> list[Key]:
        """Those of the volume with this *name*."""
        volumes = (volume for volume in self.template.volumes if volume.get("name") == name)
        return [key for volume in volumes for key, _ in self._holders_in(volume)]

    def keeps_files_at(self, path: str) -> bool:
        """Whether the volume at *path* outlives the pod; a claim of a StatefulSet is among no volumes of a template."""
        volume = self._volume_at(path)
        return volume is not None and not any(source in volume for source in _GONE_WITH_POD)

    def mounted_files(self, objects: MonitoringObjects) -> dict[str, StoredFile]:
        """The files of ConfigMaps and Secrets by their paths in the container."""
        mounted = {}
        for folder, sub_path, volume in self._mounts:
            for key, reference in self._holders_in(volume):
                files = objects.files(key)
                items = [(item.get("path"), item.get("key")) for item in reference.get("items") or ()]
                for path, name in items or zip(files, files, strict=True):
                    if name in files and (not sub_path or _is_within(str(path), sub_path)):
                        mounted[posixpath.normpath(f"{folder}/{str(path).removeprefix(sub_path)}")] = files[name]
        return mounted

    @cached_property
    def _mounts(self) -> list[tuple[str, str, Object]]:
        """Path, subPath and volume of each mount, the outer ones first."""
        volumes = {volume.get("name"): volume for volume in self.template.volumes}
        mounts = (
            (
                str(mount.get("mountPath")).rstrip("/"),
                str(mount.get("subPath") or ""),
                volumes.get(mount.get("name"), {}),
            )
            for mount in self.fields.get("volumeMounts") or ()
        )
        return sorted(mounts, key=lambda mount: len(mount[0]))

    def _volume_at(self, path: str) -> Object | None:
        return next((volume for folder, _, volume in reversed(self._mounts) if _is_within(path, folder)), None)

    def _holders_in(self, volume: Object) -> Iterator[tuple[Key, Object]]:
        for source in (volume, *((volume.get("projected") or {}).get("sources") or ())):
            for kind, field in (("ConfigMap", "configMap"), ("Secret", "secret")):
                if reference := source.get(field):
                    name = reference.get("name") or reference.get("secretName")
                    yield (kind, self.workload.namespace, str(name)), reference


def programs_of(cluster: Cluster, signs: Signs) -> list[Program]:
    """The program with these *signs* in each workload that runs it, by namespace and name."""
    programs = []
    for workload, (template, source) in _templates(cluster).items():
        written = (template.manifest.get("spec") or {}).get("containers") or ()
        pairs = zip(template.containers, written, strict=False)
        containers = (Program(workload, template, container, fields, source) for container, fields in pairs)
        programs += [program for program in containers if _has_signs(program, signs)][:1]
    return sorted(programs, key=lambda program: program.workload[1:])


def program_of_owner(owner: Document, programs: Sequence[Program]) -> Program | None:
    """The one of *programs* that the operator runs for a Prometheus or Alertmanager object, if any."""
    key = namespace_of(owner.value), _workload_of(owner)
    return next((program for program in programs if program.workload[1:] == key), None)


def pods_of_operator(objects: MonitoringObjects, owner: Document, programs: Sequence[Program]) -> Program | None:
    """The same, with a note where there is none or the operator runs no pod."""
    program = program_of_owner(owner, programs)
    if is_scaled_to_zero(owner):
        objects.note(NO_EFFECT, subject_of(owner), f"it {NO_REPLICAS}", owner.at(("spec", "replicas")), first=True)
    elif program is None:
        reason = f"the input lacks its StatefulSet {_workload_of(owner)}, which a snapshot has; it is {ALWAYS_RUNS}"
        objects.note(ASSUMED, subject_of(owner), reason, owner.source, first=True)
    return program


def is_scaled_to_zero(owner: Document) -> bool:
    """Whether a Prometheus or Alertmanager object asks for no pod."""
    spec = owner.value.get("spec")
    return isinstance(spec, dict) and spec.get("replicas") == 0


def _workload_of(owner: Document) -> str:
    return f"{owner.kind.lower()}-{name_of(owner.value)}"


def _templates(cluster: Cluster) -> dict[WorkloadName, tuple[PodTemplate, str]]:
    """Template and source of each workload that keeps pods running, also of one that only its pods show."""
    parents, templates = parents_of(cluster), dict[WorkloadName, tuple[PodTemplate, str]]()
    for workload in cluster.workloads:
        if workload.kind in REPLACING_PODS and not (workload.kind == "ReplicaSet" and workload.owner):
            templates[WorkloadName(*workload.full_key)] = workload.template, workload.source
    for pod in cluster.pods:
        owner = None if pod.static else pod.owner_key
        hashed = pod.template.labels.get(HASH_LABEL, "")
        key = workload_key(owner, hashed, parents) if owner else ("Pod", pod.template.namespace, pod.name)
        if key[0] != "Job":
            templates.setdefault(WorkloadName(*key), (pod.template, pod.source))
    return templates


def _has_signs(program: Program, signs: Signs) -> bool:
    if re.fullmatch(signs.image, program.container.image_name):
        return True
    return bool(re.fullmatch(signs.container, program.container.name)) and signs.option in program.options


def _is_within(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder}/")
