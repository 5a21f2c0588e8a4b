"""The capacity core that ``size``, ``forecast``, ``headroom`` and ``advise`` share.

The package ``fit`` checks that every pod fits, also after a failure. The package ``buying`` adds nodes, within the
``pool_limits``, until they do and the ``reserve_cuts`` keep the ``reserves``. Start with ``sizing``, which then seeks a
cheaper mix, or finds the nodes that can be removed.
``copies`` counts how many more pods fit, ``load`` finds how much more load is carried, and ``requests`` compares
requests with usage. Without nodes, ``demand`` adds up the requests by the labels in ``node_selection``.

This package decides:

- Does an autoscaled pool make up for a failure? ``let_pools_respond`` in ``pool_response``.
- What does no number of nodes keep up? ``find_pinned_outages`` in ``pinned_outages``.
- Which replicas does a plan hold if an HPA would undo a change? ``keep_requested_replicas`` in ``changes``.
- Which large pods force a plan? ``find_large_workloads`` in ``large_pods``.
- Which replicas are spare after a failure? ``SpareReplicas`` in ``spare_replicas``.
- Is a reserve kept, missed or accepted, and does it allow a removal? ``Reserves`` and ``RemovalGuard`` in ``reserves``.
- What is raised to carry a load, and by how much? ``LoadReliever`` in ``load_relief``.
"""
