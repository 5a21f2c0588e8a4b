"""Warn of the zones, regions and declared domains that a quorum depends on, unless a recovery target judges them."""

from gxsim.analysis.base.runs.failures import FailureKind, list_failure_domains
from gxsim.analysis.failures.outage.effects import CriticalDomain
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import filter_impacts
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.quorum_domains import find_quorum_risks, list_initial_voters
from gxsim.analysis.failures.targets.judge import Judge, disruption_of
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.model.spec.suite import Disruption

RULE = "single-point"  # the rule by which an exception accepts such a warning


def find_quorum_warnings(sweep: FailureSweep, judge: Judge, region_label: str = "") -> tuple[Impact, ...]:
    """Return an impact for each such domain and group. Groups that one node can stop are reported with that node."""
    state, model = sweep.start.state, sweep.start.case.model
    domains = list_failure_domains(state, model, region_label)
    if has_assumed_nodes(state.cluster) or all(domain.kind is FailureKind.NODE for domain in domains):
        return ()
    warnings = []
    for voters in list_initial_voters(sweep.baseline):
        for risk in find_quorum_risks(voters, domains):
            kind = risk.payload_as(CriticalDomain).failure.kind
            disruption = disruption_of(kind)
            if kind is not FailureKind.NODE and not (disruption and judge.find_targets(risk.object, disruption)):
                warnings.append(risk)
    return filter_impacts(warnings, sweep.namespace, model)


def is_accepted(warning: Impact, judge: Judge) -> bool:
    """Return True if an exception names the group of *warning*. One for zones covers any larger domain."""
    return judge.exceptions.use(judge.exceptions.match([warning.name], [RULE], Disruption.ZONE), None) is not None
