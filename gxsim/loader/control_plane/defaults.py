"""Values that the input does not give, from the cluster's version and distribution; each becomes a Note."""

import dataclasses
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from gxsim.loader.control_plane.flags import ETCD_QUOTA, FIELDS
from gxsim.loader.control_plane.releases import UNNAMED, ClusterRelease, release_of
from gxsim.loader.control_plane.version_concerns import Question
from gxsim.loader.control_plane.versions import RULES, Rule
from gxsim.loader.files.fields import WRITERS
from gxsim.model.base.fields import python_names, unit_of
from gxsim.model.base.notes import ABOUT_ETCD, ABOUT_NODE_LOSS, ASSUMED, NOT_MODELLED, UNKNOWN, Note
from gxsim.model.k8s.control_plane import ETCD_QUOTA_BYTES, ControlPlane, Kubelet
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import HostGrowth
from gxsim.util.units import format_quantity

MEMORY_THRESHOLD = "kubelet.memoryAvailable"


def given_fields(spec: Mapping[str, Any]) -> frozenset[str]:
    """Names such as ``controlPlane.leader`` of what the *spec* of a Model says about control plane and kubelet."""
    return frozenset(f"{part}.{name}" for part in ("controlPlane", "kubelet") for name in spec.get(part) or ())


def with_assumed(
    model: Model, question: Question, stated_fields: Collection[str] = ()
) -> tuple[Model, tuple[Note, ...]]:
    """*model* with the cluster's flags and the values of its release in all fields but *stated_fields*.

    Also returns what was assumed, which flags count, and the rules of the release that matter and are not simulated.

    The release is the model's, else that of the nodes. Without either the defaults stay, those of K3s v1.33.
    """
    nodes = question.cluster.nodes
    parts: dict[str, dict[str, Any]] = {"controlPlane": {}, "kubelet": {}}
    notes = []
    for flag in question.cluster.flags:
        path = FIELDS.get(flag.name, "")
        if path in stated_fields:
            continue
        if path:
            parts["controlPlane"][path.partition(".")[2]] = flag.value
            stated_fields = {*stated_fields, path}
        notes.append(
            Note(
                category=ASSUMED,
                subject=f"--{flag.name}",
                value=flag.text,
                reason=f"from a flag of {flag.subject}",
                source=flag.source,
                about=ABOUT_NODE_LOSS,
            )
        )
    of_servers, of_kubelets = release_of(model, nodes), release_of(model, nodes, of_kubelets=True)
    for rule in RULES:
        known = of_kubelets if rule.of_kubelets else of_servers
        if not rule.applies(known.release) or (rule.needs_version and known is UNNAMED):
            continue
        values = {path: value for path, value in rule.values.items() if path not in stated_fields}
        if MEMORY_THRESHOLD in values and not _reserve_memory(nodes, values[MEMORY_THRESHOLD]):
            del values[MEMORY_THRESHOLD]
        for path, value in values.items():
            part, name = path.split(".")
            parts[part][name] = value
        notes += _notes_on_rule(rule, values, known, question)
    database = next((entry for entry in model.host_growth if entry.is_etcd_database), None)
    if database and ETCD_QUOTA not in stated_fields:
        notes.append(_quota_note(database, ETCD_QUOTA_BYTES))
        if database.level_bytes[0] >= ETCD_QUOTA_BYTES:
            parts["controlPlane"]["etcdQuota"] = None
    control_plane = _with_fields(model.control_plane, parts["controlPlane"])
    kubelet = _with_fields(model.kubelet, parts["kubelet"])
    return dataclasses.replace(model, control_plane=control_plane, kubelet=kubelet), tuple(notes)


def _quota_note(database: HostGrowth, default_bytes: int) -> Note:
    """What is taken for the quota of etcd; one whose *database* is larger than the default has another."""
    quota = format_quantity(default_bytes, "binary")
    if database.level_bytes[0] >= default_bytes:
        reason = (
            f"hostGrowth entry {database.name!r} exceeds etcd's default quota of {quota}; set controlPlane.etcdQuota"
        )
        return Note(category=UNKNOWN, subject=ETCD_QUOTA, reason=reason, about=ABOUT_ETCD)
    reason = f"default of etcd's --quota-backend-bytes, applied to hostGrowth entry {database.name!r}"
    return Note(category=ASSUMED, subject=ETCD_QUOTA, value=quota, reason=reason, about=ABOUT_ETCD)


def _notes_on_rule(rule: Rule, values: Mapping[str, Any], known: ClusterRelease, question: Question) -> Iterator[Note]:
    """What answers to *question* list of *rule*: the *values* that it set, or what is not simulated."""
    reason = f"{rule.effect}; {known.reason}"
    for subject, source, about in rule.concerns(question) if rule.concerns else ():
        if not rule.values:
            yield Note(category=NOT_MODELLED, subject=subject, reason=reason, source=source, about=about)
        elif values:
            setting, value = rule.setting or next(iter(values)), written(values)
            yield Note(category=ASSUMED, subject=setting, value=value, reason=reason, source=known.source, about=about)


def _reserve_memory(nodes: Sequence[Node], threshold_bytes: int) -> bool:
    """Whether all *nodes* can have this threshold for memory: a kubelet offers pods that much less than it has.

    From kubernetes pkg/kubelet/cm/node_container_manager_linux.go, GetNodeAllocatableReservation.
    """
    return all(node.capacity.get("memory", 0) - node.allocatable.get("memory", 0) >= threshold_bytes for node in nodes)


def _with_fields(part: Any, values: Mapping[str, Any]) -> Any:
    """The ControlPlane or Kubelet *part* with *values* by their names in a file."""
    names = python_names(type(part))
    return dataclasses.replace(part, **{names[name]: value for name, value in values.items()})


def written(values: Mapping[str, Any]) -> str:
    """*values* as a model file would give them; several with their names."""
    if len(values) == 1:
        return _text(*next(iter(values.items())))
    return ", ".join(f"{path.split('.')[1]} {_text(path, value)}" for path, value in values.items())


def _text(path: str, value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    part, name = path.split(".")
    unit = unit_of(python_names(ControlPlane if part == "controlPlane" else Kubelet)[name])
    if unit in WRITERS:
        return WRITERS[unit](value)
    return value if isinstance(value, str) else f"{value:g}"
