"""The entry point of ``gxsim`` and of ``python -m gxsim``."""

import gc
import os
import signal


def main() -> None:
    """Run the command line; Ctrl-C ends it without a traceback also while it is imported."""
    handler = signal.getsignal(signal.SIGINT)
    if handler is signal.default_int_handler:  # a job in the background ignores the signal
        signal.signal(signal.SIGINT, _stop)
    from gxsim import cli  # start-up time: the handler stands before it

    signal.signal(signal.SIGINT, handler)
    try:
        cli.main()
    finally:
        gc.freeze()  # Python would search all that is left for garbage several times before it ends


def _stop(number: int, _: object) -> None:
    """End at once: nothing is written yet, and an import may turn an exception into another one."""
    os.write(2, b"Stopped.\n")
    os._exit(128 + number)


if __name__ == "__main__":
    main()
