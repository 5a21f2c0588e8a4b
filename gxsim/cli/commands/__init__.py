"""One module per command, holding only its options and output. Start with ``place``, a short example."""
