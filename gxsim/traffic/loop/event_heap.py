"""Order events by time in a pairing heap (Fredman, Sedgewick, Sleator and Tarjan, 1986), which needs no array."""

from gxsim.traffic.loop.structs import EventQueue, LoopEvent


def schedule(agenda: EventQueue, event: LoopEvent) -> None:
    """Schedule *event* at its ``at_s``, after any events with the same time."""
    agenda.count += 1
    event.number, event.is_scheduled = agenda.count, True
    event.child = event.sibling = event.before = None
    first = agenda.first
    agenda.first = event if first is None else _meld(first, event)


def cancel(agenda: EventQueue, event: LoopEvent) -> None:
    """Remove *event* from the queue if it is scheduled."""
    if not event.is_scheduled:
        return
    event.is_scheduled = False
    rest, before, sibling, first = _pair_up(event.child), event.before, event.sibling, agenda.first
    if before is None or first is None:
        agenda.first = rest
        return
    if before.child is event:
        before.child = sibling
    else:
        before.sibling = sibling
    if sibling is not None:
        sibling.before = before
    if rest is not None:
        agenda.first = _meld(first, rest)


def reschedule_event(agenda: EventQueue, event: LoopEvent, at_s: float) -> None:
    """Schedule *event* at *at_s*, cancelling it first if necessary."""
    cancel(agenda, event)
    event.at_s = at_s
    schedule(agenda, event)


def _meld(root: LoopEvent, other: LoopEvent) -> LoopEvent:
    """Merge two heaps and return the earlier root, which gets the later one as its first child."""
    is_later = (other.at_s < root.at_s) | ((other.at_s == root.at_s) & (other.number < root.number))  # branch-free
    root, other = (other, root) if is_later else (root, other)
    child = root.child
    other.sibling, other.before, root.child = child, root, other
    if child is not None:
        child.before = other
    return root


def _pair_up(first: LoopEvent | None) -> LoopEvent | None:
    """Merge *first* and its siblings into one heap: in pairs from the left, then those pairs from the right."""
    pairs: LoopEvent | None = None
    while first is not None:
        pair, second = first, first.sibling
        first = None if second is None else second.sibling
        if second is not None:
            pair = _meld(pair, second)
        pair.sibling, pairs = pairs, pair
    if pairs is None:
        return pairs
    root, pairs = pairs, pairs.sibling
    while pairs is not None:
        pair, pairs = pairs, pairs.sibling
        root = _meld(root, pair)
    root.sibling = root.before = None
    return root
