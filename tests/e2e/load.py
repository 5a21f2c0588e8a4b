"""A trial's cluster whose Deployments are under HPAs and a CPU load."""

import csv
import threading
from dataclasses import replace

from tests.e2e.api import Informer, has_condition, object_path
from tests.e2e.cluster import Cluster
from tests.e2e.control_plane import HPA_DOWNSCALE_STABILIZATION_S, HPA_SYNC_PERIOD_S, HarnessError
from tests.e2e.generator import NAMESPACE, SUBJECT, generate_load_action, generate_load_cluster
from tests.e2e.metrics import MetricsServer

USAGE, REPLICAS = "usage.csv", "replicas.csv"
SAMPLE_PERIOD_S = 2


class LoadedCluster(Cluster):
    """Adds the metrics API, and records the usage of each pod and the replicas of each workload during the action."""

    quiet_s = HPA_DOWNSCALE_STABILIZATION_S + 3 * HPA_SYNC_PERIOD_S
    max_lag_s = 3.0  # only the final counts are scored, so a lag matters only if a node could miss its grace period

    def __init__(self, plane):
        super().__init__(plane)
        self._metrics, self._usage, self._replicas = None, [], []
        self._deployments = Informer(self.client, f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments")

    def close(self):
        if self._metrics:
            self._metrics.close()
        self._deployments.close()
        super().close()

    def prepare(self, seed, version, series):
        """Build the cluster of *seed*, wait until its HPAs see their metrics, and return its Action."""
        objects, demand_milli = generate_load_cluster(seed, version)
        hpas = [obj for obj in objects if obj["kind"] == "HorizontalPodAutoscaler"]
        self._metrics = MetricsServer(self.plane, self.kubelets, demand_milli)
        self._metrics.register()
        planned = {obj["metadata"]["name"]: obj["spec"]["replicas"] for obj in objects if obj["kind"] == "Deployment"}
        self.build([obj for obj in objects if obj not in hpas])
        for name, manifest in self.workloads.items():  # those that did not fit were scaled down
            self._metrics.demand_milli[name] = demand_milli[name] // planned[name] * manifest["spec"]["replicas"]
        for hpa in hpas:
            hpa["spec"]["minReplicas"] = min(hpa["spec"]["minReplicas"], self._initial_replicas(hpa) or 1)
            self.client.create(hpa)
        active = [hpa for hpa in hpas if self._initial_replicas(hpa)]
        self.plane.wait_for(
            lambda: all(has_condition(self.client.get(object_path(hpa)), "ScalingActive") for hpa in active),
            "the HPAs to get metrics",
            period_s=0.5,
        )
        return generate_load_action(seed, self.nodes_of(SUBJECT))

    def perform(self, action):
        """Carry out *action* like any other, and add the replica counts that have changed to its Outcome."""
        if self._changed_replicas():
            raise HarnessError("an HPA scaled before the action")
        is_over = threading.Event()
        recorder = threading.Thread(target=self._record, args=(is_over,), daemon=True)
        self._sample()
        recorder.start()
        try:
            outcome = super().perform(action)
        finally:
            is_over.set()
            recorder.join()
        return replace(outcome, replicas=self._changed_replicas())

    def save_history(self, folder):
        """Write the recorded usage, which gxsim can read, and the recorded replica counts to *folder*."""
        for name, header, rows in (
            (USAGE, ("time", "namespace", "pod", "cpu", "memory"), self._usage),
            (REPLICAS, ("time", "namespace", "workload", "replicas", "ready", "demand_milli"), self._replicas),
        ):
            with (folder / name).open("w", newline="") as file:
                csv.writer(file, lineterminator="\n").writerows([header, *rows])

    def _fault_steps(self, action):
        def change_load():
            self._metrics.demand_milli[SUBJECT] = round(self._metrics.demand_milli[SUBJECT] * action.load_factor)

        return [(0, change_load), *super()._fault_steps(action)]

    def _record(self, is_over):
        while not is_over.wait(SAMPLE_PERIOD_S):
            self._sample()

    def _sample(self):
        self._usage += self._metrics.sample()
        for deployment in sorted(self._deployments.list(), key=lambda obj: obj["metadata"]["name"]):
            name, ready = deployment["metadata"]["name"], deployment["status"].get("readyReplicas", 0)
            counts = deployment["spec"]["replicas"], ready, self._metrics.demand_milli[name]
            self._replicas.append((self._usage[-1][0], NAMESPACE, name, *counts))

    def _initial_replicas(self, obj):
        return self.workloads[obj["metadata"]["name"]]["spec"]["replicas"]

    def _changed_replicas(self):
        changed = (obj for obj in self._deployments.list() if obj["spec"]["replicas"] != self._initial_replicas(obj))
        return dict(sorted((f"{NAMESPACE}/{obj['metadata']['name']}", obj["spec"]["replicas"]) for obj in changed))
