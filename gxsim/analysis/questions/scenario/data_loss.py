"""The data of a Scenario: whether its restores are possible, and how many writes each store loses."""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Annotated

from gxsim.analysis.failures.outage.data_recovery import DiskContents, detect_lost_data
from gxsim.analysis.failures.outage.lost_files import detect_lost_files
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.errors import ScenarioError
from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.state import ClusterState
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.simulation.faults.targets import select_owners
from gxsim.simulation.storage.rpo_rto import evaluate_crash
from gxsim.simulation.storage.surviving_copies import DataHolders, Member


class WritesLostRow(Row, frozen=True):
    """The most acknowledged writes that each store can lose in the run. Only built if an expectation reads it."""

    workload: Annotated[str, "Namespace and name of the workload"]
    writes_lost_s: Annotated[float | None, "How far back writes are lost; inf for all, empty if unknown"]


WRITES_LOST = TableSchema.of(WritesLostRow, "writes_lost")


def check_restores(faults: Sequence[Fault], state: ClusterState, model: Model, path: str = "faults") -> None:
    """Raise ScenarioError if one of *faults* restores a backup that *model* does not declare."""
    for position, fault in enumerate(faults):
        check_restores(fault.steps, state, model, f"{path}[{position}].steps")
        for row in select_owners(state, fault.selector) if fault.action == "restore" else ():
            owner, name = state.owners[row], fault.parameters.get("backup")
            names = [backup.name for backup in model.backups if backup.matches_workload(owner.namespace, owner.name)]
            if not names and "takes" not in fault.parameters:
                problem = f"no backup of {owner.key} is declared; add one to the Model, or set parameters.takes"
                raise ScenarioError(f"{path}[{position}].selector", problem)
            if name and name not in names:
                problem = f"no backup of {owner.key} is named {name!r}; {suggest_name(str(name), names)}"
                raise ScenarioError(f"{path}[{position}].parameters.backup", problem)


def writes_lost_table(run: ObservedRun) -> Table[WritesLostRow]:
    """Build the table ``writes_lost`` from the lost disks, emptied directories, node failures and crashes of *run*."""
    contents, losses_s = DiskContents(run.state, run.case.model), defaultdict[str, list[float | None]](list)
    emptied = {impact.name for impact in detect_lost_files(run)}
    recoveries = [impact.recovery for impact in detect_lost_data(run) if impact.recovery]
    for recovery in (*recoveries, *contents.holders.plan(item for item in contents.members if item.key in emptied)):
        losses_s[recovery.workload].append(recovery.lost_s)
    restored = set(losses_s)  # the age of their backup also bounds an undeclared loss in a crash
    for member in contents.members:
        if member.key not in restored or contents.holders.find_store(member):
            losses_s[member.key] += _find_crash_losses_s(run, contents.holders, member)
    return WRITES_LOST.build(
        WritesLostRow(workload=name, writes_lost_s=_worst_s(losses_s[name])) for name in sorted(losses_s)
    )


def _worst_s(losses_s: Sequence[float | None]) -> float | None:
    known_s = max((loss_s for loss_s in losses_s if loss_s is not None), default=0.0)
    return None if None in losses_s and known_s < math.inf else known_s


def _find_crash_losses_s(run: ObservedRun, holders: DataHolders, member: Member) -> Iterator[float | None]:
    """Yield what *member* loses each time that it stops without a graceful shutdown; None if that is unknown."""
    store, timeline = holders.find_store(member), run.timeline
    for pod in member.pods:
        times_s, is_serving = timeline.changes("pod_serving").for_row(pod)
        for time_s in times_s[is_serving == 0].tolist():
            has_lost_node = bool(timeline.at("node_down", time_s)[run.state.pod_node[pod]])
            is_graceful = run.state.pod_deleted_s[pod] <= time_s and run.state.pod_grace_s[pod] > 0
            if is_graceful and not has_lost_node:
                continue
            if store:
                yield evaluate_crash(run.case.model, store, holders.find_backups(member), has_lost_node=has_lost_node)
            elif _may_lose_writes(holders, member):
                yield None


def _may_lose_writes(holders: DataHolders, member: Member) -> bool:
    """Return True if a replica of unknown lag may take over, or if *member* is a Redis, which saves periodically."""
    template = holders.state.template_of(member.pods[0])
    is_redis = identify_datastore(template).name == "Redis"
    has_siblings = any(other.key == member.key and other.claims != member.claims for other in holders.members)
    return any(is_redis or has_siblings or recovery.is_automatic for recovery in holders.plan([member]))
