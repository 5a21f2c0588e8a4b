"""Tables and figures for ``lose``, ``survive`` and ``drain``. Start with ``lose``, which ranks the outages."""
