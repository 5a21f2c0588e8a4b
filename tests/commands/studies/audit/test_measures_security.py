"""The measures of network policies, accounts and containers, on a cluster that is small enough to read."""

import pytest

from gxsim.commands.studies.audit.registry import MEASURES
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.load_options import LoadOptions

CLUSTER = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: web
          image: web
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL, NET_RAW]}}
        - name: proxy
          image: proxy
          securityContext: {runAsUser: 101, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db, namespace: data}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: db}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: all, namespace: data}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}}]
      ports: [{port: 5432}, {port: 7000, endPort: 7002}, {port: 53, protocol: UDP}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web, namespace: shop}
spec: {podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: root, namespace: shop}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: visitor, namespace: shop}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: owner, namespace: data}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: root}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: root, namespace: shop}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: owners, namespace: data}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: visitor, namespace: shop}, {kind: ServiceAccount, name: owner, namespace: data}]
"""
SNAPSHOT = """
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop, uid: a, resourceVersion: "1", creationTimestamp: "2025-01-01T00:00:00Z"}
spec: {containers: [{name: web, image: web}]}
status: {phase: Pending}
"""


def _subject(folders, text):
    file = folders.mktemp("measures") / "cluster.yaml"
    file.write_text(text)
    return AuditSubject([file], LoadOptions(["count=1,cpu=4,memory=8Gi"]))


@pytest.fixture(scope="module")
def subject(tmp_path_factory):
    return _subject(tmp_path_factory, CLUSTER)


@pytest.mark.parametrize(
    ("name", "arguments", "value"),
    [
        ("may_connect", ("shop/web", "data/*", "5432"), True),
        ("may_connect", ("shop/web", "data/*", "7000-7003"), False),
        ("may_connect", ("shop/web outside", "data/db", "5432"), False),
        ("may_connect", ("shop/web", "staging/*"), None),
        ("is_blocked", ("data/* outside", "shop/*"), True),
        ("is_blocked", ("*/*", "data/db"), False),
        ("is_blocked", ("*/*", "data/db", "80"), True),
        ("open_ports", ("shop/web", "data/db"), {"5432", "7000-7002", "53/UDP"}),
        ("denies_by_default", ("data",), True),
        ("denies_by_default", ("*",), False),
        ("accounts", ("shop/*",), 3),
        ("accounts", ("nobody",), 0),
        ("cluster_admins", ("*",), 1),
        ("accounts_across_namespaces", ("shop/*",), 2),
        ("accounts_across_namespaces", ("owner",), 0),
        ("runs_as_non_root", ("shop/*",), True),
        ("runs_as_non_root", ("*",), False),
        ("runs_as_user", ("web",), (101, 1000)),
        ("runs_as_user", ("db",), None),
        ("allows_privilege_escalation", ("web",), False),
        ("allows_privilege_escalation", ("web db",), True),
        ("dropped_capabilities", ("web",), {"ALL"}),
        ("dropped_capabilities", ("*",), set()),
        ("seccomp_profile", ("web",), "RuntimeDefault"),
        ("seccomp_profile", ("*",), "RuntimeDefault, not set"),
    ],
)
def test_a_measure_gives_what_the_manifests_say(subject, name, arguments, value):
    assert MEASURES[name].measure(subject, *arguments).value == value


def test_ports_that_differ_between_pairs_do_not_decide(subject):
    assert MEASURES["open_ports"].measure(subject, "*/*", "data/db").depends_on


@pytest.mark.parametrize(
    ("name", "arguments", "hint"),
    [
        ("may_connect", ("shop/wep", "data/db"), "shop/web"),
        ("may_connect", ("shop/web", "data/db", "http"), "expected ports"),
        ("denies_by_default", ("shops",), "'shop'"),
        ("runs_as_user", ("shop/wep",), "shop/web"),
    ],
)
def test_a_wrong_argument_is_refused_with_what_to_write(subject, name, arguments, hint):
    with pytest.raises(ValueError, match=hint):
        MEASURES[name].measure(subject, *arguments)


def test_what_a_snapshot_lacks_is_unknown(tmp_path_factory):
    snapshot = _subject(tmp_path_factory, SNAPSHOT)
    calls = [
        ("is_blocked", "outside", "shop/*"),
        ("denies_by_default", "*"),
        ("accounts", "*"),
        ("cluster_admins", "*"),
    ]
    assert [MEASURES[name].measure(snapshot, *arguments).value for name, *arguments in calls] == [None] * 4
