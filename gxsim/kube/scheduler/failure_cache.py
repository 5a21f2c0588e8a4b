"""Share the result of a failed scheduling attempt among equivalent pods.

After a zone failure, each node that is tainted requeues every Pending pod. Only one of each kind is then tried.
"""

from collections.abc import Hashable

from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.decision import Decision
from gxsim.kube.scheduler.plugin import Demand
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.control_plane import NodeReservations


class FailureCache:
    """The failed attempts since the cluster last changed, by class of pod.

    The pods of one template and owner are in one class. Others join it if they have the same requests, priority and
    node rules, unless volumes, devices or other pods decide where they fit.
    """

    def __init__(self, state: ClusterState, plugins: ActivePlugins):
        self._state, self._plugins = state, plugins
        self._reservations = state.records.get_or_create(NodeReservations)
        self._numbers: dict[Hashable, int] = {}  # The number of each class, which is quicker to hash.
        self._classes: dict[tuple[int, int], int] = {}  # by template and owner row
        self._failures: dict[int, Decision] = {}  # by class
        self._revisions: tuple[int, ...] = ()
        self._reserved: tuple[dict[int, int], dict[int, int]] = {}, {}

    def forget(self) -> None:
        """Drop all classes, because changed objects or new affinity terms may set their pods apart."""
        self._classes.clear()
        self._failures.clear()

    def classify(self, pod: int, demand: Demand) -> None:
        """Find the class of *pod*, whose *demand* fits nowhere."""
        template, rows = demand.template, self._rows(pod)
        key: Hashable = rows
        if not (demand.filters or template.claims or template.resource_claims):
            requests = demand.requests.tobytes(), demand.unknown
            key = self._plugins.filter_key(template), requests, template.priority, template.preemption_policy
        self._classes[rows] = self._numbers.setdefault(key, len(self._numbers))

    def has_failed_before(self, pod: int) -> bool:
        """Return True if *pod* has a class."""
        return bool(self._classes) and self._rows(pod) in self._classes

    def find(self, pod: int) -> Decision | None:
        """Return the decision for *pod* if one of its class has failed since the cluster last changed."""
        self._drop_outdated()
        known = self._failures.get(self._classes.get(self._rows(pod), -1))
        return known and Decision(pod, PENDING, known.node_names, known.diagnosis, known.nomination)

    def add(self, decision: Decision) -> None:
        """Record the failure of a classified pod."""
        self._drop_outdated()
        self._failures[self._classes[self._rows(decision.pod)]] = decision

    def _rows(self, pod: int) -> tuple[int, int]:
        return self._state.pod_template.item(pod), self._state.pod_owner.item(pod)

    def _drop_outdated(self) -> None:
        state, nominated, assumed = self._state, self._reservations.nominated, self._reservations.assumed
        pod_changes = len(state.touched) if nominated or assumed else 0  # A reservation ends with its pod.
        revisions = len(state.journal), state.storage.revision, state.node_revision, pod_changes
        if revisions != self._revisions or (nominated, assumed) != self._reserved:
            self._revisions, self._reserved, self._failures = revisions, (nominated.copy(), assumed.copy()), {}
