"""Track when pods leave their nodes between two snapshots, including pods that neither snapshot shows.

If nodes are drained in turn, a replacement may land on a node that is drained later. The second snapshot then shows
only the replacement's replacement.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence

from gxsim.commands.studies.validate.backtest.node_changes import DELETED, DRAINED, LOST, NodeChange
from gxsim.commands.studies.validate.backtest.predicted_pods import ChangeSimulator
from gxsim.commands.studies.validate.backtest.snapshot_pair import BATCH_KINDS, WorkloadKey, pod_slot
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState

EMPTYING_CHANGES = (DELETED, DRAINED, LOST)
NOT_RESCHEDULED_KINDS = ("Pod", "DaemonSet", *BATCH_KINDS)  # kinds whose pods are not replaced on another node


class PodDepartures:
    """Removes pods from *state* at the times at which they left their nodes. *state* starts as the first snapshot."""

    def __init__(self, runs: ChangeSimulator, state: ClusterState):
        """Schedule the departure of each pod of *state* that ended, or left a changed node, between the snapshots."""
        self.runs, self.state = runs, state
        self._times_s = dict[int, float]()  # Unix time of departure, by row of the state
        self._ended = set[int]()  # rows of pods that the second snapshot lacks
        self._left, self._since_unix_s, self._until_unix_s = list[int](), 0.0, 0.0
        for row, pod in enumerate(runs.pair.pods):
            node = runs.pair.before.cluster.pods[row].node_name
            if (ended := runs.ended.get(row)) and state.pod_exists[row]:
                self.schedule_deletion(row, ended.unix_s)
            elif node not in runs.changed_nodes or not state.pod_exists[row]:
                continue
            elif pod is None:
                self.schedule_deletion(row, runs.changed_unix_s(node))
            elif pod.terminating:
                self._times_s[row] = pod.deleted_unix_s or runs.changed_unix_s(node)

    def schedule_deletion(self, row: int, until_unix_s: float) -> None:
        """Schedule the pod *row* to exist until *until_unix_s*, and to be deleted then."""
        self._times_s[row] = until_unix_s
        self._ended.add(row)

    def advance_to(self, until_unix_s: float) -> None:
        """Terminate or delete all pods that leave by *until_unix_s*."""
        self._since_unix_s, self._until_unix_s = self._until_unix_s, until_unix_s
        self._left = [row for row, time_s in self._times_s.items() if time_s <= until_unix_s]
        for row in self._left:
            del self._times_s[row]
            self.state.terminate(row, 0.0)
            if row in self._ended:
                self.state.delete(row)

    def create_intermediate_pods(self, later: Sequence[NodeChange]) -> list[tuple[int, int]]:
        """Create the replacement pods that were displaced again before the second snapshot. Return them as (row, node).

        They replace the pods that left in the last ``advance_to``. The node of each is the best-scoring one among those
        that the *later* changes empty. The pods are not bound yet.
        """
        emptied = {self.state.node_index[change.node]: change for change in later if change.what in EMPTYING_CHANGES}
        if not emptied:
            return []
        framework, new = Framework(self.state, self.runs.start.case.profile), list[tuple[int, int]]()
        for row in self._unreplaced_pods(min(change.since_unix_s or 0.0 for change in emptied.values())):
            name, template = self.state.pod_names[row], self.state.template_of(row)
            created = create_trial_pod(self.state, name, template, owner=int(self.state.pod_owner[row]))
            explanation = framework.explain(created)
            node = max(emptied, key=lambda node: int(explanation.total[node]))
            if explanation.feasible[node]:
                new.append((created, node))
            else:
                self.state.delete(created)
        return new

    def _unreplaced_pods(self, until_unix_s: float) -> list[int]:
        """Return the pod rows that left in the last ``advance_to`` and got no replacement before *until_unix_s*."""
        gone = defaultdict[WorkloadKey, list[int]](list)
        for row in self._left:
            kind, name = pod_slot(self.state, int(self.state.pod_owner[row]), self.state.pod_key(row), "").key
            waits = kind == "StatefulSet" and row not in self._ended
            if not waits and kind not in NOT_RESCHEDULED_KINDS and (kind, name) not in self.runs.pair.workload_changes:
                gone[kind, name].append(row)
        pair = self.runs.pair
        times_s = {row: pair.after.cluster.pods[row].created_unix_s or 0.0 for row in pair.new_pods}
        seen = Counter(
            pair.slot_after(row).key for row, time_s in times_s.items() if self._since_unix_s < time_s < until_unix_s
        )
        return [row for key, rows in gone.items() for row in rows[seen[key] :]]
