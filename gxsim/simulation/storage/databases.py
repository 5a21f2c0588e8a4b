"""How PostgreSQL, Redis and Prometheus retain, lose and recover data.

The rules come from their manuals and are exact. The rates were recorded with PostgreSQL 15.20 and Redis 7.0.15 on a
shared two-core machine. They vary with host load by a factor of up to fifty, so they are ranges.
"""

import numpy as np
from numpy.typing import NDArray

Range = tuple[float, float]

REDO_RATE_BYTES = (10e6, 650e6)  # WAL bytes replayed per second, on a busy and on an idle host
START_S = (0.1, 10.0)  # recovery time other than redo: old processes exit, start-up, connection
CHECKPOINT_RATE_BYTES = (15e6, 2500e6)  # WAL bytes per second of the end-of-recovery checkpoint
REPLAY_S = (  # redo plus checkpoint, per byte of WAL
    1 / REDO_RATE_BYTES[1] + 1 / CHECKPOINT_RATE_BYTES[1],
    1 / REDO_RATE_BYTES[0] + 1 / CHECKPOINT_RATE_BYTES[0],
)
DUMP_RATE_BYTES = 54e6  # row bytes per CPU second that pg_dump compresses at its default level
RESTORE_RATE_BYTES = (10e6, 100e6)  # database bytes per second for pg_restore with one job, rebuilding indexes
DUMP_RATIO = (0.22, 0.34)  # compressed dump size / database size, for mixed rows and for rows of hashes
REDIS_CRON_S = 0.1  # Redis checks for due snapshots ten times per second
# PostgreSQL vacuums a table when this share of its rows is dead (autovacuum_vacuum_scale_factor in
# postgresql.conf.sample), and then reuses their space without giving it back (manual, 'Recovering Disk Space').
DEAD_ROW_SHARE = 0.2


def prometheus_block_s(retention_s: float) -> float:
    """Return how long Prometheus can keep samples beyond *retention_s*, because it drops whole blocks.

    A block spans at most a tenth of the retention and at most 31 days (v2.48.0 cmd/prometheus/main.go,
    MaxBlockDuration).
    """
    return min(retention_s / 10, 31 * 86_400.0)


def recovery_s(wal_bytes: float) -> Range:
    """Return the shortest and longest PostgreSQL crash recovery with *wal_bytes* since the last checkpoint.

    Start-up, redo and a final checkpoint run in sequence. The last two grow with the WAL.
    """
    return (START_S[0] + wal_bytes * REPLAY_S[0], START_S[1] + wal_bytes * REPLAY_S[1])


def asynchronous_loss_s(wal_writer_delay_s: float) -> float:
    """Return the worst data loss in a crash with synchronous_commit off: 3 × wal_writer_delay (manual)."""
    return 3.0 * wal_writer_delay_s


def save_rule_loss_s(after_s: float, snapshot_s: float = 0.0) -> float:
    """Return the worst data loss of a killed Redis with ``save <after> <changes>`` under steady writes.

    A save is due *after_s* after the last successful one and starts at the next check. It counts only once it has
    finished, which takes *snapshot_s*.
    """
    return after_s + REDIS_CRON_S + 2.0 * snapshot_s


def unsynced_s(starts_s: NDArray, durations_s: NDArray) -> NDArray:
    """Return the worst data loss in a host failure for each pair of fsyncs: from one's start to the next's end.

    Writes that arrive during an fsync are covered only by the next one.
    """
    return starts_s[1:] + durations_s[1:] - starts_s[:-1]


def dump_cpu_s(row_bytes: NDArray | float) -> NDArray | float:
    """Return the CPU seconds that pg_dump needs for *row_bytes* of rows."""
    return np.asarray(row_bytes) / DUMP_RATE_BYTES
