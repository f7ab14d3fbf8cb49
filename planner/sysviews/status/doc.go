// Package status computes the virtual tables in schema ssmr, which show the state of the cluster: its nodes,
// partitions, moves, locks and so on. A Source collects the data from all nodes, and Rows converts it to the rows
// of a table.
package status
