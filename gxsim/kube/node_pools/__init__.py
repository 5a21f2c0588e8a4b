"""Node pools at work: Karpenter, cluster-autoscaler and the cloud add and replace nodes.

Start with ``scale_up``, which plans the nodes for Pending pods without a clock. ``karpenter`` and
``cluster_autoscaler`` are its policies, and both pack pods in a ``trial``. ``controller`` runs the plans during a
simulation, ``repair`` replaces failed nodes, and ``instances`` stops and terminates hosts.

``removal`` is the loop that drains and deletes nodes, with the policies ``consolidation`` and ``group_scale_down``.
``scale_down`` says what has become of each node once it has settled. ``drift`` finds the nodes that a NodePool change
replaces, and ``upgrades`` has the drain timeouts of managed services.

This package decides:

- Which nodes does a pool add, replace or remove? ``plan_scale_up``, ``give_up_node``, ``plan_scale_down`` and
  ``find_drift``.
- What does Karpenter disrupt next? ``Consolidator`` in ``consolidation``.
"""
