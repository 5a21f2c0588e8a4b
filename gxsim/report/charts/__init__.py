"""Shared parts of charts. Figures start with ``canvas``, and the zoomable charts of a run's page with ``shapes``."""

import logging

# Without a handler, Python prints matplotlib's log, such as a warning on import that its cache is not writable.
logging.getLogger("matplotlib").addHandler(logging.NullHandler())
