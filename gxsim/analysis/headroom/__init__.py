"""``gxsim headroom``: count the additional pods that fit, also at N-1.

Start with ``headroom``. ``free_capacity`` counts the copies that fit in one cluster state.
"""
