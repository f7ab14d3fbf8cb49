package server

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
	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/certs"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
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
func dialCluster(cfg *configs.Config, peers map[object.NodeID]string) (*cluster.Transport, error) {
	var reloader *certs.Reloader
	if ca, certificate, key, ok := cfg.TLSFiles(); ok {
		var err error
		if reloader, err = certs.Load(certs.Files{CA: ca, Certificate: certificate, Key: key}, slog.New(slog.DiscardHandler)); err != nil {
			return nil, fmt.Errorf("could not load TLS certificates (settings \"tls\"): %w", err)
		}
	}
	return cluster.Listen(newNullListener(), cluster.Config{Node: cfg.Node, Cluster: cfg.Cluster.Name, Peers: peers, Certificates: reloader})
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

// requestReplace sends methodReplace to each address in turn, until one responds.
func requestReplace(ctx context.Context, t *cluster.Transport, addresses []string, node object.NodeID) (r *ReplacementStatus, err error) {
	ctx, cancel := context.WithTimeout(ctx, replaceRequestTimeout)
	defer cancel()
	req, err := json.Marshal(replaceRequest{Node: node})
	if err != nil {
		return nil, err
	}
	leaderless := false
	for _, address := range addresses {
		var answer []byte
		if answer, err = t.Visit(ctx, "", address, methodReplace, req); err == nil {
			r = new(ReplacementStatus)
			return r, format.Unmarshal(answer, r)
		}
		if errors.As(err, new(*cluster.NotLeader)) {
			err = errNoMajority
		}
		leaderless = leaderless || err == errNoMajority
	}
	if leaderless {
		return nil, errNoMajority
	}
	return nil, cmp.Or(err, errors.New("there is no other node to ask"))
}
