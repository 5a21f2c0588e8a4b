"""``gxsim headroom``: count the additional pods that fit, also at N-1.

Start with ``headroom``. ``free_capacity`` counts the copies that fit in one cluster state, ``situations`` repeats that
at peak and after node failures, and ``result`` builds the tables.
"""
