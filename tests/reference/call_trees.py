"""Requests as recursive SimPy processes on the trees of a Model, and CPUs that update every thread at every event."""

import math
from collections import Counter
from dataclasses import dataclass, field

import numpy as np
import simpy

from gxsim.util.kernels.shares import fair_shares

PERIOD_S, DONE_S = 0.1, 1e-10


@dataclass(eq=False)
class Pod:
    node: int
    workers: int
    limit: float
    weight: float
    period_end_s: float
    smoothing_s: float
    backlog_s: float
    background: float = 0.0
    quota_s: float = 0.0
    threads: dict = field(default_factory=dict)  # the CPU time that each still needs, by the event that it waits for

    def refill(self):
        self.period_end_s += PERIOD_S
        self.background = min(self.backlog_s / self.smoothing_s, self.limit)
        self.quota_s = (self.limit - self.background) * PERIOD_S


class Node:
    def __init__(self, env, cores, pods):
        self.env, self.cores, self.pods, self.arrival = env, cores, pods, env.event()
        self.waited_for = set()
        for pod in pods:
            pod.refill()
            pod.backlog_s -= pod.background * (PERIOD_S - pod.period_end_s)
        env.process(self.schedule())

    def compute(self, pod, cpu_s):
        done = self.env.event()
        pod.threads[done] = cpu_s
        if not self.arrival.triggered:
            self.arrival.succeed()
        return done

    def schedule(self):
        while True:
            self.arrival, begin_s = self.env.event(), self.env.now
            runnable = [list(pod.threads) if pod.quota_s > DONE_S else [] for pod in self.pods]
            wanted = np.array([len(threads) + pod.background for pod, threads in zip(self.pods, runnable, strict=True)])
            shares = fair_shares(self.cores, wanted, np.array([pod.weight for pod in self.pods]))
            running = list(zip(self.pods, runnable, shares, strict=True))
            step_s = min(pod.period_end_s for pod in self.pods) - begin_s
            for pod, threads, share in running:
                if threads and share > pod.background:
                    needed_s = min(min(pod.threads.values()) * len(threads), pod.quota_s)
                    step_s = min(step_s, needed_s / (share - pod.background))
                if pod.threads and not threads:
                    self.waited_for.add("quota")
            if wanted.sum() > self.cores:
                self.waited_for.add("node")
            yield self.env.timeout(step_s) | self.arrival
            for pod, threads, share in running:
                self.charge(pod, threads, share, self.env.now - begin_s)

    def charge(self, pod, threads, share, elapsed_s):
        pod.backlog_s -= min(share, pod.background) * elapsed_s
        for done in threads:
            used_s = max(share - pod.background, 0.0) * elapsed_s / len(threads)
            pod.quota_s -= used_s
            pod.threads[done] -= used_s
            if pod.threads[done] <= DONE_S:
                del pod.threads[done]
                done.succeed()
        if self.env.now >= pod.period_end_s - 1e-12:
            pod.refill()


def unroll(entry, seen):
    """Write out the repeats of a tree *entry*. Number its calls, among all and among those *seen* at the same step."""
    if "parallel" in entry:
        return [entry | {"parallel": [call for member in entry["parallel"] for call in unroll(member, seen)]}]
    copies = []
    for _ in range(entry.get("repeats", 1)):
        numbers = {"number": seen.total(), "visit": seen[entry["step"]]}
        seen[entry["step"]] += 1
        copies.append(entry | numbers | {"calls": [c for inner in entry.get("calls", ()) for c in unroll(inner, seen)]})
    return copies


class Application:
    """*stations* and *pods* are keyed by step. ``draw(purpose, call, ident)`` gives a uniform random number."""

    def __init__(self, stations, pods, node_cores, draw):
        self.env, self.stations, self.pods, self.draw = simpy.Environment(), stations, pods, draw
        every = [pod for replicas in pods.values() for pod in replicas]
        self.workers = {pod: simpy.Resource(self.env, pod.workers) for pod in every}
        self.nodes = {
            node: Node(self.env, node_cores, [pod for pod in every if pod.node == node])
            for node in {pod.node for pod in every}
        }
        self.visits, self.processes = Counter(), []

    def run(self, tree, times_s, idents):
        """Return the latency of each request, which is inf if it fails."""
        (root,) = unroll(tree, Counter())
        requests = [self.start(self.request(root, *sent)) for sent in zip(times_s, idents, strict=True)]
        for process in self.processes:
            self.env.run(process)
        return np.array([request.value for request in requests])

    def start(self, generator):
        self.processes.append(self.env.process(generator))
        return self.processes[-1]

    def request(self, root, time_s, ident):
        yield self.env.timeout(time_s)
        return self.env.now - time_s if (yield from self.visit(root, ident)) else math.inf

    def visit(self, call, ident):
        if self.draw("call", call, ident) >= call.get("probability", 1):
            return True
        station, replicas = self.stations[call["step"]], self.pods[call["step"]]
        pod = replicas[int(self.draw("picks", call, ident) * len(replicas))]
        workers = self.workers[pod]
        self.visits[call["step"]] += 1
        if workers.count + len(workers.queue) >= station.get("places", math.inf):
            return station.get("passedOver", False) and (yield from self.make_calls(call, ident))
        mean_s, cpu_s = (call.get(name, station.get(name, 0.0)) for name in ("serviceTime", "cpuTime"))
        size = -math.log(1 - self.draw("service", call, ident))
        yield (worker := workers.request())
        if cpu_s:
            yield self.nodes[pod.node].compute(pod, size * min(cpu_s, mean_s))
            pod.backlog_s += max(cpu_s - mean_s, 0.0)
        yield self.env.timeout(size * max(mean_s - cpu_s, 0.0))
        if not station.get("holds"):
            workers.release(worker)
        is_hit = self.draw("hits", call, ident) < station.get("hitRatio", 0)
        succeeds = is_hit or (yield from self.make_calls(call, ident))
        workers.release(worker)
        return succeeds

    def make_calls(self, call, ident):
        for entry in call["calls"]:
            started = [self.start(self.visit(member, ident)) for member in entry.get("parallel", [entry])]
            needed = entry.get("waitFor", len(started)) if entry.get("awaited", True) else 0
            while (answers := sum(process.value for process in started if process.processed)) < needed:
                pending = [process for process in started if not process.processed]
                if answers + len(pending) < needed:
                    return False
                yield self.env.any_of(pending)
        return True
