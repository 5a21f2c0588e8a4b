"""The report of ``gxsim check``."""

from pathlib import Path

import pytest

import gxsim
from gxsim.commands.changes.check.report.rows import SHORT_RULE_FIXES
from gxsim.commands.changes.review.findings import CATALOGUE, CHECK, FROM_CAUSE
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen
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


def test_findings(check, request):
    web = running(deployment("shop/web"), "aa")
    checked = check(*snapshot(*NODES, *ADD_ON, *web, service("shop/web"), pdb("shop/web", minAvailable=2)))
    assert_transcript(request, "check_findings", screen(checked))
    assert_transcript(request, "check_findings_verbose", screen(checked, verbose=True))


@pytest.mark.slow
def test_objects_with_the_same_problem_share_a_row_on_a_full_screen(check):
    objects = [
        obj for name in ("api", "web") for obj in (deployment(f"shop/{name}", 2), pdb(f"shop/{name}", minAvailable=2))
    ]
    table = render(check(*objects)).table
    assert len(table.rows) == 2  # each has its own line in the file
    (row,) = grid_rows(table.folded[-1].grid)
    assert (row["Level"], row["Rule"], row["Application (shop)"]) == ("ERROR", "drain", "api, web")


@pytest.mark.slow
def test_a_noisy_rule_hides_no_other(check):
    noise = [deployment(f"shop/app{n}", 1, pod_spec={"nodeSelector": {builders.HOSTNAME: f"n{n}"}}) for n in range(20)]
    agent = deployment("ops/agent", 1, pod_spec={"hostNetwork": True})
    checked = check(*(builders.node(f"n{n}") for n in range(20)), *noise, agent)
    text = screen(checked)
    assert_fits_screen(text)
    assert "1 security finding: ops" in text


def test_one_fix_closes_all_escalation_paths(check):
    workloads = [security.deployment(name) for name in ("shop/web", "ops/admin")]
    grants = [security.binding("ops/admin", "cluster-admin"), *security.granted("shop/web", "ops", "create pods/exec")]
    first_fix = render(check(*workloads, *grants)).fixes[0].text
    assert "admin-cluster-admin" in first_fix
    assert "2 paths" in first_fix


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gx", *DUMPS])
def test_fits_the_screen(name):
    path = SHARED / "truth" / "dumps" / name
    if name != "gx" and not path.exists():
        pytest.skip("the snapshots are not beside this checkout")
    checked = gxsim.check(name if name == "gx" else path)
    # Up to three errors keep their fixes on the screen, and those of kubeops need five lines.
    assert_fits_screen(screen(checked), extra_closing_lines=1 if name.startswith("kubeops/") else 0)
    assert {row["Rule"] for row in grid_rows(render(checked).table)} <= set(checked.findings.columns["rule"])


@pytest.mark.slow
def test_a_node_failure_is_named_beside_a_latent_error(check):
    guarded = [
        obj
        for name in ("a", "b", "c")
        for obj in (*running(deployment(f"shop/{name}"), "bc"), pdb(f"shop/{name}", minAvailable=2))
    ]
    answer = render(check(*snapshot(*NODES, *guarded, *running(deployment("shop/web"), "aa"), service("shop/web"))))
    assert answer.headline == "A PDB blocks the eviction of shop/a. Losing a takes down shop/web."
    for_pdbs, for_node = answer.fixes[:2]
    assert for_pdbs.text.endswith("Repeat for b and c.")
    assert "web" in for_node.text


def test_the_locations_of_a_snapshot_give_way_to_names(check):
    name = "shop/" + "long-" * 9 + "web"
    (row,) = grid_rows(
        render(check(*snapshot(*NODES, *running(deployment(name), "ab"), pdb(name, minAvailable=2)))).table
    )
    assert ("Fix and where" in row, f"shop/{row['Application (shop)']}") == (False, name)


@pytest.mark.slow
def test_a_fix_for_a_node_failure_is_not_repeated_for_a_pod_failure():
    client = builders.container(env=[{"name": "CART_URL", "value": "http://cart"}])
    objects = [*(builders.node(name, ready=True) for name in "ab"), builders.service("shop/cart")]
    objects += builders.running(builders.deployment("shop/cart"), "a")
    objects += builders.running(builders.deployment("shop/web", containers=[client]), "ab")
    checked = gxsim.check(builders.snapshot(*objects))
    assert set(checked.findings.columns["rule"]) == {"node-loss", "single-point"}
    assert sum("shop/cart" in fix.text for fix in render(checked).fixes) == 1


def test_each_rule_has_a_short_fix_or_a_proposal():
    with_proposals = {"overload", "node-loss", "single-point"}
    rules = {name for name, rule in CATALOGUE.items() if CHECK in rule.commands and rule.fix != FROM_CAUSE}
    assert rules - with_proposals == SHORT_RULE_FIXES.keys()
