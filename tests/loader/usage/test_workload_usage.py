"""Usage from kubectl top, saved Prometheus responses and CSV, and the headroom computed from it."""

from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.loader.usage.pod_workloads import WorkloadLookup
from gxsim.loader.usage_formats.prometheus import build_queries
from tests.support.answers import screen
from tests.support.cases.usage import GI, GONE, METRICS, answer, beside, cluster, free, history, series, written
from tests.support.messages import Like
from tests.support.paths import ROOT

TOP = "NAMESPACE NAME CPU(cores) MEMORY(bytes)\nshop web-5d9c-0 200m 5120Mi\nshop web-5d9c-1 100m 3072Mi\n"
CONTAINERS = "web-5d9c-0 POD 0m 1Mi\nweb-5d9c-0 a 150m 4096Mi\nweb-5d9c-0 b 50m 1024Mi\nweb-5d9c-1 a 100m 3072Mi\n"
NODES = "NAME CPU(cores) CPU% MEMORY(bytes) MEMORY%\na 700m 17% 6144Mi 75%\nb <unknown> <unknown> <unknown> <unknown>\n"


@pytest.fixture
def snapshot(tmp_path: Path) -> Path:
    return written(tmp_path, cluster())


def fits(reply, counting: str) -> dict[str, int | None]:
    return {row["situation"]: row["fits"] for row in reply.fits.rows() if row["counting"] == counting}


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        (TOP, "utf-8"),
        (TOP.replace("\n", "  \r\n"), "utf-16"),
        (TOP.replace("\n", "\r\n"), "utf-8-sig"),
        (TOP.partition("\n")[2], "utf-8"),
        (TOP.replace("NAMESPACE ", "").replace("shop ", ""), "utf-8"),
        (f"{TOP}   ________   ________\n   300m   8192Mi\n", "utf-8"),
        (f"W0309 21:00:00.1 1 top_pod.go:140] Using json format\n{TOP}", "utf-8"),
        (f"$ kubectl top pods -A\nSun Dec 27 04:00:00 UTC 2026\n{TOP}2026-12-27T04:05:00Z\n{TOP}", "utf-8"),
        (TOP.replace(" ", ","), "utf-8"),
        (f"POD NAME CPU(cores) MEMORY(bytes)\n{CONTAINERS}", "utf-8"),
        (CONTAINERS, "utf-8"),
        (CONTAINERS.replace("web-", "shop web-"), "utf-8"),
        ("pod,cpu,memory\nshop/web-5d9c-0,200m,5 GiB\nshop/web-5d9c-1,0.1,3221225472\n", "utf-8"),
        (
            "Time;Pod;CPU (cores);memory_gib\r\n2026-03-09 21:00;web-5d9c-0;0,2;5\r\n1773090000;web-5d9c-1;0,1;3",
            "utf-16",
        ),
    ],
)
def test_each_form_of_a_table_says_the_same(snapshot: Path, text: str, encoding: str) -> None:
    pods = gxsim.load([snapshot, beside(snapshot, text, encoding=encoding)]).cluster.measured.pods
    assert [(one.cpu_milli, one.memory_bytes) for one in pods.values()] == [(200, 5 * GI), (100, 3 * GI)]


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [NODES, NODES.partition("\n")[2]])
def test_a_node_that_is_unknown_counts_by_its_pods(snapshot: Path, nodes: str) -> None:
    assert free(snapshot, beside(snapshot, TOP), beside(snapshot, nodes, "nodes")) == [(3300, 2), (3900, 5)]


@pytest.mark.slow
def test_a_file_holds_before_the_metrics_of_the_snapshot(tmp_path: Path) -> None:
    snapshot = written(tmp_path, [*cluster(), *METRICS[:2]])
    assert free(snapshot, beside(snapshot, "shop web-5d9c-1 1000m 1024Mi")) == [(3800, 3), (3000, 7)]


def workloads(tmp_path: Path, *names: str) -> Path:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    objects = [
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec}
        for kind, namespace, name in map(str.split, names)
    ]
    return written(tmp_path, objects)


def test_pods_that_are_gone_count_for_their_own_workload(tmp_path: Path) -> None:
    long = "l" + "o" * 50 + "ng"
    given = ("Deployment s web", "Deployment s web-admin", "StatefulSet s web-db", "DaemonSet s log")
    names = WorkloadLookup(gxsim.load(workloads(tmp_path, *given, f"Deployment s {long}")).cluster)
    expected = {
        GONE: "s/web",
        "web-admin-7c9f8d6b54-x2k9p": "s/web-admin",
        "web-db-12": "s/web-db",
        "log-x2k9p": "s/log",
        f"{long}-7c9fx2k9p": f"s/{long}",
        "web-cache-x2k9p": "",
        "web-shop-7c9f8d6b54-x2k9p": "",
        "log-agent": "",
        "web-0": "",
    }
    assert {pod: names.by_pod(pod).get("s", [""])[0] for pod in expected} == expected
    assert all(names.by_pod(pod, "s") == names.by_pod(pod) and not names.by_pod(pod, "other") for pod in expected)


def test_without_namespaces_the_other_pods_tell_it_or_the_file_is_refused(tmp_path: Path) -> None:
    file = workloads(tmp_path, "StatefulSet a db", "StatefulSet b db", "Deployment b web")
    case = gxsim.load([file, beside(file, f"db-0 1m 1Mi\n{GONE} 1m 1Mi")])
    assert [*case.cluster.measured.workloads] == ["b/db", "b/web"]
    with pytest.raises(ScenarioError, match=r"db-0 .*namespaces a and b"):
        gxsim.load([file, beside(file, "db-0 1m 1Mi")])


def test_containers_are_summed_once_and_gaps_are_no_zeros(snapshot: Path) -> None:
    name = {"__name__": "container_memory_working_set_bytes"}
    memory = answer(
        series([GI, "NaN", GI, None, GI, GI], container="a", id="1", **name),
        series([GI], container="a", id="2", **name),
        series([GI] * 6, container="b", **name),
        series([2 * GI] * 6, container="", **name),
        series([GI] * 6, container="POD", **name),
    )
    counter = answer(series([0, 150, 300, 10, 160], container="a", __name__="container_cpu_usage_seconds_total"))
    case = gxsim.load([snapshot, beside(snapshot, memory), beside(snapshot, counter, "cpu")])
    web = case.cluster.measured.workloads["shop/web"]
    assert (web.cpu_milli, web.memory_bytes) == (500, 2 * GI)


def test_what_is_assumed_and_what_matches_nothing_is_said(snapshot: Path) -> None:
    case = gxsim.load([snapshot, beside(snapshot, answer(series([0.5]), series([0.5], "web-admin-0")))])
    reasons = " ".join(note.reason for note in case.notes)
    assert all(part in reasons for part in ("CPU in cores", "input: shop/web-admin-0", "add the memory of shop/web"))
    assert not case.cluster.measured.workloads


@pytest.mark.slow
def test_requests_at_the_percentile_give_what_a_cluster_with_such_requests_gives(snapshot: Path) -> None:
    files = history(snapshot, [0.1] * 90 + [0.5] * 9 + [3], [GI] * 90 + [1.5 * GI] * 10)
    reply = gxsim.headroom(files, workload="web", usage=True)
    requests = {"spec.template.spec.containers[0].resources.requests": {"cpu": "500m", "memory": "1536Mi"}}
    edited = gxsim.cluster(snapshot).set("shop/web", requests).headroom("web").answer
    assert fits(reply, "p95") == {"now": 8, "n-1": 3} == {key: fits(edited, "requests")[key] for key in ("now", "n-1")}


@pytest.mark.slow
def test_pods_that_no_node_holds_at_the_percentile_are_pending(snapshot: Path) -> None:
    reply = gxsim.cluster(history(snapshot, [0.1] * 20, [5 * GI] * 20)).scale("shop/web", 3).headroom(usage=True)
    assert {row["situation"]: row["pending"] for row in reply.answer.fits.rows() if row["counting"] == "p95"} == {
        "now": 1,
        "n-1": 2,
    }


@pytest.mark.slow
def test_pods_that_are_pending_by_requests_take_their_usage_first(snapshot: Path) -> None:
    full = gxsim.cluster(history(snapshot, [0.25] * 20, [GI] * 20)).scale("shop/web", 10).headroom("web", usage=True)
    assert fits(full.answer, "requests")["now"] == 0
    assert {key: fits(full.answer, "usage")[key] for key in ("now", "n-1")} == {"now": 6, "n-1": 0}


def test_usage_of_nodes_alone_is_said_to_stay_with_them(snapshot: Path) -> None:
    notes = gxsim.load([snapshot, beside(snapshot, NODES)]).notes
    assert [note.first for note in notes if "host overhead" in note.reason] == [True]


@pytest.mark.slow
def test_usage_survives_changes(snapshot: Path) -> None:
    changed = gxsim.cluster(history(snapshot, [0.25] * 20, [GI] * 20)).scale("shop/web", 3).remove("b")
    assert changed.workloads["usage_cpu_milli"].tolist() == [750]
    assert fits(changed.headroom("web", usage=True).answer, "p95") == {"now": 5}


def test_what_was_measured_stays_when_a_node_is_removed(snapshot: Path) -> None:
    before = gxsim.cluster(snapshot, beside(snapshot, TOP), beside(snapshot, NODES, "nodes"))
    after = before.remove("a")
    assert after.case.cluster.measured == before.case.cluster.measured
    assert [one for one in after.notes["subject"] if "usage" in one or "name" in one] == [
        "usage of 1 workload and 1 node"
    ]


@pytest.mark.parametrize("row", ["shop web-5d9c-0 a <unknown> <unknown>", ""])
def test_a_pod_with_a_container_without_measurement_is_unknown(tmp_path: Path, row: str) -> None:
    objects = cluster()
    pod = next(one for one in objects if one["metadata"]["name"] == "web-5d9c-0")
    pod["spec"] = pod["spec"] | {"containers": [{"name": name, "image": name} for name in ("a", "proxy")]}
    snapshot = written(tmp_path, objects)
    case = gxsim.load([snapshot, beside(snapshot, f"shop web-5d9c-0 proxy 10m 20Mi\n{row}")])
    assert not case.cluster.measured.workloads
    assert any(note.reason == Like("...no samples...shop/web-5d9c-0") for note in case.notes)


@pytest.mark.slow
def test_headroom_has_both_answers_and_a_single_sample_has_no_percentile(snapshot: Path) -> None:
    reply = gxsim.cluster(snapshot, beside(snapshot, TOP)).headroom("web", usage=True)
    assert fits(reply.answer, "requests") == {"now": 6, "peak": 5, "n-1": 2}
    assert fits(reply.answer, "usage")["now"] == 1
    assert fits(reply.answer, "p95") == {"now": None, "n-1": None}


def test_twenty_calls_of_kubectl_top_have_a_percentile(snapshot: Path) -> None:
    assert gxsim.load([snapshot, beside(snapshot, TOP * 20)]).cluster.measured.p95["shop/web"].cpu_milli == 200


def test_without_usage_the_answer_is_unknown(snapshot: Path) -> None:
    reply = gxsim.cluster(snapshot).headroom(usage=True)
    assert set(fits(reply.answer, "usage").values()) == {None}
    assert screen(reply.answer).startswith("UNKNOWN")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (f"{TOP}shop web-5d9c-2 100m 30", r"usage:4: .*kubectl top"),
        ("pod,cpu,memory\nweb-5d9c-0,250,1Gi", r"250 CPU.* 4"),
        ("pod,cpu,memory\nweb-5d9c-0,1,512", "memory_mib"),
        ("pod,cpu,memory\nweb-5d9c-0,-1,1Gi", r"usage:2: .*'-1'"),
        ("time,pod,cpu,memory\nMonday,web-5d9c-0,1,1Gi", "usage:2: expected a time"),
        ("pod,cpu_percent\nweb-5d9c-0,1", "CPU column"),
        ('{"status":"error","errorType":"bad_data","error":"exceeded maximum"}', "query: exceeded"),
        (answer(series([1]))[:-9], "complete Prometheus response"),
        (answer(series([1], __name__="up")), "got up"),
        (answer(series([1], "")), "pod or node label"),
    ],
)
def test_what_cannot_be_usage_is_refused(snapshot: Path, text: str, problem: str) -> None:
    with pytest.raises(ScenarioError, match=problem):
        gxsim.load([snapshot, beside(snapshot, text)])


def test_a_table_in_a_folder_is_named_as_not_read(snapshot: Path) -> None:
    beside(snapshot, TOP, "top.txt", "utf-16")
    assert any("usage data inside a folder" in note.reason for note in gxsim.load(snapshot.parent).notes)


def test_the_documented_queries_are_those_that_a_server_is_asked() -> None:
    page = (ROOT / "docs/guides/measured-usage.md").read_text()
    assert all(query in page for query in build_queries().values())
