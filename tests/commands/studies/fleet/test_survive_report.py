"""The report of ``gxsim survive``: its headline, order and exit code, for one or several clusters."""

import json
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from msgspec import structs
from typer.testing import CliRunner, Result

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.questions.drain.drain_run import find_blocked_drains
from gxsim.cli import app
from gxsim.commands.failures.survive.result import SELECTS_NO_POD
from gxsim.commands.studies.fleet.fleet import analyse_fleet
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.builders import Object
from tests.support.cases.remediation import node, pinned_app, written
from tests.support.cases.shop import NODES, deployment
from tests.support.messages import Like
from tests.support.paths import TESTS

ZONE = "topology.kubernetes.io/zone"


def budget(name: str, least: int = 1) -> Object:
    return builders.pdb(name, minAvailable=least)


def survive(*words: str) -> Result:
    return CliRunner().invoke(app, ["survive", "--no-score", *words], env={"COLUMNS": "200"})


def rows(result: Result, table: str = "clusters") -> list[dict]:
    return json.loads(result.stdout)["tables"][table]


@pytest.mark.slow
def test_unsafe_nodes_are_ranked_by_the_services_they_take_down(tmp_path: Path) -> None:
    path = written(tmp_path, [*pinned_app("mail", on="a"), *pinned_app("db", on="c"), *pinned_app("cache", on="c")])
    result = gxsim.survive(path, sizes=1, score=False)
    assert [(damage.label, [outage.name for outage in damage.outages]) for damage in result.unsafe()] == [
        ("c", ["default/cache", "default/db"]),
        ("a", ["default/mail"]),
    ]
    assert [(row["rank"], row["lost"]) for row in result.matrix.rows()] == [(1, "c"), (2, "a"), (3, "b")]
    assert result.resilient_percent == 0


@pytest.mark.slow
def test_an_outage_that_ends_gives_exit_code_1(tmp_path: Path) -> None:
    result = survive(written(tmp_path, pinned_app("mailer")), "-o", "rows")
    worst = rows(result, "survival")[0]
    assert (result.exit_code, worst["services_lost"], worst["failing_services"]) == (1, 0, ["default/mailer"])


@pytest.mark.slow
def test_pairs_are_named_with_what_they_add_and_do_not_change_the_exit_code(tmp_path: Path) -> None:
    result = survive("-o", "rows", written(tmp_path, pinned_app("web", replicas=2)))
    assert (result.exit_code, [row["lost"] for row in rows(result, "survival") if row["unsafe"]]) == (0, ["a, b"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "why"),
    [(pinned_app("db", cpu="9"), "its pods are Pending, blocked by CPU"), (pinned_app("db")[1:], SELECTS_NO_POD)],
)
def test_a_service_without_an_endpoint_before_the_loss_fails(tmp_path: Path, objects: list[Object], why: str) -> None:
    path = written(tmp_path, [*pinned_app("web", replicas=3), *objects])
    result, answer = survive(path), gxsim.survive(path, sizes=1, score=False)
    assert (result.exit_code, answer.failing_before.columns["why"]) == (1, [why])
    assert answer.matrix.columns["services_lost"] == [1, 1, 1]


def test_the_only_node_is_unsafe(tmp_path: Path) -> None:
    result = survive("-o", "json", written(tmp_path, pinned_app("web"), nodes="a"))
    assert (result.exit_code, json.loads(result.stdout)["verdict"]) == (1, "at-risk")


@pytest.mark.slow
def test_the_answer_for_single_nodes_comes_before_pairs_are_played(tmp_path: Path) -> None:
    seen: list[Any] = []
    gxsim.survive(
        written(tmp_path, pinned_app("db", on="b")),
        sizes=(2, 1),
        progress=lambda done, _: seen.append(done),
        after_singles=lambda so_far: seen.append([damage.label for damage in so_far.unsafe()]),
    )
    assert seen == [1, 2, 3, ["b"], 4, 5, 6]


@pytest.mark.slow
def test_the_owner_is_that_of_the_service_else_of_workload_pods_or_namespace(tmp_path: Path) -> None:
    objects = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default", "labels": {"team": "platform"}}},
        *pinned_app("one", on="a", service={"team": "red"}, workload={"team": "other"}),
        *pinned_app("two", on="a", workload={"team": "green"}, pods={"team": "other"}),
        *pinned_app("three", on="a", pods={"team": "blue"}),
        *pinned_app("four", on="a"),
    ]
    path = written(tmp_path, objects)
    owners = {
        row["object"]: row["owner"]
        for row in gxsim.survive(path, sizes=1, owner_label="team", score=False).tables["impacts"].rows()
        if row["kind"] == "Service"
    }
    assert owners == {"default/one": "red", "default/two": "green", "default/three": "blue", "default/four": "platform"}
    assert "platform" in survive(path, "--owner-label", "team").stdout
    with pytest.raises(ScenarioError, match=r"has the label 'taem'.*'team'"):
        gxsim.survive(path, owner_label="taem", score=False)


@pytest.mark.slow
def test_one_of_several_clusters_may_lack_the_owner_label(tmp_path: Path) -> None:
    some = written(tmp_path, [*pinned_app("one", on="a", service={"team": "red"}), *pinned_app("two", on="a")], "some")
    none = written(tmp_path, pinned_app("one", on="a"), "none")
    result = survive(some, none, "--owner-label", "team", "-o", "rows")
    assert (result.exit_code, [row["owners"] for row in rows(result)]) == (1, [["red"], []])
    assert Like(f"{none}: ...'team'...") in json.loads(result.stdout)["warnings"]


@pytest.mark.slow
def test_each_row_of_several_clusters_is_the_answer_for_that_file_alone(tmp_path: Path) -> None:
    good = written(tmp_path, pinned_app("web", replicas=3), "good")
    tiny = written(tmp_path, pinned_app("web"), "tiny", nodes="a")
    bad = written(tmp_path, [*pinned_app("db", on="b"), budget("db")], "bad")
    result = survive(good, bad, tiny, "-o", "json")
    columns = json.loads(result.stdout)["tables"]["clusters"]["columns"]
    assert (result.exit_code, columns["cluster"], columns["safe"]) == (1, [tiny, bad, good], [False, False, True])
    assert (columns["unsafe_nodes"], columns["failing_services"][1]) == ([["a"], ["b"], []], ["default/db"])
    assert (columns["blocked_nodes"], columns["age_s"]) == ([[], ["b"], []], [None] * 3)
    for path, room in zip((bad, good), columns["room"][1:], strict=True):
        fits = {(row["counting"], row["situation"]): row["fits"] for row in gxsim.headroom(path).fits.rows()}
        assert room == fits["requests", "n-1"]


@pytest.mark.slow
def test_the_age_of_a_snapshot_counts_from_when_it_was_taken() -> None:
    path = str(TESTS / "truth/snapshot/healthy.json.gz")
    case = gxsim.load(path)
    now_unix_s = case.cluster.taken_unix_s + 3600
    answer = analyse_fleet(
        [path], lambda _: case, partial(gxsim.survive, score=False, sizes=1, horizon_s=60), now_unix_s=now_unix_s
    )
    assert answer.clusters.columns["age_s"] == [3600]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "kind"), [((), "zone"), (("--region", ZONE), "region"), (("--region", "rack"), "region")]
)
def test_zones_are_lost_by_default_and_do_not_change_the_exit_code(tmp_path: Path, words: Any, kind: str) -> None:
    nodes = [node(name, **{ZONE: zone, "rack": zone}) for name, zone in zip("abc", "xxy", strict=True)]
    result = survive("-o", "rows", written(tmp_path, [*nodes, *pinned_app("web", replicas=2)], nodes=""), *words)
    assert (result.exit_code, result.stderr) == (0, "")
    assert [row["lost"] for row in rows(result, "survival") if row["loss"] == kind] == ["x (2)", "y (1)"]


@pytest.mark.slow
def test_a_zone_with_all_replicas_is_unsafe(tmp_path: Path) -> None:
    nodes = [node(name, **{ZONE: zone}) for name, zone in zip("abc", "xxy", strict=True)]
    path = written(tmp_path, [*nodes, *pinned_app("db", on="a")], nodes="")
    assert [damage.label for damage in gxsim.survive(path, score=False).unsafe("zone")] == ["x (2)"]
    assert "zone" not in gxsim.survive(path, sizes=1, score=False).asked


@pytest.mark.slow
def test_workloads_without_a_service_stop_as_in_lose(tmp_path: Path) -> None:
    mailer, spread = pinned_app("mailer", on="a", workload={"team": "post"})[0], pinned_app("worker", replicas=3)[0]
    spec = {"nodeName": "b", "containers": [{"name": "c", "image": "c"}]}
    bare = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bare"}, "spec": spec}
    path = written(tmp_path, [mailer, spread, bare, pinned_app("never", cpu="9")[0]])
    answer = gxsim.survive(path, sizes=1, owner_label="team", score=False)
    by_lose = [tuple(row.workload for row in gxsim.lose(path, name).lost_workloads) for name in "abc"]
    assert answer.matrix.columns["failing_workloads"] == by_lose == [("default/mailer",), ("default/bare",), ()]
    assert answer.matrix.columns["owners"] == [("post",), (), ()]
    assert not answer.is_safe


@pytest.mark.slow
def test_losses_that_are_not_played_are_counted(tmp_path: Path) -> None:
    result = gxsim.survive(written(tmp_path, pinned_app("web", replicas=3)), most=2, score=False)
    assert (result.asked, result.possible) == ({"1 node": 2, "2 nodes": 2}, {"1 node": 3, "2 nodes": 3})


@pytest.mark.slow
def test_a_file_that_cannot_be_read_gets_a_row_and_ends_the_command_with_an_error(tmp_path: Path) -> None:
    (broken := tmp_path / "broken.json").write_text('{"items": ?}')
    good = written(tmp_path, pinned_app("web", replicas=3))
    result = survive(str(broken), good, str(tmp_path / "missing.json"), "-o", "json")
    columns = json.loads(result.stdout)["tables"]["clusters"]["columns"]
    assert (type(result.exception), columns["cluster"][0], columns["safe"]) == (ScenarioError, good, [True, None, None])
    assert ("JSON" in columns["error"][1], "no such file" in columns["error"][2].lower()) == (True, True)
    assert survive(str(broken), good).stdout.startswith("UNKNOWN")


def test_a_wrong_option_is_no_error_of_each_cluster(tmp_path: Path) -> None:
    paths = (written(tmp_path, pinned_app("web"), name) for name in ("one", "two"))
    result = survive(*paths, "--horizon", "soon")
    assert (result.stdout, str(result.exception).startswith("--horizon")) == ("", True)


@pytest.mark.slow
def test_of_a_large_cluster_the_drains_that_can_be_held_up_are_played(tmp_path: Path) -> None:
    slow = pinned_app("slow", on="n3")
    slow[0]["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 7200
    timings = {"podTimings": [{"stop": "1h"}]}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": timings}
    pair = [*pinned_app("pair", on="n2", replicas=2), budget("pair")]
    objects = [
        *pinned_app("db", on="n1"),
        budget("db"),
        *pair,
        *slow,
        *pinned_app("web", replicas=5),
        budget("web"),
        model,
    ]
    case = gxsim.load(written(tmp_path, [*(node(f"n{n}") for n in range(70)), *objects], nodes=""))
    drains = find_blocked_drains(SimulationStart(case), 64)
    causes = {name: [blocker.cause for blocker in blockers] for name, blockers in drains.blockers.items()}
    assert (causes, drains.not_simulated) == ({"n1": ["budget"], "n2": ["budget"], "n3": ["still stopping"]}, 0)
    for name, blockers in drains.blockers.items():
        alone = list(map(structs.asdict, gxsim.drain(case, name, with_range=False).obstacles.records()))
        rows = [{column: getattr(blocker, column) for column in alone[0]} for blocker in blockers]
        assert [row for row in alone if row["blocks"]] == rows
    assert find_blocked_drains(SimulationStart(case), 2).not_simulated == 1


@pytest.mark.slow
def test_a_control_plane_that_is_down_is_named_as_what_blocks_drains(tmp_path: Path) -> None:
    server = node("cp", **{"node-role.kubernetes.io/control-plane": ""})
    server["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    down = written(tmp_path, [server, *pinned_app("web", replicas=2)], "down", nodes="ab")
    worst = rows(survive(down, written(tmp_path, pinned_app("web")), "-o", "rows"))[0]
    assert (len(worst["blocked_nodes"]), worst["drain_causes"]) == (3, [Like("...API server...")])


def in_namespace(namespace: str, objects: list[Object]) -> list[Object]:
    return [one | {"metadata": one["metadata"] | {"namespace": namespace}} for one in objects]


def shop_and_blog(folder: Path, name: str = "cluster") -> str:
    shop = in_namespace("shop", [*pinned_app("db", on="a"), budget("db"), *pinned_app("big", cpu="9")])
    news = in_namespace("news", pinned_app("feed", on="b"))
    return written(folder, [*shop, *news, *in_namespace("blog", pinned_app("web", replicas=3))], name)


@pytest.mark.slow
@pytest.mark.parametrize(("namespace", "unsafe"), [("blog", []), ("news", ["b"])])
def test_unsafe_nodes_and_exit_code_follow_the_namespace_as_in_lose(
    tmp_path: Path, namespace: str, unsafe: list
) -> None:
    path = shop_and_blog(tmp_path)
    result, answer = survive(path, "-n", namespace), gxsim.survive(path, sizes=1, namespace=namespace, score=False)
    by_lose = [gxsim.lose(path, name, namespace=namespace).is_outage for name in "abc"]
    assert (result.exit_code, "shop/" in result.stdout) == (any(by_lose), False)
    assert [damage.label for damage in answer.unsafe()] == unsafe
    assert [damage.pods_short for damage in answer.damages] == list(map(int, by_lose))
    assert survive(path, shop_and_blog(tmp_path, "other"), "-n", namespace).exit_code == result.exit_code


@pytest.mark.slow
def test_a_cluster_without_the_namespace_has_no_answer(tmp_path: Path) -> None:
    other = written(tmp_path, pinned_app("web"), "other")
    clusters = rows(survive(shop_and_blog(tmp_path), other, "-n", "blog", "-o", "rows"))
    assert [row["error"] for row in clusters] == ["", Like("...'blog'...")]
    assert "'blog'" in str(survive(other, "-n", "blog").exception)


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [("a", "b"), ("--all",)])
def test_a_drain_names_the_services_of_a_namespace_and_the_blockers_of_all(tmp_path: Path, nodes: Any) -> None:
    result = CliRunner().invoke(app, ["drain", *nodes, "-f", shop_and_blog(tmp_path), "-n", "news"])
    assert (result.exit_code, "feed" in result.stdout, "db" in result.stdout) == (1, True, True)


@pytest.mark.slow
def test_no_node_is_blamed_for_a_majority_that_is_missing_before(tmp_path: Path) -> None:
    role = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": "true"}
    servers = [node(name, **role) for name in ("s1", "s2", "s3")]
    for server in servers[1:]:
        server["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    path = written(tmp_path, [*servers, *pinned_app("web", replicas=3)], nodes="ab")
    result, answer = survive(path), gxsim.survive(path, sizes=1, score=False)
    assert answer.down_before == {"etcd": Like("...1 of 3..."), "control plane": Like("...")}
    assert result.stdout.startswith("OUTAGE")
    assert (result.exit_code, answer.unsafe()) == (1, [])
    worst = rows(survive(path, written(tmp_path, pinned_app("web"), "other"), "-o", "rows"))[0]
    assert worst["down_before"] == ["etcd", "control plane"]


@pytest.mark.slow
def test_no_node_is_blamed_for_a_service_that_fails_without_a_loss_too(tmp_path: Path) -> None:
    spec = {"nodeName": "a", "activeDeadlineSeconds": 900, "containers": [{"name": "c", "image": "c"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "batch", "labels": {"app": "batch"}}, "spec": spec}
    path = written(tmp_path, [pod, pinned_app("batch")[1]])
    assert gxsim.lose(path, "b").anyway == ("default/batch",)
    result = gxsim.survive(path, sizes=1, score=False)
    assert ([damage.label for damage in result.unsafe()], result.anyway) == (["a"], ("default/batch",))


def test_a_cluster_has_to_be_named() -> None:
    assert isinstance(survive().exception, ScenarioError)


@pytest.mark.slow
def test_clusters_rank_by_all_that_fails_after_the_worst_loss(tmp_path: Path) -> None:
    leftover = written(tmp_path, [*pinned_app("web", replicas=3), *pinned_app("old", cpu="99")], "leftover")
    three = [one for name in "xyz" for one in pinned_app(name, on="a")]
    tiny, bad = written(tmp_path, three[:4], "tiny", nodes="a"), written(tmp_path, three, "bad")
    columns = json.loads(survive(leftover, tiny, bad, "-o", "json").stdout)["tables"]["clusters"]["columns"]
    assert columns["cluster"] == [bad, tiny, leftover]


@pytest.mark.slow
@pytest.mark.parametrize(("change", "code"), [("--scale=deploy/web=1", 1), ("--add-node=like=a", 0)])
def test_change_flags_apply_before_the_failures(tmp_path: Path, change: str, code: int) -> None:
    result = survive(written(tmp_path, pinned_app("web", replicas=2)), change, "-o", "rows")
    nodes = [row for row in rows(result, "survival") if row["loss"] == "1 node"]
    assert (result.exit_code, len(nodes)) == (code, 3 if code else 4)


@pytest.mark.slow
def test_a_cluster_whose_outage_lasts_ranks_above_one_with_more_that_end(tmp_path: Path) -> None:
    healing = written(tmp_path, [*pinned_app("x"), *pinned_app("y"), *pinned_app("z"), *pinned_app("w")], "healing")
    lasting = written(tmp_path, pinned_app("db", on="a"), "lasting")
    assert [row["cluster"] for row in rows(survive(healing, lasting, "-o", "rows"))] == [lasting, healing]


@pytest.mark.slow
def test_what_blocks_a_drain_is_unknown_in_a_snapshot_without_budgets(tmp_path: Path) -> None:
    for name in ("one", "two"):
        (tmp_path / f"{name}.yaml").write_text(NODES + deployment("web", [0, 1]))
    clusters = rows(survive(str(tmp_path / "one.yaml"), str(tmp_path / "two.yaml"), "-o", "rows"))
    assert [row["budgets_unknown"] for row in clusters] == [True, True]


def test_a_service_whose_pods_lack_its_named_port_fails_for_that(tmp_path):
    objects = pinned_app("db")
    objects[1]["spec"]["ports"] = [{"port": 80, "targetPort": "sql"}]
    answer = gxsim.survive(written(tmp_path, objects), sizes=1, score=False)
    assert answer.failing_before.columns["why"] == ["its pods have no port named sql"]
