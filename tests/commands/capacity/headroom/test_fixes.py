"""The advice of ``headroom``, before any of it is tried."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fit.placement.memory_pressure import FullNode
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.analysis.fixes.remediation.propose import propose_control_plane
from gxsim.commands.capacity.headroom.fixes import HeadroomQuestion, _ask_again, find_fixes, list_findings
from gxsim.commands.capacity.headroom.load_findings import refer_to_size
from gxsim.commands.capacity.headroom.result import FirstLimit, HeadroomConcern
from gxsim.commands.capacity.headroom.shapes import SHAPES, SMALLEST, ExtraNodeRow
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.cases.headroom import (
    BY_USAGE,
    CONTROL_PLANE_DOWN,
    QUOTA,
    WEBHOOK_DOWN,
    build_result,
    fits,
    hpas,
    load,
    objective,
    outage,
    pending_pods,
    placed,
)

GROWTH = AddedDemand(replicas=1, stand_ins=0, caps=(), quotas={}, quota_usage={})


def question(*, buys=False):
    return HeadroomQuestion(placed().case, placed(), ask=None, place=None, buys=buys)


def shape(like, more, cost=None, *, nodes=1, currency="USD"):
    return ExtraNodeRow(like, 4000, 2**33, None, 110, "", more, "", cost, currency, nodes, "", "")


@pytest.mark.parametrize(
    ("rows", "fields", "subjects"),
    [
        (fits(), {}, []),
        (fits(5, 0, **WEBHOOK_DOWN), {}, [HeadroomConcern.FATAL_FAILURE]),
        (fits(5, 0, **CONTROL_PLANE_DOWN), {}, []),
        (fits(0, 0, now_fields=QUOTA), {}, [HeadroomConcern.QUOTA]),
        (fits(1, 0, now_fields=QUOTA), {}, []),
        (fits(0, 0), {}, []),
        (fits(), {"autoscalers": hpas(9)}, [HeadroomConcern.CAPPED_HPAS]),
        (fits() + fits(0, 0, "volumes"), {}, ["volumes"]),
        (fits() + fits(0, 0, "usage"), {}, ["usage"]),
        (fits(), {"full_nodes": (FullNode("a", 0.95, None),)}, [HeadroomConcern.FULL_NODE]),
        (fits(), BY_USAGE, [HeadroomConcern.NO_USAGE]),
        (fits() + fits(counting="usage"), BY_USAGE, []),
        (fits(), {"load": load()}, []),
        (fits(), {"load": load(down_paths=["buy"])}, [HeadroomConcern.DOWN_PATHS]),
        (fits(), {"load": load(outages=[outage()])}, [Concern.PATH_OUTAGE]),
        (fits(), {"load": load(objectives=[objective(0.5, Status.VIOLATED)])}, [HeadroomConcern.OBJECTIVE]),
    ],
)
def test_untried_advice(rows, fields, subjects):
    result = build_result(rows, has_unknown_nodes=True, **fields)  # With unknown nodes, nothing is tried.
    assert [fix.subjects[0] for fix in find_fixes(result, question())] == subjects


@pytest.mark.parametrize(("proposal", "subjects"), [(None, [Concern.NODE_FAILURE]), (propose_control_plane(), [])])
def test_size_is_suggested_for_stranded_pods_only_without_a_fix(proposal, subjects):
    result = build_result(has_unknown_nodes=True, stranded=pending_pods("a"), pending_fix=proposal)
    assert [fix.subjects[0] for fix in find_fixes(result, question())] == subjects


@pytest.mark.parametrize(
    ("rows", "buys", "measured"),
    [
        (fits(), False, []),
        (fits(), True, [(HeadroomConcern.CAPACITY, "now")]),
        (fits(5, 0), False, [(HeadroomConcern.CAPACITY, "n-1")]),
        (fits(0, 0), False, [(HeadroomConcern.CAPACITY, "now")]),
        (fits(5, None), False, [(HeadroomConcern.CAPACITY, "now")]),
        (fits(5, 0, losses_of_webhooks=1, other_fits=0), False, [(HeadroomConcern.CAPACITY, "now")]),
        (fits(5, 0, **CONTROL_PLANE_DOWN), False, [(HeadroomConcern.FATAL_FAILURE, "n-1")]),
    ],
)
def test_the_situation_that_a_fix_must_improve(rows, buys, measured):
    findings = list_findings(build_result(rows), question(buys=buys))
    assert [(finding.subjects[0], dict(finding.measures[0].where)["situation"]) for finding in findings] == measured


@pytest.mark.parametrize(
    ("shapes", "added"),
    [
        ([shape("small", 2, 100), shape("large", 5, 300)], ["small"]),
        ([shape("small", 2, 100), shape("large", 5, 200)], ["large"]),
        ([shape("small", 0, 50, nodes=3), shape("large", 1, 200)], ["small"] * 3),
        ([shape("small", 2, 100, currency="EUR"), shape("large", 5, 300)], ["large"]),
        ([shape("small", 2, 100), shape("large", 5)], ["large"]),
        ([shape("unpriced", 2), shape("priced", 2, 100)], ["priced"]),
        ([shape("small", 0, nodes=3), shape("large", 0, nodes=2)], ["large"] * 2),
        ([shape("a", 2), shape("offered", 2)], ["offered"]),
        ([shape(SMALLEST, 9), shape("a", 2)], ["like=a"]),
        ([shape("small", 0, nodes=None)], []),
    ],
)
def test_the_nodes_to_add(shapes, added):
    [finding] = list_findings(build_result(shapes=SHAPES.build(shapes)), question(buys=True))
    assert [value for _, value in finding.candidates[0].changes] == added


def test_no_node_is_proposed_if_rules_exclude_all_nodes():
    [finding] = list_findings(build_result(fits(0, 0), shapes=SHAPES.build([shape("a", 2)])), question())
    assert finding.candidates[0].changes == ()


@pytest.mark.parametrize(
    ("limits", "situation", "options"),
    [
        (load(2.0), "now", ["--load", "2.05x"]),
        (load(1.1), "now", ["--load", "1.2x"]),
        (load(2.0, 0.5), "n-1", ["--load", "1x", "--survive", "node"]),
        (load(2.0, 1.5, 0.5), "zone", ["--load", "1x", "--survive", "zone"]),
    ],
)
def test_the_load_to_size_for(limits, situation, options):
    [command] = refer_to_size(limits, FirstLimit(situation, limits.limits[situation])).commands
    assert list(command.words[2:]) == options


@pytest.mark.parametrize(
    ("added", "tables"),
    [(None, {"pending_pods"}), (GROWTH, {"headroom", "pending_pods"})],
)
def test_a_trial_in_a_large_cluster_asks_the_whole_question_after_growth(monkeypatch, added, tables):
    monkeypatch.setattr("gxsim.commands.capacity.headroom.fixes.MAX_QUICK_PODS", 0)
    asked = HeadroomQuestion(placed().case, placed(), lambda _: build_result(), lambda _: placed(), buys=False)
    changed = SimpleNamespace(case=placed().case, findings=())
    assert set(_ask_again(build_result(added=added), asked, changed).tables) == tables


@pytest.mark.slow
@pytest.mark.parametrize("is_worst_helped", [False, True])
def test_new_nodes_go_into_the_block_of_the_pods_that_they_help(is_worst_helped):
    role = {"node-role.kubernetes.io/control-plane": ""}
    nodes = [b.node(name, cpu="2", labels=role) for name in ("c1", "c2", "c3")]
    nodes += [b.node("w1", cpu="8", labels={"pool": "apps"}), b.node("w2", cpu="6", labels={"pool": "apps"})]
    objects = b.snapshot(*nodes)
    for name in ("api", "auth"):
        pod_spec = {"nodeSelector": role, "affinity": b.anti_affinity(name)}
        objects += b.running(b.deployment(f"system/{name}", cpu="100m", pod_spec=pod_spec), ["c1", "c2", "c3"])
    hosts = ["w1"] * (4 if is_worst_helped else 2) + ["w2"] * (3 if is_worst_helped else 1)
    web = b.deployment("shop/web", cpu="2" if is_worst_helped else "3", pod_spec={"nodeSelector": {"pool": "apps"}})

    blocks = render(gxsim.headroom([*objects, *b.running(web, hosts)])).blocks

    blocks = [block for block in blocks if "Pending" in block.title]
    [with_nodes] = [block for block in blocks if any(fix.label is Label.FIX for fix in block.fixes)]
    assert with_nodes.title.startswith("shop/web:")
    assert len(blocks) == (1 if is_worst_helped else 2)
    assert all(block.fixes for block in blocks)
