"""What each question shows, in the terminal as in a notebook: one module for each, which makes its ``Answer``."""
