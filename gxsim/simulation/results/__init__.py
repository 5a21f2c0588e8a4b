"""Derive result tables from a Timeline, with one module per subject. Start with ``services``, ``pods`` and ``health``.

Each table is declared next to the function that fills it. Nothing here schedules pods or draws random numbers, so
building a table never starts a second run.
"""
