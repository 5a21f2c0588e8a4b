"""Read, render and validate input files into a Case.

Start with ``case``. ``files`` parses text into documents, ``render`` and ``gitops`` add those of charts and GitOps
releases, ``snapshot`` reconciles exports, ``apply`` merges manifests into them, and ``objects`` converts the result to
the dataclasses of ``gxsim.model``.
"""
