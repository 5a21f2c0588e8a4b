"""The scale on which ``diff`` compares the rollouts before and after a change. Only a worse class is an error."""

from dataclasses import replace
from enum import IntEnum
from math import inf

from gxsim.analysis.edits.keep_placement import roll_out_templates
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.next_pod import stalls_on_volume
from gxsim.commands.changes.review.findings import Key
from gxsim.simulation.faults.operations import RESTARTED_AT
from gxsim.simulation.reasons import Reason, ReasonCode

BRIEF_DOWNTIME_S = 60.0


class RolloutClass(IntEnum):
    """The effect of a rollout on a workload or a Service, from best to worst."""

    NO_DOWNTIME = 0
    BRIEF_DOWNTIME = 1
    LONG_DOWNTIME = 2
    STALLED = 3  # the old pods keep serving
    STALLED_AND_DOWN = 4


def classify_downtime(downtime_s: float) -> RolloutClass:
    """Return the class of a rollout with this downtime, which is inf if it does not end."""
    if downtime_s == inf:
        return RolloutClass.STALLED_AND_DOWN
    if downtime_s >= BRIEF_DOWNTIME_S:
        return RolloutClass.LONG_DOWNTIME
    return RolloutClass.BRIEF_DOWNTIME if downtime_s > 0 else RolloutClass.NO_DOWNTIME


def is_multi_attach(why: Reason | str) -> bool:
    """Return True if *why* is a Multi-Attach error."""
    return isinstance(why, Reason) and why.code is ReasonCode.MULTI_ATTACH


def stalled_before(change: ReviewedChange, key: Key) -> bool:
    """Return True if a rollout of the workload *key* stalls in its old version.

    If the change replaces none of its pods, this simulates a restart.
    """
    if key not in change.old.workloads:
        return False
    if stalls_on_volume(change.old, key):
        return True
    restart = change.restart
    if key not in change.replaced:
        template = change.old.workloads[key].workload.template
        restarted = replace(template, annotations={**template.annotations, RESTARTED_AT: "now"})
        restart = roll_out_templates(change.old.placed, {key: restarted})
    return any(row.stuck and row.workload.key == key for row in restart.unready)
