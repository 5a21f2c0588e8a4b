"""Network policies and permissions, worked out from the objects alone."""
