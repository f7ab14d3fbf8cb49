// Package demo implements "ssmr-server demo": a disposable cluster of three nodes that runs two sample
// applications. The shops of shop.sql are placed by hand. The help desk of helpdesk.sql is left to the placement advisor.
// With [Config.Grow], one node grows to six instead, and the server spreads the application of tracker.sql by itself.
//
// [Run] starts the nodes in a temporary directory, loads the data, and sends traffic until its context ends. It is an
// ordinary PostgreSQL client of the nodes. Each node is a child process, so that the user can kill it; Run restarts it
// after a pause.
//
// A node must not outlive the demo, even if the demo receives SIGKILL. Each node's standard input is therefore a
// pipe that only the demo holds open. The node calls [AwaitParentExit], which returns when the pipe is closed.
package demo
