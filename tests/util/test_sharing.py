"""A shared result is reused exactly as long as everything that it was computed from is equal."""

import weakref

import pytest

from gxsim.util.sharing import SharedResults, TrackedTable


class Subject:
    pass


def look_up(results, subject, entries, arguments=()):
    """Return a new list with the values of ``a`` and ``b``, or the one that *results* has stored."""
    table = TrackedTable(entries)
    return results.get(subject, arguments, lambda: [table["a"], "b" in table], [table])


@pytest.mark.parametrize(
    ("entries", "arguments", "is_reused"),
    [
        ({"a": [1]}, (), True),
        ({"a": [1], "unread": [2]}, (), True),
        ({"a": [2]}, (), False),
        ({"a": [1], "b": [2]}, (), False),
        ({"a": [1]}, ("other",), False),
    ],
    ids=["equal", "an unread key", "another value", "a key that was absent", "other arguments"],
)
def test_a_result_is_reused_while_its_inputs_are_equal(entries, arguments, is_reused):
    results, subject = SharedResults(), Subject()
    first = look_up(results, subject, {"a": [1]})
    second = look_up(results, subject, entries, arguments)
    assert second == [entries["a"], "b" in entries]
    assert (second is first) == is_reused


def test_a_result_is_dropped_with_its_subject():
    results, subject = SharedResults(), Subject()
    result = weakref.ref(results.get(subject, (), Subject))
    assert result() is not None
    del subject
    assert result() is None


def test_a_tracked_table_cannot_be_read_as_a_whole():
    with pytest.raises(TypeError):
        list(TrackedTable({"a": 1}))
