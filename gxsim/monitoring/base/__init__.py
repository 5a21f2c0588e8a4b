"""The view of a run that exporters and the scraper share. Start with ``run`` and ``signals``."""
