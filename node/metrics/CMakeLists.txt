# The table of metrics, their values, and their text for Prometheus.
lockstep_library(lockstep_metrics SOURCES metrics.c metrics_text.c PUBLIC_LINK lockstep_protocol)
