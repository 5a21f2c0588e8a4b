"""Wire the controllers together and decide which of them can act at each moment. Start with ``components``."""
