"""The advice of ``gxsim lose``: each gain is simulated, and its command shows it."""

import json
import shlex
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.plan import advice
from tests.test_lose import NODES, deployment, node

CART = NODES + deployment("cart", [1, 1])
PINNED = ", nodeSelector: {kubernetes.io/hostname: node-1}"
STORE = """\
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop, uid: s-db}
spec:
  replicas: 1
  serviceName: db
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: a:1}]}}
---
apiVersion: v1
kind: Pod
metadata:
  name: db-0
  namespace: shop
  labels: {app: db}
  ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: db, uid: s-db, controller: true}]
spec: {nodeName: node-1, containers: [{name: main, image: a:1}]}
status: {phase: Running, conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: shop}
spec: {selector: {app: db}, ports: [{port: 80}]}
"""
ONE_POD = """\
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: few, namespace: shop}
spec: {hard: {requests.cpu: 100m}}
"""


@pytest.fixture
def lose(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")

    def ask(cluster, *words):
        Path("c.yaml").write_text(cluster)
        return CliRunner().invoke(app, ["lose", *words, "-f", "c.yaml"], catch_exceptions=False).stdout

    return ask


def rows(text, table="advice"):
    return json.loads(text)["tables"][table]


@pytest.mark.parametrize(
    ("cluster", "target", "change"),
    [
        (CART, "node-1", "spread over nodes"),
        (NODES + deployment("cart", [1, 2]), "zone/b", "spread over zones"),
        (NODES + deployment("cart", [1]), "node-1", "a second replica"),
        (NODES + STORE, "node-1", "a second replica"),
    ],
    ids=["spread", "zones", "replica", "store"],
)
def test_the_printed_command_shows_the_gain(lose, cluster, target, change):
    text = lose(cluster, target, "--for", "1h", "--seed", "3")
    assert f": {change}" in text
    assert "→ 0" in text
    command = next(line for line in text.replace("\\\n", "").splitlines() if line.startswith("    gxsim lose"))
    assert "--for 1h --seed 3" in command
    shown = CliRunner().invoke(app, shlex.split(command)[1:], catch_exceptions=False)
    assert (shown.exit_code, "keeps a ready endpoint" in shown.stdout) == (0, True)


def test_a_second_pod_of_a_stateful_set_needs_replication(lose):
    assert "only if the application replicates" in rows(lose(NODES + STORE, "node-1", "-o", "rows"))[0]["caveat"]


def test_a_toleration_shortens_what_nothing_avoids(lose):
    cluster = NODES + deployment("cart", [1]) + ONE_POD
    (row,) = rows(lose(cluster, "node-1", "-o", "rows"))
    assert row["change"] == "a toleration of 30s"
    assert 30 < row["none_with_change_s"] < row["none_s"] - 200
    (shown,) = rows(lose(cluster, "node-1", *row["options"].split(), "-o", "rows"), "services")
    assert shown["none_s"] == row["none_with_change_s"]


def test_where_nothing_helps_it_says_what_was_tried(lose):
    text = " ".join(lose(NODES + deployment("cart", [1], spec=PINNED), "node-1").split())
    assert "shop/cart: no change that was tried helps: a second replica (no gain); " in text
    assert "→" not in text


def test_spread_keeps_the_failover(lose):
    cluster = node(0, "a") + node(1, "b") + deployment("cart", [1, 1])
    (pod,) = rows(lose(cluster, "node-1", "--with", "spread=cart", "-o", "rows"), "pods")
    assert pod["successor_node"] == "node-0"


def test_a_change_that_takes_the_room_of_another_service_is_no_advice(lose):
    """The second replica of cart would stand where web has to go."""
    cluster = node(0, "a", cpu="100m") + node(1, "a", cpu="200m") + deployment("web", [1])
    cluster += deployment("cart", [1], spec=", tolerations: [{operator: Exists}]")
    cart = next(row for row in rows(lose(cluster, "node-1", "-o", "rows")) if row["service"] == "shop/cart")
    assert "a second replica (worse for shop/web)" in cart["tried"]
    assert "replica" not in cart["change"]


def test_large_clusters_and_quiet_try_nothing(lose, monkeypatch):
    monkeypatch.setattr(advice, "MOST_PODS", 1)
    assert "→ 0" in lose(CART, "node-1", "--advise")
    monkeypatch.setattr(advice, "advice", None)
    assert "Large cluster: --advise tries" in lose(CART, "node-1")
    assert len(lose(CART, "node-1", "-q", "--advise").splitlines()) <= 2


@pytest.mark.parametrize(("change", "said"), [("pin=cart", "expected CHANGE=WORKLOAD"), ("spread=kart", "cart")])
def test_a_wrong_change_is_named(lose, change, said):
    with pytest.raises(ScenarioError, match=said):
        lose(CART, "node-1", "--with", change)


def test_with_manifests_alone_the_other_pods_stay_where_they_are(lose):
    manifests = "".join(
        part.replace(f" uid: d-{name},", "")
        for name in "abcdef"
        for part in (f"---\n{text}" for text in deployment(name, [0]).split("---\n"))
        if "\nkind: Deployment" in part or "\nkind: Service" in part
    )
    found = rows(lose(NODES + manifests, "node-0", "-o", "rows"))
    assert [(row["change"], row["none_with_change_s"]) for row in found] == [("a second replica", 0)] * 2
