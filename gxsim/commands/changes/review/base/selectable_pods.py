"""Index the pods that selectors can match: existing pods, and those that workloads would create."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.state.selector_index import LabelledObject, Namespaces, SelectorIndex
from gxsim.analysis.inputs.rbac.pod_groups import active_pods
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL
from gxsim.model.k8s.selectors import LabelSelector

# Labels that controllers add to pods. Source: kubernetes.io/docs/reference/labels-annotations-taints
POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name"
_JOB_LABELS = ("job-name", "controller-uid", "batch.kubernetes.io/job-name", "batch.kubernetes.io/controller-uid")
ADDED_LABELS = {
    "Deployment": (HASH_LABEL,),
    "DaemonSet": (REVISION_LABEL,),
    "StatefulSet": (REVISION_LABEL, POD_NAME_LABEL, "apps.kubernetes.io/pod-index"),
    "Job": (*_JOB_LABELS, "batch.kubernetes.io/job-completion-index"),
    "CronJob": (*_JOB_LABELS, "batch.kubernetes.io/job-completion-index"),
}
_ANY_ADDED = frozenset(label for labels in ADDED_LABELS.values() for label in labels)


class SelectablePods(SelectorIndex):
    """One member per workload template and per distinct set of pod labels, plus the *further* members.

    All attributes are keyed by workload or bare pod. ``first`` is its first member, ``pods`` lists its pod names, and
    ``nodes`` lists (node name, whether a snapshot shows the pod there) for its scheduled pods.
    """

    def __init__(self, state: ClusterState, further: Sequence[LabelledObject] = ()):
        known = {workload.full_key: workload for workload in state.cluster.workloads}
        templates = [(key, workload.template) for key, workload in known.items() if workload.owner_key not in known]
        self.pods = defaultdict[Key, list[str]](list)
        self.nodes = defaultdict[Key, list[tuple[str, bool]]](list)
        for key, name, template, node, is_real in active_pods(state):
            templates.append((key, template))
            self.pods[key].append(name)
            if node:
                self.nodes[key].append((node, is_real))
        members: dict[object, LabelledObject] = {}
        for key, template in dict.fromkeys(templates):
            labels = template.labels
            members.setdefault((key, *labels.items(), template.named_ports), LabelledObject(key, labels, template))
        super().__init__((*members.values(), *further))
        self.first: dict[Key, LabelledObject] = {}
        for member in self.members:
            self.first.setdefault(member.key, member)

    def selected(self, selector: LabelSelector | None, namespaces: Namespaces) -> Iterator[LabelledObject]:
        """Yield the groups of pods that *selector* matches, or may match once their controller has added its labels.

        *namespaces* is None for all.
        """
        if selector is None:
            return
        yield from self.matching(selector, namespaces)
        if added := [requirement for requirement in selector.requirements if requirement.key in _ANY_ADDED]:
            rest = LabelSelector(
                tuple(requirement for requirement in selector.requirements if requirement not in added)
            )
            names = [
                name.rpartition("-")[0]
                for requirement in added
                if requirement.key == POD_NAME_LABEL
                for name in requirement.values
            ]
            for member in self.matching(rest, namespaces):
                lacking = {*ADDED_LABELS.get(member.key[0], ())} - member.labels.keys()
                if all(requirement.key in lacking for requirement in added) and (not names or member.key[2] in names):
                    yield member

    def selects_any(self, selector: LabelSelector | None, namespaces: Namespaces) -> bool:
        return any(self.selected(selector, namespaces))

    def with_same_name(self, key: Key) -> list[LabelledObject]:
        """List the workloads of any kind that have the namespace and name in *key*."""
        return [self.first[kind, *key[1:]] for kind in ADDED_LABELS if (kind, *key[1:]) in self.first]
