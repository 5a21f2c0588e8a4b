"""Remember the last replies of a cluster, so that running a cell again simulates nothing."""

from collections.abc import Callable, Hashable
from functools import wraps
from typing import Any, Concatenate, Protocol, Self, cast

MAX_REPLIES = 4  # each holds its runs, which take about as much memory as the cluster
PLAIN_TYPES = (str, int, float, type(None))


class RecentReplies(dict[Hashable, Any]):
    """Replies by question, the oldest first. A pickled or copied cluster starts without them."""

    def __reduce__(self) -> tuple[type[Self], tuple[()]]:
        return type(self), ()


class _HasReplies(Protocol):
    _replies: RecentReplies


def remembered[C: _HasReplies, **P, R](method: Callable[Concatenate[C, P], R]) -> Callable[Concatenate[C, P], R]:
    """Answer a repeated question from memory, if its arguments are plain values.

    A callback must run each time, and a suite may name a file that has changed.
    """

    @wraps(method)
    def remembered_method(cluster: C, /, *args: P.args, **kwargs: P.kwargs) -> R:
        values = (*args, *kwargs.values())
        if kwargs.get("suite") or not all(isinstance(value, PLAIN_TYPES) for value in values):
            return method(cluster, *args, **kwargs)
        # The types keep True apart from 1, which Python takes for equal.
        question = method.__name__, tuple(kwargs), values, tuple(map(type, values))
        replies = cluster._replies
        replies[question] = replies.pop(question) if question in replies else method(cluster, *args, **kwargs)
        if len(replies) > MAX_REPLIES:
            del replies[next(iter(replies))]
        return cast(R, replies[question])

    return remembered_method
