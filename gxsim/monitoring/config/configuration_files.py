"""The ConfigMap or Secret that has the configuration of a Prometheus or Alertmanager."""

from gxsim.kube.apiserver.admission_context import name_of
from gxsim.model.base.notes import ASSUMED, UNKNOWN
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects, StoredFile
from gxsim.monitoring.config.monitoring_programs import Program


def configuration_file(objects: MonitoringObjects, program: Program, path: str, file_format: str) -> StoredFile | None:
    """The file that *program* reads at *path*, which counts as used; None, with a note, where the input has none.

    Where none is mounted there, it is one of *file_format* in another volume of its pods, which a container beside it
    copies, as the reloader of the operator does. Else it is assumed to be one in its namespace that no pod mounts.
    """
    in_volumes = (file for key in program.holders for file in objects.files(key).values())
    file = program.mounted_files(objects).get(path) or next((f for f in in_volumes if f.format == file_format), None)
    file = file or _unmounted(objects, program, file_format)
    if file:
        objects.used.add(file)
    else:
        _note_lacking(objects, program, path, file_format)
    return file


def _unmounted(objects: MonitoringObjects, program: Program, file_format: str) -> StoredFile | None:
    _, namespace, name = program.workload
    files = [file for file in objects.unused_files(file_format) if file.namespace == namespace]
    if not files:
        return None
    file = min(files, key=lambda file: name_of(file.holder.value) != name)
    reason = f"used as the configuration of {program.subject}, whose pods do not mount it"
    objects.note(ASSUMED, file.subject, reason, file.source)
    return file


def _note_lacking(objects: MonitoringObjects, program: Program, path: str, file_format: str) -> None:
    holders = [*program.holders_at(path), *program.holders_of("config"), *program.holders_of("config-volume")]
    if lacking := [key for key in holders if not objects.files(key)]:
        objects.note_lacking(lacking[0], f"the {file_format}")
    else:
        reason = "no ConfigMap or Secret of the input has it; pass that object, or the plain file, with -f"
        objects.note(UNKNOWN, f"configuration of {program.subject}", reason, program.source, first=True)
