"""The tables and attributes that the reference documents, and that programs can therefore rely on.

A name that is added here is promised from the next release on. Add only a command's main table, which ``-o csv``
prints, and what a guide, a notebook or an example uses.
"""

from gxsim.analysis.fit.placement.inventory import CLUSTER_TABLES

# By the first command in their ``given_by``.
TABLES = {
    "gxsim advise": "drawbacks gains",
    "gxsim alerts": "alerts alert_failures",
    "gxsim alerts --test": "rule_checks",
    "gxsim audit": "claims",
    "gxsim availability": "availability",
    "gxsim bench": "figures",
    "gxsim can-i": "grants",
    "gxsim.cluster": " ".join(CLUSTER_TABLES),
    "gxsim diff": "findings moves",
    "gxsim drain": "drains obstacles races",
    "gxsim drain --all": "upgrades",
    "gxsim explain": "causes explain",
    "gxsim forecast": "demand_months disks load_months months plan_steps trends",
    "gxsim graph": "dependencies",
    "gxsim headroom": "demand headroom load load_limits nodes storage_supply totals",
    "gxsim ledger": "ledger_elections",
    "gxsim lose": "advice impacts services",
    "gxsim lose --by": "totals_change",
    "gxsim optimise": "planned_moves",
    "gxsim place": "devices nodes placement",
    "gxsim reach": "connections",
    "gxsim run": "consensus_groups data_recovery ledger_latency node_losses paths pods services traffic_over_time",
    "gxsim run --replay": "history limits replicas",
    "gxsim scenarios": "scenarios",
    "gxsim size": "idle mixes node_count request_decisions requests resilience rollout_shortages",
    "gxsim survive": "applications fixes impacts survival",
    "gxsim sweep": "failed_runs points",
    "gxsim validate": "agreement",
    "gxsim whatif": "figures steps",
}
# By class. A class that is not named here has all the attributes in its docstring documented, unless it is a result.
ATTRIBUTES = {
    "Availability": "availability",
    "CapacityTotals": "totals",
    "Case": "scenario cluster model placement notes objects paths",
    "DrainPlan": "verdict impacts nodes obstacles pods services",
    "Headroom": "name fits nodes totals requests load",
    "Impact": "object effect reason downtime_s dependency is_preexisting impact_class is_entry_point",
    "Improvements": "gains",
    "LossAnswer": "case impacts outages services workloads node_losses pods advice",
    "Optimised": "goals",
    "Replay": "tables verdicts",
    "Result": "tables verdict impacts verdicts passed case seed",
    "Sizing": "mixes idle node_count requests request_decisions",
    "Starter": "model scenario suite",
    "Survival": "impacts matrix",
    "UpgradePlan": "nodes services",
    "WhatIf": "before after figures steps",
}
