"""Node pools at work: Karpenter, cluster-autoscaler and the cloud add and replace nodes.

Start with ``scale_up``, which plans the nodes for Pending pods without a clock. ``karpenter`` and
``cluster_autoscaler`` are its policies, and both pack pods in a ``trial``. ``controller`` runs the plans during a
simulation, ``repair`` replaces failed nodes, and ``instances`` stops and terminates hosts.

``scale_down`` predicts which nodes go, with the policies ``consolidation`` and ``group_scale_down``. ``settling``
repeats Karpenter's commands until nothing changes, and ``removal`` carries decisions out during a replay. ``drift``
finds the nodes that a NodePool change replaces, and ``upgrades`` has the drain timeouts of managed services.
"""
