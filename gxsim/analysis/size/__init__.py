"""``gxsim size``: find the fewest or cheapest nodes that fit the workloads.

Start with ``size``, which prepares the input for ``problem`` and returns a ``result``. ``mix_search`` finds nodes to
add and ``node_removal_search`` nodes to remove. Both verify each candidate with the simulated scheduler
(``feasibility``) and compare it with the best packing.
"""
