package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/server/membership"
)

// methodJoin asks a member to add the caller to the cluster. Method numbers are part of the wire format, so never
// change them.
const methodJoin uint16 = 0x0330

const (
	joinTimeout = 15 * time.Second // of one request
	// registerWait is how long startup waits until the oracle has recorded a changed address or label.
	registerWait          = 3 * time.Second
	registerRetryInterval = 500 * time.Millisecond
)

// joinState says how far a data directory that belongs to no cluster yet has got with joining one.
type joinState string

const (
	// joinPending may have been admitted, so it must not found a cluster.
	joinPending joinState = "pending"
	// joinRejected is unknown to any cluster, so it may be used with another node name or cluster name.
	joinRejected joinState = "rejected"
)

// joinRequest is the request of methodJoin.
type joinRequest struct {
	Node     membership.Applicant `json:"node"`
	Settings membership.Settings  `json:"settings"`
}

// joinReply is the response to methodJoin. It has either the reason for a rejection, or the member's introduction with
// the cluster record.
type joinReply struct {
	Rejected string           `json:"rejected,omitempty"`
	Member   nodeIntroduction `json:"member"`
}

// seeds returns the addresses in the setting join, other than this node's.
func (f *clusterFormation) seeds() []string {
	return slices.DeleteFunc(slices.Clone(f.cfg.Join), func(address string) bool { return address == f.cfg.ClusterAddress() })
}

// requestJoin asks each seed in turn to admit this node, until one responds.
func (f *clusterFormation) requestJoin(ctx context.Context) error {
	switch {
	case f.cfg.ClusterAddress() == "":
		return errors.New("this node has no cluster port; start it with --cluster-listen HOST:PORT, where the other nodes can reach it")
	case len(f.seeds()) == 0:
		return errors.New(`setting "join" has only this node's own address; give the cluster address of a node that is already a member`)
	}
	before := f.dir.identity()
	if before.Join != joinPending {
		if err := f.dir.updateIdentity(func(id *nodeIdentity) { id.Join = joinPending }); err != nil {
			return err
		}
	}
	req, err := json.Marshal(joinRequest{Node: before.applicant(f.cfg), Settings: chosenSettings(f.cfg)})
	if err != nil {
		return err
	}
	_, _, _, hasTLS := f.cfg.TLSFiles()
	var failures []error
	for _, seed := range f.seeds() {
		call, cancel := context.WithTimeout(ctx, joinTimeout)
		answer, err := f.transport.Visit(call, "", seed, methodJoin, req)
		cancel()
		var reply joinReply
		if rejected, ok := errors.AsType[*cluster.RejectedError](err); ok {
			reply.Rejected, err = rejected.Reason, nil
		} else if err == nil {
			err = format.Unmarshal(answer, &reply)
		}
		switch {
		case err != nil:
			failures = append(failures, explainJoinFailure(err, hasTLS))
		case reply.Rejected != "":
			return errors.Join(fmt.Errorf("the member at %s replied: %s", seed, reply.Rejected),
				f.dir.updateIdentity(func(id *nodeIdentity) { id.Join = joinRejected }))
		default:
			return f.enter(reply.Member)
		}
	}
	return &waitingError{"waiting to join the cluster", errors.Join(failures...)}
}

// explainJoinFailure adds the likely cause to the error of a request that no member has answered. hasTLS says whether
// this node has a certificate.
func explainJoinFailure(err error, hasTLS bool) error {
	var hint string
	switch op, _ := errors.AsType[*net.OpError](err); {
	case !errors.Is(err, cluster.ErrUnreachable):
		return err
	case op != nil && op.Op == "dial":
		hint = "--join takes the address that a running member has in --cluster-listen or cluster.nodes"
	case hasTLS:
		hint = "the address must be a cluster port, and all nodes need certificates from the same authority"
	default:
		hint = "the address must be a cluster port; if the members have certificates, this node needs one in --tls-dir"
	}
	return fmt.Errorf("%w (%s)", err, hint)
}

// checkSeeds returns an error if this node is a member of another cluster than the one that the setting join names.
func (f *clusterFormation) checkSeeds(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	own, seeds := f.introductionFor(nil), f.seeds()
	req, err := json.Marshal(own)
	if err != nil {
		return err
	}
	same, foreign := make([]bool, len(seeds)), make([]bool, len(seeds))
	var all sync.WaitGroup
	for i, seed := range seeds {
		all.Go(func() {
			if answer, err := f.transport.Visit(ctx, "", seed, methodIntroduce, req); err == nil {
				if other, err := decodeIntroduction(object.NodeID(seed), answer); err == nil && other.Formed {
					same[i] = maps.Equal(own.Founders, other.Founders)
					foreign[i] = !same[i]
					_ = f.checkPeer(other.Node.Name, other) // adopts a newer record; greetPeers reports the errors
				}
			}
		})
	}
	all.Wait()
	alone := len(seeds) > 0 && len(f.members.Record().Nodes) == 1
	if (alone || slices.Contains(foreign, true)) && !slices.Contains(same, true) {
		return fmt.Errorf("data directory %s already belongs to a cluster of the nodes %v, so it cannot join the one at %s; "+
			"start the node with an empty data directory, or without --join", f.dir.path, f.members.Names(), seeds[max(slices.Index(foreign, true), 0)])
	}
	return nil
}

// handleJoin serves methodJoin.
func (n *Node) handleJoin(ctx context.Context, from object.NodeID, b []byte) ([]byte, error) {
	var req joinRequest
	if err := format.Unmarshal(b, &req); err != nil {
		return nil, fmt.Errorf("invalid request to join: %w", err)
	} else if req.Node.Name != from {
		return nil, fmt.Errorf("node %q has asked to join as %q", from, req.Node.Name)
	}
	var reply joinReply
	if err := n.admit(ctx, req); errors.As(err, new(*membership.RejectedError)) {
		n.log.Warn("rejected a node that asked to join", "peer", from, "address", req.Node.Address, "reason", err)
		reply.Rejected = err.Error()
	} else if err != nil {
		return nil, err
	} else {
		reply.Member = n.formation.introductionFor(&nodeIntroduction{})
	}
	return json.Marshal(reply)
}

// admit adds a node to the cluster record, unless it is listed already.
func (n *Node) admit(ctx context.Context, req joinRequest) error {
	verified := false
	err := n.cache.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		if old := next.Node(req.Node.Name); old != nil && old.DataDirID == req.Node.DataDirID {
			return nil // an earlier request has succeeded, so this one must not be rejected
		}
		if err := req.Settings.Check(next, n.dir.identity().Founding, membership.Settings{}); err != nil {
			return err
		}
		if err := membership.Admit(next, req.Node, time.Now()); err != nil || verified {
			return err
		}
		verified = true
		return n.callBack(ctx, req.Node)
	})
	if err == nil {
		err = n.formation.adopt(&n.cache.Catalog().Cluster)
	}
	if err == nil && n.members.Record().Node(req.Node.Name) == nil { // see watchForRollback
		err = errors.New("the member list does not match the oracle's yet")
	}
	return err
}

// callBack verifies that an applicant answers at its address, with a certificate that is valid for it.
func (n *Node) callBack(ctx context.Context, a membership.Applicant) error {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	req, err := json.Marshal(n.formation.introductionFor(nil))
	if err != nil {
		return err
	}
	answer, err := n.transport.Visit(ctx, a.Name, a.Address, methodIntroduce, req)
	if rejected, ok := errors.AsType[*cluster.RejectedError](err); ok {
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

// followMembers keeps the member list equal to the catalog's, and records this node's address and labels there.
func (n *Node) followMembers(ctx context.Context) error {
	n.runUntilClosed("member list", func(ctx context.Context) {
		for {
			changed := n.cache.Changed()
			_ = n.formation.adopt(&n.cache.Catalog().Cluster) // it has failed the node
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	})
	n.runUntilClosed("rollback watcher", n.watchForRollback)
	n.logMemberChanges()
	n.transport.Handle(methodJoin, n.handleJoin)

	own, recorded := n.dir.identity().applicant(&n.cfg.Config), n.members.Record().Node(n.cfg.Node)
	registered := make(chan struct{})
	n.runUntilClosed("registration", func(ctx context.Context) {
		defer close(registered)
		for {
			err := n.register(ctx, own)
			if errors.As(err, new(*membership.RejectedError)) {
				n.fail(err)
			} else if err != nil && backoff.Sleep(ctx, registerRetryInterval) {
				continue
			}
			return
		}
	})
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

// register stores this node's address, labels and versions in the cluster record, if they have changed.
func (n *Node) register(ctx context.Context, own membership.Applicant) error {
	before := n.members.Record()
	err := n.cache.UpdateCluster(ctx, func(snap *catalog.Snapshot, next *catalog.Cluster) error {
		if err := n.rollBackMembers(before, &snap.Cluster); err != nil {
			return err
		}
		if err := n.formation.adopt(&snap.Cluster); err != nil {
			return err
		}
		return membership.Register(next, own)
	})
	if e := pgerror.As(err); e != nil && e.Code == pgerror.ObjectNotInPrerequisiteState { // the oracle has rejected the record
		return membership.Rejectf("%s. %s", e.Message, e.Hint)
	} else if err != nil {
		return err
	}
	return n.formation.adopt(&n.cache.Catalog().Cluster)
}

// logMemberChanges logs each later change of the members, their addresses and their labels.
func (n *Node) logMemberChanges() {
	var last *catalog.Cluster
	n.members.Watch(func() {
		record := n.members.Record()
		for i := 0; last != nil && i < len(record.Nodes); i++ {
			name := record.Nodes[i].Name
			switch was, is := membership.Member(last, name), membership.Member(record, name); {
			case was == nil && is != nil:
				n.log.Info("node has joined the cluster", "peer", name, "address", is.Address, "labels", catalog.FormatLabels(is.Labels))
			case was != nil && is == nil:
				n.log.Info("node has been removed from the cluster", "peer", name)
			case was != nil && (was.Address != is.Address || !maps.Equal(was.Labels, is.Labels)):
				n.log.Info("node has a new address or new labels", "peer", name, "address", is.Address, "labels", catalog.FormatLabels(is.Labels))
			}
		}
		last = record
	})
}
