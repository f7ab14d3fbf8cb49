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
	"github.com/ssmr/ssmr/internal/certs"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	replaceAsks    = time.Second      // how often Replace asks how far it is
	replaceTimeout = 15 * time.Second // of one question
	// replacePatience is how long nodes may not answer, or have no leader, before that is an error.
	replacePatience = 15 * time.Second
)

// Replace has the cluster put an empty node in the place of one whose data folder is lost, and writes
// how far that is until it is done. The configuration is that of any node, for which this speaks to the
// others. The cluster goes on by itself where this ends early, and it may be called again.
func Replace(ctx context.Context, cfg *configs.Config, node object.NodeID, out io.Writer) error {
	if len(cfg.Cluster.Nodes) == 0 {
		return errors.New("a node can be replaced in a cluster only: the configuration has no cluster.nodes")
	}
	var keeper *certs.Keeper
	if ca, certificate, key, ok := cfg.TLSFiles(); ok {
		var err error
		if keeper, err = certs.Load(certs.Files{CA: ca, Certificate: certificate, Key: key}, slog.New(slog.DiscardHandler)); err != nil {
			return fmt.Errorf("TLS (keys \"tls\"): %w", err)
		}
	}
	t, err := cluster.Listen(newNoListener(), cluster.Config{
		Node: cfg.Node, Cluster: cfg.Cluster.Name, Peers: nodeAddresses(cfg), Certificates: keeper,
	})
	if err != nil {
		return err
	}
	defer t.Close()
	heard, said := time.Now(), ""
	say := func(text string) {
		if text != said {
			fmt.Fprintln(out, text)
			said = text
		}
	}
	for {
		r, err := askReplace(ctx, t, cfg, node)
		switch {
		case err != nil && time.Since(heard) > replacePatience:
			return err
		case err != nil:
			say(fmt.Sprintf("waiting: %v", err))
		case r.Refused != "":
			return errors.New(r.Refused)
		default:
			heard = time.Now()
			if say(r.String()); r.Done() {
				return nil
			}
		}
		select {
		case <-time.After(replaceAsks):
		case <-ctx.Done():
			return nil
		}
	}
}

// String says how far it is.
func (r *Replacement) String() string {
	node := r.Member.Node()
	switch all := len(r.Voting) + len(r.Copying) + len(r.Leaderless); {
	case r.Done():
		return fmt.Sprintf("node %s is in the place of the lost one, with all that it held", node)
	case len(r.Leaderless) > 0:
		return fmt.Sprintf("node %s has %d of %d groups; groups %v have no leader at the moment", node, len(r.Voting), all, r.Leaderless)
	default:
		return fmt.Sprintf("node %s has %d of %d groups; it is being brought up to date", node, len(r.Voting), all)
	}
}

// askReplace asks one node after the other until one answers.
func askReplace(ctx context.Context, t *cluster.Transport, cfg *configs.Config, node object.NodeID) (r *Replacement, err error) {
	ctx, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	req, err := json.Marshal(replaceRequest{Node: node})
	if err != nil {
		return nil, err
	}
	for _, n := range cfg.Cluster.Nodes {
		if n.Name == cfg.Node || n.Name == node {
			continue
		}
		var answer []byte
		if answer, err = t.Call(ctx, n.Name, methodReplace, req); err == nil {
			r = new(Replacement)
			return r, format.Unmarshal(answer, r)
		}
		if errors.As(err, new(*cluster.NotLeader)) {
			err = errors.New("the oracle has no leader: a majority of its nodes is needed to replace one")
		}
	}
	return nil, cmp.Or(err, errors.New("there is no other node to ask"))
}
