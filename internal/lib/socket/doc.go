// Package socket reports two facts about a TCP connection that package net does not expose: whether the peer has hung
// up, and whether a read had to wait for data.
//
//	conn = socket.Wrap(conn)
//	gone := socket.HungUp(conn)
//
// The server uses the first to cancel the statement of a client that has disconnected. It uses the second to
// recognize a client that sends without pause, which must share the CPU like a long statement.
package socket
