"""Simulate placement, failure and recovery in a Kubernetes cluster, from manifests or a snapshot.

Each command of ``gxsim --help`` is a function of the same name, such as ``gxsim.lose("cluster.json", "worker-2")``.
The first argument is one or more paths, the name of a bundled scenario, or a ``Case`` from ``load``. A dict stands
for a YAML file with that one object, and a DataFrame for a CSV file. Invalid input raises ``ScenarioError``.

Printing a result shows the command's report. ``result.table(name)`` returns one of its ``tables`` as a DataFrame, and
``result.notes`` lists what was assumed or left out. ``run`` and ``simulate`` return a ``Result``, which ``figure``
plots, ``write`` saves as a report and ``write_openmetrics`` exports for Prometheus.

For notebooks, ``gxsim.cluster("cluster.json")`` returns an editable cluster with the commands as its methods.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

from gxsim.util.display import set_renderer
from gxsim.util.gc_tuning import collector_paused
from gxsim.version import VERSION

if TYPE_CHECKING:
    from gxsim.analysis.access.can_i import can_i
    from gxsim.analysis.access.reach import reach
    from gxsim.analysis.advise.advise import advise
    from gxsim.analysis.alerts.alerts import alerts
    from gxsim.analysis.alerts.rule_tests import rule_tests
    from gxsim.analysis.audit.audit import audit
    from gxsim.analysis.availability.availability import availability
    from gxsim.analysis.backtest.compare import compare
    from gxsim.analysis.conformance import validate
    from gxsim.analysis.core.bundled import scenarios
    from gxsim.analysis.core.case import load
    from gxsim.analysis.drain.drain import drain
    from gxsim.analysis.drain.upgrade import upgrade
    from gxsim.analysis.explain.explain import explain
    from gxsim.analysis.explain.graph import graph
    from gxsim.analysis.forecast.forecast import forecast
    from gxsim.analysis.headroom.headroom import headroom
    from gxsim.analysis.lose.lose import lose
    from gxsim.analysis.optimise.optimise import optimise
    from gxsim.analysis.placement.allocation import allocation
    from gxsim.analysis.placement.place import place
    from gxsim.analysis.review.bench import bench
    from gxsim.analysis.review.check import check
    from gxsim.analysis.review.diff import diff
    from gxsim.analysis.run.paths import paths
    from gxsim.analysis.run.run import run
    from gxsim.analysis.scenario.ledger import ledger
    from gxsim.analysis.scenario.quorum import quorum
    from gxsim.analysis.scenario.result import Result
    from gxsim.analysis.scenario.simulate import simulate
    from gxsim.analysis.size.size import size
    from gxsim.analysis.survive.survive import survive
    from gxsim.analysis.sweep.paired import paired
    from gxsim.analysis.sweep.sweep import sweep
    from gxsim.analysis.whatif.whatif import whatif
    from gxsim.errors import InvariantError, ScenarioError
    from gxsim.loader.case import Case
    from gxsim.notebook.cluster import cluster
    from gxsim.report.files.scaffold import init
    from gxsim.report.page.files import write
    from gxsim.report.page.openmetrics import write_openmetrics
    from gxsim.report.page.plots import figure

__version__ = VERSION

__all__ = [
    "Case",
    "InvariantError",
    "Result",
    "ScenarioError",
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
    "validate",
    "whatif",
    "write",
    "write_openmetrics",
]

_MODULES = {
    "Case": "loader.case",
    "InvariantError": "errors",
    "Result": "analysis.scenario.result",
    "ScenarioError": "errors",
    "alerts": "analysis.alerts.alerts",
    "advise": "analysis.advise.advise",
    "allocation": "analysis.placement.allocation",
    "audit": "analysis.audit.audit",
    "availability": "analysis.availability.availability",
    "bench": "analysis.review.bench",
    "can_i": "analysis.access.can_i",
    "check": "analysis.review.check",
    "cluster": "notebook.cluster",
    "compare": "analysis.backtest.compare",
    "diff": "analysis.review.diff",
    "drain": "analysis.drain.drain",
    "explain": "analysis.explain.explain",
    "figure": "report.page.plots",
    "forecast": "analysis.forecast.forecast",
    "graph": "analysis.explain.graph",
    "headroom": "analysis.headroom.headroom",
    "init": "report.files.scaffold",
    "ledger": "analysis.scenario.ledger",
    "load": "analysis.core.case",
    "lose": "analysis.lose.lose",
    "optimise": "analysis.optimise.optimise",
    "paired": "analysis.sweep.paired",
    "paths": "analysis.run.paths",
    "place": "analysis.placement.place",
    "quorum": "analysis.scenario.quorum",
    "reach": "analysis.access.reach",
    "rule_tests": "analysis.alerts.rule_tests",
    "run": "analysis.run.run",
    "scenarios": "analysis.core.bundled",
    "simulate": "analysis.scenario.simulate",
    "size": "analysis.size.size",
    "survive": "analysis.survive.survive",
    "sweep": "analysis.sweep.sweep",
    "upgrade": "analysis.drain.upgrade",
    "validate": "analysis.conformance",
    "whatif": "analysis.whatif.whatif",
    "write": "report.page.files",
    "write_openmetrics": "report.page.openmetrics",
}


def __getattr__(name: str) -> Any:
    """Import a public name on first use, so that ``import gxsim`` stays fast."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    with collector_paused():
        value = globals()[name] = getattr(importlib.import_module(f"gxsim.{_MODULES[name]}"), name)
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})


def _render(result: Any) -> Any:
    from gxsim.notebook.reply import Reply

    return Reply(result)


set_renderer(_render)
