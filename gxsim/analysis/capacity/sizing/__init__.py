"""Find the cheapest nodes to add to a cluster, or the nodes that can be removed.

Start with ``problem``, which returns a ``result``. ``mix_search`` finds nodes to add and ``node_removal_search`` nodes
to remove. Both check each candidate with the simulated scheduler, and compare it with the best packing.
New nodes join the ``running_cluster``, and ``unhelped_pods`` get none. ``finished_jobs`` are left out.
``verification`` then simulates each saving, and ``limit`` explains why fewer nodes are not enough.
``orders`` checks the plan in other orders of pods, and ``after_rollouts`` once they have spread over all nodes.
``surplus`` finds which condition keeps each node of a plan, and ``surplus_rows`` tabulates that.

This package decides:

- Does a saving hold? ``SavingsVerifier`` in ``verification``.
- Does a plan hold in every order of pods, and which one does? The module ``orders``.
- Does it still hold once rollouts have spread the pods? ``RolloutScreen`` in ``after_rollouts``.
"""
