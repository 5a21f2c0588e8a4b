"""Simulates a Kubernetes cluster: placement, failure and recovery, from manifests or from what kubectl exports.

``gxsim.cluster("cluster.json")`` is a cluster as one object, with tables, changes, and the commands as its methods.

Every command of ``gxsim --help`` is a function of the same name: ``gxsim.lose("cluster.json", "worker-2")``. Its first
argument is files of any kind, the name of a bundled scenario, or the Case that ``load`` makes of them. Its answer has
``tables``, ``table(name)`` is one of them as a DataFrame, and ``notes`` say what of the input was assumed or left out.

``run``, and ``simulate`` without its advice, return a ``Result``: ``figure`` draws it, ``write`` makes a page and files
of it, ``write_openmetrics`` the series that Prometheus would have of it. ``allocation`` says which namespace takes what
of each node. ``ScenarioError`` says what is wrong with the input.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

from gxsim.garbage import collector_paused
from gxsim.version import VERSION

if TYPE_CHECKING:
    from gxsim.downtime.availability import availability
    from gxsim.errors import InvariantError, ScenarioError
    from gxsim.gate.bench import bench
    from gxsim.gate.check import check
    from gxsim.gate.review import diff
    from gxsim.loader.case import Case
    from gxsim.notebook.cluster import cluster
    from gxsim.plan.advise import advise
    from gxsim.plan.alerts import alerts
    from gxsim.plan.allocation import allocation
    from gxsim.plan.can_i import can_i
    from gxsim.plan.compare import compare
    from gxsim.plan.drain import drain
    from gxsim.plan.explain import explain
    from gxsim.plan.forecast import forecast
    from gxsim.plan.graph import graph
    from gxsim.plan.headroom import headroom
    from gxsim.plan.lose import lose
    from gxsim.plan.optimise import optimise
    from gxsim.plan.paths import paths
    from gxsim.plan.place import place
    from gxsim.plan.reach import reach
    from gxsim.plan.run import run
    from gxsim.plan.size import size
    from gxsim.plan.survive import survive
    from gxsim.plan.upgrade import upgrade
    from gxsim.plan.whatif import whatif
    from gxsim.recordings import validate
    from gxsim.report.files import write
    from gxsim.report.openmetrics import write_openmetrics
    from gxsim.report.plots import figure
    from gxsim.report.starter import init
    from gxsim.statements.audit import audit
    from gxsim.study.bundled import scenarios
    from gxsim.study.case import load
    from gxsim.study.ledger import ledger
    from gxsim.study.quorum import quorum
    from gxsim.study.result import Result
    from gxsim.study.rule_tests import rule_tests
    from gxsim.study.simulate import simulate
    from gxsim.sweeps.paired import paired
    from gxsim.sweeps.sweep import sweep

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
    "Result": "study.result",
    "ScenarioError": "errors",
    "alerts": "plan.alerts",
    "advise": "plan.advise",
    "allocation": "plan.allocation",
    "audit": "statements.audit",
    "availability": "downtime.availability",
    "bench": "gate.bench",
    "can_i": "plan.can_i",
    "check": "gate.check",
    "cluster": "notebook.cluster",
    "compare": "plan.compare",
    "diff": "gate.review",
    "drain": "plan.drain",
    "explain": "plan.explain",
    "figure": "report.plots",
    "forecast": "plan.forecast",
    "graph": "plan.graph",
    "headroom": "plan.headroom",
    "init": "report.starter",
    "ledger": "study.ledger",
    "load": "study.case",
    "lose": "plan.lose",
    "optimise": "plan.optimise",
    "paired": "sweeps.paired",
    "paths": "plan.paths",
    "place": "plan.place",
    "quorum": "study.quorum",
    "reach": "plan.reach",
    "rule_tests": "study.rule_tests",
    "run": "plan.run",
    "scenarios": "study.bundled",
    "simulate": "study.simulate",
    "size": "plan.size",
    "survive": "plan.survive",
    "sweep": "sweeps.sweep",
    "upgrade": "plan.upgrade",
    "validate": "recordings",
    "whatif": "plan.whatif",
    "write": "report.files",
    "write_openmetrics": "report.openmetrics",
}


def __getattr__(name: str) -> Any:
    """A public name, imported when it is first asked for: ``import gxsim`` alone costs nothing."""
    if name not in _MODULES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    with collector_paused():
        value = globals()[name] = getattr(importlib.import_module(f"gxsim.{_MODULES[name]}"), name)
    return value


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
