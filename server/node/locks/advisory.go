// Package locks connects the locks that no partition manages: advisory locks, and the table locks of schema changes. It
// gives their waiters the sources that package deadlock needs, and keeps the lease of this node's table locks.
package locks

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Oracle records which transactions wait for schema changes. See oracle.Cache.
type Oracle interface {
	RefreshPlaces(context.Context) error
	ReportFenceWait(ctx context.Context, waiter, holder object.TransactionID) ([]deadlock.Wait, error)
}

// Partitions knows the waits for row locks. See partitions.Client.
type Partitions interface {
	WaitSource() deadlock.Source
}

// Leader reaches the oracle's leader. See oracle.Client.
type Leader interface {
	Call(ctx context.Context, method uint16, req []byte) ([]byte, error)
	Local() *oracle.Service
}

// Config contains the parts of a node that a Service uses.
type Config struct {
	Incarnation uint64
	Peers       *rpc.Peers
	Host        *replication.Host
	Oracle      Oracle
	Leader      Leader
	Partitions  Partitions
	// Answers reports whether a node has answered the latest ping.
	Answers func(object.NodeID) bool
	// Terminate ends a session on this node.
	Terminate func(pid uint32, reason *pgerror.Error)
	Logger    *slog.Logger
}

// Service is one node's part in these locks.
type Service struct {
	// Advisory tracks the advisory locks of this node's sessions, and manages those of all nodes while this node leads
	// the oracle. The caller must close it.
	Advisory *advisory.Manager

	cfg     Config
	tables  Tables      // set by ServeTables
	serving atomic.Bool // ServeTables has been called
	grantor grantor
	lease   lease
}

// New starts the advisory lock service.
func New(cfg Config) (_ *Service, err error) {
	s := &Service{cfg: cfg}
	s.grantor = grantor{started: time.Now(), renewed: make(map[object.NodeID]time.Time), ignored: make(map[object.NodeID]int64)}
	s.lease.marks = make(map[object.NodeID]int64)
	s.Advisory, err = advisory.New(advisory.Config{
		Transport: cfg.Peers.Transport, Incarnation: cfg.Incarnation, Nodes: s.lockHolders,
		Leads: func() (uint64, bool) {
			group := cfg.Host.RaftGroup(object.OracleRaftGroup)
			if group == nil {
				return 0, false
			}
			role := group.Role()
			return role.Term, role.Leading
		},
		Confirm: func(ctx context.Context) error {
			if group := cfg.Host.RaftGroup(object.OracleRaftGroup); group != nil {
				return group.Read(ctx, func() error { return nil })
			}
			return &transport.NotLeader{}
		},
		AskLeader: cfg.Leader.Call,
		OtherWaits: func() []deadlock.Source {
			return []deadlock.Source{cfg.Partitions.WaitSource(), {Kind: deadlock.TableLock, Read: func(ctx context.Context) []deadlock.Wait {
				waits, _ := cfg.Oracle.ReportFenceWait(ctx, object.TransactionID{}, object.TransactionID{})
				return waits
			}}}
		},
		Terminate: cfg.Terminate, Logger: cfg.Logger,
	})
	return s, err
}

// lockHolders returns the nodes whose sessions may hold advisory locks. A new leader of the oracle has every member in
// its replica, even if the member list has not caught up yet.
func (s *Service) lockHolders() []object.NodeID {
	if local := s.cfg.Leader.Local(); local != nil {
		if record := &local.LocalCatalog().Cluster; record.Revision > s.cfg.Peers.Members.Record().Revision {
			return record.Members()
		}
	}
	return s.cfg.Peers.Members.Names()
}
