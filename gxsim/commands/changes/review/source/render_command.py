"""Run the user's own render command on both sides of a change.

The command executes code from the change. It therefore comes only from an argument, and never from a file.
"""

import os
import shutil
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from threading import TIMEOUT_MAX, Thread
from typing import IO, Any, NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.reader import read_documents
from gxsim.loader.files.size_limits import LIMIT_FACTOR, format_limit
from gxsim.loader.render.random_values import mask_differences
from gxsim.loader.render.tools import TIMEOUT_S, to_json
from gxsim.loader.render.unrendered import Unrendered, UnrenderedCause, mask_urls
from gxsim.model.k8s.cluster import WORKLOAD_KINDS
from gxsim.util.memory_files import MemoryFile, mounted

OUTPUT = "<render command>"  # the name of its output in reports
_ARGUMENT = Argument("render_command")
_ERROR_LINES = 10
MAX_OUTPUT_MIB = 256 * LIMIT_FACTOR


class RenderCommand(NamedTuple):
    """A shell ``command`` that prints manifests, and may take ``timeout_s`` on each side."""

    command: str
    timeout_s: float = TIMEOUT_S


class CommandOutput(NamedTuple):
    """The command's output for the ``old`` and ``new`` side, and the ``namespaces`` of their workloads."""

    old: MemoryFile
    new: MemoryFile
    namespaces: frozenset[str]

    def covers(self, entry: Unrendered) -> bool:
        """Return True if *entry* needs another tool, and the command printed workloads for its namespace."""
        needs_tool = entry.cause in (UnrenderedCause.PLUGIN, UnrenderedCause.OTHER_TOOL, UnrenderedCause.HELMFILE)
        return needs_tool and (
            not entry.target_namespace or not self.namespaces.isdisjoint(("", entry.target_namespace))
        )


def render_sides(render: RenderCommand, old: Path, new: Path) -> CommandOutput:
    """Run the command in the folders *old* and *new*. Raises ScenarioError if it fails or prints no object.

    If the outputs differ, the old side is rendered again. What differs between its two outputs is random, such as a
    generated password, and no change.
    """
    if not render.timeout_s > 0:
        raise ScenarioError(Argument("render_timeout_s"), "expected a positive number of seconds")
    before, after = _render(render, old, "old"), _render(render, new, "new")
    if [document.value for document in before] == [document.value for document in after]:
        values = [document.value for document in after]
    else:
        values = _without_random_values(before, _render(render, old, "old"), after)
    workloads = (document for document in (*before, *after) if document.kind in WORKLOAD_KINDS)
    namespaces = frozenset(value_at(document.value, ("metadata", "namespace")) for document in workloads)
    old_text, new_text = _serialize([document.value for document in before]), _serialize(values)
    return CommandOutput(_as_file(old, old_text), _as_file(new, new_text), namespaces)


def _as_file(folder: Path, text: bytes) -> MemoryFile:
    return MemoryFile(str(folder / OUTPUT), lambda: text, ())


def _serialize(values: Sequence[Any]) -> bytes:
    return b"".join(b"---\n%s\n" % to_json(value) for value in values)


def _without_random_values(first: Sequence[Document], second: Sequence[Document], new: Sequence[Document]) -> list[Any]:
    """Return the objects in *new*, with the values from *first* wherever *first* and *second* differ."""
    once, again = ({document.identity: document.value for document in output} for output in (first, second))
    return [
        mask_differences(once.get(document.identity), again.get(document.identity), document.value) for document in new
    ]


def _render(render: RenderCommand, folder: Path, side: str) -> list[Document]:
    """Return the objects that the command prints in *folder*. Raises ScenarioError."""
    file = _as_file(Path(), _run(render, folder, side))
    try:
        with mounted(file):
            documents = read_documents([file.name], whole=True) if file.read().strip() else []
    except ScenarioError as error:
        raise ScenarioError(_ARGUMENT, f"printed invalid manifests on the {side} side: {error}") from None
    if objects := [document for document in documents if document.identity]:
        return objects
    raise ScenarioError(_ARGUMENT, f"printed no Kubernetes object on the {side} side; write them to standard output")


def _run(render: RenderCommand, folder: Path, side: str) -> bytes:
    """Run the command in *folder* and return its output. A failure anywhere in a pipeline counts, if bash exists."""
    if not folder.is_dir():
        raise ScenarioError(_ARGUMENT, f"the {side} side has no folder to run it in")
    shell = shutil.which("bash")
    with subprocess.Popen(
        [shell, "-eo", "pipefail", "-c", render.command] if shell else render.command,
        shell=shell is None,
        cwd=folder,
        env=os.environ | {"PWD": os.path.abspath(folder)},
        bufsize=0,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as process:
        try:
            output, errors = _communicate(process, render.timeout_s)
        except subprocess.TimeoutExpired, TimeoutError:
            _kill(process)
            problem = f"did not finish in {render.timeout_s:g} s on the {side} side; allow more with "
            raise ScenarioError(_ARGUMENT, problem, Argument("render_timeout_s")) from None
        except BaseException:  # its own session does not get the terminal's Ctrl-C
            _kill(process)
            raise
    if max(len(output), len(errors)) > MAX_OUTPUT_MIB << 20:
        raise ScenarioError(
            _ARGUMENT, f"printed too much on the {side} side; the MiB can be {format_limit(MAX_OUTPUT_MIB)}"
        )
    if process.returncode:
        error = ScenarioError(_ARGUMENT, f"failed with exit code {process.returncode} on the {side} side")
        for line in errors.decode(errors="replace").strip().splitlines()[-_ERROR_LINES:]:
            error.add_note(f"  {mask_urls(line)}")
        raise error
    return bytes(output)


def _communicate(process: subprocess.Popen[bytes], timeout_s: float) -> list[bytearray]:
    """Wait for *process* and return its output and errors. It is killed once either exceeds the limit."""

    def read(stream: IO[bytes], data: bytearray) -> None:
        with suppress(OSError, ValueError):  # The stream is closed after a timeout.
            while len(data) <= MAX_OUTPUT_MIB << 20 and (chunk := stream.read(1 << 16)):
                data += chunk
        if len(data) > MAX_OUTPUT_MIB << 20:
            _kill(process)

    deadline_s, outputs = time.monotonic() + min(timeout_s, TIMEOUT_MAX), [bytearray(), bytearray()]
    readers = [
        Thread(target=read, args=pair, daemon=True)
        for pair in zip((process.stdout, process.stderr), outputs, strict=True)
    ]
    for reader in readers:
        reader.start()
    for reader in readers:
        reader.join(deadline_s - time.monotonic())
        if reader.is_alive():
            raise TimeoutError
    process.wait(max(deadline_s - time.monotonic(), 0))
    return outputs


def _kill(process: subprocess.Popen[bytes]) -> None:
    """End *process* and the programs that it started."""
    with suppress(OSError):
        if os.name == "posix":
            os.killpg(process.pid, signal.SIGKILL)
        process.kill()
