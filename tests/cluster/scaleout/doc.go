// Package scaleout tests clusters of real processes that grow, shrink, split and upgrade. The tests need the build tag
// cluster.
package scaleout
