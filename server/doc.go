// Package server assembles an ssmr node. It is the only package that imports all components, and it wires them
// together.
//
//	node, err := server.Start(ctx, server.Config{Config: cfg, Logger: log})
//	fmt.Println(node.Addr())
//	...
//	node.Shutdown(ctx) // drains clients, transfers leadership, closes the stores
//
// Start defines the boot order, and Shutdown reverses it. The ssmr-server program adds only flags, signal handling
// and an exit code. Tests use the same assembly.
package server
