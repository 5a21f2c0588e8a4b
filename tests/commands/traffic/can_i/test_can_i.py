"""``gxsim can-i``: how arguments are read, and which rules decide."""

import json
import shlex
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.errors import ScenarioError
from gxsim.model.k8s.rbac import RBAC_KINDS
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.api_server import OBJECTS, listed, refused
from tests.support.cases.security import BOOTSTRAP, policy_rule, role, role_binding

SHOP = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {serviceAccountName: front, containers: [{name: web, image: web}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: shop}
rules:
  - {apiGroups: [""], resources: [pods, deployments], verbs: [get, list]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [db], verbs: [get]}
  - {apiGroups: [example.com], resources: [widgets], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: front, namespace: shop}
roleRef: {kind: Role, name: reader}
subjects: [{kind: ServiceAccount, name: front}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: shop}
roleRef: {kind: ClusterRole, name: cluster-admin}
subjects: [{kind: Group, name: team}, {kind: User, name: alice}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec: {group: example.com, scope: Namespaced, names: {plural: widgets, kind: Widget, shortNames: [wi]}}
"""


@pytest.fixture(autouse=True)
def shop(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "200")
    Path("shop.yaml").write_text(SHOP)


def asked(words, file="shop.yaml"):
    return CliRunner().invoke(app, ["can-i", *shlex.split(words), "-f", file], catch_exceptions=False)


@pytest.mark.slow
def test_yes_names_the_binding_and_the_line_of_the_rule():
    result = asked("get secret/db --as deploy/web -n shop -o rows")
    (grant,) = json.loads(result.stdout)["tables"]["grants"]
    assert result.exit_code == 0
    assert (grant["binding"], grant["binding_source"], grant["rule_source"]) == (
        "RoleBinding shop/front",
        "shop.yaml:18",
        "shop.yaml:15",
    )


@pytest.mark.parametrize(
    ("words", "nearest"),
    [
        ("get po", "namespace"),
        ("get po -A", "namespace"),
        ("delete po -n shop", "verb"),
        ("get secrets -n shop", "name"),
        ("get deploy -n shop", "API group"),
        ("get pods/log -n shop", "subresource"),
    ],
)
def test_no_says_what_comes_nearest(words, nearest):
    result = asked(f"{words} --as sa/front -o rows")
    document = json.loads(result.stdout)
    assert (result.exit_code, document["allowed"], document["tables"]["nearest"][0]["differs"]) == (1, False, nearest)


@pytest.mark.parametrize(
    ("words", "answer"),
    [
        *((f"get pods -n shop --as {who}", "yes") for who in ("front", "web", "shop/front", "shop/deploy/web")),
        ("get pods -n shop --as system:serviceaccount:shop:front", "yes"),
        ("get pods/log --subresource '' -n shop --as front", "yes"),
        *((f"get {name} -n shop --as front", "yes") for name in ("wi", "Widget", "widgets.v1.example.com")),
        ("get /version --as bob", "yes"),
        ("get /api --as system:anonymous", "no"),
        ("get /metrics -n shop --as alice", "no"),
        ("get nodes -n shop --as alice", "no"),
        ("delete ns/shop --as alice", "yes"),
        ("'*' '*.*' -n shop --as bob --as-group team", "yes"),
        ("'*' '*.*' -A --as-group system:masters", "yes"),
    ],
)
def test_arguments_are_read_as_users_write_them(words, answer):
    assert asked(f"{words} -q").stdout == f"{answer}\n"


@pytest.mark.parametrize(
    ("arguments", "options", "hint"),
    [
        (("gett", "pods"), {}, "did you mean 'get'?"),
        (("exec", "pods"), {}, "ask for create pods --subresource exec"),
        (("get", "secrts"), {}, "did you mean 'secrets'?"),
        (("get", "pods.apps"), {}, "did you mean 'pods'?"),
        (("get", "pods"), {"subresource": "logs"}, "did you mean 'log'?"),
        (("get", "pods"), {"as_user": "sa/frnt"}, "did you mean 'sa/front'?"),
    ],
)
def test_what_is_misspelt_gets_the_nearest_name(arguments, options, hint):
    with pytest.raises(ScenarioError) as error:
        gxsim.can_i("shop.yaml", *arguments, **options)
    assert str(error.value).endswith(hint)


def test_a_user_that_nothing_names_is_said_also_in_the_shortest_answer():
    (warning,) = asked("get pods --as alise -q").stderr.splitlines()
    assert ("User alise" in warning, "'alice'" in warning) == (True, True)


def test_who_may_has_the_workloads_and_those_limited_to_names():
    answer = gxsim.can_i("shop.yaml", "get", "secrets")
    assert [row["subject"] for row in answer.grants.rows() if not row["built_in"]] == ["team", "alice"]
    limited = [(row["subject"], row["names"], row["workloads"]) for row in answer.nearest.rows() if not row["built_in"]]
    assert limited == [("shop/front", "db", "shop/deploy/web")]


def test_the_list_has_all_rules_of_a_subject():
    document = json.loads(asked("--list --as front -o rows").stdout)
    sources = [row["rule_source"] for row in document["tables"]["grants"] if not row["built_in"]]
    assert sources == ["shop.yaml:14", "shop.yaml:15", "shop.yaml:16"]


def test_built_in_roles_are_named_where_the_answer_rests_on_them():
    notes = gxsim.can_i("shop.yaml", "get", "pods", as_user="alice", namespace="shop").notes
    assert "built-in role cluster-admin" in [note.subject for note in notes]


def test_a_cluster_in_a_notebook_answers_too():
    reply = gxsim.cluster("shop.yaml").can_i("delete", "pods", as_user="web", namespace="shop")
    assert (str(reply).split()[0], reply.allowed, bool(reply)) == ("NO", False, False)


# ---- snapshots ------------------------------------------------------------------------------------------------------

ACME = [
    role(
        "acme-extra",
        [policy_rule(["get"], ["acmes"], ["acme.io"])],
        labels={"rbac.authorization.k8s.io/aggregate-to-view": "true"},
    ),
    role("acme-urls", [{"verbs": ["get"], "nonResourceURLs": ["/metrics", "/acme/*"]}]),
    role("acme-db", [policy_rule(["get"], ["secrets"], names=["acme-db"])], "fabric"),
    role_binding("acme-view", "view", [{"kind": "User", "name": "ann@acme.io"}], "fabric"),
    role_binding("acme-urls", "acme-urls", [{"kind": "Group", "name": "system:serviceaccounts:fabric"}]),
    role_binding(
        "acme-db", "acme-db", [{"kind": "User", "name": "system:serviceaccount:fabric:default"}], "fabric", "Role"
    ),
]
WITH_ROLES = [
    *(obj for obj in OBJECTS if obj["kind"] not in RBAC_KINDS),
    *(
        {**obj, "metadata": {**obj["metadata"], "uid": f"{n:x}"}}
        for n, obj in enumerate([*BOOTSTRAP["objects"], *ACME])
    ),
]


def saved(objects, origin, name="cluster.json"):
    write_file(objects, origin, Path(name))
    return name


@pytest.mark.slow
def test_a_snapshot_without_the_kinds_knows_no_refusal_and_no_closed_list(serve):
    serve(WITH_ROLES, refused=refused("rolebindings"))
    file = saved(*listed())
    refusal, who = asked("get pods --as ann@acme.io -n fabric", file), asked("get pods", file)
    assert (refusal.exit_code, refusal.stdout.split()[0], who.exit_code, who.stdout.split()[0]) == (
        2,
        "UNKNOWN",
        2,
        "UNKNOWN",
    )
    assert "RoleBindings" in refusal.stdout
    assert asked("get nodes --as ann@acme.io", file).exit_code == 1


@pytest.mark.slow
def test_a_snapshot_of_one_namespace_answers_for_that_one(serve):
    serve(WITH_ROLES)
    case = gxsim.load(saved(*listed(namespace="fabric")))
    questions = (("get", "fabric"), ("delete", "fabric"), ("get", "monitoring"))
    answers = [gxsim.can_i(case, verb, "pods", as_user="ann@acme.io", namespace=where) for verb, where in questions]
    assert [answer.allowed for answer in answers] == [True, False, None]


@pytest.mark.slow
def test_an_anonymised_snapshot_gives_the_same_answers_under_the_new_names():
    origin = SnapshotHeader(kinds=("Pod", *RBAC_KINDS))
    shared = anonymise_snapshot(WITH_ROLES, origin)
    before, after = (
        gxsim.load(saved(WITH_ROLES, origin)),
        gxsim.load(saved(shared.objects, shared.header, "shared.json")),
    )
    assert "acme" not in Path("shared.json").read_text()
    new = shared.replacements
    resources = {name: name for name in ("secrets", "pods/log", "deploy", "/metrics")}
    resources |= {"acmes": new["acmes"], "secrets/acme-db": f"secrets/{new['acme']}-{new['db']}"}
    for old_name, new_name in resources.items():
        assert shape(gxsim.can_i(before, "get", old_name)) == shape(gxsim.can_i(after, "get", new_name))


def shape(answer):
    """The rows of who may, without their names."""
    rows = answer.grants.rows()
    return sorted((row["subject_kind"], row["built_in"], row["verbs"], len(row["workloads"].split())) for row in rows)
