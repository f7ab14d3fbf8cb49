// Package monitor collects the status of the whole cluster, for the views in schema ssmr, placement policies, the
// rebalancer, the console and the throttle.
//
// A Monitor asks the oracle and the leaders of partitions through their clients. It gets the rows that belong to a node,
// such as its counters, with rpc.Gather. It therefore does not know the parts that own these rows, and they can use it.
package monitor
