"""Metrics of node-exporter: the CPU, memory, disk, network and clock of a host.

Names and labels follow the collector folder of prometheus/node_exporter.
"""

import math
from collections.abc import Callable, Iterator

import numpy as np

from gxsim.kube.state.degradation import CLOCK_SKEW, DISK_SLOW, LOSS
from gxsim.model.k8s.node import ARCH
from gxsim.model.prometheus.prometheus import NODE_EXPORTER
from gxsim.monitoring.base.exporter import Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, combined, constant, counter, total
from gxsim.monitoring.exporters.cpu_usage import ASSUMED_CPU, cores_of, node_cpu
from gxsim.monitoring.exporters.disk_usage import ASSUMED_BYTES, ASSUMED_INODES, FileSystem, node_file_system
from gxsim.monitoring.exporters.hosts import (
    OfNode,
    boots_s,
    clock,
    degraded,
    fixed,
    lasting,
    node_of,
    of_node,
    start_time,
)
from gxsim.monitoring.exporters.memory_usage import ASSUMED_MEMORY, capacity_bytes, node_bytes
from gxsim.simulation.raft.profiles import PROFILES

ROOT = {"device": "/dev/sda1", "fstype": "ext4", "mountpoint": "/"}
DISK, INTERFACE = "sda", "eth0"
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}  # The uname names of Go's architectures.
WRITE_S = PROFILES["etcd"].persist_s  # The latency of a healthy disk.
WRITE_RATE, PACKET_RATE = 10.0, 1000.0  # Assumed.


def _serves(run: Run, endpoint: Endpoint) -> bool:
    return endpoint.process == NODE_EXPORTER and node_of(run, endpoint) >= 0


def _since_boot(rate: OfNode, **labels: str) -> Metric:
    """Build a kernel counter that increases by *rate* per second and resets at each boot."""
    return of_node(lambda run, node: counter(rate(run, node), boots_s(run, node)), **labels)


def _cpu_seconds(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    node = node_of(run, endpoint)
    cores = cores_of(run, node)
    if math.isinf(cores):
        return
    busy = run.once(node_cpu, node).busy.scaled(1 / cores)
    for mode, share in (("idle", busy.scaled(-1.0, 1.0)), ("user", busy)):
        seconds = counter(share, boots_s(run, node))
        yield from (Exposed({"cpu": str(cpu), "mode": mode}, seconds) for cpu in range(math.ceil(cores)))


def _load(window_s: float) -> Metric:
    """Build the metric for the load average over *window_s*."""
    return of_node(lambda run, node: _moving_average(run.once(node_cpu, node).asked, window_s))


def _moving_average(signal: Signal, window_s: float) -> Signal:
    """Return the mean of the step *signal* over the trailing *window_s*."""
    changes_s = signal.times_s[1:]
    times_s = np.unique(np.concatenate([signal.times_s, changes_s + window_s]))
    sums = counter(signal)
    middles_s = (times_s + np.append(times_s[1:], times_s[-1] + 1)) / 2  # Midpoints avoid rounding errors at the edges.
    slopes = (signal.at(middles_s) - signal.at(middles_s - window_s)) / window_s
    is_steady = signal.pieces_at(middles_s) == signal.pieces_at(middles_s - window_s)
    means = np.where(is_steady, signal.at(times_s), (sums.at(times_s) - sums.at(times_s - window_s)) / window_s)
    return Signal(times_s, means, slopes)


def _memory(capacity_factor: float, used_factor: float) -> Metric:
    """Build a metric equal to ``capacity_factor * capacity + used_factor * used`` of the node's memory."""

    def series(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        node = node_of(run, endpoint)
        if size_bytes := capacity_bytes(run, node):
            used = run.once(node_bytes, node) if used_factor else constant(0.0)
            yield Exposed({}, used.scaled(used_factor, capacity_factor * size_bytes))

    return series


def _file_system(amount: Callable[[FileSystem], Signal]) -> Metric:
    def series(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        if disk := run.once(node_file_system, node_of(run, endpoint)):
            yield Exposed(ROOT, amount(disk))

    return series


def _writes_under_way(run: Run, node: int) -> Signal:
    """Return the mean number of outstanding disk writes, by Little's law."""
    return degraded(run, DISK_SLOW, node).scaled(WRITE_RATE, WRITE_RATE * WRITE_S)


def _disk_utilisation(run: Run, node: int) -> Signal:
    return combined(lambda writes: np.minimum(writes, 1.0), _writes_under_way(run, node))


def _damaged_rate(run: Run, node: int) -> Signal:
    """Return the inbound packets per second that are lost on the link of *node* itself."""
    losses = (loss for loss in run.timeline.degradations if loss.action == LOSS and node in loss.near.nodes)
    inbound = (loss for loss in losses if loss.far is None and loss.direction != "to")
    shares = total(lasting(loss.begin_s, loss.end_s, loss.amount) for loss in inbound)
    return combined(lambda share: PACKET_RATE * np.minimum(share, 1.0), shares)


def _received_rate(run: Run, node: int) -> Signal:
    return _damaged_rate(run, node).scaled(-1.0, PACKET_RATE)


def _clock_offset(run: Run, node: int) -> Signal:
    return degraded(run, CLOCK_SKEW, node)


def _uname(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    node = run.state.nodes[node_of(run, endpoint)]
    architecture = node.labels.get(ARCH, "")
    labels = {"nodename": node.name, "sysname": "Linux", "machine": MACHINES.get(architecture, architecture)}
    yield Exposed(labels, constant(1.0))


NODE = Exporter(
    name=NODE_EXPORTER,
    serves=_serves,
    metrics={
        "node_cpu_seconds_total": _cpu_seconds,
        "node_load1": _load(60.0),
        "node_load5": _load(300.0),
        "node_load15": _load(900.0),
        "node_memory_MemTotal_bytes": _memory(1.0, 0.0),
        "node_memory_MemAvailable_bytes": _memory(1.0, -1.0),
        "node_memory_MemFree_bytes": _memory(1.0, -1.0),
        "node_memory_Buffers_bytes": _memory(0.0, 0.0),
        "node_memory_Cached_bytes": _memory(0.0, 0.0),
        "node_filesystem_size_bytes": _file_system(lambda disk: constant(disk.size_bytes)),
        "node_filesystem_avail_bytes": _file_system(lambda disk: disk.available_bytes),
        "node_filesystem_free_bytes": _file_system(lambda disk: disk.available_bytes),
        "node_filesystem_files": _file_system(lambda disk: constant(disk.inodes)),
        "node_filesystem_files_free": _file_system(lambda disk: disk.free_inodes),
        "node_filesystem_readonly": _file_system(lambda disk: constant(0.0)),
        "node_disk_writes_completed_total": _since_boot(lambda run, node: constant(WRITE_RATE), device=DISK),
        "node_disk_write_time_seconds_total": _since_boot(_writes_under_way, device=DISK),
        "node_disk_io_time_weighted_seconds_total": _since_boot(_writes_under_way, device=DISK),
        "node_disk_io_time_seconds_total": _since_boot(_disk_utilisation, device=DISK),
        "node_network_up": fixed(1.0, device=INTERFACE),
        "node_network_receive_errs_total": _since_boot(_damaged_rate, device=INTERFACE),
        "node_network_receive_packets_total": _since_boot(_received_rate, device=INTERFACE),
        "node_network_transmit_packets_total": _since_boot(lambda run, node: constant(PACKET_RATE), device=INTERFACE),
        "node_boot_time_seconds": of_node(lambda run, node: start_time(run, boots_s(run, node))),
        "node_time_seconds": of_node(lambda run, node: total([clock(run), _clock_offset(run, node)])),
        "node_timex_offset_seconds": of_node(_clock_offset),
        "node_uname_info": _uname,
    },
    not_simulated={
        "node_network_up": "link flapping",
        "node_network_transmit_errs_total": "network card faults",
        "node_network_*_drop_total": "network card buffer overflows",
        "node_network_*_bytes_total": "node network traffic",
        "node_nf_conntrack_*": "connection tracking",
        "node_textfile_*": "the textfile collector",
        "node_timex_sync_status": "time server outages",
        "node_timex_maxerror_seconds": "time server outages",
        "node_md_*": "RAID arrays",
        "node_filefd_*": "file descriptors",
        "node_vmstat_*": "paging",
        "node_memory_Swap*": "paging",
        "node_systemd_*": "systemd units",
        "node_bonding_*": "bonded network interfaces",
        "node_hwmon_*": "hardware sensors",
    },
    assumptions={
        "node_cpu_seconds_total": f"{ASSUMED_CPU}; all cores are equally busy, and all busy time is in user mode",
        "node_load*": f"{ASSUMED_CPU}; the load is the simple moving average of the cores demanded",
        "node_memory_Mem[AF]*": ASSUMED_MEMORY,
        "node_memory_[BC]*": "there is no page cache",
        "node_filesystem_[af]*_bytes": f"each node has one file system, at /; {ASSUMED_BYTES}",
        "node_filesystem_files*": ASSUMED_INODES,
        "node_disk_*": (
            f"each disk receives {WRITE_RATE:g} writes per second; a write takes 2 ms plus any disk-slow delay"
        ),
        "node_network_*_packets_total": f"each node sends and receives {PACKET_RATE:g} packets per second",
        "node_network_receive_errs_total": (
            "packet loss from all other nodes counts as receive errors, as with a bad cable; packets dropped by tc "
            "netem or a switch would not"
        ),
        "node_timex_offset_seconds": "a time daemon measures the clock skew but does not correct it",
        "node_boot_time_seconds": "hosts booted three days before the run",
    },
)
