"""``gxsim drain`` on a snapshot: evictions, PDBs that block them, and fixes."""

from pathlib import Path

import pytest
import yaml

from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.commands.report.render import render
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders
from tests.support.answers import risks
from tests.support.builders import yaml_stream
from tests.support.cases.dependencies import application, own
from tests.support.cases.shop import NODES, OPERATED, PRIMARIES, budget, deployment, made, node, operated_database
from tests.support.cases.web_app import saved

READY = 'status: {phase: Running, conditions: [{type: Ready, status: "True"}]}'
CRASHING = """\
status:
  phase: Running
  conditions: [{type: Ready, status: "False"}]
  containerStatuses:
    - {name: main, image: "a:1", ready: false, restartCount: 50, state: {waiting: {reason: CrashLoopBackOff}}}
"""


def crashing(text: str, *names: str) -> str:
    """*text* with the pods of these *names* in a crash loop."""
    parts = text.split("---\n")
    found = [
        part.replace(READY, CRASHING) if any(f"name: {name}\n" in part for name in names) else part for part in parts
    ]
    return "---\n".join(found)


def drained(folder: Path, objects: str, *nodes: str) -> DrainPlan:
    path = folder / "cluster.yaml"
    path.write_text(NODES + objects)
    return drain(resolve_case(path), nodes, timeout_s=120.0)


def remedies(plan: DrainPlan) -> list[str]:
    """Return the fixes for the pods that a PDB blocks."""
    return [row["remedy"] for row in plan.obstacles.rows() if row["blocks"] and row["cause"] == "budget"]


def impacts(plan: DrainPlan) -> list[str]:
    return [risk.outcome for risk in risks(render(plan, with_fixes=False))]


def test_a_crash_looping_pod_is_evicted_as_others_are(tmp_path: Path) -> None:
    plan = drained(tmp_path, crashing(deployment("web", [0, 0, 1]), "web-abc-0"), "node-0")
    assert plan.nodes.columns["evicted"] == [2]
    found = {row["pod"]: (row["successor_node"] != "", row["outcome"]) for row in plan.pods.rows()}
    assert found == {"shop/web-abc-0": (True, "not Ready before"), "shop/web-abc-1": (True, "moved")}


@pytest.mark.slow
def test_more_replicas_of_what_crashes_free_no_budget(tmp_path: Path) -> None:
    web, pdb = deployment("web", [0, 1]), yaml_stream(budget({"app": "web"}, minAvailable=1))
    (remedy,) = remedies(drained(tmp_path, crashing(web, "web-abc-0", "web-abc-1") + pdb, "node-0"))
    assert "unhealthyPodEvictionPolicy: AlwaysAllow" in remedy
    (remedy,) = remedies(drained(tmp_path, crashing(web, "web-abc-1") + pdb, "node-0"))
    assert "Repair shop/web-abc-1" in remedy
    always = yaml_stream(budget({"app": "web"}, minAvailable=1, unhealthyPodEvictionPolicy="AlwaysAllow"))
    assert drained(tmp_path, crashing(web, "web-abc-0", "web-abc-1") + always, "node-0").done


@pytest.mark.parametrize("kind", PRIMARIES)
def test_a_switchover_frees_the_budget_of_a_primary(tmp_path: Path, kind: str) -> None:
    database, role, other = PRIMARIES[kind]
    plan = drained(tmp_path, yaml_stream(*database(2), budget(role, minAvailable=1)), "node-0")
    (remedy,) = remedies(plan)
    assert (f"Switch over {kind} db" in remedy, other in remedy) == (True, True)
    assert plan.helped_s is not None
    assert plan.helped_s < 60


def test_a_budget_that_cannot_be_computed_for_a_job_says_what_works(tmp_path: Path) -> None:
    labels = {"app": "train"}
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "a:1"}]}
    job = made("Job", "train", "batch/v1", spec={"template": {"metadata": {"labels": labels}, "spec": spec}})
    pod = made("Pod", "train-x", owner=("batch/v1", "Job", "train"), metadata={"labels": labels})
    pod |= {"spec": {**spec, "nodeName": "node-0"}, "status": yaml.safe_load(READY)["status"]}
    long = {
        "apiVersion": "gxsim/v1alpha1",
        "kind": "Model",
        "metadata": {"name": "m"},
        "spec": {"kubelet": {"run": "1h"}},
    }
    plan = drained(tmp_path, yaml_stream(job, pod, budget(labels, maxUnavailable=1), long), "node-0")
    reason = "jobs.batch does not implement the scale subresource"
    assert {("minAvailable" in remedy, reason in remedy) for remedy in remedies(plan)} == {(True, True)}


@pytest.mark.slow
def test_a_plan_that_still_blocks_a_node_is_no_help(tmp_path: Path) -> None:
    database, role, _ = PRIMARIES["StatefulSet"]
    plan = drained(tmp_path, yaml_stream(*database(2), budget(role, minAvailable=1)), "node-0", "node-1")
    assert (plan.done, plan.helped_s) == (False, None)


def test_pods_of_an_operator_are_left_to_the_operator(tmp_path: Path) -> None:
    plan = drained(tmp_path, yaml_stream(*operated_database(2), budget(OPERATED, minAvailable=2)), "node-0")
    assert ["operator that owns it (Cluster)" in remedy for remedy in remedies(plan)] == [True]
    assert plan.helped_s is None


def test_a_budget_of_an_operator_is_relaxed_in_its_own_object(tmp_path: Path) -> None:
    none = budget(OPERATED, maxUnavailable=0)
    none["metadata"]["ownerReferences"] = operated_database(1)[0]["metadata"]["ownerReferences"]
    (remedy,) = remedies(drained(tmp_path, yaml_stream(*operated_database(2), none), "node-0"))
    assert "PDB pdb through Cluster db" in remedy


@pytest.mark.slow
def test_a_node_that_a_budget_blocks_is_drained_after_one_that_frees_it(tmp_path: Path) -> None:
    web = crashing(deployment("web", [0, 1]), "web-abc-1") + yaml_stream(budget({"app": "web"}, minAvailable=1))
    plan = drained(tmp_path, web, "node-0", "node-1")
    assert (plan.nodes.columns["node"], plan.done) == (["node-1", "node-0"], True)


@pytest.mark.parametrize(
    ("selector", "until", "impact"),
    [
        ("kubernetes.io/hostname: node-0", "uncordon", "down until uncordon"),
        ("disk: ssd", "longer", "down even after uncordon"),
    ],
    ids=["its node alone", "a label that no node has any more"],
)
def test_an_uncordoned_node_takes_only_pods_that_it_does_not_refuse(
    tmp_path: Path, selector: str, until: str, impact: str
) -> None:
    plan = drained(tmp_path, deployment("web", [0], spec=f", nodeSelector: {{{selector}}}"), "node-0")
    assert (plan.pods.columns["until"], plan.services.columns["until"]) == ([until], [until])
    assert impacts(plan) == [impact]
    [obstacle] = plan.obstacles.records()
    assert obstacle.why.code is ReasonCode.SELECTOR_MATCHES_NO_NODE
    assert ("uncordoning node-0" in str(obstacle.remedy)) == (until == "longer")


def test_a_service_of_bare_pods_is_away_for_good(tmp_path: Path) -> None:
    text = deployment("web", [0])
    bare = [part for part in text.split("---\n") if "kind: Pod\n" in part or "kind: Service\n" in part]
    alone = "".join(
        f"---\n{''.join(line for line in part.splitlines(True) if 'ownerReferences' not in line)}" for part in bare
    )
    plan = drained(tmp_path, alone, "node-0")
    assert (plan.pods.columns["until"], plan.services.columns["until"]) == (["never"], ["never"])
    assert impacts(plan) == ["down permanently", "deleted"]


@pytest.mark.slow
def test_a_pod_that_makes_room_for_an_evicted_one_is_named(tmp_path: Path) -> None:
    """No Service selects it, so that it is in no other table."""
    high = "---\n{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 9}\n"
    pay = deployment("pay", [0], spec=", priority: 9, priorityClassName: high")
    large = (pay + deployment("mailer", [1], service=False)).replace("cpu: 100m", "cpu: 3")
    path = tmp_path / "cluster.yaml"
    path.write_text(node(0, "a", cpu="4") + node(1, "a", cpu="4") + high + large)
    (obstacle,) = drain(resolve_case(path), ["node-0"]).obstacles.rows()
    assert (obstacle["node"], obstacle["pod"], obstacle["cause"]) == ("node-0", "shop/mailer-abc-0", "preempted")
    assert ("shop/pay" in obstacle["why"], "node-1" in obstacle["why"]) == (True, True)


def test_a_request_path_that_fails_is_named_below_its_cause(tmp_path: Path) -> None:
    cluster = saved(tmp_path, "cluster.json", *map(builders.node, "ab"), *application("web", "a"))
    path = {"name": "buy", "share": 1, "steps": ["shop/web"], "source": "chosen"}
    plan = drain(resolve_case([cluster, own(tmp_path, "Model", "paths.json", paths=[path])]), ["a"])
    [risk] = render(plan, with_fixes=False).risks
    assert (risk.name, risk.outcome, risk.breaks) == ("shop/web", "down until uncordon", "All requests.")
