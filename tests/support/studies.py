"""Small studies of the example shop."""

import shutil

from gxsim.analysis.base.runs.parallel import NO_WORKERS
from gxsim.commands.studies.sweep import rounds
from tests.support import builders
from tests.support.paths import ROOT

DOCS = ROOT / "docs"
LOSS = {"name": "loss", "kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["worker-1"]}, "at": "1m"}
GRACE = {"name": "grace", "field": "model:controlPlane.nodeMonitorGracePeriod", "values": ["20s", "60s"]}
REPLICAS = {"field": "deploy/cart:spec.replicas", "values": [1, 2]}
CART = "unavailable(shop/cart)"


def write(name, kind, **spec):
    builders.write_json(name, builders.document(kind, **spec), indent=1)
    return name


def scenario(name="scenario.yaml", **spec):
    """The only pod of the cart runs on worker-1, which is lost for good."""
    shutil.copy(DOCS / "example" / "shop.yaml", "shop.yaml")
    usual = {"manifests": ["shop.yaml"], "ties": "name", "horizon": "15m", "faults": [LOSS]}
    return write(name, "Scenario", **usual | spec)


def study(*axes, **spec):
    return write(
        "study.yaml", "Study", **{"input": "scenario.yaml", "runs": 1, "measures": [CART], "axes": axes} | spec
    )


def run_here(monkeypatch):
    """Let every study run in the process of the test. Return the list that receives their tasks."""
    tasks = []

    def map_here(function, items):
        for task in items:
            tasks.append(task)
            with NO_WORKERS.use():
                text = function(task)
            yield task, text

    monkeypatch.setattr(rounds, "map_as_finished", map_here)
    return tasks
