// Package metrics exports a node's state in Prometheus's format. It is the only importer of the Prometheus client
// library.
//
// Components know nothing about metrics. They keep plain counters, which package server copies into a [Snapshot] for
// each scrape:
//
//	mux.Handle("GET /metrics", metrics.Handler(takeSnapshot, log))
//
// To add a metric, add its value to Snapshot and a row to families.go. A label must have a small, fixed set of values
// that contains no user data, not even the name of a table. The only exception is the name of a consumer of the change
// log. Then regenerate docs/reference/metrics.md:
//
//	go test ./server/observe/metrics -run Reference -rewrite
package metrics
