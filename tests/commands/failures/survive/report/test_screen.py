"""The report of ``gxsim survive`` for one cluster and for several."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.failures.outage.damage import ONE_NODE
from gxsim.cli import app
from gxsim.cli.common.view import View
from gxsim.commands.report.render import render
from gxsim.report.terminal import VERBOSE_LINES
from gxsim.report.text.name_lists import use_name_lists
from tests.support.answers import assert_fits_screen, assert_transcript, fix_of, grid_rows, next_words, screen
from tests.support.builders import write_text
from tests.support.cases.real_clusters import REAL_CLUSTERS, load_real_cluster
from tests.support.cases.remediation import pinned_app, store, written
from tests.support.cases.shop import NODES, deployment

FRAGILE = [*pinned_app("db", on="a"), *pinned_app("mail"), *pinned_app("web", replicas=3)]
REDUNDANT = pinned_app("web", replicas=3)


def node_rows(answer):
    return grid_rows(next(grid for grid in answer.details() if grid.title == "Failure of a node"))


@pytest.mark.slow
def test_transcript_of_several_clusters(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    written(tmp_path, FRAGILE, "prod")
    written(tmp_path, REDUNDANT, "staging")
    result = CliRunner().invoke(app, ["survive", "staging.json", "prod.json", "-v"], env={"COLUMNS": "100"})
    assert_transcript(request, "survive-clusters", result.stdout)


@pytest.mark.slow
@pytest.mark.parametrize("cluster", REAL_CLUSTERS)
def test_a_real_cluster_fits_one_screen_and_its_ranks_follow_the_report(cluster):
    survival = gxsim.survive(load_real_cluster(cluster))
    answer = render(survival)
    causes = (cause for cause in survival.root_causes if cause.failure == "node" and cause.lead.impact.is_felt)
    permanent = (cause for cause in causes if cause.lead.impact.is_permanent)
    down = [cause for cause in permanent if cause.own and cause.application.namespace]
    in_production = [cause.object.name for cause in down if not cause.rating.is_minor]
    assert [name for name in in_production if name not in screen(answer)] == []
    assert_fits_screen(screen(answer))
    with use_name_lists(View(verbose=True).choose_name_lists()):
        details = screen(survival, verbose=True)
    assert len(details.splitlines()) <= VERBOSE_LINES
    assert [cause.object for cause in down if cause.application.name not in details] == []

    ranks = {row["lost"]: row["rank"] for row in survival.matrix.rows() if row["loss"] == ONE_NODE}
    shown = [ranks[damage.label] for damage in survival.harmful(ONE_NODE)]
    assert shown == list(range(1, len(shown) + 1))


@pytest.mark.slow
def test_a_quorum_outranks_more_services_and_leads(tmp_path):
    etcd = store([0, 1, 1], volumes="local", image="quay.io/coreos/etcd:v3.5.9")
    pinned = "".join(store([2], volumes="local").replace("db", f"cache{number}") for number in range(3))
    path = write_text(tmp_path / "cluster.yaml", NODES + etcd + pinned)
    answer = render(gxsim.survive(path, sizes=1, score=False))
    assert [row["Node"] for row in node_rows(answer)][:2] == ["node-1", "node-2"]
    assert (next_words(answer), "quorum" in answer.risks[0].why) == (["lose", "node-1"], True)


@pytest.mark.slow
def test_pairs_are_counted_as_additional_and_a_leftover_service_is_no_application(tmp_path):
    path = written(tmp_path, [*pinned_app("db", on="a"), *pinned_app("web", replicas=2), *pinned_app("leftover")[1:]])
    foot = render(gxsim.survive(path, score=False)).foot
    assert "additional outages" in " ".join(foot.findings)
    assert "1 of 2 applications has no outage" in " ".join(foot.checked)


@pytest.mark.slow
def test_the_first_fix_is_that_of_lose_for_the_worst_node(tmp_path):
    path = write_text(tmp_path / "cluster.yaml", NODES + store([1], volumes="local") + deployment("cart", [2]))
    first, lost = render(gxsim.survive(path, sizes=1)).risks[0], render(gxsim.lose(path, "node-1")).risks[0]
    assert (first.name, first.why, fix_of(first)) == (lost.name, lost.why, fix_of(lost))
