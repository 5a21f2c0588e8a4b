"""Each fix of ``lose`` and ``run`` is simulated, and its options reproduce the benefit."""

import json
import re
import shlex
from itertools import pairwise
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.outages import RunSubjects
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support.cases.remediation import STORE, store
from tests.support.cases.shop import NODES, deployment, node

HORIZON_S = 3600
CART = NODES + deployment("cart", [1, 1])
NO_ROOM = node(0, "a", cpu="50m") + node(1, "a")
PINNED = ", nodeSelector: {kubernetes.io/hostname: node-1}"
ONE_POD = """\
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: few, namespace: shop}
spec: {hard: {requests.cpu: 100m}}
"""


@pytest.fixture
def lose(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")

    def ask(cluster, *words):
        Path("c.yaml").write_text(cluster)
        return CliRunner().invoke(app, ["lose", *words, "-f", "c.yaml"], catch_exceptions=False).stdout

    return ask


def barred(spec):
    return node(0, "a").replace("\nstatus:", f"\nspec: {{{spec}}}\nstatus:") + node(1, "a") + deployment("cart", [1, 1])


def rows(text, table):
    return json.loads(text)["tables"][table]


def list_planned_rows(result):
    return list(result.advice["advice"].rows())


def plan_rows(cluster, *targets, **arguments):
    Path("c.yaml").write_text(cluster)
    return list_planned_rows(gxsim.lose("c.yaml", targets, **arguments))


def list_planned_fixes(result, command):
    """Return the caveats of each fix in *result* of *command*, and how to simulate it."""
    fixed = (advice for advice in list_planned_rows(result) if advice["options"])
    return "\n".join(f"{advice['caveat']}\n{command} {advice['options']}" for advice in fixed)


def plan_loss(cluster, target, options="", **arguments):
    Path("c.yaml").write_text(cluster)
    return list_planned_fixes(gxsim.lose("c.yaml", target, **arguments), f"gxsim lose {target} {options} -f c.yaml")


def plan_run(cluster, faults):
    Path("c.yaml").write_text(cluster)
    Path("s.yaml").write_text(faults.replace("spec:\n", "spec:\n  manifests: [c.yaml]\n"))
    return list_planned_fixes(gxsim.run("s.yaml"), "gxsim run s.yaml")


def first_fix(text):
    lines = (line.strip() for line in text.replace("\\\n", "").splitlines())
    return shlex.split(next(line for line in lines if line.startswith("gxsim ") and "--with" in line))


def fix_options(text):
    return [value for option, value in pairwise(first_fix(text)) if option == "--with"]


def simulate_first_fix(text):
    """Run the command of the first fix in *text*."""
    return CliRunner().invoke(app, [*first_fix(text)[1:], "-o", "rows"], catch_exceptions=False).stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cluster", "target", "change"),
    [
        (CART, "node-1", "spread=shop/cart"),
        (NODES + deployment("cart", [1, 2]), "zone/b", "zone-spread=shop/cart"),
        (NODES + deployment("cart", [1]), "node-1", "replica=shop/cart spread=shop/cart"),
        (NODES + STORE, "node-1", "replica=shop/db"),
        (barred("taints: [{key: gpu, effect: NoSchedule}]"), "node-1", "node=node-1 spread=shop/cart"),
        (barred("unschedulable: true"), "node-1", "node=node-0 spread=shop/cart"),
        (NO_ROOM + deployment("cart", [1]), "node-1", "node=node-1 replica=shop/cart spread=shop/cart"),
    ],
    ids=["spread", "zones", "replica", "store", "taint", "cordon", "full"],
)
def test_the_printed_command_shows_the_gain(lose, cluster, target, change):
    text = plan_loss(cluster, target, "--for 1h --seed 3", duration_s=3600, seed=3, advise=True)
    assert fix_options(text) == change.split()
    assert json.loads(simulate_first_fix(text))["verdict"] in ("ok", "warning", "degraded")


def test_spread_keeps_the_failover(lose):
    cluster = node(0, "a") + node(1, "b") + deployment("cart", [1, 1])
    (pod,) = rows(lose(cluster, "node-1", "--with", "spread=cart", "-o", "rows"), "pods")
    assert pod["successor_node"] == "node-0"


@pytest.mark.slow
def test_a_spent_budget_still_gives_the_first_fix_and_quiet_tries_nothing(lose, monkeypatch):
    monkeypatch.setattr(WorkBudget, "remaining", 0)
    assert "Change shop/cart: add topologySpreadConstraints over nodes" in lose(CART, "node-1")
    monkeypatch.setattr("gxsim.analysis.fixes.advice.question.Question.apply_changes", None)
    assert "Fix:" not in lose(CART, "node-1", "--no-advise")
    assert len(lose(CART, "node-1", "-q", "--advise").splitlines()) == 1


@pytest.mark.parametrize(("change", "said"), [("pin=cart", "spread=shop/cart"), ("spread=kart", "cart")])
def test_a_wrong_change_is_named(lose, change, said):
    with pytest.raises(ScenarioError, match=said):
        lose(CART, "node-1", "--with", change)


def scenario(action, *, kind="NodeChaos", selector="nodes: [node-1]"):
    return f"""\
---
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {{name: s}}
spec:
  horizon: 30m
  faults: [{{kind: {kind}, action: {action}, at: 1m, selector: {{{selector}}}}}]
"""


@pytest.fixture
def run(lose):
    def ask(cluster, faults, *words):
        Path("c.yaml").write_text(cluster)
        Path("s.yaml").write_text(faults.replace("spec:\n", "spec:\n  manifests: [c.yaml]\n"))
        return CliRunner().invoke(app, ["run", "s.yaml", *words], catch_exceptions=False).stdout

    return ask


@pytest.mark.parametrize(
    ("change", "said"),
    [("volume=db-1", "expected volume=POD:NODE"), ("volume=db-1:nod-2", "node-2"), ("volume=cart:node-2", "ties")],
)
def test_a_volume_that_cannot_move_is_named(lose, change, said):
    with pytest.raises(ScenarioError, match=said):
        lose(CART + store([1, 1], volumes="local"), "node-1", "--with", change)


@pytest.mark.slow
def test_page_document_and_function_have_the_advice_of_a_run(run):
    run(CART, scenario("node-stop"))
    assert "Try--with spread=shop/cart" in re.sub("<[^>]*>", "", Path("out/s/report.html").read_text())
    stored = json.loads(Path("out/s/result.json").read_text())["tables"]["advice"]["columns"]
    assert stored["change"] == list(gxsim.run("s.yaml").table("advice")["change"])
    assert stored["options"] == ["--with spread=shop/cart"]
    assert gxsim.run("s.yaml", changes="spread=cart").tables["services"].columns["none_s"] == [0]


@pytest.mark.slow
def test_a_stored_page_has_no_value_of_a_variable(run):
    run(CART, scenario("node-stop"), "--set-var", "TOKEN=hunter2")
    assert "hunter2" not in Path("out/s/report.html").read_text()


def best_action(text):
    (row,) = (row for row in rows(text, "recovery_actions") if row["is_best"])
    return row


@pytest.mark.slow
def test_the_taint_frees_a_network_disk_sooner_than_a_forced_deletion(lose):
    text = lose(NODES + store([1]), "node-1", "-o", "rows")
    taint, force = rows(text, "recovery_actions")
    assert (best_action(text), taint["left_s"]) == (taint, "inf")
    assert taint["commands"] == "kubectl taint node node-1 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
    assert force["commands"] == "kubectl -n shop delete pod db-0 --force --grace-period=0"
    assert taint["left_with_action_s"] < 60 < 360 < force["left_with_action_s"]  # the forced detach waits 6 minutes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("backup", "lasts", "is_advised"),
    [(None, "1h", False), (True, "6h", True), (True, "10m", False), (False, "6h", False)],
)
def test_a_volume_is_given_up_only_for_a_backup_that_is_back_sooner_than_the_node(lose, backup, lasts, is_advised):
    model = f"""\
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {{name: m}}
spec:
  backups:
  - {{name: b, namespace: shop, workload: db, every: 1d, keep: 2, restore: [10m, 20m], offNode: {backup}, source: x}}
"""
    Path("m.yaml").write_text(model)
    words = ["node-1", "--for", lasts, *(["-f", "m.yaml"] if backup is not None else [])]
    found = rows(lose(NODES + store([1], volumes="local"), *words, "-o", "rows"), "recovery_actions")
    assert [(row["action"], row["restore_s"]) for row in found if row["is_best"]] == [("restore", 1200)] * is_advised


@pytest.mark.slow
def test_an_outage_under_way_has_its_commands_without_being_asked(lose):
    down = node(1, "b", ready="Unknown")
    pod = store([1]).replace('type: Ready, status: "True"', 'type: Ready, status: "False"')
    pod = pod.replace("  uid: p-db-0\n", '  uid: p-db-0\n  deletionTimestamp: "2026-01-01T00:00:00Z"\n')
    text = lose(node(0, "a") + down + pod, "node-1", "-v")
    assert text.startswith("OUTAGE")
    assert "Power off node-1" in text
    assert "kubectl taint node node-1" in text


@pytest.mark.slow
def test_the_taint_is_removed_when_the_node_is_back(lose):
    text = lose(CART + store([1], volumes="local"), "node-1", "--for", "1h", "-o", "rows")
    assert "worse" not in best_action(text)["risk"]


@pytest.mark.slow
@pytest.mark.parametrize("target", ["node-0", "node-1", "node-2"])
def test_what_ends_an_outage_under_way_does_not_depend_on_the_loss_that_is_asked_for(lose, target):
    pod = store([1]).replace('type: Ready, status: "True"', 'type: Ready, status: "False"')
    row = best_action(lose(node(0, "a") + node(1, "a", ready="Unknown") + node(2, "a") + pod, target, "-o", "rows"))
    assert (row["action"], row["is_under_way"], row["left_with_action_s"] < 60) == ("out-of-service taint", True, True)


@pytest.mark.slow
def test_a_run_with_a_change_has_a_folder_of_its_own_and_says_so_first(run):
    text = run(CART, scenario("node-stop"), "--with", "spread=cart")
    assert (Path("out/s").exists(), Path("out/s-changed/report.html").exists()) == (False, True)
    assert re.search("Changed: +--with spread=cart", text)


@pytest.mark.slow
def test_the_page_shows_an_outage_that_is_under_way(lose):
    pod = store([1]).replace('type: Ready, status: "True"', 'type: Ready, status: "False"')
    lose(node(0, "a") + node(1, "a", ready="Unknown") + pod, "node-1", "--out", "out")
    page = " ".join(re.sub("<[^>]*>", " ", Path("out/report.html").read_text().replace("<wbr>", "")).split())
    assert ("OUTAGE" in page, "shop/db" in page, "kubectl taint node node-1" in page) == (True, True, True)


@pytest.mark.slow
@pytest.mark.parametrize("nodes", ["node-1", "--all"])
def test_a_drain_has_advice_and_its_command_shows_the_gain(lose, nodes):
    Path("c.yaml").write_text(CART)
    text = list_planned_fixes(
        gxsim.upgrade("c.yaml") if nodes == "--all" else gxsim.drain("c.yaml", nodes), f"gxsim drain {nodes} -f c.yaml"
    )
    assert fix_options(text) == ["budget=shop/cart"]
    assert rows(simulate_first_fix(text), "services_away") == []


def test_a_service_that_is_down_before_a_later_loss_is_named_first(lose):
    pod = store([1]).replace('type: Ready, status: "True"', 'type: Ready, status: "False"')
    cluster = node(0, "a") + node(1, "a", ready="Unknown") + node(2, "a") + pod + deployment("web", [0, 2])
    text = lose(cluster, "node-0", "--at", "22:10", "--no-advise")
    assert text.startswith("OUTAGE  shop/db is down now")


def not_ready(pods):
    return pods.replace('type: Ready, status: "True"', 'type: Ready, status: "False"')


ONE_LOST = node(0, "a") + node(1, "b", ready="Unknown") + node(2, "b")


def test_a_node_that_is_up_again_has_its_evicted_pods_and_not_their_successors(lose):
    cluster = ONE_LOST + not_ready(deployment("cart", [1, 0])).replace("replicas: 2", "replicas: 1")
    cluster = cluster.replace(
        "kind: Pod\nmetadata:\n", 'kind: Pod\nmetadata:\n  deletionTimestamp: "2026-01-01T00:00:00Z"\n', 1
    )
    Path("c.yaml").write_text(cluster)
    (pod,) = gxsim.lose("c.yaml", "node-1", changes="up=node-1", advise=False).case.cluster.pods
    assert (pod.node_name, pod.ready, pod.terminating) == ("node-1", True, False)


@pytest.mark.slow
def test_a_pod_that_waits_for_the_lost_node_of_its_volume_gets_advice(lose):
    pod = store([1], volumes="local").replace("  nodeName: node-1\n", "")
    pod = pod.replace('{phase: Running, conditions: [{type: Ready, status: "True"}]}', "{phase: Pending}")
    (row,) = rows(lose(ONE_LOST + pod, "node-1", "-o", "rows"), "advice")
    assert (row["lost_before"], bool(row["change"])) == ("node-1", True)


def servers(zones, count):
    """Nodes in these *zones*, of which the first *count* are servers, and pods on the last two."""
    nodes = "".join(node(number, zone) for number, zone in enumerate(zones))
    nodes = nodes.replace(
        "labels: {kubernetes", 'labels: {node-role.kubernetes.io/control-plane: "", kubernetes', count
    )
    return nodes + deployment("web", [len(zones) - 2, len(zones) - 1])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("cluster", "change", "said"),
    [
        (CART, "servers=3", "runs on none of the nodes"),
        (CART, "servers=many", "expected a number"),
        (servers("aaa", 1), "servers=5", "too few nodes"),
        (servers("aaa", 3), "servers=1", "already 3"),
        (CART, "up=node-1", "is Ready"),
        (CART, "up=nod-1", "node-1"),
    ],
    ids=range(6),
)
def test_servers_and_nodes_that_cannot_be_are_named(lose, cluster, change, said):
    with pytest.raises(ScenarioError, match=said):
        lose(cluster, "node-1", "--with", change)


def owned_by(kind, count):
    """So many pods on node-1 behind a Service, of a controller of that *kind* or of none."""
    spec = "containers: [{name: main, image: a:1}]"
    selector = "{app: db}" if kind == "ReplicationController" else "{matchLabels: {app: db}}"
    version = {"ReplicationController": "v1", "Job": "batch/v1"}.get(kind, "apps/v1")
    own = {"DaemonSet": PINNED, "Job": ", restartPolicy: OnFailure"}.get(kind, "")
    text = f"""\
---
apiVersion: {version}
kind: {kind}
metadata: {{name: db, namespace: shop, uid: s-db}}
spec:
  {"" if own else f"replicas: {count}"}
  selector: {selector}
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{{spec}{own}}}}}
"""
    _, _, pod, service = STORE.split("---\n")
    pod = (
        pod.replace("apps/v1, kind: StatefulSet", f"{version}, kind: {kind}")
        if kind
        else re.sub(".*ownerRef.*\n", "", pod)
    )
    pod = pod.replace("image: a:1}]", f"image: a:1}}]{own}")
    pods = "".join(f"---\n{pod.replace('db-0', f'db-{number}')}" for number in range(count))
    return f"{NODES}{text if kind else ''}{pods}---\n{service}"


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["ReplicaSet", "ReplicationController"])
@pytest.mark.parametrize(("count", "change"), [(1, "replica=shop/app spread=shop/app"), (2, "spread=shop/app")])
def test_a_set_without_a_deployment_gets_advice(lose, kind, count, change):
    text = plan_loss(owned_by(kind, count).replace("db", "app"), "node-1")
    assert fix_options(text) == change.split()
    assert rows(simulate_first_fix(text), "services")[0]["none_s"] == 0


@pytest.mark.slow
def test_the_taint_is_played_on_the_nodes_that_its_commands_name(lose, monkeypatch):
    local = store([2], volumes="local").replace("db", "kv").replace("pv-0", "pv-kv").replace("disk", "local")
    played, tainted = RunSubjects.simulate, []

    def watched(start, loss, from_s, actions=()):
        tainted.extend([[node for one in actions for node in one.selector.nodes]] if actions else [])
        return played(start, loss, from_s, actions)

    monkeypatch.setattr(RunSubjects, "simulate", watched)
    found = rows(lose(NODES + store([1]) + local, "node-1", "node-2", "-o", "rows"), "recovery_actions")
    assert [row["nodes"] for row in found if row["is_best"] and "taint" in row["action"]] == ["node-1"]
    assert tainted[:2] == [["node-1", "node-2"], ["node-1"]]


@pytest.mark.slow
def test_the_options_below_a_block_show_its_gain(lose):
    [options] = re.findall(r"Try: +(.*)", lose(CART, "node-1", "-v"))
    assert json.loads(lose(CART, "node-1", *shlex.split(options), "-o", "rows"))["verdict"] in ("ok", "warning")


def down_s(cluster, target, *changes):
    """Return the longest downtime of a Service in the loss of *target* after *changes*."""
    Path("c.yaml").write_text(cluster)
    return max(gxsim.lose("c.yaml", target, changes=changes, advise=False).tables["services"].columns["none_s"])


@pytest.mark.slow
def test_a_volume_that_is_moved_keeps_its_pod_off_the_failed_node(lose):
    cluster = NODES + store([1, 1], volumes="local")
    assert (down_s(cluster, "node-1"), down_s(cluster, "node-1", "volume=shop/db-1:node-2")) == (HORIZON_S, 0)


@pytest.mark.slow
def test_a_standby_serves_for_a_deployment_on_a_local_volume(lose):
    volume = ", volumes: [{name: data, persistentVolumeClaim: {claimName: data-db-0}}]"
    parts = store([1], volumes="local").split("---\n")
    storage = "".join(f"---\n{text}" for text in parts if "\nkind: Persis" in text or "\nkind: Stor" in text)
    cluster = NODES + deployment("pg", [1], spec=volume) + storage
    assert (down_s(cluster, "node-1"), down_s(cluster, "node-1", "standby=shop/pg")) == (HORIZON_S, 0)


@pytest.mark.slow
def test_a_workload_that_selects_one_node_needs_others(lose):
    cluster = NODES + deployment("cart", [1], spec=PINNED)
    assert fix_options(plan_loss(cluster, "node-1")) == ["any-node=shop/cart"]
    assert down_s(cluster, "node-1", "any-node=shop/cart") < down_s(cluster, "node-1") == HORIZON_S


@pytest.mark.slow
@pytest.mark.parametrize(
    ("zones", "count", "targets", "option"),
    [
        ("aabc", 1, ["node-0"], "servers=3"),
        ("aaaaa", 3, ["node-0", "node-1"], "servers=5"),
        ("aabbc", 3, ["zone/a"], "zone-servers=3"),
    ],
)
def test_the_fewest_servers_keep_the_control_plane(lose, zones, count, targets, option):
    Path("c.yaml").write_text(servers(zones, count))
    result = gxsim.lose("c.yaml", targets)
    assert result.control_plane_down
    assert f"--with {option}" in result.tables["fixes"].columns["options"]
    assert not gxsim.lose("c.yaml", targets, changes=option).control_plane_down


@pytest.mark.slow
def test_a_node_that_is_too_small_does_not_make_a_spread_need_another(lose):
    """node-1 has room for all four pods, and node-2 for none."""
    cluster = node(0, "a", cpu="400m") + node(1, "a", cpu="400m") + node(2, "a", cpu="50m") + deployment("api", [0] * 4)
    assert list(fix_options(plan_loss(cluster, "node-0", duration_s="6h"))) == ["spread=shop/api"]
