"""Check the data loss, crash recovery, dump and restore models against recordings of PostgreSQL and Redis."""

import re
from collections.abc import Iterator
from itertools import pairwise, starmap
from typing import Annotated

import numpy as np
from msgspec import Meta, Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    NotNegative,
    Positive,
    RecordingFamily,
    RecordingFormat,
    check_equal,
)
from gxsim.simulation.storage import databases
from gxsim.simulation.storage.rpo_rto import age_of_last_copy

MB = 1e6
LONGEST_SNAPSHOT_S = 1.0  # assumed for the few megabytes of recorded data; the recordings do not give it
SCHEDULE_S = 0.25  # a BGSAVE may start this late, because of the recording client and Redis's 100 ms timer
EVERY_SECOND_S = 2.0  # what appendfsync everysec may leave unsynced (Redis's documentation)
CPU_TOLERANCE = 0.10  # between runs of one compressor on a shared machine


# ---- PostgreSQL -----------------------------------------------------------------------------------------------------


class CommitLoss(Struct):
    """One kill of PostgreSQL, and how many acknowledged commits survived it."""

    synchronous_commit: str
    wal_writer_delay: Annotated[str, Meta(pattern="^[0-9]+ms$", description="milliseconds such as 200ms")]
    acked: int
    recovered: int
    lost: int
    loss_window_s: float


class CommitLosses(Struct):
    runs: tuple[CommitLoss, ...]


class CrashRecovery(Struct):
    """One kill of PostgreSQL under load, and the duration of the crash recovery."""

    series: str
    killed: str
    wal_since_checkpoint_mb: Positive
    to_accept_s: float
    redo_s: Positive
    end_checkpoint_s: float


class CrashRecoveries(Struct):
    runs: tuple[CrashRecovery, ...]


class Dump(Struct):
    """One ``pg_dump`` and its restore."""

    gb: float
    db_bytes: Positive
    dump_Fc_default_cpu_s: float
    dump_Fc_default_bytes: float
    dump_Fc_Z0_bytes: NotNegative
    restore_j1_s: Positive


class Dumps(Struct):
    runs: tuple[Dump, ...]


def _check_commit_losses(recording: CommitLosses) -> Iterator[ConformanceCheck]:
    """Check that no kill loses more than ``synchronous_commit`` and ``wal_writer_delay`` allow."""
    for number, run in enumerate(recording.runs):
        delay_s = float(run.wal_writer_delay.removesuffix("ms")) / 1000
        limit = databases.asynchronous_loss_s(delay_s) if run.synchronous_commit == "off" else 0.0
        name = f"run {number}, synchronous_commit {run.synchronous_commit}, {run.wal_writer_delay}"
        yield _check_at_most(f"{name}: loss", run.loss_window_s, limit)
        yield check_equal(f"{name}: what was lost was acknowledged", run.lost, max(0, run.acked - run.recovered))


def _check_recoveries(recording: CrashRecoveries) -> Iterator[ConformanceCheck]:
    """Check each crash recovery time against the model, and that more WAL takes longer on an idle host."""
    for number, run in enumerate(recording.runs):
        wal = run.wal_since_checkpoint_mb * MB
        name = f"run {number}, {run.series}, {run.killed}, {wal / MB:.0f} MB"
        rest_s = run.to_accept_s - (run.redo_s + run.end_checkpoint_s)
        yield _check_within(f"{name}: to accept", run.to_accept_s, databases.recovery_s(wal))
        yield _check_within(f"{name}: redo rate", wal / run.redo_s, databases.REDO_RATE_BYTES)
        yield _check_within(f"{name}: beside redo and checkpoint", rest_s, (0.0, databases.START_S[1]))
    idle_runs = sorted((run.wal_since_checkpoint_mb, run.redo_s) for run in recording.runs if run.series == "quiet")
    rising = all(a[1] < b[1] for a, b in pairwise(idle_runs))
    yield ConformanceCheck("more WAL takes longer on a quiet host", rising, str(idle_runs))


def _check_dumps(recording: Dumps) -> Iterator[ConformanceCheck]:
    """Check the CPU time and size of each dump, and the rate of its restore."""
    for run in recording.runs:
        name, database = f"{run.gb} GB", run.db_bytes
        expected = float(databases.dump_cpu_s(run.dump_Fc_Z0_bytes))
        tolerated = ((1 - CPU_TOLERANCE) * expected, (1 + CPU_TOLERANCE) * expected)
        yield _check_within(f"{name}: CPU of pg_dump", run.dump_Fc_default_cpu_s, tolerated)
        yield _check_within(f"{name}: dump over database", run.dump_Fc_default_bytes / database, databases.DUMP_RATIO)
        yield _check_within(f"{name}: restore rate", database / run.restore_j1_s, databases.RESTORE_RATE_BYTES)


# ---- Redis ----------------------------------------------------------------------------------------------------------


class RedisKill(Struct):
    """One kill of Redis, and the writes that it lost."""

    mode: str
    ran_s: NotNegative
    lost: int
    loss_window_s: float
    bgsave_every_s: Positive | None = None


class FsyncTrace(Struct):
    """The start and duration of each fsync, and the longest time for which data stayed unsynced."""

    fsyncs: Annotated[tuple[tuple[float, float], ...], Meta(min_length=1, description="pairs of times")]
    worst_exposure_s: float


class RedisRecording(Struct):
    kill_runs: tuple[RedisKill, ...]
    aof_everysec_fsync_times: tuple[FsyncTrace, ...] = ()


def _check_redis(recording: RedisRecording) -> Iterator[ConformanceCheck]:
    """Check the loss of each kill, and the unsynced time of each fsync trace."""
    yield from starmap(_check_redis_kill, enumerate(recording.kill_runs))
    for number, traced in enumerate(recording.aof_everysec_fsync_times):
        starts, durations = np.array(traced.fsyncs).T
        exposed = float(databases.unsynced_s(starts, durations).max())
        close = abs(exposed - traced.worst_exposure_s) < 1e-3  # the trace has a resolution of 0.1 ms
        yield ConformanceCheck(f"trace {number}: longest unsynced stretch", close, f"{exposed:.4f} s")
        yield _check_at_most(f"trace {number}: appendfsync everysec", exposed, EVERY_SECOND_S)


def _check_redis_kill(number: int, run: RedisKill) -> ConformanceCheck:
    """Check the writes that one kill lost against its persistence mode: AOF, periodic BGSAVE or a save rule."""
    lost_s, mode = run.loss_window_s, run.mode
    name = f"run {number}, {mode}"
    if mode.startswith("aof"):
        return check_equal(f"{name}: writes lost", run.lost, 0)
    if every_s := run.bgsave_every_s:
        ages = age_of_last_copy(np.array([run.ran_s] * 2), every_s, np.array([0.0, LONGEST_SNAPSHOT_S]))
        near = bool((np.abs(ages - lost_s) <= SCHEDULE_S).any())
        detail = f"lost {lost_s:.2f} s, the last copy is {ages[0]:.2f} s old, or {ages[1]:.2f} s if it was not finished"
        return ConformanceCheck(f"{name} every {every_s:g} s: loss", near, detail)
    rule = re.search(r"_(\d+)s_\d+$", mode)
    after_s = float(rule[1]) if rule else 0.0
    return _check_at_most(f"{name}: loss", lost_s, databases.save_rule_loss_s(after_s, LONGEST_SNAPSHOT_S))


def _check_at_most(name: str, value: float, limit: float) -> ConformanceCheck:
    return ConformanceCheck(name, value <= limit, f"{value:.4g} with {limit:.4g} at most")


def _check_within(name: str, value: float, ends: tuple[float, float]) -> ConformanceCheck:
    return ConformanceCheck(name, ends[0] <= value <= ends[1], f"{value:.4g} against {ends[0]:.4g}–{ends[1]:.4g}")


_FORMS = (
    RecordingFormat.mapping(RedisRecording, _check_redis, "redis", "kill_runs"),
    RecordingFormat.mapping(CommitLosses, _check_commit_losses, "synchronous_commit", at=("runs", 0)),
    RecordingFormat.mapping(CrashRecoveries, _check_recoveries, "wal_since_checkpoint_mb", at=("runs", 0)),
    RecordingFormat.mapping(Dumps, _check_dumps, "dump_Fc_Z0_bytes", at=("runs", 0)),
)
FAMILY = RecordingFamily(name="databases", bound=0.95, forms=_FORMS)
