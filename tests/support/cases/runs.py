"""Runs on three nodes a, b and c, and the impact that their report shows."""

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.failures.run.report.summary import RunSummary
from tests.support.builders import resource
from tests.support.cases.versions import Site, fault, operation, pod_spec, workload

VERSION = "v1.34.1"
STOP = fault("node-stop", "b", duration="10m")
STOP_FOR_GOOD = fault("node-stop", "b")


def served(name, node, namespace="default"):
    """Return a Deployment that is pinned to a node, and its Service."""
    service = resource("Service", name, spec={"selector": {"app": name}, "ports": [{"port": 80}]})
    objects = (workload("Deployment", name, pod_spec(node)), service)
    return [item | {"metadata": {"name": name, "namespace": namespace}} for item in objects]


def scale(at, replicas, kind="Deployment"):
    return operation("scale", f"{kind}/web", at, replicas=replicas)


def run_of(folder, *objects, faults=(STOP,)):
    """Simulate 20 minutes. The scenario is left in folder/scenario.json."""
    return simulate(Site(folder, VERSION).case(*objects, faults=faults, horizon="20m"))


def effects(result, name=None, namespace=""):
    """Return the impacts of a run, worst first; optionally only those on one object."""
    return [impact for impact in result.limit_impacts(namespace).impacts if name in (None, impact.name)]


def wording(result, impact):
    """Return the cells of the row that the report shows for *impact*."""
    return RunSummary(result).describe(impact)
