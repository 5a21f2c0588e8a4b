"""Render what Flux and Argo CD would deploy from a repository.

Start with ``repository``. ``entry_points`` finds where a cluster begins, ``reconcile`` follows the references, ``flux``
and ``argo`` interpret the objects, and ``builder`` renders their folders and charts. ``rejections`` says which
output the controllers would not apply, and ``reach`` which files an unrendered release could read.

This package decides:

- What does a repository deploy? ``RenderedInput`` in ``repository``.
"""
