"""Find how much more load a cluster carries, and what limits it.

Start with ``load_headroom``. ``load_limits`` searches the placements of ``load_placement`` for the largest factor that
the ``LoadMeter`` allows, and simulated failures then confirm that factor.

This package decides:

- How much more load is carried? ``find_load_limits`` in ``load_headroom``.
"""
