"""The report of ``gxsim availability``."""

from dataclasses import replace

import pytest
from msgspec import structs

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.availability.tables import AVAILABILITY, NOT_BY_ITSELF
from gxsim.commands.report.render import render
from tests.support import builders, node_pools
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen
from tests.support.cases import remediation
from tests.support.node_pools import karpenter_node, node_pool
from tests.support.paths import ROOT, SHARED
from tests.support.small_runs import app, node, write

DUMPS = SHARED / "truth" / "dumps"
SNAPSHOTS = (
    "kubeops/dump.json",
    "eks/dump.yaml",
    "fury-aws/dump",
    "kublr-aws/dump",
    "oneke-rke2/dump.tar.gz",
    "own-openshift/dump.yaml",
)


@pytest.fixture(scope="module")
def shop():
    return gxsim.availability(gxsim.load(ROOT / "docs" / "example" / "shop.yaml"))


@pytest.mark.slow
def test_transcript_of_single_points_of_failure(request, shop):
    assert_transcript(request, "availability_shop", screen(shop))


@pytest.mark.slow
def test_transcript_of_a_service_that_is_already_down(request, tmp_path):
    objects = [*remediation.pinned_app("db", cpu="64"), *remediation.pinned_app("web")]
    result = gxsim.availability(remediation.written(tmp_path, objects, nodes="a"))
    assert_transcript(request, "availability_already_down", screen(result))


@pytest.mark.slow
def test_the_worst_service_and_its_cause_come_first(shop):
    answer = render(shop)
    worst = grid_rows(answer.table)[0]
    assert answer.verdict is Verdict.AT_RISK
    assert (worst["Service (shop)"], worst["Main cause"]) == ("postgres", "node worker-2")
    assert answer.foot.next_step.command.arguments[:2] == ("lose", "node/worker-2")


@pytest.mark.slow
def test_no_table_claims_more_precision_than_failure_rates_support(shop):
    text = screen(shop, verbose=True)
    assert "exact" not in text.lower()
    assert "99.9999" not in text
    assert "100%" not in [row["Available"] for row in grid_rows(render(shop).table)]


@pytest.mark.slow
def test_spread_replicas_are_not_at_risk(tmp_path):
    objects = [*map(node, ("n0", "n1", "n2")), *app("web", 3)]
    assert render(gxsim.availability(write(tmp_path, objects, [], "1h"))).verdict is Verdict.OK


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gx", *SNAPSHOTS])
def test_default_output_fits_one_screen(name):
    if name != "gx" and not (DUMPS / name).exists():
        pytest.skip("the snapshots are not beside this checkout")
    assert_fits_screen(screen(gxsim.availability(name if name == "gx" else DUMPS / name)))


@pytest.mark.slow
@pytest.mark.skipif(not DUMPS.exists(), reason="needs the OpenShift snapshot")
def test_a_single_control_plane_node_gets_its_fix():
    answer = render(gxsim.availability(DUMPS / "own-openshift" / "dump.yaml"))
    control_plane = answer.blocks[-1]
    assert "master-0" in control_plane.why
    assert control_plane.fixes


def test_a_node_whose_name_says_what_it_is_gets_no_noun(tmp_path):
    objects = [node("node-1"), node("big"), *app("web", 1, nodeName="node-1"), *app("api", 1, nodeName="big")]
    answer = render(gxsim.availability(builders.write_yaml(tmp_path / "cluster.yaml", objects)))
    assert {row["Main cause"] for row in grid_rows(answer.table)} == {"node-1", "node big"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("factor", "ending"), [(100, "Without the plan, expect ~1400h."), (1.001, "The plan saves ~52s a year.")]
)
def test_a_plan_is_told_by_its_saving_only_if_rounding_hides_it(shop, factor, ending):
    result = replace(shop, down_minutes_without_plan=shop.down_minutes * factor)
    assert render(result).headline.endswith(ending)


@pytest.mark.slow
def test_inferred_dependencies_that_raise_the_downtime_are_in_the_headline(shop):
    rows = [row | {"may_be_down_minutes": 6000.0} for row in shop.availability.rows()]
    assert "infers, expect ~100h" in render(replace(shop, availability=AVAILABILITY.table(rows))).headline
    assert "infers" not in render(shop).headline


@pytest.mark.slow
def test_nobody_restores_the_daemon_set_pod_of_a_replaced_node():
    agent = builders.running(builders.workload("DaemonSet", "shop/agent"), "ab")
    objects = [*map(karpenter_node, "ab"), node_pool(), *node_pools.app("web", "ab", "1"), *agent]
    result = gxsim.availability([*objects, builders.service("shop/agent")])
    assert NOT_BY_ITSELF not in result.recovery_times.columns["back"]
    assert not any("manual recovery" in doubt for doubt in result.doubts)


@pytest.mark.slow
@pytest.mark.parametrize(("available_percent", "has_bound"), [(99.9, True), (99.9999, False)])
def test_an_upper_bound_is_given_only_if_it_can_be_shown(shop, available_percent, has_bound):
    rows = [structs.replace(row, available_percent=available_percent) for row in shop.availability.records()]
    headline = str(render(replace(shop, availability=AVAILABILITY.build(rows))).headline)
    assert ("at most" in headline, ">" in headline) == (has_bound, False)
