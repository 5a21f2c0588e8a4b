"""Reference search for paths to cluster-admin, on plain objects: credentials are added until none is new.

For manifests whose workloads each have one pod, on the node that their ``nodeName`` says.
"""

import json
import re
from collections.abc import Iterator
from itertools import product
from typing import Any

from gxsim.loader.objects.rbac import BOOTSTRAP_POLICY
from tests.reference.rbac import covers, is_meant, settled_rules

Object = dict[str, Any]
Held = tuple[str, ...]  # ("pod", namespace, name), ("node", name), ("user", name, *groups), ("new pod", namespace)
Rules = list[tuple[str, Object]]  # each after the namespace in which it holds; empty: in the whole cluster

ADMIN = ("cluster-admin",)
ALL = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}
RBAC, CSR = "rbac.authorization.k8s.io", "certificatesigningrequests"
CHANGE, READ = "update,patch", "get,list,watch,patch"
WORKLOADS = {
    "Deployment": "deployments.apps",
    "StatefulSet": "statefulsets.apps",
    "DaemonSet": "daemonsets.apps",
    "ReplicaSet": "replicasets.apps",
    "ReplicationController": "replicationcontrollers",
    "CronJob": "cronjobs.batch",
    "Job": "jobs.batch",
}
HASH = "[bcdfghjklmnpqrstvwxz2456789]{6,10}"
BUILT_IN = [json.loads(line) for line in BOOTSTRAP_POLICY.read_text().splitlines()]
BUILT_IN_RULES = settled_rules(
    [obj | {"metadata": {"labels": {}} | obj["metadata"], "rules": obj.get("rules") or []} for obj in BUILT_IN]
)


def name_of(obj: Object) -> str:
    return obj["metadata"]["name"]


def namespace_of(obj: Object) -> str:
    return obj["metadata"].get("namespace", "")


def spec_of(workload: Object) -> Object:
    return workload["spec"]["template"]["spec"]


def account(namespace: str, name: str) -> Held:
    groups = "system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated"
    return "user", f"system:serviceaccount:{namespace}:{name}", *groups


def may(rules: Rules, verbs: str, target: str, namespace: str = "", name: str = "") -> bool:
    """Whether *rules* allow one of *verbs* on ``resource[/subresource][.group]``."""
    full, _, group = target.partition(".")
    resource, _, subresource = full.partition("/")
    request = {"group": group, "resource": resource, "subresource": subresource, "name": name}
    near = [{"resourceNames": []} | rule for scope, rule in rules if scope in ("", namespace)]
    return any(covers(rule, request | {"verb": verb}) for rule in near for verb in verbs.split(","))


def may_create(rules: Rules, target: str, namespace: str, name: str) -> bool:
    """By a POST, which has no name, or by server-side apply."""
    return may(rules, "create", target, namespace) or all(
        may(rules, verb, target, namespace, name) for verb in ("create", "patch")
    )


class Cluster:
    def __init__(self, objects: list[Object]):
        self.objects = [*objects, *BUILT_IN]
        self.workloads, self.bindings = self.all(*WORKLOADS), self.all("RoleBinding", "ClusterRoleBinding")
        self.namespaces = [*map(name_of, self.all("Namespace")), "kube-system"]
        self.subjects = [subject for binding in self.bindings for subject in binding.get("subjects") or ()]
        self.roles = {
            (role["kind"], namespace_of(role), name_of(role)): BUILT_IN_RULES.get(name_of(role)) or role.get("rules")
            for role in self.all("Role", "ClusterRole")
        }
        named = {name for obj in objects for rule in obj.get("rules", ()) for name in rule.get("resourceNames", ())}
        self.names = sorted({"any-other", *named})
        self._rules: dict[Held, Rules] = {}

    def all(self, *kinds: str) -> list[Object]:
        return [obj for obj in self.objects if obj["kind"] in kinds]

    def reaches_admin(self, workload: Object) -> bool:
        held = {("pod", namespace_of(workload), name_of(workload))}
        while ADMIN not in held and (new := set(self.gains(held)) - held):
            held |= new
        return ADMIN in held

    def gains(self, held: set[Held]) -> Iterator[Held]:
        users = [self.rules_of(one) for one in held if one[0] == "user"]
        if any(may(rules, "*", "*.*") for rules in users):
            yield ADMIN
            return
        for workload in self.workloads:
            yield from self.of_workload(workload, held, users)
        for node in self.all("Node"):
            if ("node", name_of(node)) in held and "node-role.kubernetes.io/control-plane" in node["metadata"][
                "labels"
            ]:
                yield ADMIN
        for namespace in self.namespaces:
            yield from self.in_namespace(namespace, held, users)
        for rules in users:
            yield from self.impersonated(rules)
        signer = "signers.certificates.k8s.io", "", "kubernetes.io/kube-apiserver-client"
        approvers = [rules for rules in users if may(rules, "approve", *signer)]
        for name in self.names:
            if any(may(rules, CHANGE, f"{CSR}/approval.certificates.k8s.io", "", name) for rules in approvers) and any(
                may_create(rules, f"{CSR}.certificates.k8s.io", "", name) for rules in users
            ):
                yield "user", "system:kube-controller-manager", "system:authenticated"

    def of_workload(self, workload: Object, held: set[Held], users: list[Rules]) -> Iterator[Held]:
        kind, namespace, name, spec = workload["kind"], namespace_of(workload), name_of(workload), spec_of(workload)
        pod, node = ("pod", namespace, name), spec["nodeName"]

        def anyone(verbs: str, target: str, pattern: str) -> bool:
            names = ["", *(one for one in self.names if re.fullmatch(pattern, one))]
            return any(may(rules, verbs, target, namespace, one) for rules in users for one in names)

        if pod in held:
            if spec.get("automountServiceAccountToken", True):
                yield account(namespace, spec["serviceAccountName"])
            if spec["containers"][0].get("securityContext", {}).get("privileged"):
                yield "node", node
        pods = f"{name}-0" if kind == "StatefulSet" else f"{name}-({HASH}-)?{HASH[:-6]}{{5}}"
        ways = ("create,get", "pods/exec"), ("create,get", "pods/attach"), (CHANGE, "pods/ephemeralcontainers")
        if ("node", node) in held or any(anyone(*way, pods) for way in (*ways, (CHANGE, "pods"))):
            yield pod
        if any(may(rules, "create,get", "nodes/proxy", "", node) for rules in users):
            yield pod
        if kind != "Job" and anyone(CHANGE, WORKLOADS[kind], name):
            yield "new pod", namespace
        if kind == "Deployment" and anyone(CHANGE, "replicasets.apps", f"{name}-{HASH}"):
            yield "new pod", namespace
        for rules, revision in product(users, [*self.names, f"{name}-bbbbbb"]) if kind == "StatefulSet" else ():
            is_current = re.fullmatch(f"{name}-{HASH}", revision)
            if may_create(rules, "controllerrevisions.apps", namespace, revision) and (
                (is_current and anyone("delete", "controllerrevisions.apps", revision))
                or anyone(CHANGE, "statefulsets/status.apps", name)
            ):
                yield "new pod", namespace

    def in_namespace(self, namespace: str, held: set[Held], users: list[Rules]) -> Iterator[Held]:
        def anyone(verbs: str, target: str, name: str, where: str = namespace) -> bool:
            return any(may(rules, verbs, target, where, name) for rules in users)

        def creates(target: str, where: str = namespace, names: list[str] = self.names) -> bool:
            return any(may_create(rules, target, where, name) for rules in users for name in names)

        webhooks = "mutatingwebhookconfigurations.admissionregistration.k8s.io"
        rewrites = creates(webhooks, "") or any(anyone(CHANGE, webhooks, name, "") for name in self.names)
        if rewrites or any(map(creates, ("pods", *WORKLOADS.values()))):
            yield "new pod", namespace
        secrets = {name_of(obj): obj for obj in self.all("Secret") if namespace_of(obj) == namespace}
        for name, secret in secrets.items():
            if anyone(READ, "secrets", name):
                yield account(namespace, secret["metadata"]["annotations"]["kubernetes.io/service-account.name"])
        free = [name for name in self.names if name not in secrets or anyone("delete", "secrets", name)]
        gets_all = creates("secrets", names=[name for name in free if anyone(READ, "secrets", name)])
        bound = {one["name"] for one in self.subjects if one.get("namespace") == namespace}
        used = {spec_of(one)["serviceAccountName"] for one in self.workloads if namespace_of(one) == namespace}
        for name in {"default", *bound, *used}:
            by_name = anyone("create", "serviceaccounts/token", name) or anyone("impersonate", "serviceaccounts", name)
            if by_name or gets_all or ("new pod", namespace) in held:
                yield account(namespace, name)
        labels = next((obj["metadata"].get("labels") for obj in self.all("Namespace") if name_of(obj) == namespace), {})
        is_open = "pod-security.kubernetes.io/enforce" not in (labels or {}) or anyone(CHANGE, "namespaces", namespace)
        has_disk = creates("persistentvolumes", "") and creates("persistentvolumeclaims")
        if ("new pod", namespace) in held and (is_open or has_disk):
            yield from (("node", name_of(node)) for node in self.all("Node"))

    def impersonated(self, rules: Rules) -> Iterator[Held]:
        for subject in self.subjects:
            if subject["kind"] == "User" and may(rules, "impersonate", "users", "", subject["name"]):
                yield "user", subject["name"], "system:authenticated"
        places = [("users", ""), *(("serviceaccounts", namespace) for namespace in self.namespaces)]
        if any(may(rules, "impersonate", *place, name) for place in places for name in self.names):
            groups = {subject["name"] for subject in self.subjects if subject["kind"] == "Group"}
            for group in (group for group in groups if may(rules, "impersonate", "groups", "", group)):
                yield "user", "", group, "system:authenticated"

    def role_of(self, binding: Object) -> tuple[str, str, str]:
        kind = binding["roleRef"]["kind"]
        return kind, namespace_of(binding) if kind == "Role" else "", binding["roleRef"]["name"]

    def rules_of(self, user: Held) -> Rules:
        """What bindings give to *user*, and all that it can give itself."""
        if user not in self._rules:
            own = [
                binding
                for binding in self.bindings
                if any(is_meant(one, namespace_of(binding), user[1], user[2:]) for one in binding.get("subjects") or ())
            ]
            rules = [(namespace_of(one), rule) for one in own for rule in self.roles.get(self.role_of(one)) or ()]
            while not may(rules, "*", "*.*") and (new := [one for one in self.given(rules, own) if one not in rules]):
                rules += [("", ALL)] if ("", ALL) in new else new
            self._rules[user] = rules
        return self._rules[user]

    def given(self, rules: Rules, own: list[Object]) -> Iterator[tuple[str, Object]]:
        """What one who has *rules* by the bindings *own* can give itself with ``bind`` and ``escalate``."""
        if not any({"bind", "escalate", "*"} & set(rule["verbs"]) for _, rule in rules):
            return

        def target(kind: str) -> str:
            return f"{kind.lower()}s.{RBAC}"

        def fills(kind: str, namespace: str, name: str) -> bool:
            exists = (kind, namespace, name) in self.roles
            writes = may(rules, CHANGE, target(kind), namespace, name) if exists else False
            creates = not exists and may_create(rules, target(kind), namespace, name)
            return (writes or creates) and may(rules, "escalate", target(kind), namespace, name)

        for binding in self.bindings:
            scope, (kind, _, name) = namespace_of(binding), self.role_of(binding)
            if may(rules, "bind", target(kind), scope, name) and may(
                rules, CHANGE, target(binding["kind"]), scope, name_of(binding)
            ):
                yield from ((scope, rule) for rule in self.roles.get(self.role_of(binding)) or ())
            if binding in own and fills(*self.role_of(binding)):
                yield scope, ALL
        for scope in ("", *self.namespaces):
            bindings = target("RoleBinding" if scope else "ClusterRoleBinding")
            if not any(may_create(rules, bindings, scope, name) for name in self.names):
                continue
            new = [(kind, where, name) for kind, where in (("ClusterRole", ""), ("Role", scope)) for name in self.names]
            for kind, namespace, name in (*self.roles, *new):
                if kind == "Role" and not (scope and namespace == scope):
                    continue
                binds = may(rules, "bind", target(kind), scope, name)
                if fills(kind, namespace, name) and (binds or may(rules, CHANGE, target(kind), namespace, name)):
                    yield scope, ALL
                elif binds:
                    yield from ((scope, rule) for rule in self.roles.get((kind, namespace, name)) or ())


def reaching_admin(objects: list[Object]) -> set[str]:
    """Namespace and name of the workloads whose compromised pod reaches cluster-admin."""
    cluster = Cluster(objects)
    return {f"{namespace_of(one)}/{name_of(one)}" for one in cluster.workloads if cluster.reaches_admin(one)}
