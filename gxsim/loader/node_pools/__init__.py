"""Find the cluster's node pools in NodePools, cluster-autoscaler's status and flags, node labels and the Model.

Start with ``pools``. ``karpenter`` and ``node_groups`` read the two families of pools, and ``autoscalers`` their
Deployments. ``offerings`` builds the nodes that a pool can launch. ``find_pools`` in ``membership`` decides which pool
a node is in, and ``find_nodes`` in ``node_sets`` which nodes a user names.
"""
