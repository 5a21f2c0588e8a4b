"""The plan aims at the targets, reports what it writes, and proposes exceptions for the rest."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.second_replica import confirm_replicas
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.loader.write_back.changes import Obstacle
from tests.support import builders as k8s
from tests.support.cases.remediation import printed, prose

pytestmark = pytest.mark.slow

NODES = [k8s.node(name) for name in "abc"]
REDUNDANCY = [Remedy.REPLICA, Remedy.SPREAD]
ELECTED = {"containers": [k8s.container(args=["--leader-elect"])]}  # evidence that it can run twice


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def served(name, **options):
    return [k8s.deployment(f"shop/{name}", **options), k8s.service(f"shop/{name}")]


def database(**options):
    return served("db", containers=[k8s.container(image="postgres:16")], **options)


def document(kind, **spec):
    return {"apiVersion": "gxsim/v1alpha1", "kind": kind, "metadata": {"name": "shop"}, "spec": spec}


def needs(client, service):
    need = {"from": f"shop/Deployment/{client}", "to": service, "source": "test"}
    return document("Model", needs=[need])


def survive(*objects, nodes=NODES, confirmed=(), **options):
    case = confirm_replicas(gxsim.load(k8s.write_yaml("all.yaml", [*nodes, *objects])), confirmed)
    return gxsim.survive(case, sizes=1, score=False, **options)


def kinds(plan):
    return {step.target.name: [fix.kind for fix in step.fixes] for step in plan.steps}


@pytest.mark.parametrize(
    ("target", "confirmed", "expected"),
    [
        ("10m", [], {}),
        ("10m", ["web"], {}),
        ("2m", [], {"web": [Remedy.FASTER_EVICTION], "mailer": [Remedy.FASTER_EVICTION]}),
        ("2m", ["web"], {"web": REDUNDANCY, "mailer": [Remedy.FASTER_EVICTION]}),
        ("45s", ["web"], {"web": REDUNDANCY}),
    ],
)
def test_the_target_decides_what_is_changed(target, confirmed, expected):
    assert (
        kinds(survive(*served("web"), k8s.deployment("shop/mailer"), confirmed=confirmed, max_downtime=target).plan)
        == expected
    )


@pytest.mark.parametrize(("target", "web"), [("2m", {}), ("45s", ELECTED)])
def test_check_and_diff_give_the_changes_of_the_plan(target, web):
    plan = survive(*served("web", **web), *served("cron"), *served("app-registry"), max_downtime=target).plan
    planned = dict.fromkeys(["shop/cron", "shop/app-registry"], ()) | {
        step.target.key: step.changes for step in plan.steps
    }
    assert not planned["shop/app-registry"]
    empty = k8s.write_yaml("nodes.yaml", NODES)
    for result in gxsim.check("all.yaml", max_downtime=target), gxsim.diff(empty, "all.yaml", max_downtime=target):
        fixes = [finding.fix for finding in result.all_findings if finding.rule in ("node-loss", "expectation")]
        assert {(fix.name, fix.changes) for fix in fixes} == set(planned.items())


def test_faster_eviction_comes_before_a_new_node():
    objects = [*served("web", cpu="3"), *served("api", cpu="3")]
    plan = survive(*objects, confirmed=["web", "api"], max_downtime="2m").plan
    assert (plan.new_nodes, plan.after.failing_applications) == ((), ())


def test_a_dependency_within_its_target_is_fixed_for_its_client():
    suite = document("Suite", expect=["unavailable(shop/api) < 10m", "unavailable(shop/web) < 1m"])
    assert kinds(
        survive(*served("web"), *served("api"), needs("web", "api"), suite, confirmed=["web", "api"]).plan
    ).keys() == {"api", "web"}


def test_a_declined_fix_does_not_return_even_for_a_zone():
    declined = {"object": "shop/web", "rule": "node-loss", "reason": "keeps sessions", "lastDay": "2999-01-01"}
    zoned = [k8s.node(name, zone=name) for name in "abc"]
    plan = survive(*served("web"), document("Suite", exceptions=[declined]), nodes=zoned).plan
    assert (plan.steps, plan.decisions) == ((), ())


def test_background_software_is_left_alone():
    assert not survive(*served("web", metadata={"annotations": {"gxsim/impact-class": "background"}})).plan.steps


def test_a_drain_target_gets_its_fix():
    written = write_plan(
        survive(
            *served("web", containers=[k8s.container(readinessProbe={"tcpSocket": {"port": 80}})]),
            document("Suite", expect=["unavailable(shop/web, drain) <= 0s", "unavailable(shop/web) < 10m"]),
            confirmed=["web"],
        )
    )
    assert Remedy.REPLICA in kinds(written.plan)["web"]
    assert (written.exceptions, written.verdict) == ((), Verdict.OK)


def test_a_decision_says_what_stands_against_a_patch():
    (decision,) = survive(*served("web", strategy={"type": "Recreate"}), max_downtime="20s").plan.decisions
    assert ObjectionCode.SINGLETON.value.partition("{")[0] in decision.cause


@pytest.mark.skipif(not shutil.which("git"), reason="git is not on PATH")
def test_the_diff_and_the_exceptions_reach_ok_until_the_next_regression():
    def rerun(seed=None):
        case = gxsim.load(".").with_seed(seed)
        return gxsim.survive(case, sizes=1, score=False, advise=False, max_downtime="2m")

    subprocess.run(["git", "init", "-q"], check=True)
    k8s.write_yaml("shop.yaml", [*NODES, *served("web"), *served("api"), needs("api", "db")])
    k8s.write_yaml("db.yaml", database())
    screen = prose(
        printed(
            "survive", "-f", ".", "--max-downtime", "2m", "--out", "plan", "--no-score", "--confirm-replica", "api"
        ).stdout
    )
    plan = json.loads(Path("plan/result.json").read_text())["plan"]
    assert plan["after"]["failing_applications"] == ["api", "db"]
    assert re.search(r"now 0 3 .* with the patches alone 0 2 ", screen)
    assert "2 applications miss their target" in Path("plan/pull-request.md").read_text()

    subprocess.run(["git", "apply", "plan/source.diff"], check=True)
    assert rerun().tables["applications"].columns["status"].count("violated") == 2
    adopted = Path("plan/exceptions.yaml.proposed").rename("exceptions.yaml")
    entries = yaml.safe_load(adopted.read_text())["spec"]["exceptions"]
    assert [(entry["object"], entry["rule"], entry.get("takesDown")) for entry in entries] == [
        ("shop/db", "data-loss", None),
        ("shop/db", "node-loss", ["shop/api"]),
    ]
    assert {rerun(seed).verdict for seed in (None, 7, 8)} == {Verdict.OK}

    k8s.write_yaml("db.yaml", database(pod_spec={"nodeSelector": {k8s.HOSTNAME: "a"}}))
    assert rerun().verdict is Verdict.AT_RISK

    k8s.write_yaml("db.yaml", database())
    k8s.write_yaml("shop.yaml", [*NODES, *served("api"), needs("api", "db")])  # the client loses its second replica
    assert rerun().verdict is Verdict.AT_RISK


@pytest.mark.usefixtures("helm")
@pytest.mark.parametrize("takes_tolerations", [True, False])
def test_what_a_chart_does_not_take_is_not_promised(takes_tolerations):
    objects = [*served("web", replicas=7, pod_spec={"tolerations": "TOLERATIONS"}), *served("cron", replicas=7)]
    template = yaml.safe_dump_all(objects).replace("replicas: 7", "replicas: {{ .Values.replicas }}")
    template = template.replace("TOLERATIONS", "{{ toJson .Values.tolerations }}" if takes_tolerations else "[]")
    files = {
        "Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
        "values.yaml": "replicas: 1\ntolerations: []\n",
    }
    k8s.write_files({f"chart/{name}": text for name, text in (files | {"templates/all.yaml": template}).items()})
    result = gxsim.survive([k8s.write_yaml("nodes.yaml", NODES), "chart"], sizes=1, score=False, max_downtime="2m")
    written = write_plan(result)
    assert kinds(written.plan) == ({"web": [Remedy.FASTER_EVICTION]} if takes_tolerations else {})
    assert {target.name for target in written.by_hand} == ({"cron"} if takes_tolerations else {"cron", "web"})
    assert not written.exceptions
    assert all("would help, but" in decision.cause for decision in written.plan.decisions)
    case = confirm_replicas(gxsim.load(["nodes.yaml", "chart"]), ["shop/web"])
    confirmed = write_plan(gxsim.survive(case, sizes=1, score=False, max_downtime="2m"))
    assert kinds(confirmed.full)["web"] == ([Remedy.FASTER_EVICTION] if takes_tolerations else REDUNDANCY)


def test_a_small_plan_takes_few_simulations_whenever_it_is_asked_for(monkeypatch):
    runs, inspect = [], FailureSweep.inspect
    monkeypatch.setattr(FailureSweep, "inspect", lambda sweep, failure: runs.append(1) or inspect(sweep, failure))
    nodes = [k8s.node(name, cpu=cpu) for name, cpu in zip("abc", ("2", "4", "8"), strict=True)]
    web, service = served("web", **ELECTED)
    case = gxsim.load(k8s.write_list("snapshot.json", k8s.snapshot(*nodes, service, *k8s.running(web, ["a"]))))
    answers, counts = [], []
    for with_plan in (False, True):
        runs.clear()
        result = gxsim.survive(case, sizes=1, score=False, with_plan=with_plan)
        written = write_plan(result)
        answers.append((list(result.matrix.rows()), written.plan.fixes, written.plan.after, written.verdict))
        counts.append(len(runs))
    assert answers[0] == answers[1]
    assert answers[0][1]
    # One sweep finds the risk and one certifies the plan. The trial of the fix takes at most another.
    assert max(counts) <= 3 * len(nodes)


def test_a_fix_that_only_undoes_a_change_is_not_written():
    case = gxsim.load(k8s.write_yaml("all.yaml", [*NODES, *served("web", replicas=2, **ELECTED)]))
    changed = apply_changes(case, {"scale": "shop/web=1", "changes": ["spread=shop/web", "budget=shop/web"]})
    written = write_plan(gxsim.survive(changed, sizes=1, score=False))
    [edit] = written.change.edits
    assert (edit.places, [omission.obstacle for omission in edit.omissions]) == ((), [Obstacle.ALREADY_SET])
