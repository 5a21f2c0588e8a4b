"""``gxsim snapshot``: a real kubectl lists a recorded cluster, and the file gives the answers of the recording."""

import errno
import json
import os
import pty
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.commands.inputs.snapshot import running_cluster
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.kubectl import Connection, Kubectl
from gxsim.commands.inputs.snapshot.report import snapshot_answer
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.errors import ScenarioError
from gxsim.model.k8s.export_command import EXPORTED_KINDS, KINDS
from gxsim.model.k8s.snapshot_header import FORBIDDEN, LIST_FAILED, UNKNOWN_KIND, SnapshotHeader
from tests.support.answers import advice, foot_of
from tests.support.api_server import OBJECTS, RECORDING, Serve, listed, refused
from tests.support.builders import Object
from tests.support.cases.dependencies import deployment, obj, service
from tests.support.cases.usage import METRICS

PODS = sorted(f"{o['metadata']['namespace']}/{o['metadata']['name']}" for o in OBJECTS if o["kind"] == "Pod")
NODES = [obj["metadata"]["name"] for obj in OBJECTS if obj["kind"] == "Node"]
EMPTY_CLUSTER = [obj for obj in OBJECTS if obj["kind"] in ("Node", "Namespace")]
FEW = ("Node", "Namespace", "Pod", "PodDisruptionBudget", "CSIStorageCapacity")
COMMAND = (sys.executable, "-m", "gxsim", "snapshot")


@pytest.fixture(autouse=True)
def no_retry_delay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gxsim.commands.inputs.snapshot.kubectl.RETRY_DELAYS_S", (0, 0))


@pytest.fixture
def few_kinds(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lists some kinds only, as kubectl starts for each."""
    monkeypatch.setattr(running_cluster, "EXPORTED_KINDS", [kind for kind in EXPORTED_KINDS if kind.name in FEW])


@pytest.fixture
def calls(serve: Serve, kubectl: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[], list[list[str]]]:
    """Gives the process id and the arguments of each call of kubectl, of which a script keeps a record."""
    record, script = tmp_path / "calls", tmp_path / "bin" / "kubectl"
    script.parent.mkdir()
    script.write_text(f'#!/bin/sh\necho $$ "$@" >> {record}\nexec {kubectl} "$@"\n')
    script.chmod(0o755)
    monkeypatch.setenv("PATH", str(script.parent), prepend=os.pathsep)
    return lambda: [line.split() for line in record.read_text().splitlines()]


def names(objects: list[Object], kind: str) -> list[str]:
    return [f"{o['metadata']['namespace']}/{o['metadata']['name']}" for o in objects if o["kind"] == kind]


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders")
def test_a_snapshot_gives_the_answers_of_the_recording(serve: Serve, tmp_path: Path) -> None:
    serve()
    objects, origin = listed()
    assert not any(obj["kind"] in ("Secret", "ConfigMap") for obj in objects)
    path = tmp_path / "cluster.json.gz"
    write_file(objects, replace(origin, time=""), path)  # which is not that of the recording
    starts = [SimulationStart(gxsim.load(file)) for file in (RECORDING, path)]
    for node in NODES:
        expected, answer = (gxsim.lose(start, node, duration_s=420, advise=False) for start in starts)
        for name in expected.tables.keys() - {"fixes"}:
            assert answer.tables[name].columns == expected.tables[name].columns, (node, name)
        for fix, expected_fix in zip(answer.fixes.rows(), expected.fixes.rows(), strict=True):
            # That fix edits the address in a ConfigMap, whose text no snapshot has.
            assert fix == expected_fix or "shared-service" in expected_fix["options"], node


@pytest.mark.slow
@pytest.mark.parametrize("is_anonymised", [False, True])
def test_saved_accounts_tell_tokens_and_missing_accounts(serve: Serve, tmp_path: Path, is_anonymised: bool) -> None:
    default = next(o for o in OBJECTS if o["kind"] == "ServiceAccount" and o["metadata"]["name"] == "default")
    own = {"automountServiceAccountToken": False, "secrets": [{"name": "default-token-x2x4z"}]}
    serve([*EMPTY_CLUSTER, default | own])
    objects, origin = listed()
    if is_anonymised:
        shared = anonymise_snapshot(objects, origin)
        objects, origin = shared.objects, shared.header
    write_file(objects, origin, tmp_path / "cluster.json")
    cluster = gxsim.load(tmp_path / "cluster.json").cluster
    (account,) = (obj for obj, _ in cluster.access_objects)
    assert account["automountServiceAccountToken"] is False
    assert account["secrets"][0]["name"].startswith("default-token-")
    assert cluster.whole_lists == {("ServiceAccount", account["metadata"]["namespace"])}


@pytest.mark.slow
def test_the_command_writes_a_file_and_says_what_to_ask(serve: Serve) -> None:
    serve()
    ours, terminal = pty.openpty()
    done = subprocess.run(COMMAND, stdout=terminal, stderr=subprocess.PIPE, text=True, check=True)
    os.close(terminal)
    os.close(ours)
    lines = Path("cluster.json").read_text().splitlines()
    document = json.loads("\n".join(lines))
    about = document["metadata"]["gxsim"]
    kube_system = next(obj for obj in OBJECTS if obj["metadata"]["name"] == "kube-system")
    assert done.stderr.splitlines()[0] == f"Saved {len(document['items'])} objects from context prod to cluster.json."
    assert foot_of(done.stderr) == {
        "Checked": "Redacted 32 values that could hold credentials. To replace names too, use --anonymise.",
        "Next": "Fail the node with the most pods: gxsim lose srv1117946 -f cluster.json",
    }
    assert len(lines) == len(document["items"]) + 2  # one object in each line
    assert (about["context"], about["cluster"]) == ("prod", kube_system["metadata"]["uid"])
    assert set(about["kinds"]) == {kind.name for kind in EXPORTED_KINDS}
    assert abs(time.time() - time.mktime(time.strptime(about["time"], "%Y-%m-%dT%H:%M:%SZ")) + time.timezone) < 600
    assert "of-the-reader" not in "\n".join(lines)  # the user's token


@pytest.mark.slow
def test_standard_output_takes_the_snapshot_where_it_is_redirected(serve: Serve) -> None:
    serve()
    with open("out.json", "wb") as file:
        done = subprocess.run(COMMAND, stdout=file, stderr=subprocess.PIPE, text=True, check=True)
    items = json.loads(Path("out.json").read_text())["items"]
    assert done.stderr.splitlines()[0] == f"Saved {len(items)} objects from context prod to standard output."
    assert "Next:" not in done.stderr


@pytest.mark.slow
def test_the_line_of_kubectl_brings_the_same_kinds(serve: Serve) -> None:
    serve()
    output = subprocess.run(["kubectl", "get", KINDS, "-A", "-o", "json"], capture_output=True, check=True).stdout
    kinds = {obj["kind"] for obj in json.loads(output)["items"]}
    assert kinds == {obj["kind"] for obj in OBJECTS} & {kind.name for kind in EXPORTED_KINDS if not kind.fields}


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
@pytest.mark.parametrize("may_list", [True, False])
def test_cluster_network_policies_are_saved_where_the_server_has_the_kind(serve: Serve, may_list: bool) -> None:
    plural, version = "clusternetworkpolicies", "policy.networking.k8s.io/v1alpha2"
    policy = {"apiVersion": version, "kind": "ClusterNetworkPolicy", "metadata": {"name": "a"}, "spec": {"priority": 1}}
    server, lines = serve([*EMPTY_CLUSTER, policy], refused={} if may_list else refused(plural)), list[str]()
    server.resources.append((plural, [], version, False, "ClusterNetworkPolicy"))
    objects, _ = listed(say=lines.append)
    assert (policy in objects, any(plural in line for line in lines)) == (may_list, not may_list)


@pytest.mark.slow
def test_few_calls_of_kubectl_list_all_kinds(serve: Serve, calls: Callable[[], list[list[str]]]) -> None:
    """Each may start a login. Kinds that the user may not list cost none."""
    refusals = refused("persistentvolumes", "storageclasses", "csinodes", "csidrivers")
    serve(refused=refusals)
    objects, origin = listed("prod")
    assert {kind.plural.lower() for kind in EXPORTED_KINDS if kind.name in origin.not_listed} == refusals.keys()
    assert sorted(names(objects, "Pod")) == PODS
    assert {call[2] for call in calls() if "," not in call[2] and call[1] != "api-versions"} == {
        "namespaces",
        "pods",
        "leases",
        "events",
        "configmaps",
        "--api-group=policy.networking.k8s.io",
    }
    assert len(calls()) == 9


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
def test_kinds_that_cannot_be_listed_are_named(serve: Serve) -> None:
    serve(unknown=["csistoragecapacities"], refused=refused("poddisruptionbudgets"))
    objects, origin = listed()
    assert origin.not_listed == {"PodDisruptionBudget": FORBIDDEN, "CSIStorageCapacity": UNKNOWN_KIND}
    answer = snapshot_answer(objects, origin, "c.json")
    [forbidden], [unknown] = answer.blocks, answer.foot.not_checked
    assert forbidden.title == "PodDisruptionBudgets: skipped, because listing is forbidden"
    assert forbidden.why.startswith("PodDisruptionBudgets: ")
    assert "CSIStorageCapacities" in unknown


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
def test_without_the_right_to_list_all_pods_a_namespace_is_proposed(serve: Serve) -> None:
    serve(refused=refused("pods"))
    assert "gxsim snapshot -n NAMESPACE" in advice(snapshot_answer(*listed(), ""), "Needs")[0]
    serve(refused=refused("pods", "nodes"))
    with pytest.raises(ScenarioError, match="-n NAMESPACE"):
        listed()


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
@pytest.mark.parametrize("refusals", [{}, refused("namespaces")], ids=["all namespaces", "one namespace"])
def test_one_namespace_comes_with_what_is_in_none(serve: Serve, refusals: dict[str, tuple[int, str]]) -> None:
    serve(refused=refusals)
    objects, origin = listed(namespace="fabric")
    assert names(objects, "Pod") == [name for name in PODS if name.startswith("fabric/")]
    assert sum(obj["kind"] == "Node" for obj in objects) == 4
    assert origin.namespace == "fabric"


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
@pytest.mark.parametrize(
    ("context", "namespace", "problem"),
    [
        ("", "fabrik", "no such namespace; did you mean 'fabric'"),
        ("", "--raw=/api", "--raw=/api.*namespace name"),
        ("--raw=/api", "", "context was not found for specified context: --raw=/api"),
    ],
)
def test_names_that_do_not_exist_are_errors(serve: Serve, context: str, namespace: str, problem: str) -> None:
    serve()
    with pytest.raises(ScenarioError, match=problem):
        listed(context, namespace)


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
def test_long_lists_come_in_pages(serve: Serve, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gxsim.commands.inputs.snapshot.kubectl.PAGE_SIZE", 20)
    server = serve()
    assert names(listed()[0], "Pod") == PODS
    assert server.requests["/api/v1/pods"] == -(-len(PODS) // 20)


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"refused_later": {"pods": (500, "etcdserver: leader changed")}}, "leader changed"),
        ({"refused": {"pods": (500, "etcdserver: request timed out")}}, "etcdserver: request timed out"),
        ({"refused": {"namespaces": (401, "Unauthorized")}}, "You must be logged in to the server"),
        ({"unknown": ["poddisruptionbudgets"]}, "doesn't have a resource type"),
        ({"refused_later": {"pods": (404, "the server could not find the requested resource")}}, "could not find"),
    ],
    ids=["in the middle", "server", "login", "discovery", "proxy"],
)
def test_any_other_error_ends_the_snapshot(
    serve: Serve, monkeypatch: pytest.MonkeyPatch, options: dict[str, Any], message: str
) -> None:
    monkeypatch.setattr("gxsim.commands.inputs.snapshot.kubectl.PAGE_SIZE", 20)
    serve(**options)
    with pytest.raises(ScenarioError, match=message) as error:
        listed()
    assert "\n" not in str(error.value)


@pytest.mark.slow
def test_without_kubectl_the_command_says_what_to_do(serve: Serve, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", os.getcwd())
    done = subprocess.run(COMMAND, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith("error: kubectl: not found on PATH")
    assert f"kubectl get {KINDS}" in done.stderr


EXPIRED = """\
E1224 13:41:36.616710    6219 memcache.go:381] "Couldn't get current server API group list"

The session has expired: run "aws sso login"
Unable to connect to the server: getting credentials: exec: executable aws failed with exit code 255
"""


@pytest.mark.parametrize(
    ("script", "problem"),
    [
        (
            f"cat >&2 <<END\n{EXPIRED}END\nexit 1",
            'The session has expired: run "aws sso login"; Unable to connect to the server: getting credentials: exec: '
            "executable aws failed with exit code 255",
        ),
        ("exit 3", "exit code 3 without a message"),
        (
            "printf 'Please enter Username: '; echo error: EOF >&2; exit 1",
            "the kubeconfig has no credentials for this cluster",
        ),
        (
            "echo Using context prod",
            "expected a list of objects in JSON: JSON is malformed: invalid character (byte 0)",
        ),
    ],
    ids=["a login that fails", "silence", "no login", "no JSON"],
)
def test_what_else_kubectl_says_is_one_line(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, script: str, problem: str
) -> None:
    (tmp_path / "kubectl").write_text(f"#!/bin/sh\n{script}\n")
    (tmp_path / "kubectl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    with pytest.raises(ScenarioError) as error:
        listed("prod")
    assert str(error.value) == f"kubectl get namespaces: {problem}"


def test_what_a_login_asks_for_is_shown_while_it_waits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The login waits until its question was shown, asks again, and then fails: nothing is shown twice."""
    question = "To sign in, open https://example.com/device and enter the code ABCD."
    ask, wait = f"echo '{question}' >&2", f"until [ -e {tmp_path}/shown ]; do sleep 0.05; done"
    (tmp_path / "kubectl").write_text(f"#!/bin/sh\n{ask}\n{wait}\n{ask}\necho denied >&2\nexit 1\n")
    (tmp_path / "kubectl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    said = []

    def say(line: str) -> None:
        said.append(line)
        (tmp_path / "shown").touch()

    with pytest.raises(ScenarioError, match="kubectl get namespaces: denied"):
        listed("prod", say=say)
    assert said[:1] == [question]


@pytest.fixture
def ctrl_c() -> Iterator[None]:
    """Lets Ctrl-C end what a test starts: tests in the background of a shell ignore it, and would hand that on."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.slow
@pytest.mark.usefixtures("ctrl_c")
@pytest.mark.parametrize(("ended_by", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_a_server_that_does_not_answer_can_be_left(
    serve: Serve, calls: Callable[[], list[list[str]]], ended_by: signal.Signals, code: int
) -> None:
    server = serve()
    server.answering.clear()
    Path("cluster.json").write_text("old")
    with subprocess.Popen([*COMMAND, "cluster.json"], stderr=subprocess.PIPE, text=True) as process:
        while not server.requests:
            time.sleep(0.02)
        process.send_signal(ended_by)
        assert process.communicate()[1] == "Stopped; nothing was written.\n"
    assert process.returncode == code
    for pid, *_ in calls():
        with pytest.raises(ProcessLookupError):
            os.kill(int(pid), 0)
    assert [path.read_text() for path in Path().iterdir()] == ["old"]


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
def test_a_node_that_joins_meanwhile_comes_with_its_pods(serve: Serve) -> None:
    joining = NODES[0]
    serve(before={"nodes": [obj for obj in OBJECTS if obj["metadata"]["name"] != joining]})
    said = list[str]()
    objects, _ = listed(say=said.append)
    assert sorted(obj["metadata"]["name"] for obj in objects if obj["kind"] == "Node") == sorted(NODES)
    assert (names(objects, "Pod"), said) == (PODS, [])


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders")
def test_pods_of_a_deleted_node_are_left_out(serve: Serve, tmp_path: Path) -> None:
    deleted, *others = NODES
    serve([obj for obj in OBJECTS if (obj["kind"], obj["metadata"]["name"]) != ("Node", deleted)])
    said = list[str]()
    objects, origin = listed(say=said.append)
    assert said == [f"Skipped: 13 pods on deleted nodes ({deleted})."]
    write_file(objects, origin, tmp_path / "cluster.json")
    assert gxsim.lose(tmp_path / "cluster.json", others[0], duration_s=60, advise=False).tables


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
def test_progress_names_what_is_waited_for(serve: Serve) -> None:
    serve(delay_s=0.3)
    seen = []
    listed(progress=lambda done, missing: seen.append((done, [kind.name for kind in missing])))
    assert seen[0] == (0, ["Namespace"])
    assert (0, ["Node", "Pod", "PodDisruptionBudget", "CSIStorageCapacity"]) in seen


def test_a_file_is_replaced_only_by_a_complete_one(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "cluster.json"
    path.write_text("old")

    def fail(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(ScenarioError, match="cannot be written: No space left on device"):
        write_file(OBJECTS, SnapshotHeader(), path)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["old"]
    monkeypatch.undo()
    write_file(OBJECTS, SnapshotHeader(), path)
    assert json.loads(path.read_text())["items"] == OBJECTS


@pytest.mark.slow
def test_the_names_do_not_go_into_the_file_of_the_snapshot(serve: Serve) -> None:
    command = (*COMMAND, "--anonymise", "--names", "./cluster.json", "cluster.json")
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, "--names are both cluster.json" in done.stderr) == (2, True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "refused"),
    [
        (["cluster.yaml"], "cluster.yaml"),
        (["note/cluster.json"], "note/cluster.json"),
        (["cluster.json", "--anonymise", "--names", "note/names.json"], "note/names.json"),
    ],
    ids=["name", "folder", "folder of the names"],
)
def test_a_file_that_cannot_be_written_is_refused_before_the_cluster_is_asked(
    serve: Serve, files: list[str], refused: str
) -> None:
    Path("note").write_text("no folder")
    done = subprocess.run([*COMMAND, *files], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr.count("\n"), f"{refused}: " in done.stderr) == (2, 1, True)


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
def test_a_kind_that_is_refused_after_its_first_page_is_left_out_whole(
    serve: Serve, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gxsim.commands.inputs.snapshot.kubectl.PAGE_SIZE", 20)
    serve(refused_later={"pods": (403, 'pods is forbidden: User "u" cannot list resource "pods" in API group ""')})
    objects, origin = listed()[:2]
    assert (names(objects, "Pod"), list(origin.not_listed)) == ([], ["Pod"])


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
@pytest.mark.parametrize(
    ("options", "kinds", "said"),
    [
        ({}, {"NodeMetrics", "PodMetrics"}, ""),
        ({"unknown": ["NodeMetrics", "PodMetrics"]}, set(), "usage of nodes and pods (the cluster has no metrics"),
        ({"refused": {"NodeMetrics": (403, "nodes.metrics.k8s.io is forbidden")}}, {"PodMetrics"}, "usage of nodes ("),
        ({"refused": dict.fromkeys(("NodeMetrics", "PodMetrics"), (503, "it is down"))}, set(), "it is down"),
    ],
    ids=["both", "no server", "forbidden", "down"],
)
def test_usage_is_taken_as_far_as_there_is_any(
    serve: Serve, options: dict[str, Any], kinds: set[str], said: str
) -> None:
    serve(**options).objects += METRICS
    lines = list[str]()
    objects, origin = listed(say=lines.append)
    assert {obj["kind"] for obj in objects if "Metrics" in obj["kind"]} == kinds
    forbidden = {"NodeMetrics": FORBIDDEN} if kinds == {"PodMetrics"} else {}
    assert (names(objects, "Pod"), origin.not_listed) == (PODS, forbidden)
    assert [said in line for line in lines] == [True] * bool(said)


@pytest.mark.slow
@pytest.mark.parametrize("may_list", [True, False])
def test_of_config_maps_only_the_services_that_they_name_are_kept(serve: Serve, may_list: bool) -> None:
    workload = deployment("web", envFrom=[{"configMapRef": {"name": "web"}}])
    config_map = obj("ConfigMap", "web", data={"DB_URL": "postgres://admin:hunter2@db/shop"})
    serve([*EMPTY_CLUSTER, workload, service("db"), config_map], refused={} if may_list else refused("configmaps"))
    lines: list[str] = []
    text = json.dumps(listed(say=lines.append)[0])
    assert "hunter2" not in text
    assert ("DB_URL is db" in text) == may_list
    assert any("ConfigMaps" in line for line in lines) != may_list


@pytest.mark.slow
def test_ingresses_are_saved_where_their_classes_are_refused(serve: Serve, monkeypatch: pytest.MonkeyPatch) -> None:
    kinds = [kind for kind in EXPORTED_KINDS if kind.name in (*FEW, "Ingress", "IngressClass")]
    monkeypatch.setattr(running_cluster, "EXPORTED_KINDS", kinds)
    metadata = {"name": "web", "namespace": "fabric", "annotations": {"acme.example/token": "secret"}}
    ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": {}}
    serve([*EMPTY_CLUSTER, ingress], refused=refused("ingressclasses"))
    objects, origin = listed()
    assert ingress | {"metadata": metadata | {"annotations": {}}} in objects
    assert origin.not_listed == {"IngressClass": FORBIDDEN}


@pytest.mark.slow
@pytest.mark.usefixtures("few_kinds")
@pytest.mark.parametrize(
    "options",
    [
        {"refused": {"pods": (504, "the request did not complete")}, "max_failures": 2},
        {"refused_later": {"pods": (500, "etcdserver: leader changed")}, "max_failures": 1},
        {"refused_later": {"pods": (410, "The provided continue parameter is too old")}},
    ],
    ids=["first page", "later page", "pages always expire"],
)
def test_transient_errors_are_retried(serve: Serve, monkeypatch: pytest.MonkeyPatch, options: dict[str, Any]) -> None:
    monkeypatch.setattr("gxsim.commands.inputs.snapshot.kubectl.PAGE_SIZE", 20)
    serve(**options)
    assert names(listed()[0], "Pod") == PODS


@pytest.mark.slow
def test_a_failing_optional_kind_is_skipped_after_bounded_retries(serve: Serve) -> None:
    server = serve(refused={"events": (504, "the request did not complete")})
    objects, origin = listed()
    assert (names(objects, "Pod"), origin.not_listed) == (PODS, {"Event": LIST_FAILED})
    assert server.requests["/api/v1/events"] == 3
    assert "apps/v1" in origin.api_versions
    assert anonymise_snapshot([], origin).header.api_versions == ()


@pytest.mark.slow
def test_a_timeout_on_the_chosen_kubeconfig_keeps_the_previous_file(serve: Serve, tmp_path: Path) -> None:
    chosen, default = serve(), serve()
    (tmp_path / "chosen").write_text(chosen.kubeconfig("staging"))
    chosen.answering.clear()
    Path("cluster.json").write_text("old")
    command = [*COMMAND, "cluster.json", f"--kubeconfig={tmp_path / 'chosen'}", "--request-timeout=1s"]
    done = subprocess.run(command, capture_output=True, check=False)
    assert (done.returncode, Path("cluster.json").read_text()) == (2, "old")
    assert (list(chosen.requests), list(default.requests)) == (["/api/v1/namespaces"], [])


def test_a_hanging_call_is_stopped_without_unix_calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "kubectl").write_text("#!/bin/sh\nexec sleep 600\n")
    (tmp_path / "kubectl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.delattr(os, "killpg")
    monkeypatch.delattr(os, "pread")
    in_cluster = Connection(request_timeout_s=0.01)
    assert in_cluster.flags == []  # --request-timeout would disable the in-cluster configuration
    with Kubectl(in_cluster, print) as runner, pytest.raises(ScenarioError, match="did not finish"):
        runner.get("pods")
