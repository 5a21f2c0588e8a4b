"""Compare a real drain or node failure, pod by pod, with the prediction from the snapshot taken before it."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Annotated

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.inputs.case import Scheduler, resolve_case
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.commands.studies.validate.backtest.node_changes import DRAINED, UNCORDONED, infer_node_changes
from gxsim.commands.studies.validate.backtest.possible_nodes import PlacementVerdict, check_placements
from gxsim.commands.studies.validate.backtest.predicted_pods import (
    EARLY_S,
    ENDED,
    GONE,
    IS_PENDING,
    IS_READY,
    NO_NODE,
    NOT_READY,
    STILL_STARTING,
    TERMINATING,
    ChangeSimulator,
    PodState,
    PredictedPods,
    observed_state,
)
from gxsim.commands.studies.validate.backtest.snapshot_pair import (
    BATCH_KINDS,
    TERMINAL_PHASES,
    LoadedSnapshot,
    PodSlot,
    SnapshotPair,
)
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.model.base.notes import Action
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.model.k8s.pod import STARTING, Pod
from gxsim.util.units import human_duration, listed

AS_PREDICTED, DIFFERS, OTHER_CAUSE = "as predicted", "differs", "changed by something else"
NOT_DECIDED = "not decided"
MAX_STARTUP_S = 300.0  # a new pod may take this long to become Ready without counting as a difference
TIME_TOLERANCE_S, TIME_TOLERANCE_FRACTION = 2.0, 0.01  # tolerance of an eviction time beyond the range of all seeds


class NodeChangeRow(Row, frozen=True):
    """Node changes between the two snapshots."""

    node: Annotated[str, "Name of the node", "Node"]
    change: Annotated[
        str,
        "lost, still lost, not ready, still not ready, away for a while, rebooted, back, drained, "
        "drained and uncordoned, drained or lost, cordoned, uncordoned, tainted, deleted",
        "Change",
    ]
    ago_s: Annotated[float | None, "Time before the second snapshot; empty if unknown", "Before the snapshot"]


NODE_CHANGES = TableSchema.of(NodeChangeRow, "node_changes", given_by=("gxsim validate",))


class ComparedPodRow(Row, frozen=True):
    """Each pod as predicted from the first snapshot and as found in the second."""

    pod: Annotated[str, "Namespace and name of the pod; empty for a predicted pod that is missing", "Pod"]
    workload: Annotated[str, "Namespace and name of its workload", "Workload"]
    kind: Annotated[str, "Kind of the workload"]
    node: Annotated[str, "Node in the first snapshot; empty if unscheduled", "Before"]
    new: Annotated[bool, "Whether the first snapshot lacks it"]
    predicted: Annotated[str, "Ready, not Ready, Pending, Terminating, ended, gone; empty if no such pod"]
    predicted_nodes: Annotated[tuple[str, ...], "Nodes that the pod may run on"]
    found: Annotated[str, "Status in the second snapshot"]
    found_node: Annotated[str, "Node in the second snapshot; empty if none"]
    verdict: Annotated[str, "as predicted, differs, not decided, or changed by something else", "Verdict"]
    why: Annotated[str, "Cause of the difference, or what is random about the prediction", "Why"]


COMPARED_PODS = TableSchema.of(ComparedPodRow, "compared_pods", given_by=("gxsim validate",))


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison(CommandResult):
    """The result of ``gxsim.compare``.

    ``nodes`` lists the node changes. ``pods`` has each pod as predicted and as found, differences first. ``before`` and
    ``after`` are the two files, and ``swapped`` is True if they were given in the other order. ``left_out`` maps each
    file to the namespaces that only the other one covers; their pods are not compared.
    """

    before: str
    after: str
    swapped: bool
    left_out: Mapping[str, frozenset[str]]
    nodes: Table[NodeChangeRow]
    pods: Table[ComparedPodRow]
    beginning: InputSummary

    @property
    def good(self) -> bool:
        """Whether every pod matches the prediction, or differs for a reason that the snapshots show."""
        return all(pod.verdict != DIFFERS for pod in self.pods.records())

    @property
    def harm(self) -> Verdict:
        """AT_RISK if a pod differs from the prediction, and UNKNOWN if one cannot be checked."""
        is_uncertain = any(pod.verdict == NOT_DECIDED for pod in self.pods.records())
        return derive_verdict(is_at_risk=not self.good, is_uncertain=is_uncertain)


def are_snapshots(paths: Sequence[Path | str]) -> bool:
    """Return True if *paths* are two snapshots of a running cluster, each a file or a folder.

    Raises ScenarioError if only one of them is a snapshot.
    """
    live = [path for path in paths if len(paths) <= 2 and _is_snapshot(path)]
    others = [path for path in paths if path not in live]
    if live and others:
        missing = "not a cluster snapshot" if Path(others[0]).exists() else "no such file"
        raise ScenarioError(str(others[0]), f"{missing}; pass one snapshot from before the change and one from after")
    if len(live) == 1:
        raise ScenarioError(
            str(live[0]), "only one snapshot was given; pass one from before the change and one from after"
        )
    return len(live) == 2


def _is_snapshot(path: Path | str) -> bool:
    """Return True if *path* contains objects that an API server returned."""
    contents = InputDocuments({})
    try:
        contents.add([path])
    except ScenarioError:  # the readers of recordings report this error
        return False
    return any(document.is_live for document in contents.objects)


def compare(
    before: Path | str, after: Path | str, *, scheduler: Scheduler | None = None, drained: str = ""
) -> Comparison:
    """Compare what happened to a cluster between two snapshots with what gxsim predicts from the first.

    The node changes, such as drains, failures and reboots, are inferred from the snapshots. New pods are matched by
    workload, and must be on a node that kube-scheduler could have chosen. Pods of workloads that were scaled or
    rolled out are listed, but do not count as differences.

    Parameters
    ----------
    before, after : str or Path
        Snapshots of one cluster. They are swapped if given in the wrong order.
    scheduler : str or Path, optional
        A KubeSchedulerConfiguration file.
    drained : str, optional
        A node that was drained between the snapshots, if they do not show it.

    Returns
    -------
    Comparison
        Has the tables ``nodes`` and ``pods``. ``good`` is True if no pod differs from the prediction.

    Raises
    ------
    ScenarioError
        If the files are not snapshots of one cluster, or no node changed between them.

    Examples
    --------
    Normally both files come from ``gxsim snapshot``. Here, node ``b`` and its pod are deleted between them.

    >>> import json, pathlib
    >>> def save(file, nodes):
    ...     items = []
    ...     for name in nodes:
    ...         metadata = {"name": name, "creationTimestamp": "2025-01-01T00:00:00Z"}
    ...         status = {"allocatable": {"pods": "9"}, "conditions": [{"type": "Ready", "status": "True"}]}
    ...         node = {"kind": "Node", "metadata": metadata | {"uid": f"node-{name}"}}
    ...         pod = {"kind": "Pod", "metadata": metadata | {"uid": f"pod-{name}", "namespace": "shop"}}
    ...         pod["spec"] = {"nodeName": name, "containers": [{"name": "web", "image": "nginx"}]}
    ...         items += [node | {"status": status}, pod | {"status": {"phase": "Running", **status}}]
    ...     items = [{"apiVersion": "v1", **item} for item in items]
    ...     pathlib.Path(file).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    >>> save("before.json", ["a", "b"])
    >>> save("after.json", ["a"])
    >>> result = gxsim.compare("before.json", "after.json")
    >>> [(row["node"], row["change"]) for row in result.nodes.rows()], result.good
    ([('b', 'deleted')], True)
    """
    files = [
        LoadedSnapshot.from_case(str(path), resolve_case(path, LoadOptions(scheduler=scheduler)))
        for path in (before, after)
    ]
    first, second = sorted(files, key=lambda file: file.taken_unix_s)
    pair = SnapshotPair(first, second)
    changes = infer_node_changes(pair, drained)
    runs = ChangeSimulator(pair, changes)
    rows = sorted(_PodComparer(runs).rows(), key=lambda row: VERDICT_ORDER.index(row.verdict))
    taken_s = second.taken_unix_s
    return Comparison(
        before=first.file,
        after=second.file,
        swapped=first is not files[0],
        left_out=pair.left_out,
        nodes=NODE_CHANGES.build(
            NodeChangeRow(
                node=change.node,
                change=change.what,
                ago_s=None if change.since_unix_s is None else taken_s - change.since_unix_s,
            )
            for change in changes
        ),
        pods=COMPARED_PODS.build(rows),
        beginning=add_missing_kind_notes(
            summarise_input(first.case, runs.start.state),
            runs.start.state,
            placed=[row for row, pod in enumerate(pair.pods) if pod is None],
            evicts=any(change.what in (DRAINED, UNCORDONED) for change in changes),
        ).touching(Action.NONE),  # the second snapshot shows what happened
    )


VERDICT_ORDER = (DIFFERS, NOT_DECIDED, AS_PREDICTED, OTHER_CAUSE)


class _PodComparer:
    """Compares each pod of the two snapshots with the prediction, and builds the rows of ``compared_pods``."""

    def __init__(self, runs: ChangeSimulator):
        self.runs, self.pair = runs, runs.pair
        self.predicted: PredictedPods = runs.predict()
        self.choices: dict[int, PlacementVerdict] = check_placements(runs)

    def rows(self) -> Iterator[ComparedPodRow]:
        """Yield a row for each active pod of the first snapshot, and for each new or missing pod."""
        for row, pod in enumerate(self.pair.before.cluster.pods):
            if pod.phase not in TERMINAL_PHASES and self.pair.is_compared(pod.template.namespace):
                yield self._existing_pod_row(row, pod)
        new = defaultdict[PodSlot, list[int]](list)
        for pod_row in self.pair.new_pods:
            pod = self.pair.after.cluster.pods[pod_row]
            slot = self.pair.after.slot(pod_row)
            if pod.phase in TERMINAL_PHASES or pod.terminating or slot.kind in BATCH_KINDS:
                why = self._workload_change(slot) or "created and terminated between the snapshots"
                yield self._row(slot, observed_state(pod), verdict=OTHER_CAUSE, why=why, pod=pod.key)
            elif self.pair.created_unix_s(pod_row) < self.runs.since_unix_s - EARLY_S and slot not in self._ended_slots:
                yield self._unexpected_pod_row(pod_row)  # it predates the node changes
            else:
                new[slot].append(pod_row)
        yield from self._new_pod_rows(new)

    # ---- pods of the first snapshot -----------------------------------------------------------------------------

    def _existing_pod_row(self, row: int, pod: Pod) -> ComparedPodRow:
        """Build the row of a *pod* of the first snapshot, where it has the index *row*."""
        actual, slot = observed_state(self.pair.pods[row]), self.pair.before.slot(row)
        states = self.predicted.states[self._swapped_pods.get(row, row)]
        if not pod.node_name:  # its node is the scheduler's choice
            states = Counter({state._replace(node=actual.node or state.node): count for state, count in states.items()})
        why = ""
        if ended := self.runs.ended.get(row):
            return self._row(slot, actual, actual, verdict=OTHER_CAUSE, why=ended.why, pod=pod.key, before=pod)
        if actual.status == TERMINATING and self._is_in_grace_period(row):
            predicted, verdict = actual, AS_PREDICTED
        elif actual in states:
            predicted, verdict = actual, AS_PREDICTED
            if actual.status == TERMINATING and (why := self._describe_deletion_offset(row)):
                verdict = DIFFERS
        elif (randomness := self._explain_by_unready_kubelet(row, actual)) and not self._describe_deletion_offset(row):
            predicted, verdict, why = actual, AS_PREDICTED, randomness
        else:
            predicted = states.most_common(1)[0][0]
            why = self._find_other_cause(row, pod, actual, predicted, slot)
            verdict = OTHER_CAUSE if why else DIFFERS
            if row in self._deleted_despite_pdb:
                why = why or f"deleted although {self._deleted_despite_pdb[row]} blocks its eviction"
        return self._row(slot, actual, predicted, verdict=verdict, why=why, pod=pod.key, before=pod)

    @cached_property
    def _swapped_pods(self) -> dict[int, int]:
        """A map from each mispredicted pod row to an equivalent pod for which its outcome was predicted.

        Equivalent pods share their PodSlot and node. A drain requests all evictions at once (evictPods in
        k8s.io/kubectl pkg/drain/drain.go), so it is random which of them a PDB allows.
        """
        alike = defaultdict[tuple[PodSlot, str], list[int]](list)
        for row, pod in enumerate(self.pair.before.cluster.pods):
            if row not in self.runs.ended and observed_state(self.pair.pods[row]) not in self.predicted.states[row]:
                alike[self.pair.before.slot(row), pod.node_name].append(row)
        twins = dict[int, int]()
        for rows in alike.values():
            unmatched = list(rows)
            for row in rows:
                actual = observed_state(self.pair.pods[row])
                other = next((candidate for candidate in unmatched if actual in self.predicted.states[candidate]), None)
                if other is not None:
                    twins[row] = other
                    unmatched.remove(other)
        return twins

    def _is_in_grace_period(self, row: int) -> bool:
        """Return True if the pod *row* is predicted to be gone, and is still within its termination grace period."""
        pod = self.pair.pods[row]
        if pod is None or pod.deleted_unix_s is None or PodState(GONE) not in self.predicted.states[row]:
            return False
        return pod.deleted_unix_s + (pod.deletion_grace_s or 0.0) > self.pair.after.taken_unix_s - TIME_TOLERANCE_S

    def _explain_by_unready_kubelet(self, row: int, actual: PodState) -> str:
        """Explain the state *actual* of the pod *row* by its NotReady kubelet, or return "".

        The container runtime may have failed, or only the network. The pod may therefore be Ready or not, and may
        terminate late.
        """
        node = self.pair.before.cluster.pods[row].node_name
        later = self.pair.nodes.get(node)
        if later is None or later.condition != "False":
            return ""
        states = self.predicted.states[row]
        if actual.status == TERMINATING and PodState(GONE) in states:
            return f"evicted pods on {node} may terminate late (kubelet not ready)"
        if actual.status in (IS_READY, NOT_READY) and {PodState(IS_READY, node), PodState(NOT_READY, node)} & {*states}:
            return f"pods on {node} may or may not be Ready (kubelet not ready)"
        return ""

    def _find_other_cause(self, row: int, pod: Pod, actual: PodState, predicted: PodState, slot: PodSlot) -> str:
        """Return a cause other than the node changes for the difference between *actual* and *predicted*, or ""."""
        if actual.status in (GONE, TERMINATING, ENDED) and predicted.status not in (GONE, TERMINATING):
            return self._workload_change(slot)
        if slot.kind in BATCH_KINDS and predicted.status in (GONE, ENDED):
            return self._workload_change(slot)  # it runs longer than earlier pods did
        later = self.pair.pods[row]
        if later and {actual.status, predicted.status} == {IS_READY, NOT_READY} and later.restarts > pod.restarts:
            return f"containers restarted {later.restarts - pod.restarts} times"
        return ""

    def _describe_deletion_offset(self, row: int) -> str:
        """Describe how far the deletion time of the pod *row* is outside the predicted range.

        Return "" if it is not.
        """
        pod, times = self.pair.pods[row], self.predicted.deleted_s.get(row)
        if pod is None or pod.deleted_unix_s is None or times is None:
            return ""
        actual_s = pod.deleted_unix_s - self.runs.changed_unix_s(self.pair.before.cluster.pods[row].node_name)
        early_s, late_s = times[0] - actual_s, actual_s - times[1]
        off_s = max(early_s, late_s)
        if off_s <= TIME_TOLERANCE_S + TIME_TOLERANCE_FRACTION * abs(actual_s):
            return ""
        return f"deleted {human_duration(round(off_s))} {'earlier' if early_s > 0 else 'later'} than predicted"

    # ---- new pods -----------------------------------------------------------------------------------------------

    def _new_pod_rows(self, new: dict[PodSlot, list[int]]) -> Iterator[ComparedPodRow]:
        """Yield a table row for each new pod of the second snapshot, and for each predicted pod that is missing.

        *new* holds the indices of the new pods by workload and ordinal or node (PodSlot). An exhausted quota admits
        only some replacements, at random, so the workloads of its namespace are counted together.
        """
        slots = dict.fromkeys([*new, *(slot for counts in self.predicted.new for slot in counts)])
        groups = defaultdict[str | PodSlot, list[PodSlot]](list)
        for slot in slots:
            namespace = namespace_in(slot.workload)
            if not self.pair.is_compared(namespace):
                continue
            contends = namespace in self.predicted.contended and self._deleted_counts[slot]
            groups[namespace if contends else slot].append(slot)
        for key, members in groups.items():
            counts = [sum(counts[slot] for slot in members) for counts in self.predicted.new]
            quota = self.predicted.contended[key] if isinstance(key, str) else ""
            expected, surplus = list[int](), list[int]()
            for slot in members:
                limit = self._deleted_counts[slot] if quota else max(counts)
                expected += new[slot][:limit]
                surplus += new[slot][limit:]
            expected.sort(key=self.pair.created_unix_s)
            surplus += expected[max(counts) :]
            randomness = self._describe_quota_race(members, quota, max(counts))
            for row in expected[: max(counts)]:
                if self._workload_change(self.pair.after.slot(row)) or self._describe_new_node(row):
                    surplus.append(row)
                else:
                    yield self._predicted_pod_row(row, randomness)
            yield from map(self._unexpected_pod_row, surplus)
            still_terminating = sum(self._terminating_counts[slot] for slot in members)
            for slot in self._missing_slots(members, new, min(counts) - len(expected) - still_terminating):
                why = self._workload_change(slot)
                verdict = OTHER_CAUSE if why else DIFFERS
                yield self._row(
                    slot, None, PodState(self._predicted_status(slot)), verdict=verdict, why=why or randomness
                )

    @cached_property
    def _ended_slots(self) -> set[PodSlot]:
        """The PodSlot of each pod that needs a replacement after a force deletion or a kubelet eviction."""
        return {self.pair.before.slot(row) for row in self.runs.ended}

    @cached_property
    def _deleted_counts(self) -> Counter[PodSlot]:
        """The number of pods that at least one simulated run deletes, by PodSlot."""
        return Counter(self.pair.before.slot(row) for row in self.predicted.deleted_s)

    @cached_property
    def _terminating_counts(self) -> Counter[PodSlot]:
        """The number of StatefulSet pods that are still terminating, and so have no replacement yet.

        They are counted by ``PodSlot``, the identity that a pod shares with its replacement.
        """
        slots = (self.pair.before.slot(row) for row in range(len(self.pair.pods)) if self._is_still_terminating(row))
        return Counter(slot for slot in slots if slot.kind == "StatefulSet")

    def _is_still_terminating(self, row: int) -> bool:
        """Return True if the pod *row* is Terminating, and may legitimately still be."""
        actual = observed_state(self.pair.pods[row])
        return actual.status == TERMINATING and (
            self._is_in_grace_period(row) or bool(self._explain_by_unready_kubelet(row, actual))
        )

    def _unexpected_pod_row(self, row: int) -> ComparedPodRow:
        """Build the row of a new pod that was not predicted. *row* is its index in the second snapshot."""
        slot, pod = self.pair.after.slot(row), self.pair.after.cluster.pods[row]
        actual = observed_state(pod)
        if pod.node_name in self._drained_nodes and slot.kind != "DaemonSet" and actual.status in (IS_READY, NOT_READY):
            why = f"{pod.node_name} was drained"
            return self._row(slot, actual, verdict=DIFFERS, why=why, pod=pod.key)
        if why := self._workload_change(slot) or self._describe_new_node(row):
            return self._row(slot, actual, verdict=OTHER_CAUSE, why=why, pod=pod.key)
        pdbs = {self.pair.before.slot(pod): pdb for pod, pdb in self._deleted_despite_pdb.items()}
        why = f"replaces a pod whose eviction {pdbs[slot]} blocks" if slot in pdbs else ""
        return self._row(slot, actual, verdict=DIFFERS, why=why, pod=pod.key)

    @cached_property
    def _deleted_despite_pdb(self) -> dict[int, str]:
        """The blocking PDBs, by row, of pods that were deleted regardless, as with ``--disable-eviction``."""
        state, pdbs = self.runs.start.state, dict[int, str]()
        for row, pod in enumerate(self.pair.before.cluster.pods):
            stays = pod.key in self.predicted.blocked_by_pdb and PodState(GONE) not in self.predicted.states[row]
            if stays and observed_state(self.pair.pods[row]).status in (GONE, TERMINATING):
                pdbs[row] = f"PDB {listed([pdb.name for pdb in pdbs_for_pod(state, row)], 3)}"
        return pdbs

    @cached_property
    def _drained_nodes(self) -> set[str]:
        """The drained nodes that are still cordoned. No new pod should run there, whatever else has changed."""
        cordoned = {node.name for node in self.pair.after.cluster.nodes if node.unschedulable}
        return cordoned & {change.node for change in self.runs.changes if change.what == DRAINED}

    def _describe_new_node(self, row: int) -> str:
        """Return a message if the new pod *row* is on a node that the first snapshot lacks, otherwise ""."""
        name = self.pair.after.cluster.pods[row].node_name
        return f"{name} is a new node" if name and name not in self.pair.kept_nodes else ""

    def _describe_quota_race(self, members: Sequence[PodSlot], quota: str, count: int) -> str:
        """Explain that *quota* admits any *count* new pods of the workloads in *members*.

        Return "" if there is no quota, or if all runs admit the same pods.
        """
        varying = [slot for slot in members if len({counts[slot] for counts in self.predicted.new}) > 1]
        if not quota or not varying:
            return ""
        names = listed(sorted({name_in(slot.workload) for slot in varying}), 3)
        return f"quota {quota} admits any {count} new pods of {names}"

    def _missing_slots(self, members: Sequence[PodSlot], new: dict[PodSlot, list[int]], count: int) -> list[PodSlot]:
        """Decide to which of the workloads *members* the *count* predicted but absent pods belong.

        Return one entry per pod, preferring those whose actual *new* pods fall furthest short of the prediction.
        """
        lacking = Counter[PodSlot]()
        for counts in self.predicted.new:
            for slot in members:
                lacking[slot] += counts[slot] - len(new[slot])
        missing = []
        for _ in range(count):
            slot = max(lacking, key=lacking.__getitem__)
            lacking[slot] -= len(self.predicted.new)
            missing.append(slot)
        return missing

    def _predicted_status(self, slot: PodSlot) -> str:
        """Return the predicted status of a replacement pod for *slot* once it has had time to start."""
        not_ready_reason = self.predicted.not_ready_reason(slot)
        if not_ready_reason == NO_NODE:
            return IS_PENDING
        return NOT_READY if not_ready_reason else IS_READY

    def _predicted_pod_row(self, row: int, randomness: str) -> ComparedPodRow:
        """Build the table row of a predicted new pod, checking that the scheduler could have chosen its node.

        *row* is its index in the second snapshot. *randomness* is the remark to show if it matches the prediction.
        """
        pod, slot, choice = self.pair.after.cluster.pods[row], self.pair.after.slot(row), self.choices.get(row)
        actual = observed_state(pod)
        best = choice.best if choice else ()
        verdict, why = AS_PREDICTED, randomness
        if choice is not None and not choice.possible:
            verdict = DIFFERS if choice.possible is False else NOT_DECIDED
            why = f"kube-scheduler may choose {listed(best, 3)}" if best else NO_NODE
        status = IS_PENDING if choice and not best else self._predicted_status(slot)
        if verdict == AS_PREDICTED and (anomaly := self._describe_readiness_anomaly(pod, slot, actual.status)):
            verdict, why = DIFFERS, anomaly
        return self._row(slot, actual, PodState(status), verdict=verdict, why=why, pod=pod.key, nodes=best)

    def _describe_readiness_anomaly(self, pod: Pod, slot: PodSlot, status: str) -> str:
        """Describe why the readiness of the new *pod* contradicts the prediction, or return "" if it does not."""
        reasons, fails = {*self.predicted.not_ready_reasons[slot]}, pod.waiting not in ("", *STARTING)
        if slot in self._ended_slots and pod.template.claims and not fails:
            return ""  # it is unknown when the old node released the volumes
        permanent = reasons - {"", STILL_STARTING, NO_NODE}
        if status == IS_READY:
            return min(permanent, default="") if permanent == reasons else ""
        changed_s = max((change.since_unix_s or 0.0 for change in self.runs.changes), default=0.0)
        age_s = self.pair.after.taken_unix_s - max(pod.created_unix_s or 0.0, changed_s)
        if status != NOT_READY or permanent or not (fails or (age_s > MAX_STARTUP_S and STILL_STARTING not in reasons)):
            return ""
        waits = f" ({pod.waiting})" if pod.waiting else ""
        return f"not Ready {human_duration(round(age_s))} after it was created{waits}"

    # ---- both ---------------------------------------------------------------------------------------------------

    def _workload_change(self, slot: PodSlot) -> str:
        """Return the unrelated change to the workload of *slot* that the snapshots show, or "" if there is none."""
        if slot.kind == "Pod" and slot.workload not in self._names_before:
            return "a new pod without a controller"
        return self.pair.workload_changes.get(slot.key, "")

    @cached_property
    def _names_before(self) -> set[str]:
        return {pod.key for pod in self.pair.before.cluster.pods}

    def _row(
        self,
        slot: PodSlot,
        actual: PodState | None,
        predicted: PodState | None = None,
        *,
        verdict: str,
        why: str = "",
        pod: str = "",
        before: Pod | None = None,
        nodes: Sequence[str] = (),
    ) -> ComparedPodRow:
        """Build a row of ``compared_pods``.

        *before* is the pod in the first snapshot, and *nodes* are its possible nodes.
        """
        expected = predicted or PodState("")
        if not nodes and expected.node:
            nodes = [expected.node]
        return ComparedPodRow(
            pod=pod,
            workload=slot.workload,
            kind=slot.kind,
            node=before.node_name if before else "",
            new=before is None,
            predicted=expected.status,
            predicted_nodes=tuple(nodes),
            found=actual.status if actual else "",
            found_node=actual.node if actual else "",
            verdict=verdict,
            why=why,
        )
