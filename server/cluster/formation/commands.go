package formation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/ports"
	"github.com/ssmr/ssmr/server/node/rpc"
)

const (
	replacePollInterval   = time.Second      // how often Replace polls for progress
	replaceRequestTimeout = 15 * time.Second // timeout of one poll
	// replaceRetryTimeout is how long Replace retries while the nodes are unreachable or have no leader.
	replaceRetryTimeout = 15 * time.Second
)

// Replace asks the cluster to replace a node that has lost its data directory with an empty node, and prints the
// progress until the replacement is complete. cfg may be the configuration of any node, and Replace connects to the
// nodes under that node's name. If Replace is interrupted, the cluster completes the replacement by itself.
// Replace may be called again at any time.
func Replace(ctx context.Context, cfg *configs.Config, node object.NodeID, out io.Writer) error {
	addresses := contactAddresses(cfg, node)
	if len(addresses) == 0 {
		return errors.New("the configuration has no address of another node; pass the --config file or the flags that a node of the cluster runs with")
	}
	t, err := dialCluster(cfg, nil)
	if err != nil {
		return err
	}
	defer t.Close()
	lastResponse, lastMessage := time.Now(), ""
	report := func(text string) {
		if text != lastMessage {
			fmt.Fprintln(out, text)
			lastMessage = text
		}
	}
	for {
		r, err := requestReplace(ctx, t, addresses, node)
		if err == nil && r.Rejected != "" && len(r.Leaderless) > 0 { // another node may be restarting
			err = errors.New(r.Rejected)
		}
		switch {
		case err != nil && time.Since(lastResponse) > replaceRetryTimeout:
			return err
		case err != nil:
			report(fmt.Sprintf("waiting: %v", err))
		case r.Rejected != "":
			return errors.New(r.Rejected)
		default:
			lastResponse = time.Now()
			if report(r.String()); r.Done() {
				return nil
			}
		}
		if !backoff.Sleep(ctx, replacePollInterval) {
			return nil
		}
	}
}

// contactAddresses returns the cluster addresses in a configuration, except those that are known to be the lost node's.
func contactAddresses(cfg *configs.Config, lost object.NodeID) (list []string) {
	if len(cfg.Cluster.Nodes) == 0 && cfg.Node != lost && cfg.ClusterAddress() != "" {
		list = append(list, cfg.ClusterAddress())
	}
	for _, n := range cfg.Cluster.Nodes {
		if n.Name != lost {
			list = append(list, n.Address)
		}
	}
	return append(list, cfg.Join...)
}

// dialCluster returns a transport with which a command visits the nodes, under the name of the configured node.
func dialCluster(cfg *configs.Config, peers map[object.NodeID]string) (*transport.Transport, error) {
	reloader, err := ports.LoadCertificates(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return transport.Listen(ports.NullListener(), transport.Config{Node: cfg.Node, Cluster: cfg.Cluster.Name, Peers: peers, Certificates: reloader})
}

// String describes the progress of the replacement.
func (r *ReplacementStatus) String() string {
	node := r.Node
	switch all := len(r.Voting) + len(r.Copying) + len(r.Leaderless); {
	case r.Done():
		return fmt.Sprintf("node %s has replaced the lost node and has all of its data", node)
	case len(r.Leaderless) > 0:
		return fmt.Sprintf("node %s has caught up in %d of %d Raft groups; Raft groups %v currently have no leader", node, len(r.Voting), all, r.Leaderless)
	default:
		return fmt.Sprintf("node %s has caught up in %d of %d Raft groups and is still copying data", node, len(r.Voting), all)
	}
}

var errNoMajority = errors.New(`the oracle has no leader; replacing a node requires a majority of the nodes. If that is permanently lost, see "ssmr-server help recover"`)

// requestReplace sends rpc.MethodReplace to each address in turn, until one responds.
func requestReplace(ctx context.Context, t *transport.Transport, addresses []string, node object.NodeID) (r *ReplacementStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, replaceRequestTimeout)
	defer cancel()
	req, err := json.Marshal(ReplaceRequest{Node: node})
	if err != nil {
		return nil, err
	}
	leaderless := false
	for _, address := range addresses {
		var answer []byte
		if answer, err = t.Visit(ctx, "", address, rpc.MethodReplace, req); err == nil {
			r = new(ReplacementStatus)
			return r, format.Unmarshal(answer, r)
		}
		if errors.As(err, new(*transport.NotLeader)) {
			err = errNoMajority
		}
		leaderless = leaderless || err == errNoMajority
	}
	if leaderless {
		return nil, errNoMajority
	}
	return nil, cmp.Or(err, errors.New("there is no other node to ask"))
}

// CheckPeersStopped returns an error if another node of the cluster is running on its data. In a recovery, that
// node would lose its data needlessly, and might still be part of a majority.
func CheckPeersStopped(ctx context.Context, cfg *configs.Config, own datadir.Identity) error {
	addresses := InitialMembers(cfg, own).Addresses()
	t, err := dialCluster(cfg, addresses)
	if err != nil {
		return err
	}
	defer t.Close()
	introduction := introductionOf(own, cfg)
	introduction.Node.Address = addresses[cfg.Node] // the command's flags may lack it
	req, err := json.Marshal(introduction)
	if err != nil {
		return err
	}
	for _, peer := range own.OtherNodes() {
		call, cancel := context.WithTimeout(ctx, introduceTimeout)
		answer, err := t.Visit(call, peer, addresses[peer], rpc.MethodIntroduce, req)
		cancel()
		if err != nil {
			continue
		}
		if other, err := decodeIntroduction(peer, answer); err != nil || other.Formed {
			return fmt.Errorf("node %s is running at %s. If a majority of the nodes still has its data, start them and use \"ssmr-server replace\" for the others. "+
				"Otherwise stop all nodes, and pass the data directories of the other survivors with --from", peer, addresses[peer])
		}
	}
	return nil
}
