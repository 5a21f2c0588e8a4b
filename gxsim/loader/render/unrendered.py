"""Describe what may create pods but could not be rendered, and how to fix that."""

import re
import shlex
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from gxsim.errors import ScenarioError
from gxsim.model.base.notes import UNKNOWN, NoGap, Note, NoteCode
from gxsim.util.sentences import Option, Sentence
lazy from gxsim.util.credentials import mask_text

if TYPE_CHECKING:
    from gxsim.loader.render.checkout import Checkout

ANYWHERE = "*"  # the pattern of a release whose path is unknown
PULL_REQUEST_GENERATOR = "generator pullRequest"  # the detail of an ApplicationSet that deploys open pull requests
_FETCHABLE: ContextVar[list[Unrendered]] = ContextVar("fetchable")
_URL = re.compile(r"\S*(?:://|@)\S+")
_RENDER_IT = "pass its output with -f or diff --render-command"
_CONTENT_HASH = re.compile(r"-[2456789bcdfghkmt]{10}$")  # encode in kustomize api/hasher/hasher.go


class UnrenderedCause(Enum):
    """The reason that an object was not rendered. Each member has the ``problem`` and its ``fix``."""

    NOT_CACHED = "not in the chart cache", "run with --fetch-charts"
    DAMAGED_CACHE = "damaged in the chart cache", "run with --fetch-charts"
    FETCH_FAILED = "download failed", "check the address, version and credentials"
    MISSING_TOOL = "a program is not on the PATH", "install helm and kustomize"
    MISSING_SOURCE = "source not found", "pass the cluster's folder with -f, or correct the reference"
    REMOTE_BASE = "a remote base is not in the cache", "run with --fetch-charts"
    PLUGIN = "plugins are not run", _RENDER_IT
    OTHER_TOOL = "needs another tool", _RENDER_IT
    HELMFILE = "gxsim does not run helmfile", "use helmfile -f FILE template | gxsim … -f -, or diff --render-command"
    UNSUPPORTED = "not supported", _RENDER_IT
    UNUSED_VALUES = (
        "no chart is rendered with these values",
        Sentence("pass the file with ", Option("--values"), ", or with ", Option("--exclude")),
    )
    RENDER_FAILED = "rendering failed", "correct the error that -v shows"
    SAVED = "not rendered when the snapshot was saved", "run check on the snapshot's input, fix it and save it again"

    def __init__(self, problem: str, fix: str):
        self.problem, self.fix = problem, fix


def mask_urls(text: str) -> str:
    """Mask the credentials in the URLs within *text*. Reports end up in pull requests."""
    if not _URL.search(text):
        return text
    return _URL.sub(lambda url: mask_text(url[0]), text)


class RemoteSource(NamedTuple):
    """A ``chart`` at a ``version`` in a Helm or OCI ``repository``, or a path at a revision of a Git repository."""

    chart: str = ""
    version: str = ""
    repository: str = ""

    def __str__(self) -> str:
        name = " ".join(filter(None, (self.chart, self.version)))
        return " from ".join(filter(None, (name, mask_urls(self.repository))))


class Reach(NamedTuple):
    """The files that the missing part of a release depends on in the repository ``checkout``.

    It is known to read the absolute ``files``. It could read the paths in ``patterns`` and all that they refer to.
    These start at the root, and ``*`` matches any text.
    """

    checkout: Checkout
    files: frozenset[Path] = frozenset()
    patterns: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Unrendered:
    """An object that may create pods but was not rendered, or only in part. It has one entry for each gap.

    Attributes
    ----------
    kind, namespace, name
        A HelmRelease, Kustomization, Application or ApplicationSet. The kind is ``chart`` or ``kustomization`` for a
        folder that the user passed, and ``file`` for the input of another tool.
    file, line
        Where the user declares it.
    cause, detail
        Why it was not rendered, and the specifics, such as Helm's error.
    remote
        The chart or repository that is missing, if any. Credentials in URLs are masked, here and in ``detail``.
    target_namespace
        The namespace of its pods, or "" if unknown.
    digest
        A hash of all known inputs. It does not depend on where the repository is checked out.
    rendered
        The objects of the part that was rendered, as `identify_object` gives them.
    reach
        The files that the missing part could read.
    changed_files
        In a diff, those of them that the change touches.
    """

    kind: str
    namespace: str = ""
    name: str
    file: str
    line: int = 1
    cause: UnrenderedCause
    detail: str = ""
    remote: RemoteSource | None = None
    target_namespace: str = ""
    digest: str = ""
    rendered: frozenset[tuple[str, str]] = field(default=frozenset(), repr=False)
    reach: Reach | None = field(default=None, repr=False, compare=False)
    changed_files: tuple[str, ...] = field(default=(), compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "detail", mask_urls(self.detail))
        if self.remote:
            object.__setattr__(self, "remote", self.remote._replace(repository=mask_urls(self.remote.repository)))

    @property
    def key(self) -> tuple[str, str, str]:
        return self.kind, self.namespace, self.name

    @property
    def subject(self) -> str:
        """A label such as ``HelmRelease shop/web``."""
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"

    @property
    def fix(self) -> str:
        """The fix for the cause, with the path of the file where it names one."""
        return self.cause.fix.replace("FILE", shlex.quote(self.file))

    @property
    def problem(self) -> str:
        """The missing chart, the cause and the detail."""
        return ": ".join(filter(None, (str(self.remote or ""), self.cause.problem, self.detail)))


class UnrenderedPart(NamedTuple):
    """A part of a release that cannot be rendered. It becomes an `Unrendered` once the release is known."""

    cause: UnrenderedCause
    detail: str = ""
    remote: RemoteSource | None = None


class CannotRender(Exception):
    """Raised when a gap prevents all rendering of a release."""

    def __init__(self, cause: UnrenderedCause, detail: str = "", remote: RemoteSource | None = None):
        super().__init__(cause, detail, remote)
        self.gap = UnrenderedPart(cause, detail, remote)


def identify_object(value: Mapping[str, Any]) -> tuple[str, str]:
    """Return the kind and name of an object, without the hash that changes with the content of a generated one."""
    metadata = value.get("metadata")
    name = metadata.get("name") if isinstance(metadata, Mapping) else ""
    return str(value.get("kind")), _CONTENT_HASH.sub("", str(name))


def may_create_in(entries: Iterable[Unrendered], namespace: str) -> Unrendered | None:
    """Return the first of *entries* whose objects may be in *namespace*, or None."""
    return next((entry for entry in entries if entry.target_namespace in ("", namespace)), None)


def may_hide(entries: Iterable[Unrendered], release: tuple[str, str, str], value: Mapping[str, Any]) -> bool:
    """Return True if *entries* have a gap in *release* that may hold the object *value*."""
    return any(entry.key == release and identify_object(value) not in entry.rendered for entry in entries)


@contextmanager
def collect_fetchable() -> Iterator[list[Unrendered]]:
    """Yield a list that receives what is reported as unrendered in this context and only needs a download."""
    with _FETCHABLE.set([]):
        yield _FETCHABLE.get()


def _record_fetchable(unrendered: Iterable[Unrendered]) -> None:
    causes = UnrenderedCause.NOT_CACHED, UnrenderedCause.DAMAGED_CACHE, UnrenderedCause.REMOTE_BASE
    _FETCHABLE.get([]).extend(entry for entry in unrendered if entry.cause in causes)


def notes_on_unrendered(unrendered: Sequence[Unrendered]) -> list[Note]:
    """Return a leading note with the count and the most common fix, and a note for each entry."""
    if not unrendered:
        return []
    _record_fetchable(unrendered)
    count = len({entry.key for entry in unrendered})
    [(cause, _)] = Counter(entry.cause for entry in unrendered).most_common(1)
    subject = f"the pods of {unrendered[0].subject if count == 1 else f'{count} releases'}"
    summary = Note(
        category=UNKNOWN,
        subject=subject,
        reason="not rendered; " + cause.fix,
        first=True,
        code=NoteCode.UNRENDERED,
        no_gap=NoGap.JUDGED,
    )
    details = (
        Note(
            category=UNKNOWN,
            subject=entry.subject,
            reason=entry.problem,
            source=f"{entry.file}:{entry.line}",
            code=NoteCode.UNRENDERED,
            no_gap=NoGap.JUDGED,
        )
        for entry in unrendered
    )
    return [summary, *details]


def unrendered_error(unrendered: Sequence[Unrendered], consequence: str) -> ScenarioError:
    """Build an error that states the *consequence* of the *unrendered* releases, and lists what is missing."""
    _record_fetchable(unrendered)
    count = len({entry.key for entry in unrendered})
    releases = unrendered[0].subject if count == 1 else f"{count} releases"
    error = ScenarioError("", f"{consequence}, because {releases} could not be rendered")
    for cause in UnrenderedCause:
        lines = {
            ": ".join(filter(None, (str(entry.remote or entry.subject), entry.detail)))
            for entry in unrendered
            if entry.cause is cause
        }
        if lines:
            fix = "correct the error" if cause is UnrenderedCause.RENDER_FAILED else cause.fix
            error.add_note(f"{cause.problem[0].upper()}{cause.problem[1:]}; {fix}:")
            for line in sorted(lines):
                error.add_note(f"  {line}")
    return error
