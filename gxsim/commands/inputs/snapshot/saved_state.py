"""Save a simulated cluster as a snapshot, with the filters and the redaction of ``gxsim snapshot``."""

from dataclasses import replace
from pathlib import Path

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.after.export import export_state
from gxsim.analysis.failures.after.objects import SnapshotClock
from gxsim.analysis.failures.after.usage import with_usage
from gxsim.analysis.fit.placement.place import Placed
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects, with_unsaved_gaps
from gxsim.commands.inputs.snapshot.same_answers import build_snapshot
from gxsim.commands.inputs.snapshot.snapshot_file import encode_snapshot
from gxsim.loader.files.documents import find_headers
from gxsim.loader.files.file_names import portable_note
from gxsim.loader.usage.metrics import is_metrics
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.util.memory_files import MemoryFile, mounted


def encode_cluster(placed: Placed) -> bytes:
    """Return *placed* as the JSON of a snapshot without credentials. Raises ScenarioError."""
    case = placed.case
    documents = export_state(case, placed.state)
    objects = with_usage([document.value for document in documents if not is_metrics(document)], case, placed.state)
    header = next(iter(find_headers(documents).values()), SnapshotHeader())
    content = b"".join(encode_snapshot(objects, header))
    file = MemoryFile("<snapshot>", lambda: content, ())
    with mounted(file):
        objects, header = read_exported_objects([Path(file.name)], anonymise=False)
    header = with_unsaved_gaps(header, [document for document in case.own_documents if document.kind == "Model"])
    header = replace(header, simulated=True, time=header.time or SnapshotClock(case, 0.0).format(0.0))
    # The header quotes these notes, and must not depend on the working directory.
    case = replace(case, notes=tuple(portable_note(note, case.file_names) for note in case.notes))
    built = build_snapshot(objects, header, original=SimulationStart(case, state=placed.state))
    return b"".join(encode_snapshot(built.objects, built.header))
