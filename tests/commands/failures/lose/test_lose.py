"""``gxsim lose``: what goes down after a failure, for how long and why, and how targets are named."""

import json
import math
import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import gxsim
from gxsim import cli
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.inputs.missing_kinds import MISSING_PDBS_FOR_PREEMPTION
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.capacity.explain.explain import explain
from gxsim.commands.capacity.headroom.headroom import headroom
from gxsim.commands.changes.whatif.whatif import whatif
from gxsim.commands.failures.survive.survive import survive
from gxsim.errors import ScenarioError
from gxsim.loader.objects.status_reports import parse_denial
from gxsim.model.base.notes import NOT_MODELLED
from gxsim.simulation.reasons import ReasonCode
from tests.support.cases.shop import NODES, SHOP, created, deployment, node, none_s
from tests.support.messages import Like
from tests.support.outages import flatten, outage_reasons

BATCH = """\
---
apiVersion: batch/v1
kind: Job
metadata: {name: batch, namespace: shop, uid: j-1}
spec:
  activeDeadlineSeconds: 900
  template: {spec: {restartPolicy: OnFailure, containers: [{name: main, image: a:1}]}}
status: {startTime: "2026-01-01T00:00:00Z", active: 1}
---
apiVersion: v1
kind: Pod
metadata:
  name: batch-1
  namespace: shop
  labels: {app: batch}
  creationTimestamp: "2026-01-01T00:00:00Z"
  ownerReferences: [{apiVersion: batch/v1, kind: Job, name: batch, uid: j-1, controller: true}]
spec: {nodeName: node-0, restartPolicy: OnFailure, containers: [{name: main, image: a:1}]}
status: {phase: Running, startTime: "2026-01-01T00:00:00Z", conditions: [{type: Ready, status: "True"}]}
---
apiVersion: v1
kind: Service
metadata: {name: batch, namespace: shop}
spec: {selector: {app: batch}, ports: [{port: 80}]}
"""
Lose = Callable[..., tuple[int, str, str]]


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    path = tmp_path / "shop.yaml"
    path.write_text(SHOP)
    return path


@pytest.fixture
def lose(shop: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Lose:
    """Call the command; returns exit code, standard output and standard error."""
    monkeypatch.setenv("COLUMNS", "80")

    def command(*words: str) -> tuple[int, str, str]:
        monkeypatch.setattr(sys, "argv", ["gxsim", "lose", *words, "-f", str(shop)])
        with pytest.raises(SystemExit) as ended:
            cli.main()
        out, err = capsys.readouterr()
        return int(ended.value.code or 0), out, err

    return command


# ---- what is lost ---------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_service_whose_replicas_share_the_node_is_away_until_they_run_elsewhere(shop: Path) -> None:
    answer = gxsim.lose(shop, "node-1", duration_s=3600)
    row = next(row for row in answer.lost if row.service == "shop/cart")
    assert 330 < row.none_s < 370
    assert row.none_from_s == answer.node_losses.columns["lost_s"][0]
    assert list(outage_reasons(answer, "shop/cart")) == ["BOTH_PODS_AFFECTED"]


@pytest.mark.slow
def test_a_service_that_no_other_node_may_run_is_away_as_long_as_its_node(shop: Path) -> None:
    answer = gxsim.lose(shop, "node-1", duration_s=3600)
    row = next(row for row in answer.lost if row.service == "shop/pinned")
    assert 3600 <= row.none_s < 3660
    assert "SELECTOR_MATCHES_NO_NODE" in outage_reasons(answer, "shop/pinned")


@pytest.mark.slow
def test_the_reason_says_of_each_other_node_why_it_does_not_fit(shop: Path) -> None:
    nodes = node(0, "a", cpu="150m") + node(1, "b") + node(2, "b", ready="False")
    _, why = why_cart(shop, nodes + deployment("web", [0]) + deployment("cart", [1, 1]), 3600)
    assert (why["NODES_LACK_RESOURCES"].object, why["NODES_LACK_RESOURCES"].details["nodes"]) == ("cpu", ("node-0",))
    assert why["NODES_NOT_READY"].details["nodes"] == ("node-2",)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("label", "lost", "autoscaler"),
    [
        ("karpenter.sh/provisioner-name: default", "node-1", "karpenter"),
        ("pool: a", "gk3-shop-default-pool-1", "Autopilot"),
        ("pool: a", "node-1", "cluster-autoscaler"),
    ],
)
@pytest.mark.usefixtures("few_scheduling_orders")
def test_an_autoscaler_may_add_the_node_that_is_missing(shop: Path, label: str, lost: str, autoscaler: str) -> None:
    text = node(0, "a", cpu="150m") + node(1, "b") + deployment("web", [0]) + deployment("cart", [1, 1])
    text += deployment("pinned", [1], spec=", nodeSelector: {kubernetes.io/hostname: node-1}")
    if autoscaler == "cluster-autoscaler":
        text += deployment("aws-cluster-autoscaler", [1], service=False)
    shop.write_text(text.replace("labels: {kub", f"labels: {{{label}, kub").replace("node-1", lost))
    answer = gxsim.lose(shop, lost)
    hint = outage_reasons(answer, "shop/cart")["AUTOSCALER_MAY_ADD_NODE"]
    assert hint.object == autoscaler
    assert "AUTOSCALER_MAY_ADD_NODE" not in outage_reasons(answer, "shop/pinned")
    plan = drain(answer.case, [lost])
    assert str(hint) in str(plan.obstacles.columns["why"])
    for result in (answer, plan, headroom(shop), place(shop)):
        assert (NOT_MODELLED, autoscaler) in [(note.category, note.subject) for note in result.beginning.notes]


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders")
def test_fargate_starts_a_node_for_each_of_its_pods_and_for_no_other(shop: Path) -> None:
    """docs.aws.amazon.com/eks/latest/userguide/fargate.html; its webhook names the scheduler in pods only."""
    nodes = (node(0, "a", cpu="150m") + node(1, "b")).replace(
        "labels: {kub", "labels: {eks.amazonaws.com/compute-type: fargate, kub"
    )
    cart = deployment("cart", [1, 1])
    assert "FARGATE_STARTS_NODE" not in why_cart(shop, nodes + deployment("web", [0]) + cart, 3600)[1]
    shop.write_text(
        nodes + deployment("web", [0]) + cart.replace("nodeName:", "schedulerName: fargate-scheduler, nodeName:")
    )
    for duration_s in (3600, None):
        answer = gxsim.lose(shop, "node-1", duration_s=duration_s)
        assert answer.on_new_nodes == {"shop/cart"}
        assert "FARGATE_STARTS_NODE" in outage_reasons(answer, "shop/cart")
    plan = drain(answer.case, ["node-1"])
    [obstacle, *_] = plan.obstacles.records()
    assert ReasonCode.FARGATE_STARTS_NODE in [reason.code for reason in flatten(obstacle.why)]
    assert plan.services.columns["earlier"] == [Like("...Fargate...")]


@pytest.mark.slow
@pytest.mark.usefixtures("few_scheduling_orders")
def test_two_pods_preempt_at_once_on_a_node_each(shop: Path) -> None:
    """Small pods of low priority on every node, as DaemonSets have them, make a promised node no second choice."""
    high = "---\n{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 9}\n"
    urgent = [deployment(name, [0], spec=", priority: 9, priorityClassName: high") for name in ("pay", "cart")]
    large = "".join([*urgent, deployment("batch", [1, 2])]).replace("cpu: 100m", "cpu: 2")
    nodes = "".join(node(number, "a", cpu=cpu) for number, cpu in enumerate(("4", "3", "3")))
    shop.write_text(nodes + high + large + deployment("exporter", [1, 2]))
    answer = gxsim.lose(shop, "node-0", duration_s=3600)
    services = {row["service"]: row["none_s"] for row in answer.services.rows()}
    assert max(services["shop/pay"], services["shop/cart"]) < 400
    assert services["shop/batch"] > 3000
    assert MISSING_PDBS_FOR_PREEMPTION in answer.beginning.notes  # a budget might have spared batch
    assert MISSING_PDBS_FOR_PREEMPTION not in gxsim.lose(shop, "node-2", duration_s=3600).beginning.notes


@pytest.mark.slow
def test_a_pod_that_has_preempted_before_the_snapshot_preempts_no_other(shop: Path) -> None:
    """PodEligibleToPreemptOthers: it waits for the pods that end on its ``nominatedNodeName``."""
    high = "---\n{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 9}\n"
    pay = deployment("pay", [2], spec=", priority: 9, priorityClassName: high")
    pay = pay.replace("nodeName: node-2, ", "")
    pay = re.sub("status: {phase: Running.*", "status: {phase: Pending, nominatedNodeName: node-1}", pay)
    victim = deployment("batch", [1]).replace(
        "  name: batch-abc-0\n",
        '  name: batch-abc-0\n  deletionTimestamp: "2026-01-01T00:00:30Z"\n  deletionGracePeriodSeconds: 30\n',
    )
    nodes = "".join(node(number, "a", cpu="2") for number in range(3))
    large = "".join([pay, victim, deployment("web", [0])]).replace("cpu: 100m", "cpu: 2")
    shop.write_text(created(nodes + high + large + deployment("cart", [2]).replace("cpu: 100m", "cpu: 1")))
    services = gxsim.lose(shop, "node-2", duration_s=3600).services.rows()
    assert {row["service"]: row["fewest_answering"] for row in services}["shop/web"] == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rooms", "names"),
    [
        (["150m", "50m"], ["shop/cart", "shop/web"]),  # for one of the two
        (["350m", "150m"], ["shop/cart"]),  # cart needs the larger node, to which web would go first
        (["450m", "50m"], []),
        (["50m", "50m"], []),
    ],
)
def test_chance_decides_who_finds_room_where_the_order_of_pods_does(
    shop: Path, rooms: list[str], names: list[str]
) -> None:
    """The scheduler takes pods of one priority as they come, and evicted ones come in any order."""
    nodes = node(0, "a", cpu=rooms[0]) + node(1, "b") + node(2, "b", cpu=rooms[1])
    large = "300m" if names == ["shop/cart"] else "100m"
    cart = deployment("cart", [1]).replace("cpu: 100m", f"cpu: {large}")
    shop.write_text(nodes + deployment("web", [1]) + cart)
    answer = gxsim.lose(shop, "node-1", duration_s=3600)
    assert list(answer.contending) == names


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lost_cpu", "names"),
    [
        ("200m", ["shop/cart", "shop/web"]),  # the new pod of chat goes to node-0 and leaves room for one of the two
        ("4", ["shop/cart", "shop/chat", "shop/web"]),  # it goes to node-1, and has to leave it with them
    ],
)
def test_chance_reckons_with_pods_that_are_made_just_before_the_loss(
    shop: Path, lost_cpu: str, names: list[str]
) -> None:
    scaled = deployment("chat", [0]).replace("replicas: 1", "replicas: 2")
    text = (
        node(0, "a", cpu="350m")
        + node(1, "b", cpu=lost_cpu)
        + scaled
        + deployment("web", [1])
        + deployment("cart", [1])
    )
    shop.write_text(created(text))
    assert list(gxsim.lose(shop, "node-1", duration_s=3600).contending) == names


@pytest.mark.slow
def test_a_seed_breaks_ties_as_place_does(shop: Path) -> None:
    """The input has no pods: where the scheduler of gxsim puts them must be the same in every command."""
    shop.write_text(NODES + "".join(deployment(name, []).replace("replicas: 0", "replicas: 2") for name in ("a", "b")))
    for seed in range(4):
        placed = gxsim.place(shop, seed=seed).pods().rows()
        there = {row["pod"] for row in placed if row["node"] == "node-1"}
        lost = gxsim.lose(shop, "node-1", seed=seed).pods.rows()
        assert {f"shop/{row['pod']}" for row in lost} == there


@pytest.mark.slow
def test_which_nodes_are_emptied_before_evictions_end_is_chance(shop: Path) -> None:
    """ComputeZoneState: three nodes of five in one zone are a partial disruption, which ends evictions."""
    nodes = "".join(node(row, "a") for row in range(5))
    shop.write_text(nodes + "".join(deployment(f"web-{row}", [row]) for row in range(3)))
    assert gxsim.lose(shop, ["node-0", "node-1", "node-2"], duration_s=3600).partly_evicted
    assert not gxsim.lose(shop, ["node-0", "node-1"], duration_s=3600).partly_evicted


def test_losing_the_control_plane_is_an_outage(shop: Path) -> None:
    server = node(0, "a").replace("labels: {", 'labels: {node-role.kubernetes.io/control-plane: "", ')
    shop.write_text(server + node(1, "b") + deployment("web", [0, 1]))
    answer = gxsim.lose(shop, "node-0", duration_s=3600)
    assert (answer.control_plane_down, answer.is_outage, answer.lost) == (True, True, [])
    assert answer.failing == {"shop/web": (1, 2)}  # nothing withdraws the dead endpoint


def test_a_service_that_was_down_before_is_no_new_outage(shop: Path) -> None:
    broken = deployment("cart", [1]).replace('status: "True"', 'status: "False"')
    shop.write_text(NODES + deployment("web", [0, 1]) + broken)
    answer = gxsim.lose(shop, "node-2", duration_s=3600)
    assert (answer.down_before, answer.is_outage) == (("shop/cart",), False)


def quota(**hard: str) -> str:
    metadata = "{name: team, namespace: shop}"
    return f"---\napiVersion: v1\nkind: ResourceQuota\nmetadata: {metadata}\nspec: {{hard: {json.dumps(hard)}}}\n"


def why_cart(shop: Path, text: str, duration_s: float | None = None, lost: str = "node-1") -> tuple[float, dict]:
    """Return the downtime of the Service cart in the cluster *text*, and its reasons."""
    shop.write_text(text)
    answer = gxsim.lose(shop, lost, duration_s=duration_s)
    (row,) = [row for row in answer.lost if row.service == "shop/cart"]
    return row.none_s, outage_reasons(answer, "shop/cart")


@pytest.mark.slow
def test_a_quota_that_still_counts_the_lost_pods_is_named(shop: Path) -> None:
    none_s, why = why_cart(shop, NODES + deployment("cart", [1, 1]) + quota(pods="2"))
    assert 600 < none_s < 900
    assert (list(why), why["QUOTA_EXCEEDED"].object) == (["BOTH_PODS_AFFECTED", "QUOTA_EXCEEDED"], "team")


@pytest.mark.slow
def test_a_quota_on_pod_objects_counts_the_lost_pods_until_their_node_is_back(shop: Path) -> None:
    none_s, _ = why_cart(shop, NODES + deployment("cart", [1, 1]) + quota(**{"count/pods": "2"}), 1500.0)
    assert 1400 < none_s < 2600  # the ReplicaSet backs off for up to 1000 s


@pytest.mark.slow
def test_a_quota_that_is_spent_for_good_is_named_in_the_same_words(shop: Path) -> None:
    text = NODES + deployment("cart", [1, 1]) + deployment("web", [0, 2]) + quota(pods="2")
    assert list(why_cart(shop, text)[1]) == ["BOTH_PODS_AFFECTED", "QUOTA_EXCEEDED"]


@pytest.mark.slow
def test_a_quota_that_has_a_pod_left_does_not_prolong_the_outage(shop: Path) -> None:
    none_s, why = why_cart(shop, NODES + deployment("cart", [1, 1]) + quota(pods="3"))
    assert none_s < 370
    assert list(why) == ["BOTH_PODS_AFFECTED"]


@pytest.mark.slow
def test_what_a_quota_wants_specified_is_named(shop: Path) -> None:
    text = NODES + deployment("cart", [1]) + quota(**{"requests.memory": "1Gi", "limits.cpu": "4"})
    assert list(why_cart(shop, text)[1]["QUOTA_NEEDS_RESOURCES"].denial.resources) == ["limits.cpu", "requests.memory"]


@pytest.mark.parametrize(
    ("limit", "why"),
    [
        (
            "min: {cpu: 200m}",
            "LIMIT_RANGE_VIOLATED",
        ),
        (
            "max: {cpu: 50m}",  # which is the default limit, too; pods are validated before a LimitRange is asked
            "INVALID_WITH_DEFAULTS",
        ),
    ],
)
def test_a_limit_range_that_refuses_new_pods_is_named(shop: Path, limit: str, why: str) -> None:
    limit = f"{{limits: [{{type: Container, {limit}}}]}}"
    limits = f"---\napiVersion: v1\nkind: LimitRange\nmetadata: {{name: small, namespace: shop}}\nspec: {limit}\n"
    live = deployment("cart", [1]).replace("  name: cart-abc-0\n", "  name: cart-abc-0\n  uid: p-0\n")
    assert list(why_cart(shop, NODES + live + limits)[1]) == ["ONLY_POD_AFFECTED", why]


@pytest.mark.parametrize(
    ("message", "short"),
    [
        (
            'pods "a-" is forbidden: violates PodSecurity "baseline:latest": host',
            'violates PodSecurity "baseline:latest": host',
        ),
        ('admission webhook "policy" denied the request: no', 'admission webhook "policy" denied the request: no'),
        ("create Pod a-1 in StatefulSet a failed error: not now", "not now"),
    ],
)
def test_what_else_refuses_pods_is_no_limit_range(message: str, short: str) -> None:
    reason = explain_denial(parse_denial(message))
    assert (reason.code, reason.denial.problem) == (ReasonCode.API_SERVER_REJECTS, short)


@pytest.mark.slow
def test_a_pod_that_was_missing_before_is_not_why_the_last_one_stays_away(shop: Path) -> None:
    """The cluster refuses cart-1 for long; cart-0 was ready, and waits for its node."""
    text = deployment("cart", [1]).replace("cart-abc-0", "cart-0").replace("kind: ReplicaSet, name: cart-abc", "%s")
    _, pod, service = text.rsplit("---\n", 2)
    controller = """\
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cart, namespace: shop, uid: s-cart, creationTimestamp: "2025-12-01T00:00:00Z"}
spec:
  replicas: 3
  selector: {matchLabels: {app: cart}}
  template: {metadata: {labels: {app: cart}}, spec: {containers: [{name: main, image: a:1}]}}
status: {observedGeneration: 1, replicas: 1}
"""
    taken = "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: shop, creationTimestamp: 2026-01-01T00:00:00Z}\n"
    pod = pod.replace("%s", "kind: StatefulSet, name: cart")
    _, why = why_cart(shop, "---\n".join([NODES + taken + controller, pod, service]))
    assert list(why) == ["ONLY_POD_AFFECTED", "REPLACEMENT_WAITS_FOR_NODE"]
    assert [row["missing"] for row in gxsim.lose(shop, "node-1").beginning.refused.rows()] == [2]


@pytest.mark.slow
def test_successors_that_wait_for_a_node_are_named_with_their_wait(shop: Path) -> None:
    job = BATCH.replace("image: a:1}]", "image: a:1, resources: {requests: {cpu: 100m}}}]")
    runs = "---\napiVersion: gxsim/v1alpha1\nkind: Model\nmetadata: {name: jobs}\nspec: {kubelet: {run: 14m}}\n"
    text = node(0, "a", cpu="150m") + node(1, "b") + deployment("cart", [1, 1]) + job + runs
    none_s, why = why_cart(shop, text)
    assert none_s == pytest.approx(840, abs=10)
    assert 480 <= why["PENDING_FOR_A_TIME"].details["pending_s"] < 540


def test_a_start_that_takes_most_of_the_outage_is_named(shop: Path) -> None:
    slow = "{podTimings: [{namespaces: [shop], ready: 10m}]}"
    model = f"---\napiVersion: gxsim/v1alpha1\nkind: Model\nmetadata: {{name: slow}}\nspec: {slow}\n"
    why = why_cart(shop, NODES + deployment("cart", [1, 1]) + model)[1]
    assert 600 <= why["SLOW_REPLACEMENT"].details["startup_s"] < 660


TOLERANT = ", tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute%s}]"


@pytest.mark.parametrize("duration_s", [None, 900.0], ids=["until repaired", "shorter than tolerated"])
def test_a_toleration_beyond_the_usual_one_is_named(shop: Path, duration_s: float | None) -> None:
    text = NODES + deployment("cart", [1, 1], spec=TOLERANT % ", tolerationSeconds: 1200")
    assert why_cart(shop, text, duration_s)[1]["LONG_TOLERATION"].details["toleration_s"] == 1200


def test_pods_that_tolerate_the_loss_for_ever_are_named(shop: Path) -> None:
    _, why = why_cart(shop, NODES + deployment("cart", [1], spec=TOLERANT % ""))
    assert why["LONG_TOLERATION"].details["toleration_s"] == math.inf


@pytest.mark.slow
def test_evictions_of_a_large_zone_one_node_after_the_other_are_named(shop: Path) -> None:
    nodes = [node(number, "b" if number < 30 else "a") for number in range(80)]
    none_s, why = why_cart(shop, "".join(nodes) + deployment("cart", [28, 29]), lost="zone/b")
    assert none_s > 400
    assert list(why) == ["BOTH_PODS_AFFECTED", "EVICTIONS_RATE_LIMITED"]


TERMINATING = """\
---
apiVersion: v1
kind: Pod
metadata:
  name: cart-abc-old
  namespace: shop
  labels: {app: cart, pod-template-hash: abc}
  deletionTimestamp: "2026-01-01T00:01:00Z"
  deletionGracePeriodSeconds: 3600
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: cart-abc, uid: r-cart, controller: true}]
spec: {nodeName: %s, containers: [{name: main, image: a:1}]}
status: {phase: Running, conditions: [{type: Ready, status: "True", lastTransitionTime: "2026-01-01T00:00:00Z"}]}
"""


@pytest.mark.slow_variations
@pytest.mark.parametrize("service", [True, False])
@pytest.mark.parametrize("node", ["node-2", "deleted-node"])
def test_a_terminating_pod_on_another_node_is_no_replica(shop: Path, node: str, service: bool) -> None:
    shop.write_text(NODES + deployment("cart", [1], service=service) + TERMINATING % node)
    answer = gxsim.lose(shop, "node-1")
    (row,) = (row for row in (answer.services if service else answer.workloads).rows() if row["none_s"])
    assert (list(outage_reasons(answer, "shop/cart")), row["none_s"] > 30) == (["ONLY_POD_AFFECTED"], True)
    assert row["answering_at_start" if service else "ready_before"] == 1
    listed = [note.subject for note in answer.beginning.notes if note.subject.startswith("Pod shop/")]
    assert listed == (["Pod shop/cart-abc-old"] if node == "deleted-node" else [])


def test_a_workload_without_a_service_counts_like_one(shop: Path) -> None:
    answer = gxsim.lose(shop, "node-1")
    assert [row.workload for row in answer.lost_workloads] == ["shop/mailer"]


def test_without_a_duration_the_node_stays_away(shop: Path) -> None:
    answer = gxsim.lose(shop, "node-1")
    assert answer.node_losses.columns["back_s"] == [None]
    assert next(row for row in answer.lost if row.service == "shop/pinned").none_to_s is None


@pytest.mark.slow
def test_a_node_that_returns_at_once_is_not_noticed(shop: Path) -> None:
    answer = gxsim.lose(shop, "node-1", duration_s="20s")
    assert (answer.is_outage, answer.node_losses.columns["noticed_s"]) == (True, [None])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("selector", "nodes"),
    [
        ("topology.kubernetes.io/zone=b", ["node-1", "node-2"]),
        ("topology.kubernetes.io/zone!=b", ["node-0"]),
        ("kubernetes.io/hostname in (node-0, node-2),!spot", ["node-0", "node-2"]),
        ("topology.kubernetes.io/zone,kubernetes.io/hostname notin (node-0,node-1)", ["node-2"]),
    ],
)
def test_a_label_selector_chooses_the_nodes(shop: Path, selector: str, nodes: list[str]) -> None:
    assert [target.name for target in gxsim.lose(shop, selector=selector).targets] == nodes


@pytest.mark.slow
def test_a_zone_is_all_its_nodes(shop: Path) -> None:
    assert gxsim.lose(shop, "zone/b").node_losses.columns["node"] == ["node-1", "node-2"]


def test_a_workload_is_down_for_as_long_as_it_fails(shop: Path) -> None:
    assert none_s(gxsim.lose(shop, "deploy/web", duration_s=600)) == {"shop/web": pytest.approx(600, abs=60)}


@pytest.mark.slow
def test_a_restart_by_the_liveness_probe_does_not_end_the_loss_of_a_workload(shop: Path) -> None:
    probed = "image: a:1, livenessProbe: {httpGet: {port: 80}, periodSeconds: 10, failureThreshold: 3}"
    shop.write_text(NODES + deployment("web", [0, 1, 2]).replace("image: a:1", probed))
    assert none_s(gxsim.lose(shop, "deploy/web", duration_s=600)) == {"shop/web": pytest.approx(600, abs=10)}


@pytest.mark.slow
def test_pods_that_take_the_place_of_a_lost_workloads_fail_as_long(shop: Path) -> None:
    """Its pod on the lost node is replaced elsewhere after six minutes."""
    lost = none_s(gxsim.lose(shop, ["deploy/web", "node-1"], duration_s=1800))
    assert lost["shop/web"] == pytest.approx(1800, abs=10)
    assert lost["shop/cart"] < 400


CLAIM = """\
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-%s, namespace: shop, uid: c-%s}
spec: {storageClassName: %s, accessModes: [ReadWriteOnce], volumeName: pvc-%s, resources: {requests: {storage: 1Gi}}}
status: {phase: Bound}
"""
VOLUME = """\
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: pvc-web, uid: v-web}
spec:
  storageClassName: fast
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: shop, name: data-web}
  local: {path: /data}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-0]}]}]}
status: {phase: Bound}
"""
ATTACHED = ["ONLY_POD_AFFECTED", "VOLUME_ASSUMED_ATTACHED"]
THERE = ["VOLUMES_ASSUMED_AFFECTED"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "why"),
    [
        ("", ATTACHED),
        (CLAIM % ("cart", "cart", "fast", "cart"), ATTACHED),
        (CLAIM % ("cart", "cart", "local-path", "cart"), THERE),  # the name that K3s gives it
        (CLAIM % ("cart", "cart", "fast", "cart") + VOLUME, THERE),  # as another volume of the class
        (CLAIM % ("cart", "cart", "other", "cart") + VOLUME, THERE),  # as the other volumes of the cluster
        (CLAIM % ("web", "web", "local-path", "web"), THERE),  # as the other claims of the cluster
    ],
)
def test_where_a_volume_is_that_the_input_lacks_is_assumed_and_said_to_be(shop: Path, objects: str, why: list) -> None:
    volume = ", volumes: [{name: data, persistentVolumeClaim: {claimName: data-cart}}]"
    assert list(why_cart(shop, NODES + deployment("cart", [1], spec=volume) + objects)[1]) == why


def test_k3s_keeps_volumes_on_their_node_where_the_input_says_nothing_else(shop: Path) -> None:
    volume = ", volumes: [{name: data, persistentVolumeClaim: {claimName: data-cart}}]"
    nodes = NODES.replace("v1.33.1", "v1.33.1+k3s1")
    assert list(why_cart(shop, nodes + deployment("cart", [1], spec=volume))[1]) == THERE


def test_volumes_are_on_their_node_where_the_local_path_provisioner_runs(shop: Path) -> None:
    """kind installs it, and calls its class ``standard`` as GKE does its disks."""
    maker = deployment("maker", [0]).replace("image: a:1", "image: docker.io/kindest/local-path-provisioner:v20251212")
    claim = ", volumes: [{name: data, persistentVolumeClaim: {claimName: data-cart}}]"
    assert list(why_cart(shop, NODES + maker + deployment("cart", [1], spec=claim))[1]) == THERE


DISRUPTED = "podFailurePolicy: {rules: [{action: %s, onPodConditions: [{type: DisruptionTarget}]}]}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("field", "why", "after_eviction", "after_reboot"),
    [
        ("backoffLimit: 0", ["backoffLimit"], ["backoffLimit"], ["backoffLimit"]),
        ("backoffLimit: 1", [], [], []),
        (DISRUPTED % "FailJob", [], ["podFailurePolicy"], []),
        ("backoffLimit: 0, " + DISRUPTED % "Ignore", [], [], ["backoffLimit"]),
    ],
)
def test_jobs_that_fail_for_good_are_named(
    shop: Path, lose: Lose, field: str, why: list[str], after_eviction: list[str], after_reboot: list[str]
) -> None:
    """A pod with ``restartPolicy: Never`` fails with its node, however short the loss: no kubelet starts it again.

    Source: computePodActions in kubernetes pkg/kubelet/kuberuntime/kuberuntime_manager.go. The kubelet gives it no
    condition DisruptionTarget, an eviction does. With a podFailurePolicy the Job waits until the pod has ended, which
    a node that stays away does not confirm (isPodFailed in pkg/controller/job/job_controller.go).
    """
    job = BATCH.replace("spec:\n  activeDeadlineSeconds: 900\n  template: {spec", f"spec: {{{field}, template: {{spec")
    shop.write_text(
        SHOP + job.replace("image: a:1}]}}\nstatus", "image: a:1}]}}}\nstatus").replace("OnFailure", "Never")
    )
    assert gxsim.lose(shop, "node-0").failed_jobs.columns["decided_by"] == why
    assert gxsim.lose(shop, "node-0", duration_s="10m").failed_jobs.columns["decided_by"] == after_eviction
    assert gxsim.lose(shop, "node-0", duration_s="2m").failed_jobs.columns["decided_by"] == after_reboot
    assert ("Job fails" in lose("node-0", "--no-advise")[1]) == bool(why)


@pytest.mark.slow
def test_a_job_that_fails_without_the_loss_too_is_not_named(shop: Path) -> None:
    shop.write_text(
        SHOP + BATCH.replace('startTime: "2026-01-01T00:00:00Z", active', 'startTime: "2025-12-31T23:50:00Z", active')
    )
    assert not len(gxsim.lose(shop, "node-1").failed_jobs)


@pytest.mark.slow
def test_the_answer_is_a_view_on_a_run(shop: Path, lose: Lose, tmp_path: Path) -> None:
    answer = json.loads(lose("node-1", "--for", "1h", "-o", "json")[1])["tables"]["services"]["columns"]
    lose("node-1", "--for", "1h", "--out", str(tmp_path / "out"), "-q")
    gxsim.write(gxsim.lose(shop, "node-1", duration_s="1h"), tmp_path / "function")
    assert (tmp_path / "function" / "result.json").read_bytes() == (tmp_path / "out" / "result.json").read_bytes()
    run = json.loads((tmp_path / "out" / "result.json").read_text())["tables"]["services"]["columns"]
    assert (tmp_path / "out" / "report.html").exists()
    assert run == {name: answer[name] for name in run}


@pytest.mark.slow
def test_the_reason_names_the_zone_that_is_lost(shop: Path) -> None:
    reasons = outage_reasons(gxsim.lose(shop, "zone/b"), "shop/cart")
    assert reasons["BOTH_PODS_AFFECTED"].details["place"] == "in zone b"


def test_a_loss_may_begin_at_a_time_of_day(shop: Path) -> None:
    answer = gxsim.lose(shop, "node-1", at="00:10")
    assert answer.node_losses.columns["lost_s"] == [600.0]


@pytest.mark.slow
def test_pods_that_came_since_the_start_may_be_lost_as_well(shop: Path) -> None:
    """Some of a CronJob run on node-0 when it fails after ten minutes; what they have there stays there."""
    path = "volumes: [{name: cache, hostPath: {path: /srv/cache}}]"
    containers = "containers: [{name: main, image: a:1, resources: {requests: {cpu: 50m}}}]"
    template = f"{{spec: {{restartPolicy: OnFailure, {path}, {containers}}}}}"
    job = f"{{spec: {{parallelism: 9, completions: 9, template: {template}}}}}"
    with shop.open("a") as file:
        file.write("---\napiVersion: batch/v1\nkind: CronJob\nmetadata: {name: report, namespace: shop}\n")
        file.write(f'spec: {{schedule: "* * * * *", concurrencyPolicy: Forbid, jobTemplate: {job}}}\n')
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "slow"}}
    model["spec"] = {"podTimings": [{"run": "1h"}]}
    shop.with_name("model.json").write_text(json.dumps(model))
    answer = gxsim.lose([shop, shop.with_name("model.json")], "node-0", at="00:10")
    assert ("shop/report", "/srv/cache") in zip(
        answer.host_paths.columns["workload"], answer.host_paths.columns["path"], strict=True
    )


def test_what_ends_without_the_loss_does_not_count(shop: Path) -> None:
    with shop.open("a") as file:
        file.write(BATCH)
    answer = gxsim.lose(shop, "node-2", duration_s=3600)
    assert answer.lost == []
    assert answer.anyway == ("shop/batch",)


# ---- the command ----------------------------------------------------------------------------------------------------


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("selector", "named"),
    [("zone in a", "'zone in a'"), ("!a=b", "'!a=b'"), ("pool=a", "'pool'"), ("kubernetes.io/hostname=x", "=x'")],
)
def test_a_wrong_label_selector_is_rejected(lose: Lose, selector: str, named: str) -> None:
    assert lose("-l", selector) == (2, "", Like(f"error: --selector: ...{named}..."))


@pytest.mark.slow
@pytest.mark.parametrize(("target", "code"), [("node-1", 1), ("node-2", 0)])
def test_the_exit_code_says_whether_there_is_an_outage(lose: Lose, target: str, code: int) -> None:
    assert lose(target, "--for", "1h", "-q")[0] == code


def test_only_one_namespace_is_told_of(shop: Path) -> None:
    shop.write_text(SHOP + "---\n{apiVersion: v1, kind: Namespace, metadata: {name: elsewhere}}")
    answer = gxsim.lose(shop, "node-1", namespace="elsewhere")
    assert (len(answer.services), answer.verdict) == (0, Verdict.OK)


def test_a_namespace_that_is_not_there_is_refused_with_the_nearest(lose: Lose) -> None:
    message = Like("error: --namespace: ...'shp'...'shop'...")
    assert lose("node-1", "-n", "shp") == (2, "", message)


def without(kind: str) -> str:
    return "---\n".join(part for part in SHOP.split("---\n") if f"kind: {kind}\n" not in part)


@pytest.mark.slow
def test_services_that_the_input_lacks_are_not_said_to_be_missing_in_the_cluster(shop: Path) -> None:
    shop.write_text(without("Service"))
    assert ("Service",) in [note.missing for note in gxsim.lose(shop, "node-1").notes]


@pytest.mark.slow
def test_what_happens_to_volumes_that_the_input_lacks_is_unknown(shop: Path) -> None:
    volume = ", volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
    shop.write_text(SHOP + deployment("files", [1], spec=volume))
    assert gxsim.lose(shop, "node-1").unknown_volumes == 1


def host_path_volume(path: str) -> str:
    return f"""\
---
apiVersion: v1
kind: PersistentVolume
metadata: {{name: pv, uid: v-1}}
spec:
  capacity: {{storage: 1Gi}}
  accessModes: [ReadWriteOnce]
  hostPath: {{path: {path}}}
  claimRef: {{namespace: shop, name: data, uid: c-1}}
status: {{phase: Bound}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data, namespace: shop, uid: c-1}}
spec: {{volumeName: pv, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}
status: {{phase: Bound}}
"""


@pytest.mark.slow
def test_data_in_a_host_path_does_not_move_with_its_pod(shop: Path) -> None:
    own = ", volumes: [{name: a, hostPath: {path: /data/a}}, {name: b, hostPath: {path: /etc/ssl}}]"
    socket = ", volumes: [{name: a, hostPath: {path: /data/a.sock, type: Socket}}]"
    claimed = ", volumes: [{name: a, persistentVolumeClaim: {claimName: data}}]"
    text = deployment("own", [1], spec=own) + deployment("socket", [1], spec=socket)
    text += deployment("claimed", [1], spec=claimed) + deployment("elsewhere", [0], spec=own)
    shop.write_text(NODES + text + host_path_volume("/mnt/claimed"))
    paths = {row["workload"]: row["path"] for row in gxsim.lose(shop, "node-1").host_paths.rows()}
    assert paths == {"shop/own": "/data/a", "shop/claimed": "/mnt/claimed"}
    obstacles = drain(gxsim.load(shop), ["node-1"]).obstacles
    assert {pod.partition("-")[0] for pod in obstacles.columns["pod"]} == {"shop/own", "shop/claimed"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "kind", "required"),
    [
        ("/mnt/media", "Directory", True),
        ("/mnt/media", "DirectoryOrCreate", False),
        ("/mnt/media", "", False),
        ("/dev/ttyUSB0", "CharDevice", True),
        ("/dev/net/tun", "CharDevice", False),  # every node has it
        ("/var/run/docker.sock", "Socket", False),
    ],
)
def test_a_pod_starts_elsewhere_only_where_its_host_path_exists(
    shop: Path, path: str, kind: str, required: bool
) -> None:
    """checkType in pkg/volume/hostpath/host_path.go creates a path for the types with OrCreate only."""
    spec = f", volumes: [{{name: a, hostPath: {{path: {path}, type: '{kind}'}}}}]"
    shop.write_text(NODES + deployment("media", [1], spec=spec) + deployment("job", [1], service=False, spec=spec))
    answer = gxsim.lose(shop, "node-1", duration_s="1h")
    assert ("REPLACEMENT_NEEDS_PATHS" in outage_reasons(answer, "shop/media")) == required
    assert list(answer.required_paths.get("shop/job", ())) == ([path] if required else [])
    shop.write_text(shop.read_text() + "".join(deployment(f"near-{node}", [node], spec=spec) for node in (0, 2)))
    assert not any(gxsim.lose(shop, "node-1", duration_s="1h").required_paths.values())


@pytest.mark.slow
def test_a_custom_kind_with_the_name_of_a_known_one_is_named_with_its_group(shop: Path) -> None:
    custom = "{apiVersion: serving.knative.dev/v1, kind: Service, metadata: {name: web, namespace: shop}}"
    shop.write_text(f"{SHOP}---\n{custom}\n")
    subjects = [note.subject for note in gxsim.lose(shop, "node-1").notes if note.category == NOT_MODELLED]
    assert subjects == 2 * [Like("Service.serving.knative.dev ...web")]  # its kind is unknown, and it runs pods


def test_a_chart_beside_the_snapshot_is_no_object_that_fails(shop: Path) -> None:
    (shop.parent / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    case = gxsim.load(shop.parent)
    assert [(note.category, note.subject) for note in case.notes if "Chart.yaml" in str(note)] == [
        ("without effect", "1 file")
    ]


@pytest.mark.slow
def test_a_service_without_an_endpoint_before_the_loss_does_not_lose_its_last_one(shop: Path) -> None:
    late = deployment("late", [1]).replace('{type: Ready, status: "True"}', '{type: Ready, status: "False"}')
    shop.write_text(SHOP + late)
    answer = gxsim.lose(shop, "node-1")
    assert answer.down_before == ("shop/late",)
    assert "shop/late" not in [outage.name for outage in answer.outages]


@pytest.mark.slow
def test_a_pod_that_never_comes_back_is_away_longer_than_the_loss(shop: Path) -> None:
    pod = "metadata: {name: alone, namespace: shop}\nspec: {nodeName: node-1, containers: [{name: main, image: a:1}]}"
    status = 'status: {phase: Running, conditions: [{type: Ready, status: "True"}]}'
    shop.write_text(f"{SHOP}---\napiVersion: v1\nkind: Pod\n{pod}\n{status}\n")
    outages = gxsim.lose(shop, "node-1", duration_s="1h").outages
    assert [outage.name for outage in outages if outage.is_permanent] == ["shop/alone"]


# ---- names ----------------------------------------------------------------------------------------------------------


def test_where_two_objects_have_the_name_the_message_says_how_to_choose(lose: Lose) -> None:
    assert lose("cart") == (2, "", Like("error: cart: ...deploy/cart...svc/cart..."))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "name",
    [
        "deploy/cart",
        "deployment/cart",
        "deployment.apps/cart",  # kubectl get -o name
        "deployments.v1.apps/cart",
        "shop/deploy/cart",
        "svc/shop/cart",
        "svc/cart",
        "rs/cart-abc",
    ],
)
def test_an_object_is_named_as_for_kubectl(shop: Path, name: str) -> None:
    assert list(none_s(gxsim.lose(shop, name))) == ["shop/cart"]


def made_by(kind: str, name: str, label: str = "pod-template-hash") -> str:
    """The pods of cart as if another controller had made them, or their ReplicaSet."""
    text = deployment("cart", [1, 1]).split("---\n", 2)[2].replace("pod-template-hash", label)
    if kind == "Rollout":
        return text.replace("kind: Deployment, name: cart", f"kind: {kind}, name: {name}")
    pods = text.split("---\n", 1)[1]
    return pods.replace("kind: ReplicaSet, name: cart-abc", f"kind: {kind}, name: {name}")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "name", ["rollout/cart", "ro/cart", "rollout.argoproj.io/cart", "shop/rollouts/cart", "rs/cart-abc"]
)
@pytest.mark.parametrize("with_replica_set", [True, False])
def test_a_rollout_is_named_like_a_deployment(shop: Path, name: str, with_replica_set: bool) -> None:
    text = made_by("Rollout", "cart", "rollouts-pod-template-hash")
    shop.write_text(f"{NODES}---\n{text if with_replica_set else text.split('---', 1)[1]}")
    assert list(none_s(gxsim.lose(shop, name))) == ["shop/cart"]


def test_a_deployment_config_has_the_short_name_of_openshift(shop: Path) -> None:
    text = made_by("DeploymentConfig", "cart")
    shop.write_text(f"{NODES}---\n{text}")
    assert list(none_s(gxsim.lose(shop, "dc/cart"))) == ["shop/cart"]


@pytest.mark.slow
def test_a_replication_controller_has_its_own_kind(shop: Path) -> None:
    template = "{metadata: {labels: {app: cart}}, spec: {containers: [{name: main, image: a:1}]}}"
    controller = f"""---
{{apiVersion: v1, kind: ReplicationController, metadata: {{name: cart-abc, namespace: shop, uid: r-cart}},
  spec: {{replicas: 2, selector: {{app: cart}}, template: {template}}}}}
"""
    shop.write_text(f"{NODES}{controller}---\n{made_by('ReplicationController', 'cart-abc')}")
    for name in ("rc/cart-abc", "rs/cart-abc"):  # the latter as released
        answer = gxsim.lose(shop, name)
        assert list(none_s(answer)) == ["shop/cart"]
        assert answer.targets[0].kind == "ReplicationController"


@pytest.mark.parametrize("name", ["cloneset/basket", "cloneset.apps.kruise.io/basket", "basket"])
def test_pods_of_a_custom_controller_are_named_by_its_kind(shop: Path, name: str) -> None:
    shop.write_text(f"{NODES}---\n{made_by('CloneSet', 'basket')}")
    assert list(none_s(gxsim.lose(shop, name))) == ["shop/cart"]


def test_pods_with_claims_of_their_own_are_one_workload(shop: Path) -> None:
    pods = made_by("CloneSet", "basket").split("spec: {nodeName")
    volumes = (f"spec: {{volumes: [{{name: d, persistentVolumeClaim: {{claimName: d{n}}}}}], nodeName" for n in "12")
    shop.write_text(f"{NODES}---\n{pods[0]}{''.join(v + pod for v, pod in zip(volumes, pods[1:], strict=True))}")
    assert list(none_s(gxsim.lose(shop, "basket"))) == ["shop/cart"]


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", ["cart-abc-0", "pod/cart-abc-0", "deployment.apps/cart", "shop/deploy/cart", "cart"])
def test_explain_takes_the_names_that_lose_takes(shop: Path, name: str) -> None:
    explained = explain(place([shop]), name, "node/node-2")
    assert (explained.pod, explained.nodes.columns["node"]) == ("shop/cart-abc-0", ["node-2"])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["node-1", "node/node-1", "nodes/node-1", "no/node-1"])
def test_drain_and_whatif_take_nodes_as_kubectl_names_them(shop: Path, name: str) -> None:
    assert drain(gxsim.load(shop), [name], timeout_s=60, with_range=False).nodes.columns["node"] == ["node-1"]
    answer = whatif([shop], add_node=[f"like={name}"], remove_node=[name])
    assert [node.name for node in answer.after.state.nodes] == ["node-0", "node-1-twin-1", "node-2"]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["deployment.apps/cart", "deploy/shop/cart", "shop/cart", "cart"])
def test_whatif_takes_the_names_that_lose_takes(shop: Path, name: str) -> None:
    assert whatif([shop], scale=[f"{name}=3"]).steps.columns["new"] == [1]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("wrong", "right"),
    [("node-11", "node-1"), ("ip-7.exmple", "ip-7.example"), ("svc/crt", "svc/cart"), ("zone/bb", "zone/b")],
)
def test_an_unknown_name_is_answered_with_the_nearest(shop: Path, wrong: str, right: str) -> None:
    shop.write_text(SHOP + node(7, "a").replace("name: node-7", "name: ip-7.example"))
    with pytest.raises(ScenarioError, match=f"did you mean '{right}'"):
        gxsim.lose(shop, wrong)


@pytest.mark.slow
def test_the_nearest_name_says_which_object_is_meant(shop: Path) -> None:
    shop.write_text(shop.read_text() + shop.read_text().replace("namespace: shop", "namespace: blog"))
    with pytest.raises(ScenarioError, match="did you mean") as refused:
        gxsim.lose(shop, "svc/shop/crt")
    name = str(refused.value).split("'")[1]
    assert name == "shop/svc/cart"
    assert "shop/cart" in none_s(gxsim.lose(shop, name))


def test_a_service_without_a_selector_has_no_pods_to_lose(shop: Path) -> None:
    spec = "{type: ExternalName, externalName: db.example}"
    shop.write_text(
        f"{SHOP}---\n{{apiVersion: v1, kind: Service, metadata: {{name: out, namespace: shop}}, spec: {spec}}}"
    )
    with pytest.raises(ScenarioError, match=r"^svc/out: .*selector"):
        gxsim.lose(shop, "svc/out")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--for", "5x"), "--for: ...'5x'"),
        (("--for", "0"), "--for: ...above 0..."),
        (("--at", "25:10"), "--at: ...'25:10'"),
    ],
)
def test_a_wrong_time_is_refused(lose: Lose, words: tuple[str, ...], message: str) -> None:
    assert lose("node-1", *words) == (2, "", Like(f"error: {message}\n"))


# ---- start-up -------------------------------------------------------------------------------------------------------


def test_nodes_alone_say_nothing_of_a_loss(tmp_path: Path) -> None:
    (tmp_path / "nodes.yaml").write_text(node(1, "a"))
    with pytest.raises(ScenarioError, match="no pods"):
        gxsim.lose(tmp_path / "nodes.yaml", "node-1")


@pytest.mark.slow
def test_lose_loads_nothing_that_it_does_not_need(shop: Path) -> None:
    program = f"""
import sys
from gxsim import cli
sys.argv = ["gxsim", "lose", "node-1", "-f", {str(shop)!r}]
try:
    cli.main()
except SystemExit:
    pass
heavy = ("networkx", "pandas", "matplotlib", "joblib", "rich", "jinja2", "gxsim.traffic", "gxsim.fabric.series")
print([name for name in sys.modules if name.startswith(heavy)], file=sys.stderr)
"""
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert ended.stderr == "[]\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["deployment.apps/cart", "shop/deploy/cart", "deploy/shop/cart"])
def test_headroom_takes_the_names_that_lose_takes(shop: Path, name: str) -> None:
    assert headroom(shop, workload=name).name == "Deployment shop/cart"


@pytest.mark.slow
def test_survive_counts_a_service_that_gets_ready_before_the_loss(shop: Path) -> None:
    """Its pod started in the second of the snapshot."""
    status = 'conditions: [{type: Ready, status: "True"}]'
    starting = status.replace("True", "False") + ', startTime: "2026-01-01T00:00:00Z"'
    shop.write_text(NODES + deployment("web", [0, 1, 2]) + deployment("cart", [1]).replace(status, starting))
    rows = {
        row["lost"]: row["longest_outage_service"]
        for row in survive(shop, sizes=(1,), jobs=1, score=False).matrix.rows()
    }
    assert rows == {"node-0": "", "node-1": "shop/cart", "node-2": ""}


@pytest.mark.slow
def test_images_are_taken_to_run_on_other_processors_and_that_is_said(shop: Path) -> None:
    def nodes(*architectures: str) -> str:
        labels = [f"kubernetes.io/arch: {name}, topology" for name in architectures]
        return "".join(node(number, "a").replace("topology", label, 1) for number, label in enumerate(labels))

    def assumed(*architectures: str, pods: list[int]) -> list[str]:
        shop.write_text(nodes(*architectures) + deployment("web", pods))
        notes = gxsim.lose(shop, "node-0", duration_s=3600).notes
        return [note.subject for note in notes if "arm64" in note.reason]

    assert assumed("amd64", "arm64", pods=[0]) == ["Deployment shop/web"]
    assert assumed("amd64", "arm64", pods=[0, 1]) == []
    assert assumed("amd64", "amd64", pods=[0]) == []


def test_a_pod_with_a_local_volume_has_a_known_node_in_a_snapshot_without_pods(tmp_path: Path) -> None:
    from tests.support.cases.remediation import store

    documents = store([1], volumes="local").split("---\n")
    (tmp_path / "c.yaml").write_text(NODES + "---\n".join(text for text in documents if "\nkind: Pod\n" not in text))
    assert [row.service for row in gxsim.lose(tmp_path / "c.yaml", "node-1").lost] == ["shop/db"]


@pytest.mark.slow
def test_the_pods_of_a_node_that_is_not_ready_take_their_room_first(tmp_path: Path) -> None:
    (tmp_path / "c.yaml").write_text(node(0, "a", cpu="1") + node(1, "a", ready="Unknown") + deployment("cart", [1, 1]))
    answer = headroom(tmp_path / "c.yaml", workload="cart")
    assert next(answer.fits.rows())["fits"] == 8
    assert any(note.subject == "2 pods of node-1" for note in answer.notes)
