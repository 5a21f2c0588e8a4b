"""Small applications in the namespace shop, whose requests are trees of calls."""

from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.traffic.topology.routes import plan_traffic
from tests.support import builders


def call(name, *calls, **fields):
    return {"step": f"shop/{name}", "calls": list(calls), **fields}


def station(name, time, **fields):
    return {"step": f"shop/{name}", "serviceTime": time, **fields}


def app(name, replicas=1, *, limit=None, request="10m", kind="Deployment", selector=None):
    resources = {"requests": {"cpu": request}, "limits": {"cpu": limit} if limit else {}}
    pod, labels = {"containers": [{"name": "main", "image": "app", "resources": resources}]}, {"app": name}
    return [
        builders.workload(kind, f"shop/{name}", labels=labels, pod_spec=pod, replicas=replicas),
        builders.service(f"shop/{name}", selector=selector or labels),
    ]


def write_shop(folder, objects, path, stations, *, rate=20, cores=(8,), horizon="20s", faults=(), **model):
    """Write a cluster with a node for each of *cores*, a Model with the one *path*, and a Scenario."""
    nodes = [builders.node(f"n{number}", cpu=str(count), ready=True) for number, count in enumerate(cores)]
    model = {
        "populations": [{"name": "users", "rate": rate}],
        "paths": [{"name": "page", "share": 1, **path}],
        "stations": stations,
        **model,
    }
    own = [builders.document("Model", **model), builders.document("Scenario", horizon=horizon, faults=list(faults))]
    return builders.write_yaml(folder / "shop.yaml", [*nodes, builders.resource("Namespace", "shop"), *objects, *own])


def plan_shop(files):
    """Return the traffic plan and the timeline of *files*."""
    case = resolve_case(files)
    timeline = simulate(case).timeline
    return plan_traffic(case.model, timeline), timeline
