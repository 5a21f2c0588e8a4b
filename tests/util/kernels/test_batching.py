"""Outbox polling, block cutting and stations against simple reference loops."""

import heapq

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gxsim.traffic.vectorized.servers import IntermittentServers
from gxsim.util.kernels.batching import BlockCutterRules, BlockCutterState, cut_blocks, poll_times
from gxsim.util.kernels.intervals import MIN_SHORTCUT_SIZE, at, running_max
from gxsim.util.kernels.mvcc import draw_keys, validate_transactions
from gxsim.util.kernels.uptime import (
    ALWAYS,
    UpTime,
    intersect_windows,
    round_robin_departures,
    union_windows,
    windows_from_steps,
    within,
)
from tests.support.sampling import examples


def cut_by_events(
    arrivals: list[float], sizes: list[int], rules: BlockCutterRules, until: float
) -> list[tuple[float, int]]:
    """Fabric's loop, message by message: (cut at, transactions) of each block. chain.go and blockcutter.go."""
    blocks: list[tuple[float, int]] = []
    pending, pending_bytes, timer, free, commits = 0, 0, np.inf, -np.inf, []
    committed = -np.inf

    def propose(now: float, count: int, size: int) -> None:
        nonlocal free, committed
        written = max(now, free) + rules.write_s + rules.write_s_per_byte * size
        free, committed = written, max(rules.committed_s(written), committed)
        heapq.heappush(commits, committed)
        blocks.append((now, count))

    i, now = 0, 0.0
    while True:
        while commits and commits[0] <= now:
            heapq.heappop(commits)
        blocked = len(commits) >= rules.max_inflight_blocks
        arrival = arrivals[i] if i < len(arrivals) else np.inf
        following = max(arrival, now) if not blocked else np.inf
        event = min(following, timer, commits[0] if blocked else np.inf)
        if event > until or event == np.inf:
            return blocks
        now = event
        if timer <= event and timer < following:
            propose(now, pending, pending_bytes)
            pending, pending_bytes, timer = 0, 0, np.inf
        elif following == event:
            size = sizes[i]
            i += 1
            if size > rules.preferred_max_bytes:
                if pending:
                    propose(now, pending, pending_bytes)
                propose(now, 1, size)
                pending, pending_bytes, timer = 0, 0, np.inf
                continue
            if pending and pending_bytes + size > rules.preferred_max_bytes:
                propose(now, pending, pending_bytes)
                pending, pending_bytes = 0, 0
            pending, pending_bytes = pending + 1, pending_bytes + size
            timer = min(timer, now + rules.batch_timeout_s)
            if pending >= rules.max_message_count:
                propose(now, pending, pending_bytes)
                pending, pending_bytes, timer = 0, 0, np.inf


GAPS = st.lists(st.integers(1, 3000), min_size=1, max_size=60)
RULES = st.builds(
    BlockCutterRules,
    batch_timeout_s=st.sampled_from([0.3, 1.0037]),
    max_message_count=st.integers(1, 12),
    preferred_max_bytes=st.integers(20, 60),
    max_inflight_blocks=st.just(1000),
    write_s=st.sampled_from([0.0, 0.8]),
)


@pytest.mark.slow
@settings(max_examples=examples(300))
@given(GAPS, RULES, st.data())
def test_blocks_are_cut_as_fabric_cuts_them(gaps: list[int], rules: BlockCutterRules, data: st.DataObject) -> None:
    """By count, by size, by the timer of the first message, and alone when too large."""
    arrivals = np.cumsum(gaps) / 1000 + 1e-5
    sizes = np.array(data.draw(st.lists(st.integers(1, 70), min_size=len(gaps), max_size=len(gaps))))
    until = float(arrivals[-1]) + 2.0
    blocks, _ = cut_blocks(arrivals, sizes, rules, until)
    expected = cut_by_events(arrivals.tolist(), sizes.tolist(), rules, until)
    found = list(zip(blocks.cut_s.tolist(), (blocks.end - blocks.first).tolist(), strict=True))
    assert [count for _, count in found] == [count for _, count in expected]
    np.testing.assert_allclose([t for t, _ in found], [t for t, _ in expected])


@pytest.mark.slow
@settings(max_examples=examples(200))
@given(st.lists(st.integers(1, 60), min_size=1, max_size=60), st.integers(1, 4), st.integers(1, 3))
def test_the_leader_takes_nothing_while_too_many_blocks_are_in_flight(
    gaps: list[int], count: int, inflight: int
) -> None:
    arrivals = np.cumsum(gaps) / 1000 + 1e-5
    rules = BlockCutterRules(
        batch_timeout_s=0.5,
        max_message_count=count,
        preferred_max_bytes=10**9,
        max_inflight_blocks=inflight,
        write_s=0.0203,
        commit_s=(0.0501,),
    )
    blocks, _ = cut_blocks(arrivals, np.ones(len(arrivals)), rules, 100.0)
    expected = cut_by_events(arrivals.tolist(), [1] * len(arrivals), rules, 100.0)
    np.testing.assert_allclose(blocks.cut_s, [t for t, _ in expected])
    assert (blocks.end - blocks.first).tolist() == [n for _, n in expected]


@settings(max_examples=examples(100))
@given(GAPS, RULES, st.lists(st.floats(0, 1), min_size=1, max_size=4))
def test_cutting_in_several_spans_changes_nothing(
    gaps: list[int], rules: BlockCutterRules, shares: list[float]
) -> None:
    arrivals = np.cumsum(gaps) / 1000 + 1e-5
    sizes = np.full(len(arrivals), 7)
    until = float(arrivals[-1]) + 2.0
    whole, _ = cut_blocks(arrivals, sizes, rules, until)
    times, cutter, start = [], BlockCutterState(), 0
    for end_s in [*sorted(share * until for share in shares), until]:
        known = int(np.searchsorted(arrivals, end_s, side="right"))
        blocks, cutter = cut_blocks(arrivals[start:known], sizes[start:known], rules, end_s, cutter)
        start += int(blocks.end[-1]) if len(blocks.end) else 0
        times += [*zip(blocks.cut_s, blocks.written_s, strict=True)]
    np.testing.assert_allclose(times, [*zip(whole.cut_s, whole.written_s, strict=True)])


@pytest.mark.slow
@given(st.lists(st.floats(0, 20), max_size=60), st.lists(st.integers(0, 5), min_size=30, max_size=30))
def test_a_poll_takes_the_oldest_rows_there_are(created: list[float], room: list[int]) -> None:
    created_s, polls_s = np.sort(created), np.arange(1, 31) * 0.7
    expected, waiting = [], created_s.tolist()
    for poll_s, batch in zip(polls_s, room, strict=True):
        there = [t for t in waiting if t <= poll_s][:batch]
        waiting = waiting[len(there) :]
        expected += [poll_s] * len(there)
    np.testing.assert_array_equal(poll_times(created_s, polls_s, np.array(room)), expected)


@pytest.mark.parametrize("servers", [1, 3])
def test_a_station_serves_in_order(servers: int) -> None:
    rng = np.random.default_rng(1)
    arrivals = np.cumsum(rng.exponential(0.1, 2000))
    free, expected = [0.0] * servers, []
    for arrival in arrivals:
        start = max(arrival, heapq.heappop(free))
        heapq.heappush(free, start + 0.25)
        expected.append(start + 0.25)
    np.testing.assert_allclose(round_robin_departures(arrivals, 0.25, servers=servers), expected)
    state = np.full(servers, -np.inf)
    parts = [
        round_robin_departures(part, 0.25, servers=servers, free_s=state) for part in np.split(arrivals, [1, 700, 1001])
    ]
    np.testing.assert_allclose(np.concatenate(parts), expected)


WINDOWS = np.array([[-np.inf, 2.0], [5.0, 6.0], [9.0, np.inf]])


def test_work_goes_on_where_it_was_interrupted() -> None:
    """Two units begun at 1 s: one is done by 2 s, when the server goes; the other from 5 to 6 s."""
    up_time = UpTime(WINDOWS)
    np.testing.assert_allclose(up_time.to_clock(up_time.to_uptime(np.array([1.0])) + 1.5), [5.5])
    worked_s = up_time.to_uptime(np.array([0.5, 3.0, 5.5, 7.0, 10.0]))
    np.testing.assert_allclose(up_time.to_clock(worked_s), [0.5, 5.0, 5.5, 9.0, 10.0])


def test_a_server_that_never_returns_finishes_nothing_more() -> None:
    for up_time in (UpTime(np.array([[-np.inf, 2.0]])), UpTime(np.empty((0, 2)))):
        assert up_time.to_clock(up_time.to_uptime(np.array([1.5])) + 1.0) == np.inf


def test_times_in_one_window_give_what_they_give_among_others() -> None:
    up_time = UpTime(WINDOWS)
    times_s = np.sort(np.concatenate([np.random.default_rng(1).uniform(0, 12, 50), np.arange(12.0), [np.inf]]))
    for convert in (up_time.to_uptime, up_time.to_clock, up_time.next_up):
        assert [convert(np.array([time_s]))[0] for time_s in times_s] == convert(times_s).tolist()


@pytest.mark.slow
@given(
    st.lists(st.tuples(st.floats(0, 10), st.floats(0.1, 3)), max_size=5),
    st.lists(st.floats(0, 15), min_size=1),
)
def test_windows_combine_as_conditions_do(spans: list[tuple[float, float]], times: list[float]) -> None:
    edges = np.unique(np.concatenate([[0.0], *([a, a + b] for a, b in spans)]))
    level = np.array([sum(a <= t < a + b for a, b in spans) for t in edges])
    one, other = windows_from_steps(edges, level > 0), windows_from_steps(edges, level > 1)
    at = np.array(times)
    np.testing.assert_array_equal(within(at, intersect_windows(one, WINDOWS)), within(at, one) & within(at, WINDOWS))
    np.testing.assert_array_equal(within(at, union_windows([one, other])), within(at, one) | within(at, other))
    np.testing.assert_array_equal(within(at, intersect_windows(one, ALWAYS)), within(at, one))


@pytest.mark.slow
@given(
    st.lists(st.tuples(st.permutations(range(6)), st.integers(0, 9), st.integers(0, 9)), min_size=1, max_size=40),
    st.integers(0, 40),
    st.integers(1, 3),
)
def test_a_transaction_is_void_if_one_of_its_keys_was_written_since_it_was_endorsed(rows, cut, width) -> None:
    key, gap, age = (np.array(column) for column in zip(*rows, strict=True))
    key, committed = key[:, :width], np.cumsum(gap).astype(float) + 10
    endorsed = committed - age - 0.5
    last, expected = np.zeros(6), []
    for keys, read, commit in zip(key, endorsed, committed, strict=True):
        expected.append(all(last[keys] <= read))
        if expected[-1]:
            last[keys] = commit
    written = np.zeros(6)
    parts = [
        validate_transactions(key[rows], endorsed[rows], committed[rows], written)
        for rows in (slice(0, cut), slice(cut, None))
    ]
    assert np.concatenate(parts).tolist() == expected
    assert written.tolist() == last.tolist()


def test_every_set_of_different_keys_is_as_likely() -> None:
    pairs, counts = np.unique(draw_keys(np.random.default_rng(0), 6000, 2, 4), axis=0, return_counts=True)
    assert (pairs[:, 0] < pairs[:, 1]).all()
    assert counts == pytest.approx([1000] * 6, rel=0.1)


@pytest.mark.parametrize("windows", [ALWAYS, WINDOWS, np.array([[-np.inf, 7.0]]), np.empty((0, 2))])
def test_a_few_arrivals_leave_at_the_very_times_that_the_arrays_give(
    windows: np.ndarray, monkeypatch: pytest.MonkeyPatch
) -> None:
    def departures() -> list[list[float]]:
        rng, server = np.random.default_rng(2), IntermittentServers(windows)
        batches = np.split(np.sort(rng.uniform(-1, 12, 300)), np.sort(rng.integers(0, 300, 90)))
        services = [rng.exponential(0.02, len(batch)) if len(batch) % 2 else 0.01 for batch in batches]
        return [server.serve(*work).tolist() for work in zip(batches, services, strict=True)]

    one_by_one = departures()
    monkeypatch.setattr("gxsim.traffic.vectorized.servers.MAX_SCALAR_ARRIVALS", 0)
    assert departures() == one_by_one


TIMES = st.lists(st.sampled_from([-np.inf, 0.0, 1.0, 1.5, 2.0, 3.0, np.inf, np.nan]), min_size=1, max_size=4)


@pytest.mark.slow
@given(TIMES)
def test_the_level_of_many_times_is_that_of_each(when_s: list[float]) -> None:
    times_s, levels = np.array([1.0, 2.0]), np.array([10.0, 20.0])
    each = [at(times_s, levels, one) for one in when_s]
    np.testing.assert_array_equal(
        at(times_s, levels, np.repeat(when_s, MIN_SHORTCUT_SIZE)), np.repeat(each, MIN_SHORTCUT_SIZE)
    )


@pytest.mark.slow
@given(TIMES, st.sampled_from([(-1,), (-1, 8)]))
def test_the_running_maximum_of_many_values_is_that_of_numpy(values: list[float], shape: tuple[int, ...]) -> None:
    many = np.repeat(values, MIN_SHORTCUT_SIZE).reshape(shape)
    np.testing.assert_array_equal(running_max(many), np.maximum.accumulate(many))
