"""Dependencies inferred from manifests, the command that prints them, and snapshots that store them."""

import json
from xml.etree import ElementTree

import pytest

import gxsim
from tests.support.cases.dependencies import deployment, edges, file_of, inferred, mounting, obj, printed, service
from tests.support.messages import Like

NODES = "count=2,cpu=8,memory=16Gi"


def waiting(script):
    init = {"name": "wait", "image": "busybox", "command": ["sh", "-c", script], "env": [{"name": "H", "value": "db"}]}
    return deployment("web", pod={"initContainers": [init]})


DB = [("shop", "Service/db", "answer")]
FROM_SECRET = {"DATABASE_URL": {"secretKeyRef": {"name": "login", "key": "url"}}}
CASES = {
    "variable": (deployment("web", {"DATABASE_HOST": "db"}), DB),
    "envFrom": (deployment("web", envFrom=[{"configMapRef": {"name": "variables"}}]), DB),
    "overridden": (deployment("web", {"DB_HOST": ""}, envFrom=[{"configMapRef": {"name": "variables"}}]), []),
    "secret": (deployment("web", FROM_SECRET), DB),
    "absent secret": (deployment("web", envFrom=[{"secretRef": {"name": "absent"}}]), []),
    "mounted": (mounting({"configMap": {"name": "files"}}), DB),
    "projected": (mounting({"projected": {"sources": [{"secret": {"name": "login"}}]}}), DB),
    "argument": (deployment("web", args=["--store", "db:5432"]), DB),
    "expanded": (deployment("web", {"NAME": "db", "STORE": "http://$(NAME):5432"}), DB),
    "service variable": (deployment("web", args=["$(DB_SERVICE_HOST)"]), DB),
    "other namespace": (deployment("web", {"Q_ADDR": "queue.infra:5432"}), [("infra", "Service/queue", "answer")]),
    "headless": (deployment("web", {"SEEDS": "m-0.members.shop.svc"}), [("shop", "Service/members", "answer")]),
    "off": (deployment("web", {"DB_HOST": "db", "DB_ENABLED": "False"}), []),
    "off elsewhere": (deployment("web", {"DB_HOST": "db"}, envFrom=[{"configMapRef": {"name": "switches"}}]), []),
    "own": (deployment("web", {"SELF_URL": "http://web"}), []),
    "image": (deployment("web", {"RUNS": "db:16"}), []),
    "telemetry": (deployment("web", {"TO": "http://collector:4317"}), [("shop", "Service/collector", "telemetry")]),
    "waits": (waiting("until nc -z $H 5432; do sleep 1; done"), [("shop", "Service/db", "start")]),
    "waits to break": (waiting("while true; do nc -z db 5432 && break; done"), [("shop", "Service/db", "start")]),
    "waits for a name": (waiting("until nslookup db; do sleep 1; done"), [("shop", "Service/db", "start")]),
    "gives up": (waiting("for i in 1 2 3; do nc -z db 5432 && break; done"), DB),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("workload", "expected"), CASES.values(), ids=CASES)
def test_a_workload_needs_the_services_that_its_settings_name(tmp_path, workload, expected):
    assert edges(file_of(tmp_path, workload)) == expected


@pytest.mark.slow_variations
@pytest.mark.parametrize(("workload", "expected"), CASES.values(), ids=CASES)
def test_a_snapshot_gives_the_same_edges_without_any_secret(tmp_path, workload, expected):
    file, plain, shared = file_of(tmp_path, workload), tmp_path / "plain.json", tmp_path / "shared.json"
    printed("snapshot", plain, "-f", file)
    printed("snapshot", shared, "-f", plain, "--anonymise", "--names", tmp_path / "names.json")
    assert edges(plain) == expected
    assert [kind for _, _, kind in edges(shared)] == [kind for _, _, kind in expected]
    assert "hunter2" not in plain.read_text()
    assert not any(word in shared.read_text() for word in ("shop", "members", "DATABASE", "collector"))


def test_a_manifest_beside_a_snapshot_holds_against_what_that_has_saved(tmp_path):
    printed("snapshot", tmp_path / "plain.json", "-f", file_of(tmp_path, CASES["envFrom"][0]))
    (tmp_path / "new.json").write_text(json.dumps(obj("ConfigMap", "variables", data={"DB_HOST": "members"})))
    assert edges(tmp_path / "plain.json", tmp_path / "new.json") == [("shop", "Service/members", "answer")]


def test_the_reason_has_the_host_alone(tmp_path):
    assert [row["why"] for row in inferred(file_of(tmp_path, deployment("web", FROM_SECRET)))] == ["DATABASE_URL is db"]


def test_a_host_that_is_no_service_is_external(tmp_path):
    workload = deployment("web", {"PAY_URL": "https://key@pay.example.org/v1", "NOTE": "admin:1234"})
    assert edges(file_of(tmp_path, workload)) == [("", "External/pay.example.org", "answer")]


def test_numbered_hosts_of_one_variable_stand_in_for_each_other(tmp_path):
    workload = deployment("web", {"BROKERS": "kafka-0:5432,kafka-1:5432", "HOSTS": "db,members"})
    rows = inferred(file_of(tmp_path, workload, service("kafka-0"), service("kafka-1")))
    assert [row["group"] for row in rows] == ["", "BROKERS", "BROKERS", ""]


def test_a_database_that_is_named_after_a_workload_is_a_guess(tmp_path):
    (row,) = inferred(file_of(tmp_path, deployment("orders-service"), service("orders-mongo")))
    assert (row["to"], row["why"]) == ("Service/orders-mongo", Like("guessed ... orders-mongo"))


def test_without_an_edge_needs_are_unknown_but_for_known_software(tmp_path):
    file = file_of(tmp_path, deployment("web"), deployment("cache", image="memcached:1"))
    needs = {row["workload"]: row["needs"] for row in gxsim.graph(file).workloads.rows()}
    assert needs == {"Deployment/cache": "none found", "Deployment/db": "none found", "Deployment/web": "unknown"}


@pytest.mark.slow
@pytest.mark.parametrize("case", ["variable", "waits", "other namespace", "telemetry", "own"])
def test_the_list_given_back_unchanged_changes_no_answer(tmp_path, case):
    file, needs = file_of(tmp_path, CASES[case][0]), tmp_path / "needs.yaml"
    needs.write_text(printed("graph", "-f", file, "-o", "yaml"))
    assert printed("graph", "-f", file, "-f", needs, "-o", "yaml") == needs.read_text()
    without, given = (gxsim.lose(gxsim.load(files, NODES), "deploy/db") for files in ([file], [file, needs]))
    for name in without.tables:
        assert given.table(name).equals(without.table(name))


@pytest.mark.slow
def test_the_list_changes_no_answer_beside_a_scenario_and_its_model(tmp_path):
    needs = tmp_path / "needs.yaml"
    needs.write_text(printed("graph", "gx/node-loss", "-o", "yaml"))
    for ask in (gxsim.graph, gxsim.simulate):
        without, given = ask("gx/node-loss"), ask(["gx/node-loss", needs])
        for name in without.tables:
            assert given.table(name).equals(without.table(name)), name


def test_the_commented_lines_say_that_nothing_is_needed(tmp_path):
    file, needs = file_of(tmp_path, CASES["variable"][0], deployment("other")), tmp_path / "needs.yaml"
    needs.write_text(printed("graph", "-f", file, "-o", "yaml").replace("# - ", "- "))
    assert "all stated" in set(gxsim.graph([file, needs]).table("workloads")["needs"])


@pytest.mark.slow
def test_names_are_data_in_dot_and_svg(tmp_path):
    needs = tmp_path / "needs.json"
    spec = {"needs": [{"from": "Deployment/web", "to": 'External/a"<b>$x^$\\'}]}
    needs.write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": spec}))
    command = ("graph", "-f", file_of(tmp_path, deployment("web")), "-f", needs, "-o")
    assert '"shop/Deployment/web" -> "External/a\\"<b>$x^$\\\\"' in printed(*command, "dot")
    assert ElementTree.fromstring(printed(*command, "svg")).tag.endswith("svg")


def test_a_namespace_that_is_not_there_is_refused(tmp_path):
    with pytest.raises(gxsim.ScenarioError, match="'shop'"):
        gxsim.graph(file_of(tmp_path), namespace="shops")
