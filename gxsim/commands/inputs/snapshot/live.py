"""Take a snapshot of a live cluster without saving it."""

from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Any

from gxsim.commands.inputs.snapshot.kubectl import Connection
from gxsim.commands.inputs.snapshot.redact import mask_known_credentials
from gxsim.commands.inputs.snapshot.running_cluster import list_objects
from gxsim.commands.inputs.snapshot.snapshot_file import encode_snapshot
from gxsim.model.k8s.export_command import EXPORTED_KINDS, ExportedKind
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.util.memory_files import LIVE_FILE, MemoryFile
from gxsim.util.progress import LOAD, step
from gxsim.util.shell_command import command_words


def live_snapshot(
    connection: Connection, warn: Callable[[str], None], namespace: str = "", *, fallback: str = ""
) -> MemoryFile:
    """Return the objects that ``gxsim snapshot`` would save, as a file in memory.

    The cluster is contacted once, when the file is first read. *warn* receives warnings and login prompts. A user
    with rights in single namespaces gets *fallback*, or else the namespace of the kubeconfig context.
    """
    options = command_words([], {"--context": [connection.context], "--kubeconfig": [connection.kubeconfig]})[1:]
    return MemoryFile(LIVE_FILE, cache(partial(_read, connection, namespace, warn, fallback)), options or ("--live",))


def list_cluster(
    connection: Connection, namespace: str, warn: Callable[[str], None], fallback: str | None = None
) -> tuple[list[Any], SnapshotHeader]:
    """Fetch the objects and snapshot header of a live cluster, showing the remaining kinds as progress."""
    with step(LOAD) as progress:

        def advance(finished: int, pending: Sequence[ExportedKind]) -> None:
            progress.subject = ", ".join(kind.plural for kind in pending)
            progress.advance(finished, len(EXPORTED_KINDS))

        return list_objects(connection, namespace, advance, warn, fallback)


def _read(connection: Connection, namespace: str, warn: Callable[[str], None], fallback: str) -> bytes:
    """Fetch a live cluster and return it as snapshot JSON with credentials masked."""
    objects, origin = list_cluster(connection, namespace, warn, fallback)
    # Mask even though nothing is saved, because reports can quote values.
    return b"".join(encode_snapshot(mask_known_credentials(objects), origin))
