"""Findings on network policies that deny DNS lookups or requests from outside."""

from collections.abc import Iterator

from gxsim.analysis.connectivity.one_connection import DENIED
from gxsim.analysis.connectivity.peers import OUTSIDE, Party
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.base.network import LOOKUPS, NetworkSide, key_of_policy
from gxsim.analysis.review.findings import CUT, ERROR, WARNING, Finding
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.dependencies.graph import DNS
from gxsim.simulation.dependencies.refused_needs import refused_and_stated


def network_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report denied entry points and lookups. ``refused_need_rules`` reports those of declared dependencies."""
    if not inspection.cluster.network_policies:
        return
    network = NetworkSide(inspection.side)

    def finding(party: Party, direction: str, severity: str, text: str) -> Finding:
        selecting = (policy for end in party.ends for policy in network.policies.selecting(end, direction))
        cause = next(map(key_of_policy, selecting), party.vertex)
        fields = {"cause": cause, "root_cause": (cause, direction), "effect": Verdict.PERMANENT_OUTAGE}
        problem = "DNS lookups are denied" if direction == EGRESS else "ingress traffic is denied"
        summary = f"{party.vertex.key}: {problem}"
        return inspection.at_cause(
            Finding.on(party.vertex, CUT, severity, text, after="denied", problem=problem, summary=summary, **fields)
        )

    for call in network.entry_calls(inspection.case.objects):
        if (denial := network.entry_denial(call)) and denial.verdict == DENIED:
            # A NodePort often serves only a proxy in the cluster, so closing it to clients may be deliberate.
            is_node_port = call.source is OUTSIDE and call.target.service and call.target.service.type == "NodePort"
            yield finding(call.target, INGRESS, WARNING if is_node_port else ERROR, f"{denial.why} ({call.purpose})")
    reported = {need.source for need, _ in refused_and_stated(network.graph) if need.target == DNS}
    for party in network.workloads_without_dns():
        if party.vertex in reported or party.key in network.members_without_dns:
            continue
        if lookup := network.connection(party, network.connections.dns, LOOKUPS):
            severity = ERROR if network.needs_dns(party) else WARNING
            yield finding(party, EGRESS, severity, f"pods cannot reach DNS: {lookup.why}")
