"""The same load is an overload in all commands or in none, whether it is usage, CPU time or workers.

Every command looks at two of the three pods of shop/web. Anti-affinity prevents a replacement.
"""

import pytest

import gxsim
from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import with_settled_hpas
from gxsim.kube.demand.workloads import build_demand_with_requests
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support.cases.loads import DESCRIPTIONS, cluster, describe, service, traffic

pytestmark = pytest.mark.usefixtures("findings_without_fixes")


def changed(objects, **changes):
    return apply_changes(gxsim.load(objects), changes)


def has_overload(impacts):
    return any(impact.is_overload and impact.name == "shop/web" for impact in impacts)


def has_finding(result, severity):
    return any((row["rule"], row["severity"]) == ("overload", severity) for row in result.findings.rows())


def survive(objects):
    result = gxsim.survive(objects, sizes=1, max_downtime="2m", advise=False, score=False, jobs=1)
    overloads = [has_overload(damage.impacts) for damage in result.damages]
    assert (result.verdict is gxsim.Verdict.OK) == (not any(overloads))
    return any(overloads)


def lose(objects):
    return has_overload(gxsim.lose(objects, "a", advise=False).impacts)


def drain(objects):
    return has_overload(gxsim.drain(objects, "a", advise=False).impacts)


def run(objects):
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "10s"}
    return has_overload(
        gxsim.simulate([*objects, b.document("Scenario", "test", horizon="5m", faults=[fault])]).impacts
    )


def check(objects):
    return has_finding(gxsim.check(objects), "warning")


def diff(objects):
    scaled = [service(replicas=2)[0] if obj["kind"] == "Deployment" else obj for obj in objects]
    return has_finding(gxsim.diff(objects, scaled), "error")


def whatif(objects):
    return has_finding(gxsim.whatif(objects, scale="shop/web=2"), "error")


def headroom(objects):
    return any(row["factor"] < 1 for row in gxsim.headroom(objects).tables["load"].rows())


def size(objects):
    changes = gxsim.size(objects, scale="shop/web=2", load="1.01x", survive="nodes=0").load_changes
    return changes is not None and changes.overload is not None


def paths(objects):
    return "overloads" in gxsim.paths(changed(objects, remove_node=["a"]), advise=False).tables


@pytest.mark.slow_variations
@pytest.mark.parametrize("pods", [2.4, 1.5])
@pytest.mark.parametrize("description", DESCRIPTIONS)
@pytest.mark.parametrize("command", [lose, survive, drain, run, check, diff, whatif, headroom, size, paths])
def test_two_pods_are_overloaded_by_the_work_of_more_than_two(command, description, pods):
    assert command(cluster(*service(), describe(description, pods))) == (pods > 2)


@pytest.mark.slow_variations
@pytest.mark.parametrize("max_replicas", [4, 20])
@pytest.mark.parametrize("description", ["cpuTime", "usage"])
def test_an_hpa_absorbs_more_load_up_to_its_maximum(description, max_replicas):
    objects = cluster(*service(pod_spec={}), b.hpa("shop/web", 3, max_replicas), describe(description, 1.2))
    is_overloaded = max_replicas < 4 * 1.2
    assert has_finding(gxsim.whatif(objects, load="4x"), "error") == is_overloaded
    assert has_overload(gxsim.lose(changed(objects, load=["4x"]), "a", advise=False).impacts) == is_overloaded


@pytest.mark.parametrize("description", ["cpuTime", "usage"])
def test_a_failure_hits_the_replicas_that_an_hpa_settles_at(description):
    case = gxsim.load(cluster(*service(pod_spec={}), b.hpa("shop/web", 3, 5), describe(description, 2.4)))
    settled = with_settled_hpas(case)
    state = gxsim.place(settled).state
    assert state.pod_active.sum() == 5
    assert LoadMeter(settled.model, state).demand.cpu_milli == pytest.approx([2400])
    assert build_demand_with_requests(settled.cluster, settled.model).cpu_milli == pytest.approx([2400])
    assert not lose(case)


@pytest.mark.slow_variations
@pytest.mark.parametrize("description", ["cpuTime", "usage"])
def test_size_raises_the_maximum_of_an_hpa_for_more_load(description):
    objects = cluster(*service(pod_spec={}), b.hpa("shop/web", 3, 3), describe(description, 1.2))
    assert gxsim.size(objects, load="3x", survive="nodes=0").overload is None


@pytest.mark.slow
def test_diff_finds_the_caller_that_waits_longer_for_an_edited_backend():
    """The backend stays within its own limits, and is not on the nodes whose failure overloads the caller."""
    web = {"step": "shop/web", "serviceTime": "1ms", "servers": 1, "holds": True}
    load = traffic(14, web, {"step": "shop/api", "serviceTime": "100ms", "servers": 1})
    on_a = {"nodeSelector": {"kubernetes.io/hostname": "a"}}
    old, new = (cluster(*service(), *service("api", replicas, on_a), load) for replicas in (6, 2))
    findings = gxsim.diff(old, new).findings.rows()
    assert ("shop/web", "overload", "warning") in [(row["object"], row["rule"], row["severity"]) for row in findings]


@pytest.mark.slow
def test_headroom_starts_from_the_replicas_that_lose_does():
    load = describe("cpuTime", 2.4)
    scaled, unscaled = (
        gxsim.headroom(cluster(*service(replicas=replicas, pod_spec={}), b.hpa("shop/web", 1, 5), load))
        for replicas in (5, 1)
    )
    assert unscaled.main_fits == scaled.main_fits


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "ask",
    [
        lambda objects: gxsim.lose(objects, "a", advise=False),
        lambda objects: gxsim.drain(objects, "a", advise=False),
        lambda objects: gxsim.survive(objects, sizes=1, advise=False, score=False, jobs=1),
        lambda objects: gxsim.whatif(objects, scale="shop/web=2"),
        gxsim.headroom,
    ],
    ids=["lose", "drain", "survive", "whatif", "headroom"],
)
def test_a_path_that_cannot_be_simulated_is_a_gap(ask):
    model = describe("workers", 2.4)
    model["spec"]["paths"][0]["lookup"] = "web"  # without a step of the cluster's DNS
    result = ask(cluster(*service(), model))
    assert GapReason.INVALID_PATH in {gap.reason for gap in result.beginning.gaps}
    assert result.verdict is not gxsim.Verdict.OK
