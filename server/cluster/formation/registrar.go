package formation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	// registerWait is how long startup waits until the oracle has recorded a changed address or label.
	registerWait          = 3 * time.Second
	registerRetryInterval = 500 * time.Millisecond
)

// Catalog is the node's view of the oracle. See oracle.Cache.
type Catalog interface {
	Catalog() *catalog.Snapshot
	Changed() <-chan struct{}
	RefreshPlaces(context.Context) error
	UpdateCluster(context.Context, func(*catalog.Snapshot, *catalog.Cluster) error) error
}

// Oracle knows the oracle's last leader. See oracle.Client.
type Oracle interface {
	Leader() object.NodeID
}

// History rejects a peer whose data directory has not been checked. See history.Checker.
type History interface {
	Admit(peer object.NodeID) error
}

// Registrar keeps the member list and the oracle's cluster record in agreement.
type Registrar struct {
	*Formation
	cache   Catalog
	oracle  Oracle
	history History
	host    *replication.Host
}

// NewRegistrar returns the registrar of a node that has formed a cluster.
func NewRegistrar(f *Formation, cache Catalog, oracle Oracle, history History, host *replication.Host) *Registrar {
	return &Registrar{Formation: f, cache: cache, oracle: oracle, history: history, host: host}
}

// FollowCatalog keeps the member list equal to the catalog's until ctx ends.
func (r *Registrar) FollowCatalog(ctx context.Context) {
	for {
		changed := r.cache.Changed()
		_ = r.adopt(&r.cache.Catalog().Cluster) // it has failed the node
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// ServeJoins starts admitting new nodes, and logging the changes of the members.
func (r *Registrar) ServeJoins() {
	r.logMemberChanges()
	r.transport.Handle(rpc.MethodJoin, r.handleJoin)
}

// Registration returns two functions. run records this node's address and labels in the cluster record, and retries
// until that is done or its context ends. await waits briefly for run if the address or the labels have changed.
func (r *Registrar) Registration() (run func(context.Context), await func(context.Context) error) {
	own, recorded := r.dir.Identity().Applicant(r.cfg), r.members.Record().Node(r.cfg.Node)
	registered := make(chan struct{})
	run = func(ctx context.Context) {
		defer close(registered)
		for {
			err := r.register(ctx, own)
			if errors.As(err, new(*membership.RejectedError)) {
				r.fail(err)
			} else if err != nil && backoff.Sleep(ctx, registerRetryInterval) {
				continue
			}
			return
		}
	}
	return run, func(ctx context.Context) error {
		if recorded != nil && (recorded.Address != own.Address || !maps.Equal(recorded.Labels, own.Labels)) {
			select {
			case <-registered:
			case <-time.After(registerWait):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	}
}

// register stores this node's address, labels and versions in the cluster record, if they have changed.
func (r *Registrar) register(ctx context.Context, own membership.Applicant) error {
	before := r.members.Record()
	err := r.cache.UpdateCluster(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		if err := r.rollBackMembers(before, &snap.Cluster); err != nil {
			return err
		}
		if err := r.adopt(&snap.Cluster); err != nil {
			return err
		}
		return membership.Register(next, own)
	})
	if e := pgerror.As(err); e != nil && e.Code == pgerror.ObjectNotInPrerequisiteState { // the oracle has rejected the record
		return membership.Rejectf("%s. %s", e.Message, e.Hint)
	} else if err != nil {
		return err
	}
	return r.adopt(&r.cache.Catalog().Cluster)
}

// handleJoin serves rpc.MethodJoin.
func (r *Registrar) handleJoin(ctx context.Context, from object.NodeID, b []byte) ([]byte, error) {
	var req JoinRequest
	if err := format.Unmarshal(b, &req); err != nil {
		return nil, fmt.Errorf("invalid request to join: %w", err)
	} else if req.Node.Name != from {
		return nil, fmt.Errorf("node %q has asked to join as %q", from, req.Node.Name)
	}
	var reply JoinReply
	if err := r.admit(ctx, req); errors.As(err, new(*membership.RejectedError)) {
		r.log.Warn("rejected a node that asked to join", "peer", from, "address", req.Node.Address, "reason", err)
		reply.Rejected = err.Error()
	} else if err != nil {
		return nil, err
	} else {
		reply.Member = r.introductionFor(&Introduction{})
	}
	return json.Marshal(reply)
}

// admit adds a node to the cluster record, unless it is listed already.
func (r *Registrar) admit(ctx context.Context, req JoinRequest) error {
	verified := false
	err := r.cache.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		if old := next.Node(req.Node.Name); old != nil && old.DataDirID == req.Node.DataDirID {
			return nil // an earlier request has succeeded, so this one must not be rejected
		}
		if err := req.Settings.Check(next, r.dir.Identity().Founding, membership.Settings{}); err != nil {
			return err
		}
		if err := membership.Admit(next, req.Node, time.Now()); err != nil || verified {
			return err
		}
		verified = true
		return r.callBack(ctx, req.Node)
	})
	if err == nil {
		err = r.adopt(&r.cache.Catalog().Cluster)
	}
	if err == nil && r.members.Record().Node(req.Node.Name) == nil { // see WatchForRollback
		err = errors.New("the member list does not match the oracle's yet")
	}
	return err
}

// callBack verifies that an applicant answers at its address, with a certificate that is valid for it.
func (r *Registrar) callBack(ctx context.Context, a membership.Applicant) error {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	req, err := json.Marshal(r.introductionFor(nil))
	if err != nil {
		return err
	}
	answer, err := r.transport.Visit(ctx, a.Name, a.Address, rpc.MethodIntroduce, req)
	if rejected, ok := errors.AsType[*transport.RejectedError](err); ok {
		return membership.Rejectf("could not verify node %q at %s: %s", a.Name, a.Address, rejected.Reason)
	} else if err != nil {
		return fmt.Errorf("cannot reach node %q at its address; check cluster.listen and cluster.advertise: %v", a.Name, err)
	}
	other, err := decodeIntroduction(a.Name, answer)
	if err == nil && (other.Formed || other.Node.DataDirID != a.DataDirID) {
		return membership.Rejectf("another server runs as node %q at %s", a.Name, a.Address)
	}
	return err
}

// logMemberChanges logs each later change of the members, their addresses and their labels.
func (r *Registrar) logMemberChanges() {
	var last *catalog.Cluster
	r.members.Watch(func() {
		record := r.members.Record()
		for i := 0; last != nil && i < len(record.Nodes); i++ {
			name := record.Nodes[i].Name
			switch was, is := membership.Member(last, name), membership.Member(record, name); {
			case was == nil && is != nil:
				r.log.Info("node has joined the cluster", "peer", name, "address", is.Address, "labels", catalog.FormatLabels(is.Labels))
			case was != nil && is == nil:
				r.log.Info("node has been removed from the cluster", "peer", name)
			case was != nil && (was.Address != is.Address || !maps.Equal(was.Labels, is.Labels)):
				r.log.Info("node has a new address or new labels", "peer", name, "address", is.Address, "labels", catalog.FormatLabels(is.Labels))
			}
		}
		last = record
	})
}
