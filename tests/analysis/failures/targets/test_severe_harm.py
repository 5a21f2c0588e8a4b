"""``drain``, ``whatif`` and ``diff`` fail by default on the same severe harm, and on nothing milder."""

from math import inf

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.severe_harm import SevereHarm, classify_severe_harm
from gxsim.commands.changes.whatif.report.screen import whatif_answer
from gxsim.commands.failures.drain.report.screen import drain_answer
from gxsim.errors import ScenarioError
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as b

pytestmark = pytest.mark.slow_variations
NODES = [b.node("a", cpu="4"), b.node("b", cpu="2")]
PROBE = {"tcpSocket": {"port": 80}}
EMPTY_DIR, HOST_PATH = {"emptyDir": {}}, {"hostPath": {"path": "/srv/files"}}


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def build_workload(name="db", image="postgres:16", path="/var/lib/postgresql/data", volume=EMPTY_DIR, **fields):
    container = b.container(image=image, volumeMounts=[{"name": "files", "mountPath": path}], **fields)
    pod_spec = {"volumes": [{"name": "files", **volume}]}
    return b.stateful_set(f"shop/{name}", 1, containers=[container], pod_spec=pod_spec)


def build_web(key="shop/web", **pod_spec):
    web = b.deployment(key, 1, containers=[b.container(readinessProbe=PROBE)], pod_spec=pod_spec)
    return [*b.running(web, ["a"]), b.service(key)]


def write_cluster(*objects):
    return b.write_list("cluster.json", b.snapshot(*NODES, *objects))


def accept(name, rule):
    exception = {"object": name, "rule": rule, "reason": "Intended", "lastDay": "2999-01-01"}
    return b.document("Suite", "suite", exceptions=[exception])


PINNED = {"nodeSelector": {"kubernetes.io/hostname": "a"}}
STORES = [
    ({}, True),
    ({"image": "web:1", "path": "/tmp"}, False),
    ({"volume": HOST_PATH}, True),
    ({"image": "web:1", "path": "/data"}, False),  # nothing shows that these files matter
    ({"image": "cassandra:5", "path": "/var/lib/cassandra"}, True),
    ({"image": "grafana/grafana:12", "path": "/var/lib/grafana"}, False),
    ({"image": "grafana/loki:3.5", "path": "/var/loki", "args": ["-target=ingester"]}, True),
    ({"image": "grafana/loki:3.5", "path": "/var/loki", "args": ["-target=compactor"]}, False),
    ({"image": "redis:7", "path": "/data"}, True),
    ({"image": "redis:7", "path": "/data", "args": ["--save", ""]}, False),
    ({"image": "redis:7", "path": "/data", "args": ["--maxmemory-policy", "allkeys-lru"]}, False),
    ({"image": "redis:7", "path": "/data", "name": "page-cache"}, False),
]


@pytest.mark.slow
@pytest.mark.parametrize(("options", "is_severe"), STORES)
def test_draining_or_removing_a_node_fails_if_a_datastore_loses_its_files(options, is_severe):
    cluster = write_cluster(*b.running(build_workload(**options), ["a"]))
    plan, removal = gxsim.drain(cluster, "a", advise=False), gxsim.whatif(cluster, remove_node="a")
    assert [item.harm for item in plan.severe_impacts] == [SevereHarm.LOST_DATA] * is_severe
    assert plan.fails_on() == gxsim.upgrade(cluster, advise=False).fails_on() == is_severe
    assert (removal.verdict is Verdict.DATA_LOSS, removal.fails_on()) == (is_severe, is_severe)


@pytest.mark.parametrize(("name", "verdict"), [("sessions", Verdict.DATA_LOSS), ("cache", Verdict.WARNING)])
def test_a_rollout_that_erases_a_datastore_is_an_error(name, verdict):
    old, new = ([build_workload(name, f"redis:{tag}", "/data")] for tag in ("7.0", "7.2"))
    result = gxsim.diff(b.write_yaml("old.yaml", old), b.write_yaml("new.yaml", new))
    assert (result.verdict, result.fails) == (verdict, verdict is Verdict.DATA_LOSS)


@pytest.mark.slow
def test_lost_data_leads_the_headline():
    cluster = write_cluster(*b.running(build_workload(), ["a"]), *build_web(**PINNED))
    drained = drain_answer(gxsim.drain(cluster, "a", advise=False), with_fixes=False)
    for answer in (drained, whatif_answer(gxsim.whatif(cluster, remove_node="a"))):
        assert 0 < answer.headline.index("data of shop/db") < answer.headline.index("shop/web")


@pytest.mark.parametrize(("pod_spec", "is_severe"), [(PINNED, True), ({}, False)])
def test_only_an_outage_until_uncordon_fails_a_drain(pod_spec, is_severe):
    plan = gxsim.drain(write_cluster(*build_web(**pod_spec)), "a", advise=False)
    assert plan.verdict >= Verdict.OUTAGE
    outcomes = [plan.fails_on(choice) for choice in (None, "severe", "blocked", "quorum", "never", "error")]
    assert outcomes == [is_severe, is_severe, False, False, False, True]


@pytest.mark.slow
def test_harm_in_another_namespace_fails_the_drain_and_is_named():
    cluster = write_cluster(*build_web("pay/api", **PINNED), *build_web())
    plan = gxsim.drain(cluster, "a", advise=False, namespace="shop")
    assert plan.fails_on()
    assert any("pay/api" in fact for fact in drain_answer(plan, with_fixes=False).foot.sentences)


@pytest.mark.slow
@pytest.mark.parametrize(("rule", "fails"), [("data-loss", False), ("drain", True)])
def test_only_its_own_rule_accepts_lost_data(rule, fails):
    cluster, suite = write_cluster(*b.running(build_workload(), ["a"])), accept("shop/db", rule)
    assert gxsim.drain(cluster, "a", advise=False, suite=suite).fails_on() == fails
    assert gxsim.whatif(cluster, remove_node="a", suite=suite).fails_on() == fails


@pytest.mark.parametrize("choices", ["always", ["never", "blocked"]])
def test_an_invalid_choice_is_rejected(choices):
    with pytest.raises(ScenarioError, match="never"):
        gxsim.drain(write_cluster(), "a", advise=False).fails_on(choices)


@pytest.mark.slow
@pytest.mark.parametrize(("max_downtime", "fails"), [(None, True), ("2m", False), ("1s", True)])
def test_an_outage_within_the_target_is_not_unsafe(max_downtime, fails):
    result = gxsim.whatif([write_cluster(b.node("c"), *build_web())], remove_node="a", max_downtime=max_downtime)
    assert (result.verdict.is_error, result.fails_on(), result.fails_on("never")) == (fails, fails, False)


@pytest.mark.parametrize(("policy", "fails"), [("Delete", True), ("Retain", False)])
def test_removing_a_pvc_fails_if_its_pv_goes_with_it(policy, fails):
    volume = b.local_pv("disk", "b", bound_to="shop/files", persistentVolumeReclaimPolicy=policy)
    cluster, web = write_cluster(volume, b.pvc("shop/files", bound_to="disk")), b.deployment("shop/web", 2)
    old, new = b.write_yaml("old.yaml", [web, b.pvc("shop/files")]), b.write_yaml("new.yaml", [web])
    assert gxsim.diff([cluster, old], [cluster, new]).fails == fails


@pytest.mark.slow
@pytest.mark.parametrize(("node", "verdict"), [("b", Verdict.DATA_LOSS), ("a", Verdict.WARNING)])
def test_an_unused_local_pv_is_lost_with_its_node(node, verdict):
    cluster = write_cluster(b.local_pv("disk", "b", bound_to="shop/files"), b.pvc("shop/files", bound_to="disk"))
    assert gxsim.whatif(cluster, remove_node=node).verdict is verdict


@pytest.mark.slow
@pytest.mark.parametrize(("max_downtime", "fails"), [("20m", False), ("1s", True), (None, True)])
def test_one_replica_is_not_unsafe_if_its_outage_is_within_the_target(max_downtime, fails):
    web = b.deployment("shop/web", 2, containers=[b.container(readinessProbe=PROBE)])
    cluster = write_cluster(*b.running(web, ["a", "b"]), b.service("shop/web"))
    assert gxsim.whatif(cluster, scale="shop/web=1", max_downtime=max_downtime).fails_on() == fails
    assert gxsim.whatif(cluster, scale="shop/web=0", max_downtime=max_downtime).fails_on()


def test_lost_data_and_endless_outages_are_severe_unless_they_were_there_before():
    state = gxsim.place(write_cluster(*build_web())).state

    def classify(effect, **fields):
        return classify_severe_harm(state, Impact(ObjectRef("Deployment", "shop", "web"), effect, **fields))

    assert classify(Effect.DATA_LOST) is SevereHarm.LOST_DATA
    assert classify(Effect.DATA_LOST, is_preexisting=True) is None
    assert classify(Effect.DOWN, downtime_s=inf) is SevereHarm.ENDLESS_OUTAGE
    assert classify(Effect.DOWN, downtime_s=300.0) is None
    assert classify(Effect.MAY_GO_DOWN, downtime_s=inf) is SevereHarm.ENDLESS_OUTAGE
    assert classify(Effect.MAY_GO_DOWN, downtime_s=300.0) is None
