"""What Prometheus and Alertmanager make of a run: targets, series, alerts, notifications."""
