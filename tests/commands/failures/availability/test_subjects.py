"""Entry points that are blocked without any failure, and their effect on availability and the score."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.ingress_paths import IngressPaths
from gxsim.commands.failures.availability.caveats import CaveatCode
from tests.support.cases.downtime import INGRESS, NODES, THREE_WEBS, TRAEFIK, annotated, built, entering, need, web_with
from tests.support.small_runs import app, write

ROUTED, HOME = [*THREE_WEBS, INGRESS, *TRAEFIK], {"paths": entering()["paths"]}
OWN_NAMESPACE, ALL_PODS = {"from": [{"podSelector": {}}]}, {"from": [{"namespaceSelector": {}}]}
BALANCED = TRAEFIK[1] | {"spec": TRAEFIK[1]["spec"] | {"type": "LoadBalancer"}}


def admitting(*rules, namespace="default"):
    metadata, spec = {"name": "only", "namespace": namespace}, {"podSelector": {}, "ingress": list(rules)}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}


WAYS = {  # whether web is closed for certain; None: it is open
    "no policy": (ROUTED, None),
    "controller admitted": ([*ROUTED, admitting(ALL_PODS)], None),
    "controller refused": ([*ROUTED, admitting(OWN_NAMESPACE)], True),
    "another port admitted": ([*ROUTED, admitting({"ports": [{"port": 81}]})], True),
    "controller closed": ([*ROUTED[:-1], BALANCED, admitting(namespace="kube-system")], True),
    "unknown controller, no rule": ([*THREE_WEBS, INGRESS, admitting()], True),
    "unknown controller, own namespace": ([*THREE_WEBS, INGRESS, admitting(OWN_NAMESPACE)], False),
    "unknown controller, all pods": ([*THREE_WEBS, INGRESS, admitting(ALL_PODS)], None),
    "load balancer refused": ([*web_with(type="LoadBalancer"), admitting()], True),
    "one of two ways": ([*web_with(type="LoadBalancer"), INGRESS, *TRAEFIK, admitting(ALL_PODS)], False),
    "not for users": ([*THREE_WEBS, admitting()], None),
    "absent Service": ([*NODES, INGRESS, *TRAEFIK], False),
    "absent port": ([*web_with(ports=[{"port": 81}]), INGRESS, *TRAEFIK], False),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", WAYS)
def test_a_service_is_closed_for_certain_only_if_all_its_ways_are(tmp_path, name):
    objects, is_certain = WAYS[name]
    case = gxsim.load(write(tmp_path, objects, [], "1h"))
    closed = IngressPaths(case, SimulationStart(case).state).blocked.get("default/web")
    assert (closed and closed.is_certain) is is_certain


@pytest.mark.slow_variations
@pytest.mark.parametrize(("model", "member"), [({}, "Service default/web"), (HOME, "path home")])
def test_a_product_that_no_user_reaches_is_down_though_its_controller_works(tmp_path, model, member):
    structure = built(tmp_path, [*ROUTED, admitting()], **model)
    assert [subject.key for subject in structure.failing] == ["product", member]
    assert ["NetworkPolicy default/only" in why for why in structure.shut_out] == [True]


@pytest.mark.slow
def test_a_closed_service_with_callers_in_the_cluster_keeps_its_row(tmp_path):
    objects = [*ROUTED, *app("front", 3), admitting(OWN_NAMESPACE)]
    structure = built(tmp_path, objects, needs=[need("Deployment/front", "Service/web")])
    assert not structure.failing
    assert [(code, "default/web" in text) for code, text in structure.caveats] == [(CaveatCode.BLOCKED_INGRESS, True)]


@pytest.mark.slow
def test_the_score_names_a_service_that_no_user_reaches(tmp_path):
    score = gxsim.survive(write(tmp_path, [*ROUTED, admitting()], [], "1h")).score
    assert [closed.service for closed in score.closed] == ["default/web"]


@pytest.mark.slow
def test_the_product_has_the_service_of_an_auth_url_and_names_what_it_does_not_need(tmp_path):
    objects = [*annotated("http://login.default.svc:80/auth"), *app("login", 1), *app("tunnel", 1)]
    answer = gxsim.availability(write(tmp_path, objects, [], "1h", **HOME))
    assert [one.name for one in answer.product] == ["home", "default/login", "kube-system/traefik"]
    assert answer.unneeded == ("default/tunnel",)


@pytest.mark.slow
def test_a_stated_need_for_its_service_makes_a_workload_count(tmp_path):
    objects, needs = [*THREE_WEBS, *app("tunnel", 1)], [need("Deployment/web", "Service/tunnel")]
    answer = gxsim.availability(write(tmp_path, objects, [], "1h", needs=needs, **HOME))
    assert not answer.unneeded
    assert [row for row in answer.cut_sets.rows() if row["kind"] == "product" and "tunnel" in row["parts"]]
