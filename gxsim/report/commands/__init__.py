"""One module per command, which turns its result into an ``Answer``. Start with ``place``, a short example."""
