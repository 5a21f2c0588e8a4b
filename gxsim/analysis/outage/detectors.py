"""The detectors, which turn a run and its baseline into impacts.

Every simulated failure passes all of ``DETECTORS``. A drain or a Scenario passes ``RUN_DETECTORS``, and explains the
same outages and missing pods in its own terms. To report a new kind of harm in every command, add to ``RUN_DETECTORS``.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from operator import itemgetter

from gxsim.analysis.outage.channel_stalls import with_channel_stalls
from gxsim.analysis.outage.data_recovery import detect_lost_data
from gxsim.analysis.outage.failed_jobs import (
    detect_failed_jobs,
)
from gxsim.analysis.outage.failovers import detect_failovers
from gxsim.analysis.outage.find_impacts import outage_impacts
from gxsim.analysis.outage.impact import Effect, Impact, object_ref
from gxsim.analysis.outage.lost_data import empty_dirs_table, host_paths_table
from gxsim.analysis.outage.missing_pods import detect_missing_pods, missing_pods_table
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.outage.out_of_memory import detect_out_of_memory
from gxsim.analysis.outage.outage_reasons import find_endpoint_losses, find_uncertain_recoveries
from gxsim.analysis.outage.overloads import overload_impacts
from gxsim.analysis.outage.quorum_loss import (
    detect_quorum_damage,
)
from gxsim.analysis.outage.simulated_failure import SimulatedFailure
from gxsim.kube.state import pod_workload_key
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.graph import (
    GROUP,
    SERVICE,
)
from gxsim.simulation.dependencies.propagation import DEGRADED, is_selector
from gxsim.simulation.dependencies.root_cause import RootCauseFinder


def detect_outages(failure: SimulatedFailure) -> Iterator[Impact]:
    """Yield what the failure takes down or puts at risk, in all namespaces, and why it stays down."""
    losses, uncertain = failure.derive(find_endpoint_losses), find_uncertain_recoveries(failure)
    down = outage_impacts(failure.new_outages, failure.health)
    for impact in with_channel_stalls(down, failure.health, failure.from_s, failure.start.seed):
        if impact.is_down and impact.vertex in losses and not impact.dependency:
            impact = replace(impact, reason=losses[impact.vertex].why)
        yield replace(impact, downtime_s=None) if impact.is_down and impact.vertex in uncertain else impact


def detect_overloads(run: ObservedRun) -> Iterator[Impact]:
    """Yield the workloads that get less CPU than they need."""
    return overload_impacts(
        run.case, run.timeline, run.from_s, baseline=lambda: run.baseline.timeline if run.baseline else None
    )


def detect_lost_files(run: ObservedRun) -> Iterator[Impact]:
    """Yield the workloads whose pods restart without the data in their emptyDir or hostPath."""
    for workload in run.derive(find_emptied_directories).columns["workload"]:
        yield Impact(object_ref(workload), Effect.STARTS_EMPTY)
    for workload in host_paths_table(run).columns["workload"]:
        yield Impact(object_ref(workload), Effect.LEAVES_FILES)


def find_emptied_directories(run: ObservedRun) -> Table:
    """Build the table ``empty_dirs``, leaving out workloads whose pods are never replaced after a failure."""
    if not isinstance(run, SimulatedFailure):
        return empty_dirs_table(run)
    restarting = Counter(pod_workload_key(run.state, pod) for pod in run.stopped_pods)
    for row in run.derive(missing_pods_table).rows():
        if row["for_good"]:
            restarting[row["workload"]] -= row["pods"]
    return empty_dirs_table(run).where(lambda row: restarting[row["workload"]] > 0)


def detect_lost_dependencies(run: ObservedRun) -> Iterator[Impact]:
    """Yield the Services that stay up but lose an optional dependency."""
    health, causes = run.health, RootCauseFinder(run.health)
    down = {outage.vertex for outage in run.new_outages}
    for service in health.states.inheriting:
        if service in down or service.kind != SERVICE:
            continue
        times_s, states = health.states.from_dependencies(service)
        degraded_at_s = times_s[(states == DEGRADED) & (times_s >= run.from_s) & (times_s > 0)]
        chain = causes.chain(service, degraded_at_s[0]) if len(degraded_at_s) else ()
        lacking = [link.dependency.target for link in chain if link.dependency and not is_selector(link.dependency)]
        if lacking and lacking[0].kind != GROUP and health.graph.redundant_members.keys().isdisjoint(lacking):
            yield Impact(ObjectRef(*service), Effect.LOSES_DEPENDENCY, dependency=object_ref(lacking[0].key, SERVICE))


def detect_denied_connections(run: ObservedRun) -> Iterator[Impact]:
    """Yield the connections that NetworkPolicies newly deny. One concerns the namespaces at both of its ends."""
    denied = run.derive(find_new_denials)
    for link in denied.typed_rows() if denied else ():
        end = link["caller"] if run.namespace in ("", object_ref(str(link["caller"])).namespace) else link["target"]
        yield Impact(object_ref(str(end)), Effect.DENIED, link["why"], link)


def find_new_denials(run: ObservedRun) -> Table | None:
    """Tabulate the connections that NetworkPolicies deny in *run* but not in its baseline; None without policies."""
    if not run.health.denials:
        return None
    connection_key = itemgetter("kind", "caller", "target", "port", "is_certain")
    denied = _find_denials(run).where(lambda row: row["from_s"] >= run.from_s)
    denied = denied.where(lambda row: any(is_in_namespace(row[end], run.namespace) for end in ("caller", "target")))
    if not (len(denied) and run.baseline):
        return denied
    in_baseline = set(map(connection_key, run.baseline.derive(_find_denials).rows()))
    return denied.where(lambda row: connection_key(row) not in in_baseline)


def _find_denials(run: ObservedRun) -> Table:
    from gxsim.analysis.outage.denied_connections import denied_connections_table  # most runs have no policy

    return denied_connections_table(run.case, run.health)[0]


RUN_DETECTORS: tuple[Callable[[ObservedRun], Iterator[Impact]], ...] = (
    detect_overloads,
    detect_out_of_memory,
    detect_failed_jobs,
    detect_lost_files,
    detect_lost_data,
    detect_quorum_damage,
    detect_failovers,
    detect_lost_dependencies,
    detect_denied_connections,
)
DETECTORS = (detect_outages, detect_missing_pods, *RUN_DETECTORS)


def detect_run(run: ObservedRun) -> list[Impact]:
    """Return the impacts of any run, apart from its outages and missing pods."""
    return [impact for detect in RUN_DETECTORS for impact in detect(run)]


def detect_impacts(failure: SimulatedFailure) -> list[Impact]:
    """Return what all detectors observe. ``find_impacts`` adds hosts, classes and order."""
    return [impact for detect in DETECTORS for impact in detect(failure)]
