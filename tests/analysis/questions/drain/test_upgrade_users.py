"""An upgrade judges the users, request paths and channels of a Model as ``lose`` does."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, SERVICE
from tests.support.answers import fix_of
from tests.support.builders import pdb
from tests.support.cases.capacity import PROBE, workers, workload
from tests.support.cases.fabric_network import network

WEB = [*workload("web", 2, readinessProbe=PROBE), pdb("web", maxUnavailable=1)]
FAILOVER = {"name": "shop.example", "ttl": "3m", "checkInterval": "10s"}


def cluster(entries=("n2", "n3"), proxies=("n1", "n2", "n3"), apps=WEB, **model):
    model |= {
        "populations": [
            {"name": "east", "edge": entries[0], "rate": 3},
            {"name": "west", "edge": entries[1], "rate": 1},
        ],
        "edges": [{"name": "proxy", "nodes": list(proxies)}],
        "paths": [{"name": "read", "steps": ["proxy", "default/web"], "share": 1}],
    }
    document = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "users"}, "spec": model}
    return gxsim.load([*workers(3), *apps, document])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "limit", "verdict"),
    [
        ({}, None, Verdict.OUTAGE),
        ({}, "2m", Verdict.OUTAGE),
        ({}, "10m", Verdict.OK),
        ({"dns": FAILOVER}, "1m", Verdict.DEGRADED),
        ({"entries": ("", ""), "proxies": ["n2"]}, None, Verdict.OUTAGE),
        ({"entries": ("", "")}, None, Verdict.OK),
    ],
)
def test_the_reboot_of_an_entry_node_has_the_verdict_of_its_failure(options, limit, verdict):
    case = cluster(**options)
    plan = gxsim.upgrade(case, max_downtime=limit, advise=False)
    assert (plan.verdict, len(plan.services)) == (verdict, 0)
    assert gxsim.lose(case, "n2", duration_s="5m", max_downtime=limit, advise=False).verdict is verdict


@pytest.mark.slow
def test_the_answer_leads_with_the_users_and_their_fix():
    answer = render(gxsim.upgrade(cluster()))
    assert "locks out users in east and west for ~5m" in answer.headline
    assert "health checks" in fix_of(answer.risks[0])


@pytest.mark.slow
def test_health_checks_are_no_fix_if_a_surge_deletes_the_entry_nodes():
    plan = gxsim.upgrade(cluster(), surge=1)
    risk = render(plan).risks[0]
    assert plan.verdict is Verdict.PERMANENT_OUTAGE
    assert "--surge" in fix_of(risk)


@pytest.mark.slow
def test_a_path_is_down_as_long_as_its_service_although_a_drain_is_blocked():
    apps = [*workload("web", 1, local=True), *workload("stuck", 3), pdb("stuck", minAvailable=3)]
    plan = gxsim.upgrade(cluster(entries=("", ""), apps=apps), advise=False)
    downtimes_s = {impact.object.kind: impact.downtimes_s for impact in plan.impacts if impact.is_down}
    assert not plan.done
    assert downtimes_s[PATH] == pytest.approx(downtimes_s[SERVICE])


@pytest.mark.slow
def test_a_channel_stops_with_its_orderers():
    plan = gxsim.upgrade(network(), advise=False)
    assert [impact.is_down for impact in plan.impacts if impact.object.kind == CHANNEL] == [True]
