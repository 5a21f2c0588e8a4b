"""Deploy applications to the cluster in the sandbox, and drain, update and power off parts of it."""

import os
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from tests.e2e.api import APIError, Client, has_condition, is_terminating, object_path
from tests.e2e.clients import client
from tests.e2e.clients.applications import NAMESPACE, Application, build_cluster_dns, build_service, build_workload
from tests.e2e.clients.sandbox import NODES
from tests.e2e.clients.tools import NEW_TAG
from tests.e2e.control_plane import HarnessError
from tests.support.builders import Object, resource

API_PORT = 6443
POLL_S = 2
# The nodes share a few cores. Pods that all start at once would delay each other more than on real nodes.
ROLLOUT_PAUSE_S = 1  # per application


class Cluster:
    """The cluster whose files are in *state*. Nothing waits beyond *deadline*, a time of ``time.monotonic``."""

    def __init__(self, state: Path, stacks: list[list[Application]], deadline: float) -> None:
        self.state, self.stacks, self.deadline = state, stacks, deadline
        self.applications = [application for stack in stacks for application in stack]
        token = (state / "tokens.csv").read_text().partition(",")[0]
        self.api = Client(API_PORT, token, state / "api.crt")
        self._powered_off: str | None = None

    def wait_for(self, condition: Callable[[], bool], subject: str) -> None:
        while time.monotonic() < self.deadline:
            with suppress(APIError):  # the API server may still be starting
                if condition():
                    return
            time.sleep(POLL_S)
        raise HarnessError(f"the time ran out while waiting for {subject}")

    def deploy(self) -> None:
        """Create cluster DNS and the applications, once the scheduler has all nodes to choose from."""
        self.wait_for(self._are_nodes_schedulable, "the nodes")
        objects = [resource("Namespace", NAMESPACE), *build_cluster_dns()]
        for application in self.applications:
            objects += [build_service(application), build_workload(application)]
        for obj in objects:
            self.api.create(obj)

    def is_settled(self) -> bool:
        """Return True if all replicas are up to date and ready, and no pod is still stopping on a running node."""
        for kind in ("deployments", "statefulsets"):
            if not all(map(_is_rolled_out, self.api.get(f"/apis/apps/v1/{kind}")["items"])):
                return False
        for pod in self.api.get("/api/v1/pods")["items"]:
            if pod["spec"].get("nodeName") == self._powered_off:
                if not is_terminating(pod):
                    return False
            elif is_terminating(pod) or not has_condition(pod, "Ready"):
                return False
        return True

    def find_service_addresses(self) -> dict[str, str]:
        services = self.api.get(f"/api/v1/namespaces/{NAMESPACE}/services")["items"]
        return {service["metadata"]["name"]: service["spec"]["clusterIP"] for service in services}

    def find_busiest_node(self) -> str:
        """Return the node with the most application pods, apart from the client's."""
        pods = self.api.get(f"/api/v1/namespaces/{NAMESPACE}/pods")["items"]
        counts = Counter(pod["spec"].get("nodeName") for pod in pods)
        return max((node for node in NODES if node != client.NODE), key=lambda node: counts[node])

    def drain(self, node: str) -> None:
        """Drain *node*, and uncordon it when its pods are gone."""
        timeout_s = max(1, round(self.deadline - time.monotonic()))
        _run("kubectl", "drain", node, f"--timeout={timeout_s}s")
        _run("kubectl", "uncordon", node)

    def roll_out(self) -> None:
        """Give each application a new image, one stack at a time."""
        for stack in self.stacks:
            for application in stack:
                workload = build_workload(application, NEW_TAG)
                self.api.patch(object_path(workload), workload)
            time.sleep(ROLLOUT_PAUSE_S * len(stack))

    def power_off(self, node: str) -> None:
        _run("ip", "link", "set", node, "down")  # first, so that no peer sees a FIN or RST
        os.kill(int((self.state / node / "pid").read_text()), signal.SIGKILL)
        self._powered_off = node

    def _are_nodes_schedulable(self) -> bool:
        nodes = self.api.get("/api/v1/nodes")["items"]
        schedulable = [node for node in nodes if has_condition(node, "Ready") and not node["spec"].get("taints")]
        return len(schedulable) == len(NODES)


def _is_rolled_out(workload: Object) -> bool:
    status = workload["status"]
    if status.get("observedGeneration") != workload["metadata"]["generation"]:
        return False
    counts = {status.get(field, 0) for field in ("replicas", "updatedReplicas", "readyReplicas")}
    return counts == {workload["spec"]["replicas"]}


def _run(*command: str) -> None:
    process = subprocess.run(command, capture_output=True, text=True)
    if process.returncode:
        raise HarnessError(f"{' '.join(command)} failed: {process.stderr[-300:].strip()}")
