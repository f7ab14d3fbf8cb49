package server

import (
	"context"
	"encoding/json"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/server/membership"
)

// methodActivity requests the activity of a node's sessions. methodSignal cancels a session's statement or
// terminates the session. Method numbers are part of the wire format, so never change them.
const (
	methodActivity uint16 = 0x0309
	methodSignal   uint16 = 0x030a
)

// sessionSignal is the request of methodSignal. End terminates the session instead of canceling its statement.
type sessionSignal struct {
	PID uint32 `json:"pid"`
	End bool   `json:"end"`
	// Key is the secret key of a client's cancel request. It is nil if the sender has checked the privileges.
	Key *uint32 `json:"key,omitempty"`
}

// clusterSessions implements planner.ClusterSessions, which provides access to the sessions of all nodes.
type clusterSessions struct{ *Node }

func (n *Node) serveSessions() {
	n.transport.Handle(methodActivity, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.planner.Activity())
	})
	n.transport.Handle(methodSignal, jsonHandler(func(_ context.Context, s sessionSignal) (bool, error) {
		return n.signalLocalSession(s), nil
	}))
}

func (n *Node) signalLocalSession(s sessionSignal) (exists bool) {
	if s.Key != nil {
		n.pgwire.CancelWithKey(s.PID, *s.Key)
		return false // the client gets no answer
	}
	if s.End {
		return n.pgwire.Terminate(s.PID, nil)
	}
	return n.pgwire.Cancel(s.PID)
}

// Activity returns the activity of the sessions on all nodes.
func (p clusterSessions) Activity(ctx context.Context) ([]pgcatalog.Activity, error) {
	return gatherFromNodes(ctx, p.monitor, methodActivity, p.planner.Activity, func(*pgcatalog.Activity, object.NodeID) {})
}

// Signal cancels the statement of a session on any node, or terminates the session if end is true. It reports
// whether the session exists.
func (p clusterSessions) Signal(ctx context.Context, pid uint32, end bool) (exists bool, err error) {
	return p.signal(ctx, sessionSignal{PID: pid, End: end})
}

// forwardCancel passes a client's cancel request to the session's node.
func (n *Node) forwardCancel(ctx context.Context, pid, key uint32) {
	if n.sessions.serving() {
		_, _ = n.signal(ctx, sessionSignal{PID: pid, Key: &key})
	}
}

func (n *Node) signal(ctx context.Context, s sessionSignal) (exists bool, err error) {
	node := membership.MemberWithNumber(n.members.Record(), pgwire.NodeOfPID(s.PID))
	if node == nil {
		return false, nil
	} else if node.Name == n.cfg.Node {
		return n.signalLocalSession(s), nil
	}
	req, err := json.Marshal(s)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	answer, err := n.transport.Call(ctx, node.Name, methodSignal, req)
	if err != nil {
		return false, err
	}
	err = format.Unmarshal(answer, &exists)
	return exists, err
}

// tempTableSweepInterval is the interval between searches for orphaned temporary tables.
const tempTableSweepInterval = time.Minute

// startTempTableSweeper periodically drops the temporary tables that this node's sessions have left behind,
// including those from before the last restart, and those of removed nodes. Dropping them requires other nodes, so a
// failed sweep is retried soon.
func (n *Node) startTempTableSweeper(context.Context) error {
	n.runUntilClosed("temporary table sweeper", func(ctx context.Context) {
		own := func(pid uint32) bool {
			// A catalog that has a session's temporary tables also has the session's node.
			node := membership.MemberWithNumber(&n.cache.Catalog().Cluster, pgwire.NodeOfPID(pid))
			return node == nil || node.Name == n.cfg.Node
		}
		for ctx.Err() == nil {
			pause := tempTableSweepInterval
			if n.planner.DropTemporary(ctx, own) != nil {
				pause = peerPingInterval
			}
			backoff.Sleep(ctx, pause)
		}
	})
	return nil
}

// orphanedBuildInterval is how often the oracle's leader looks for orphaned builds of unique indexes and foreign
// keys.
const orphanedBuildInterval = 5 * time.Second

// watchOrphanedBuilds resumes orphaned index and constraint builds while this node leads the oracle.
func (n *Node) watchOrphanedBuilds(context.Context) error {
	n.runOnOracleLeader("orphaned build watcher", orphanedBuildInterval, n.planner.NewBuildResumer().Resume)
	return nil
}
