"""Report sections that several commands use, one independent module per subject."""
