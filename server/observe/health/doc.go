// Package health tells operators and load balancers whether a node and its peers work.
//
// Probes answers /healthz and /readyz, and Readiness is its check once the node serves clients. PeerWatcher and
// LeadershipLog log the outages of peers and the changes of leaders.
package health
