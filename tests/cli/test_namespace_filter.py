"""With ``-n``, the whole cluster is simulated, and the output covers one namespace and cluster-scoped objects."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support import builders

Object = dict[str, Any]
OWN = {"source": "chosen"}
STOP = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["d"]}, "at": "20s"}
EXPECT = ["no_endpoint(*) == 0s", "no_endpoint(blog/*) == 0s", "quorum(blog-raft) == kept", "stuck == 0"]


def served(namespace: str, name: str, nodes: str, *, kind: str = "Deployment", replicas: int = 1) -> list[Object]:
    labels, metadata = {"app": name}, {"name": name, "namespace": namespace}
    allowed = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": list(nodes)}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [allowed]}}}
    pod = {"containers": [{"name": "main", "image": "app"}], "affinity": affinity}
    spec: Object = {"replicas": replicas, "selector": {"matchLabels": labels}}
    spec["template"] = {"metadata": {"labels": labels}, "spec": pod}
    if kind == "StatefulSet":
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}}
        spec |= {"serviceName": name, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    ports = {"selector": labels, "ports": [{"port": 80}]}
    return [
        {"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": ports},
    ]


def cluster(folder: Path, expect: list[str] = EXPECT) -> str:
    """Two namespaces with a path, a group, a channel and data each; all of blog is worse off, and fails with d."""
    objects = [served("news", "web", "a")[0]]
    for name in "abcd":
        amounts = {"cpu": "4", "memory": "8Gi", "pods": "110", "ephemeral-storage": "500Gi"}
        status = {"allocatable": amounts, "capacity": amounts, "conditions": [{"type": "Ready", "status": "True"}]}
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        objects.append({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status})
    default = {"name": "disks", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    objects.append(
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": default,
            "provisioner": "ebs.csi.aws.com",
        }
    )
    model: Object = {name: [] for name in ("paths", "stations", "consensusGroups", "ledgers", "growth")}
    for namespace, nodes, growth in (("shop", "abc", "100Mi"), ("blog", "d", "1Gi")):
        web, group = f"{namespace}/web", f"{namespace}-raft"
        objects += served(namespace, "web", nodes)
        objects += served(namespace, "orderer", nodes, kind="StatefulSet", replicas=len(nodes))
        members = {"namespace": namespace, "podSelector": {"app": "orderer"}}
        channel = {"name": f"{namespace}-orders", "rate": 5, "endorsers": {"org": [web]}, "orderers": group}
        data = {"name": f"{namespace} blocks", "namespace": namespace, "workload": "orderer", "perDay": [growth] * 2}
        model["paths"].append({"name": f"{namespace}-page", "steps": [web], "share": 0.5, **OWN})
        model["stations"].append({"step": web, "serviceTime": "5ms" if namespace == "shop" else "50ms", **OWN})
        model["consensusGroups"].append({"name": group, "protocol": "fabric", **members, **OWN})
        model["ledgers"].append(channel | {"eventPeer": web} | OWN)
        model["growth"].append(data | OWN)
    model["populations"] = [{"name": "users", "latitude": 50, "longitude": 8, "edge": "a", "rate": 20, **OWN}]
    for kind, spec in (("Model", model), ("Scenario", {"horizon": "100s", "faults": [STOP], "expect": expect})):
        objects.append({"apiVersion": "gxsim/v1alpha1", "kind": kind, "spec": spec})
    (file := folder / "cluster.json").write_text(json.dumps(objects))
    return str(file)


def invoke(*words: str) -> Any:
    return CliRunner().invoke(app, list(words), catch_exceptions=False, env={"COLUMNS": "80"})


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> str:
    return cluster(tmp_path_factory.mktemp("cluster"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "subject"),
    [
        ("forecast --paths 100 --horizon 1y", "shop/data-orderer-0"),
        ("quorum", "shop-raft"),
        ("ledger", "shop-orders"),
        ("lose d", "shop"),
        ("paths", "960"),  # requests
        ("run", "no outage"),
    ],
)
def test_headline_rows_and_exit_code_are_of_the_namespace(file: str, command: str, subject: str) -> None:
    result = invoke(*command.split(), "-f", file, "-n", "shop", "-o", "rows")
    document = json.loads(result.stdout)
    rows = [row for table in document["tables"].values() for row in table]
    assert subject in document["answer"][0]
    assert "blog" not in " ".join(document["answer"])
    assert not [row for row in rows if "blog" in str(next(iter(row.values())))]
    assert result.exit_code == 0


@pytest.mark.parametrize("command", ["paths", "quorum", "ledger"])
def test_a_namespace_without_anything_to_answer_is_refused_with_those_that_have_it(file: str, command: str) -> None:
    with pytest.raises(ScenarioError, match="in namespace 'news', only in blog and shop"):
        invoke(command, "-f", file, "-n", "news")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("namespace", "held", "left_out"),
    [("", [False] * 4, []), ("shop", [True, True], EXPECT[1:3]), ("news", [True], EXPECT[:3])],
)
def test_expectations_are_judged_on_the_namespace(file: str, namespace: str, held: list[bool], left_out: list) -> None:
    result = gxsim.run(file, namespace=namespace)
    assert ([verdict.holds for verdict in result.verdicts], list(result.not_judged)) == (held, left_out)


@pytest.mark.slow
def test_a_run_without_any_verdict_says_what_it_has_not_judged(tmp_path: Path) -> None:
    words = ["run", "-f", cluster(tmp_path, EXPECT[1:2]), "--no-report", "--out", str(tmp_path / "out"), "-q", "-n"]
    result = invoke(*words, "shop")
    assert (result.exit_code, "No expectation" in result.stdout, "shop" in result.stdout) == (0, True, True)


def test_what_holds_for_the_whole_cluster_holds_for_each_namespace(tmp_path: Path) -> None:
    assert gxsim.run(cluster(tmp_path, ["stuck == 2", "no_endpoint(*) > 1m"]), namespace="shop").passed


def test_a_misspelt_name_of_another_namespace_stays_an_error(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match="no service matches"):
        gxsim.run(cluster(tmp_path, ["no_endpoint(blog/wbe) == 0s"]), namespace="shop")


@pytest.mark.slow
def test_paths_has_the_advice_of_run_for_the_services_at_which_requests_fail(file: str) -> None:
    of_run = {row["object"]: row for row in gxsim.run(file, advise=True).tables["advice"].rows()}
    assert len(of_run) > 1
    assert list(gxsim.paths(file).tables["advice"].rows()) == [of_run["blog/web"]]


@pytest.mark.slow
def test_following_the_advice_of_paths_shows_a_gain(file: str) -> None:
    text = invoke("paths", "-f", file, "-n", "blog", "--advise", "-v").stdout
    assert "To do:  Widen the nodeSelector or node affinity of blog/web" in text
    options = [word for kind in ("any-node", "replica", "spread") for word in ("--with", f"{kind}=blog/web")]
    fixed = invoke("paths", "-f", file, "-n", "blog", *options).stdout
    assert "no ready endpoint" in " ".join(text.split())
    assert "no ready endpoint" not in " ".join(fixed.split())
    assert "requests" in fixed


@pytest.mark.parametrize(
    "command",
    [
        "place",
        *(
            pytest.param(command, marks=pytest.mark.slow)
            for command in ("headroom", "survive", "drain --all", "whatif --remove-node blog", "optimise", "size")
        ),
    ],
)
def test_a_node_that_is_named_like_another_namespace_keeps_its_rows(command, tmp_path):
    objects = [builders.node(name) for name in ("blog", "other")]
    for key, node in (("shop/web", "blog"), ("blog/feed", "blog"), ("blog/mail", "other")):
        objects += [*builders.running(builders.workload("Deployment", key, 1), [node]), builders.service(key)]
    words = [*command.split(), "-f", str(builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects)))]
    everything = json.loads(invoke(*words, "-o", "rows").stdout)["tables"]
    filtered = json.loads(invoke(*words, "-n", "shop", "-o", "rows").stdout)["tables"]
    for name in {"nodes", "upgrades", "node_loads"} & everything.keys():
        assert [row["node"] for row in filtered[name]] == [row["node"] for row in everything[name]]
    if command == "survive":
        assert "blog" in [row["lost"] for row in filtered["survival"]]
    subjects = [row.get("workload") or row.get("pod") or "" for table in filtered.values() for row in table]
    assert not [subject for subject in subjects if "blog/" in subject]
    assert not re.search(r"^(\w+ )?blog/", invoke(*words, "-n", "shop", "-v").stdout, re.MULTILINE)
