"""Tune memory management for bulk work: pause the garbage collector, and make glibc keep freed memory."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

LARGE_BLOCK_BYTES = 30 << 20  # below DEFAULT_MMAP_THRESHOLD_MAX, 32 MiB


def keep_freed_memory() -> None:
    """Make glibc keep up to two large freed blocks, so that each copy of a state need not fault in fresh pages.

    glibc raises its thresholds to the size of a freed block (mallopt(3), M_MMAP_THRESHOLD). The block is never touched,
    and other allocators are unaffected.
    """
    bytes(LARGE_BLOCK_BYTES)


@contextmanager
def collector_paused() -> Iterator[None]:
    """Disable the cyclic garbage collector within the block.

    While many long-lived objects are created, each collection would traverse them all and free nothing. In ``place``
    that is about a fifth of the time.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
