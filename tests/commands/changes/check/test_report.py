"""The report of ``gxsim check``."""

from pathlib import Path

import pytest

import gxsim
from gxsim.commands.changes.check.report.screen import check_answer
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import assert_fits_screen, assert_transcript, risks, screen
from tests.support.builders import deployment, pdb, running, service, snapshot
from tests.support.cases import security
from tests.support.paths import SHARED

NODES = [builders.node(name, ready=True, version="v1.33.0") for name in "abc"]
ADD_ON = running(deployment("kube-system/agent"), "bc")  # without it, the export is taken to be partial
DUMPS = (
    *("kubeops/dump.json", "eks/dump.yaml", "fury-aws/dump", "kublr-aws/dump"),
    *("oneke-rke2/dump.tar.gz", "own-openshift/dump.yaml"),
)


@pytest.fixture
def check(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return lambda *objects: gxsim.check(builders.write_yaml(Path("cluster.yaml"), objects))


def test_clean_cluster(check, request):
    web = running(deployment("shop/web"), "ab")
    checked = check(*snapshot(*NODES, *ADD_ON, *web, service("shop/web"), pdb("shop/web", maxUnavailable=1)))
    assert_transcript(request, "check_clean", screen(checked))


def test_a_folder_without_kubernetes_objects_is_not_ok(tmp_path):
    (tmp_path / "cities.json").write_text('[{"city": "Oslo"}]')
    assert screen(gxsim.check(tmp_path)).startswith("UNKNOWN  Nothing was checked")


def test_an_input_without_workloads_can_be_ok(check):
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "shop"}}
    assert screen(check(settings)).startswith("OK")


@pytest.mark.slow
def test_findings(check, request):
    web = running(deployment("shop/web"), "aa")
    checked = check(*snapshot(*NODES, *ADD_ON, *web, service("shop/web"), pdb("shop/web", minAvailable=2)))
    assert_transcript(request, "check_findings", screen(checked))
    assert_transcript(request, "check_findings_verbose", screen(checked, verbose=True))


@pytest.mark.slow
def test_a_finding_holds_although_other_pods_were_not_exported(check):
    answer = render(check(*snapshot(*NODES, *running(deployment("shop/web"), "aa"), service("shop/web"))))
    assert answer.verdict_line.startswith("UNKNOWN  Losing a ")
    assert answer.headline.endswith("Not counted: the pods that were not exported.")


@pytest.mark.slow
def test_objects_with_the_same_cause_and_fix_share_a_block(check):
    objects = [
        obj for name in ("api", "web") for obj in (deployment(f"shop/{name}", 2), pdb(f"shop/{name}", minAvailable=2))
    ]
    [risk] = render(check(*objects)).risks
    assert (risk.level, risk.subjects, "minAvailable 2" in risk.why) == ("error", ["shop/api", "shop/web"], True)
    assert len({part.place for part in risk.parts}) == 2  # each has its own line in the file


@pytest.mark.slow
def test_a_noisy_rule_hides_no_other(check):
    noise = [deployment(f"shop/app{n}", 1, pod_spec={"nodeSelector": {builders.HOSTNAME: f"n{n}"}}) for n in range(20)]
    agent = deployment("ops/agent", 1, pod_spec={"hostNetwork": True})
    checked = check(*(builders.node(f"n{n}") for n in range(20)), *noise, agent)
    text = screen(checked)
    assert_fits_screen(text)
    assert "security: 1 warning" in text


def test_one_fix_closes_all_escalation_paths(check):
    workloads = [security.deployment(name) for name in ("shop/web", "ops/admin")]
    grants = [security.binding("ops/admin", "cluster-admin"), *security.granted("shop/web", "ops", "create pods/exec")]
    [risk] = [risk for risk in render(check(*workloads, *grants)).risks if "escalate" in risk.harm]
    assert (risk.subjects, len(risk.fixes)) == (["ops/admin", "shop/web"], 1)
    assert "admin-cluster-admin" in risk.fixes[0].text


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gx", *DUMPS])
def test_fits_the_screen(name):
    path = SHARED / "truth" / "dumps" / name
    if name != "gx" and not path.exists():
        pytest.skip("the snapshots are not beside this checkout")
    checked = gxsim.check(name if name == "gx" else path)
    assert_fits_screen(screen(checked))
    assert [risk.title for risk in risks(checked) if not (risk.why and risk.fixes)] == []


@pytest.mark.slow
def test_a_node_failure_is_named_beside_a_latent_error(check):
    guarded = [
        obj
        for name in ("a", "b", "c")
        for obj in (*running(deployment(f"shop/{name}"), "bc"), pdb(f"shop/{name}", minAvailable=2))
    ]
    answer = render(check(*snapshot(*NODES, *guarded, *running(deployment("shop/web"), "aa"), service("shop/web"))))
    assert answer.headline == "A PDB blocks the eviction of shop/a. Losing a takes down shop/web for ~55s."
    assert [risk.subjects for risk in answer.risks] == [["shop/a", "shop/b", "shop/c"], ["shop/web"]]


@pytest.mark.slow
def test_the_lines_of_a_snapshot_are_no_place_for_a_fix(check):
    checked = check(*snapshot(*NODES, *ADD_ON, *running(deployment("shop/web"), "ab"), pdb("shop/web", minAvailable=2)))
    assert [(risk.name, risk.place) for risk in risks(checked)] == [("shop/web", "")]


@pytest.mark.slow
def test_a_fix_for_a_node_failure_is_not_repeated_for_a_pod_failure():
    client = builders.container(env=[{"name": "CART_URL", "value": "http://cart"}])
    objects = [*(builders.node(name, ready=True) for name in "ab"), builders.service("shop/cart")]
    objects += builders.running(builders.deployment("shop/cart"), "a")
    objects += builders.running(builders.deployment("shop/web", containers=[client]), "ab")
    checked = gxsim.check(builders.snapshot(*objects))
    assert set(checked.findings.columns["rule"]) == {"node-loss", "single-point"}
    assert [risk.name for risk in risks(checked)] == ["shop/cart"]


@pytest.mark.slow
def test_a_crash_loop_in_a_tool_precedes_an_outage_and_names_its_pod(check):
    crashing = running(deployment("monitoring/prometheus"), "b")
    pod = crashing[-1]
    waiting = {"name": "main", "ready": False, "restartCount": 12, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    pod["status"] |= {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [waiting]}
    first, second = risks(
        check(*snapshot(*NODES, *ADD_ON, *crashing, *running(deployment("shop/web"), "a"), service("shop/web")))
    )
    assert (first.name, second.name) == ("monitoring/prometheus", "shop/web")
    assert "12 restarts" in first.why
    assert f"kubectl logs --previous {pod['metadata']['name']} -c main" in first.fixes[0].text


@pytest.mark.slow
def test_an_outage_of_a_small_cluster_has_its_duration(check):
    objects = snapshot(*NODES, *ADD_ON, *running(deployment("shop/web", 1), "a"), service("shop/web"))
    [risk] = risks(render(check(*objects)))
    [failed] = risks(render(gxsim.survive(objects, sizes=1, zones=False, score=False, advise=False)))
    assert risk.downtimes_s == pytest.approx(failed.downtimes_s, abs=15)
    assert risk.downtimes_s


@pytest.mark.slow
def test_a_certain_outage_leads_although_an_operator_is_not_simulated(check):
    owner = builders.owner_reference("Domain", "main") | {"apiVersion": "example.com/v1"}
    operated = builders.with_metadata(builders.pod("shop/main-1", "b"), ownerReferences=[owner])
    web = [*running(deployment("shop/web", 1), "a"), service("shop/web")]
    text = screen(check(*snapshot(*NODES, *ADD_ON, *web, operated)))
    assert text.startswith("UNKNOWN  Losing ")
    assert "Provisional answer" not in text


@pytest.mark.parametrize(
    ("cause", "named"),
    [
        (service("shop/web", selector={"app": "wbe"}), "app=wbe"),
        (
            {
                "apiVersion": "v1",
                "kind": "ResourceQuota",
                "metadata": {"name": "q", "namespace": "shop"},
                "spec": {"hard": {"pods": "1"}},
            },
            "ResourceQuota q",
        ),
    ],
)
def test_a_why_gives_the_cause_without_repeating_the_title(check, cause, named):
    [risk, *_] = risks(render(check(*NODES, deployment("shop/web", 2), cause)))
    assert (named in risk.why, risk.harm.lower() in risk.why.lower()) == (True, False)


@pytest.mark.slow
@pytest.mark.parametrize(("others", "is_named"), [(0, False), (6, True)])
def test_a_stalling_rollout_is_named_unless_it_has_a_block(check, others, is_named):
    large = [builders.node(name, cpu=cpu, ready=True, version="v1.33.0") for name, cpu in (("d", "8"), ("e", "9"))]
    objects = [*running(deployment("shop/web", cpu="6"), "de"), service("shop/web")]
    for number in range(others):  # each has an error of its own, which comes first
        objects.append(service(f"shop/front{number}", selector={"app": "wbe"}))
        objects += running(deployment(f"shop/app{number}"), "abc"[number % 3] * (number + 1))
        objects += [service(f"shop/app{number}"), pdb(f"shop/app{number}", minAvailable=number + 1)]
    answer = render(check(*snapshot(*NODES, *large, *ADD_ON, *objects)))
    assert ("shop/web: the next rollout stalls" in screen(answer)) is not is_named
    assert ("The next rollout of shop/web can stall." in screen(answer)) is is_named


def test_a_count_of_pods_for_several_workloads_says_that_it_is_per_workload(check):
    def list_titles(*names):
        checked = check(*NODES, *(deployment(f"shop/{name}", 2, cpu="900") for name in names))
        return [risk.title for risk in check_answer(checked, with_fixes=False).risks]

    assert list_titles("api", "web") == ["ERROR shop/api and shop/web: 2 pods Pending in each"]
    assert list_titles("api") == ["ERROR shop/api: 2 pods Pending"]
