"""The escalation path search agrees with the fixed-point implementation in ``tests/reference``."""

import json
from random import Random
from unittest import mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import gxsim
from gxsim.analysis.inputs.rbac.privileges import Alternatives
from tests.reference.escalation import reaching_admin
from tests.support.builders import resource
from tests.support.cases.security import APPROVING, PRIVILEGED, RBAC, binding, deployment, granted, namespace, node
from tests.support.sampling import examples

SPACES, NAMES = ("shop", "ops"), ("web", "db", "api")
# Rules that lead somewhere, alone or with each other; the lines of one tuple are shared out among subjects.
NEEDS = (
    ("create pods",),
    ("create jobs.batch",),
    ("create,patch deployments.apps absent",),
    *((f"patch {kind}.apps",) for kind in ("deployments", "statefulsets", "replicasets", "daemonsets")),
    *((f"update replicasets.apps {name}",) for name in ("web", "db-5d8f7c9b6d")),
    ("patch deployments.apps db",),
    ("patch jobs.batch",),
    ("create controllerrevisions.apps", "delete controllerrevisions.apps"),
    ("create controllerrevisions.apps", "patch statefulsets/status.apps db"),
    ("create pods/exec",),
    ("get pods/attach db-0",),
    ("patch pods db-5d8f7c9b6d-x2x4z",),
    ("get nodes/proxy b",),
    ("create serviceaccounts/token",),
    *((f"create serviceaccounts/token {name}",) for name in (*NAMES, "default")),
    ("impersonate serviceaccounts db",),
    ("impersonate groups team", "impersonate users jane"),
    ("list secrets",),
    ("get secrets", "create secrets"),
    ("get secrets token", "create secrets", "delete secrets"),
    ("create pods", "patch namespaces"),
    ("patch deployments.apps", "patch namespaces ops"),
    ("create pods", "create persistentvolumes", "create persistentvolumeclaims"),
    (*APPROVING, "approve signers.certificates.k8s.io"),
    ("patch mutatingwebhookconfigurations.admissionregistration.k8s.io",),
    ("* *.*",),
    *((f"bind clusterroles.{RBAC} {role}", f"create rolebindings.{RBAC}") for role in ("edit", "view", "of-db")),
    (f"bind clusterroles.{RBAC}", f"patch clusterrolebindings.{RBAC}"),
    (f"bind roles.{RBAC}", f"create rolebindings.{RBAC}"),
    (f"bind roles.{RBAC}", f"patch rolebindings.{RBAC}"),
    *((f"escalate {kind}.{RBAC}", f"update {kind}.{RBAC}") for kind in ("roles", "clusterroles")),
    (f"escalate,bind roles.{RBAC}", f"create roles.{RBAC}", f"create rolebindings.{RBAC}"),
)


def workload(key: str, kind: str, on: str, *, has_token: bool, is_privileged: bool) -> dict:
    made = deployment(key, PRIVILEGED if is_privileged else None, nodeName=on, automountServiceAccountToken=has_token)
    return made | {"kind": kind}


def cluster(random: Random) -> list[dict]:
    def one_of(*values):
        return random.choice(values)

    levels = {name: one_of("baseline", "baseline", "") for name in SPACES}
    objects = [node("a", is_server=one_of(False, True)), node("b"), *(namespace(*pair) for pair in levels.items())]
    keys = [f"{one_of(*SPACES)}/{name}" for name in NAMES]
    for key in keys:
        is_privileged = not levels[key.partition("/")[0]] and one_of(False, False, True)
        kind, has_token = one_of("Deployment", "StatefulSet"), one_of(True, True, True, False)
        objects.append(workload(key, kind, one_of("a", "b"), has_token=has_token, is_privileged=is_privileged))
    admin = one_of(keys[2], keys[2], "ops/idle", "team", "system:serviceaccounts:ops")
    objects.append(binding(admin, "cluster-admin"))
    if one_of(False, True):
        space, name = one_of(*keys, "ops/idle").split("/")
        secret = resource("Secret", f"{space}/token", type="kubernetes.io/service-account-token")
        secret["metadata"]["annotations"] = {"kubernetes.io/service-account.name": name}
        objects.append(secret)
    rules: dict[tuple[str, str], list[str]] = {}
    if one_of(False, True, True):
        rules[keys[0], keys[1].partition("/")[0]] = ["create serviceaccounts/token db"]
    for need in random.choices(NEEDS, [len(need) ** 2 for need in NEEDS], k=one_of(1, 2, 3)):
        where = one_of(*SPACES, "")
        for text in need:
            subject = one_of(keys[0], keys[0], keys[1], keys[1], "system:serviceaccounts:shop")
            rules.setdefault((subject, where), []).append(text)
    return [*objects, *(one for (subject, where), own in rules.items() for one in granted(subject, where, *own))]


clusters = st.integers(0, 2**32).map(Random).map(cluster)  # Hypothesis' own choices seldom make a long path


@pytest.mark.slow
@settings(max_examples=examples(60))
@given(clusters)
def test_the_same_workloads_reach_cluster_admin_as_by_the_fixed_point(tmp_path_factory, objects):
    path = tmp_path_factory.getbasetemp() / "escalation.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    assert set(gxsim.check(path).escalation_paths.columns["workload"]) == reaching_admin(objects)


@pytest.mark.slow
@settings(max_examples=examples(30))
@given(clusters, st.randoms(use_true_random=False))
def test_skipping_redundant_ways_changes_neither_paths_nor_the_best_fix(tmp_path_factory, objects, random):
    bindings = [obj for obj in objects if obj["kind"].endswith("Binding")]
    for number, original in enumerate(random.choices(bindings, k=3)):
        objects = [*objects, original | {"metadata": original["metadata"] | {"name": f"copy-{number}"}}]
    path = tmp_path_factory.getbasetemp() / "alternatives.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def answer():
        result = gxsim.check(path)
        return list(result.escalation_paths.rows()), [(finding.key, finding.fix) for finding in result.all_findings]

    pruned = answer()
    with mock.patch.object(Alternatives, "add", return_value=True):
        assert pruned == answer()
