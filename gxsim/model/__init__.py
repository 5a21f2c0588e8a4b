"""Frozen dataclasses for all input. Start with ``k8s.cluster`` and ``spec.scenario``.

``k8s`` holds Kubernetes objects and the ``control_plane`` settings, ``spec`` gxsim's own documents, ``prometheus`` the
monitoring configuration, and ``base`` the building blocks that they share.
"""
