// Package observe groups the parts that report the state of a node and its cluster to operators.
//
//	console   the web console: logins, read-only SQL sessions and the embedded pages
//	health    the liveness and readiness probes, the leader check for load balancers, and the log of peers' outages and
//	          leader changes
//	httpport  the HTTP port, with the probes, the metrics and the console, and the port for profiles
//	metrics   the Prometheus metrics, built from the components' plain counters
//	monitor   the status of the whole cluster, for the views in schema ssmr, placement policies and the console
package observe
