"""The objects of an input as its API server stores them, and the clock with which a state is written into them."""

import math
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.loader.apply.manifests import build_cluster, without_written
from gxsim.loader.case import Case
from gxsim.loader.files.live_releases import build_release_marks
from gxsim.loader.operators.documents import is_operator_profile
from gxsim.loader.usage.metrics import is_metrics
from gxsim.model.k8s.selectors import NodeSelector, Requirement

Object = dict[str, Any]
Key = tuple[str, str, str]  # kind, namespace, name


class SnapshotClock:
    """Converts simulated times so that the run ends at the time of the snapshot.

    The objects that the run leaves alone, such as Leases and CronJobs, then stay up to date.
    """

    def __init__(self, case: Case, end_s: float):
        self.end_s = end_s
        self._end_unix_s = case.cluster.taken_unix_s or case.began_unix_s

    def format(self, time_s: float) -> str:
        """Return the simulated *time_s* in RFC 3339. An unknown time is long ago."""
        known_s = LONG_AGO_S if math.isnan(time_s) else max(time_s, LONG_AGO_S)
        unix_s = round(self._end_unix_s + known_s - self.end_s)
        return datetime.fromtimestamp(unix_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    def stamp(self, obj: Object, created_s: float = LONG_AGO_S) -> Object:
        """Return *obj* with the uid and creationTimestamp that an API server adds, unless it has them."""
        metadata = obj["metadata"]
        uid = metadata.get("uid") or "/".join(filter(None, key_of(obj)))
        created = metadata.get("creationTimestamp") or self.format(created_s)
        return merge(obj, "metadata", uid=uid, creationTimestamp=created)


class StoredObjects:
    """The objects of *case* by kind, namespace and name, with its manifests merged in and defaulted.

    ``cluster`` is what these objects describe before any controller has acted. An object is replaced, never changed.
    """

    def __init__(self, case: Case, clock: SnapshotClock):
        documents = [item for item in case.objects if not (is_metrics(item) or is_operator_profile(item))]
        self.cluster = build_cluster(documents, allow_all_rejected=True)
        self._objects = {_identify(item.value): item.value for item in documents if item.is_live}
        for manifest, document in self.cluster.stored_manifests:
            obj = without_written(manifest)
            if release := document.helm_release or document.release:  # so that it stays in its application
                for part, marks in build_release_marks(release).items():
                    obj = merge(obj, "metadata", **{part: {**(obj["metadata"].get(part) or {}), **marks}})
            self.put(clock.stamp(obj))

    def __iter__(self) -> Iterator[Object]:
        return iter(self._objects.values())

    def get(self, kind: str, namespace: str, name: str) -> Object | None:
        """Return the object of a built-in *kind*, or None."""
        return self._objects.get((kind, namespace, name))

    def of_kind(self, kind: str) -> list[Object]:
        """List the objects of a built-in *kind*."""
        return [obj for key, obj in self._objects.items() if key[0] == kind]

    def put(self, obj: Object) -> None:
        """Add *obj*, or replace the object with its name."""
        self._objects[_identify(obj)] = obj

    def delete(self, kind: str, namespace: str, name: str) -> None:
        """Delete an object of a built-in *kind*, if it exists."""
        self._objects.pop((kind, namespace, name), None)


def key_of(obj: Object) -> Key:
    """Return the kind, namespace and name of *obj*. The namespace is empty if it is cluster-scoped."""
    return obj["kind"], obj["metadata"].get("namespace") or "", object_name(obj)


def _identify(obj: Object) -> Key:
    """Return ``key_of(obj)``, with the API group of a custom resource, as operators may use the same kind."""
    kind, namespace, name = key_of(obj)
    group = str(obj.get("apiVersion")).rpartition("/")[0]
    is_built_in = "." not in group or group.endswith(".k8s.io")
    return kind if is_built_in else f"{kind}.{group}", namespace, name


def merge(obj: Mapping[str, Any], part: str, /, **fields: Any) -> Object:
    """Return a copy of *obj* with *fields* set in its *part*, such as ``spec``. None deletes a field."""
    merged = {**(obj.get(part) or {}), **fields}
    return {**obj, part: {name: value for name, value in merged.items() if value is not None or name not in fields}}


def build_condition(kind: str, status: bool | str, since: str | None, **details: str) -> Object:
    """Build an entry of ``status.conditions``."""
    return {"type": kind, "status": str(status), **({"lastTransitionTime": since} if since else {}), **details}


def encode_node_selector(selector: NodeSelector) -> Object:
    """Return *selector* as the API has it."""
    terms = []
    for term in selector.terms:
        parts = {"matchExpressions": term.expressions, "matchFields": term.fields}
        terms.append({name: [*map(_encode_requirement, rules)] for name, rules in parts.items() if rules})
    return {"nodeSelectorTerms": terms}


def _encode_requirement(rule: Requirement) -> Object:
    return {"key": rule.key, "operator": rule.operator, **({"values": [*rule.values]} if rule.values else {})}
