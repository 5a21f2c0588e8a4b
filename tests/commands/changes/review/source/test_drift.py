"""``gxsim diff`` with a snapshot on both sides: drift is reported once, and is not a finding."""

import re

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fixes.edits.keep_placement import roll_out_templates
from gxsim.analysis.inputs import rollout
from gxsim.cli import app
from gxsim.commands.changes.review.base import change
from gxsim.commands.changes.review.source.drift import SnapshotDrift
from tests.support.cases.remediation import SCALER, deployment, manifest, running, write

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

API = ("Deployment shop/api",)


SERVICE = manifest("v1", "Service", "api", selector={"app": "api"}, ports=[{"port": 80}])
BUDGET = manifest("policy/v1", "PodDisruptionBudget", "api", minAvailable=2, selector={"matchLabels": {"app": "api"}})
PROBED = deployment(readinessProbe={"tcpSocket": {"port": 80}})
WEB = deployment("web")


def review(live, old, new, kinds=()):
    snapshot = write("cluster.json", [one for one in running([WEB, *live]) if not kinds or one["kind"] in kinds])
    return gxsim.diff([snapshot, write("old.json", [WEB, *old])], [snapshot, write("new.json", [WEB, *new])])


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("live", "wanted", "drift"),
    [
        ([deployment(), SERVICE], [deployment(resources={"requests": {"cpu": "0.1"}}), SERVICE], SnapshotDrift()),
        ([deployment()], [deployment(replicas=1)], SnapshotDrift(different=API)),
        ([deployment(image="a:0")], [deployment()], SnapshotDrift(different=API)),
        ([deployment()], [deployment(resources={"requests": {"cpu": "9"}})], SnapshotDrift(different=API)),
        ([deployment(replicas=6), SCALER], [deployment(replicas=None), SCALER], SnapshotDrift()),
        ([deployment(replicas=6), SCALER], [deployment(), SCALER], SnapshotDrift(different=API)),
        ([], [deployment(replicas=1)], SnapshotDrift(only_in_manifests=API)),
        ([deployment(replicas=1)], [], SnapshotDrift(only_in_snapshot=API)),
    ],
)
def test_what_differed_before_is_named_and_is_no_finding(live, wanted, drift):
    found = review(live, wanted, [*wanted, deployment("blog")])
    assert (found.drift, set(found.findings.columns["object"]), found.fails) == (drift, {"cluster"}, False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("old", "new", "warned"), [(None, 1, True), (4, 2, True), (2, 4, True), (None, 6, False)])
def test_replicas_beside_an_autoscaler_are_a_warning_where_each_apply_scales_down(old, new, warned):
    found = review([deployment(replicas=6), SCALER], *([deployment(replicas=one), SCALER] for one in (old, new)))
    rows = [(row["rule"], row["severity"], row["before"], row["after"]) for row in found.findings.rows()]
    assert rows == [("replicas", "warning", "6", str(new))] * warned


def test_a_snapshot_of_nodes_and_pods_shows_drift_by_its_pods():
    wanted = [deployment(replicas=2), deployment("blog"), SERVICE]
    found = review([deployment()], wanted, wanted, kinds=("Node", "Pod"))
    assert (found.drift, found.has_effect) == (SnapshotDrift(API, ("Deployment shop/blog",)), False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("form", "more"), [("markdown", []), ("table", [deployment("blog")]), ("markdown", [deployment("blog")])]
)
def test_drift_is_said_once(form, more):
    review([deployment()], [deployment(replicas=2)], [deployment(replicas=2), *more])
    words = ["diff", "old.json", "new.json", "-f", "cluster.json", *["-o", form] * (form != "table")]
    text = " ".join(CliRunner().invoke(app, words, catch_exceptions=False).output.partition("\n### ")[0].split())
    assert (text.count("differ"), text.count("shop/api")) == (1, 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("live", "old", "new", "rule"),
    [
        ([deployment(image="a:0")], [deployment()], [deployment(replicas=1)], "replicas"),
        ([deployment(), SERVICE], [deployment(), SERVICE], [SERVICE], "removed"),
        ([deployment(replicas=1), SERVICE], [deployment(), SERVICE], [SERVICE], "removed"),
        ([deployment(), BUDGET], [deployment(), BUDGET], [deployment()], "budget"),
        ([deployment(), SERVICE], [deployment(), SERVICE], [deployment()], "removed"),
        ([PROBED], [PROBED], [deployment()], "probe"),
    ],
)
def test_what_the_change_takes_away_is_a_finding_in_the_manifests(live, old, new, rule):
    found = review(live, old, new)
    files = {row["rule"]: row["file"] for row in found.findings.rows()}
    assert files.get(rule) in ("old.json", "new.json")


def test_more_replicas_than_the_status_counts_get_a_note():
    items = running([deployment()])
    items[3]["spec"]["replicas"] = 5
    notes = gxsim.load(write("cluster.json", items)).notes
    assert [note.subject for note in notes if {"3", "5"} <= set(re.findall(r"\d+", note.reason))] == [*API]


LARGER = deployment(resources={"requests": {"cpu": "200m"}})


@pytest.mark.slow
def test_a_change_and_its_restart_are_the_only_rollouts_and_share_their_start(monkeypatch):
    starts, played = [], rollout.ManifestRollout
    monkeypatch.setattr(rollout, "ManifestRollout", lambda case, start: starts.append(start) or played(case, start))
    review([deployment()], [deployment()], [LARGER])
    assert len(starts) == 2
    assert starts[0] is starts[1]


@pytest.mark.slow
def test_a_restart_ends_the_same_from_a_start_of_its_own(monkeypatch):
    def both(before, templates, start):
        shared, own = roll_out_templates(before, templates, start), roll_out_templates(before, templates)
        ends.extend((one.took_s, [*one.placed.pods().rows()]) for one in (shared, own))
        return shared

    ends = []
    monkeypatch.setattr(change, "roll_out_templates", both)
    review([deployment()], [deployment()], [LARGER])
    assert ends[0] == ends[1]


@pytest.mark.slow
def test_the_note_on_a_rollout_counts_from_what_the_old_manifests_made_of_the_snapshot():
    notes = review([deployment()], [deployment(replicas=2)], [deployment(replicas=1)]).beginning.notes
    assert [note.reason for note in notes if note.subject in API] == ["it is scaled from 2 pods to 1"]


def test_an_object_of_a_snapshot_is_live_also_without_what_a_server_adds():
    snapshot = write("cluster.json", [*running([deployment()]), BUDGET])
    sides = (
        [snapshot, write(name, items)]
        for name, items in (("a.json", [deployment(), BUDGET]), ("b.json", [deployment()]))
    )
    assert gxsim.diff(*sides).findings.columns["rule"] == ["budget"]


@pytest.mark.slow
def test_an_eviction_that_is_due_in_the_snapshot_is_not_put_down_to_the_change():
    api = deployment(replicas=1, readinessProbe={"tcpSocket": {"port": 80}, "initialDelaySeconds": 60})
    pod = api["spec"]["template"]["spec"]
    pod["tolerations"] = [{"key": "old", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 120}]
    items = running([api, SERVICE, deployment("blog", 1)])
    items[0]["spec"] = {"taints": [{"key": "old", "effect": "NoExecute"}], "unschedulable": True}
    snapshot = write("cluster.json", items)
    found = gxsim.diff(*([snapshot, write(f"{count}.json", [deployment("blog", count)])] for count in (1, 2)))
    assert not found.fails
    for answer in (found, gxsim.whatif(snapshot, scale=["shop/blog=2"])):
        assert "Service shop/api" in [note.subject for note in answer.beginning.notes]


@pytest.mark.slow
def test_more_pending_pods_are_counted_beside_those_that_waited_before():
    nodes, large = write("nodes.json", running([])), {"requests": {"cpu": "3"}}
    found = gxsim.diff(
        *([nodes, write(f"{count}.json", [deployment(replicas=count, resources=large)])] for count in (5, 6))
    )
    assert [(row["before"], row["after"]) for row in found.findings.rows() if row["rule"] == "not-ready"] == [
        ("2", "3")
    ]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("old", "new", "expected"), [(2, 2, ["2"]), (2, None, ["1"]), (None, None, []), (6, 6, [])])
def test_an_apply_that_undoes_the_scaling_of_an_hpa_is_reported(old, new, expected):
    changed = deployment(replicas=new, image="a:2")
    result = review([deployment(replicas=6), SCALER], [deployment(replicas=old), SCALER], [changed, SCALER])
    assert [row["after"] for row in result.findings.rows() if row["rule"] == "replicas"] == expected
