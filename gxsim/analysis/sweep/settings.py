"""Fields of an input that a study sets: of its Scenario, Model, Placement, scheduler and objects."""

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.edits.edits import REMOVED, Steps, index_of, steps_of, with_field
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.loader.apply.manifests import check_change
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import as_manifest
from gxsim.loader.reading import Reading
from gxsim.loader.scenario.kinds import API_VERSION

OWN = SCENARIO, MODEL, PLACEMENT, SCHEDULER = "scenario", "model", "placement", "scheduler"  # fields of a Reading
NODE_SHAPE = "nodeShape"
OF_CLUSTER = {"base", "manifests", "overlays", "patches", MODEL, PLACEMENT, SCHEDULER}  # files that a Scenario names
OF_RUN = {"file", "traceFile"}  # files that faults and populations name
EXAMPLES = "deploy/web:spec.replicas, model:kubelet.start or scenario:horizon"
NO_AXIS = {
    "seed": "all points share their seeds; set the count with runs and the first with --seed",
    "expect": "all points share their measures; list each comparison under measures",
}


class Field(NamedTuple):
    """A field as the study writes it in *text*: its *target*, one of OWN or the name of an object, and its path."""

    text: str
    target: str
    steps: Steps

    @classmethod
    def parse(cls, text: str) -> "Field":
        """Raises ValueError with what to write instead."""
        if text == NODE_SHAPE:
            return cls(text, text, ())
        target, _, path = (part.strip() for part in text.rpartition(":"))
        if not (target and (steps := [*steps_of(path)])):
            raise ValueError(f"expected OBJECT:PATH, such as {EXAMPLES}; got {text!r}")
        target = target.lower() if target.lower() in OWN else target
        if target in (SCENARIO, MODEL, PLACEMENT) and (steps[0][0] != "spec" or len(steps) == 1):
            steps.insert(0, ("spec", None))
        if target == SCENARIO and (why := NO_AXIS.get(str(steps[1][0]))):
            raise ValueError(why)
        return cls(text, target, tuple(steps))

    @property
    def words(self) -> list[str]:
        """Its target, and each key or item on its path."""
        return [self.target, *(str(key or item) for key, item in self.steps)]

    @property
    def names_cluster(self) -> bool:
        """Whether it decides which files describe the cluster."""
        return self.target == SCENARIO and self.words[2] in OF_CLUSTER

    @property
    def is_after_start(self) -> bool:
        """Whether it acts only once the clock runs."""
        return self.target == SCENARIO and self.words[2] in ("faults", "horizon")


class Setting(NamedTuple):
    """A field with its value; None removes it."""

    field: Field
    value: Any

    @property
    def names_files(self) -> bool:
        """Whether it may change which files are read."""
        is_own = self.field.target in OWN
        return self.field.names_cluster or (is_own and (self.field.words[-1] in OF_RUN or _has_file(self.value)))


def _has_file(value: Any) -> bool:
    if isinstance(value, dict):
        return not OF_RUN.isdisjoint(value) or _has_file([*value.values()])
    return isinstance(value, list) and any(map(_has_file, value))


def node_shapes_of(settings: Iterable[Setting]) -> list[str]:
    """The nodes that *settings* add."""
    values = (value for field, value in settings if field.target == NODE_SHAPE and value)
    return [str(shape) for value in values for shape in (value if isinstance(value, list) else [value])]


def with_settings(reading: Reading, settings: Sequence[Setting], study_file: str) -> Reading:
    """*reading* as if its files had *settings*; raises ScenarioError, also for what an API server refuses.

    An object of a snapshot gets a manifest in *study_file*, so that its pods follow by a rollout.
    """
    objects = sorted(reading.inputs.objects, key=lambda document: not document.is_live)
    of_object = defaultdict[Document, list[Setting]](list)
    for setting in settings:
        if (target := setting.field.target) in OWN:
            own: dict[str, Any] = {target: _changed(_own_document(reading, target, study_file), [setting])}
            reading = replace(reading, **own)
        elif target != NODE_SHAPE:
            of_object[objects[index_of(objects, target, Argument(setting.field.text))]].append(setting)
    new, manifests = dict[Document, Document](), list[Document]()
    for document, own_settings in of_object.items():
        new[document] = _changed(document, own_settings)
        check_change(document, new[document])
        if document.is_live:
            manifests.append(Document(as_manifest(new[document].value), study_file))
            new[document] = _as_applied(document)
    inputs = replace(reading.inputs, objects=[*(new.get(one, one) for one in reading.inputs.objects), *manifests])
    return replace(reading, inputs=inputs, overlays=[new.get(one, one) for one in reading.overlays])


def _own_document(reading: Reading, target: str, study_file: str) -> Document:
    if document := getattr(reading, target):
        return document
    if target != MODEL:
        raise ScenarioError(target, f"the input has no {target} file")
    empty = Document({"apiVersion": API_VERSION, "kind": "Model", "spec": {}}, study_file)
    return next(iter(reading.inputs.needs), empty)


def _changed(document: Document, settings: Iterable[Setting]) -> Document:
    for field, value in settings:
        document = with_field(document, field.steps, REMOVED if value is None else value)
    return document


def _as_applied(live: Document) -> Document:
    """*live* as if all of it had been applied: only then does kubectl apply remove what a manifest lacks."""
    metadata = live.value["metadata"]
    annotations = {**(metadata.get("annotations") or {}), LAST_APPLIED: json.dumps(as_manifest(live.value))}
    return live.with_value({**live.value, "metadata": {**metadata, "annotations": annotations}})
