"""Read the configuration of Prometheus, Alertmanager and prometheus-operator. Start with ``monitoring_setup``."""
