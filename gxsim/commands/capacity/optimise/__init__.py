"""``gxsim optimise``: find a better placement and the evictions that reach it.

Start with ``optimise``, which checks the moves in a simulation. ``optimum`` combines a greedy search with exact
solvers, ``safe_optimum`` rejects risky results, and ``mover`` orders the moves.
"""
