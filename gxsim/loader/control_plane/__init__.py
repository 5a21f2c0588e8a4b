"""Detect the version, nodes, flags and scheduler configuration of the control plane.

Start with ``defaults``, which completes the settings in ``gxsim.model.k8s.control_plane``. ``nodes`` finds the
control-plane nodes and etcd members.
"""
