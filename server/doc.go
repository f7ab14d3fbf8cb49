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
// The parts themselves are in subpackages, which ARCHITECTURE.md lists. None of them knows Node. A part receives the
// few other parts that it uses. If it can find a fatal error, it also receives a function that stops the node.
//
// Run is the whole life of a node, to which the ssmr-server program adds only flags, signals and an exit code. Tests use
// the same assembly in another Environment.
package server
