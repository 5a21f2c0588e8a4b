"""Without Nodes, ``survive`` and ``lose`` say what goes down, and never that the cluster is safe."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.model.k8s.snapshot_header import FORBIDDEN
from tests.support import builders as b
from tests.support.answers import advises, fixes

WEB = [b.service("shop/web"), *b.running(b.deployment("shop/web", cpu="1"), ["n1", "n2"])]
CART = [b.service("shop/cart"), *b.running(b.deployment("shop/cart", cpu="1"), ["n2"])]
PATH = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "cart", "port": {"number": 80}}}}
ROUTE = b.resource("Ingress", "shop/cart", spec={"rules": [{"host": "pay.example.com", "http": {"paths": [PATH]}}]})


def write(tmp_path, *objects):
    return b.write_list(tmp_path / "cluster.json", b.snapshot(*objects))


def test_survive_and_lose_name_the_same_outages_without_a_downtime(tmp_path):
    path = write(tmp_path, *WEB, *CART, ROUTE)
    survive, lose = gxsim.survive(path), gxsim.lose(path, "n2")
    assert [damage.nodes for damage in survive.unsafe()] == [("n2",)]
    assert (survive.verdict, lose.verdict, survive.never_replaced) == (Verdict.AT_RISK, Verdict.OUTAGE, {})
    for result in (survive, lose):
        down = [(row["object"], row["downtime_s"], row["permanent"]) for row in result.tables["impacts"].rows()]
        assert down == [("shop/pay.example.com", None, False), ("shop/cart", None, False)]
        answer = render(result)
        assert answer.headline.startswith("The snapshot has no Nodes")
        assert "pay.example.com" in answer.headline
        assert advises(answer.risks[0], Remedy.REPLICA_IF_STATELESS)
    assert render(survive).risks[0].why.startswith("Its only replica runs on n2.")


def test_a_user_who_may_not_list_nodes_is_told_what_to_ask_for(tmp_path):
    header = {"gxsim": {"time": "2027-01-01T00:00:00Z", "notListed": {"Node": FORBIDDEN}}}
    content = {"apiVersion": "v1", "kind": "List", "metadata": header, "items": b.snapshot(*WEB, *CART)}
    answer = render(gxsim.survive(b.write_json(tmp_path / "cluster.json", content)))
    assert answer.headline.startswith("You may not list Nodes")
    assert "ClusterRole" in fixes(answer)


def test_without_a_single_point_of_failure_the_verdict_is_unknown(tmp_path):
    result = gxsim.survive(write(tmp_path, *WEB))
    assert (result.verdict, result.is_safe, result.is_unsafe) == (Verdict.UNKNOWN, False, False)


def test_pods_on_one_node_do_not_show_that_the_cluster_has_one_node(tmp_path):
    result = gxsim.survive(write(tmp_path, *CART))
    assert (result.has_one_node, [damage.nodes for damage in result.unsafe()]) == (False, [("n2",)])


def test_check_warns_of_the_same_node(tmp_path):
    findings = gxsim.check(write(tmp_path, *WEB, *CART)).findings
    assert [row["object"] for row in findings.rows() if row["rule"] == "node-loss"] == ["n2"]


def test_the_score_needs_nodes(tmp_path):
    with pytest.raises(ScenarioError, match="not in the input"):
        gxsim.survive(write(tmp_path, *WEB), score=True)


def test_a_daemon_set_keeps_its_pods_although_the_labels_of_the_nodes_are_unknown(tmp_path):
    agent = b.daemon_set("shop/agent", pod_spec={"nodeSelector": {"kubernetes.io/os": "linux"}})
    result = gxsim.survive(write(tmp_path, *WEB, b.service("shop/agent"), *b.running(agent, ["n1", "n2"])))
    assert (result.already_down, result.unsafe()) == ({}, [])
