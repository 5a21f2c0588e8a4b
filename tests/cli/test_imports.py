"""A command imports only what it uses."""

import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

from tests.support import builders

pytestmark = pytest.mark.slow

PROGRAM = """
import sys
from gxsim import cli
try:
    cli.main()
except SystemExit as end:
    print(end.code, *sys.modules, file=sys.stderr)
"""
HEAVY_PACKAGES = {"jinja2", "joblib", "matplotlib", "networkx", "numba", "pandas", "rich", "scipy", "yaml"}
# Packages and modules of gxsim for features that the failure of a node in a plain snapshot does not involve.
UNUSED_BY_LOSE = (
    "analysis.inputs.connectivity",
    "analysis.inputs.rbac",
    "analysis.questions.scenario",
    "commands.changes",
    "fabric",
    "kube.apiserver.validate",
    "kube.apiserver.validation.pods",
    "kube.controllers.operators",
    "kube.node_pools.group_scale_down",
    "loader.gitops.repository",
    "loader.render.checkout",
    "loader.render.placeholders",
    "loader.render.tools",
    "monitoring",
    "notebook",
    "report.capacity.placement",
    "report.page",
    "simulation.faults.degradations",
    "simulation.faults.operations",
    "simulation.faults.pods",
    "traffic",
    "util.kernels.disruption",
    "util.kernels.upstream",
)
# The same for the README's first command, which reads manifests and plans fixes.
UNUSED_BY_SURVIVE = (
    "analysis.questions.drain",
    "analysis.fixes.edits.at_source",
    "analysis.failures.outage.cluster_network",
    "analysis.inputs.rbac",
    "analysis.questions.scenario",
    "commands.capacity",
    "commands.changes",
    "fabric",
    "kube.demand.workers",
    "kube.node_pools.consolidation",
    "loader.gitops.repository",
    "loader.render.checkout",
    "loader.render.kustomization",
    "loader.usage_formats.tables",
    "loader.write_back.editor",
    "monitoring",
    "notebook",
    "report.page",
    "simulation.faults.degradations",
    "traffic",
    "util.credentials",
    "util.fork_pool",
)
# The same for ``size`` on a snapshot that needs another node.
UNUSED_BY_SIZE = (
    "analysis.fixes.advice.patch_plan",
    "analysis.capacity.requests.right_sizing",
    "analysis.questions.drain.drain",
    "analysis.failures.outage.detectors",
    "analysis.fixes.remediation.plan",
    "loader.render.namespaces",
)
# The same for ``place``, if every pod fits.
UNUSED_BY_PLACE = (
    "analysis.fit.placement.scattered_capacity",
    "analysis.fit.checker",
    "analysis.fit.sampling",
    "analysis.failures.targets.importance",
    "simulation.simulator",
)
EXAMPLE = Path(__file__).parents[2] / "docs" / "example" / "shop.yaml"


def imported_modules(*arguments):
    ended = subprocess.run([sys.executable, "-c", PROGRAM, *map(str, arguments)], capture_output=True, text=True)
    code, *modules = ended.stderr.split()
    assert code in ("0", "1"), ended.stderr
    return set(modules)


def test_lose_on_a_plain_snapshot_imports_no_heavy_package_and_no_other_command(tmp_path):
    nodes = builders.snapshot(builders.node("node-1"), builders.node("node-2"))
    web = builders.running(builders.workload("Deployment", "shop/web"), on=["node-1"])
    file = builders.write_list(tmp_path / "cluster.json", [*nodes, *web, builders.live(builders.service("shop/web"))])
    modules = imported_modules("lose", "node-1", "-f", file, "--no-advise")
    assert "gxsim.simulation.simulator" in modules
    assert not modules & HEAVY_PACKAGES
    assert not modules & {f"gxsim.{name}" for name in UNUSED_BY_LOSE}
    assert {name for name in modules if name.startswith("gxsim.cli.commands.")} == {"gxsim.cli.commands.lose"}


def test_survive_on_plain_manifests_imports_no_optional_subsystem():
    modules = imported_modules("survive", "-f", EXAMPLE)
    assert "gxsim.analysis.fixes.advice.try_fix" in modules
    assert "gxsim.analysis.fixes.advice.patch_plan" not in modules
    assert not modules & (HEAVY_PACKAGES - {"yaml"})
    assert not modules & {f"gxsim.{name}" for name in UNUSED_BY_SURVIVE}


def test_size_adds_a_node_without_the_modules_for_drains_and_plans(tmp_path):
    nodes = builders.snapshot(builders.node("node-1", cpu="4"), builders.node("node-2", cpu="5"))
    web = builders.running(builders.deployment("shop/web", 2, cpu="3"), on=["node-1", "node-2"])
    modules = imported_modules("size", "-f", builders.write_list(tmp_path / "cluster.json", [*nodes, *web]))
    assert "gxsim.analysis.fixes.advice.try_fix" in modules
    assert not modules & {f"gxsim.{name}" for name in UNUSED_BY_SIZE}


@pytest.mark.parametrize("name", sorted({*UNUSED_BY_LOSE, *UNUSED_BY_SURVIVE, *UNUSED_BY_SIZE, *UNUSED_BY_PLACE}))
def test_the_modules_that_commands_must_not_import_exist(name):
    assert find_spec(f"gxsim.{name}").origin  # a folder that only holds caches has none


def test_place_does_not_import_the_simulator(tmp_path):
    objects = [builders.node("node-1"), builders.workload("Deployment", "shop/web")]
    modules = imported_modules("place", "-f", builders.write_list(tmp_path / "cluster.json", objects))
    assert "gxsim.commands.capacity.place.report" in modules
    assert not modules & {*HEAVY_PACKAGES, "simpy", *(f"gxsim.{name}" for name in UNUSED_BY_PLACE)}


def test_headroom_without_usage_does_not_import_the_simulator():
    modules = imported_modules("headroom", "-f", EXAMPLE)
    assert "gxsim.commands.capacity.headroom.fixes" in modules
    assert not modules & {"simpy", "gxsim.simulation.simulator"}


def test_a_growth_forecast_imports_neither_the_simulator_nor_the_solver():
    modules = imported_modules("forecast", "-f", EXAMPLE, "--growth", "5%/month")
    assert "gxsim.commands.capacity.forecast.plan.planner" in modules
    assert not modules & {"highspy", "simpy", "gxsim.simulation.simulator"}


def test_a_growth_forecast_buys_nodes_for_today_without_the_simulator(tmp_path):
    nodes = [builders.node("node-1", cpu="4"), builders.node("node-2", cpu="4")]
    file = builders.write_list(tmp_path / "cluster.json", [*nodes, builders.deployment("shop/web", 2, cpu="3")])
    modules = imported_modules("forecast", "-f", file, "--growth", "1%/month")
    assert "gxsim.analysis.capacity.sizing.problem" in modules
    assert not modules & {"simpy", "gxsim.simulation.simulator"}


@pytest.mark.parametrize("arguments", ["--help", "--version", "lose --help"])
def test_help_and_version_import_no_heavy_package(arguments):
    assert not imported_modules(*arguments.split()) & {*HEAVY_PACKAGES, "numpy", "simpy"}
