"""Compute the utilisation of each limit from the serving pods and the incoming load. Start with ``meter``.

``table`` has its inputs and its result. ``requests`` and ``ledgers`` supply the rows beyond CPU and memory, and
``over_time`` finds the overloads of a run. Nothing here simulates requests.

This package decides:

- What is overloaded? ``find_overloads`` in ``over_time``.
- How far can a capacity be from its estimate? ``find_capacity_range`` in ``extrapolation``.
"""
