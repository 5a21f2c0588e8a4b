"""Decoding, defaulting, validation and admission, as kube-apiserver performs them. Start with ``admission``.

These functions take and return plain dicts, so their results can be compared with recordings of a real API server
(v1.36). The loader applies them to the input, and ``controllers.admission`` to the pods created during a run.
"""
