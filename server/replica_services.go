package server

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/oracle"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/server/placement/replicas"
)

// replicaServices connects the node's replicas to the oracle's and the partitions' services. It implements
// replicas.Services.
type replicaServices struct {
	host            *replication.Host
	transport       oracle.Transport
	partitions      *service.Service
	partitionClient *partitions.Client
	oracleClient    *oracle.Client
	oracleConfig    oracle.ServiceConfig

	oracleMachine atomic.Pointer[oraclestate.Machine] // of the newest replica of the oracle
}

// StateMachine creates the state machine of the oracle or of a partition.
func (s *replicaServices) StateMachine(id object.StateMachineID) (replication.StateMachine, error) {
	if id != object.OracleMachine {
		return s.partitions.StateMachine(id)
	}
	machine := oraclestate.NewMachine()
	s.oracleMachine.Store(machine)
	return machine, nil
}

// MayStart reports whether this node need not wait for a split to create its replica of the Raft group.
func (s *replicaServices) MayStart(snap *catalog.Snapshot, g *catalog.RaftGroup) bool {
	return !replicas.AwaitsSplit(s.host, &snap.Cluster, g, s.transport.Node())
}

// Split drains the row locks of a Raft group and splits it.
func (s *replicaServices) Split(ctx context.Context, g *replication.RaftGroup, split *catalog.RaftGroupSplit) error {
	return s.partitions.SplitRaftGroup(ctx, g, split.Child, split.Partitions)
}

// Serve opens the oracle and the partitions whose Raft groups run on this node.
func (s *replicaServices) Serve(snap *catalog.Snapshot) error {
	if g := s.host.RaftGroup(object.OracleRaftGroup); g != nil && s.oracleClient.Local() == nil {
		if err := s.serveOracle(g); err != nil {
			return err
		}
	}
	for _, p := range snap.Partitions {
		g := s.host.RaftGroupOf(p.ID.Machine(), p.RaftGroup)
		if g == nil {
			s.partitions.ClosePartition(p.ID)
			continue
		}
		if !s.partitions.IsOpen(p.ID, g.ID()) {
			if err := s.partitions.Open(p.ID, g); err != nil && !errors.Is(err, replication.ErrMoved) { // a split wakes the manager again
				return err
			}
		}
	}
	return nil
}

func (s *replicaServices) serveOracle(g *replication.RaftGroup) error {
	replica, err := g.Machine(object.OracleMachine)
	if err != nil {
		return err
	}
	service, err := oracle.NewService(s.oracleConfig, s.oracleMachine.Load(), replica, s.partitionClient)
	if err == nil {
		s.oracleClient.SetLocal(service)
	}
	return err
}

// Withdraw closes the oracle and the partitions of a Raft group.
func (s *replicaServices) Withdraw(g *replication.RaftGroup) {
	if g.ID() == object.OracleRaftGroup {
		s.closeOracle()
	}
	s.partitions.CloseRaftGroup(g.ID())
}

func (s *replicaServices) closeOracle() {
	if service := s.oracleClient.Local(); service != nil {
		s.oracleClient.SetLocal(nil)
		service.Close()
	}
}

// Quiesce lets the transactions that hold row locks finish before a leadership transfer.
func (s *replicaServices) Quiesce(ctx context.Context, g object.RaftGroupID) (resume func()) {
	return s.partitions.PauseLocks(ctx, g)
}
