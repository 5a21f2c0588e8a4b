"""``gxsim reach`` (network policies) and ``gxsim can-i`` (RBAC).

Start with ``reach`` or ``can_i``. They build on the packages ``connectivity`` and ``rbac``.
"""
