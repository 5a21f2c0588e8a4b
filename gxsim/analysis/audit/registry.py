"""Collect all measures by topic and by name."""

from gxsim.analysis.audit.measure import Measure
from gxsim.analysis.audit.measures import (
    alerting,
    connections,
    consensus,
    data,
    latency,
    ledgers,
    monitoring,
    nodes,
    placement,
    privileges,
    quotas,
    recovery,
    routing,
    runs,
    usage,
    volumes,
    workloads,
)

SUBJECTS = {
    "Nodes": nodes.MEASURES,
    "Workloads": workloads.MEASURES,
    "Usage": usage.MEASURES,
    "Placement": placement.MEASURES,
    "Quotas": quotas.MEASURES,
    "Scenario runs": runs.MEASURES,
    "Volumes": volumes.MEASURES,
    "Routing": routing.MEASURES,
    "Latency": latency.MEASURES,
    "Ledgers": ledgers.MEASURES,
    "Network policies": connections.MEASURES,
    "Accounts and containers": privileges.MEASURES,
    "Monitoring configuration": monitoring.MEASURES,
    "Alert behavior": alerting.MEASURES,
    "Data and backups": data.MEASURES,
    "Recovery": recovery.MEASURES,
    "Consensus groups": consensus.MEASURES,
}
MEASURES: dict[str, Measure] = {name: measure for topic in SUBJECTS.values() for name, measure in topic.items()}
assert len(MEASURES) == sum(map(len, SUBJECTS.values())), "two measures have one name"
