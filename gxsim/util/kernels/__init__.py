"""Pure numerical functions on numpy arrays, with no knowledge of gxsim's objects.

``fit``, ``spread`` and ``normalise`` serve the scheduler; ``queueing`` and ``upstream`` the traffic simulation;
``election``, ``quorum`` and ``batching`` consensus and Fabric; ``levels``, ``growth`` and ``pressure`` disks and
memory. Array shapes are written as tuples of axis names, such as (nodes, resources).
"""
