"""The RBAC authorizer against recordings of a kube-apiserver and against the slow reference implementation."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gxsim.analysis.inputs.rbac.authorizer import load_permissions
from gxsim.commands.studies.validate.conformance import validate
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.rbac import parse_roles_and_bindings
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import GROUP, AccessRequest, RbacSubject, Role, parse_user_name
from tests.reference.rbac import allowing
from tests.support.cases.security import BOOTSTRAP, TRUTH, policy_rule, role, role_binding

pytestmark = pytest.mark.every_case


def permissions(objects):
    return load_permissions(build_cluster([Document(obj, "rbac.yaml") for obj in objects], strict=True))


@pytest.mark.slow
def test_all_recorded_reviews_and_aggregated_rules_are_equal():
    (family,) = validate(TRUTH)
    assert (family.name, family.checks, family.worst) == ("rbac", 3593 + 58, ())


def test_the_built_in_roles_and_bindings_are_the_recorded_ones_without_those_of_the_fork():
    of_fork = ("system:openshift:public-info-viewer", "system:controller:service-ca-cert-publisher")
    upstream = (obj for obj in BOOTSTRAP["objects"] if obj["metadata"]["name"] not in of_fork)
    recorded, _ = parse_roles_and_bindings((obj, Document(obj, "bootstrap")) for obj in upstream)
    built_in = load_permissions(Cluster())
    assert {key: set(one.rules) for key, one in built_in.roles.items()} == {
        one.full_key: {rule for rule in one.rules if "endpointslices/restricted" not in rule.resources}
        for one in recorded
        if isinstance(one, Role)
    }
    assert set(built_in.bindings) == {one for one in recorded if not isinstance(one, Role)}


def test_roles_that_select_each_other_share_their_rules():
    both = {"ring": "true"}
    roles = permissions([role(name, [policy_rule(["get"], [name])], labels=both, selects=both) for name in "ab"]).roles
    assert {str(one) for one in roles["ClusterRole", "", "a"].rules} == {"get on a", "get on b"}


def test_a_live_object_that_cannot_be_read_is_named():
    broken = role_binding("b", "view", [{"kind": "User"}])
    broken["metadata"]["uid"] = "1"
    (note,) = permissions([broken]).notes
    assert (note.category, note.subject, note.source) == ("left out", "ClusterRoleBinding b", "rbac.yaml:1")


def some(*values, least=1):
    return st.lists(st.sampled_from(values), min_size=least, max_size=2)


USERS = ("ann", "system:serviceaccount:x:web", "system:serviceaccount:y:web")
RULES = st.builds(
    policy_rule,
    some("get", "list", "*"),
    some("pods", "pods/log", "pods/*", "*/log", "*"),
    some("", "apps", "*"),
    some("a", "*", least=0),
)
URL_RULES = st.fixed_dictionaries({"verbs": some("get", "*"), "nonResourceURLs": some("/m", "/m*", "/m/*", "*")})
SUBJECTS = [
    *({"kind": "User", "name": name} for name in USERS[:2]),
    *({"kind": "Group", "name": name} for name in ("ann", "system:serviceaccounts:x")),
    {"kind": "ServiceAccount", "name": "web", "namespace": "y"},
]
REQUESTS = [
    *({"verb": verb, "url": url} for verb in ("get", "put") for url in ("/m", "/m/", "/mx")),
    *(
        {"verb": verb, "resource": "pods", "group": group, "subresource": part, "name": name, "namespace": namespace}
        for verb, group in (("get", ""), ("list", "apps"))
        for part in ("", "log")
        for name in ("", "a")
        for namespace in ("", "x", "y")
    ),
]


@st.composite
def policies(draw):
    """Each ClusterRole may select those of the level below its own, so that none select each other."""
    objects = [role("r0", draw(st.lists(RULES, max_size=2)), namespace) for namespace in "xy"]
    for index, level in enumerate((0, 0, 1, 2)):
        selects = {"level": str(level - 1)} if draw(st.booleans()) else {}
        rules = draw(st.lists(RULES | URL_RULES, max_size=2))
        objects.append(role(f"r{index}", rules, labels={"level": str(level)}, selects=selects))
    for index in range(draw(st.integers(2, 5))):
        namespace = draw(st.sampled_from(("", "x", "y")))
        kind = draw(st.sampled_from(("ClusterRole", "Role"))) if namespace else "ClusterRole"
        subjects = draw(some(*SUBJECTS, *[{"kind": "ServiceAccount", "name": "web"}] * bool(namespace)))
        objects.append(role_binding(f"b{index}", f"r{draw(st.integers(0, 4))}", subjects, namespace, kind))
    return objects


@pytest.mark.slow
@settings(max_examples=40)
@given(policies())
def test_decisions_and_both_lists_equal_the_slow_evaluator(objects):
    fast = permissions(objects)
    for subject in map(parse_user_name, USERS):
        names, grants = {subject, *(RbacSubject(GROUP, name) for name in subject.groups)}, fast.grants(subject)
        for fields in REQUESTS:
            request, expected = AccessRequest(**fields), allowing(objects, subject.user, [*subject.groups], fields)
            who = [g for g in fast.who_may(request) if g.subject in names or g.subject.user == subject.user]
            for found in (fast.decide(subject.user, subject.groups, request).grants, who):
                assert {grant.binding.name for grant in found} == expected
            assert {grant.binding.name for grant in grants if grant.allows(request)} == expected
