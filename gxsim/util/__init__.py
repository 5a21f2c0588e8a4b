"""General helpers: units, random streams, CSV and file handling, worker processes and numerical ``kernels``.

The modules are independent; ``units`` and ``rng`` are the most used. They import nothing of gxsim outside this package
except ``errors`` and ``version``.
"""
