"""Prepare the workloads that dated manifests launch.

The manifests are applied today, so that admission treats them as usual. Their pods are then withheld until their month.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np

from gxsim.analysis.capacity.changes import change_input
from gxsim.analysis.edits.edits import CHANGE_ORDER, parse_edits
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.commands.capacity.forecast.timeline import DatedChange
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.nodes.cloned_nodes import documents_by_name
from gxsim.loader.scenario.plan_files import find_plan_file
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Claim, Cluster
from gxsim.model.k8s.pod import PodTemplate

WithheldPods = Mapping[DatedChange, Sequence[NewPod]]


@dataclass(frozen=True, slots=True, kw_only=True)
class LaunchedCase:
    """The ``case`` with all dated manifests, the ``launches`` by the workloads that they add, and ``notes`` on them."""

    case: Case
    launches: Mapping[str, DatedChange]
    notes: tuple[Note, ...] = ()

    def month_of(self, workload: str) -> int:
        """Return the month from which *workload* runs."""
        return self.launches[workload].month if workload in self.launches else 0

    def withhold(self, state: ClusterState) -> WithheldPods:
        """Delete the launched pods from *state*, and return what creates them again. DaemonSets keep theirs."""
        withheld = defaultdict[DatedChange, list[NewPod]](list)
        if not self.launches:
            return withheld
        static_volumes = documents_by_name(self.case.objects, "PersistentVolume")
        for pod in np.flatnonzero(state.pod_active).tolist():
            launch = self.launches.get(pod_workload_key(state, pod))
            if launch and not belongs_to_node(state, pod):
                withheld[launch].append(withdraw_pod(state, pod))
        # A volume that was provisioned today would tie its pod to a node or zone that may be full by then.
        mounted = {
            key for pod in np.flatnonzero(state.pod_active).tolist() for key in _list_pvcs(state.template_of(pod))
        }
        for pods in withheld.values():
            for index, new_pod in enumerate(pods):
                unbound = (
                    _unbind(state, key, static_volumes) for key in _list_pvcs(new_pod.template) if key not in mounted
                )
                pods[index] = replace(new_pod, claims=tuple(filter(None, unbound)))
        return withheld


def apply_launches(case: Case, launches: Sequence[DatedChange], variables: Mapping[str, str] | None) -> LaunchedCase:
    """Apply the files of all *launches* to *case*. Raises ScenarioError for one that does more than add objects."""
    launched, by_workload = case, dict[str, DatedChange]()
    for launch in launches:
        changes: dict[str, Sequence[str]] = dict.fromkeys(CHANGE_ORDER, ()) | {"apply": [launch.value]}
        _check_only_adds(launched, launch.value, variables)
        before = _list_workloads(launched.cluster)
        launched = change_input(launched, changes, variables).case
        added = sorted(_list_workloads(launched.cluster) - before)
        if not added:
            raise ScenarioError(Argument("apply", launch.value), "a dated file must add workloads; remove the date")
        by_workload |= dict.fromkeys(added, launch)
    # Assumptions describe today's rollout, which the plan undoes.
    notes = (note for note in launched.notes if launches and note not in case.notes)
    kept = tuple(note for note in notes if note.gap or note.category != ASSUMED)
    return LaunchedCase(case=launched, launches=by_workload, notes=kept)


def withdraw_pod(state: ClusterState, pod: int) -> NewPod:
    """Delete *pod*, and return what creates it again."""
    owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
    state.delete(pod)
    return NewPod(owner=owner, name=state.pod_names[pod], template=state.template_of(pod), ordinal=ordinal)


def _check_only_adds(case: Case, path: str, variables: Mapping[str, str] | None) -> None:
    """Raise ScenarioError if the file at *path* has an object whose change would take effect before its month."""
    where = Argument("apply", path)
    if find_plan_file(path):
        raise ScenarioError(where, "a dated file can only add objects, but this is a Plan; apply it undated")
    [edit] = parse_edits({"apply": path}, variables)
    unchanged = {id(document) for document in case.objects}
    existing = {document.identity for document in case.objects}
    for document in edit.apply(list(case.objects)):
        if id(document) in unchanged or document.identity is None or document.kind == "Namespace":
            continue
        if document.kind == "Node":
            raise ScenarioError(where, "a dated file cannot add nodes; use ", Argument("add_node", "SHAPE@MONTH"))
        if document.identity in existing:
            name = f"{document.kind} {document.value['metadata']['name']}"
            problem = f"a dated file can only add objects, but {name} exists ({document.source}); apply that undated"
            raise ScenarioError(where, problem)


def _list_pvcs(template: PodTemplate) -> list[str]:
    return [f"{template.namespace}/{name}" for name in template.persistent_claims]


def _unbind(state: ClusterState, key: str, static_volumes: Collection[str]) -> Claim | None:
    """Delete the PV that was provisioned for the PVC *key*, and return that PVC. Return None if it has no such PV."""
    pvc = state.storage.claims.get(key)
    if pvc is None or pvc.volume not in state.storage.volumes or pvc.volume in static_volumes:
        return None
    state.storage.delete_volume(pvc.volume)
    pvc = replace(pvc, volume="", bound=False, selected_node="")
    state.storage.put_claim(pvc)
    return pvc


def _list_workloads(cluster: Cluster) -> set[str]:
    bare_pods = (pod.key for pod in cluster.pods if not pod.owner)
    return {*(workload.key for workload in cluster.workloads), *bare_pods}
