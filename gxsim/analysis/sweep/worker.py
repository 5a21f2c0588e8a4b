"""Simulate one run of a study in a worker, using only the data sent with the study.

Workers receive documents and build each Case themselves. Building Cases centrally would limit a cluster to the speed
of one process, and copies of the files would need the user's absolute paths.
"""

import functools
import hashlib
import json
import pickle
import threading
import zlib
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.analysis.core.case import completed
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.runner import Start
from gxsim.analysis.sweep.exposure import Exposure, WorkloadsByNode, exposure_of, has_drawn_nodes, nodes_by_workload
from gxsim.analysis.sweep.long_run import Basis, notes_on_long_run
from gxsim.analysis.sweep.measures import Measure, Observation, measured
from gxsim.analysis.sweep.settings import Setting, node_shapes_of, with_settings
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case, made_of, with_file_names
from gxsim.loader.files.bundled_files import Carried, carrying
from gxsim.loader.files.cache import equal_parts_read_once
from gxsim.loader.reading import Reading
from gxsim.model.base.notes import LEFT_OUT, Note
from gxsim.model.spec.model import FOR_AVAILABILITY
from gxsim.util.units import listed
from gxsim.version import VERSION

_ONE_AT_A_TIME = threading.Lock()  # Dask worker threads share caches, and gain nothing under the GIL
_LAST_START: dict[tuple[bytes, str], Start] = {}  # by payload and start key; building a start is a quarter of a run


@dataclass(frozen=True, slots=True, kw_only=True)
class Loader:
    """Builds the Case of a point. It carries the load options, and the contents of files that are read late."""

    study_file: str
    node_shapes: tuple[str, ...] = ()
    strict: bool = False
    files: Carried = field(default_factory=dict)
    # those of the baseline, so that all points share their random draws
    draw_keys: Mapping[str, Sequence[int]] = field(default_factory=dict)

    def case(self, reading: Reading, settings: Sequence[Setting], *, names_files: bool = False) -> Case:
        """Load *reading* with *settings*. Only the user's machine can set *names_files*. Raises ScenarioError."""
        changed = with_settings(
            reading, [setting for setting in settings if not setting.field.names_cluster], self.study_file
        )
        case = made_of(changed, [*self.node_shapes, *node_shapes_of(settings)], strict=self.strict)
        case = with_file_names(case, reading) if names_files else case
        case = completed(case, reading.inputs.variables, strict=self.strict)
        case.check_names(*case.scenario.data_plane)
        return replace(case, draw_keys=self.draw_keys)


@dataclass(frozen=True, slots=True, kw_only=True)
class Parcel:
    """Everything that is sent to a worker once. ``known`` holds the notes that the baseline already has."""

    loader: Loader
    readings: Sequence[Reading]
    measures: Sequence[Measure]
    left_out: frozenset[str]
    known: frozenset[str]
    workloads: WorkloadsByNode

    def packed(self) -> bytes:
        """Serialize the payload for ``run_task``."""
        return zlib.compress(pickle.dumps(self), 1)


class Task(NamedTuple):
    """One run. *key* identifies it in the store, and *point* is a pickle of (reading index, settings).

    Runs with the same *start* key differ only in faults and horizon.
    """

    key: str
    point: bytes
    seed: int | None
    start: str


class Outcome(NamedTuple):
    """The result of a run: a value per metric, notes on its start and its fault exposure, or else an *error*."""

    observations: Sequence[Observation] = ()
    notes: Sequence[str] = ()
    error: str = ""
    exposure: Exposure = Exposure()
    basis: Basis = Basis()

    @classmethod
    def parse(cls, text: str) -> "Outcome":
        """Decode the JSON *text* that ``run_task`` returned."""
        observations, notes, error, exposure, basis = json.loads(text)
        return cls([Observation(*fields) for fields in observations], notes, error, Exposure(*exposure), Basis(*basis))


KILLED = json.dumps(Outcome(error="the run crashes every worker that starts it; it may need more memory"))


def play(code: str, payload: bytes, point: bytes, seed: int | None, start: str) -> str:
    """Simulate one run and return its outcome as JSON.

    Raises ImportError if *code*, the digest of the coordinator's gxsim build, differs from the worker's.
    """
    if code != code_digest():
        raise ImportError(f"the worker has a different build of gxsim ({VERSION})")
    with _ONE_AT_A_TIME:
        unpacked, _ = _unpacked(payload)
        try:
            with carrying(unpacked.loader.files, has_disk=False):
                outcome = _played(unpacked, _case(payload, point).with_seed(seed), (payload, start))
        except ScenarioError as error:
            outcome = Outcome(error=str(error))
        except MemoryError:
            return KILLED
        except Exception as error:  # the replay command writes the bug report
            outcome = Outcome(error=f"{type(error).__name__}: {error}. This is a bug in gxsim")
    return json.dumps(outcome)


def _played(payload: Parcel, case: Case, start: tuple[bytes, str]) -> Outcome:
    """Simulate *case* and collect its metrics, exposure and new notes. *start* is the cache key of its start."""
    refuse_new_gaps(case, payload.known)
    run, observations, yearly = measured(case, payload.measures, payload.left_out, earlier=_LAST_START.get(start))
    _LAST_START.clear()
    _LAST_START[start] = run.start
    notes = remarks_on(beginning(run.case, run.start.state).with_notes(run.notes))
    exposure = exposure_of(run, payload.workloads)
    if all(
        measure.is_yearly for measure in payload.measures
    ):  # every node fails, and the Scenario's faults are ignored
        exposure = Exposure(has_drawn_nodes(run))
    if yearly:
        notes = chain(notes_on_long_run(yearly), (note for note in notes if FOR_AVAILABILITY not in note))
        exposure = exposure._replace(nodes=nodes_by_workload(run.start.state))
    new_notes = [note for note in notes if note not in payload.known]
    return Outcome(observations, new_notes, exposure=exposure, basis=Basis.of(yearly) if yearly else Basis())


def refuse_new_gaps(case: Case, known: frozenset[str]) -> None:
    """Raise ScenarioError if *case* drops an object that the baseline has, which would flatter this point."""
    for note in case.notes:
        if note.category == LEFT_OUT and _text(note) not in known:
            raise ScenarioError(note.subject, note.reason)


def remarks_on(start: Beginning) -> Iterator[str]:
    """Yield one line for each problem or assumption at the *start* of a run."""
    for status, table in (("Pending", start.pending), ("rejected", start.refused)):
        if workloads := sorted(set(table.columns["workload"])):
            yield f"pods of {listed(workloads, 3)} are {status} at the start"
    yield from map(_text, start.notes)


def _text(note: Note) -> str:
    value = "" if note.value is None else f" = {note.value}"
    return f"{note.category}: {note.subject}{value} ({note.reason})"


@functools.lru_cache(maxsize=1)
def _unpacked(payload: bytes) -> tuple[Parcel, dict[Hashable, Any]]:
    """Unpack *payload*, and return it with an empty cache for its decoded objects."""
    return pickle.loads(zlib.decompress(payload)), {}


@functools.lru_cache(maxsize=1)
def _case(payload: bytes, point: bytes) -> Case:
    """Load the Case of the pickled *point*. Objects that are unchanged since the first point are not admitted again."""
    (unpacked, objects), (reading, settings) = _unpacked(payload), pickle.loads(point)
    with equal_parts_read_once(dict(objects) or objects):
        return unpacked.loader.case(unpacked.readings[reading], settings)


@functools.cache
def code_digest() -> str:
    """Hash the source of this gxsim build, because other builds may give other results."""
    sources = (file.read_bytes().replace(b"\r", b"") for file in Path(__file__).parents[2].rglob("*.py"))
    return hashlib.sha256(b"".join(sorted(hashlib.sha256(source).digest() for source in sources))).hexdigest()
