"""A webhook that nothing answers rejects only the pods that it is sure to be called for."""

import pytest

import gxsim
from gxsim.kube.controllers.admission.admission import find_orphaned_webhook_denial
from tests.support import builders as b
from tests.support.cases.startup import webhook

ON_DELETION = [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["DELETE"], "resources": ["pods"]}]
CONDITIONS = [{"name": "by-user", "expression": "request.userInfo.username == 'jane'"}]


@pytest.mark.parametrize(
    ("fields", "is_denied"),
    [
        ({}, True),
        ({"rules": ON_DELETION}, False),
        ({"matchConditions": CONDITIONS}, False),
        ({"exempt": ["shop"]}, False),
        ({"failurePolicy": "Ignore"}, False),
    ],
)
def test_an_orphaned_webhook_rejects_the_new_pods_that_it_matches(fields, is_denied):
    web = [*b.running(b.deployment("shop/web"), "a"), b.service("shop/web")]
    objects = b.snapshot(b.node("a"), b.node("b", cpu="2"), *web, webhook("shop/policy", **fields))
    cluster = gxsim.load(objects).cluster
    assert (find_orphaned_webhook_denial(cluster, cluster.pods[0].template) is not None) == is_denied
