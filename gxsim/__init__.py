"""Simulate placement, failure and recovery in a Kubernetes cluster, from manifests or a snapshot.

Each command of ``gxsim --help`` but ``snapshot`` is a function of the same name, such as
``gxsim.lose("cluster.json", "worker-2")``. The first argument is one or more paths, the name of a bundled scenario, or
a ``Case`` from ``load``. A dict stands for a YAML file with that one object, and a DataFrame for a CSV file. Invalid
input raises ``ScenarioError``.

Printing a result shows the command's report. ``result.table(name)`` returns one of its ``tables`` as a DataFrame, and
``result.notes`` lists what was assumed or left out. ``run`` and ``simulate`` return a ``Result``, which ``figure``
plots, ``write`` saves as a report and ``write_openmetrics`` exports for Prometheus.

For notebooks, ``gxsim.cluster("cluster.json")`` returns an editable cluster with most commands as its methods.
"""

from gxsim.util.display import set_renderer
from gxsim.version import VERSION
lazy from gxsim.analysis.base.result import CommandResult
lazy from gxsim.analysis.base.runs.parallel import use_workers
lazy from gxsim.analysis.base.verdict import Verdict
lazy from gxsim.analysis.capacity.sizing.result import Sizing
lazy from gxsim.analysis.failures.outage.effects import Effect
lazy from gxsim.analysis.failures.outage.impact import Impact
lazy from gxsim.analysis.fit.placement.allocation import allocation
lazy from gxsim.analysis.fit.placement.place import Placed, place
lazy from gxsim.analysis.fit.placement.totals import CapacityTotals
lazy from gxsim.analysis.inputs.case import load
lazy from gxsim.analysis.questions.drain.drain import drain
lazy from gxsim.analysis.questions.drain.drain_plan import DrainPlan
lazy from gxsim.analysis.questions.drain.upgrade import upgrade
lazy from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
lazy from gxsim.analysis.questions.scenario.replay import Replay
lazy from gxsim.analysis.questions.scenario.result import Result
lazy from gxsim.analysis.questions.scenario.simulate import simulate
lazy from gxsim.commands.capacity.explain.explain import Explained, explain
lazy from gxsim.commands.capacity.explain.explain_failure import ExplainedFailure
lazy from gxsim.commands.capacity.forecast.forecast import forecast
lazy from gxsim.commands.capacity.forecast.result import StorageForecast
lazy from gxsim.commands.capacity.headroom.headroom import headroom
lazy from gxsim.commands.capacity.headroom.result import Headroom
lazy from gxsim.commands.capacity.optimise.optimise import Optimised, optimise
lazy from gxsim.commands.capacity.size.size import size
lazy from gxsim.commands.changes.advise.advise import Improvements, advise
lazy from gxsim.commands.changes.check.check import CheckResult, check
lazy from gxsim.commands.changes.diff.diff import diff
lazy from gxsim.commands.changes.diff.result import DiffResult
lazy from gxsim.commands.changes.whatif.result import WhatIf
lazy from gxsim.commands.changes.whatif.whatif import whatif
lazy from gxsim.commands.failures.alerts.alerts import alerts
lazy from gxsim.commands.failures.alerts.result import Alerting
lazy from gxsim.commands.failures.alerts.rule_tests import RuleTests, rule_tests
lazy from gxsim.commands.failures.availability.availability import Availability, availability
lazy from gxsim.commands.failures.lose.immediate_impact import ImmediateImpact
lazy from gxsim.commands.failures.lose.lose import lose
lazy from gxsim.commands.failures.lose.result import LossAnswer
lazy from gxsim.commands.failures.quorum.quorum import quorum
lazy from gxsim.commands.failures.quorum.result import QuorumAnswer
lazy from gxsim.commands.failures.run.report.page.openmetrics import Export, write_openmetrics
lazy from gxsim.commands.failures.run.report.page.plots import figure
lazy from gxsim.commands.failures.run.run import run
lazy from gxsim.commands.failures.survive.result import Survival
lazy from gxsim.commands.failures.survive.survive import survive
lazy from gxsim.commands.inputs.init.report.scaffold import Starter, init
lazy from gxsim.commands.inputs.scenarios.bundled import BundledScenarios, scenarios
lazy from gxsim.commands.report.write import write
lazy from gxsim.commands.studies.audit.audit import Audit, audit
lazy from gxsim.commands.studies.bench.bench import BenchResult, bench
lazy from gxsim.commands.studies.sweep.paired import Paired, paired
lazy from gxsim.commands.studies.sweep.results import Sweep
lazy from gxsim.commands.studies.sweep.sweep import sweep
lazy from gxsim.commands.studies.validate.backtest.compare import Comparison, compare
lazy from gxsim.commands.studies.validate.conformance import Agreement, validate
lazy from gxsim.commands.traffic.can_i.can_i import CanIResult, can_i
lazy from gxsim.commands.traffic.graph.graph import GraphAnswer, graph
lazy from gxsim.commands.traffic.ledger.ledger import LedgerAnswer, ledger
lazy from gxsim.commands.traffic.paths.paths import paths
lazy from gxsim.commands.traffic.paths.simulate import PathsAnswer
lazy from gxsim.commands.traffic.reach.reach import ReachResult, reach
lazy from gxsim.errors import InvariantError, ScenarioError
lazy from gxsim.loader.case import Case
lazy from gxsim.model.base.table import Table
lazy from gxsim.model.k8s.scheduler_policy import NodeColumns, PodInfo, Policy
lazy from gxsim.notebook.cluster import Cluster, cluster
lazy from gxsim.notebook.reply import Reply

__version__ = VERSION

__all__ = [
    "Agreement",
    "Alerting",
    "Audit",
    "Availability",
    "BenchResult",
    "BundledScenarios",
    "CanIResult",
    "CapacityTotals",
    "Case",
    "CheckResult",
    "Cluster",
    "CommandResult",
    "Comparison",
    "DiffResult",
    "DrainPlan",
    "Effect",
    "Explained",
    "ExplainedFailure",
    "Export",
    "GraphAnswer",
    "Headroom",
    "ImmediateImpact",
    "Impact",
    "Improvements",
    "InvariantError",
    "LedgerAnswer",
    "LossAnswer",
    "NodeColumns",
    "Optimised",
    "Paired",
    "PathsAnswer",
    "Placed",
    "PodInfo",
    "Policy",
    "QuorumAnswer",
    "ReachResult",
    "Replay",
    "Reply",
    "Result",
    "RuleTests",
    "ScenarioError",
    "Sizing",
    "Starter",
    "StorageForecast",
    "Survival",
    "Sweep",
    "Table",
    "UpgradePlan",
    "Verdict",
    "WhatIf",
    "__version__",
    "advise",
    "alerts",
    "allocation",
    "audit",
    "availability",
    "bench",
    "can_i",
    "check",
    "cluster",
    "compare",
    "diff",
    "drain",
    "explain",
    "figure",
    "forecast",
    "graph",
    "headroom",
    "init",
    "ledger",
    "load",
    "lose",
    "optimise",
    "paired",
    "paths",
    "place",
    "quorum",
    "reach",
    "rule_tests",
    "run",
    "scenarios",
    "simulate",
    "size",
    "survive",
    "sweep",
    "upgrade",
    "use_workers",
    "validate",
    "whatif",
    "write",
    "write_openmetrics",
]


set_renderer(lambda result: Reply(result))  # The lambda defers the import.
