"""Compare two snapshots of one cluster, taken before and after a node failure or a drain.

The failures are recorded from a real control plane (tests/truth/snapshot). Each falsified copy of the second snapshot
has at least one impossible pod, and exactly these pods must be reported.
"""

import copy
import gzip
import json
from collections import Counter
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.case import resolve_case
from gxsim.cli import app
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.report.render import render
from gxsim.commands.studies.validate.backtest import predicted_pods
from gxsim.commands.studies.validate.backtest.compare import (
    AS_PREDICTED,
    DIFFERS,
    NOT_DECIDED,
    OTHER_CAUSE,
    Comparison,
    compare,
)
from gxsim.commands.studies.validate.backtest.predicted_pods import SEEDS, ChangeSimulator, PredictedPods
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.load_options import LoadOptions
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.answers import grid_rows
from tests.support.builders import write_list
from tests.support.later_snapshots import (
    CHANGED_AT,
    drained,
    lost,
    out_of_service,
    owner_kind,
    renew_leases,
    reported_not_ready,
    returned,
    set_ready,
    uncordoned,
)
from tests.support.paths import TESTS
from tests.support.sampling import examples

pytestmark = pytest.mark.every_case

FOLDER = TESTS / "truth" / "snapshot"
LOST, OTHER = json.loads((FOLDER / "about.json").read_text())["lostNode"], "srv1092158"
TYPES = ("PodScheduled", "Initialized", "ContainersReady", "Ready")  # conditions of a pod
Object = dict[str, Any]
PREDICTIONS: dict[str, PredictedPods] = {}
recorded_case = cache(resolve_case)


@pytest.fixture(autouse=True)
def shared(monkeypatch: pytest.MonkeyPatch) -> None:
    """Read each recording once, and predict once what follows from the same changes to the same first snapshot.

    Fewer seeds predict fewer outcomes, so they only make it harder for a pod to be as predicted.
    """
    predict = ChangeSimulator.predict

    def read_once(path: Path | str, options: LoadOptions) -> Case:
        return (recorded_case if Path(path).parent == FOLDER else resolve_case)(path, options)

    def predict_once(runs: ChangeSimulator) -> PredictedPods:
        case, pair = runs.start.case, runs.pair
        before = (*case.digests.values(), case.cluster.disruption_budgets, pair.left_out)
        ended = [(ended, pod, pair.pods[pod] is None) for pod, ended in runs.ended.items()]
        asked = repr((before, runs.changes, ended, pair.after.taken_unix_s, predicted_pods.SEEDS))
        if asked not in PREDICTIONS:
            PREDICTIONS[asked] = predict(runs)
        return copy.deepcopy(PREDICTIONS[asked])

    monkeypatch.setattr("gxsim.commands.studies.validate.backtest.compare.resolve_case", read_once)
    monkeypatch.setattr(ChangeSimulator, "predict", predict_once)
    monkeypatch.setattr(predicted_pods, "SEEDS", examples(SEEDS, few=1))


@pytest.fixture
def all_seeds(shared: None, monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate every seed, for tests of how the outcomes of several runs are merged."""
    monkeypatch.setattr(predicted_pods, "SEEDS", SEEDS)


def file(name: str) -> Path:
    return FOLDER / f"{name}.json.gz"


def objects(name: str = "node_lost_400s") -> list[Object]:
    return json.loads(gzip.decompress(file(name).read_bytes()))["items"]


def pod_of(items: list[Object], name: str) -> Object:
    return next(obj for obj in items if obj["kind"] == "Pod" and obj["metadata"]["name"] == name)


def differing(comparison: Comparison) -> set[str]:
    """The pods that differ, and the workloads that lack one."""
    return {row["pod"] or row["workload"] for row in comparison.pods.rows() if row["verdict"] == DIFFERS}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "evicted", "new"),
    [
        ("healthy", "node_lost_75s", 0, 0),
        ("healthy", "node_lost_400s", 18, 8),
        ("node_lost_75s", "node_lost_400s", 18, 8),
    ],
)
@pytest.mark.usefixtures("all_seeds")
def test_each_pod_of_a_recorded_node_loss_is_as_predicted(before: str, after: str, evicted: int, new: int) -> None:
    comparison = compare(file(before), file(after))
    rows = [row for row in comparison.pods.rows() if row["verdict"] != OTHER_CAUSE]
    assert comparison.good
    assert [row["pod"] for row in rows if row["verdict"] == DIFFERS] == []
    assert sum(row["found"] == "Terminating" for row in rows) == evicted
    assert sum(not row["node"] for row in rows) == new
    assert {row["workload"] for row in comparison.pods.rows() if row["verdict"] == OTHER_CAUSE} == {"default/report"}


def put_back(pod: Object) -> None:
    """Let the evicted *pod* run on its node as if nothing had happened."""
    for name in ("deletionTimestamp", "deletionGracePeriodSeconds"):
        pod["metadata"].pop(name, None)
    set_ready(pod)


def second(pod: Object, node: str) -> Object:
    """Another pod of the same controller that runs on *node*."""
    twin = copy.deepcopy(pod)
    twin["metadata"] |= {"name": f"{pod['metadata']['name']}-2", "uid": f"{pod['metadata']['uid']}-2"}
    twin["spec"]["nodeName"] = node
    put_back(twin)
    return twin


@pytest.mark.slow
@pytest.mark.usefixtures("all_seeds")
def test_evicted_pods_that_are_back_on_the_lost_node_differ(tmp_path: Path) -> None:
    items = objects()
    for name in ("coredns-bddf96cd6-jgv5j", "postgres-1", "node-exporter-2vtqh", "crashing"):
        put_back(pod_of(items, name))
    found = differing(compare(file("healthy"), write_list(tmp_path / "after.json", items)))
    assert found == {
        "kube-system/coredns-bddf96cd6-jgv5j",  # of a Deployment
        "backend-mainnet/postgres-1",  # of a StatefulSet
        "monitoring/node-exporter-2vtqh",  # of a DaemonSet
        "default/crashing",  # a bare pod
    }


@pytest.mark.slow
@pytest.mark.usefixtures("all_seeds")
def test_pods_that_are_one_too_many_or_missing_differ(tmp_path: Path) -> None:
    items = objects()
    items += [second(pod_of(items, name), OTHER) for name in ("coredns-bddf96cd6-jgv5j", "promtail-n54z6")]
    for name in ("metrics-server-6bbf5b444d-gffp8", "outbox-submitter-7648f4db78-l5mhx", "grafana-76b4d95577-ns7cj"):
        items.remove(pod_of(items, name))
    found = differing(compare(file("healthy"), write_list(tmp_path / "after.json", items)))
    # As others were placed beside pods that are gone, some of their nodes cannot be explained any more.
    assert found >= {
        "kube-system/coredns-bddf96cd6-jgv5j-2",
        "monitoring/promtail-n54z6-2",
        "kube-system/metrics-server",  # its replacement
        "backend-mainnet/outbox-submitter",  # one of the four that the quota lets in
        "monitoring/grafana-76b4d95577-ns7cj",  # the loss does not touch it
    }


@pytest.mark.slow
def test_a_new_pod_on_a_node_that_the_scheduler_does_not_choose_differs(tmp_path: Path) -> None:
    items = objects()
    pod_of(items, "local-path-provisioner-f879d4996-j58hp")["spec"]["nodeName"] = "srv1117946"
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
    assert differing(comparison) == {"kube-system/local-path-provisioner-f879d4996-j58hp"}
    row = next(row for row in comparison.pods.rows() if row["verdict"] == DIFFERS)
    assert row["why"] == f"kube-scheduler may choose {OTHER}"


@pytest.mark.slow
def test_the_choice_of_another_scheduler_is_not_decided(tmp_path: Path) -> None:
    items = objects()
    pod_of(items, "local-path-provisioner-f879d4996-j58hp")["spec"] |= {
        "nodeName": "srv1117946",
        "schedulerName": "own",
    }
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
    assert comparison.good
    assert [row["workload"] for row in comparison.pods.rows() if row["verdict"] == NOT_DECIDED] == [
        "kube-system/local-path-provisioner"
    ]


def scale(items: list[Object], name: str, replicas: int) -> None:
    for obj in items:
        if obj["kind"] in ("Deployment", "ReplicaSet") and obj["metadata"]["name"].startswith(name):
            obj["spec"]["replicas"] = replicas


@pytest.mark.slow
def test_what_something_else_changed_is_named_and_not_counted(tmp_path: Path) -> None:
    items = objects()
    items.remove(pod_of(items, "grafana-76b4d95577-ns7cj"))
    scale(items, "grafana", 0)
    loki = pod_of(items, "loki-dbd9d4d88-2xd52")
    items.remove(loki)
    items.append(second(loki, OTHER))
    items[-1]["metadata"]["ownerReferences"][0]["uid"] = "another ReplicaSet's"
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
    assert differing(comparison) == set()
    others = [row for row in comparison.pods.rows() if row["verdict"] == OTHER_CAUSE]
    assert {(row["workload"], row["why"]) for row in others if row["kind"] == "Deployment"} == {
        ("monitoring/grafana", "scaled from 1 to 0"),
        ("monitoring/loki", "rolled out to a new revision"),
    }


@pytest.mark.slow
def test_files_in_the_wrong_order_are_swapped() -> None:
    comparison = compare(file("node_lost_75s"), file("healthy"))
    assert comparison.swapped
    assert Path(comparison.before).name == "healthy.json.gz"
    assert comparison.good


@pytest.mark.slow
def test_a_document_is_the_same_however_the_paths_are_written(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(FOLDER)
    options = ["validate", "-o", "json"]
    typed, absolute = (
        CliRunner().invoke(app, [*options, *(str(folder / file(name).name) for name in ("healthy", "node_lost_75s"))])
        for folder in (Path(), FOLDER)
    )
    assert json.loads(typed.stdout)["before"] == "healthy.json.gz"
    assert typed.stdout == absolute.stdout


def other_cluster(items: list[Object]) -> None:
    for obj in items:
        obj["metadata"]["uid"] = f"other-{obj['metadata'].get('uid')}"


def nothing(items: list[Object]) -> None:
    pass


def without_nodes(items: list[Object]) -> None:
    items[:] = [obj for obj in items if obj["kind"] != "Node"]


def without_workloads(items: list[Object]) -> None:
    items[:] = [obj for obj in items if obj["kind"] in ("Node", "Pod")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "problem"),
    [
        (other_cluster, "Namespace kube-system.* uid"),
        (nothing, "after.json: .*healthy.json.gz"),
        (without_nodes, "after.json.* node"),
        (without_workloads, "after.json: no workloads"),
    ],
)
def test_files_that_cannot_be_compared_are_refused(
    tmp_path: Path, change: Callable[[list[Object]], None], problem: str
) -> None:
    items = objects("healthy")
    change(items)
    with pytest.raises(ScenarioError, match=problem):
        compare(file("healthy"), write_list(tmp_path / "after.json", items))


@pytest.mark.slow
def test_the_command_says_how_many_pods_are_as_predicted_and_exits_with_1_for_a_difference(tmp_path: Path) -> None:
    items = objects("node_lost_75s")
    good = CliRunner().invoke(app, ["validate", str(file("healthy")), str(file("node_lost_75s"))])
    assert "86 of 86" in good.output.splitlines()[0]
    assert good.exit_code == 0
    put_back(pod_of(items, "postgres-1"))
    after = write_list(tmp_path / "after.json", items)
    wrong = CliRunner().invoke(app, ["validate", str(file("healthy")), str(after), "-o", "json"])
    assert wrong.exit_code == 1
    comparison = compare(file("healthy"), after)
    answer = render(comparison)
    assert answer.verdict is Verdict.AT_RISK
    assert answer.headline.startswith(f"{comparison.pods.columns['verdict'].count(DIFFERS)} of ")
    assert grid_rows(answer.table)[0]["Pod"].startswith("backend-mainnet/")
    assert json.loads(wrong.output)["good"] is False


@pytest.mark.slow
def test_a_kind_that_the_first_snapshot_lacks_is_a_caveat(tmp_path: Path) -> None:
    files = []
    for number, items in enumerate((objects("healthy"), drained(objects("healthy"), LOST))):
        items = [obj for obj in items if obj["kind"] != "PodDisruptionBudget"]
        files.append(str(write_list(tmp_path / f"{number}.json", items)))
    result = CliRunner().invoke(app, ["validate", *files], env={"COLUMNS": "200"})
    assert "PodDisruptionBudgets" in result.output


@pytest.mark.slow
def test_one_snapshot_alone_is_no_recording(tmp_path: Path) -> None:
    note, recording = tmp_path / "notes.txt", FOLDER / "strict_validation.json"
    note.write_text("drained at noon")
    for others, problem in (
        ([], "healthy.json.gz: "),
        ([str(tmp_path / "after.json")], "after.json: no such file"),
        ([str(note)], "notes.txt: "),
        ([str(recording)], "strict_validation.json: "),
    ):
        result = CliRunner().invoke(app, ["validate", str(file("healthy")), *others])
        assert isinstance(result.exception, ScenarioError)
        assert problem in str(result.exception)


@pytest.mark.slow
def test_a_snapshot_may_be_a_folder_with_a_file_for_each_kind(tmp_path: Path) -> None:
    folders = [tmp_path / "before", tmp_path / "after"]
    for folder, name in zip(folders, ("healthy", "node_lost_75s"), strict=True):
        folder.mkdir()
        items = objects(name)
        for kind in {obj["kind"] for obj in items}:
            write_list(folder / f"{kind}.json", [obj for obj in items if obj["kind"] == kind])
    result = CliRunner().invoke(app, ["validate", *map(str, folders)])
    assert "86 of 86" in result.output
    assert result.exit_code == 0


@pytest.mark.slow
def test_files_of_which_nothing_is_compared_are_refused(tmp_path: Path) -> None:
    items = objects("healthy")
    for obj in items:
        obj["metadata"].pop("uid", None)
        obj["metadata"].pop("resourceVersion", None)
    without_uids = str(write_list(tmp_path / "without_uids.json", items))
    three = [str(file(name)) for name in ("healthy", "node_lost_75s", "node_lost_400s")]
    for files in (three, [without_uids, without_uids]):
        result = CliRunner().invoke(app, ["validate", *files])
        assert isinstance(result.exception, ScenarioError)
        assert "gxsim snapshot" in str(result.exception)


@pytest.mark.slow
@pytest.mark.usefixtures("all_seeds")
def test_a_drain_by_the_documented_rules_is_as_predicted(tmp_path: Path) -> None:
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", drained(objects("healthy"), LOST)))
    rows = list(comparison.pods.rows())
    assert [row["pod"] for row in rows if row["verdict"] == DIFFERS] == []
    assert list(comparison.nodes.rows()) == [{"node": LOST, "change": "drained", "ago_s": 300.0}]
    assert sum(row["found"] == "gone" for row in rows) == 16
    new = Counter((row["kind"], row["found"]) for row in rows if not row["node"])
    assert new == {("Deployment", "Ready"): 8, ("StatefulSet", "Pending"): 7}  # their volumes are on the node
    stay = {row["workload"] for row in rows if row["found_node"] == LOST}
    budgets_allow_none = {"backend-mainnet/outbox-submitter", "backend-mainnet/projector"}
    assert stay == {"monitoring/node-exporter", "monitoring/promtail", *budgets_allow_none}


@pytest.mark.slow
def test_evicted_pods_may_take_their_grace_period_to_end(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "tests.support.later_snapshots.TAKEN_AT", "2026-12-17T17:30:10.000000Z"
    )  # 10 s after the eviction
    items = drained(objects("healthy"), LOST)
    for name in ("postgres-1", "chaincode-6fd655fb7-4w8dk"):
        ending = pod_of(objects("healthy"), name)
        ending["metadata"] |= {"deletionTimestamp": "2026-12-17T17:30:30Z", "deletionGracePeriodSeconds": 30}
        items[:] = [obj for obj in items if obj["metadata"]["name"] != name] + [ending]
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
    assert differing(comparison) == set()
    assert comparison.pods.columns["found"].count("Terminating") == 2


@pytest.mark.slow
@pytest.mark.usefixtures("all_seeds")
def test_what_no_drain_does_differs(tmp_path: Path) -> None:
    items = drained(objects("healthy"), LOST)
    items.append(pod_of(objects("healthy"), "chaincode-6fd655fb7-4w8dk"))  # not evicted
    items.remove(pod_of(items, "projector-79c6464979-6qwhl"))  # although its budget allows no eviction
    pods = [obj for obj in items if obj["kind"] == "Pod"]
    new = next(pod for pod in pods if pod["metadata"]["name"].startswith("metrics-server-6bbf5b444d-"))
    new["spec"]["nodeName"] = LOST  # although it is cordoned
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
    why = {row["pod"]: row["why"] for row in comparison.pods.rows() if row["verdict"] == DIFFERS}
    assert why.keys() == {
        "fabric/chaincode-6fd655fb7-4w8dk",
        "backend-mainnet/projector-79c6464979-6qwhl",
        f"kube-system/{new['metadata']['name']}",
    }
    assert "PDB projector" in why["backend-mainnet/projector-79c6464979-6qwhl"]


@pytest.mark.slow
def test_no_rollout_excuses_a_pod_on_a_drained_node(tmp_path: Path) -> None:
    """Its workload has another template since the first snapshot, so that its pods are new anyhow."""
    items = drained(objects("healthy"), OTHER)
    pod = next(obj for obj in items if obj["metadata"]["name"].startswith("api-gateway") and obj["kind"] == "Pod")
    deployment = next(
        obj
        for obj in items
        if obj["kind"] == "Deployment"
        and (obj["metadata"]["namespace"], obj["metadata"]["name"]) == (pod["metadata"]["namespace"], "api-gateway")
    )
    deployment["metadata"]["generation"] = 9
    deployment["spec"]["template"]["spec"]["containers"][0]["image"] = "api-gateway:v2"
    new = copy.deepcopy(pod)
    new["metadata"] |= {"name": "api-gateway-5d9c-new", "uid": "5d9c", "creationTimestamp": CHANGED_AT}
    new["spec"]["nodeName"] = OTHER
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", [*items, new]))
    assert f"{pod['metadata']['namespace']}/api-gateway-5d9c-new" in differing(comparison)


@pytest.mark.slow
def test_anonymised_snapshots_are_compared_alike(tmp_path: Path) -> None:
    """Those that replaced names otherwise are refused, with what to do."""
    before = anonymise_snapshot(objects("healthy"), SnapshotHeader())
    after, other = (anonymise_snapshot(objects(), SnapshotHeader(), known) for known in (before.replacements, None))
    files = [write_list(tmp_path / f"{n}.json", one.objects) for n, one in enumerate((before, after, other))]
    comparison = compare(files[0], files[1])
    assert differing(comparison) == set()
    assert Counter(comparison.pods.columns["verdict"]) == {AS_PREDICTED: 94, OTHER_CAUSE: 4}
    with pytest.raises(ScenarioError, match=r"--anonymise .* --names FILE"):
        compare(files[0], files[2])


@pytest.mark.slow
def test_pods_of_one_namespace_do_not_tell_which_nodes_are_best(tmp_path: Path) -> None:
    files = []
    for name in ("healthy", "node_lost_400s"):
        items = [obj for obj in objects(name) if obj["metadata"].get("namespace") in (None, "backend-mainnet")]
        files.append(write_list(tmp_path / f"{name}.json", items))
    comparison = compare(*files)
    verdicts = Counter(row["verdict"] for row in comparison.pods.rows() if not row["node"])
    assert comparison.good
    assert verdicts[AS_PREDICTED] + verdicts[NOT_DECIDED] == 4


@pytest.mark.slow
@pytest.mark.parametrize("limited", [0, 1])
def test_pods_of_namespaces_that_one_file_does_not_cover_are_not_compared(tmp_path: Path, limited: int) -> None:
    """As after ``kubectl get all -n backend-mainnet``: the others are neither deleted nor new."""
    files = []
    for number, name in enumerate(("healthy", "node_lost_400s")):
        items = [
            obj
            for obj in objects(name)
            if number != limited or obj["metadata"].get("namespace") in (None, "backend-mainnet")
        ]
        files.append(write_list(tmp_path / f"{name}.json", items))
    comparison = compare(*files)
    assert differing(comparison) == set()
    assert {row["workload"].partition("/")[0] for row in comparison.pods.rows()} == {"backend-mainnet"}
    (names,) = comparison.left_out.values()
    assert comparison.left_out.keys() == {str(files[limited])}
    assert names >= {"kube-system", "monitoring", "fabric"}
    document = json.loads(CliRunner().invoke(app, ["validate", *map(str, files), "-o", "json"]).output)
    assert document["notCompared"] == {files[limited].name: sorted(names)}
    caveat = render(comparison).foot.not_checked[0]
    assert min(names) in caveat
    assert files[limited].name in caveat


def test_files_of_different_namespaces_are_refused(tmp_path: Path) -> None:
    files = []
    for name, namespace in (("healthy", "monitoring"), ("node_lost_400s", "fabric")):
        items = [obj for obj in objects(name) if obj["metadata"].get("namespace") in (None, namespace)]
        files.append(write_list(tmp_path / f"{name}.json", items))
    with pytest.raises(ScenarioError, match=r"fabric.* monitoring"):
        compare(*files)


@pytest.mark.slow
def test_a_node_that_is_back_gets_its_pods_again(tmp_path: Path) -> None:
    after = write_list(tmp_path / "after.json", returned(objects(), LOST))
    comparison = compare(file("node_lost_400s"), after)
    assert differing(comparison) == set()
    assert list(comparison.nodes.rows()) == [{"node": LOST, "change": "back", "ago_s": 300.0}]
    new = Counter((row["kind"], row["found"]) for row in comparison.pods.rows() if not row["node"])
    assert new == {("StatefulSet", "Ready"): 7, ("Deployment", "Ready"): 2}  # two that the quota had kept back


@pytest.mark.slow
def test_a_node_that_is_out_of_service_lets_its_pods_go(tmp_path: Path) -> None:
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", out_of_service(objects(), LOST)))
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["lost", "tainted"]
    found = Counter((row["kind"], row["found"]) for row in comparison.pods.rows() if row["node"] == LOST)
    assert found == {
        ("Deployment", "gone"): 10,
        ("StatefulSet", "gone"): 7,
        ("DaemonSet", "gone"): 2,
        ("Pod", "gone"): 1,
    }


@pytest.mark.slow
@pytest.mark.parametrize(("ends_pods", "found"), [(True, {"gone": 18}), (False, {"Terminating": 18})])
def test_a_node_whose_kubelet_reports_not_ready_loses_its_pods(
    tmp_path: Path, *, ends_pods: bool, found: dict[str, int]
) -> None:
    after = write_list(tmp_path / "after.json", reported_not_ready(objects(), LOST, ends_pods=ends_pods))
    comparison = compare(file("healthy"), after)
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["not ready"]
    evicted = [row for row in comparison.pods.rows() if row["node"] == LOST and row["found"] in ("gone", "Terminating")]
    assert Counter(row["found"] for row in evicted) == found


@pytest.mark.slow
def test_a_node_whose_kubelet_is_ready_again_gets_its_pods(tmp_path: Path) -> None:
    before = write_list(tmp_path / "before.json", reported_not_ready(objects(), LOST, ends_pods=False))
    comparison = compare(before, write_list(tmp_path / "after.json", returned(objects(), LOST)))
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["back"]


def before_maintenance() -> list[Object]:
    """The healthy cluster without budgets, so that a drain ends, and without the kinds that move no pod."""
    omitted = ("PodDisruptionBudget", "Event", "EndpointSlice", "NetworkPolicy", "Service", "Ingress")
    items = [obj for obj in objects("healthy") if obj["kind"] not in omitted]
    for node in (obj for obj in items if obj["kind"] == "Node"):
        node["status"]["nodeInfo"]["bootID"] = "5f0a7a6c-8d5e-4f43-9d53-0f3f1d1c2b6e"
    return items


@pytest.mark.slow
@pytest.mark.parametrize("is_anonymised", [False, True])
def test_a_node_that_was_drained_rebooted_and_uncordoned_is_as_predicted(
    tmp_path: Path, *, is_anonymised: bool
) -> None:
    states = [before_maintenance(), uncordoned(drained(before_maintenance(), LOST), LOST)]
    if is_anonymised:
        known = anonymise_snapshot(states[0], SnapshotHeader()).replacements
        states = [anonymise_snapshot(items, SnapshotHeader(), known).objects for items in states]
    comparison = compare(*(write_list(tmp_path / f"{n}.json", items) for n, items in enumerate(states)))
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["drained and uncordoned", "rebooted"]
    assert comparison.nodes.columns["ago_s"] == [300.0, 120.0]
    node = comparison.nodes.columns["node"][0]
    new = Counter((row["kind"], row["found_node"] == node) for row in comparison.pods.rows() if not row["node"])
    assert new == {("Deployment", False): 10, ("StatefulSet", True): 7}  # their volumes are on the node


@pytest.mark.slow
def test_other_nodes_may_be_rebooted_beside_a_drain(tmp_path: Path) -> None:
    after = uncordoned(drained(before_maintenance(), LOST), LOST)
    node = next(obj for obj in after if obj["kind"] == "Node" and obj["metadata"]["name"] == OTHER)
    node["status"]["nodeInfo"]["bootID"] = "b0a7c1de-0f5e-4a43-8d53-1f3f1d1c2b6e"
    files = write_list(tmp_path / "before.json", before_maintenance()), write_list(tmp_path / "after.json", after)
    comparison = compare(*files)
    assert differing(comparison) == set()
    assert Counter(comparison.nodes.columns["change"]) == {"drained and uncordoned": 1, "rebooted": 2}


@pytest.mark.slow
@pytest.mark.usefixtures("all_seeds")
def test_claims_that_are_new_do_not_disturb(tmp_path: Path) -> None:
    items = objects()
    new = second(pod_of(items, "postgres-1"), OTHER)
    new["metadata"] |= {"name": "own-0", "ownerReferences": [], "creationTimestamp": "2026-12-17T17:23:00Z"}
    new["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "new"}}]
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", [*items, new]))
    assert comparison.good


@pytest.mark.slow
def test_a_pod_that_waited_for_the_uncordoned_node_although_others_fit_it_differs(tmp_path: Path) -> None:
    items = uncordoned(drained(before_maintenance(), LOST), LOST)
    new = next(obj for obj in items if obj["metadata"]["name"].startswith("coredns-") and obj["kind"] == "Pod")
    new["spec"]["nodeName"], new["status"]["startTime"] = LOST, "2026-12-17T17:33:10Z"
    files = write_list(tmp_path / "before.json", before_maintenance()), write_list(tmp_path / "after.json", items)
    assert differing(compare(*files)) == {f"kube-system/{new['metadata']['name']}"}


@pytest.mark.slow
def test_a_node_that_one_workload_left_was_drained_only_if_named(tmp_path: Path) -> None:
    kept = {"Deployment": "coredns", "ReplicaSet": "coredns-bddf96cd6", "Pod": "coredns-bddf96cd6-"}
    before = [
        obj
        for obj in before_maintenance()
        if obj["kind"] in ("Node", "Namespace", "Lease")
        or (obj["kind"] in kept and obj["metadata"]["name"].startswith(kept[obj["kind"]]))
    ]
    after = drained(before, LOST)
    for node in (obj for obj in after if obj["kind"] == "Node"):
        node["spec"] = {}
    files = write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after)
    with pytest.raises(ScenarioError, match=f"--drained {LOST}"):
        compare(*files)
    comparison = compare(*files, drained=LOST)
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["drained and uncordoned"]
    with pytest.raises(ScenarioError, match=r"--drained: .*worker-9"):
        compare(*files, drained="worker-9")


@pytest.mark.slow
def test_nodes_that_were_drained_in_turn_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    first = uncordoned(drained(before_maintenance(), LOST), LOST)
    monkeypatch.setattr("tests.support.later_snapshots.CHANGED_AT", "2026-12-17T17:34:00Z")
    files = write_list(tmp_path / "before.json", before_maintenance()), tmp_path / "after.json"
    with pytest.raises(ScenarioError, match="take a snapshot after each node"):
        compare(files[0], write_list(files[1], drained(first, OTHER)))


def without_stateful_sets(items: list[Object]) -> list[Object]:
    """*items* without the pods that wait for a lost node, and so tell a loss from a drain."""
    sets = {obj["metadata"]["uid"] for obj in items if obj["kind"] == "StatefulSet"}
    owners = {id(obj): {owner["uid"] for owner in obj["metadata"].get("ownerReferences", ())} for obj in items}
    return [obj for obj in items if obj["kind"] != "StatefulSet" and not owners[id(obj)] & sets]


@pytest.mark.slow
def test_nodes_that_were_drained_and_rebooted_in_turn_are_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As kured does it: alone, each may as well have been lost for some minutes."""
    before = without_stateful_sets(before_maintenance())
    first = uncordoned(drained(before, LOST), LOST)
    files = write_list(tmp_path / "before.json", before), tmp_path / "after.json"
    comparison = compare(files[0], write_list(files[1], first))
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["drained or lost", "rebooted"]
    for name, time in (("CHANGED_AT", "40:00"), ("UNCORDONED_AT", "43:00"), ("TAKEN_AT", "45:00.000000")):
        monkeypatch.setattr(f"tests.support.later_snapshots.{name}", f"2026-12-17T17:{time}Z")
    with pytest.raises(ScenarioError, match="take a snapshot after each node"):
        compare(files[0], write_list(files[1], uncordoned(drained(first, OTHER), OTHER)))


@pytest.mark.slow
def test_a_node_that_was_uncordoned_since_the_first_snapshot_takes_pods_of_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As with a snapshot after each drain."""
    first = drained(before_maintenance(), LOST)
    for name, time in (("UNCORDONED_AT", "37:00"), ("CHANGED_AT", "40:00"), ("TAKEN_AT", "45:00.000000")):
        monkeypatch.setattr(f"tests.support.later_snapshots.{name}", f"2026-12-17T17:{time}Z")
    after = write_list(tmp_path / "after.json", drained(uncordoned(first, LOST), OTHER))
    comparison = compare(write_list(tmp_path / "before.json", first), after)
    assert differing(comparison) == set()
    changes = {(row["node"], row["change"]) for row in comparison.nodes.rows()}
    assert changes == {(LOST, "uncordoned"), (LOST, "rebooted"), (OTHER, "drained")}
    new = [row["found_node"] for row in comparison.pods.rows() if not row["node"] and row["kind"] == "Deployment"]
    assert LOST in new


@pytest.mark.slow
@pytest.mark.parametrize(("is_uncordoned", "drain"), [(False, "drained"), (True, "drained and uncordoned")])
def test_a_node_that_was_drained_before_it_was_lost_lost_no_pod_by_force(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_uncordoned: bool, drain: str
) -> None:
    before = without_stateful_sets(before_maintenance())
    after = drained(before, LOST)
    monkeypatch.setattr("tests.support.later_snapshots.TAKEN_AT", "2026-12-17T17:44:00.000000Z")
    renew_leases(after, LOST)
    node = next(obj for obj in after if obj["kind"] == "Node" and obj["metadata"]["name"] == LOST)
    if is_uncordoned:
        node["spec"] = {}
    ready = next(c for c in node["status"]["conditions"] if c["type"] == "Ready")
    ready |= {"status": "Unknown", "lastTransitionTime": "2026-12-17T17:40:00Z"}
    for pod in (obj for obj in after if obj["kind"] == "Pod" and obj["spec"].get("nodeName") == LOST):
        next(c for c in pod["status"]["conditions"] if c["type"] == "Ready")["status"] = "False"
    comparison = compare(write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after))
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == [drain, "lost"]
    evicted = [row for row in comparison.pods.rows() if row["node"] == LOST and row["found"] == "gone"]
    assert Counter(row["verdict"] for row in evicted) == {AS_PREDICTED: 11}


@pytest.mark.slow
def test_a_drain_shows_although_budgets_held_some_pods_until_the_node_was_rebooted(tmp_path: Path) -> None:
    before = objects("healthy")
    for node in (obj for obj in before if obj["kind"] == "Node"):
        node["status"]["nodeInfo"]["bootID"] = "5f0a7a6c-8d5e-4f43-9d53-0f3f1d1c2b6e"
    before = without_stateful_sets(before)
    after = uncordoned(drained(before, LOST), LOST)
    comparison = compare(write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after))
    assert differing(comparison) == set()
    assert comparison.nodes.columns["change"] == ["drained and uncordoned", "rebooted"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("replicas", "why"),
    [
        (0, r"only pods of Deployment kube-system/metrics-server \(scaled from 1 to 0\) left it$"),
        (1, f"most of its pods are still there.* add --drained {LOST}$"),
    ],
)
def test_a_cordoned_node_was_not_drained_if_a_pod_left_it_by_something_else(
    tmp_path: Path, replicas: int, why: str
) -> None:
    items = objects("healthy")
    renew_leases(items)
    node = next(obj for obj in items if obj["kind"] == "Node" and obj["metadata"]["name"] == LOST)
    node["spec"]["unschedulable"] = True
    items.remove(next(obj for obj in items if obj["kind"] == "Pod" and obj["metadata"]["name"].startswith("metrics-")))
    scale(items, "metrics-server", replicas)
    with pytest.raises(ScenarioError, match=f"{LOST} was cordoned, but {why}"):
        compare(file("healthy"), write_list(tmp_path / "after.json", items))


@pytest.mark.slow
def test_a_node_that_was_away_for_a_while_loses_its_pods_only_if_that_was_long(tmp_path: Path) -> None:
    rebooted = objects("healthy")
    renew_leases(rebooted)
    node = next(obj for obj in rebooted if obj["kind"] == "Node" and obj["metadata"]["name"] == LOST)
    next(c for c in node["status"]["conditions"] if c["type"] == "Ready")["lastTransitionTime"] = CHANGED_AT
    for items, moved in ((rebooted, 0), (returned(objects(), LOST), 18)):
        comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
        assert differing(comparison) == set()
        assert comparison.nodes.columns["change"] == ["away for a while"]
        assert comparison.pods.columns["found"].count("gone") == moved


@pytest.mark.slow
def test_a_drain_hours_after_another_node_was_tainted_is_as_predicted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """``kubectl taint`` writes no time: it may have been at once after the first snapshot."""
    monkeypatch.setattr("tests.support.later_snapshots.CHANGED_AT", "2026-12-17T20:30:00Z")
    monkeypatch.setattr("tests.support.later_snapshots.TAKEN_AT", "2026-12-17T20:35:00.000000Z")
    tainted = objects("healthy")
    node = next(obj for obj in tainted if obj["kind"] == "Node" and obj["metadata"]["name"] == OTHER)
    node["spec"]["taints"] = [{"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}]
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", drained(tainted, LOST)))
    assert differing(comparison) == set()
    assert list(comparison.nodes.rows()) == [
        {"node": OTHER, "change": "tainted", "ago_s": None},
        {"node": LOST, "change": "drained", "ago_s": 300.0},
    ]
    assert comparison.pods.columns["found"].count("gone") == 16


@pytest.mark.slow
def test_pods_of_a_node_that_is_drained_later_are_there_until_then(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They decide where the scheduler puts the pods of the first node, some of which have to move again."""
    first = drained(before_maintenance(), LOST)
    monkeypatch.setattr("tests.support.later_snapshots.CHANGED_AT", "2026-12-17T17:34:00Z")
    files = write_list(tmp_path / "before.json", before_maintenance()), tmp_path / "after.json"
    comparison = compare(files[0], write_list(files[1], drained(first, "srv1117946")))
    assert differing(comparison) == set()
    assert list(comparison.nodes.rows()) == [
        {"node": LOST, "change": "drained", "ago_s": 300.0},
        {"node": "srv1117946", "change": "drained", "ago_s": 60.0},
    ]


@pytest.mark.slow
def test_a_stuck_pod_that_was_deleted_by_force_has_its_successor(tmp_path: Path) -> None:
    """After ``kubectl delete pod orderer0-0 --force`` its volume, which is on the lost node, still keeps it there."""
    items = objects()
    stuck = pod_of(items, "orderer0-0")
    new = second(stuck, "")
    new["metadata"] |= {"name": "orderer0-0", "creationTimestamp": "2026-12-17T17:23:00Z"}
    new["status"] = {"phase": "Pending"}
    del new["spec"]["nodeName"]
    items.remove(stuck)
    without = compare(file("healthy"), write_list(tmp_path / "without.json", items))
    assert differing(without) == {"fabric/orderer0"}
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", [*items, new]))
    assert differing(comparison) == set()
    rows = [(row["found"], row["verdict"]) for row in comparison.pods.rows() if row["pod"].endswith("/orderer0-0")]
    assert rows == [("Pending", AS_PREDICTED), ("gone", OTHER_CAUSE)]


@pytest.mark.slow
def test_pods_that_a_kubelet_evicted_are_no_difference(tmp_path: Path) -> None:
    """The scheduler would choose their node again, but while its disk is full it is tainted.

    A DaemonSet deletes its Failed pod before it makes another.
    """
    items = objects()
    evicted, of_daemon_set = pod_of(items, "grafana-76b4d95577-ns7cj"), pod_of(items, "promtail-d4ws7")
    items += [second(evicted, "srv1089618"), second(of_daemon_set, "srv1117946")]
    for new in items[-2:]:
        new["metadata"]["creationTimestamp"] = "2026-12-17T17:23:00Z"
    items.remove(of_daemon_set)
    evicted["status"] = {
        "phase": "Failed",
        "reason": "Evicted",
        "message": "The node was low on resource: ephemeral-storage.",
    }
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", items))
    assert differing(comparison) == set()
    rows = [
        row for row in comparison.pods.rows() if row["pod"].startswith(("monitoring/grafana", "monitoring/promtail-d"))
    ]
    assert {(row["found"], row["verdict"]) for row in rows if row["node"]} == {
        ("ended", OTHER_CAUSE),
        ("gone", OTHER_CAUSE),
    }
    assert {(row["found"], row["verdict"]) for row in rows if not row["node"]} == {("Ready", AS_PREDICTED)}


@pytest.mark.slow
def test_two_nodes_that_are_lost_one_after_the_other_are_as_predicted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What replaces the pods of the second one does not go to the first, nor back."""
    before = [obj for obj in objects("healthy") if obj["kind"] != "ResourceQuota"]
    first = lost(before, LOST)
    for name, time in (("LOST", "45:00"), ("CHANGED", "50:00"), ("EVICTED_UNTIL", "50:30"), ("TAKEN", "55:00.000000")):
        constant = name if name == "EVICTED_UNTIL" else f"{name}_AT"
        monkeypatch.setattr(f"tests.support.later_snapshots.{constant}", f"2026-12-17T17:{time}Z")
    after = write_list(tmp_path / "after.json", lost(first, "srv1117946"))
    comparison = compare(write_list(tmp_path / "before.json", before), after)
    assert differing(comparison) == set()
    assert comparison.nodes.columns["ago_s"] == [1800.0, 600.0]


def fail(pod: Object, reason: str) -> None:
    """Let the containers of *pod* wait for *reason*."""
    for condition in pod["status"]["conditions"]:
        condition |= {"status": "False"} if condition["type"] == "Ready" else {}
    for status in pod["status"]["containerStatuses"]:
        status |= {"ready": False, "state": {"waiting": {"reason": reason}}}


def new_pod_of(items: list[Object], workload: str) -> Object:
    return next(
        obj
        for obj in items
        if obj["kind"] == "Pod" and obj["metadata"]["name"].startswith(workload) and "again" in obj["metadata"]["uid"]
    )


@pytest.mark.slow
def test_a_new_pod_that_fails_differs_unless_the_others_of_its_workload_do(tmp_path: Path) -> None:
    before = objects("healthy")
    after = drained(before, LOST)
    fail(new_pod_of(after, "metrics-server"), "CrashLoopBackOff")
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", after))
    why = [row["why"] for row in comparison.pods.rows() if row["verdict"] == DIFFERS]
    assert why == ["not Ready 5m after it was created (CrashLoopBackOff)"]
    for pod in before:
        if pod["kind"] == "Pod" and pod["metadata"]["name"].startswith("metrics-server"):
            fail(pod, "ImagePullBackOff")
    comparison = compare(write_list(tmp_path / "before.json", before), tmp_path / "after.json")
    assert differing(comparison) == set()


@pytest.mark.slow
def test_a_new_pod_may_take_as_long_to_start_as_the_others_did(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.support.later_snapshots.TAKEN_AT", "2026-12-17T17:37:00.000000Z")
    before = objects("healthy")
    after = drained(before, LOST)
    new = new_pod_of(after, "metrics-server")
    fail(new, "ContainerCreating")
    comparison = compare(file("healthy"), write_list(tmp_path / "after.json", after))
    assert differing(comparison) == {f"kube-system/{new['metadata']['name']}"}
    for pod in before:
        if pod["kind"] == "Pod" and pod["metadata"]["name"].startswith("metrics-server"):
            pod["metadata"]["creationTimestamp"] = pod["status"]["startTime"] = "2026-12-17T17:05:30Z"
            for condition in pod["status"]["conditions"]:
                if "Ready" not in condition["type"]:
                    condition["lastTransitionTime"] = "2026-12-17T17:05:30Z"
            pod["status"]["containerStatuses"][0]["state"]["running"]["startedAt"] = "2026-12-17T17:05:32Z"
    assert differing(compare(write_list(tmp_path / "before.json", before), tmp_path / "after.json")) == set()


@pytest.mark.slow
@pytest.mark.usefixtures("all_seeds")
def test_a_new_pod_does_not_start_while_a_silent_node_has_its_volume(tmp_path: Path) -> None:
    before = [obj for obj in objects("healthy") if obj["kind"] != "ResourceQuota"]
    for obj in before:
        if obj["kind"] == "PersistentVolume" and obj["spec"]["claimRef"]["name"] == "loki-data":
            for field in ("hostPath", "local", "nodeAffinity"):
                obj["spec"].pop(field, None)
            obj["spec"]["csi"] = {"driver": "ebs.csi.aws.com", "volumeHandle": "vol-0a1b2c3d4e5f60718"}
    after = lost(before, "srv1117946")
    files = write_list(tmp_path / "before.json", before), tmp_path / "after.json"
    comparison = compare(files[0], write_list(files[1], after))
    row = next(row for row in comparison.pods.rows() if row["verdict"] == DIFFERS)
    assert (row["workload"], row["predicted"], row["found"]) == ("monitoring/loki", "not Ready", "Ready")
    assert "attached to srv1117946" in row["why"]
    fail(new_pod_of(after, "loki"), "ContainerCreating")
    assert differing(compare(files[0], write_list(files[1], after))) == set()
    # Deleted by force, the old pod leaves the volume where it is for six minutes: both may be.
    after.remove(pod_of(after, "loki-dbd9d4d88-2xd52"))
    assert differing(compare(files[0], write_list(files[1], after))) == set()
    set_ready(new_pod_of(after, "loki"))
    assert differing(compare(files[0], write_list(files[1], after))) == set()


@pytest.mark.slow
def test_each_pod_that_is_missing_counts(tmp_path: Path) -> None:
    """Two of one Deployment, and one of a StatefulSet that could only wait for the drained node."""
    before = objects("healthy")
    server = next(
        obj for obj in before if obj["metadata"]["name"].startswith("metrics-server-") and obj["kind"] == "Pod"
    )
    before.append(second(server, LOST))
    for obj in before:
        if obj["kind"] in ("Deployment", "ReplicaSet") and obj["metadata"]["name"].startswith("metrics-server"):
            obj["spec"]["replicas"] = 2
    after = drained(before, LOST)
    for workload in ("metrics-server", "metrics-server", "orderer0-0"):
        after.remove(new_pod_of(after, workload))
    comparison = compare(write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after))
    rows = [(row["workload"], row["predicted"]) for row in comparison.pods.rows() if row["verdict"] == DIFFERS]
    assert rows == [
        ("kube-system/metrics-server", "Ready"),
        ("kube-system/metrics-server", "Ready"),
        ("fabric/orderer0", "Pending"),
    ]


def bound_to(items: list[Object], workload: str, node: str) -> list[Object]:
    """*items*, in which pods of the Deployment *workload* fit only *node*, where there are two of them."""
    pod = next(obj for obj in items if obj["kind"] == "Pod" and obj["metadata"]["name"].startswith(workload))
    items = [*items, second(pod, node)]
    pod["spec"]["nodeName"] = node
    for obj in items:
        if obj["metadata"]["name"].startswith(workload) and obj["kind"] in ("Pod", "Deployment", "ReplicaSet"):
            spec = obj["spec"] if obj["kind"] == "Pod" else obj["spec"]["template"]["spec"]
            spec["nodeSelector"] = {"kubernetes.io/hostname": node}
            if obj["kind"] != "Pod":
                obj["spec"]["replicas"] = 2
    return items


@pytest.mark.slow
def test_pods_that_wait_for_a_lost_node_run_there_when_it_is_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = bound_to(objects("healthy"), "metrics-server", LOST)
    after = lost(before, LOST)
    monkeypatch.setattr("tests.support.later_snapshots.CHANGED_AT", "2026-12-17T17:33:00Z")
    monkeypatch.setattr("tests.support.later_snapshots.TAKEN_AT", "2026-12-17T17:38:00.000000Z")
    after = returned(after, LOST)
    waiting = [pod for pod in after if pod["metadata"]["name"].startswith("metrics") and pod["kind"] == "Pod"]
    assert [pod["status"] for pod in waiting] == [{"phase": "Pending"}] * 2
    for pod in waiting:
        pod["spec"]["nodeName"] = LOST
        conditions = [{"type": kind, "status": "True", "lastTransitionTime": "2026-12-17T17:33:01Z"} for kind in TYPES]
        pod["status"] = {"phase": "Running", "startTime": "2026-12-17T17:33:01Z", "conditions": conditions}
    comparison = compare(write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after))
    assert differing(comparison) == set()


@pytest.mark.slow
@pytest.mark.parametrize("evicted", [0, 1])
@pytest.mark.usefixtures("all_seeds")
def test_either_of_two_pods_may_be_the_one_that_a_budget_lets_go(tmp_path: Path, evicted: int) -> None:
    """The other one stays, as what replaces the first waits for the drained node."""
    before = bound_to(objects("healthy"), "metrics-server", LOST)
    servers = [obj for obj in before if obj["kind"] == "Pod" and obj["metadata"]["name"].startswith("metrics-server")]
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "metrics-server", "namespace": "kube-system"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": servers[0]["metadata"]["labels"]}},
        "status": {"disruptionsAllowed": 1, "currentHealthy": 2, "desiredHealthy": 1, "expectedPods": 2},
    }
    before.append(budget)
    after = drained(before, LOST)
    after.remove(new_pod_of(after, "metrics-server"))
    after.append(servers[1 - evicted])
    comparison = compare(write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after))
    assert differing(comparison) == set()


@pytest.mark.slow
def test_a_budget_lets_the_old_primary_go_once_another_pod_has_its_role(tmp_path: Path) -> None:
    """Operators of databases switch over as soon as its node is cordoned."""
    before = objects("healthy")
    pods = (obj for obj in before if obj["kind"] == "Pod")
    server = next(obj for obj in pods if obj["metadata"]["name"].startswith("metrics-server"))
    server["spec"]["nodeName"] = LOST
    before.append(second(server, OTHER))
    for obj in before:
        if obj["kind"] in ("Deployment", "ReplicaSet") and obj["metadata"]["name"].startswith("metrics-server"):
            obj["spec"]["replicas"] = 2
    server["metadata"]["labels"]["role"] = "primary"
    selector = {"matchLabels": {"k8s-app": server["metadata"]["labels"]["k8s-app"], "role": "primary"}}
    budget = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "primary"}}
    budget["metadata"]["namespace"] = "kube-system"
    # Evicted, as its status says: by then the budget no longer covers it.
    before.append(budget | {"spec": {"minAvailable": 1, "selector": selector}, "status": {"disruptionsAllowed": 1}})
    after = drained(before, LOST)
    paths = [write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after)]
    assert any("PDB primary" in row["why"] for row in compare(*paths).pods.rows())
    other = next(obj for obj in after if obj["metadata"]["name"] == before[-2]["metadata"]["name"])
    other["metadata"]["labels"]["role"] = "primary"
    write_list(paths[1], after)
    assert differing(compare(*paths)) == set()


@pytest.mark.slow
def test_a_kubelet_that_shuts_down_for_a_reboot_ends_pods_of_daemon_sets_too(tmp_path: Path) -> None:
    """Their controller deletes Failed pods, so that only those of others are left (shutdownGracePeriod)."""
    before = before_maintenance()
    after = copy.deepcopy(before)
    renew_leases(after)
    node = next(obj for obj in after if obj["kind"] == "Node" and obj["metadata"]["name"] == LOST)
    node["status"]["nodeInfo"]["bootID"] = "b0a7c1de-0f5e-4a43-8d53-1f3f1d1c2b6e"
    next(c for c in node["status"]["conditions"] if c["type"] == "Ready")["lastTransitionTime"] = CHANGED_AT
    here = [obj for obj in after if obj["kind"] == "Pod" and obj["spec"].get("nodeName") == LOST]
    daemon = next(pod for pod in here if owner_kind(pod) == "DaemonSet")
    web = next(pod for pod in here if owner_kind(pod) == "ReplicaSet")
    for pod, where in ((daemon, LOST), (web, "srv1089618")):  # where alone kube-scheduler sends it
        after.append(second(pod, where))
        after[-1]["metadata"]["creationTimestamp"] = CHANGED_AT
    after.remove(daemon)
    web["status"] = {"phase": "Failed", "reason": "Terminated"}
    paths = write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after)
    assert differing(compare(*paths)) == set()


@pytest.mark.slow
@pytest.mark.parametrize("relaxed", [None, 0])
def test_a_budget_that_was_relaxed_or_deleted_before_the_drain_refuses_nothing(
    tmp_path: Path, relaxed: int | None
) -> None:
    before = objects("healthy")
    budgets = [obj for obj in before if obj["kind"] == "PodDisruptionBudget"]
    after = drained([obj for obj in before if obj not in budgets], LOST)
    for budget in budgets[1:] if relaxed is None else budgets:  # of which one shows that the kind was exported
        changed = copy.deepcopy(budget)
        changed["spec"] = {"minAvailable": 0, "selector": budget["spec"]["selector"]}
        after.append(changed)
    paths = write_list(tmp_path / "before.json", before), write_list(tmp_path / "after.json", after)
    assert differing(compare(*paths)) == set()


@pytest.mark.slow
def test_the_clock_of_the_users_computer_does_not_count_beside_leases(tmp_path: Path) -> None:
    files = []
    for name in ("healthy", "node_lost_400s"):
        header = {"gxsim": {"time": "2030-01-01T00:00:00Z", "kinds": sorted({obj["kind"] for obj in objects(name)})}}
        files.append(tmp_path / f"{name}.json")
        files[-1].write_text(
            json.dumps({"apiVersion": "v1", "items": objects(name), "kind": "List", "metadata": header})
        )
    assert differing(compare(*files)) == set()
