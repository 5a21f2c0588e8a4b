"""All commands count a group's voters as the dependency graph does, not just its ready pods."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.capacity.copies.quality import measure_quality
from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.blockers import LOST_VOTER
from gxsim.analysis.questions.drain.drain import drain
from gxsim.analysis.questions.drain.upgrade import upgrade
from gxsim.commands.capacity.explain.explain_failure import explain_failure
from gxsim.commands.failures.survive.survive import survive
from tests.support.answers import advice, risks
from tests.support.cases.dependencies import (
    application,
    intervals,
    need,
    node,
    own,
    scenario,
    shop,
    stateful,
    stop,
)
from tests.support.cases.web_app import saved

GROUP = {"name": "kv", "namespace": "shop", "podSelector": {"app": "kv"}, "source": "chosen"}
DB_HOST = [{"name": "DB_HOST", "value": "db"}]
named_or_not = pytest.mark.parametrize("group", ["kv", "shop/kv"])


def etcd(folder: Path, group: str, nodes: str = "xyz") -> list[Path]:
    """Three members without a volume, which app on node a calls; a Model names the *group* ``kv``."""
    members = stateful("kv", 3, image="quay.io/coreos/etcd:v3.5.9")
    members[0]["spec"]["podManagementPolicy"] = "Parallel"
    app = application("app", "a", env=[{"name": "KV_HOST", "value": "kv"}])
    cluster = saved(folder, "cluster.json", node("a"), *(node(name, "store") for name in nodes), *members, *app)
    return [cluster, *([own(folder, "Model", "model.json", consensusGroups=[GROUP])] if group == "kv" else [])]


@pytest.mark.slow
@named_or_not
def test_an_upgrade_that_takes_every_log_loses_the_majority_for_good(tmp_path: Path, group: str) -> None:
    plan = upgrade(resolve_case(etcd(tmp_path, group)))
    assert [(row["group"], row["fewest_up"], row["lasts"]) for row in plan.quorums.rows()] == [(group, 0, True)]


@pytest.mark.slow
@named_or_not
@pytest.mark.parametrize(("lost", "fewest"), [("xy", 1), ("xyz", 0)])
def test_ready_pods_without_their_logs_are_no_majority(tmp_path: Path, group: str, lost: str, fewest: int) -> None:
    answer = gxsim.lose(etcd(tmp_path, group), list(lost), duration_s="20m")
    assert [(row["fewest_ready"], row["none_to_s"]) for row in answer.lost_majorities.rows()] == [(fewest, None)]
    assert risks(answer)[0].outcome == "down permanently"


@pytest.mark.slow
@named_or_not
def test_a_member_that_cannot_vote_again_is_named(tmp_path: Path, group: str) -> None:
    answer = gxsim.lose(etcd(tmp_path, group), "x", duration_s="20m")
    assert (list(answer.lost_voters.columns["group"]), answer.is_outage) == ([group], False)
    assert any("kv-0" in text for text in advice(answer, "To do"))


@pytest.mark.slow
@named_or_not
def test_survive_names_a_lost_majority_once_and_as_it_lasts(tmp_path: Path, group: str) -> None:
    answer = survive(resolve_case(etcd(tmp_path, group)), duration_s=1200, jobs=1, score=False)
    lost = {row["lost"]: row["quorum_lost"] for row in answer.tables["survival"].rows()}
    assert (answer.groups, set(lost.values())) == ((group,), {"", group})


@pytest.mark.slow
@named_or_not
def test_a_drain_says_that_members_which_wait_for_the_uncordon_do_not_vote_then(tmp_path: Path, group: str) -> None:
    assert drain(resolve_case(etcd(tmp_path, group)), ["x", "y"]).obstacles.columns["cause"].count(LOST_VOTER) == 2


@pytest.mark.slow
def test_a_group_that_never_had_a_majority_does_not_lose_it(tmp_path: Path) -> None:
    files = etcd(tmp_path, "kv", nodes="")
    assert "kv" not in [outage.name for outage in gxsim.lose(files, "a", advise=False).outages]
    assert set(gxsim.run(scenario(files)).tables["quorum"].columns["up"]) == {0}
    assert len(gxsim.quorum(files).tables["consensus_groups"]) == 1


def test_a_member_that_does_not_run_adds_nothing_to_what_a_group_may_lose(tmp_path: Path) -> None:
    assert measure_quality(place(etcd(tmp_path, "kv", "xy"))).quorum == {"kv": 0}


def test_a_service_that_has_moved_goes_on_failing_without_what_it_needs(tmp_path: Path) -> None:
    moving, in_front = application("moving", "b")
    pod = moving["spec"]["template"]["spec"]
    on_b = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["b"]}]}
    del pod["nodeSelector"]
    preferred = [{"weight": 100, "preference": on_b}]
    pod["affinity"] = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    answer = gxsim.lose(shop(tmp_path, need("moving", "db"), more=[moving, in_front]), "b")
    assert "shop/moving" in [outage.name for outage in answer.outages if outage.is_permanent]
    assert "shop/db" in answer.outlasting["shop/moving"]


@pytest.mark.slow
@pytest.mark.parametrize("more", [[], [{"from": "Deployment/web", "to": "nothing"}]])
def test_an_entry_that_is_still_inferred_goes_with_its_host_name(tmp_path: Path, more: list[dict]) -> None:
    files = shop(tmp_path, need("web", "db", label="inferred"), *more, env=DB_HOST)
    release = saved(tmp_path, "release.json", application("web", "a", env=[{"name": "DB_HOST", "value": "cache"}])[0])
    apply = {"kind": "Operation", "action": "apply", "at": "1m", "parameters": {"file": str(release)}}
    assert intervals(gxsim.run(scenario(files, apply, stop("b"))), "shop/web") == []
    assert [one[2] for one in intervals(gxsim.run(scenario(files, stop("b"))), "shop/web")] == ["may fail"]


def test_an_inferred_entry_that_the_manifests_never_give_stays_a_hint(tmp_path: Path) -> None:
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db", label="inferred")), stop("b")))
    assert [one[2] for one in intervals(result, "shop/web")] == ["may fail"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("expectation", "is_doubted"),
    [
        ("failed(shop/backup) == 0", True),
        ("failed(shop/backup) < 100", False),
        ("succeeded(shop/backup) >= 10", True),
        ("succeeded(shop/backup) >= 1", False),
        ("completed_after(shop/backup) < 1h", True),
        ("without_success(shop/backup) < 8m", True),
    ],
)
def test_the_verdict_says_that_jobs_may_fail(tmp_path: Path, expectation: str, is_doubted: bool) -> None:
    template = application("backup", "a", env=DB_HOST)[0]["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    spec = {"schedule": "*/5 * * * *", "jobTemplate": {"spec": {"template": template}}}
    cron = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "backup", "namespace": "shop"}}
    result = gxsim.run(scenario(shop(tmp_path, more=[cron | {"spec": spec}]), stop("b"), expect=[expectation]))
    assert result.verdicts[0].holds
    assert ("shop/backup" in result.verdicts[0].may_fail_s) == is_doubted


@pytest.mark.slow
@pytest.mark.parametrize(("least", "is_doubted"), [("99%", True), ("10%", False)])
def test_the_verdict_says_that_a_path_may_fail(tmp_path: Path, least: str, is_doubted: bool) -> None:
    source = {"source": "chosen"}
    model = own(
        tmp_path,
        "Model",
        "paths.json",
        edges=[{"name": "nginx", "nodes": ["a"], **source}],
        populations=[{"name": "eu", "latitude": 50, "longitude": 9, "edge": "a", "rate": 1, **source}],
        paths=[{"name": "page", "steps": ["nginx", "shop/web"], "share": 1, **source}],
        stations=[{"step": "*", "serviceTime": "2ms", "servers": 8, **source}],
    )
    files = [shop(tmp_path, env=DB_HOST)[0], model]
    result = gxsim.run(scenario(files, stop("b"), dataPlane=["traffic"], expect=[f"answered(page) > {least}"]))
    assert (result.verdicts[0].holds, bool(result.verdicts[0].may_fail_s)) == (True, is_doubted)


def test_a_pod_that_is_cut_off_has_a_cause(tmp_path: Path) -> None:
    cut = {"kind": "NetworkChaos", "action": "loss", "at": "2m", "duration": "30m", "parameters": {"loss": "100%"}}
    case = resolve_case(scenario(shop(tmp_path), cut | {"selector": {"workloads": ["deploy/db"]}}))
    (pod,) = explain_failure(case, "svc/db", "10m").pods.rows()
    assert (pod["cause"], bool(pod["why"]), pod["remedy"]) == ("cut off", True, "")
