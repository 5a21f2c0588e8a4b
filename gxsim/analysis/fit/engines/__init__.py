"""The ways in which ``FitChecker`` finds an answer, from the cheapest: ``precheck``, ``trial`` and ``reschedule``.

Start with ``reschedule``, whose answer the other two must reproduce. No other module may import them.
"""
