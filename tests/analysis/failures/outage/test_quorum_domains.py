"""``quorum``, ``check``, ``survive`` and ``lose`` agree on the failure domains that a quorum depends on."""

import random

import pytest

import gxsim
from gxsim import Effect, Verdict
from gxsim.analysis.base.runs.failures import list_failure_domains
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.commands.report.render import render
from gxsim.simulation.dependencies.graph import GROUP
from tests.support import builders
from tests.support.answers import screen
from tests.support.sampling import examples

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

ETCD, ZOOKEEPER = "quay.io/coreos/etcd:v3.5.0", "zookeeper:3.9"


def store(name, image, placement):
    return builders.running(builders.stateful_set(name, containers=[builders.container(image=image)]), placement)


def two_members_together(kind):
    """Build a store on three nodes, of which two are in the domain ``east`` of a *kind*."""
    places = {"a": "east", "b": "east", "c": "west"}
    nodes = [builders.node(name, **({} if kind == "domain" else {kind: place})) for name, place in places.items()]
    declared = [{"name": "east", "nodes": ["a", "b"]}] if kind == "domain" else []
    pdb = builders.pdb("shop/store", maxUnavailable=1)
    objects = builders.snapshot(*nodes, *store("shop/store", ETCD, "abc"), builders.service("shop/store"), pdb)
    return [*objects, builders.document("Model", failureDomains=declared)]


def critical_domains(result):
    return {(row["group"], f"{row['domain_kind']}/{row['domain']}") for row in result.tables["quorum_domains"].rows()}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(12, few=2)))
def test_quorum_and_lose_agree_for_every_domain(tmp_path, seed):
    rng, names = random.Random(seed), list("abcde")
    control_plane, objects = rng.sample(names, rng.randint(2, 4)), []
    for name in names:
        zone = rng.randrange(4)
        objects.append(
            builders.node(name, zone=f"z{zone}", region=f"r{zone // 2}", control_plane=name in control_plane)
        )
    for name, image in {"etcd": ETCD, "zk": ZOOKEEPER, "raft": "example.com/raft:1"}.items():
        objects += store(f"shop/{name}", image, rng.choices(names, k=rng.randint(3, 5)))
    model = builders.document(
        "Model",
        consensusGroups=[{"name": "raft", "namespace": "shop", "podSelector": {"app": "raft"}}],
        failureDomains=[{"name": f"rack{size}", "nodes": rng.sample(names, size)} for size in (2, 3)],
    )
    case = gxsim.load([builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects)), model])
    start, simulated = SimulationStart(case), set()
    for domain in list_failure_domains(start.state, case.model):
        for impact in gxsim.lose(start, domain.key.target, advise=False).impacts:
            if impact.is_down and impact.object.kind == GROUP:
                simulated.add((impact.name, domain.key.target))
    assert simulated
    assert critical_domains(gxsim.quorum(case)) == simulated


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["zone", "region", "domain"])
def test_a_larger_domain_is_a_warning_with_and_without_a_node_target(kind):
    case = gxsim.load(two_members_together(kind))
    result = gxsim.quorum(case)
    assert (result.verdict, critical_domains(result)) == (Verdict.WARNING, {("shop/store", f"{kind}/east")})
    for target in (None, "10m"):
        checked = gxsim.check(case, max_downtime=target)
        assert [item.severity for item in checked.all_findings if item.rule == "single-point"] == ["warning"]
        assert not checked.fails
        survival = gxsim.survive(case, max_downtime=target, advise=False)
        assert (survival.verdict, survival.is_safe) == (Verdict.WARNING, True)
        assert [damage.failure.name for damage in survival.unsafe(kind)] == ["east"]
        text = screen(render(survival))
        assert f"{kind} east breaks the quorum" in text or f"shop/store: down until repair if {kind} east fails" in text


def test_the_only_region_is_no_failure_domain():
    nodes = [builders.node(name, region="east", zone="east-1", control_plane=True) for name in "abc"]
    assert gxsim.quorum(nodes).verdict is Verdict.OK


@pytest.mark.slow
def test_a_zone_target_replaces_the_warning_only_for_zones():
    suite = builders.document("Suite", expect=["unavailable(*, zone) <= 1m"])
    zonal, regional = (
        gxsim.survive(two_members_together(kind), suite=suite, advise=False) for kind in ("zone", "region")
    )
    assert zonal.is_unsafe
    assert (len(zonal.quorum_warnings), len(regional.quorum_warnings)) == (0, 1)


@pytest.mark.slow
def test_an_exception_accepts_the_warning():
    suite = builders.document(
        "Suite",
        exceptions=[{"object": "shop/store", "rule": "single-point", "reason": "two sites", "lastDay": "2999-01-01"}],
    )
    case = gxsim.load(two_members_together("region"))
    assert not gxsim.survive(case, suite=suite, advise=False).quorum_warnings
    assert "accepted" in gxsim.check(case, suite=suite).findings.columns["severity"]


@pytest.mark.parametrize(
    ("image", "stopped", "verdict", "critical"),
    [
        (ZOOKEEPER, "a", Verdict.DEGRADED, ["node/b", "node/c"]),
        (ZOOKEEPER, "ab", Verdict.OUTAGE, []),
        (ETCD, "a", Verdict.DEGRADED, ["node/b", "node/c"]),
        (ETCD, "ab", Verdict.PERMANENT_OUTAGE, []),  # without volumes, the members restart without their logs
    ],
)
def test_a_scenario_is_judged_at_its_worst_moment(image, stopped, verdict, critical):
    objects = builders.snapshot(*map(builders.node, "abc"), *store("shop/store", image, "abc"))
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": list(stopped)}}
    scenario = builders.document("Scenario", horizon="10m", faults=[fault | {"at": "1m", "duration": "1m"}])
    result = gxsim.quorum([*objects, scenario])
    (worst,) = result.tables["quorum_worst_moment"].rows()
    assert (worst["time_s"], worst["up"], list(worst["critical_domains"])) == (60, 3 - len(stopped), critical)
    assert ("keeps quorum" in render(result).headline) == (len(stopped) < 2)
    assert render(result).verdict is verdict
    assert result.tables["consensus_groups"].columns["up"] == [3]


@pytest.mark.parametrize(("image", "is_etcd"), [(None, True), (ETCD, True), (ZOOKEEPER, False)])
def test_slow_disks_under_etcd_lead_the_answer(image, is_etcd):
    nodes = [builders.node(name, control_plane=not image) for name in "abc"]
    fault = {"kind": "IOChaos", "action": "disk-slow", "selector": {"nodes": list("abc")}, "at": "1m", "duration": "1m"}
    scenario = builders.document("Scenario", horizon="5m", faults=[fault | {"parameters": {"latency": "200ms"}}])
    case = gxsim.load([*builders.snapshot(*nodes, *(store("shop/store", image, "abc") if image else ())), scenario])
    for result in (gxsim.simulate(case), gxsim.quorum(case)):
        assert ([impact.effect for impact in result.impacts[:1]] == [Effect.SLOW_WRITES]) is is_etcd
        assert ("etcd writes take" in render(result).headline) is is_etcd
