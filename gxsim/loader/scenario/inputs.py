"""Documents of an input by what they are: objects, and gxsim's own kinds, of which one is taken."""

import functools
import os
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, field, fields, replace
from itertools import filterfalse
from pathlib import Path, PurePath

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import STDIN, Document, read
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.files.files import text_of
from gxsim.loader.files.monitoring_files import format_of, named_rule_files, note_on
from gxsim.loader.files.skipped_files import recorded
from gxsim.loader.scenario.kinds import API_VERSION, CLUSTER, KINDS, bundled_files, unknown_scenario
from gxsim.loader.scenario.needs import lists_needs_only
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.util.units import listed

Input = str | Path

SCHEDULER = "KubeSchedulerConfiguration"
OTHERS = ("BenchSuite", "BenchBaseline", "Claims", "Study")

_DISCOVERY = ("APIGroupList", "APIResourceList", "APIVersions")  # what an API server says about itself


@dataclass(slots=True)
class Inputs:
    """What an input consists of: the objects of the cluster, and the documents of each kind that says more.

    ``needs`` are the Models that only list needs, ``monitoring`` the files of Prometheus and Alertmanager.
    ``notes`` says what was skipped, ``digests`` maps each file to its SHA-256. *whole* objects keep what gxsim does not
    read.
    """

    variables: Mapping[str, str]
    objects: list[Document] = field(default_factory=list)
    own: dict[str, list[Document]] = field(default_factory=lambda: {kind: [] for kind in (*KINDS, SCHEDULER)})
    needs: list[Document] = field(default_factory=list)
    monitoring: list[Document] = field(default_factory=list)
    digests: dict[str, str] = field(default_factory=dict)
    notes: list[Note] = field(default_factory=list)
    named_files: set[str] = field(default_factory=set)
    whole: bool = False

    def copy(self) -> "Inputs":
        """The same documents in lists of their own."""
        parts = {one.name: copy(getattr(self, one.name)) for one in fields(self) if one.name != "variables"}
        parts["own"] = {kind: [*documents] for kind, documents in self.own.items()}
        return replace(self, **parts)

    def add(self, paths: Sequence[Input]) -> None:
        """Read *paths*, each file once, and sort their documents; raises ScenarioError."""
        strangers = list[Document]()
        for path in paths:
            digests: dict[str, str] = {}
            documents = read([path_of(path)], digests, self.variables, self.notes, whole=self.whole)
            known = {_normal(name) for name in self.digests}
            for document in documents:
                if document.named:
                    self.named_files.add(_normal(document.file))
                if _normal(document.file) in known or self._take_monitoring(document):
                    continue
                if document.named or _is_object(document):
                    self._sort(document)
                else:
                    strangers.append(document)
            self.digests |= digests
        self._note_strangers(strangers)

    def _take_monitoring(self, document: Document) -> bool:
        """Take *document* if it is a file of Prometheus or Alertmanager, and return whether it is."""
        if self.whole or document.kind or not format_of(document.value, is_meant=document.named):
            return False
        if all((_normal(one.file), one.line) != (_normal(document.file), document.line) for one in self.monitoring):
            self.monitoring.append(document)
            self.notes.append(note_on(document))
        return True

    def digest_rule_files(self) -> None:
        """Add to ``digests`` the files that a plain prometheus.yml names; one that cannot be read is refused later."""
        for file in named_rule_files(self.monitoring):
            if _normal(str(file)) not in map(_normal, self.digests):
                with suppress(ScenarioError):
                    text_of(file, self.digests)

    def _note_strangers(self, documents: Iterable[Document]) -> None:
        """Say which files of folders hold no object; empty ones and JSON Schemas were not meant to."""
        strangers = dict.fromkeys(one.file for one in documents if one.value is not None and not _is_schema(one))
        if strangers:
            names = listed([PurePath(name).name for name in strangers], 3)
            subject = "1 file" if len(strangers) == 1 else f"{len(strangers)} files"
            reason = f"no Kubernetes object in {names}"
            self.notes.append(recorded(Note(category=NO_EFFECT, subject=subject, reason=reason, first=True)))

    def add_objects(self, paths: Sequence[Input], own_files: Iterable[Input] = ()) -> list[Document]:
        """The documents of manifests that a scenario names; those of a named file become objects whatever they are.

        What is no object in a folder is left out with a note, but for *own_files*, which the scenario names otherwise.
        Files that were read already, as they lie in a folder or an archive of the input, are not read again.
        """
        result = []
        for path in paths:
            here = [document for document in self.objects if _is_within(document.file, path)]
            if not here or Path(path).exists():
                known = {_normal(document.file) for document in here}
                explained = {_normal(str(file)) for file in (*self.digests, *own_files)}
                documents = read([path], self.digests, self.variables, self.notes)
                new = self._manifests([one for one in documents if _normal(one.file) not in known], explained)
                self.objects += new
                here += new
            result += here
        return result

    def _manifests(self, documents: Iterable[Document], explained: Container[str]) -> list[Document]:
        """*documents* without those of folders that are no objects, which get a note unless they are *explained*."""
        manifests, strangers = list[Document](), list[Document]()
        for document in filterfalse(self._take_monitoring, documents):
            if document.named or (_is_object(document) and not _is_own(document)):
                manifests.append(document)
            elif _normal(document.file) in explained:
                continue
            elif _is_object(document):
                reason = f"a {document.kind} is not a manifest"
                self.notes.append(
                    Note(category=NO_EFFECT, subject=document.file, reason=reason, files=(document.file,))
                )
            else:
                strangers.append(document)
        self._note_strangers(strangers)
        return manifests

    def forget(self, files: Iterable[str]) -> None:
        """Take the documents of *files* out again."""
        if names := set(map(_normal, files)):
            for documents in (self.objects, self.needs, *self.own.values()):
                documents[:] = [document for document in documents if _normal(document.file) not in names]

    def named(self, kind: str) -> list[Document]:
        """The documents of *kind* in files that the user named, not only a folder around them."""
        return [document for document in self.own[kind] if _normal(document.file) in self.named_files]

    def chosen(self, kind: str) -> Document | None:
        """The one document of *kind* that holds: the last one that the user named, else the first of a folder.

        The first is the one nearest to the top of the folder, with the shortest name: ``model.yaml`` before
        ``model-retrying.yaml``. Of several Scenarios in a folder none is taken. A note says what was not taken.
        """
        documents = self.own[kind]
        named = self.named(kind)
        if len(named) > 1 and kind == "Scenario":
            raise named[1].error((), f"found a second Scenario in addition to {named[0].file}; pass only one")
        if named:
            chosen = named[-1]
        elif not documents:
            return None
        elif kind == "Scenario" and len(documents) > 1:
            names = listed([PurePath(document.file).name for document in documents], 3)
            reason = f"the folder contains several, so none is used; pass one of {names}"
            self.notes.append(Note(category=NO_EFFECT, subject="Scenarios", reason=reason))
            return None
        else:
            chosen = min(documents, key=lambda document: _rank(document.file))
        for other in documents:
            if other is not chosen:
                reason = f"{chosen.file} is used instead"
                files = (other.file, chosen.file)
                subject = f"{kind} {other.file}"
                self.notes.append(
                    Note(category=NO_EFFECT, subject=subject, reason=reason, files=files, first=other.named)
                )
        return chosen

    def _sort(self, document: Document) -> None:
        """Take *document* as one of gxsim's own kinds, or as an object of the cluster."""
        value = document.value
        version = str(value.get("apiVersion")) if isinstance(value, dict) else ""
        kind = str(value.get("kind")) if isinstance(value, dict) else ""
        if version.startswith("kubescheduler.config.k8s.io/") and kind == SCHEDULER:
            self.own[SCHEDULER].append(document)
        elif version.lower().startswith("gxsim") and not version.startswith("gxsim/"):
            raise document.error(("apiVersion",), f"expected {API_VERSION!r}, got {version!r}")
        elif not version.startswith("gxsim/"):
            self.objects.append(document)
        elif kind == "Model" and lists_needs_only(document):
            self.needs.append(document)
        elif kind in KINDS:
            self.own[kind].append(document)
        elif kind not in OTHERS and not kind.endswith("Result"):
            raise document.error(("kind",), f"unknown kind {kind!r}; {unknown_name(kind, [*KINDS, *OTHERS])}")
        elif document.named:
            raise document.error(("kind",), f"a {kind} does not describe a cluster; expected one of {', '.join(KINDS)}")
        else:
            reason = f"a {kind} does not describe a cluster"
            files = (document.file,)
            self.notes.append(Note(category=NO_EFFECT, subject=document.file, reason=reason, files=files))


def path_of(path: Input) -> Input:
    """The file that *path* means: itself where it exists, else that of a bundled scenario of this name.

    Raises ScenarioError for a name that is neither, with the nearest bundled one.
    """
    if str(path) == STDIN or Path(path).exists():
        return path
    if file := bundled_files().get(str(path)):
        return file
    if str(path).startswith(f"{CLUSTER}/"):
        raise ScenarioError(str(path), f"no such file or bundled scenario; {unknown_scenario(path)}")
    return path


def _is_object(document: Document) -> bool:
    """Whether a document found in a folder or archive is meant as an object, if not a perfect one."""
    value = document.value
    if not isinstance(value, dict) or value.get("kind") in _DISCOVERY:
        return False
    header = {"apiVersion", "kind"} & value.keys()  # Chart.yaml of Helm has an apiVersion and no kind
    return len(header) == 2 or bool(header and "metadata" in value) or _is_kustomization(document.file)


def _is_own(document: Document) -> bool:
    """Whether the object in *document* says something to gxsim or the scheduler, and is not in a cluster."""
    return str(document.value.get("apiVersion")).startswith("gxsim/") or document.kind == SCHEDULER


def _is_schema(document: Document) -> bool:
    return isinstance(document.value, dict) and "//json-schema.org/" in str(document.value.get("$schema"))


def _is_kustomization(file: str) -> bool:
    return PurePath(file).stem.lower() == "kustomization"


def _normal(file: str) -> str:
    return _normal_in("" if os.path.isabs(file) else os.getcwd(), file)


@functools.lru_cache(maxsize=1 << 12)
def _normal_in(folder: str, file: str) -> str:
    return os.path.normpath(os.path.join(folder, file)) if file != "<stdin>" else file


def _is_within(file: str, path: Input) -> bool:
    name, folder = _normal(file), _normal(str(path))
    return name == folder or name.startswith(folder + os.sep)


def _rank(file: str) -> tuple[int, int, str]:
    path = PurePath(file)
    return len(path.parts), len(path.name), path.name
