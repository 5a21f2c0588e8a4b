"""Apply the fixes on a screen to manifests, as a reader would who takes each printed value literally."""

import copy
import re

from tests.support import builders as k8s

NEW_NODES = re.compile(r"\b(a|\d+) (?:more )?nodes? like ([\w-]+)")
POD_LIMITS = re.compile(r"maxPods on (.+?) to (\d+)")
QUOTA_LIMITS = re.compile(r"ResourceQuota \S+ to at least ((?:[\w.]+=\w+(?:, | and )?)+)")
QUOTA_INCREASE = re.compile(r"([\w.]+) by (\d+)(?= in ResourceQuota| and )")


def read_advice(screen):
    """Return the lines ``Fix`` and ``To do`` as one line. Without them, the advice of ``size`` is its table."""
    blocks = re.findall(r"^   (?:Fix|To do): (.*(?:\n {4,}\S.*)*)", screen, re.MULTILINE)
    rows = re.findall(r"^like (\S+) +\S+ +(\d+)", screen, re.MULTILINE)
    return " ".join(" ".join([*blocks, *(f"Add {count} nodes like {like}." for like, count in rows)]).split())


def add_nodes(advice, nodes):
    """Return *nodes* and the copies that *advice* asks for. A sentence that is printed twice counts once."""
    nodes = _raise_pod_limits(advice, nodes)
    by_name, added = {node["metadata"]["name"]: node for node in nodes}, []
    for sentence in dict.fromkeys(re.split(r"(?<=\.) (?=[A-Z])", advice)):
        for count, like in NEW_NODES.findall(sentence):
            for _ in range(1 if count == "a" else int(count)):
                added.append(copy.deepcopy(by_name[like]))
                metadata = added[-1]["metadata"]
                metadata["name"] = metadata["labels"][k8s.HOSTNAME] = f"new-{len(added)}"
    return [*nodes, *added]


def _raise_pod_limits(advice, nodes):
    nodes = copy.deepcopy(nodes)
    for names, limit in POD_LIMITS.findall(advice):
        for node in nodes:
            if node["metadata"]["name"] in re.split(", | and ", names):
                node["status"]["allocatable"]["pods"] = limit
    return nodes


def edit_objects(advice, objects):
    """Return *objects* with the edits in *advice*. They must have one workload that the advice is about, ``web``."""
    edited, kept_pdb = [], re.search(r"[Kk]eep only PDB (\S+)", advice)
    for obj in copy.deepcopy(objects):
        kind, name = obj["kind"], obj["metadata"]["name"]
        if kind == "ResourceQuota":
            _edit_quota(advice, obj["spec"]["hard"])
        elif kind == "PodDisruptionBudget" and kept_pdb and name != kept_pdb[1]:
            continue
        elif kind == "PodDisruptionBudget" and re.search(
            r"PDB maxUnavailable \w+ → 1|with maxUnavailable: 1 in the PDB|PDB \S+ maxUnavailable: 1", advice
        ):
            obj["spec"] = {"selector": obj["spec"]["selector"], "maxUnavailable": 1}
        elif kind in ("Deployment", "StatefulSet") and name == "web":
            _edit_workload(advice, obj["spec"])
        edited.append(obj)
    if "add a PDB" in advice:
        edited.append(k8s.pdb("shop/web", maxUnavailable=1))
    return edited


def _edit_quota(advice, hard):
    for resource, amount in dict(QUOTA_INCREASE.findall(advice)).items():
        hard[resource] = str(int(hard[resource]) + int(amount))
    for resource, amount in re.findall(r"([\w.]+)=(\d+)", " ".join(QUOTA_LIMITS.findall(advice))):
        hard[resource] = str(max(int(hard[resource]), int(amount)))


def _edit_workload(advice, spec):
    pod = spec["template"]["spec"]
    if scaled := re.search(r"\breplicas \d+ → (\d+)|(\d+) replicas on separate nodes", advice):
        spec["replicas"] = int(scaled[1] or scaled[2])
    if re.search("on separate nodes|add topologySpreadConstraints over nodes", advice):
        rule = {"topologyKey": k8s.HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
        rule |= {"labelSelector": spec["selector"], "nodeTaintsPolicy": "Honor"}
        pod.setdefault("topologySpreadConstraints", []).append(rule | {"matchLabelKeys": ["pod-template-hash"]})
    if re.search("[Ss]et maxUnavailable: 1 in shop/web", advice):
        spec["strategy"] = {"rollingUpdate": {"maxUnavailable": 1}}
    if "nodeTaintsPolicy: Honor" in advice:
        for rule in pod["topologySpreadConstraints"]:
            rule["nodeTaintsPolicy"] = "Honor"
    for key in re.findall(r"(?:untolerated taint|add a toleration for) (\w+)", advice)[:1]:
        pod["tolerations"] = [{"key": key, "operator": "Exists"}]
    if seconds := re.search(r"tolerationSeconds \w+ → (\d+)", advice):
        pod["tolerations"] = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": int(seconds[1])}]
