"""Route backends, Service endpoints and targetPorts in ``gxsim diff``."""

from pathlib import Path

import pytest

import gxsim
from tests.support.cases.shop import node

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

SELECTOR = "  selector: {app: web}\n"
INGRESS = """\
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: front}
spec:
  defaultBackend: {service: {name: web, port: {number: 80}}}
"""
OLD = f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers: [{{name: main, image: web, ports: [{{containerPort: 8080}}]}}]
{INGRESS}---
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec:
  ports: [{{port: 80, targetPort: 8080}}]
{SELECTOR}"""
ENDPOINTS = "---\n{apiVersion: v1, kind: Endpoints, metadata: {name: web}, subsets: [{addresses: [{ip: 10.0.0.9}]}]}\n"
ROUTE = """\
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: calls}
spec: {rules: [{backendRefs: [{name: web, port: 81}]}]}
"""


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (SELECTOR, "", [("default/web", "error")]),
        (SELECTOR, "  selector: {}\n", [("default/web", "error")]),
        (SELECTOR, "  selectors: {app: web}\n", [("default/web", "error"), ("default/web", "warning")]),
        (SELECTOR, ENDPOINTS, []),
        (SELECTOR, "  type: ExternalName\n  externalName: example.com\n", [("default/web", "error")]),
        (SELECTOR, SELECTOR + ROUTE, [("calls", "error")]),
        ("{port: 80,", "{port: 81,", [("default/front", "error")]),
        ("service: {name: web", "service: {name: wep", [("default/front", "error")]),
        ("{name: front}", "{name: front, namespace: x}", [("x/front", "error"), ("default/front", "warning")]),
        (INGRESS, "", [("default/front", "warning")]),
        ("{name: front}", "{name: entry}", []),
        ("targetPort: 8080", "targetPort: 80", [("default/web", "warning")]),
        ("containerPort: 8080", "containerPort: 80", [("default/web", "warning")]),
        ("8080", "9090", []),
    ],
)
def test_an_edit_that_keeps_requests_from_ready_pods_is_a_finding(tmp_path, old, new, expected):
    for name, text in (("old.yaml", OLD), ("new.yaml", OLD.replace(old, new))):
        Path(tmp_path, name).write_text(f"{node(0, 'a')}---\n{text}")
    rows = gxsim.diff(tmp_path / "old.yaml", tmp_path / "new.yaml").findings.rows()
    assert [(row["object"], row["severity"]) for row in rows] == expected
