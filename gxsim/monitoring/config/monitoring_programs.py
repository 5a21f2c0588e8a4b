"""Find the containers that run Prometheus, Alertmanager or an exporter, with their flags and mounted files."""

import posixpath
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.objects.pod_owners import workload_key
from gxsim.loader.usage.pod_workloads import workload_owners
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster
from gxsim.model.k8s.pod import HASH_LABEL, Container, PodTemplate
from gxsim.model.prometheus.prometheus import WorkloadName
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, ResourceKey, StoredFile

Object = Mapping[str, Any]
ASSUMED_ALWAYS_UP = "assumed to be always up, even if its own pod or node fails"
NO_REPLICAS = "has replicas: 0, so the operator runs no pod"
_OPTION = re.compile(r"(?<!\S)--([\w.-]+)(?:(?:=|\s+(?!-))['\"]?([^\s'\"]+))?")
_EPHEMERAL_VOLUMES = ("emptyDir", "ephemeral")


class ProgramSignature(NamedTuple):
    """Patterns that identify a program: its *image* name, or its *container* name together with a flag (*option*)."""

    image: str
    container: str = ""
    option: str = ""


# Rancher and OpenShift add prefixes to image names. OpenShift also refers to images by digest only.
PROMETHEUS_SIGNATURE = ProgramSignature(
    r"(.*prometheus-|prom-|ose-)?prometheus", r"prometheus(-server)?", "storage.tsdb.path"
)
ALERTMANAGER_SIGNATURE = ProgramSignature(r"(.*-)?alertmanager", "alertmanager", "config.file")


@dataclass(frozen=True, eq=False)
class MonitoringProgram:
    """A *container* in the pods of *workload*. *fields* is the container's raw manifest."""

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
        """The values of its command-line flags by name, even if a shell starts it."""
        words = (str(word) for field in ("command", "args") for word in self.fields.get(field) or ())
        return dict(_OPTION.findall(" ".join(words)))

    @property
    def holders(self) -> list[ResourceKey]:
        """The ConfigMaps and Secrets in the volumes of its pods."""
        return [key for volume in self.template.volumes for key, _ in self._holders_in(volume)]

    def holders_at(self, path: str) -> list[ResourceKey]:
        """Return the ConfigMaps and Secrets in the volume that contains *path*."""
        return [key for key, _ in self._holders_in(self._volume_at(path) or {})]

    def holders_in_volume(self, name: str) -> list[ResourceKey]:
        """Return the ConfigMaps and Secrets in the volume called *name*."""
        volumes = (volume for volume in self.template.volumes if volume.get("name") == name)
        return [key for volume in volumes for key, _ in self._holders_in(volume)]

    def is_persistent_at(self, path: str) -> bool:
        """Return True if the volume that contains *path* outlives the pod.

        A mount without a volume in the template comes from the volumeClaimTemplates of a StatefulSet.
        """
        volume = self._volume_at(path)
        return volume is not None and not any(source in volume for source in _EPHEMERAL_VOLUMES)

    def mounted_files(self, objects: MonitoringObjects) -> dict[str, StoredFile]:
        """Return the files from ConfigMaps and Secrets by their path in the container."""
        mounted = {}
        for folder, sub_path, volume in self._mounts:
            for key, reference in self._holders_in(volume):
                files = objects.files(key)
                projections = [(entry.get("path"), entry.get("key")) for entry in reference.get("items") or ()]
                for path, name in projections or zip(files, files, strict=True):
                    if name in files and (not sub_path or _is_within(str(path), sub_path)):
                        mounted[posixpath.normpath(f"{folder}/{str(path).removeprefix(sub_path)}")] = files[name]
        return mounted

    @cached_property
    def _mounts(self) -> list[tuple[str, str, Object]]:
        """The path, subPath and volume of each mount, outermost first."""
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
        """Return the volume of the innermost mount that contains *path*, or None."""
        return next((volume for folder, _, volume in reversed(self._mounts) if _is_within(path, folder)), None)

    def _holders_in(self, volume: Object) -> Iterator[tuple[ResourceKey, Object]]:
        """Yield the key and volume source of each ConfigMap and Secret in *volume*, including projected ones."""
        for source in (volume, *((volume.get("projected") or {}).get("sources") or ())):
            for kind, field in (("ConfigMap", "configMap"), ("Secret", "secret")):
                if reference := source.get(field):
                    name = reference.get("name") or reference.get("secretName")
                    yield (kind, self.workload.namespace, str(name)), reference


def find_programs(cluster: Cluster, signature: ProgramSignature) -> list[MonitoringProgram]:
    """Return the first container that matches *signature* in each workload, sorted by namespace and name."""
    programs = []
    for workload, (template, source) in _workload_templates(cluster).items():
        manifests = (template.manifest.get("spec") or {}).get("containers") or ()
        pairs = zip(template.containers, manifests, strict=False)
        containers = (MonitoringProgram(workload, template, container, fields, source) for container, fields in pairs)
        programs += [program for program in containers if _matches_signature(program, signature)][:1]
    return sorted(programs, key=lambda program: program.workload[1:])


def find_owned_program(owner: Document, programs: Sequence[MonitoringProgram]) -> MonitoringProgram | None:
    """Return the one of *programs* that the operator runs for the Prometheus or Alertmanager *owner*, or None."""
    key = object_namespace(owner.value), _statefulset_name(owner)
    return next((program for program in programs if program.workload[1:] == key), None)


def resolve_owned_program(
    objects: MonitoringObjects, owner: Document, programs: Sequence[MonitoringProgram]
) -> MonitoringProgram | None:
    """Return the program that the operator runs for *owner*. Add a note if it is missing or scaled to zero."""
    program = find_owned_program(owner, programs)
    if is_scaled_to_zero(owner):
        objects.note(
            NO_EFFECT, describe_document(owner), f"it {NO_REPLICAS}", owner.at(("spec", "replicas")), first=True
        )
    elif program is None:
        reason = (
            f"its StatefulSet {_statefulset_name(owner)} is not in the input (a snapshot includes it); "
            f"it is {ASSUMED_ALWAYS_UP}"
        )
        objects.note(ASSUMED, describe_document(owner), reason, owner.source, first=True)
    return program


def is_scaled_to_zero(owner: Document) -> bool:
    """Return True if the Prometheus or Alertmanager object *owner* has ``replicas: 0``."""
    spec = owner.value.get("spec")
    return isinstance(spec, dict) and spec.get("replicas") == 0


def _statefulset_name(owner: Document) -> str:
    return f"{owner.kind.lower()}-{object_name(owner.value)}"


def _workload_templates(cluster: Cluster) -> dict[WorkloadName, tuple[PodTemplate, str]]:
    """Return the pod template and source of each long-running workload, including those known only by their pods."""
    parents, templates = workload_owners(cluster), dict[WorkloadName, tuple[PodTemplate, str]]()
    for workload in cluster.workloads:
        if workload.kind in POD_REPLACING_KINDS and not (workload.kind == "ReplicaSet" and workload.owner):
            templates[WorkloadName(*workload.full_key)] = workload.template, workload.source
    for pod in cluster.pods:
        owner = None if pod.static else pod.owner_key
        hashed = pod.template.labels.get(HASH_LABEL, "")
        key = workload_key(owner, hashed, parents) if owner else ("Pod", pod.template.namespace, pod.name)
        if key[0] != "Job":
            templates.setdefault(WorkloadName(*key), (pod.template, pod.source))
    return templates


def _matches_signature(program: MonitoringProgram, signature: ProgramSignature) -> bool:
    """Return True if the image of *program* matches *signature*, or both its container name and a flag do."""
    if re.fullmatch(signature.image, program.container.image_name):
        return True
    return bool(re.fullmatch(signature.container, program.container.name)) and signature.option in program.options


def _is_within(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder}/")


def find_configuration_file(
    objects: MonitoringObjects, program: MonitoringProgram, path: str, file_format: str
) -> StoredFile | None:
    """Find the file that *program* reads at *path* and mark it as used. Return None, with a note, if missing.

    If nothing is mounted at *path*, a file of *file_format* in another volume is used, because a sidecar such as the
    operator's config reloader may copy it. Failing that, an unmounted file in the same namespace is assumed.
    """
    in_volumes = (file for key in program.holders for file in objects.files(key).values())
    file = program.mounted_files(objects).get(path) or next(
        (stored for stored in in_volumes if stored.format == file_format), None
    )
    file = file or _assume_unmounted_file(objects, program, file_format)
    if file:
        objects.used.add(file)
    else:
        _note_missing_configuration(objects, program, path, file_format)
    return file


def _assume_unmounted_file(
    objects: MonitoringObjects, program: MonitoringProgram, file_format: str
) -> StoredFile | None:
    """Assume an unused file of *file_format* in the program's namespace, preferring one named like its workload."""
    _, namespace, name = program.workload
    files = [file for file in objects.unused_files(file_format) if file.namespace == namespace]
    if not files:
        return None
    file = min(files, key=lambda file: object_name(file.holder.value) != name)
    reason = f"used as the configuration of {program.subject}, whose pods do not mount it"
    objects.note(ASSUMED, file.subject, reason, file.source)
    return file


def _note_missing_configuration(
    objects: MonitoringObjects, program: MonitoringProgram, path: str, file_format: str
) -> None:
    """Note that the configuration of *program* at *path* is missing, naming its ConfigMap or Secret if known."""
    holders = [
        *program.holders_at(path),
        *program.holders_in_volume("config"),
        *program.holders_in_volume("config-volume"),
    ]
    if missing := [key for key in holders if not objects.files(key)]:
        objects.note_missing(missing[0], f"the {file_format}")
    else:
        reason = "no ConfigMap or Secret in the input contains it; pass that object, or the plain file, with -f"
        objects.note(UNKNOWN, f"configuration of {program.subject}", reason, program.source, first=True)
