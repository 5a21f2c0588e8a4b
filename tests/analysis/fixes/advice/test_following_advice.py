"""Apply the advice to the files and ask again: its problem is gone or smaller, and nothing is worse."""

import math
from random import Random

import pytest

import gxsim
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.fixes.edits.at_source import write_at_source
from gxsim.analysis.fixes.remediation.fixes import ZONE_CONDITION
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.failures.survive.report.written_plan import plan_files
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.report.common.answer import Essential
from gxsim.report.failures.plan import plan_caveats
from tests.support import builders as k8s
from tests.support.answers import outline
from tests.support.sampling import examples
from tests.support.suites import component, suite

pytestmark = pytest.mark.slow

UNLABELLED = [k8s.node(name) for name in "abc"]
ZONAL = [k8s.node(name, zone=f"zone-{name}") for name in "abc"]


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def single(name, **fields):
    return component(f"shop/{name}", name, 1, affinity={}, **fields)


def proxy():
    """Build a workload that the catalogue allows to run twice."""
    return single("proxy", image="traefik:v3")


def random_shop(seed):
    random = Random(seed)
    objects = [*proxy(), *single("web", calls=random.choice(["", "cart"]))]
    objects += component("shop/cart", "cart", random.randint(1, 3), affinity={})
    if random.random() < 0.5:
        objects += single("db", image="postgres:17", build=k8s.stateful_set)
    return objects


def survive(*inputs, **options):
    return gxsim.survive(list(inputs), sizes=1, score=False, **options)


def apply_plan(result):
    written = write_plan(result)
    for file, text in written.change.texts.items():
        file.write_text(text)
    return written


def find_downtimes_s(result):
    """Return the longest outage of each Service in any node failure."""
    downtimes_s = {}
    for impact in (impact for damage in result.damages for impact in damage.down if damage.failure.kind == "node"):
        if impact.object.kind == "Service":
            downtime_s = math.inf if impact.is_permanent else impact.downtime_s
            downtimes_s[impact.name] = max(downtimes_s.get(impact.name, 0.0), downtime_s)
    return downtimes_s


def assert_improves(before, after, plan):
    old_s, new_s = find_downtimes_s(before), find_downtimes_s(after)
    assert plan.steps
    for step in plan.steps:
        assert new_s.get(step.target.key, 0.0) < old_s.get(step.target.key, math.inf)
    for name, downtime_s in new_s.items():
        assert downtime_s <= old_s.get(name, 0.0) + DOWNTIME_NOISE_S


@pytest.mark.parametrize("seed", range(examples(12, few=4)))
def test_the_plan_shortens_its_outages_and_prolongs_none(seed):
    nodes = str(k8s.write_yaml("nodes.yaml", ZONAL if seed % 2 else UNLABELLED))
    shop, target = str(k8s.write_yaml("shop.yaml", random_shop(seed))), "2m" if seed % 4 > 1 else None
    before = survive(nodes, shop, max_downtime=target)
    plan = apply_plan(before).plan
    assert_improves(before, survive(nodes, shop, max_downtime=target, advise=False), plan)
    assert all(gxsim.place([nodes, shop]).pods().columns["node"])


@pytest.mark.parametrize("seed", range(examples(6, few=2)))
def test_a_plan_without_nodes_works_on_unlabelled_nodes(seed):
    nodes, shop = str(k8s.write_yaml("nodes.yaml", UNLABELLED)), str(k8s.write_yaml("shop.yaml", random_shop(seed)))
    before = survive(nodes, shop, advise=False)
    plan = apply_plan(survive(shop)).plan
    assert all(gxsim.place([nodes, shop]).pods().columns["node"])
    assert_improves(before, survive(nodes, shop, advise=False), plan)


def test_a_spread_over_assumed_zones_states_the_label_that_it_needs():
    shop = str(k8s.write_yaml("shop.yaml", proxy()))
    result = survive(shop, suite=suite("unavailable(*, zone) < 1m"))
    written = write_plan(result)
    assert Remedy.ZONE_SPREAD in [fix.kind for fix in written.plan.fixes]
    condition = next(plan_caveats(written.plan))
    assert isinstance(condition, Essential)
    assert ZONE_CONDITION in condition
    assert ZONE_CONDITION in plan_files(result, written)["pull-request.md"]


def quota(pods):
    return k8s.resource("ResourceQuota", "shop/team", spec={"hard": {"pods": str(pods)}})


def test_a_replica_comes_with_the_quota_that_it_needs():
    nodes, shop = str(k8s.write_yaml("nodes.yaml", UNLABELLED)), str(k8s.write_yaml("shop.yaml", proxy()))
    limit = str(k8s.write_yaml("quota.yaml", [quota(1)]))
    result = survive(nodes, shop, limit, max_downtime="2m")
    [group], [decision] = result.tables["cause_groups"].records(), result.plan.decisions
    assert group.mitigation == Remedy.QUOTA_AND_REPLICA.label
    assert "ResourceQuota" in decision.cause
    assert any("shop/team" in fix.text for fix in decision.fixes)

    k8s.write_yaml("quota.yaml", [quota(1 + 2)])
    apply_plan(survive(nodes, shop, limit, max_downtime="2m"))
    assert survive(nodes, shop, limit, max_downtime="2m", advise=False).verdict is Verdict.OK


def test_a_plan_falls_back_to_a_toleration_if_no_node_has_room_for_a_replica():
    objects = [k8s.node(name, cpu="1") for name in "abc"]
    for name, image in (("proxy", "traefik:v3"), ("mail", "a:1")):
        container = k8s.container(image=image, cpu="600m")
        objects += [k8s.deployment(f"shop/{name}", containers=[container]), k8s.service(f"shop/{name}")]
    steps = {step.target.name: step for step in survive(*objects, max_downtime="2m").plan.steps}
    assert [fix.kind for fix in steps["proxy"].fixes] == [Remedy.FASTER_EVICTION]
    assert (steps["proxy"].is_unconfirmed, steps["mail"].is_unconfirmed) == (False, True)


def test_a_pod_with_node_name_starts_with_the_advised_selector():
    storage = k8s.resource("StorageClass", "local", "storage.k8s.io/v1", provisioner="rancher.io/local-path")
    storage["volumeBindingMode"] = "WaitForFirstConsumer"
    request = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = k8s.resource("PersistentVolumeClaim", "shop/data", spec=request | {"storageClassName": "local"})
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]

    def find_outages(**pinning):
        result = gxsim.check([*UNLABELLED, storage, claim, *single("web", volumes=volumes, **pinning)])
        return [finding for finding in result.all_findings if finding.rule == "no-endpoint"]

    [outage] = find_outages(nodeName="a")
    assert outage.fix.remedy is Remedy.NODE_SELECTOR
    assert not find_outages(nodeSelector={k8s.HOSTNAME: outage.fix.details["node"]})


def test_advise_leads_with_the_worst_cause_and_recommends_only_benefits():
    pinned = {"nodeSelector": {k8s.HOSTNAME: "a"}, "image": "store:1", "build": k8s.stateful_set}
    needs = k8s.document("Model", needs=[{"from": "shop/Deployment/web", "to": "shop/db", "source": "test"}])
    on_a = {"matchExpressions": [{"key": k8s.HOSTNAME, "operator": "In", "values": ["a"]}]}
    affinity = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": on_a}]}
    web = component("shop/web", "web", 1, affinity={"nodeAffinity": affinity})
    result = gxsim.advise([*UNLABELLED, *single("db", **pinned), *web, needs])
    assert "shop/db" in outline(result).blocks[0].title
    assert "shop/web" not in result.gains.columns["workload"]
    assert "web" not in [patch.name for patch in result.patches]


def test_a_bundled_example_gets_no_edit_of_its_source():
    case = gxsim.load("gx")
    patch = Patch("Deployment", "kube-system", "coredns", {"replicas": 2})
    [edit] = write_at_source(case, [patch]).edits
    assert edit.lacks_source
