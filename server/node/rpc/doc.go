// Package rpc defines the methods by which the parts of a node call their counterparts on other nodes. Most of them
// exchange JSON, and many ask every node for a list of rows:
//
//	rpc.Provide(peers, rpc.MethodActivity, planner.Activity) // on each node, during startup
//	rows, err := rpc.Gather[pgcatalog.Activity](ctx, peers, rpc.MethodActivity, nil)
//
// The part that serves a method owns its messages. server/formats_test.go has the golden bytes of all of them.
package rpc
