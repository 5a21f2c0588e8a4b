"""The entry point of ``gxsim`` and of ``python -m gxsim``."""

import gc
import os
import signal
import sys

# Allocations between garbage collections. Imports and a small cluster stay below the first threshold.
FIRST_COLLECTION, LATER_COLLECTIONS = 400_000, 50_000


def main() -> None:
    """Run the CLI. Ctrl-C exits without a traceback, even during imports."""
    handler = signal.getsignal(signal.SIGINT)
    if handler is signal.default_int_handler:  # a job in the background ignores the signal
        signal.signal(signal.SIGINT, _stop)
    gc.set_threshold(FIRST_COLLECTION, 20, 20)
    gc.callbacks.append(_skip_first_collection)
    if sys.argv[1:2] == ["diff"]:
        gc.disable()  # diff pauses the collector anyway, and a collection afterwards only delays the output
    from gxsim import cli  # imported late, so that the signal handler covers it
    from gxsim.util.gc_tuning import keep_freed_memory

    keep_freed_memory()
    signal.signal(signal.SIGINT, handler)
    try:
        cli.main()
    finally:
        gc.freeze()  # skip the collections that Python runs on exit


def _skip_first_collection(*_: object) -> None:
    """Exempt all objects so far from garbage collection. They are the modules and the input, which stay to the end."""
    gc.callbacks.remove(_skip_first_collection)
    gc.freeze()
    # Old objects are collected soon, because each rejected trial of a fix leaves a whole cluster in reference cycles.
    gc.set_threshold(LATER_COLLECTIONS, 1, 1)


def _stop(number: int, _: object) -> None:
    """Exit immediately. Nothing is written yet, and an import could turn KeyboardInterrupt into another error."""
    os.write(2, b"Stopped.\n")
    os._exit(128 + number)


if __name__ == "__main__":
    main()
