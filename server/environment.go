package server

import (
	"context"
	"net"
	"time"

	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/server/cluster/clocksync"
	"github.com/ssmr/ssmr/server/durability/diskspace"
)

// Environment replaces the operating system's network, disk and clocks, and lets a test stop the node at chosen steps. The
// zero value is that of an ordinary server process.
type Environment struct {
	// Listen binds a TCP port, and Dial connects to another node. The default is package net.
	Listen func(address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	// FS holds the two stores. It must show the files of the data directory. The default is the operating system's.
	FS storage.FS
	// DiskSpace measures the file system of the data directory. The default asks the operating system.
	DiskSpace func() (diskspace.Space, error)
	// ClockSkew returns the current error of the node's clocks.
	ClockSkew func() clocksync.Skew
	// CrashPoints is called before and after each durable step of a protocol.
	CrashPoints crashpoint.Hook
	// Pause is called around each call from Raft into the stores and the transport.
	Pause replication.PauseHook
	// CPULoad returns the machine's CPU load, from 0 (idle) to 1 (busy). The default measures it.
	CPULoad func() float64
	// CPUTime returns the CPU time that the node has used so far, and Cores returns its quota. By default, both are unknown.
	CPUTime func() time.Duration
	Cores   func() float64
	// Overloaded reports whether new statements should wait for admission. The default is admission.Overloaded.
	Overloaded func() bool
	// SharedHeap is true if other nodes run in the same process. The size of the heap then does not limit statements.
	SharedHeap bool
}
