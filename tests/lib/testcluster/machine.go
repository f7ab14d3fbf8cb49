package testcluster

import (
	"context"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/server/cluster/clocksync"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// machine implements harness.Machine. It holds the failures that outlast a process.
type machine struct {
	cluster *Cluster
	node    *harness.Node
	name    string // in the network

	mu      sync.Mutex // guards the fields below, and the mutable fields of the processes
	changed sync.Cond  // signals a change of disk or of a process's state
	process *process   // the latest one, or nil
	disk    string
	skew    clocksync.Skew
	// crashAction is "kill" or "stop" until crashPoint is reached, and empty otherwise.
	crashAction string
	crashPoint  crashpoint.Selector
}

func (m *machine) Launch(args []string, output *os.File) (harness.Process, error) {
	cfg, err := configs.Load(args, nil)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mount, err := newMount(cfg.DataDir, int(m.cluster.launches.Add(1)))
	if err != nil {
		return nil, err
	}
	cfg.DataDir = mount.link
	m.process = newProcess(m, cfg, mount, output)
	go m.process.supervise()
	return m.process, nil
}

func (m *machine) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return m.cluster.Network.clients.Dial(ctx, network, address)
}

func (m *machine) SetDisk(mode string) {
	m.mu.Lock()
	m.disk = mode
	m.changed.Broadcast()
	p := m.process
	m.mu.Unlock()
	if p != nil && mode == "power" {
		p.Signal(syscall.SIGKILL)
		<-p.exited
	}
}

func (m *machine) SetCrashPoint(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	action, point, _ := strings.Cut(text, " ")
	m.crashAction, m.crashPoint = action, crashpoint.Select(point)
}

func (m *machine) HasCrashPoint() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.crashAction != ""
}

func (m *machine) SetSkew(wall, physical time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skew = clocksync.Skew{Wall: wall, Physical: physical}
}

func (m *machine) clockSkew() clocksync.Skew {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.skew
}
