package harness

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// Platform runs the nodes of a cluster. This package runs them as processes of the operating system, and package
// testcluster runs them in virtual time.
type Platform interface {
	// Addresses returns n addresses that no node has used.
	Addresses(n int) []string
	// NewMachine returns the machine of a node whose Name and Dir are set.
	NewMachine(n *Node) Machine
}

// Machine runs the processes of one node, one after another.
type Machine interface {
	// Launch starts a server with the given command-line arguments. It closes output when the server exits.
	Launch(args []string, output *os.File) (Process, error)
	// Dial opens a client's connection, like net.Dialer.DialContext.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	Faults
}

// Faults injects failures into a node. They last across restarts. A real process needs FaultBinary and Node.EnableFaults.
type Faults interface {
	// SetDisk sets the failure mode of the disk. An empty mode makes it healthy.
	//
	//	reserve          less than storage.reserve is free (ignored by real processes)
	//	exhausted        the same, but almost nothing is free
	//	full             writes fail with "no space left on device"
	//	fsync            fsync fails
	//	slow <duration>  every fsync is delayed
	//	stall            every fsync blocks until the mode changes
	//	power            the process dies, and unsynced data is lost
	SetDisk(mode string)
	// SetCrashPoint makes the node die or suspend itself at a step, once. The text is "kill" or "stop", followed by the
	// argument of crashpoint.Select. An empty text clears the crash point.
	SetCrashPoint(text string)
	// HasCrashPoint reports whether a crash point is set and has not been reached.
	HasCrashPoint() bool
	// SetSkew sets the two errors of clocksync.Skew.
	SetSkew(wall, physical time.Duration)
}

// Process is one run of a server.
type Process interface {
	// Signal sends a signal, unless the process has exited.
	Signal(s syscall.Signal)
	// Exited returns a channel that is closed when the process has exited.
	Exited() <-chan struct{}
	// ExitCode returns the code of a process that has exited, or -1 if a signal has ended it.
	ExitCode() int
}

// SetDisk calls Faults.SetDisk. It fails the test if the mode is unknown, which would inject nothing.
func (n *Node) SetDisk(mode string) {
	n.t.Helper()
	delay, slow := strings.CutPrefix(mode, "slow ")
	_, err := time.ParseDuration(delay)
	known := slow && err == nil || slices.Contains([]string{"", "reserve", "exhausted", "full", "fsync", "stall", "power"}, mode)
	if !known {
		n.t.Fatalf("unknown disk mode %q; see harness.Faults", mode)
	}
	n.Machine.SetDisk(mode)
}

// SetCrashPoint calls Faults.SetCrashPoint. It fails the test if the crash point is unknown.
func (n *Node) SetCrashPoint(text string) {
	n.t.Helper()
	action, point, _ := strings.Cut(text, " ")
	selector := crashpoint.Select(point)
	known := (action == "kill" || action == "stop") && selector.Valid()
	if text != "" && !known {
		n.t.Fatalf(`unknown crash point %q; want a text such as "kill after Depart", with a step of package crashpoint`, text)
	}
	n.Machine.SetCrashPoint(text)
}
