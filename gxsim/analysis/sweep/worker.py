"""One run of a study, as a worker plays it: from what travels with the study alone."""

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

_ONE_AT_A_TIME = threading.Lock()  # threads of a Dask worker share caches, and would gain nothing under the GIL
_LAST_START: dict[tuple[bytes, str], Start] = {}  # by parcel and Task.start; it is a quarter of a run


@dataclass(frozen=True, slots=True, kw_only=True)
class Loader:
    """What makes the Case of a point of the study in ``study_file``: options, and the files that are read late."""

    study_file: str
    node_shapes: tuple[str, ...] = ()
    strict: bool = False
    files: Carried = field(default_factory=dict)
    draw_keys: Mapping[str, Sequence[int]] = field(default_factory=dict)  # of the input as it is given

    def case(self, reading: Reading, settings: Sequence[Setting], *, names_files: bool = False) -> Case:
        """The Case of *reading* with *settings*; only the user's machine *names files*. Raises ScenarioError."""
        changed = with_settings(reading, [one for one in settings if not one.field.names_cluster], self.study_file)
        case = made_of(changed, [*self.node_shapes, *node_shapes_of(settings)], strict=self.strict)
        case = with_file_names(case, reading) if names_files else case
        case = completed(case, reading.inputs.variables, strict=self.strict)
        case.check_names(*case.scenario.data_plane)
        return replace(case, draw_keys=self.draw_keys)


@dataclass(frozen=True, slots=True, kw_only=True)
class Parcel:
    """All that travels to a worker once. ``known`` is what there is to say of the input as it is given."""

    loader: Loader
    readings: Sequence[Reading]
    measures: Sequence[Measure]
    left_out: frozenset[str]
    known: frozenset[str]
    workloads: WorkloadsByNode

    def packed(self) -> bytes:
        """As ``play`` takes it."""
        return zlib.compress(pickle.dumps(self), 1)


class Task(NamedTuple):
    """One run: the *key* of its row, its *point* as a pickle of the index of a reading and settings, and its seed.

    Runs with an equal *start* differ only in faults and horizon.
    """

    key: str
    point: bytes
    seed: int | None
    start: str


class Outcome(NamedTuple):
    """What a run gave: an observation for each measure, notes on its start and its exposure; or an *error*."""

    observations: Sequence[Observation] = ()
    notes: Sequence[str] = ()
    error: str = ""
    exposure: Exposure = Exposure()
    basis: Basis = Basis()

    @classmethod
    def parse(cls, text: str) -> "Outcome":
        """The outcome that ``play`` wrote as *text*."""
        observations, notes, error, exposure, basis = json.loads(text)
        return cls([Observation(*one) for one in observations], notes, error, Exposure(*exposure), Basis(*basis))


KILLED = json.dumps(Outcome(error="the run crashes every worker that starts it; it may need more memory"))


def play(code: str, parcel: bytes, point: bytes, seed: int | None, start: str) -> str:
    """The Outcome of a run as JSON; raises ImportError in a worker with another *code* than the study's."""
    if code != code_digest():
        raise ImportError(f"the worker has a different build of gxsim ({VERSION})")
    with _ONE_AT_A_TIME:
        unpacked, _ = _unpacked(parcel)
        try:
            with carrying(unpacked.loader.files, has_disk=False):
                outcome = _played(unpacked, _case(parcel, point).with_seed(seed), (parcel, start))
        except ScenarioError as error:
            outcome = Outcome(error=str(error))
        except MemoryError:
            return KILLED
        except Exception as error:  # the command that replays the run writes the report of the fault
            outcome = Outcome(error=f"{type(error).__name__}: {error}. This is a bug in gxsim")
    return json.dumps(outcome)


def _played(parcel: Parcel, case: Case, start: tuple[bytes, str]) -> Outcome:
    refuse_new_gaps(case, parcel.known)
    run, observations, years = measured(case, parcel.measures, parcel.left_out, earlier=_LAST_START.get(start))
    _LAST_START.clear()
    _LAST_START[start] = run.start
    notes = remarks_on(beginning(run.case, run.start.state).with_notes(run.notes))
    exposure = exposure_of(run, parcel.workloads)
    if all(measure.is_yearly for measure in parcel.measures):  # every node fails, and no fault of the scenario
        exposure = Exposure(has_drawn_nodes(run))
    if years:
        notes = chain(notes_on_long_run(years), (note for note in notes if FOR_AVAILABILITY not in note))
        exposure = exposure._replace(nodes=nodes_by_workload(run.start.state))
    new = [note for note in notes if note not in parcel.known]
    return Outcome(observations, new, exposure=exposure, basis=Basis.of(years) if years else Basis())


def refuse_new_gaps(case: Case, known: frozenset[str]) -> None:
    """Raise ScenarioError if *case* leaves out an object that the given input has: it would look the better for it."""
    for note in case.notes:
        if note.category == LEFT_OUT and _text(note) not in known:
            raise ScenarioError(note.subject, note.reason)


def remarks_on(start: Beginning) -> Iterator[str]:
    """What there is to know about the input and the *start* of a run, each as one line."""
    for what, table in (("Pending", start.pending), ("rejected", start.refused)):
        if workloads := sorted(set(table.columns["workload"])):
            yield f"pods of {listed(workloads, 3)} are {what} at the start"
    yield from map(_text, start.notes)


def _text(note: Note) -> str:
    value = "" if note.value is None else f" = {note.value}"
    return f"{note.category}: {note.subject}{value} ({note.reason})"


@functools.lru_cache(maxsize=1)
def _unpacked(parcel: bytes) -> tuple[Parcel, dict[Hashable, Any]]:
    """The parcel, and room for what loading makes of its objects."""
    return pickle.loads(zlib.decompress(parcel)), {}


@functools.lru_cache(maxsize=1)
def _case(parcel: bytes, point: bytes) -> Case:
    """Objects that a point leaves as the first one had them are not admitted again."""
    (unpacked, objects), (reading, settings) = _unpacked(parcel), pickle.loads(point)
    with equal_parts_read_once(dict(objects) or objects):
        return unpacked.loader.case(unpacked.readings[reading], settings)


@functools.cache
def code_digest() -> str:
    """What tells this build of gxsim from others, whose results may differ."""
    sources = (file.read_bytes().replace(b"\r", b"") for file in Path(__file__).parents[2].rglob("*.py"))
    return hashlib.sha256(b"".join(sorted(hashlib.sha256(source).digest() for source in sources))).hexdigest()
