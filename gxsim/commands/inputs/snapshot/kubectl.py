"""Run read-only commands through the user's kubectl, with timeouts and bounded retries."""

import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Event, Lock, Thread

from gxsim.errors import ScenarioError
from gxsim.model.k8s.export_command import EXPORT

PROGRAM = "kubectl"
PAGE_SIZE = 500  # kubectl's default (DefaultChunkSize in k8s.io/kubectl pkg/cmd/util/helpers.go)
RETRY_DELAYS_S: Sequence[float] = (0.5, 2.0)
# One process may log in and fetch many pages. It is stopped after this many request timeouts.
MAX_TIMEOUTS_PER_CALL = 15

_POLL_S = 0.5
_CHUNK_BYTES = 1 << 16
_DRAIN_S = 10.0  # longest wait for the end of stdout after kubectl has exited
_MAX_MESSAGE_LINES = 3
_LOG_LINE = re.compile(r"[EWI]\d{4} ")
# Printed if the kubeconfig has no credentials (PromptingAuthLoader in client-go tools/clientcmd/auth_loaders.go).
_USERNAME_PROMPT = b"Please enter Username"
_LOGIN_FAILED = re.compile(r"getting credentials|must be logged in|\(Unauthorized\)")
_PAGE_EXPIRED = re.compile(r"\((?:Expired|Gone)\)|continue parameter is too old")
_TRANSIENT = re.compile(
    r"\((?:InternalError|ServiceUnavailable|TooManyRequests)\)|timeout(?!=)|timed out|deadline exceeded|etcdserver:"
    r"|unable to handle the request|too many requests|bad gateway|error on the server|\bEOF\b|stream error|GOAWAY"
    r"|connection (?:reset|refused|lost)|was refused|forcibly closed|broken pipe|reading response body",
    re.IGNORECASE,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Connection:
    """How to reach a cluster. Empty fields leave the choice to kubectl."""

    context: str = ""
    kubeconfig: Path | None = None
    request_timeout_s: float = 60.0

    @property
    def flags(self) -> list[str]:
        """The kubectl flags that select this connection."""
        flags = [f"--kubeconfig={self.kubeconfig}"] if self.kubeconfig else []
        # In a pod there is no context, and --request-timeout would disable the in-cluster configuration
        # (https://github.com/kubernetes/kubernetes/issues/93474). Only the limit on the process applies there.
        if self.context:
            flags += [f"--context={self.context}", f"--request-timeout={self.request_timeout_s:.10g}s"]
        return flags


class KubectlError(ScenarioError):
    """A failed call. ``problem`` summarises the stderr ``lines``; ``output`` is the partial stdout."""

    def __init__(self, path: str, problem: str, lines: Sequence[str] = (), output: bytes = b""):
        super().__init__(path, problem)
        self.lines, self.output = lines, output

    @property
    def is_login_failure(self) -> bool:
        return bool(_LOGIN_FAILED.search(self.problem))

    @property
    def is_page_expired(self) -> bool:
        return bool(_PAGE_EXPIRED.search(self.problem))

    @property
    def is_transient(self) -> bool:
        return not self.is_login_failure and (self.is_page_expired or bool(_TRANSIENT.search(self.problem)))


class Kubectl:
    """Thread-safe kubectl runner. Leaving the ``with`` block terminates the calls that are still running.

    *show* receives the stderr lines after which kubectl keeps waiting, such as the prompt of a device login.
    """

    def __init__(self, connection: Connection, show: Callable[[str], None]) -> None:
        self.connection = connection
        self._show = show
        self._running = set[subprocess.Popen[bytes]]()
        self._lock = Lock()
        self._closed = Event()

    def __enter__(self) -> Kubectl:
        return self

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._closed.set()
            for process in self._running:
                _terminate(process)

    def pin_context(self) -> None:
        """Use the current context for all later calls, even if the user switches it meanwhile."""
        if not self.connection.context:
            with suppress(KubectlError):
                context = self.run("config", "current-context").decode().strip()
                self.connection = replace(self.connection, context=context)

    def context_namespace(self) -> str:
        """Return the namespace that the kubeconfig context sets; empty if it sets none."""
        try:
            return self.run("config", "view", "--minify", "--output=jsonpath={.contexts[0].context.namespace}").decode()
        except KubectlError:
            return ""

    def get(self, *arguments: str, retry: bool = True) -> bytes:
        """Return the JSON output of ``kubectl get``. A transient error restarts the list from its first page."""
        delays_s = list(RETRY_DELAYS_S) if retry else []
        page_size = PAGE_SIZE
        while True:
            try:
                return self.run("get", *arguments, "--output=json", f"--chunk-size={page_size}")
            except KubectlError as error:
                if not (delays_s and error.is_transient) or self._closed.wait(delays_s.pop(0)):
                    raise
                if error.is_page_expired and not delays_s:
                    page_size = 0  # an unpaged list cannot expire, but costs the server more memory

    def run(self, *arguments: str) -> bytes:
        """Run kubectl once and return its stdout. Raises KubectlError."""
        command = " ".join([PROGRAM, *arguments[:2]])
        # stderr is a file, because a browser opened by a login plugin would keep a pipe open.
        # stdout is a pipe, so that unredacted objects never reach the disk.
        with TemporaryDirectory(prefix="gxsim-", ignore_cleanup_errors=True) as folder:
            stderr, chunks = Path(folder, "stderr"), list[bytes]()
            process = self._start(arguments, stderr)
            reader = Thread(target=_read_stdout, args=(process, chunks), daemon=True)
            reader.start()
            try:
                shown = self._wait(process, stderr, command)
            finally:
                self._reap(process)
            reader.join(_DRAIN_S)
            output, printed = b"".join(chunks), _read_messages(stderr)
        if not process.returncode:
            return output
        lines = [line for line in printed if line not in shown] or printed
        problem = _summarise(lines) or f"exit code {process.returncode} without a message"
        if output.startswith(_USERNAME_PROMPT):
            problem = "the kubeconfig has no credentials for this cluster"
        raise KubectlError(command, problem, lines, output)

    def _start(self, arguments: Sequence[str], stderr: Path) -> subprocess.Popen[bytes]:
        """Start kubectl without stdin, because concurrent calls cannot share a password prompt."""
        executable = shutil.which(PROGRAM)
        if executable is None:
            raise KubectlError(PROGRAM, f"not found on PATH. Install it, or export the cluster elsewhere: {EXPORT}")
        with self._lock, stderr.open("wb") as errors:
            if self._closed.is_set():
                raise KubectlError(PROGRAM, "cancelled")
            try:
                process = subprocess.Popen(
                    [executable, *arguments, *self.connection.flags],
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=errors,
                    start_new_session=True,  # ignored on Windows
                )
            except OSError as error:
                raise KubectlError(PROGRAM, f"cannot be started: {error.strerror}") from None
            self._running.add(process)
            return process

    def _wait(self, process: subprocess.Popen[bytes], stderr: Path, command: str) -> set[str]:
        """Wait for *process*, show each of its prompts once, and return the lines shown."""
        limit_s = MAX_TIMEOUTS_PER_CALL * self.connection.request_timeout_s
        deadline_s = time.monotonic() + limit_s
        shown, printed = set[str](), list[str]()
        while time.monotonic() < deadline_s:
            with suppress(subprocess.TimeoutExpired):
                process.wait(_POLL_S)
                return shown
            for line in printed:
                if line not in shown:
                    shown.add(line)
                    self._show(line)
            printed = _read_messages(stderr)
        raise KubectlError(command, f"did not finish within {limit_s:g} s")

    def _reap(self, process: subprocess.Popen[bytes]) -> None:
        """Stop tracking *process* and make sure that it has exited, killing it if necessary."""
        with self._lock:
            self._running.remove(process)
        _terminate(process)
        try:
            process.wait(_POLL_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def _terminate(process: subprocess.Popen[bytes]) -> None:
    """Terminate *process*, with its login plugins where the platform has process groups."""
    if process.poll() is not None:  # its pid may have been reused
        return
    with suppress(ProcessLookupError):
        if hasattr(os, "killpg"):
            os.killpg(process.pid, signal.SIGTERM)
        else:
            process.terminate()


def _read_stdout(process: subprocess.Popen[bytes], chunks: list[bytes]) -> None:
    assert process.stdout is not None
    with process.stdout as stream:
        while chunk := os.read(stream.fileno(), _CHUNK_BYTES):
            chunks.append(chunk)


def _read_messages(stderr: Path) -> list[str]:
    """Return the non-empty lines of kubectl's stderr, without klog output."""
    lines = (line.strip() for line in stderr.read_text("utf-8", errors="replace").splitlines())
    return [line for line in lines if line and not _LOG_LINE.match(line)]


def _summarise(lines: Sequence[str]) -> str:
    """Join the last few distinct error lines into one message."""
    distinct = dict.fromkeys(line.removeprefix("error: ") for line in lines)
    return "; ".join([*distinct][-_MAX_MESSAGE_LINES:])
