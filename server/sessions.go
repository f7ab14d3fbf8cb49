package server

import (
	"context"
	"encoding/json"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// methodActivity asks a node what its sessions do, methodSignal has it cancel or end one. On the wire: append only.
const (
	methodActivity uint16 = 0x0309
	methodSignal   uint16 = 0x030a
)

// signal is for a session of another node.
type signal struct {
	PID uint32 `json:"pid"`
	End bool   `json:"end"`
}

// peers are the sessions of all nodes: planner.Peers.
type peers struct{ *Node }

func (n *Node) serveSessions() {
	n.transport.Handle(methodActivity, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.planner.Activity())
	})
	n.transport.Handle(methodSignal, func(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
		var s signal
		if err := format.Unmarshal(req, &s); err != nil {
			return nil, err
		}
		return json.Marshal(n.signal(s))
	})
}

func (n *Node) signal(s signal) (there bool) {
	if s.End {
		return n.pgwire.Terminate(s.PID, nil)
	}
	return n.pgwire.Cancel(s.PID)
}

// Activity tells what the sessions of all nodes do.
func (p peers) Activity(ctx context.Context) ([]pgcatalog.Activity, error) {
	return gather(ctx, p.monitor, methodActivity, p.planner.Activity, func(*pgcatalog.Activity, object.NodeID) {})
}

// Signal cancels what a session executes, or ends it, on whichever node it is.
func (p peers) Signal(ctx context.Context, pid uint32, end bool) (there bool, err error) {
	s := signal{pid, end}
	for i, node := range p.sortedNodes() {
		if uint32(i)%pgwire.MaxNumber != pgwire.NodeOf(pid) {
			continue
		}
		if node == p.cfg.Node {
			return p.signal(s), nil
		}
		req, err := json.Marshal(s)
		if err != nil {
			return false, err
		}
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		answer, err := p.transport.Call(ctx, node, methodSignal, req)
		if err != nil {
			return false, err
		}
		err = format.Unmarshal(answer, &there)
		return there, err
	}
	return false, nil
}

// sweepTemporary is how often it is looked for temporary tables without a session.
const sweepTemporary = time.Minute

// dropTemporary drops the temporary tables that the node's sessions have left, when it was last ended and since. That
// needs the others, so it is tried until it is done.
func (n *Node) dropTemporary(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		own := func(pid uint32) bool { return pgwire.NodeOf(pid) == n.number() }
		for ctx.Err() == nil {
			pause := sweepTemporary
			if n.planner.DropTemporary(ctx, own) != nil {
				pause = askPeers
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	}()
	n.onClose("temporary tables", func() error { stop(); <-done; return nil })
	return nil
}

// resumeBuilds is how often the oracle's leader looks for unique indexes and foreign keys that nobody builds any more.
const resumeBuilds = 5 * time.Second

// watchBuilds has this node go on with what others have left unfinished, while it leads the oracle.
func (n *Node) watchBuilds(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		ticker := time.NewTicker(resumeBuilds)
		defer ticker.Stop()
		for builds := n.planner.UnfinishedBuilds(); ; {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			if g := n.host.Group(object.OracleGroup); g != nil && g.IsLeader() {
				builds.Resume(ctx)
			}
		}
	}()
	n.onClose("builds of indexes", func() error { stop(); <-done; return nil })
	return nil
}
