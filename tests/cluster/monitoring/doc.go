// Package monitoring tests the probes, the metrics and the slow statement log of a cluster, and has promtool check the
// metrics and the alert rules.
package monitoring
