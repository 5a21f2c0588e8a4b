"""The report of ``gxsim availability``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen
from tests.support.cases import remediation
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
def test_a_single_control_plane_node_and_a_bare_pod_get_their_fixes():
    answer = render(gxsim.availability(DUMPS / "own-openshift" / "dump.yaml"))
    worst, control_plane = answer.blocks[-2:]
    assert "community-operators-7xk2m" in worst.fixes[0].text
    assert "master-0" in control_plane.why
    assert control_plane.fixes
