// Package scaleout tests clusters that grow, shrink, split and upgrade. Most run in virtual time; those that need a plugin,
// another binary or a command that connects to a node use real processes. The tests need the build tag cluster.
package scaleout
