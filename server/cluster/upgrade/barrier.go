package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// barrierInterval is the pause between two rounds of the barrier.
const barrierInterval = 200 * time.Millisecond

// Replicas gives access to the replicas on a node.
type Replicas interface {
	// RaftGroups returns the running replicas.
	RaftGroups() []Replica
	// Converting reports whether a replica has stored data that its leader is still converting through the log.
	Converting() bool
	// Sync makes the applied state of all replicas durable.
	Sync(context.Context) error
}

// Replica is a node's member of a Raft group. replication.RaftGroup implements it.
type Replica interface {
	ID() object.RaftGroupID
	IsLeader() bool
	ConfirmMajority(context.Context) error
	AppliedIndex() uint64
	DiscardLog(ctx context.Context, through uint64) error
}

// logPositions has a log index for each of several Raft groups.
type logPositions map[object.RaftGroupID]uint64

type barrierRequest struct {
	// Through has the last old entry of the Raft groups for which it is known.
	Through logPositions `json:"through,omitempty"`
	// Discard makes the replicas sync their state and delete those entries.
	Discard bool `json:"discard,omitempty"`
}

type barrierReply struct {
	// Led has the applied index of the Raft groups that the node leads and that the request lacks.
	Led logPositions `json:"led,omitempty"`
	// Waiting says why the node has not reached the barrier. It is empty if it has.
	Waiting string `json:"waiting,omitempty"`
}

// barrier waits until no replica needs a log entry from before the given version, and then clears catalog.Cluster.OldEntries.
func (s *Service) barrier(ctx context.Context, version int) error {
	req, logged := barrierRequest{Through: logPositions{}}, ""
	for {
		cluster := &s.cfg.Record.Catalog().Cluster
		answers := s.askMembers(ctx, cluster, request{Barrier: &req})
		if err := checkAnswers(answers, version); err != nil {
			return err
		}
		waiting := ""
		for _, a := range answers {
			for id, index := range a.Barrier.Led {
				req.Through[id] = max(req.Through[id], index)
			}
			if a.Barrier.Waiting != "" && waiting == "" {
				waiting = fmt.Sprintf("node %q %s", a.node, a.Barrier.Waiting)
			}
		}
		if waiting == "" && req.Discard {
			break
		}
		// The entries are deleted only after all replicas have applied them. Otherwise a slow one would need a state transfer.
		if req.Discard = waiting == ""; req.Discard {
			continue
		}
		if waiting != logged {
			s.cfg.Logger.Info("the upgrade is waiting for replicas", "reason", waiting)
			logged = waiting
		}
		if !backoff.Sleep(ctx, barrierInterval) {
			return context.Cause(ctx)
		}
	}
	return s.cfg.Record.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		next.OldEntries = next.OldEntries && next.Version > version // a later upgrade needs its own barrier
		return nil
	})
}

// handleBarrier reports the progress of this node's replicas. It does not wait for them, because a conversion can take hours.
func (s *Service) handleBarrier(ctx context.Context, req *barrierRequest) (r barrierReply, _ error) {
	replicas := s.cfg.Replicas.RaftGroups()
	for _, g := range s.cfg.Record.Catalog().Cluster.RaftGroups {
		if slices.Contains(g.Nodes(), s.cfg.Node) && !slices.ContainsFunc(replicas, func(r Replica) bool { return r.ID() == g.ID }) {
			r.Waiting = fmt.Sprintf("has not started its replica of Raft group %d", g.ID)
		}
	}
	r.Led = logPositions{}
	for _, g := range replicas {
		through, known := req.Through[g.ID()]
		// A confirmed leader has applied every entry that an earlier leader has committed. Its other entries are newer than the
		// version, or still in flight.
		if !known && g.IsLeader() && g.ConfirmMajority(ctx) == nil {
			r.Led[g.ID()] = g.AppliedIndex()
		}
		if !known || g.AppliedIndex() < through {
			r.Waiting = fmt.Sprintf("has not applied the log of Raft group %d", g.ID())
		}
	}
	if s.cfg.Replicas.Converting() {
		r.Waiting = "is converting stored data"
	}
	if r.Waiting != "" || !req.Discard {
		return r, nil
	}
	// Without the old entries, a replica that is added later gets a state transfer instead of replaying them.
	for _, g := range replicas {
		if err := g.DiscardLog(ctx, req.Through[g.ID()]); errors.Is(err, replication.ErrLogBehindState) {
			r.Waiting = fmt.Sprintf("is receiving the state of Raft group %d", g.ID())
		} else if err != nil {
			return r, err
		}
	}
	return r, s.cfg.Replicas.Sync(ctx)
}
