"""``gxsim optimise``: find a better placement and the evictions that reach it.

Start with ``optimise``. ``optimum`` combines a greedy search (``move_search``) with exact solvers, ``safe_optimum``
rejects risky results, ``mover`` orders the moves, and ``simulate_moves`` checks them in a simulation.
"""
