"""A drain or a node loss that happened, pod by pod against what gxsim predicts from the snapshot before it."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from gxsim.analysis.backtest.node_changes import DRAINED, UNCORDONED, node_changes
from gxsim.analysis.backtest.possible_nodes import Choice, possible_nodes
from gxsim.analysis.backtest.predicted_pods import (
    EARLY_S,
    ENDED,
    GONE,
    IS_READY,
    NO_NODE,
    NOT_READY,
    STARTS,
    TERMINATING,
    WAITS,
    PodState,
    PredictedPods,
    Runs,
    state_found,
)
from gxsim.analysis.backtest.snapshot_pair import OVER, RUNNING_TO_AN_END, Place, Snapshot, SnapshotPair
from gxsim.analysis.core.case import case_of
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.missing_kinds import with_missing_kinds
from gxsim.analysis.core.result import Answer
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import covering
from gxsim.loader.scenario.inputs import Inputs
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.pod import STARTING, Pod
from gxsim.util.units import human_duration, listed

AS_PREDICTED, DIFFERS, OTHERWISE = "as predicted", "differs", "changed by something else"
NOT_DECIDED = "not decided"
STARTS_WITHIN_S = 300.0  # so long a new pod may take to be ready without a word
LATE_S, LATE_SHARE = 2.0, 0.01  # how far an eviction may be from all that the seeds draw
NODE_CHANGES = TableSchema(
    "node_changes",
    "Node changes between the two snapshots",
    (
        Column("node", str, "Name of the node", "Node"),
        Column(
            "change",
            str,
            "lost, still lost, not ready, still not ready, away for a while, rebooted, back, drained, "
            "drained and uncordoned, drained or lost, cordoned, uncordoned, tainted, deleted",
            "Change",
        ),
        Column("ago_s", float, "Time before the second snapshot; empty if unknown", "Before the snapshot"),
    ),
    given_by=("gxsim validate",),
)
COMPARED_PODS = TableSchema(
    "compared_pods",
    "Each pod as predicted from the first snapshot and as found in the second",
    (
        Column("pod", str, "Namespace and name of the pod; empty for a predicted pod that is missing", "Pod"),
        Column("workload", str, "Namespace and name of its workload", "Workload"),
        Column("kind", str, "Kind of the workload"),
        Column("node", str, "Node in the first snapshot; empty if unscheduled", "Before"),
        Column("new", bool, "Whether the first snapshot lacks it"),
        Column("predicted", str, "Ready, not Ready, Pending, Terminating, ended, gone; empty if no such pod"),
        Column("predicted_nodes", tuple, "Nodes that the pod may run on"),
        Column("found", str, "Status in the second snapshot"),
        Column("found_node", str, "Node in the second snapshot; empty if none"),
        Column("verdict", str, "as predicted, differs, not decided, or changed by something else", "Verdict"),
        Column("why", str, "Cause of the difference, or what is random about the prediction", "Why"),
    ),
    given_by=("gxsim validate",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison(Answer):
    """``nodes``: what was done to them; ``pods``: each one as predicted and as found, the differences first.

    *before* and *after* are the two files, *swapped* where they were given in the other order. Of the namespaces that
    only one of them covers, *left_out* has those that each lacks; their pods are not compared.
    """

    before: str
    after: str
    swapped: bool
    left_out: Mapping[str, frozenset[str]]
    nodes: Table
    pods: Table
    beginning: Beginning

    @property
    def good(self) -> bool:
        """Whether nothing differs from the prediction without a cause that the snapshots show."""
        return DIFFERS not in self.pods.columns["verdict"]


def are_snapshots(paths: Sequence[Path | str]) -> bool:
    """Whether *paths* are two snapshots of a running cluster, each a file or a folder of files.

    Raises ScenarioError where only one of them is.
    """
    live = [path for path in paths if len(paths) <= 2 and _is_of_cluster(path)]
    others = [path for path in paths if path not in live]
    if live and others:
        missing = "not a cluster snapshot" if Path(others[0]).exists() else "no such file"
        raise ScenarioError(str(others[0]), f"{missing}; pass one snapshot from before the change and one from after")
    if len(live) == 1:
        raise ScenarioError(
            str(live[0]), "only one snapshot was given; pass one from before the change and one from after"
        )
    return len(live) == 2


def _is_of_cluster(path: Path | str) -> bool:
    contents = Inputs({})
    try:
        contents.add([path])
    except ScenarioError:  # which the recordings' own readers explain
        return False
    return any(document.is_live for document in contents.objects)


def compare(
    before: Path | str, after: Path | str, *, scheduler: Path | str | None = None, drained: str = ""
) -> Comparison:
    """What became of a cluster between the snapshots *before* and *after*, against what gxsim predicts from the first.

    Files in the wrong order are swapped. *scheduler* is a KubeSchedulerConfiguration file. *drained*
    names a node that was drained in between, where the snapshots do not show it. Raises ScenarioError where
    the files are not of one cluster, or nothing was done to its nodes between them.
    """
    files = [Snapshot.of(str(path), case_of(path, scheduler=scheduler)) for path in (before, after)]
    first, second = sorted(files, key=lambda file: file.taken_unix_s)
    pair = SnapshotPair(first, second)
    changes = node_changes(pair, drained)
    runs = Runs(pair, changes)
    rows = sorted(_Verdicts(runs).rows(), key=lambda row: ORDER.index(row["verdict"]))
    taken_s = second.taken_unix_s
    return Comparison(
        before=first.file,
        after=second.file,
        swapped=first is not files[0],
        left_out=pair.left_out,
        nodes=NODE_CHANGES.table(
            {
                "node": change.node,
                "change": change.what,
                "ago_s": None if change.since_unix_s is None else taken_s - change.since_unix_s,
            }
            for change in changes
        ),
        pods=COMPARED_PODS.table(rows),
        beginning=with_missing_kinds(
            beginning(first.case, runs.start.state),
            runs.start.state,
            placed=[row for row, pod in enumerate(pair.pods) if pod is None],
            evicts=any(change.what in (DRAINED, UNCORDONED) for change in changes),
        ),
    )


ORDER = (DIFFERS, NOT_DECIDED, AS_PREDICTED, OTHERWISE)


class _Verdicts:
    """Compares the pods of both snapshots with the predicted ones."""

    def __init__(self, runs: Runs):
        self.runs, self.pair = runs, runs.pair
        self.predicted: PredictedPods = runs.predicted()
        self.choices: dict[int, Choice] = possible_nodes(runs)

    def rows(self) -> Iterator[dict[str, Any]]:
        """One row for each pod that the first snapshot shows to be under way, and for each new or missing one."""
        for row, pod in enumerate(self.pair.before.cluster.pods):
            if pod.phase not in OVER and self.pair.is_compared(pod.template.namespace):
                yield self._known(row, pod)
        new = defaultdict[Place, list[int]](list)
        for pod_row in self.pair.new_pods:
            pod = self.pair.after.cluster.pods[pod_row]
            place = self.pair.place_after(pod_row)
            if pod.phase in OVER or pod.terminating or place.kind in RUNNING_TO_AN_END:
                why = self._other(place) or "created and terminated between the snapshots"
                yield self._row(place, state_found(pod), verdict=OTHERWISE, why=why, pod=pod.key)
            elif self._created_s(pod_row) < self.runs.since_unix_s - EARLY_S and place not in self._ended:
                yield self._unexpected(pod_row)  # it is older than what was done to the nodes
            else:
                new[place].append(pod_row)
        yield from self._new(new)

    # ---- pods of the first snapshot -----------------------------------------------------------------------------

    def _known(self, row: int, pod: Pod) -> dict[str, Any]:
        found, place, twin = state_found(self.pair.pods[row]), self.pair.before.place(row), self._twins.get(row, row)
        states = self.predicted.states[twin]
        if not pod.node_name:  # where it goes is the scheduler's choice
            states = Counter({state._replace(node=found.node or state.node): n for state, n in states.items()})
        why = ""
        if ended := self.runs.ended.get(row):
            return self._row(place, found, found, verdict=OTHERWISE, why=ended.why, pod=pod.key, before=pod)
        if found.status == TERMINATING and self._is_ending(row):
            predicted, verdict = found, AS_PREDICTED
        elif found in states:
            predicted, verdict = found, AS_PREDICTED
            if found.status == TERMINATING and (why := self._is_late(row)):
                verdict = DIFFERS
        elif (chance := self._of_unready_kubelet(row, found)) and not self._is_late(row):
            predicted, verdict, why = found, AS_PREDICTED, chance
        else:
            predicted, verdict = states.most_common(1)[0][0], DIFFERS
            why = self._explained(row, pod, found, predicted, place)
            verdict = OTHERWISE if why else DIFFERS
            if row in self._deleted_past_budget:
                why = why or f"deleted although {self._deleted_past_budget[row]} blocks its eviction"
        return self._row(place, found, predicted, verdict=verdict, why=why, pod=pod.key, before=pod)

    @cached_property
    def _twins(self) -> dict[int, int]:
        """Pods that fared as another one should have: which of several a drain evicts first is left to chance.

        It asks for all evictions at once (evictPods in k8s.io/kubectl pkg/drain/drain.go); a budget may let some go.
        """
        alike = defaultdict[tuple[Place, str], list[int]](list)
        for row, pod in enumerate(self.pair.before.cluster.pods):
            if row not in self.runs.ended and state_found(self.pair.pods[row]) not in self.predicted.states[row]:
                alike[self.pair.before.place(row), pod.node_name].append(row)
        twins = dict[int, int]()
        for rows in alike.values():
            free = list(rows)
            for row in rows:
                found = state_found(self.pair.pods[row])
                other = next((one for one in free if found in self.predicted.states[one]), None)
                if other is not None:
                    twins[row] = other
                    free.remove(other)
        return twins

    def _is_ending(self, row: int) -> bool:
        """Whether a pod that is deleted in all runs has time left to end: how long it takes is its own matter."""
        pod = self.pair.pods[row]
        if pod is None or pod.deleted_unix_s is None or PodState(GONE) not in self.predicted.states[row]:
            return False
        return pod.deleted_unix_s + (pod.deletion_grace_s or 0.0) > self.pair.after.taken_unix_s - LATE_S

    def _of_unready_kubelet(self, row: int, found: PodState) -> str:
        """What a kubelet that reports NotReady decides about a pod: whether it is Ready, and when it ends.

        It may be the container runtime that fails, or only the network. Empty where it decides nothing.
        """
        node = self.pair.before.cluster.pods[row].node_name
        later = self.pair.nodes.get(node)
        if later is None or later.condition != "False":
            return ""
        states = self.predicted.states[row]
        if found.status == TERMINATING and PodState(GONE) in states:
            return f"evicted pods on {node} may terminate late (kubelet not ready)"
        if found.status in (IS_READY, NOT_READY) and {PodState(IS_READY, node), PodState(NOT_READY, node)} & {*states}:
            return f"pods on {node} may or may not be Ready (kubelet not ready)"
        return ""

    def _explained(self, row: int, pod: Pod, found: PodState, predicted: PodState, place: Place) -> str:
        """What the snapshots show to have changed the pod in *row* beside the nodes; empty: nothing."""
        if found.status in (GONE, TERMINATING, ENDED) and predicted.status not in (GONE, TERMINATING):
            return self._other(place)
        if place.kind in RUNNING_TO_AN_END and predicted.status in (GONE, ENDED):
            return self._other(place)  # it runs longer than others did
        later = self.pair.pods[row]
        if later and {found.status, predicted.status} == {IS_READY, NOT_READY} and later.restarts > pod.restarts:
            return f"containers restarted {later.restarts - pod.restarts} times"
        return ""

    def _is_late(self, row: int) -> str:
        """That a pod was deleted at another time than in any run; empty where it was not."""
        pod, times = self.pair.pods[row], self.predicted.deleted_s.get(row)
        if pod is None or pod.deleted_unix_s is None or times is None:
            return ""
        found_s = pod.deleted_unix_s - self.runs.changed_unix_s(self.pair.before.cluster.pods[row].node_name)
        early_s, late_s = times[0] - found_s, found_s - times[1]
        off_s = max(early_s, late_s)
        if off_s <= LATE_S + LATE_SHARE * abs(found_s):
            return ""
        return f"deleted {human_duration(round(off_s))} {'earlier' if early_s > 0 else 'later'} than predicted"

    # ---- new pods -----------------------------------------------------------------------------------------------

    def _new(self, new: dict[Place, list[int]]) -> Iterator[dict[str, Any]]:
        """Rows of new pods, and of those that are missing; a quota that is spent lets in as many as fit, by chance."""
        places = dict.fromkeys([*new, *(place for counts in self.predicted.new for place in counts)])
        groups = defaultdict[str | Place, list[Place]](list)
        for place in places:
            namespace = namespace_in(place.workload)
            if not self.pair.is_compared(namespace):
                continue
            contends = namespace in self.predicted.contended and self._lost[place]
            groups[namespace if contends else place].append(place)
        for key, members in groups.items():
            counts = [sum(counts[place] for place in members) for counts in self.predicted.new]
            quota = self.predicted.contended[key] if isinstance(key, str) else ""
            expected, surplus = list[int](), list[int]()
            for place in members:
                most = self._lost[place] if quota else max(counts)
                expected += new[place][:most]
                surplus += new[place][most:]
            expected.sort(key=self._created_s)
            surplus += expected[max(counts) :]
            chance = self._chance(members, quota, max(counts))
            for row in expected[: max(counts)]:
                if self._other(self.pair.place_after(row)) or self._new_node(row):
                    surplus.append(row)
                else:
                    yield self._new_pod(row, chance)
            yield from map(self._unexpected, surplus)
            coming = sum(self._ending[place] for place in members)
            for place in self._missing(members, new, min(counts) - len(expected) - coming):
                why = self._other(place)
                verdict = OTHERWISE if why else DIFFERS
                yield self._row(place, None, PodState(self._status_of_new(place)), verdict=verdict, why=why or chance)

    @cached_property
    def _ended(self) -> set[Place]:
        """Where pods ended by something else than what was done to the nodes, so that others replace them."""
        return {self.pair.before.place(row) for row in self.runs.ended}

    @cached_property
    def _lost(self) -> Counter[Place]:
        """How many pods of each place are deleted in some run."""
        return Counter(self.pair.before.place(row) for row in self.predicted.deleted_s)

    @cached_property
    def _ending(self) -> Counter[Place]:
        """Pods of StatefulSets that have not ended yet: until then none is made in their place."""
        places = {row: self.pair.before.place(row) for row in range(len(self.pair.pods))}
        return Counter(place for row, place in places.items() if place.kind == "StatefulSet" and self._takes_time(row))

    def _takes_time(self, row: int) -> bool:
        found = state_found(self.pair.pods[row])
        return found.status == TERMINATING and (self._is_ending(row) or bool(self._of_unready_kubelet(row, found)))

    def _unexpected(self, row: int) -> dict[str, Any]:
        """The row of a new pod that was not predicted."""
        place, pod = self.pair.place_after(row), self.pair.after.cluster.pods[row]
        found = state_found(pod)
        if pod.node_name in self._drained and place.kind != "DaemonSet" and found.status in (IS_READY, NOT_READY):
            why = f"{pod.node_name} was drained"
            return self._row(place, found, verdict=DIFFERS, why=why, pod=pod.key)
        if why := self._other(place) or self._new_node(row):
            return self._row(place, found, verdict=OTHERWISE, why=why, pod=pod.key)
        budgets = {self.pair.before.place(pod): budget for pod, budget in self._deleted_past_budget.items()}
        why = f"replaces a pod whose eviction {budgets[place]} blocks" if place in budgets else ""
        return self._row(place, found, verdict=DIFFERS, why=why, pod=pod.key)

    @cached_property
    def _deleted_past_budget(self) -> dict[int, str]:
        """The budgets that refuse to let pods go which were deleted all the same, as by ``--disable-eviction``."""
        state, budgets = self.runs.start.state, dict[int, str]()
        for row, pod in enumerate(self.pair.before.cluster.pods):
            stays = pod.key in self.predicted.refused and PodState(GONE) not in self.predicted.states[row]
            if stays and state_found(self.pair.pods[row]).status in (GONE, TERMINATING):
                budgets[row] = f"PDB {listed([budget.name for budget in covering(state, row)], 3)}"
        return budgets

    @cached_property
    def _drained(self) -> set[str]:
        """The nodes that were drained and are still cordoned: whatever moved beside that, no pod may be left there."""
        cordoned = {node.name for node in self.pair.after.cluster.nodes if node.unschedulable}
        return cordoned & {change.node for change in self.runs.changes if change.what == DRAINED}

    def _new_node(self, row: int) -> str:
        """That a new pod is on a node that the first snapshot lacks; empty where it is not."""
        name = self.pair.after.cluster.pods[row].node_name
        return f"{name} is a new node" if name and name not in self.pair.kept_nodes else ""

    def _chance(self, members: Sequence[Place], quota: str, count: int) -> str:
        """What chance decides about the new pods of *members*, of which a *quota* lets in *count*."""
        varying = [place for place in members if len({counts[place] for counts in self.predicted.new}) > 1]
        if not quota or not varying:
            return ""
        names = listed(sorted({name_in(place.workload) for place in varying}), 3)
        return f"quota {quota} admits any {count} new pods of {names}"

    def _missing(self, members: Sequence[Place], new: dict[Place, list[int]], count: int) -> list[Place]:
        """The places of *count* pods that were predicted and are not there: those that lack one most often."""
        lacking = Counter[Place]()
        for counts in self.predicted.new:
            for place in members:
                lacking[place] += counts[place] - len(new[place])
        missing = []
        for _ in range(count):
            place = max(lacking, key=lacking.__getitem__)
            lacking[place] -= len(self.predicted.new)
            missing.append(place)
        return missing

    def _status_of_new(self, place: Place) -> str:
        """What a new pod of *place* is once it has had time to start."""
        hindrance = self.predicted.hindrance(place)
        return WAITS if hindrance == NO_NODE else NOT_READY if hindrance else IS_READY

    def _new_pod(self, row: int, chance: str) -> dict[str, Any]:
        """The row of a new pod that was predicted: its node has to be one that the scheduler may choose."""
        pod, place, choice = self.pair.after.cluster.pods[row], self.pair.place_after(row), self.choices.get(row)
        found = state_found(pod)
        best = choice.best if choice else ()
        verdict, why = AS_PREDICTED, chance
        if choice is not None and not choice.possible:
            verdict = DIFFERS if choice.possible is False else NOT_DECIDED
            why = f"kube-scheduler may choose {listed(best, 3)}" if best else NO_NODE
        status = WAITS if choice and not best else self._status_of_new(place)
        if verdict == AS_PREDICTED and (odd := self._odd_start(pod, place, found.status)):
            verdict, why = DIFFERS, odd
        return self._row(place, found, PodState(status), verdict=verdict, why=why, pod=pod.key, nodes=best)

    def _odd_start(self, pod: Pod, place: Place, status: str) -> str:
        """That the new *pod* is Ready although it could not be, or the other way round; empty: it is as it may be."""
        reasons, fails = {*self.predicted.hindered[place]}, pod.waiting not in ("", *STARTING)
        if place in self._ended and pod.template.claims and not fails:
            return ""  # nothing tells when the node of the one before gave its volumes up
        lasting = reasons - {"", STARTS, NO_NODE}
        if status == IS_READY:
            return min(lasting, default="") if lasting == reasons else ""
        changed_s = max((change.since_unix_s or 0.0 for change in self.runs.changes), default=0.0)
        age_s = self.pair.after.taken_unix_s - max(pod.created_unix_s or 0.0, changed_s)
        if status != NOT_READY or lasting or not (fails or (age_s > STARTS_WITHIN_S and STARTS not in reasons)):
            return ""
        waits = f" ({pod.waiting})" if pod.waiting else ""
        return f"not Ready {human_duration(round(age_s))} after it was created{waits}"

    # ---- both ---------------------------------------------------------------------------------------------------

    def _other(self, place: Place) -> str:
        """What else was done to the workload of *place*; empty: nothing that the snapshots show."""
        if place.kind == "Pod" and place.workload not in self._names_before:
            return "a new pod without a controller"
        return self.pair.changes.get(place.key, "")

    @cached_property
    def _names_before(self) -> set[str]:
        return {pod.key for pod in self.pair.before.cluster.pods}

    def _created_s(self, row: int) -> float:
        return self.pair.after.cluster.pods[row].created_unix_s or 0.0

    def _row(
        self,
        place: Place,
        found: PodState | None,
        predicted: PodState | None = None,
        *,
        verdict: str,
        why: str = "",
        pod: str = "",
        before: Pod | None = None,
        nodes: Sequence[str] = (),
    ) -> dict[str, Any]:
        expected = predicted or PodState("")
        return {
            "pod": pod,
            "workload": place.workload,
            "kind": place.kind,
            "node": before.node_name if before else "",
            "new": before is None,
            "predicted": expected.status,
            "predicted_nodes": list(nodes) or [expected.node] * bool(expected.node),
            "found": found.status if found else "",
            "found_node": found.node if found else "",
            "verdict": verdict,
            "why": why,
        }
