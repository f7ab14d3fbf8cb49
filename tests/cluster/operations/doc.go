// Package operations tests server processes from an operator's point of view: their output, how they exit, and how
// they handle hostile clients.
package operations
