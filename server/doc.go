// Package server assembles an ssmr node. It is the only package that imports all components. It constructs them, wires
// them together, and starts and stops them in order.
//
//	node, err := server.Start(ctx, server.Config{Config: cfg, Logger: log})
//	fmt.Println(node.Addr())
//	...
//	node.Shutdown(ctx) // drains clients, transfers leadership, closes the stores
//
// Start lists the steps of the boot order, and Shutdown undoes them in reverse. The steps are in three files:
//
//   - start_member.go opens the ports, the data directory and the stores, and makes the node a member of a cluster.
//   - start_replicas.go starts the replicas, and waits for the catalog.
//   - start_sql.go starts the planner and the executor, admits clients, and starts the background work.
//
// The parts themselves are in subpackages. None of them knows Node. A part receives the few other parts that it uses. If
// it can find a fatal error, it also receives a function that stops the node. The first five directories below each have a
// doc.go that lists their parts.
//
//	node                  one node's ports, limits, client sessions and locks
//	cluster               membership, cluster statements, clocks and upgrades
//	placement             placement policies, rebalancing, and the allocation of replicas
//	durability            the data directory, the detection of damage, and scheduled backups
//	observe               probes, metrics and the web console
//	ssmr-server           the command
//	ssmr-server/demo      nodes as child processes, with sample data and traffic
//	ssmr-server/migrate   an SQL client that moves a running PostgreSQL database to ssmr, and back
//	ssmr-server/recovery  commands for a stopped node: recover after the loss of a majority, accept-data-loss and
//	                      quarantine
//
// Run is the whole life of a node, to which the ssmr-server program adds only flags, signals and an exit code. Tests use
// the same assembly in another Environment.
package server
