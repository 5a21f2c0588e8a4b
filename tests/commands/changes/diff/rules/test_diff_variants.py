"""``gxsim diff`` also finds a harmful change in other workload kinds, or when it is made through another object."""

import pytest

from tests.support.cases.diffs import BUDGET, CLAIM, FREE, NODES, POD, PROBE, QUOTA, findings

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

BASE = FREE.replace("  strategy: {type: RollingUpdate}\n", "").replace(BUDGET, "")
STATEFUL = BASE.replace("kind: Deployment", "kind: StatefulSet")
DAEMON = BASE.replace("kind: Deployment", "kind: DaemonSet").replace("  replicas: 2\n", "")
CRON = f"""\
apiVersion: batch/v1
kind: CronJob
metadata: {{name: web, namespace: shop}}
spec:
  schedule: 0 3 * * *
  jobTemplate: {{spec: {{template: {{spec: {{restartPolicy: Never, nodeSelector: {{}}, containers: [
    {{name: main, image: web, resources: {{requests: {{cpu: 500m}}}}}}]}}}}}}}}
{QUOTA}"""
SCALER = """\
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: shop}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 2, maxReplicas: 5}
"""
LIMITS = """\
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: shop}
spec:
  limits: [{type: Container, defaultRequest: {memory: 1Gi}, min: {cpu: 100m}}]
"""
CLASS = BASE[BASE.index("---\napiVersion: scheduling") : BASE.index(QUOTA)]
SERVICE = BASE[BASE.index("---\napiVersion: v1\nkind: Service") : BASE.index(CLASS)]
BY_DEFAULT = BASE.replace("      priorityClassName: high\n", "").replace("value: 1000", "value: 9\nglobalDefault: true")
SIDECAR = BASE.replace(POD, f"      initContainers:\n      - name: proxy\n        image: proxy\n{POD}")
SIDECAR = SIDECAR.replace(POD, f"        restartPolicy: Always\n{PROBE.replace('80', '81')}{POD}")
INIT = BASE.replace(
    POD, f"      initContainers: [{{name: i, image: i, resources: {{requests: {{cpu: 100m}}}}}}]\n{POD}"
)
ON_NODE_1 = f"      nodeSelector: {{kubernetes.io/hostname: node-1}}\n{POD}"
IN_ZONE_A = BASE.replace(POD, f"      nodeSelector: {{topology.kubernetes.io/zone: a}}\n{POD}")
SELECTOR = "  selector: {matchLabels: {app: web}}\n"
ALL_AT_ONCE = f"  updateStrategy: {{rollingUpdate: {{maxUnavailable: 100%}}}}\n{SELECTOR}"
SURGING = BASE.replace(SELECTOR, f"  strategy: {{rollingUpdate: {{maxSurge: 2, maxUnavailable: 1}}}}\n{SELECTOR}")
MOUNTING = IN_ZONE_A.replace(POD, f"      volumes: [{{name: d, persistentVolumeClaim: {{claimName: data}}}}]\n{POD}")
TERM = "{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-2]}]}"
ELSEWHERE = f"  nodeAffinity: {{required: {{nodeSelectorTerms: [{TERM}]}}}}\n  nfs:"
NODE_0 = "status:"  # its first appearance


CHANGES = {
    "replicas of a StatefulSet": (STATEFUL, "replicas: 2", "replicas: 1", "replicas", "error"),
    "no replica": (BASE, "replicas: 2", "replicas: 0", "replicas", "error"),
    "least replicas": (BASE + SCALER, "minReplicas: 2", "minReplicas: 1", "replicas", "error"),
    "most replicas": (BASE + SCALER, "maxReplicas: 5", "maxReplicas: 2", "replicas", "warning"),
    "claim removed": (MOUNTING + CLAIM, CLAIM, "", "removed", "error"),
    "autoscaler removed": (BASE.replace("  replicas: 2\n", "") + SCALER, SCALER, "", "replicas", "error"),
    "DaemonSet on one node": (DAEMON, POD, ON_NODE_1, "pinned", "error"),
    "StatefulSet on one node": (STATEFUL, POD, ON_NODE_1, "pinned", "error"),
    "nodeName": (BASE, POD, f"      nodeName: node-1\n{POD}", "pinned", "error"),
    "CronJob on one node": (CRON, "Selector: {}", "Selector: {kubernetes.io/hostname: node-1}", "pinned", "error"),
    "CronJob on no node": (CRON, "Selector: {}", "Selector: {disk: fast}", "pinned", "error"),
    "CronJob too large": (CRON, "cpu: 500m", "cpu: 3", "pinned", "error"),
    "CronJob refused": (CRON, 'pods: "10"', 'pods: "0"', "quota", "error"),
    "volume out of reach": (MOUNTING + CLAIM, "  nfs:", ELSEWHERE, "pinned", "error"),
    "cordon": (NODES + "---\n" + IN_ZONE_A, NODE_0, f"spec: {{unschedulable: true}}\n{NODE_0}", "pinned", "error"),
    "taint": (
        NODES + "---\n" + IN_ZONE_A,
        NODE_0,
        f"spec: {{taints: [{{key: a, effect: NoSchedule}}]}}\n{NODE_0}",
        "pinned",
        "error",
    ),
    "label of a node": (NODES + "---\n" + IN_ZONE_A, "zone: a", "zone: b", "pinned", "error"),
    "all pods of a DaemonSet at once": (DAEMON, SELECTOR, ALL_AT_ONCE, "strategy", "error"),
    "quota below a DaemonSet": (DAEMON, 'pods: "10"', 'pods: "2"', "quota", "error"),
    "quota without a surge": (SURGING, 'pods: "10"', 'pods: "2"', "quota", "error"),
    "quota with half a surge": (SURGING, 'pods: "10"', 'pods: "3"', "quota", "error"),
    "growth into a quota": (SURGING.replace('"10"', '"4"'), "replicas: 2", "replicas: 3", "quota", "warning"),
    "least of a LimitRange": (BASE + LIMITS, "cpu: 100m", "cpu: 1", "quota", "error"),
    "default of a LimitRange": (BASE + LIMITS, "memory: 1Gi", "memory: 2Gi", "requests", "info"),
    "LimitRange removed": (BASE + LIMITS, LIMITS, "", "requests", "error"),
    "value of a class": (BASE, "value: 1000", "value: 10", "priority", "error"),
    "class removed": (BASE, CLASS, "", "priority", "error"),
    "no default class": (BY_DEFAULT, "globalDefault: true", "", "priority", "error"),
    "probe of a sidecar": (SIDECAR, PROBE.replace("80", "81"), "", "probe", "error"),
    "requests of an init container": (INIT, "cpu: 100m", "cpu: 1", "requests", "info"),
    "Service removed": (BASE, SERVICE, "", "removed", "warning"),
    "port of a Service": (BASE, "{port: 80}]", "{port: 80, targetPort: nothing}]", "no-endpoint", "error"),
}


@pytest.mark.slow
@pytest.mark.parametrize("change", CHANGES)
def test_a_change_is_found_with_its_object_and_severity(diff, change):
    state, old, new, rule, severity = CHANGES[change]
    assert old in state
    nodes = QUOTA.replace("shop", "other") if NODES in state else NODES  # what both sides share
    result = diff(state.replace(old, new, 1), "-o", "rows", old=state, nodes=nodes)
    finding = findings(result)[rule]
    assert (finding["object"], finding["severity"], finding["file"][-5:]) == ("shop/web", severity, ".yaml")
    assert result.exit_code == (severity == "error")


@pytest.mark.slow
def test_a_node_goes_although_a_pod_of_the_input_names_it(diff):
    spec = "{nodeName: node-2, containers: [{name: main, image: tool}]}"
    pod = f"---\napiVersion: v1\nkind: Pod\nmetadata: {{name: tool}}\nspec: {spec}\n"
    fewer = "---".join(node for node in NODES.split("---") if "node-2" not in node)
    result = diff(f"{fewer}\n{pod}", "-o", "rows", old=NODES + pod, nodes=BASE)
    assert findings(result)["removed"]["object"] == "node-2"
