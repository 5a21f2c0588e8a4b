"""Network policies on the clock and in the dependency graph: what fails by them in ``run``, ``lose`` and ``graph``."""

import json
import math
from pathlib import Path

import pytest

import gxsim
from gxsim.dependencies.refusals import Refusals
from gxsim.errors import ScenarioError
from gxsim.loader.own_kinds import API_VERSION
from gxsim.study.result import Result

Object = dict


def api_object(version: str, kind: str, name: str, namespace: str = "shop", **fields: object) -> Object:
    metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def node(number: int, **labels: str) -> Object:
    name = f"n{number}"
    status = {
        "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"},
        "addresses": [{"type": "InternalIP", "address": f"192.168.0.{number}"}],
    }
    metadata = {"name": name, "labels": {"kubernetes.io/hostname": name, **labels}}
    spec = {"podCIDR": f"10.42.{number}.0/24"}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": spec, "status": status}


def workload(
    name: str, on: str = "", *, namespace: str = "shop", labels: Object | None = None, env: str = "", **spec: object
) -> Object:
    """A Deployment of one pod, which prefers the node *on*."""
    container = {"name": name, "image": name, "readinessProbe": {"httpGet": {"path": "/", "port": 8080}}}
    container |= {"env": [{"name": "CART_ADDR", "value": env}]} if env else {}
    match = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [on]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": match}]}
    spec = {"containers": [container], **({"affinity": {"nodeAffinity": preferred}} if on else {}), **spec}
    labels = labels or {"app": name}
    template = {"metadata": {"labels": labels}, "spec": spec}
    own = {"selector": {"matchLabels": labels}, "template": template}
    return api_object("apps/v1", "Deployment", name, namespace, spec=own)


def service(name: str, *ports: int, namespace: str = "shop", protocol: str = "TCP") -> Object:
    listed = [{"name": f"p{port}", "port": port, "protocol": protocol} for port in ports]
    listed = listed or [{"port": 80, "targetPort": 7070}]
    return api_object("v1", "Service", name, namespace, spec={"selector": {"app": name}, "ports": listed})


def policy(name: str = "deny", pods: Object | None = None, **rules: list) -> Object:
    spec = {"podSelector": {"matchLabels": pods or {}}, "policyTypes": [side.title() for side in rules] or ["Ingress"]}
    return api_object("networking.k8s.io/v1", "NetworkPolicy", name, spec=spec | rules)


def need(to: str = "Service/cart", **fields: object) -> Object:
    return {"from": "shop/Deployment/checkout", "to": to, **fields}


def applied(file: str = "later.yaml", at: str = "1m", **fields: object) -> Object:
    return {"kind": "Operation", "action": "apply", "at": at, "parameters": {"file": file}, **fields}


CART = {"app": "cart"}
NODES = [node(1), node(2), node(3)]
SHOP = [*NODES, workload("checkout", "n1"), service("checkout"), workload("cart", "n2"), service("cart")]


def write(path: Path, objects: list[Object]) -> Path:
    path.write_text("\n---\n".join(map(json.dumps, objects)))
    return path


def files(folder: Path, objects: list[Object], needs: list[Object] | None = None, **model: object) -> list[Path]:
    spec = {"needs": [need()] if needs is None else needs, **model}
    own = api_object(API_VERSION, "Model", "shop", "", spec=spec)
    return [write(folder / "cluster.yaml", objects), write(folder / "model.yaml", [own])]


def played(
    folder: Path,
    objects: list[Object],
    later: list[Object],
    faults: list[Object] | None = None,
    needs: list[Object] | None = None,
    **model: object,
) -> Result:
    write(folder / "later.yaml", later)
    spec = {"horizon": "10m", "faults": faults or [applied()]}
    scenario = write(folder / "scenario.yaml", [api_object(API_VERSION, "Scenario", "policy", "", spec=spec)])
    return gxsim.run([scenario, *files(folder, objects, needs, **model)])


def refused_s(result: Result) -> list[tuple[float, float]]:
    """When checkout cannot connect to cart."""
    names = result.timeline.pod_names
    caller, target = (next(i for i, name in enumerate(names) if name.startswith(app)) for app in ("checkout", "cart"))
    return [(one.from_s, one.to_s) for one in Refusals(result.timeline).between(caller, target, 7070)]


# ---- policies that change in a run ----------------------------------------------------------------------------------


def test_a_policy_holds_from_when_it_is_applied(tmp_path: Path) -> None:
    assert refused_s(played(tmp_path, SHOP, [policy()])) == [(60, math.inf)]


def test_a_policy_is_taken_back_after_the_duration(tmp_path: Path) -> None:
    assert refused_s(played(tmp_path, SHOP, [policy()], [applied(duration="2m")])) == [(60, 180)]


def test_a_changed_policy_is_the_old_one_again_after_the_duration(tmp_path: Path) -> None:
    result = played(tmp_path, [*SHOP, policy()], [policy(ingress=[{}])], [applied(duration="2m")])
    assert refused_s(result) == [(0, 60), (180, math.inf)]


def test_a_policy_of_the_input_can_be_deleted(tmp_path: Path) -> None:
    fault = {"kind": "Operation", "action": "delete-policy", "at": "1m", "parameters": {"name": "shop/open"}}
    assert refused_s(played(tmp_path, [*SHOP, policy(), policy("open", ingress=[{}])], [], [fault])) == [(60, math.inf)]


def test_a_policy_that_is_nowhere_cannot_be_deleted(tmp_path: Path) -> None:
    fault = {"kind": "Operation", "action": "delete-policy", "parameters": {"name": "shop/denny"}}
    with pytest.raises(ScenarioError, match=r"name: there is no network policy 'shop/denny'; did you mean 'shop/deny'"):
        played(tmp_path, [*SHOP, policy()], [], [fault])


def test_labels_of_a_namespace_count_and_outlast_later_files_that_only_use_it(tmp_path: Path) -> None:
    def namespace(team: str) -> Object:
        return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": {"team": team}}}

    of_team = policy(ingress=[{"from": [{"namespaceSelector": {"matchLabels": {"team": "a"}}}]}])
    write(tmp_path / "other.yaml", [service("other")])
    result = played(
        tmp_path, [*SHOP, namespace("a"), of_team], [namespace("b")], [applied(), applied("other.yaml", "2m")]
    )
    assert refused_s(result) == [(60, math.inf)]
