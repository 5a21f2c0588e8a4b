"""A vectorized PromQL engine and the Go templates of alerting rules.

Series are stored as runs of samples, and an expression is evaluated at many times at once. The engine follows
Prometheus 3 or 2.42. Start with ``engine``, ``series`` and ``templates``.
"""
