"""Optimal pod packings and their lower bounds, solved with HiGHS, for ``size`` and ``optimise``.

Start with ``kinds``, which applies three checks of increasing cost: resource totals, column generation
(``patterns``) and an exact integer program (``assignment``). A *kind* is a set of interchangeable nodes, such as one
node shape in one zone. A *mix* is a node count for each kind. A *size* is a class of pods with equal requests and
allowed kinds. All limits count work instead of time, so the same input gives the same result.
"""
