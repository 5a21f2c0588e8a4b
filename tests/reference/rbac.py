"""RBAC by the documentation, on plain objects: every binding and every rule is looked at for each request."""

from typing import Any

Object = dict[str, Any]


def settled_rules(objects: list[Object]) -> dict[str, list[Object]]:
    """The rules of each ClusterRole once a controller finds nothing more to write; no roles may select each other."""
    roles = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] == "ClusterRole"}
    rules = {name: role["rules"] for name, role in roles.items()}
    for _ in roles:
        for name, role in roles.items():
            gathered = [
                rule
                for selector in role.get("aggregationRule", {}).get("clusterRoleSelectors", [])
                for other in roles
                if other != name and selector["matchLabels"].items() <= roles[other]["metadata"]["labels"].items()
                for rule in rules[other]
            ]
            rules[name] = gathered or rules[name]
    return rules


def allowing(objects: list[Object], user: str, groups: list[str], request: dict[str, str]) -> set[str]:
    """The names of the bindings that allow *request*."""
    cluster_rules, names = settled_rules(objects), set()
    for binding in (obj for obj in objects if "roleRef" in obj):
        namespace, role = binding["metadata"].get("namespace"), binding["roleRef"]
        if namespace is not None and namespace != request.get("namespace"):
            continue
        rules = cluster_rules.get(role["name"], []) if role["kind"] == "ClusterRole" else []
        for obj in objects:
            if obj["kind"] == role["kind"] == "Role" and obj["metadata"] == {
                "name": role["name"],
                "namespace": namespace,
            }:
                rules = obj["rules"]
        is_bound = any(is_meant(subject, namespace, user, groups) for subject in binding["subjects"])
        if is_bound and any(covers(rule, request) for rule in rules):
            names.add(binding["metadata"]["name"])
    return names


def is_meant(subject: Object, namespace: str | None, user: str, groups: list[str]) -> bool:
    if subject["kind"] == "ServiceAccount":
        return user.split(":") == ["system", "serviceaccount", subject.get("namespace", namespace), subject["name"]]
    return subject["name"] in (groups if subject["kind"] == "Group" else [user])


def covers(rule: Object, request: dict[str, str]) -> bool:
    if not {"*", request["verb"]} & set(rule["verbs"]):
        return False
    if "url" in request:
        url = request["url"]
        return bool(
            {url, *(url[:length] + "*" for length in range(len(url) + 1))} & set(rule.get("nonResourceURLs", []))
        )
    part = request["subresource"]
    resources = {"*", f"{request['resource']}/{part}", f"*/{part}"} if part else {"*", request["resource"]}
    return bool(
        resources & set(rule.get("resources", []))
        and {"*", request["group"]} & set(rule["apiGroups"])
        and request["name"] in (rule["resourceNames"] or [request["name"]])
    )
