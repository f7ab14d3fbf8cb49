package formation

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

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const joinTimeout = 15 * time.Second // of one request

// JoinRequest is the request of rpc.MethodJoin.
type JoinRequest struct {
	Node     membership.Applicant `json:"node"`
	Settings membership.Settings  `json:"settings"`
}

// JoinReply is the response to rpc.MethodJoin. It has either the reason for a rejection, or the member's introduction with
// the cluster record.
type JoinReply struct {
	Rejected string       `json:"rejected,omitempty"`
	Member   Introduction `json:"member"`
}

// seeds returns the addresses in the setting join, other than this node's.
func (f *Formation) seeds() []string {
	return slices.DeleteFunc(slices.Clone(f.cfg.Join), func(address string) bool { return address == f.cfg.ClusterAddress() })
}

// requestJoin asks each seed in turn to admit this node, until one responds.
func (f *Formation) requestJoin(ctx context.Context) error {
	switch {
	case f.cfg.ClusterAddress() == "":
		return errors.New("this node has no cluster port; start it with --cluster-listen HOST:PORT, where the other nodes can reach it")
	case len(f.seeds()) == 0:
		return errors.New(`setting "join" has only this node's own address; give the cluster address of a node that is already a member`)
	}
	before := f.dir.Identity()
	if before.Join != datadir.JoinPending {
		if err := f.dir.Update(func(id *datadir.Identity) { id.Join = datadir.JoinPending }); err != nil {
			return err
		}
	}
	req, err := json.Marshal(JoinRequest{Node: before.Applicant(f.cfg), Settings: chosenSettings(f.cfg)})
	if err != nil {
		return err
	}
	_, _, _, hasTLS := f.cfg.TLSFiles()
	var failures []error
	for _, seed := range f.seeds() {
		call, cancel := context.WithTimeout(ctx, joinTimeout)
		answer, err := f.transport.Visit(call, "", seed, rpc.MethodJoin, req)
		cancel()
		var reply JoinReply
		if rejected, ok := errors.AsType[*transport.RejectedError](err); ok {
			reply.Rejected, err = rejected.Reason, nil
		} else if err == nil {
			err = format.Unmarshal(answer, &reply)
		}
		switch {
		case err != nil:
			failures = append(failures, explainJoinFailure(err, hasTLS))
		case reply.Rejected != "":
			return errors.Join(fmt.Errorf("the member at %s replied: %s", seed, reply.Rejected),
				f.dir.Update(func(id *datadir.Identity) { id.Join = datadir.JoinRejected }))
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
	case !errors.Is(err, transport.ErrUnreachable):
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
func (f *Formation) checkSeeds(ctx context.Context) error {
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
			if answer, err := f.transport.Visit(ctx, "", seed, rpc.MethodIntroduce, req); err == nil {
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
			"start the node with an empty data directory, or without --join", f.dir.Path, f.members.Names(), seeds[max(slices.Index(foreign, true), 0)])
	}
	return nil
}
