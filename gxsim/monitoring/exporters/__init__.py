"""The programs whose metrics are simulated, each as array functions of a run."""
