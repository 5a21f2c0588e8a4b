"""``gxsim audit``: test documented claims about a cluster against the simulation.

Start with ``audit``. ``claims_file`` reads the claims, and ``assertions`` splits each one into single values. For each
assertion, ``judging`` calls a measure from ``measures``, and decides whether it holds, is contradicted, or
depends on something that the input leaves open. ``record`` repeats this on a recording of the real cluster.
"""
