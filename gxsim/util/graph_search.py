"""Search in a directed graph that is given by its successor function."""

import math
from collections.abc import Callable, Hashable, Iterable, Iterator


def reachable[V: Hashable](sources: Iterable[V], successors: Callable[[V], Iterable[V]]) -> list[V]:
    """Return *sources* and every vertex reachable from them, each once, in breadth-first order."""
    queue = list(dict.fromkeys(sources))
    seen = set(queue)
    for vertex in queue:
        for successor in successors(vertex):
            if successor not in seen:
                seen.add(successor)
                queue.append(successor)
    return queue


def strong_components[V: Hashable](sources: Iterable[V], successors: Callable[[V], Iterable[V]]) -> Iterator[list[V]]:
    """Yield the strongly connected components that *sources* reach, each after those that it reaches.

    This is Tarjan's algorithm without recursion. networkx has it too, but takes longer to import than most runs last.
    """
    lowest: dict[V, float] = {}  # the lowest position on the stack that a vertex reaches; inf once it is yielded
    stack: list[V] = []
    for source in sources:
        if source in lowest:
            continue
        lowest[source] = 0
        stack.append(source)
        walk = [(source, 0, iter(successors(source)))]
        while walk:
            vertex, position, remaining = walk[-1]
            for successor in remaining:
                if successor not in lowest:
                    lowest[successor] = len(stack)
                    walk.append((successor, len(stack), iter(successors(successor))))
                    stack.append(successor)
                    break
                lowest[vertex] = min(lowest[vertex], lowest[successor])
            else:
                walk.pop()
                if lowest[vertex] == position:
                    component = stack[position:]
                    del stack[position:]
                    lowest.update(dict.fromkeys(component, math.inf))
                    yield component
                else:
                    caller = walk[-1][0]
                    lowest[caller] = min(lowest[caller], lowest[vertex])
