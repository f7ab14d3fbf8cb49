// Package rpc defines the calls between the clients and the services of partitions, and the limits and rules on which both sides
// must agree.
//
// Service is the interface of a node's replicas, and Client the interface of the node that runs a session. Remote implements both
// for another node by encoding each call. RegisterService and RegisterClient decode the calls on that node. Each file has the
// encoder and the decoder of a call next to each other.
//
// To add a call, add its method to an interface and to Remote, give it a number and a handler in methods.go, and record its bytes
// in formats_test.go. Callers must wait for a format.Feature, because older nodes lack the handler (see docs/formats.md).
package rpc
