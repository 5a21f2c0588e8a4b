"""The answer of ``lose`` as tables and facts, without a sentence."""

from __future__ import annotations

from collections import ChainMap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.result import Answer
from gxsim.analysis.core.verdict import Verdict, derive_verdict
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import Target
from gxsim.model.base.table import Column, Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.results.services import SERVICES
from gxsim.util.units import listed

WHY = Column("why", str, "Cause of the downtime; empty if there is none")
SERVICES_AFTER_LOSS = replace(SERVICES, columns=(*SERVICES.columns, WHY), given_by=("gxsim lose",))


@dataclass(frozen=True, slots=True, kw_only=True)
class LossAnswer(Answer):
    """The answer of ``lose`` as tables; times are seconds from the start, the loss begins at ``lost_s``.

    ``services`` and ``node_losses`` have the columns of a run, and ``why`` a Service has no ready endpoint;
    ``workloads`` are those that no Service selects; ``lost_majorities`` stores with too few members to serve;
    ``failed_jobs`` Jobs that are not tried again, ``failed_pods`` the
    same of pods that run to completion without a Job; ``out_of_memory`` has those that are killed or evicted for want
    of it; ``pods`` says what became of each pod; ``refused_by_webhooks`` whose new pods a lost webhook keeps out.
    ``failing_objects`` has all that fails or may fail by the dependency graph, each with its first cause.
    ``duration_s`` None is a loss without an end. Of several ``runs`` this is the first, with the ``ranges`` of all;
    ``outage_runs`` of them have an outage.
    ``jobs`` and ``cron_jobs`` are those of a run, up to ``played_s``.
    """

    case: Case
    state: ClusterState  # when the clock starts
    targets: tuple[Target, ...]
    namespace: str  # the only one that the answer is about; empty for all
    lost_s: float
    duration_s: float | None
    outages: tuple[Outage, ...]  # caused by the failure, longest first
    services: Table
    workloads: Table
    failing_objects: Table
    callers_of_groups: frozenset[str]  # workloads that are stated to need a consensus group, and are no members
    afterwards: Mapping[str, str]  # what keeps Services and workloads down once the loss is over, by name
    outlasting: Mapping[str, str]  # why Services go on failing once they have a ready endpoint again, by name
    returns: Table  # the order in which things come back, where most nodes are lost for a time
    lags: Table  # of the probes that allow an age
    degraded: Mapping[str, str]  # Services that lose a side function, with what they lack
    lost_majorities: Table
    lost_voters: Table  # members that start without their log
    hanging: tuple[str, ...]  # workloads with a volume of a storage system without a majority, ready or not
    failed_jobs: Table
    failed_pods: Table
    jobs: Table
    cron_jobs: Table
    scalings: Table  # of autoscalers, from the loss on
    hurt_jobs: frozenset[str]  # CronJobs, and Jobs without one, that fare otherwise than without the loss
    played_s: float  # how long the cluster is followed, from the start
    out_of_memory: Table
    refused_by_webhooks: Table
    missing_pods: Table  # those that are not replaced
    not_restartable: Table  # the lost pods that could not have been created again before the loss either
    refused_connections: Table | None  # what network policies refuse by the loss; None without policies
    node_losses: Table
    pods: Table
    volumes: Table
    host_paths: Table
    empty_dirs: Table
    required_paths: Mapping[str, Sequence[str]]  # hostPaths without which new pods do not start, by workload
    unknown_copies: tuple[str, ...]  # storage systems in the cluster that may have had all copies of a volume there
    cluster_state_lost: bool  # whether no other node has the state of the cluster itself: all members of etcd ran there
    unknown_volumes: int  # claims of pods on the lost nodes whose volume the input does not have
    emptied: int  # pods whose emptyDir volumes lose their data
    control_plane_down: bool
    failing: Mapping[str, tuple[int, int]]  # connections that fail until the loss is noticed, as a fraction
    anyway: tuple[str, ...]  # Services and workloads that have nothing ready at times without the loss, too
    contending: tuple[str, ...]  # workloads whose pods compete for room that is enough for only some of them
    partly_evicted: bool  # whether evictions ended when some of the lost nodes were emptied, and others not yet
    on_new_nodes: frozenset[str]  # those whose new pods only wait for nodes that start with them
    beginning: Beginning
    health: Health  # what worked when, with the timeline
    stopped: tuple[str, ...]  # workloads without a Service that manifests beside the snapshot leave without a pod
    starting: frozenset[str]  # Services and workloads that would have been ready a moment later
    on_unknown_nodes: tuple[str, ...]  # Services and workloads with pods whose nodes the snapshot does not tell
    down_as_placed: tuple[str, ...]  # those of them that go down if their pods run where gxsim places them
    outages_as_placed: tuple[Mapping[str, Any], ...] = ()  # for how long, as rows like those of ``services``
    at: str = ""  # the time of day that was asked for; empty for a loss at once
    runs: int = 1
    ranges: Table | None = None
    outage_runs: int = 0
    advice: Mapping[str, Table] = field(default_factory=dict)

    @property
    def tables(self) -> Mapping[str, Table]:
        """Every table by its name; ``advice`` and ``recovery_actions`` are worked out when they are read."""
        return ChainMap(self.advice, super(LossAnswer, self).tables)  # type: ignore[arg-type]  # only read

    @property
    def unready_before(self) -> tuple[str, ...]:
        """Services without a ready endpoint at the start, where the loss begins with it and is not what lasts."""
        unready = self.beginning.unready_services if self.lost_s == BEGIN_S else ()
        return tuple(name for name in unready if name not in self.starting)

    @property
    def down_before(self) -> tuple[str, ...]:
        """Services without a ready endpoint just before the loss, whenever it begins."""
        known = {row["service"]: row["answering_at_start"] for row in self.services.rows()}
        later = (name for name in (*self.beginning.unready_services, *known) if not known.get(name))
        return self.unready_before if self.lost_s == BEGIN_S else tuple(dict.fromkeys(later))

    @property
    def taken_down(self) -> tuple[str, ...]:
        """What the manifests beside the snapshot leave without a ready endpoint, or pod, before anything is lost."""
        named = [name for name in (*self.beginning.taken_down, *self.stopped) if self._is_asked_for(name)]
        unready = [row["workload"] for row in self.workloads.rows() if not row["ready_before"]]
        return (*named, *(name for name in unready if name in self.case.ran_before))

    def _is_asked_for(self, name: str) -> bool:
        return is_in_namespace(name, self.namespace)

    @property
    def lost(self) -> list[dict[str, Any]]:
        """Rows of the Services that lose their last ready endpoint, the longest first."""
        return _without_endpoint(self.services, (*self.anyway, *self.unready_before))

    @property
    def lost_workloads(self) -> list[dict[str, Any]]:
        """The same for workloads without a Service."""
        return _without_endpoint(self.workloads, self.anyway)

    @property
    def without_majority(self) -> list[dict[str, Any]]:
        """Rows of the stores that have too few members to serve although some of their pods are ready."""
        without_log = self.lost_voters.columns["group"]
        return [row for row in self.lost_majorities.rows() if row["fewest_ready"] or row["group"] in without_log]

    @property
    def without_some_data(self) -> dict[str, list[str]]:
        """The Services that keep an endpoint and lose pods whose data no other has, with these pods."""
        without_endpoint, missing = {row["service"] for row in self.lost}, dict[str, list[str]]()
        for outage in self.outages:
            for pod, steps in self.health.unreplicated_pods.get(outage.vertex, {}).items():
                if outage.name not in without_endpoint and any(self.health.intervals_of(steps, self.lost_s)):
                    missing.setdefault(outage.name, []).append(pod)
        return missing

    @property
    def is_outage(self) -> bool:
        """True if the failure causes an outage in any run, or if the input itself leaves the cluster broken."""
        is_broken = self.taken_down or self.runs_nothing or self.control_plane_down
        return bool(self.outages or self.down_as_placed or self.outage_runs or is_broken)

    @property
    def verdict(self) -> Verdict:
        """Return the worst effect of the failure. It is at least OUTAGE exactly if ``is_outage``."""
        verdict = derive_verdict(
            downtimes_s=[outage.downtime_s for outage in self.outages],
            is_degraded=bool(len(self.missing_pods) or len(self.out_of_memory) or self.degraded),
            is_uncertain=bool(self.on_unknown_nodes or len(self.failing_objects)),
            has_warnings=any(map(len, (self.host_paths, self.empty_dirs, self.failed_jobs, self.failed_pods))),
        )
        return max(verdict, Verdict.OUTAGE) if self.is_outage else verdict

    @property
    def runs_nothing(self) -> bool:
        """Whether all pods and workloads of the input are left out, not modelled or refused: nothing survives."""
        is_all_refused = len(self.beginning.refused) > 0 and not self.beginning.pods
        return is_all_refused or not (self.case.cluster.pods or self.case.cluster.workloads)

    def __repr__(self) -> str:
        names = listed([row["service"] for row in self.lost])
        return f"<Loss of {listed([target.name for target in self.targets])}; without a ready endpoint: {names}>"


def _without_endpoint(table: Table, anyway: Sequence[str]) -> list[dict[str, Any]]:
    """Rows that had a ready endpoint and have none for a while, but for those in *anyway*; the longest first."""
    name = next(iter(table.columns))
    rows = [row for row in table.rows() if row["none_s"] > 0 and row[name] not in anyway]
    return sorted(rows, key=lambda row: (row["none_to_s"] is not None, -round(row["none_s"] / 60), row[name]))
