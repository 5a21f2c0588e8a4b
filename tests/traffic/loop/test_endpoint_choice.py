"""Compare nginx upstreams in the event loop with a simple, independent reference for one station."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.traffic.run import run_traffic
from gxsim.traffic.topology import endpoints
from gxsim.traffic.vectorized import tally
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.util.kernels.choices import POLICIES
from gxsim.util.kernels.keyed import draw_salt, uniform
from gxsim.util.rng import Streams
from tests.reference import dispatch
from tests.reference.upstream import Balancer
from tests.support.small_world import EAST, network, path, small_world

CODES = {
    endpoints.REFUSED: -dispatch.REFUSED,
    endpoints.SILENT: -dispatch.SILENT,
    endpoints.HANGING: -dispatch.HANGING,
}
WEIGHTS, SERVICE_S, UNTIL_S = (3, 1), 0.031, 60.0
HANGS = {"kind": "PodChaos", "action": "pod-unresponsive", "at": "20s", "duration": "15s", "mode": "one"}


class Pods:
    """What the twin finds behind the only step of *plan*."""

    def __init__(self, plan):
        self.plan, self.found, self.known = plan, plan.stops[0].endpoints, {}
        self.salt = draw_salt(Streams(1).take("traffic/picks/default/front"))

    def peers(self, at_s, caller):
        epoch = int(np.searchsorted(self.found.times_s, at_s, side="right")) - 1
        pods = self.found.owner[epoch, : self.found.count[epoch]].tolist()
        behind = [CODES.get(code, code) for code in self.found.target[epoch, : len(pods)].tolist()]
        return self.known.setdefault(
            epoch, (pods, [WEIGHTS[node] for node in self.found.owner_node[epoch, pods]], behind)
        )

    def delay_s(self, caller, replica):
        return float(self.plan.node_s[caller, self.found.replicas.node[replica]])

    def end_s(self, replica):
        return float(self.found.replicas.end_s[replica])

    def draw(self, ident, attempt):
        return partial(uniform, self.salt, ident)


@pytest.mark.slow
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("places", [None, 3])
def test_an_upstream_serves_and_fails_the_calls_that_its_twin_does(tmp_path: Path, policy: str, places) -> None:
    next_on = ("error", "timeout", "http503")
    upstream = {"policy": policy, "weights": {"one": 3}, "readTimeout": "300ms", "nextUpstream": list(next_on)}
    station = {"step": "*", "serviceTime": "31ms", "scv": 0, "servers": 2, "upstream": upstream | {"source": "c"}}
    case = small_world(
        tmp_path,
        network=network("links"),
        faults=[HANGS | {"selector": {"namespaces": ["default"], "labelSelectors": {"app": "front"}}}],
        paths=[path("page", ["default/front"])],
        populations=[{"name": "east", **EAST, "edge": "one", "rate": 70, "clients": 300, "source": "chosen"}],
        stations=[station | {"source": "c"} | ({"places": places} if places else {})],
    )
    timeline = simulate(case).timeline
    traffic = run_traffic(case.model, timeline, Streams(1), until_s=UNTIL_S)

    source = RequestSource(traffic.plan, timeline, 0, 0.0, Streams(1))
    sent = source.requests_before(UNTIL_S)
    requests = zip(
        sent.ident.tolist(), sent.times_s + traffic.plan.user_s[0, 0], source.pick_clients(sent.ident), strict=True
    )
    calls = [dispatch.Call(who, 0, at_s, SERVICE_S, 60.0, (0, int(c) >> 8, int(c) & 255)) for who, at_s, c in requests]
    rules = dispatch.Rules(next_on=next_on, read_timeout_s=0.3)
    twin = dispatch.Dispatch(servers=2, places=places or 0, rules=rules, new_balancer=partial(Balancer, policy))
    visits, failures = twin.advance(Pods(traffic.plan), calls, np.inf)

    assert traffic.tally.outcomes[0, tally.ANSWERED].sum() == len(calls) - len(failures) < len(calls)
    by_replica = traffic.tally.replicas[0].sum(axis=2)
    assert by_replica[tally.VISITS].tolist() == np.bincount([visit.replica for visit in visits], minlength=3).tolist()
    assert by_replica[tally.WAIT].sum() == pytest.approx(sum(visit.start_s - visit.at_s for visit in visits))
