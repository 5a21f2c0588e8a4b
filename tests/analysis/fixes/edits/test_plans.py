"""``--apply plan`` replays the changes of a Plan, on every command and in Python."""

import json
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.cli import app
from gxsim.kube.state import pod_workload_key
from gxsim.util.output_folder import OutputFolder
from tests.support.answers import foot_of, outline
from tests.support.paths import ROOT

SHOP = str(ROOT / "docs" / "example" / "shop.yaml")
SECOND_CART = {
    "text": "Run two replicas of shop/cart.",
    "assumes": ["shop/cart is stateless"],
    "changes": [{"with": "replica=shop/cart"}, {"with": "spread=shop/cart"}],
}
NEW_NODE = {"changes": [{"add-node": "like=worker-1"}]}


def plan(*steps):
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Plan", "spec": {"steps": list(steps)}}


def write_plan(*steps):
    Path("plan").mkdir(exist_ok=True)
    Path("plan/plan.yaml").write_text(yaml.safe_dump(plan(*steps), sort_keys=False))


def placement(case):
    state = place_case(case).state
    return sorted((pod_workload_key(state, pod), int(state.pod_node[pod])) for pod in state.pod_active.nonzero()[0])


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def shop():
    return gxsim.load(SHOP)


@pytest.mark.parametrize("path", ["plan", "plan/plan.yaml"])
def test_a_plan_does_what_its_options_do(shop, path):
    write_plan(SECOND_CART, NEW_NODE)
    typed = apply_changes(shop, {"add_node": "like=worker-1", "changes": ["replica=shop/cart", "spread=shop/cart"]})
    assert placement(apply_changes(shop, {"apply": path})) == placement(typed) != placement(shop)


def test_the_answer_has_the_cluster_before_and_after_and_the_assumptions(shop):
    write_plan(SECOND_CART, NEW_NODE | {"effort": "Migration"})
    changed = apply_changes(shop, {"apply": "plan", "scale": "shop/web=5"})
    record = changed.changes[0].plan
    assert (record.steps, record.migrations, record.assumes) == (2, 1, ("shop/cart is stateless",))
    assert (record.before.nodes, record.before.pods) == (3, 7)  # with the user's other change
    assert (record.after.nodes, record.after.pods) == (4, 8)
    assert "shop/cart is stateless." in outline(gxsim.place(changed)).foot.assumed


def test_only_the_plan_is_read_in_its_folder(shop):
    write_plan(NEW_NODE)
    Path("plan/broken.yaml").write_text("kind: [")
    Path("plan/table.csv").write_text("a,b\n1,2\n")
    assert apply_changes(shop, {"apply": "plan"}).notes == apply_changes(shop, {"add_node": "like=worker-1"}).notes


def test_a_plan_corrects_an_option_of_its_question(shop):
    write_plan({"changes": [{"scale": "shop/web=4"}]})
    changed = apply_changes(shop, {"scale": "shop/web=1", "apply": "plan"})
    assert [workload for workload, _ in placement(changed)].count("shop/web") == 4


def test_the_plan_of_another_program_is_a_manifest(shop):
    Path("plan").mkdir()
    upgrade = {"apiVersion": "upgrade.cattle.io/v1", "kind": "Plan", "metadata": {"name": "k3s"}, "spec": {}}
    Path("plan/plan.yaml").write_text(yaml.safe_dump(upgrade))
    assert apply_changes(shop, {"apply": "plan"}).changes[0].plan is None


def test_a_dict_is_a_plan_in_python():
    cluster = gxsim.cluster(SHOP).apply(plan(NEW_NODE))
    assert len(cluster.nodes) == 4
    assert len(cluster.case.without_plan.cluster.nodes) == 3
    assert cluster.scale("shop/web", 4).case.without_plan is None  # it would lack that change


def test_a_plan_without_steps_has_no_effect(shop):
    write_plan()
    assert not apply_changes(shop, {"apply": "plan"}).changes[0].has_effect


@pytest.mark.parametrize(
    ("step", "line", "problem"),
    [
        ({"changes": [{"whith": "replica=shop/cart"}]}, 6, "did you mean 'with'?"),
        ({"changes": [{"with": "replica=shop/cart", "scale": "shop/web=2"}]}, 6, "expected one option"),
        ({"changes": []}, 5, "expected at least one"),
        ({"effort": "Hard", **NEW_NODE}, 5, "Migration"),
        ({"changes": [{"with": "replica=shop/carts"}]}, 6, "shop/cart"),
        ({"changes": [{"set": "shop/gone:spec.replicas=2"}]}, 6, "there is no 'shop/gone'"),
        ({"changes": [{"apply": "gone.yaml"}]}, 6, "relative to the plan"),
        ({"changes": [{"apply": "."}]}, 6, "cannot apply a Plan"),
    ],
)
def test_a_bad_step_is_reported_with_its_line(shop, step, line, problem):
    write_plan(step)
    with pytest.raises(gxsim.ScenarioError) as raised:
        apply_changes(shop, {"apply": "plan"})
    assert raised.value.path.startswith(f"plan/plan.yaml:{line}:")
    assert problem in raised.value.problem


def test_an_error_in_the_users_own_option_is_not_blamed_on_the_plan(shop):
    write_plan(SECOND_CART)
    with pytest.raises(gxsim.ScenarioError) as raised:
        apply_changes(shop, {"apply": "plan", "changes": "replica=shop/gone"})
    assert "plan.yaml" not in str(raised.value)


def test_a_plan_is_no_input():
    write_plan(NEW_NODE)
    with pytest.raises(gxsim.ScenarioError, match="pass it as apply="):
        gxsim.load([SHOP, "plan/plan.yaml"])


@pytest.mark.slow
def test_availability_gives_the_downtime_that_the_plan_saves(shop):
    write_plan({"changes": [{"with": "remedy=cloudnative-pg:shop/postgres"}]}, SECOND_CART)
    before, after = gxsim.availability(shop), gxsim.availability(shop, apply="plan")
    assert before.saved_minutes is None
    assert after.saved_minutes == before.down_minutes - after.down_minutes > 0


def test_out_does_not_replace_the_plan_that_is_applied():
    write_plan(NEW_NODE)
    text = Path("plan/plan.yaml").read_text()
    Path("plan/plan.yaml").unlink()
    OutputFolder(Path("plan")).write({"plan.yaml": text})
    result = CliRunner().invoke(app, ["lose", "worker-1", "-f", SHOP, "--apply", "plan", "--out", "plan"])
    assert "is an input file" in result.exception.problem
    assert Path("plan/plan.yaml").read_text() == text


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "question",
    [
        *(f"{command} -f {SHOP}" for command in ("place", "check", "whatif", "headroom", "size", "graph")),
        *(f"{command} -f {SHOP} --no-advise" for command in ("lose worker-1", "drain worker-1", "survive")),
        f"forecast --growth 5%/month -f {SHOP}",
        f"diff {SHOP} {SHOP}",
    ],
    ids=lambda question: question.split()[0],
)
def test_a_command_shows_the_plan(question):
    write_plan(SECOND_CART, NEW_NODE)
    words = [*question.split(), "--apply", "plan"]
    foot = foot_of(CliRunner().invoke(app, words).stdout)
    assert "Before: 3 nodes for 420 USD a month and 5 pods. After: 4 nodes for 561 USD" in foot["Changed"]
    assert "shop/cart is stateless" in foot["Assumed"]
    [change] = json.loads(CliRunner().invoke(app, [*words, "-o", "json"]).stdout)["changed"]
    assert change["plan"]["after"]["nodes"] == 4


def test_an_error_is_not_blamed_on_another_option_of_the_plan_with_the_same_value(shop):
    write_plan({"changes": [{"scale": "shop/web=2"}]})
    with pytest.raises(gxsim.ScenarioError) as raised:
        apply_changes(shop, {"apply": "plan", "changes": "shop/web=2"})
    assert "plan.yaml" not in str(raised.value)


def test_several_plans_share_one_line_of_totals():
    write_plan(SECOND_CART)
    Path("nodes.yaml").write_text(yaml.safe_dump(plan(NEW_NODE)))
    words = ["place", "-f", SHOP, "--apply", "plan", "--apply", "nodes.yaml"]
    changed = foot_of(CliRunner().invoke(app, words).stdout)["Changed"]
    assert changed.count("Before: 3 nodes") == changed.count("After: 4 nodes") == 1
