"""Unknown values satisfy no expectation, and no replica fits while a required webhook is down."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from gxsim import headroom, simulate
from gxsim.commands.report.render import render

Object = dict[str, Any]
ON_N1 = {"nodeSelector": {"kubernetes.io/hostname": "n1"}}
GROUP = {"consensusGroups": [{"name": "kv", "namespace": "shop", "podSelector": {"app": "kv"}, "source": "test"}]}


def nodes(disk: str = "") -> list[Object]:
    status = {
        "allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"} | ({"ephemeral-storage": disk} if disk else {})
    }
    names = ({"name": name, "labels": {"kubernetes.io/hostname": name}} for name in ("n1", "n2", "n3"))
    return [{"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status} for metadata in names]


def app(name: str, *, replicas: int = 1, pod: Object | None = None, container: Object | None = None) -> list[Object]:
    metadata, labels = {"name": name, "namespace": "shop"}, {"app": name}
    containers = [{"name": "c", "image": f"acme/{name}:1", "resources": {"requests": {"cpu": "1"}}} | (container or {})]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers} | (pod or {})}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return [
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec},
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {"selector": labels, "ports": [{"port": 80}]},
        },
    ]


def webhook(apps: list[str]) -> Object:
    hook = {
        "name": "policy.example.com",
        "clientConfig": {"service": {"name": "hook", "namespace": "shop"}},
        "objectSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": apps}]},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
    }
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    return kind | {"metadata": {"name": "policy"}, "webhooks": [hook]}


def cluster(folder: Path, *objects: Object) -> Path:
    (folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return folder / "cluster.json"


def scenario(manifests: Path, expectation: str, model: Object | None = None) -> Path:
    head, folder = {"apiVersion": "gxsim/v1alpha1", "metadata": {"name": "test"}}, manifests.parent
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n1"]}, "at": "1m", "duration": "4m"}
    spec = {
        "manifests": [manifests.name],
        "model": "model.yaml",
        "horizon": "10m",
        "faults": [fault],
        "expect": [expectation],
    }
    (folder / "model.yaml").write_text(json.dumps(head | {"kind": "Model", "spec": model or {}}))
    (folder / "scenario.yaml").write_text(json.dumps(head | {"kind": "Scenario", "spec": spec}))
    return folder / "scenario.yaml"


def fits(path: Path, counting: str, situation: str) -> Object:
    rows = headroom(path, workload="shop/web").fits.rows()
    return next(row for row in rows if (row["counting"], row["situation"]) == (counting, situation))


@pytest.mark.slow_variations
@pytest.mark.parametrize("text", ["commit(kv) < 5ms", "commit(kv) != 1s", "full(*) == 0s", "requests(disk) < 1%"])
def test_an_expectation_about_what_is_unknown_does_not_hold(tmp_path: Path, text: str) -> None:
    answer = render(simulate(scenario(cluster(tmp_path, *nodes(), *app("kv", replicas=3)), text, GROUP))).document()
    (entry,) = answer["verdicts"]
    assert (answer["passed"], entry["observed"], entry["holds"]) == (False, "unknown", False)
    assert re.search("network|disk", entry["whyUnknown"])


@pytest.mark.parametrize("text", ["full(*) == 0s", "requests(disk) < 1%"])
def test_the_size_of_the_disks_makes_it_known(tmp_path: Path, text: str) -> None:
    assert simulate(scenario(cluster(tmp_path, *nodes("50Gi"), *app("web")), text)).passed


@pytest.mark.parametrize(("bound", "is_said"), [("90s", True), ("9m", False)])
def test_the_verdict_names_what_may_fail_for_longer_than_the_bound(tmp_path: Path, bound: str, is_said: bool) -> None:
    web = app(
        "web",
        pod={"nodeSelector": {"kubernetes.io/hostname": "n2"}},
        container={"env": [{"name": "DB_HOST", "value": "db"}]},
    )
    result = simulate(
        scenario(cluster(tmp_path, *nodes(), *app("db", pod=ON_N1), *web), f"unavailable(shop/web) < {bound}")
    )
    assert (result.passed, bool(result.verdicts[0].may_fail_s)) == (True, is_said)
    assert any("shop/web" in caveat for caveat in render(result).foot.not_checked) == is_said


def test_free_disk_of_an_unknown_size_is_unknown(tmp_path: Path) -> None:
    assert headroom(cluster(tmp_path, *nodes(), *app("web"))).nodes.columns["free_disk_bytes"] == [None] * 3


@pytest.mark.slow
@pytest.mark.parametrize(("disk", "copies"), [("", None), ("2Gi", 5)])
def test_copies_that_take_disk_are_counted_by_it_only_where_its_size_is_known(
    tmp_path: Path, disk: str, copies: int | None
) -> None:
    web = app("web", container={"resources": {"requests": {"ephemeral-storage": "1Gi"}}})
    assert fits(cluster(tmp_path, *nodes(disk), *web), "volumes", "now")["fits"] == copies


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hook", "matched", "is_refused"),
    [
        (app("hook", pod=ON_N1), ["web"], True),
        (app("hook"), ["web", "hook"], True),  # it refuses its own successor
        (app("hook"), ["web"], False),
        (app("hook", pod=ON_N1), ["hook"], False),
        (app("hook", replicas=2), ["web", "hook"], False),
    ],
)
def test_no_copy_fits_after_a_loss_that_takes_its_webhook_for_good(
    tmp_path: Path, hook: list[Object], matched: list[str], is_refused: bool
) -> None:
    row = fits(cluster(tmp_path, *nodes(), *hook, *app("web"), webhook(matched)), "requests", "n-1")
    assert (row["fits"] == 0, "policy.example.com" in row["binds"]) == (is_refused, is_refused)
