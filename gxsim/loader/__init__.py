"""Read, render and validate input files into a Case.

Start with ``case``. ``files`` parses text into documents, ``snapshot`` reconciles exports, ``apply`` merges manifests
into them, and ``objects`` converts the result to the dataclasses of ``gxsim.model``.
"""
