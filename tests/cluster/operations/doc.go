// Package operations tests servers from an operator's point of view: their output, how they exit, and how they handle
// damaged files and hostile clients. The tests that need no real process run in virtual time.
package operations
