"""Results say what is unknown if the input lacks a kind that they depend on."""

import gzip
import json
from dataclasses import replace
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.inputs.missing_kinds import (
    MISSING_CRON_JOBS,
    MISSING_CSI_NODES,
    MISSING_DEPLOYMENTS,
    MISSING_PDBS,
    MISSING_SERVICES,
)
from gxsim.analysis.questions.drain.drain import drain
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.capacity.explain.explain import explain
from gxsim.commands.capacity.headroom.headroom import headroom
from gxsim.commands.changes.whatif.whatif import whatif
from gxsim.commands.failures.lose.lose import lose
from gxsim.commands.failures.survive.survive import survive
from gxsim.commands.inputs.snapshot.exported_files import read_exported_objects
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.snapshot_header import UNKNOWN_KIND
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.report.common.input_summary import input_summary_document
from tests.support import builders as b
from tests.support.builders import Object, yaml_stream
from tests.support.cases.shop import NODES, budget, deployment, made
from tests.support.cases.storage import csi, snapshot
from tests.support.outages import missing_kinds
from tests.support.paths import TESTS

pytestmark = pytest.mark.usefixtures("short_losses", "few_scheduling_orders")

AZURE = "disk.csi.azure.com"


def limits(count: int) -> list[Object]:
    """CSINodes of the three nodes, each of which can attach *count* disks."""
    drivers = [{"name": AZURE, "nodeID": "x", "topologyKeys": None, "allocatable": {"count": count}}]
    names = ({"name": name} for name in "abc")
    api = "storage.k8s.io/v1"
    return [{"apiVersion": api, "kind": "CSINode", "metadata": one, "spec": {"drivers": drivers}} for one in names]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "node", "unknown"),
    [
        (snapshot(csi(AZURE)), "b", True),
        (snapshot(csi(AZURE), *limits(4)), "b", False),
        (snapshot(csi(AZURE), *limits(0)), "", False),
        (snapshot(csi("nfs.csi.k8s.io")), "b", False),
    ],
    ids=["unknown", "enough", "none", "nothing to attach"],
)
def test_limits_that_the_input_lacks_are_unknown(tmp_path: Path, objects: Object, node: str, unknown: bool) -> None:
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps(objects))
    plan = drain(resolve_case(path), ["a"], timeout_s=120.0)
    assert plan.beginning is not None
    assert (plan.pods.columns["successor_node"], MISSING_CSI_NODES in plan.beginning.notes) == ([node], unknown)
    assert (MISSING_CSI_NODES in explain(place(path), "db").beginning.notes) == unknown


BUDGET = budget({"app": "web"}, minAvailable=0)
SERVICE = made("Service", "web", spec={"selector": {"app": "web"}, "ports": [{"port": 80}]})
WEB = deployment("web", [0, 1], service=False)
MANIFEST = WEB[: WEB.index("---", 4)].replace("uid: d-web, ", "")


def written(folder: Path, exported: str, *manifests: Object) -> list[Path]:
    """A file with the nodes and what was *exported* with them, and one of *manifests* beside it."""
    files = [folder / "cluster.yaml", folder / "manifests.yaml"]
    files[0].write_text(NODES + exported)
    files[1].write_text(yaml_stream(*({**one, "metadata": {"name": "web", "namespace": "shop"}} for one in manifests)))
    return files[: 1 + bool(manifests)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exported", "manifests", "unknown"),
    [
        (WEB, [], True),
        (WEB + yaml_stream(BUDGET), [], False),
        (WEB, [BUDGET], True),
        (MANIFEST, [], False),
        (MANIFEST, [BUDGET], False),
    ],
    ids=["not exported", "exported", "only in a manifest beside the snapshot", "manifests", "manifests with a budget"],
)
def test_budgets_that_a_snapshot_lacks_are_unknown(
    tmp_path: Path, exported: str, manifests: list[Object], unknown: bool
) -> None:
    case = resolve_case(written(tmp_path, exported, *manifests))
    plan = drain(case, ["node-0"], timeout_s=120.0)
    drained = Fault(name="drain", kind="NodeChaos", action="node-drain", selector=FaultSelector(nodes=("node-0",)))
    result = simulate(replace(case, scenario=replace(case.scenario, faults=(drained,), horizon_s=60.0)))
    assert plan.beginning is not None
    assert result.beginning is not None
    assert plan.done
    for beginning in (plan.beginning, result.beginning, whatif(case).beginning):
        assert (MISSING_PDBS in beginning.notes) == unknown


def test_a_drain_without_evictions_needs_no_budgets(tmp_path: Path) -> None:
    plan = drain(written(tmp_path, WEB), ["node-2"], timeout_s=120.0)
    assert plan.beginning is not None
    assert MISSING_PDBS not in plan.beginning.notes


@pytest.mark.slow_variations
@pytest.mark.parametrize(("target", "down"), [("node-0", []), ("node-2", ["shop/api"]), ("deploy/web", ["shop/web"])])
def test_the_service_of_a_manifest_is_not_taken_for_all_of_a_cluster(tmp_path: Path, target: str, down: list) -> None:
    files = written(tmp_path, WEB + deployment("api", [2], service=False), SERVICE)
    answer = lose(files, target, duration_s=600.0)
    assert ([outage.name for outage in answer.outages], MISSING_SERVICES in answer.notes) == (down, True)


@pytest.mark.parametrize(("exported", "at_peak"), [(True, 117), (False, 118)])
def test_headroom_at_peak_says_that_the_snapshot_has_no_deployments(
    tmp_path: Path, exported: bool, at_peak: int
) -> None:
    """Three nodes have room for 40 such pods each; two run, and there is one more while the Deployment rolls out."""
    parts = WEB.replace("kind: Pod\nmetadata:\n", "kind: Pod\nmetadata:\n  uid: pod\n").split("---\n")
    answer = headroom(written(tmp_path, "---\n".join(p for p in parts if exported or "kind: Deployment\nm" not in p)))
    fits = {(row["counting"], row["situation"]): row["fits"] for row in answer.fits.rows()}
    assert answer.beginning is not None
    assert (fits["requests", "peak"], MISSING_DEPLOYMENTS in answer.beginning.notes) == (at_peak, not exported)


@pytest.mark.slow
@pytest.mark.parametrize("exported", [True, False])
def test_answers_about_services_say_that_the_snapshot_has_none(tmp_path: Path, exported: bool) -> None:
    files = written(tmp_path, WEB + yaml_stream(SERVICE)) if exported else written(tmp_path, WEB, SERVICE)
    for answer in (drain(files, "node-0", timeout_s=120.0), survive(files, sizes=1, horizon_s=60.0, score=False)):
        assert answer.beginning is not None
        assert (MISSING_SERVICES in answer.beginning.notes) != exported


# ---- what the objects of a recorded cluster refer to ----------------------------------------------------------------

TRUTH = TESTS / "truth" / "snapshot" / "healthy.json.gz"
RECORDED = json.loads(gzip.decompress(TRUTH.read_bytes()))
NODE = "srv1089618"


def recorded_without(folder: Path, *kinds: str) -> Path:
    """Write the recorded cluster without *kinds*, and without its many Events and NetworkPolicies."""
    path, kinds = folder / "cluster.json", (*kinds, "Event", "NetworkPolicy")
    path.write_text(json.dumps({**RECORDED, "items": [one for one in RECORDED["items"] if one["kind"] not in kinds]}))
    return path


@pytest.mark.slow
@pytest.mark.parametrize(
    "kinds",
    [
        "ReplicaSet",
        "StatefulSet",
        "PersistentVolumeClaim",
        "PersistentVolume",
        "PersistentVolume StorageClass",
        "StorageClass",
        "Service",
    ],
)
def test_kinds_that_objects_refer_to_are_said_to_be_missing(tmp_path: Path, kinds: str) -> None:
    answer = lose(recorded_without(tmp_path, *kinds.split()), NODE, advise=False)
    assert missing_kinds(answer.beginning) == set(kinds.split())


@pytest.mark.slow
def test_headroom_at_peak_says_that_the_cron_jobs_of_jobs_are_missing(tmp_path: Path) -> None:
    for kinds in ((), ("CronJob",)):
        started = headroom(recorded_without(tmp_path, *kinds), max_limit=1).beginning
        assert started is not None
        assert (MISSING_CRON_JOBS in started.notes) == bool(kinds)


@pytest.mark.slow
def test_each_command_misses_the_kinds_that_it_needs(tmp_path: Path) -> None:
    case = resolve_case(recorded_without(tmp_path, "ReplicaSet", "PodDisruptionBudget"))
    plan = drain(case, [NODE], timeout_s=120.0, with_range=False, advise=False)
    assert plan.beginning is not None
    assert missing_kinds(plan.beginning) == {"ReplicaSet", "PodDisruptionBudget"}
    answer = lose(case, NODE, advise=False)  # evicts no pod through the API
    assert missing_kinds(answer.beginning) == {"ReplicaSet"}


@pytest.mark.slow
def test_an_input_that_lacks_nothing_misses_no_kind() -> None:
    case = resolve_case(TRUTH)
    plan = drain(case, [NODE], timeout_s=120.0, with_range=False, advise=False)
    assert plan.beginning is not None
    for beginning in (lose(case, NODE, advise=False).beginning, place(case).beginning, plan.beginning):
        assert not missing_kinds(beginning)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("origin", "is_missing"),
    [
        ({"kinds": ["PodDisruptionBudget"]}, False),
        ({"notListed": {"PodDisruptionBudget": UNKNOWN_KIND}}, False),
        ({"notListed": {"PodDisruptionBudget": "the user may not list them"}}, True),
        ({}, True),
    ],
    ids=["listed, and none", "unknown to the server", "refused", "unknown"],
)
def test_a_snapshot_may_say_whether_it_lacks_budgets(tmp_path: Path, origin: Object, is_missing: bool) -> None:
    path = recorded_without(tmp_path, "PodDisruptionBudget")
    path.write_text(json.dumps({**json.loads(path.read_text()), "metadata": {"gxsim": origin}}))
    plan = drain(path, [NODE], timeout_s=120.0, with_range=False, advise=False)
    assert plan.beginning is not None
    assert ("PodDisruptionBudget" in missing_kinds(plan.beginning)) == is_missing


def test_pods_of_namespaces_that_no_snapshot_has_are_missed(tmp_path: Path) -> None:
    """Each of the two was limited to a namespace, as ``gxsim snapshot -n`` writes them."""
    recorded = json.loads(gzip.decompress((TESTS / "truth/snapshot/healthy.json.gz").read_bytes()))
    nodes = [obj for obj in recorded["items"] if obj["kind"] == "Node"]
    paths = []
    for namespace in ("fabric", "kube-system"):
        pods = [o for o in recorded["items"] if o["kind"] == "Pod" and o["metadata"]["namespace"] == namespace]
        origin = {"gxsim": {"namespace": namespace, "kinds": ["Node", "Pod"]}}
        paths.append(tmp_path / f"{namespace}.json")
        paths[-1].write_text(
            json.dumps({"apiVersion": "v1", "kind": "List", "metadata": origin, "items": [*nodes, *pods]})
        )
    subjects = [note.subject for note in resolve_case(paths).notes]
    assert any(subject.startswith("pods") and "fabric and kube-system" in subject for subject in subjects)


@pytest.mark.slow
def test_the_command_brings_all_that_is_missing_and_overwrites_no_input(tmp_path: Path) -> None:
    """Claims refer to volumes and these to a StorageClass, which an answer misses only once it has the claims."""
    lacking = recorded_without(tmp_path, "PersistentVolumeClaim", "PersistentVolume", "StorageClass")
    files = [lacking.rename(tmp_path / "more.json")]
    command = input_summary_document(lose(files, NODE, advise=False).beginning)["missing"]
    assert "kubectl get ns,pvc,pv,sc -A -o json > more-2.json" in command
    files.append(recorded_without(tmp_path, "Node", "Pod"))
    assert not missing_kinds(lose(files, NODE, advise=False).beginning)


@pytest.mark.slow
def test_a_local_volume_that_the_input_lacks_keeps_its_pod_on_the_node(tmp_path: Path) -> None:
    """A class without a provisioner is for such volumes; who may read namespaces only cannot list them."""
    path = recorded_without(tmp_path, "PersistentVolume")
    path.write_text(path.read_text().replace('"rancher.io/local-path"', '"kubernetes.io/no-provisioner"'))
    known, answer = lose(TRUTH, NODE, advise=False), lose(path, NODE, advise=False)
    assert missing_kinds(answer.beginning) == {"PersistentVolume"}
    assert [(row.service, str(row.why)) for row in answer.lost] == [(row.service, str(row.why)) for row in known.lost]
    assert any(str(row.why) == f"its only volume is on {NODE}" for row in answer.lost)


LATER = {"type": "Seen", "status": "True", "lastTransitionTime": "2030-01-01T00:00:00Z"}


@pytest.mark.slow
def test_what_one_namespace_has_does_not_stand_for_the_others(tmp_path: Path) -> None:
    """A snapshot of one namespace, then the pods of all, listed later: their budgets and Services are still missing."""

    def listed(name: str, objects: list[Object], **metadata: object) -> Path:
        path = tmp_path / f"{name}.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": objects}))
        return path

    where = "backend-devnet, backend-testnet and 7 more"
    items, own = RECORDED["items"], "backend-mainnet"
    in_one = [one for one in items if one["metadata"].get("namespace", own) == own]
    origin = {"namespace": own, "kinds": [*{one["kind"] for one in items}]}
    pods = [one for one in items if one["kind"] == "Pod"]
    pods = [{**pod, "status": {**pod["status"], "conditions": [*pod["status"]["conditions"], LATER]}} for pod in pods]
    pods_of_all = listed("pods", pods)
    others = listed("others", [one for one in items if one["kind"] != "Pod"])
    plan = drain([listed("plain", in_one), pods_of_all], [NODE], timeout_s=120.0, with_range=False, advise=False)
    assert plan.beginning is not None
    assert f"PodDisruptionBudgets of {where}" in [note.subject for note in plan.notes]
    limited = [listed("snapshot", in_one, gxsim=origin), pods_of_all]
    answer = lose(limited, NODE, advise=False)
    assert f"Services of {where}" in [note.subject for note in answer.notes]
    assert answer.beginning.is_limited
    assert not missing_kinds(lose([*limited, others], NODE, advise=False).beginning)


@pytest.mark.parametrize(
    ("kind", "version", "is_known"),
    [("PodDisruptionBudgetList", "7", True), ("PodDisruptionBudgetList", "", False), ("List", "7", False)],
)
def test_an_empty_list_from_the_server_shows_that_there_are_no_pdbs(tmp_path, kind, version, is_known):
    pods = b.running(b.deployment("kube-system/agent", 2), "ab")
    cluster = b.write_list(tmp_path / "cluster.json", b.snapshot(b.node("a"), b.node("b", cpu="8"), *pods))
    empty = {"kind": kind, "apiVersion": "policy/v1", "metadata": {"resourceVersion": version}, "items": []}
    paths = [cluster, b.write_json(tmp_path / "more.json", empty)]
    assert (GapReason.MISSING_PDBS not in [gap.reason for gap in gxsim.check(paths).gaps]) == is_known
    assert ("PodDisruptionBudget" in read_exported_objects(paths, anonymise=False)[1].kinds) == is_known
