"""Metrics of node-exporter: the CPU, memory, disk, network and clock of a host.

Names and labels follow the collector folder of prometheus/node_exporter.
"""

import math
from collections.abc import Callable, Iterator

import numpy as np

from gxsim.kube.state.degradation import CLOCK_SKEW, DISK_SLOW, LOSS
from gxsim.model.k8s.node import ARCH
from gxsim.model.prometheus.prometheus import NODE_EXPORTER
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, combine, constant, counter, sum_signals
from gxsim.monitoring.exporters.hosts import (
    NodeSignal,
    boots_s,
    clock,
    constant_metric,
    degradation_amount,
    endpoint_node,
    node_metric,
    pulse,
    start_time,
)
from gxsim.monitoring.exporters.usage import (
    ASSUMED_BYTES,
    ASSUMED_CPU,
    ASSUMED_INODES,
    ASSUMED_MEMORY,
    FileSystem,
    capacity_bytes,
    node_bytes,
    node_cores,
    node_cpu,
    node_file_system,
)
from gxsim.simulation.raft.profiles import PROFILES

ROOT = {"device": "/dev/sda1", "fstype": "ext4", "mountpoint": "/"}
DISK, INTERFACE = "sda", "eth0"
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}  # The uname names of Go's architectures.
WRITE_S = PROFILES["etcd"].persist_s  # The latency of a healthy disk.
WRITE_RATE, PACKET_RATE = 10.0, 1000.0  # Assumed.


def _serves(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    return endpoint.process == NODE_EXPORTER and endpoint_node(run, endpoint) >= 0


def _since_boot(rate: NodeSignal, **labels: str) -> MetricFunction:
    """Build a kernel counter that increases by *rate* per second and resets at each boot."""
    return node_metric(lambda run, node: counter(rate(run, node), boots_s(run, node)), **labels)


def _cpu_seconds(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the idle and user seconds of each core, with the load spread evenly.

    Yield nothing if the cores are unknown.
    """
    node = endpoint_node(run, endpoint)
    cores = node_cores(run, node)
    if math.isinf(cores):
        return
    busy = run.cached(node_cpu, node).busy.scaled(1 / cores)
    for mode, share in (("idle", busy.scaled(-1.0, 1.0)), ("user", busy)):
        seconds = counter(share, boots_s(run, node))
        yield from (ExposedSeries({"cpu": str(cpu), "mode": mode}, seconds) for cpu in range(math.ceil(cores)))


def _load(window_s: float) -> MetricFunction:
    """Build the metric for the load average over *window_s*."""
    return node_metric(lambda run, node: _moving_average(run.cached(node_cpu, node).demanded, window_s))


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


def _memory_metric(capacity_factor: float, used_factor: float) -> MetricFunction:
    """Build a metric equal to ``capacity_factor * capacity + used_factor * used`` of the node's memory."""

    def series(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        node = endpoint_node(run, endpoint)
        if size_bytes := capacity_bytes(run, node):
            used = run.cached(node_bytes, node) if used_factor else constant(0.0)
            yield ExposedSeries({}, used.scaled(used_factor, capacity_factor * size_bytes))

    return series


def _file_system_metric(amount: Callable[[FileSystem], Signal]) -> MetricFunction:
    """Build a metric with the *amount* of the node's root file system. It has no series if the size is unknown."""

    def series(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        if disk := run.cached(node_file_system, endpoint_node(run, endpoint)):
            yield ExposedSeries(ROOT, amount(disk))

    return series


def _writes_in_flight(run: MonitoredRun, node: int) -> Signal:
    """Return the mean number of outstanding disk writes, by Little's law."""
    return degradation_amount(run, DISK_SLOW, node).scaled(WRITE_RATE, WRITE_RATE * WRITE_S)


def _disk_utilisation(run: MonitoredRun, node: int) -> Signal:
    """Return the fraction of the time in which the disk of *node* is busy: its outstanding writes, capped at 1."""
    return combine(lambda writes: np.minimum(writes, 1.0), _writes_in_flight(run, node))


def _receive_error_rate(run: MonitoredRun, node: int) -> Signal:
    """Return the inbound packets per second that are lost on the link of *node* itself."""
    losses = (loss for loss in run.timeline.degradations if loss.action == LOSS and node in loss.near.nodes)
    inbound = (loss for loss in losses if loss.far is None and loss.direction != "to")
    shares = sum_signals(pulse(loss.begin_s, loss.end_s, loss.amount) for loss in inbound)
    return combine(lambda share: PACKET_RATE * np.minimum(share, 1.0), shares)


def _received_rate(run: MonitoredRun, node: int) -> Signal:
    return _receive_error_rate(run, node).scaled(-1.0, PACKET_RATE)


def _clock_offset(run: MonitoredRun, node: int) -> Signal:
    return degradation_amount(run, CLOCK_SKEW, node)


def _uname(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    node = run.state.nodes[endpoint_node(run, endpoint)]
    architecture = node.labels.get(ARCH, "")
    labels = {"nodename": node.name, "sysname": "Linux", "machine": MACHINES.get(architecture, architecture)}
    yield ExposedSeries(labels, constant(1.0))


NODE_METRICS = Exporter(
    name=NODE_EXPORTER,
    serves=_serves,
    metrics={
        "node_cpu_seconds_total": _cpu_seconds,
        "node_load1": _load(60.0),
        "node_load5": _load(300.0),
        "node_load15": _load(900.0),
        "node_memory_MemTotal_bytes": _memory_metric(1.0, 0.0),
        "node_memory_MemAvailable_bytes": _memory_metric(1.0, -1.0),
        "node_memory_MemFree_bytes": _memory_metric(1.0, -1.0),
        "node_memory_Buffers_bytes": _memory_metric(0.0, 0.0),
        "node_memory_Cached_bytes": _memory_metric(0.0, 0.0),
        "node_filesystem_size_bytes": _file_system_metric(lambda disk: constant(disk.size_bytes)),
        "node_filesystem_avail_bytes": _file_system_metric(lambda disk: disk.available_bytes),
        "node_filesystem_free_bytes": _file_system_metric(lambda disk: disk.available_bytes),
        "node_filesystem_files": _file_system_metric(lambda disk: constant(disk.inodes)),
        "node_filesystem_files_free": _file_system_metric(lambda disk: disk.free_inodes),
        "node_filesystem_readonly": _file_system_metric(lambda disk: constant(0.0)),
        "node_disk_writes_completed_total": _since_boot(lambda run, node: constant(WRITE_RATE), device=DISK),
        "node_disk_write_time_seconds_total": _since_boot(_writes_in_flight, device=DISK),
        "node_disk_io_time_weighted_seconds_total": _since_boot(_writes_in_flight, device=DISK),
        "node_disk_io_time_seconds_total": _since_boot(_disk_utilisation, device=DISK),
        "node_network_up": constant_metric(1.0, device=INTERFACE),
        "node_network_receive_errs_total": _since_boot(_receive_error_rate, device=INTERFACE),
        "node_network_receive_packets_total": _since_boot(_received_rate, device=INTERFACE),
        "node_network_transmit_packets_total": _since_boot(lambda run, node: constant(PACKET_RATE), device=INTERFACE),
        "node_boot_time_seconds": node_metric(lambda run, node: start_time(run, boots_s(run, node))),
        "node_time_seconds": node_metric(lambda run, node: sum_signals([clock(run), _clock_offset(run, node)])),
        "node_timex_offset_seconds": node_metric(_clock_offset),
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
