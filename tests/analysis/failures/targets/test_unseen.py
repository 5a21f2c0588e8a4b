"""Whatever should run pods but was not simulated leaves the targets that cover it undecided."""

import random
import re

import pytest
import yaml

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders as b
from tests.support.answers import advice, screen
from tests.support.suites import component, exception, ingress, postgres, suite

pytestmark = pytest.mark.slow

WEB = component("shop/web", "web")
NODES = [b.node(name, zone=name) for name in "abc"]


def custom(kind, key="shop/cache", group="example.com", **spec):
    return b.resource(kind, key, f"{group}/v1", spec=spec)


def helm_release(key="shop/cache", **spec):
    chart = {"spec": {"chart": "cache", "version": "1.0.0", "sourceRef": {"kind": "HelmRepository", "name": "absent"}}}
    return b.resource("HelmRelease", key, "helm.toolkit.fluxcd.io/v2", spec={"chart": chart, **spec})


def gateway(class_name):
    return custom("Gateway", group="gateway.networking.k8s.io", gatewayClassName=class_name, listeners=[])


def invalid_deployment(key="shop/cache"):
    return b.deployment(key, 1, containers=[b.container(cpu="lots")])


def survive(objects, *expect, exceptions=(), **options):
    targets = suite(*(expect or ["unavailable(*) < 2m"]), exceptions=exceptions)
    return gxsim.survive(objects, sizes=1, score=False, advise=False, suite=targets, **options)


def statuses(result):
    return {row["application"]: row["status"] for row in result.tables["applications"].rows()}


@pytest.mark.parametrize(
    "hidden",
    [
        custom("Store", replicas=1),
        custom("Store", image="store:1"),
        custom("Store", storage={"size": "1Gi"}),
        custom("Dragonfly", group="dragonflydb.io"),
        custom("DNSConfig", group="tailscale.com"),
        gateway("istio"),
        helm_release(),
        invalid_deployment(),
    ],
    ids=["replicas", "image", "storage", "catalogue", "catalogue despite its suffix", "gateway", "release", "skipped"],
)
def test_an_unseen_workload_is_undecided(hidden):
    result = survive([*WEB, hidden])
    assert (result.verdict, result.assessment.fails) == (Verdict.UNKNOWN, True)
    assert statuses(result) == {"cache": "undecided", "web": "met"}
    assert f"{hidden['kind']} shop/cache" in " ".join(advice(result, "Needs"))


@pytest.mark.parametrize("group", ["opensearch.org", "opensearch.opster.io"])
def test_both_api_groups_of_the_opensearch_operator_run_pods(group):
    assert statuses(survive([*WEB, custom("OpenSearchCluster", group=group)]))["cache"] == "undecided"


def test_resources_without_pods_raise_no_doubt():
    called = component("shop/web", "web", calls="cache")
    passive = [
        custom("Certificate", group="cert-manager.io", secretName="tls"),
        custom("ServiceMonitor", group="monitoring.coreos.com"),
        custom("ExternalSecret", group="external-secrets.io"),
        custom("ImageRepository", group="image.toolkit.fluxcd.io", image="example.com/web"),
        custom("ClusterPolicy", group="kyverno.io", rules=[{"replicas": 2}]),
        custom("PostgresUser"),
        custom("Backup", storage={"s3": {"bucket": "copies"}}),
        custom("Instance", forProvider={"image": "debian"}),
        ingress("shop/cache", "cache.example.com"),
        helm_release("shop/cache-crds"),
        gateway("gke-l7-global-external-managed"),
    ]
    result = survive([*called, *passive])
    assert (result.verdict, statuses(result)) == (Verdict.WARNING, {"web": "met"})
    assert [backend.service for backend in result.assessment.absent_backends] == ["shop/cache"]


@pytest.mark.parametrize("host", ["cache", "cache-primary.shop", "cache-0.cache-nodes.shop.svc.cluster.local"])
def test_a_resource_that_a_workload_calls_is_undecided(host):
    result = survive([*component("shop/web", "web", calls=host), custom("Store")])
    assert statuses(result)["cache"] == "undecided"


def test_the_pods_of_a_similarly_named_resource_do_not_count():
    result = survive([*WEB, *postgres(3), custom("Store", "prod/db", replicas=1)])
    assert [outcome.workload.ref.kind for outcome in result.assessment.unseen] == ["Store"]


@pytest.mark.parametrize(
    ("target", "calls", "fails"),
    [
        ("shop/web", "", False),
        ("shop/web", "cache.data", True),
        ("shop.example.com", "cache.data", True),
        ("data/*", "", True),
        ("app:cache", "", True),
    ],
)
def test_only_a_target_on_it_or_on_its_callers_is_undecided(target, calls, fails):
    web = [*component("shop/web", "web", calls=calls), ingress("shop/web", "shop.example.com")]
    result = survive([*web, custom("Store", "data/cache", replicas=1)], f"unavailable({target}) < 2m")
    assert (result.verdict, result.assessment.fails) == (Verdict.UNKNOWN, fails)


def test_another_namespace_is_not_affected():
    assert survive([*WEB, custom("Store", "data/cache", replicas=1)], namespace="shop").verdict is Verdict.OK


@pytest.mark.parametrize("nodes", [[], NODES], ids=["assumed nodes", "nodes"])
@pytest.mark.parametrize("hidden", [custom("Store", replicas=1), helm_release()], ids=["resource", "release"])
def test_the_printed_exception_settles_the_doubt(hidden, nodes):
    objects = [*nodes, *WEB, hidden]
    entry = re.search(r"\{.*\}", advice(survive(objects), "Needs")[0])[0]
    result = survive(objects, exceptions=[yaml.safe_load(entry)])
    assert (result.verdict, result.assessment.fails, result.assessment.accepted_risks) == (Verdict.OK, False, 1)
    assert statuses(result)["cache"] == "accepted"


def test_an_exception_for_outages_does_not_settle_it():
    assert survive([*WEB, custom("Store", replicas=1)], exceptions=[exception("shop/*")]).assessment.fails


def test_the_output_of_helm_template_settles_a_release():
    deployment, service = component("shop/cache", "cache")
    labels = {"app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/instance": "cache"}
    assert survive([helm_release(), b.with_metadata(deployment, labels=labels), service]).verdict is Verdict.OK


@pytest.mark.parametrize(
    ("file", "verdict"),
    [("operator.crds.yaml", Verdict.OK), ("crds.yaml", Verdict.OK), ("operator-with-crds.yaml", Verdict.UNKNOWN)],
)
def test_a_remote_base_of_crds_raises_no_doubt(tmp_path, file, verdict):
    b.write_yaml(tmp_path / "web.yaml", WEB)
    b.write_yaml(tmp_path / "kustomization.yaml", [{"resources": ["web.yaml", f"https://example.com/v1/{file}"]}])
    assert survive(tmp_path).verdict is verdict


def test_a_missed_target_does_not_hide_that_others_are_undecided():
    result = survive([*component("shop/web", "web", 1), custom("Store", replicas=1)])
    assert result.verdict is Verdict.AT_RISK
    assert "1 of 2 applications was not simulated" in screen(result)


def test_lose_leaves_the_target_undecided_too():
    objects = [*NODES, *WEB, invalid_deployment()]
    assert gxsim.lose(objects, "node/a", advise=False, max_downtime="2m").verdict is Verdict.UNKNOWN


def test_an_unchanged_doubt_does_not_affect_diff():
    hidden = [custom("Store", replicas=1), helm_release("shop/billing"), invalid_deployment("shop/broken")]
    result = gxsim.diff([*WEB, *hidden], [*WEB, *component("shop/api", "api"), *hidden], max_downtime="2m")
    assert (result.verdict, result.fails) == (Verdict.OK, False)


def test_the_verdict_counts_the_applications_that_it_covers():
    objects = [*WEB, *component("dev/preview", "preview")]
    assert "met for 2 applications" in screen(survive(objects))
    assert "met for 1 of 2 applications" in screen(survive(objects, "unavailable(shop/*) < 2m"))


@pytest.mark.parametrize("seed", range(8))
def test_hiding_a_failing_workload_never_gives_ok(seed):
    rng = random.Random(seed)
    namespace, name = rng.choice(["shop", "data"]), rng.choice(["db", "queue", "session-store"])
    key = f"{namespace}/{name}"
    pattern = rng.choice(["*", "*/*", f"{namespace}/*", key, f"app:{name}", "shop/web"])
    target = f"unavailable({pattern}{rng.choice(['', ', zone'])}) < 2m"
    visible = [*rng.choice([[], NODES]), *component("shop/web", "web", calls=f"{name}.{namespace}")]
    assert survive([*visible, *component(key, name, 1)], target).assessment.fails

    spec = rng.choice(
        [{}, {"replicas": 1}, {"image": "a:1"}, {"resources": {"limits": {"cpu": 1}}}, {"storage": "1Gi"}]
    )
    release = rng.choice([helm_release(key), helm_release(f"flux-system/{name}", targetNamespace=namespace)])
    for disguise in (custom("Server", key, **spec), release):
        result = survive([*visible, disguise], target)
        assert (result.verdict, result.assessment.fails) == (Verdict.UNKNOWN, True), (target, disguise)
