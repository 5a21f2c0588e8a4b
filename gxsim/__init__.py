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

import importlib
from typing import TYPE_CHECKING, Any

from gxsim.util.display import set_renderer
from gxsim.util.gc_tuning import collector_paused
from gxsim.version import VERSION

if TYPE_CHECKING:
    from gxsim.analysis.base.result import CommandResult
    from gxsim.analysis.base.runs.parallel import use_workers
    from gxsim.analysis.base.verdict import Verdict
    from gxsim.analysis.capacity.sizing.result import Sizing
    from gxsim.analysis.failures.outage.effects import Effect
    from gxsim.analysis.failures.outage.impact import Impact
    from gxsim.analysis.fit.placement.allocation import allocation
    from gxsim.analysis.fit.placement.place import Placed, place
    from gxsim.analysis.fit.placement.totals import CapacityTotals
    from gxsim.analysis.inputs.case import load
    from gxsim.analysis.questions.drain.drain import drain
    from gxsim.analysis.questions.drain.drain_plan import DrainPlan
    from gxsim.analysis.questions.drain.upgrade import upgrade
    from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
    from gxsim.analysis.questions.scenario.replay import Replay
    from gxsim.analysis.questions.scenario.result import Result
    from gxsim.analysis.questions.scenario.simulate import simulate
    from gxsim.commands.capacity.explain.explain import Explained, explain
    from gxsim.commands.capacity.explain.explain_failure import ExplainedFailure
    from gxsim.commands.capacity.forecast.forecast import forecast
    from gxsim.commands.capacity.forecast.result import StorageForecast
    from gxsim.commands.capacity.headroom.headroom import headroom
    from gxsim.commands.capacity.headroom.result import Headroom
    from gxsim.commands.capacity.optimise.optimise import Optimised, optimise
    from gxsim.commands.capacity.size.size import size
    from gxsim.commands.changes.advise.advise import Improvements, advise
    from gxsim.commands.changes.check.check import CheckResult, check
    from gxsim.commands.changes.diff.diff import diff
    from gxsim.commands.changes.diff.result import DiffResult
    from gxsim.commands.changes.whatif.result import WhatIf
    from gxsim.commands.changes.whatif.whatif import whatif
    from gxsim.commands.failures.alerts.alerts import alerts
    from gxsim.commands.failures.alerts.result import Alerting
    from gxsim.commands.failures.alerts.rule_tests import RuleTests, rule_tests
    from gxsim.commands.failures.availability.availability import Availability, availability
    from gxsim.commands.failures.lose.immediate_impact import ImmediateImpact
    from gxsim.commands.failures.lose.lose import lose
    from gxsim.commands.failures.lose.result import LossAnswer
    from gxsim.commands.failures.quorum.quorum import quorum
    from gxsim.commands.failures.quorum.result import QuorumAnswer
    from gxsim.commands.failures.run.report.page.openmetrics import Export, write_openmetrics
    from gxsim.commands.failures.run.report.page.plots import figure
    from gxsim.commands.failures.run.run import run
    from gxsim.commands.failures.survive.result import Survival
    from gxsim.commands.failures.survive.survive import survive
    from gxsim.commands.inputs.init.report.scaffold import Starter, init
    from gxsim.commands.inputs.scenarios.bundled import BundledScenarios, scenarios
    from gxsim.commands.report.write import write
    from gxsim.commands.studies.audit.audit import Audit, audit
    from gxsim.commands.studies.bench.bench import BenchResult, bench
    from gxsim.commands.studies.sweep.paired import Paired, paired
    from gxsim.commands.studies.sweep.results import Sweep
    from gxsim.commands.studies.sweep.sweep import sweep
    from gxsim.commands.studies.validate.backtest.compare import Comparison, compare
    from gxsim.commands.studies.validate.conformance import Agreement, validate
    from gxsim.commands.traffic.can_i.can_i import CanIResult, can_i
    from gxsim.commands.traffic.graph.graph import GraphAnswer, graph
    from gxsim.commands.traffic.ledger.ledger import LedgerAnswer, ledger
    from gxsim.commands.traffic.paths.paths import paths
    from gxsim.commands.traffic.paths.simulate import PathsAnswer
    from gxsim.commands.traffic.reach.reach import ReachResult, reach
    from gxsim.errors import InvariantError, ScenarioError
    from gxsim.loader.case import Case
    from gxsim.model.base.table import Table
    from gxsim.model.k8s.scheduler_policy import NodeColumns, PodInfo, Policy
    from gxsim.notebook.cluster import Cluster, cluster
    from gxsim.notebook.reply import Reply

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

_MODULES = {
    "Agreement": "commands.studies.validate.conformance",
    "Alerting": "commands.failures.alerts.result",
    "Audit": "commands.studies.audit.audit",
    "Availability": "commands.failures.availability.availability",
    "BenchResult": "commands.studies.bench.bench",
    "BundledScenarios": "commands.inputs.scenarios.bundled",
    "CanIResult": "commands.traffic.can_i.can_i",
    "CapacityTotals": "analysis.fit.placement.totals",
    "Case": "loader.case",
    "CheckResult": "commands.changes.check.check",
    "Cluster": "notebook.cluster",
    "CommandResult": "analysis.base.result",
    "Comparison": "commands.studies.validate.backtest.compare",
    "DiffResult": "commands.changes.diff.result",
    "DrainPlan": "analysis.questions.drain.drain_plan",
    "Effect": "analysis.failures.outage.effects",
    "Explained": "commands.capacity.explain.explain",
    "ExplainedFailure": "commands.capacity.explain.explain_failure",
    "Export": "commands.failures.run.report.page.openmetrics",
    "GraphAnswer": "commands.traffic.graph.graph",
    "Headroom": "commands.capacity.headroom.result",
    "ImmediateImpact": "commands.failures.lose.immediate_impact",
    "Impact": "analysis.failures.outage.impact",
    "Improvements": "commands.changes.advise.advise",
    "InvariantError": "errors",
    "LedgerAnswer": "commands.traffic.ledger.ledger",
    "LossAnswer": "commands.failures.lose.result",
    "NodeColumns": "model.k8s.scheduler_policy",
    "Optimised": "commands.capacity.optimise.optimise",
    "Paired": "commands.studies.sweep.paired",
    "PathsAnswer": "commands.traffic.paths.simulate",
    "Placed": "analysis.fit.placement.place",
    "PodInfo": "model.k8s.scheduler_policy",
    "Policy": "model.k8s.scheduler_policy",
    "QuorumAnswer": "commands.failures.quorum.result",
    "ReachResult": "commands.traffic.reach.reach",
    "Replay": "analysis.questions.scenario.replay",
    "Reply": "notebook.reply",
    "Result": "analysis.questions.scenario.result",
    "RuleTests": "commands.failures.alerts.rule_tests",
    "ScenarioError": "errors",
    "Sizing": "analysis.capacity.sizing.result",
    "Starter": "commands.inputs.init.report.scaffold",
    "StorageForecast": "commands.capacity.forecast.result",
    "Survival": "commands.failures.survive.result",
    "Sweep": "commands.studies.sweep.results",
    "Table": "model.base.table",
    "UpgradePlan": "analysis.questions.drain.upgrade_plan",
    "Verdict": "analysis.base.verdict",
    "WhatIf": "commands.changes.whatif.result",
    "advise": "commands.changes.advise.advise",
    "alerts": "commands.failures.alerts.alerts",
    "allocation": "analysis.fit.placement.allocation",
    "audit": "commands.studies.audit.audit",
    "availability": "commands.failures.availability.availability",
    "bench": "commands.studies.bench.bench",
    "can_i": "commands.traffic.can_i.can_i",
    "check": "commands.changes.check.check",
    "cluster": "notebook.cluster",
    "compare": "commands.studies.validate.backtest.compare",
    "diff": "commands.changes.diff.diff",
    "drain": "analysis.questions.drain.drain",
    "explain": "commands.capacity.explain.explain",
    "figure": "commands.failures.run.report.page.plots",
    "forecast": "commands.capacity.forecast.forecast",
    "graph": "commands.traffic.graph.graph",
    "headroom": "commands.capacity.headroom.headroom",
    "init": "commands.inputs.init.report.scaffold",
    "ledger": "commands.traffic.ledger.ledger",
    "load": "analysis.inputs.case",
    "lose": "commands.failures.lose.lose",
    "optimise": "commands.capacity.optimise.optimise",
    "paired": "commands.studies.sweep.paired",
    "paths": "commands.traffic.paths.paths",
    "place": "analysis.fit.placement.place",
    "quorum": "commands.failures.quorum.quorum",
    "reach": "commands.traffic.reach.reach",
    "rule_tests": "commands.failures.alerts.rule_tests",
    "run": "commands.failures.run.run",
    "scenarios": "commands.inputs.scenarios.bundled",
    "simulate": "analysis.questions.scenario.simulate",
    "size": "commands.capacity.size.size",
    "survive": "commands.failures.survive.survive",
    "sweep": "commands.studies.sweep.sweep",
    "upgrade": "analysis.questions.drain.upgrade",
    "use_workers": "analysis.base.runs.parallel",
    "validate": "commands.studies.validate.conformance",
    "whatif": "commands.changes.whatif.whatif",
    "write": "commands.report.write",
    "write_openmetrics": "commands.failures.run.report.page.openmetrics",
}


def _import_name(name: str) -> Any:
    """Import a public name on first use, so that ``import gxsim`` stays fast."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    with collector_paused():
        value = globals()[name] = getattr(importlib.import_module(f"gxsim.{_MODULES[name]}"), name)
    return value


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = _import_name


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


def _render(result: Any) -> Any:
    from gxsim.notebook.reply import Reply

    return Reply(result)


set_renderer(_render)
