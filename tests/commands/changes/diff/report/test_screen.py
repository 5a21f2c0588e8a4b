"""The report of ``gxsim diff``, and its pull request comment."""

import re
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.diff.report import comment
from gxsim.commands.changes.diff.report.cause_blocks import list_cause_blocks
from gxsim.commands.changes.diff.report.screen import diff_answer, diff_comment
from gxsim.commands.changes.review.base.edits import ChangeType
from tests.support import builders
from tests.support.answers import assert_fits_screen, assert_transcript, screen
from tests.support.cases.capacity import constrained_deployment
from tests.support.cases.diffs import BUDGET, FREE, NODES, PROBE, WEB
from tests.support.paths import SHARED

DUMPS = (
    *("kubeops/dump.json", "eks/dump.yaml", "fury-aws/dump", "kublr-aws/dump"),
    *("oneke-rke2/dump.tar.gz", "own-openshift/dump.yaml"),
)
SECRET = "---\n{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {password: %s}}\n"
ONE_REPLICA = FREE.replace("replicas: 2", "replicas: 1")


@pytest.fixture
def diff(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def compare(old, new):
        builders.write_files({"nodes.yaml": NODES, "old.yaml": old, "new.yaml": new})
        return gxsim.diff(["nodes.yaml", "old.yaml"], ["nodes.yaml", "new.yaml"])

    return compare


@pytest.mark.slow
def test_unsafe_change(diff, request):
    review = diff(FREE, ONE_REPLICA.replace("web:1", "web:2") + SECRET % "a")
    assert_transcript(request, "diff_unsafe", screen(review))
    assert_transcript(request, "diff_comment", re.sub(r"\d{4}-\d\d-\d\d", "DATE", diff_comment(review)) + "\n")


@pytest.mark.slow
def test_the_suite_in_the_comment_accepts_the_change(diff):
    suite = diff_comment(diff(FREE, ONE_REPLICA)).partition("```yaml\n")[2].partition("```")[0]
    Path("suite.yaml").write_text(suite)
    assert not gxsim.diff(["nodes.yaml", "old.yaml"], ["nodes.yaml", "new.yaml"], suite="suite.yaml").fails


@pytest.mark.slow
def test_a_finding_leads_before_an_unchecked_edit(diff):
    unknown = "---\n{apiVersion: example.com/v1, kind: Store, metadata: {name: a}}\n"
    answer = diff_answer(diff(FREE.replace("replicas: 2", "replicas: 3"), FREE + unknown))
    assert (answer.verdict, "3 → 2" in answer.headline) == (Verdict.UNKNOWN, True)


@pytest.mark.slow
def test_repeated_findings_are_merged(tmp_path):
    old, new = ([builders.deployment(f"app{number}", 2, cpu=cpu) for number in range(12)] for cpu in ("1", "2"))
    review = diff_objects(tmp_path, old, new)
    assert len(review.findings) == 12
    assert diff_comment(review).count("**INFO**") == 3


@pytest.mark.slow_variations
def test_new_image(diff, request):
    assert_transcript(request, "diff_new_image", screen(diff(WEB, WEB.replace("web:1", "web:2"))))


@pytest.mark.slow
def test_each_object_has_its_action(diff):
    review = diff(WEB, WEB.replace(BUDGET, "").replace("web:1", "web:2") + SECRET % "a")
    actions = {change.key[0]: change.action for change in review.object_changes}
    assert actions == {
        "Deployment": ChangeType.UPDATE,
        "PodDisruptionBudget": ChangeType.REMOVE,
        "Secret": ChangeType.ADD,
    }


@pytest.mark.slow
def test_credentials_are_never_shown(diff):
    template = (
        WEB.replace(PROBE, "        args: [--key=VALUE]\n        env: [{name: A, value: VALUE}]\n") + SECRET % "VALUE"
    )
    review = diff(template.replace("VALUE", "hunter1"), template.replace("VALUE", "hunter2"))
    assert sum(len(change.fields) for change in review.object_changes) == 3
    assert "hunter" not in screen(review, verbose=True) + comment.format_comment(diff_answer(review, is_complete=True))


@pytest.mark.slow
def test_errors_in_other_namespaces_are_a_caveat(diff):
    other = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: blog}}\n"
    answer = diff_answer(diff(FREE + other, ONE_REPLICA + other), "blog")
    assert answer.verdict is Verdict.OK
    assert "shop" in answer.foot.findings[0]


@pytest.mark.slow
def test_a_long_comment_loses_its_details_before_its_findings(diff, monkeypatch):
    answer = diff_answer(diff(FREE, ONE_REPLICA), is_complete=True)
    summary = comment.format_comment(answer).partition("\n\n<details><summary>All")[0]
    monkeypatch.setattr(comment, "MAX_CHARACTERS", len(summary) + 110)
    assert comment.format_comment(answer) == summary
    monkeypatch.setattr(comment, "MAX_CHARACTERS", len(summary) - 10)
    assert len(comment.format_comment(answer)) <= len(summary) - 10


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gx", *DUMPS])
def test_fits_the_screen(name, tmp_path):
    path = "gx" if name == "gx" else SHARED / "truth" / "dumps" / name
    if name != "gx" and not Path(path).exists():
        pytest.skip("the snapshots are not beside this checkout")
    old, new = (
        builders.write_yaml(
            tmp_path / f"{replicas}.yaml",
            [builders.deployment("shop/web", replicas, cpu=cpu), builders.service("shop/web")],
        )
        for replicas, cpu in ((2, "10m"), (1, "200m"))
    )
    review = gxsim.diff([path, old], [path, new])
    assert review.fails
    assert_fits_screen(screen(review))


def diff_objects(folder, old, new):
    return gxsim.diff(builders.write_yaml(folder / "old.yaml", old), builders.write_yaml(folder / "new.yaml", new))


@pytest.mark.slow
def test_a_stalled_rollout_names_the_field_to_correct(tmp_path):
    nodes, selector = [builders.node(name) for name in "ab"], {"nodeSelector": {"pool": "none"}}
    review = diff_objects(
        tmp_path, [*nodes, builders.deployment("web", 2)], [*nodes, builders.deployment("web", 2, pod_spec=selector)]
    )
    assert "nodeSelector" in next(row["fix"] for row in review.findings.rows() if row["rule"] == "not-ready")


@pytest.mark.slow
def test_daemons_on_added_nodes_are_not_growth(tmp_path):
    agent = constrained_deployment("agent", 1, 1) | {"kind": "DaemonSet"}
    del agent["spec"]["replicas"]
    old = [builders.node("a"), builders.node("b"), agent]
    assert "capacity" not in diff_objects(tmp_path, old, [*old, builders.node("c")]).findings.columns["rule"]


@pytest.mark.slow
def test_a_lower_cost_is_stated(tmp_path):
    nodes = [builders.node(name, labels={"node.kubernetes.io/instance-type": "m6i.xlarge"}) for name in "abc"]
    web = builders.deployment("web", 1)
    facts = diff_answer(diff_objects(tmp_path, [*nodes, web], [*nodes[:2], web])).foot.checked
    assert any(fact.startswith("Monthly cost:") for fact in facts)


@pytest.mark.slow
def test_the_comment_has_one_block_for_each_cause_and_the_worst_first(diff):
    old = FREE + "---\n" + builders.dump_yaml([builders.deployment("shop/api", 3)])
    review = diff(old, ONE_REPLICA + "---\n" + builders.dump_yaml([builders.deployment("shop/api", 2)]))
    web, api = list_cause_blocks(review)
    assert [finding.rule for finding in web.findings] == ["replicas", "drain", "node-loss"]
    assert [(finding.object, finding.severity) for finding in api.findings] == [("shop/api", "warning")]
    opening = diff_comment(review).partition("<details>")[0]
    assert (opening.count("**Why:**"), opening.count("**Fix:**"), opening.count("new.yaml:")) == (2, 2, 2)


@pytest.mark.slow
def test_the_comment_folds_the_causes_beyond_its_first_words(tmp_path):
    old, new = ([builders.deployment(f"app{number}", replicas) for number in range(8)] for replicas in (3, 1))
    opening, _, folded = diff_comment(diff_objects(tmp_path, old, new)).partition("<details>")
    assert 100 < len(re.findall(r"\S*\w\S*", opening)) <= comment.MAX_OPEN_WORDS
    assert opening.count("**Why:**") + folded.count("**Why:**") == 8


@pytest.mark.slow
def test_a_rejection_leads_the_outage_that_follows_from_it(tmp_path):
    def objects(app):
        service = builders.service("shop/web")
        service["spec"]["selector"] = {"app": app}
        return [builders.deployment("shop/web", 2, cpu="100m", labels={"app": app}), service]

    review = diff_objects(tmp_path, objects("web"), objects("store"))
    assert review.verdict is Verdict.PERMANENT_OUTAGE
    assert diff_answer(review).headline.startswith("The API server rejects")
    [(block, findings), *_] = list_cause_blocks(review)
    assert findings[0].rule == "refused"
    assert block.fixes[0].text.startswith("Revert the edit to spec.selector of shop/web")


@pytest.mark.slow
def test_the_fix_of_a_new_workload_points_to_it_and_not_to_its_service(tmp_path):
    old = [builders.deployment("shop/web", 2, cpu="100m")]
    review = diff_objects(tmp_path, old, [*old, builders.deployment("shop/ui", 1), builders.service("shop/ui")])
    [added] = [change for change in review.object_changes if change.key[0] == "Deployment"]
    assert [cause.block.place for cause in list_cause_blocks(review)] == [
        f"{added.location.file}:{added.location.line}"
    ]


@pytest.mark.slow
def test_the_repeats_of_one_edit_share_a_block():
    review = gxsim.diff("gx/operated", "gx/before/2025-11-17-taint")
    pinned = [
        [finding for finding in cause.findings if finding.rule == "pinned"] for cause in list_cause_blocks(review)
    ]
    assert max(map(len, pinned)) > 10
