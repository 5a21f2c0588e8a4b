"""Apply the field values of a study to its input: the Scenario, Model, Placement, scheduler and Kubernetes objects."""

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.fixes.edits.lookup import find_document
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.merge import LAST_APPLIED
from gxsim.loader.apply.admission import check_change
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import as_manifest
from gxsim.loader.reading import ParsedInput
from gxsim.loader.scenario.field_paths import REMOVED, FieldPath, parse_field_path, with_field
from gxsim.loader.scenario.kinds import API_VERSION

# fields of a ParsedInput
CONFIG_TARGETS = SCENARIO, MODEL, PLACEMENT, SCHEDULER = "scenario", "model", "placement", "scheduler"
NODE_SHAPE = "nodeShape"
# files that a Scenario names
CLUSTER_FILE_FIELDS = {"base", "manifests", "overlays", "patches", MODEL, PLACEMENT, SCHEDULER}
RUN_FILE_FIELDS = {"file", "traceFile"}  # files that faults and populations name
EXAMPLES = "deploy/web:spec.replicas, model:kubelet.start or scenario:horizon"
FORBIDDEN_AXES = {
    "seed": "all points share their seeds; set the count with runs and the first with --seed",
    "expect": "all points share their measures; list each comparison under measures",
}


class FieldRef(NamedTuple):
    """A field reference, written as *text*.

    *target* is one of CONFIG_TARGETS or an object; *steps* is the path in it.
    """

    text: str
    target: str
    steps: FieldPath

    @classmethod
    def parse(cls, text: str) -> FieldRef:
        """Parse ``OBJECT:PATH`` or ``nodeShape``. Raises ValueError with the fix."""
        if text == NODE_SHAPE:
            return cls(text, text, ())
        target, _, path = (part.strip() for part in text.rpartition(":"))
        if not (target and (steps := [*parse_field_path(path)])):
            raise ValueError(f"expected OBJECT:PATH, such as {EXAMPLES}; got {text!r}")
        target = target.lower() if target.lower() in CONFIG_TARGETS else target
        if target in (SCENARIO, MODEL, PLACEMENT) and (steps[0][0] != "spec" or len(steps) == 1):
            steps.insert(0, ("spec", None))
        if target == SCENARIO and (reason := FORBIDDEN_AXES.get(str(steps[1][0]))):
            raise ValueError(reason)
        return cls(text, target, tuple(steps))

    @property
    def words(self) -> list[str]:
        """The target, followed by each key or list item on the path."""
        return [self.target, *(str(key or list_item) for key, list_item in self.steps)]

    @property
    def selects_cluster_files(self) -> bool:
        """Whether the field selects files that describe the cluster."""
        return self.target == SCENARIO and self.words[2] in CLUSTER_FILE_FIELDS

    @property
    def is_after_start(self) -> bool:
        """Whether the field leaves the initial state unchanged."""
        return self.target == SCENARIO and self.words[2] in ("faults", "horizon")


class FieldSetting(NamedTuple):
    """A field with its value. None removes the field."""

    field: FieldRef
    value: Any

    @property
    def selects_files(self) -> bool:
        """Whether the setting may change which files are read."""
        is_config = self.field.target in CONFIG_TARGETS
        return self.field.selects_cluster_files or (
            is_config and (self.field.words[-1] in RUN_FILE_FIELDS or _has_file(self.value))
        )


def _has_file(value: Any) -> bool:
    """Return True if the nested *value* contains a field that names a file."""
    if isinstance(value, dict):
        return not RUN_FILE_FIELDS.isdisjoint(value) or _has_file([*value.values()])
    return isinstance(value, list) and any(map(_has_file, value))


def added_node_shapes(settings: Iterable[FieldSetting]) -> list[str]:
    """Return the node shapes that *settings* add."""
    values = (value for field, value in settings if field.target == NODE_SHAPE and value)
    return [str(shape) for value in values for shape in (value if isinstance(value, list) else [value])]


def with_settings(reading: ParsedInput, settings: Sequence[FieldSetting], study_file: str) -> ParsedInput:
    """Return *reading* as if its files contained *settings*.

    A changed object of a snapshot gets a manifest in *study_file*, so that its pods follow by a rollout. Raises
    ScenarioError, also for a change that an API server would reject.
    """
    objects = sorted(reading.inputs.objects, key=lambda document: not document.is_live)
    settings_by_object = defaultdict[Document, list[FieldSetting]](list)
    for setting in settings:
        if (target := setting.field.target) in CONFIG_TARGETS:
            changed_config: dict[str, Any] = {
                target: _apply_settings(_config_document(reading, target, study_file), [setting])
            }
            reading = replace(reading, **changed_config)
        elif target != NODE_SHAPE:
            settings_by_object[objects[find_document(objects, target, Argument(setting.field.text))]].append(setting)
    replacements, manifests = dict[Document, Document](), list[Document]()
    for document, object_settings in settings_by_object.items():
        replacements[document] = _apply_settings(document, object_settings)
        check_change(document, replacements[document])
        if document.is_live:
            manifests.append(Document(as_manifest(replacements[document].value), study_file))
            replacements[document] = _as_applied(document)
    inputs = replace(
        reading.inputs,
        objects=[*(replacements.get(document, document) for document in reading.inputs.objects), *manifests],
    )
    return replace(
        reading, inputs=inputs, overlays=[replacements.get(document, document) for document in reading.overlays]
    )


def _config_document(reading: ParsedInput, target: str, study_file: str) -> Document:
    """Return the Scenario, Model, Placement or scheduler document of *reading*. A missing Model is created empty."""
    if document := getattr(reading, target):
        return document
    if target != MODEL:
        raise ScenarioError(target, f"the input has no {target} file")
    empty = Document({"apiVersion": API_VERSION, "kind": "Model", "spec": {}}, study_file)
    return next(iter(reading.inputs.needs), empty)


def _apply_settings(document: Document, settings: Iterable[FieldSetting]) -> Document:
    for field, value in settings:
        document = with_field(document, field.steps, REMOVED if value is None else value)
    return document


def _as_applied(live: Document) -> Document:
    """Return *live* with its entire manifest recorded in the last-applied-configuration annotation.

    Only then does ``kubectl apply`` remove the fields that a new manifest lacks.
    """
    metadata = live.value["metadata"]
    annotations = {**(metadata.get("annotations") or {}), LAST_APPLIED: json.dumps(as_manifest(live.value))}
    return live.with_value({**live.value, "metadata": {**metadata, "annotations": annotations}})
