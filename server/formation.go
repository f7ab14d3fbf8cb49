package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// methodIntroduce exchanges introductions between two nodes. Method numbers are part of the wire format, so never
// change them.
const methodIntroduce uint16 = 0x0301

const (
	introduceInterval    = 200 * time.Millisecond
	confirmTimeout       = 500 * time.Millisecond
	introduceTimeout     = 2 * time.Second
	formationLogInterval = 10 * time.Second
	maxIntroductionBytes = 1 << 20
)

// nodeIntroduction describes a node's identity and configuration to a peer.
type nodeIntroduction struct {
	Version    int                      `json:"version"`
	Node       object.NodeID            `json:"node"`
	DataDirID  string                   `json:"folder"` // nodeIdentity.DataDirID
	Formed     bool                     `json:"formed"`
	Founders   map[object.NodeID]string `json:"founders,omitempty"`
	Partitions int                      `json:"partitions"`
	Nodes      map[object.NodeID]string `json:"nodes"`
	Release    string                   `json:"release"`
	Started    time.Time                `json:"started"`
	// Members is a copy of nodeIdentity.Members.
	Members map[object.NodeID]replication.MemberID `json:"members,omitempty"`
	// Rejoining is true if the node has discarded its data and is waiting to rejoin as a new member. Such a node
	// takes no part in forming a new cluster.
	Rejoining bool `json:"rejoining,omitempty"`
	// Recoveries is a copy of nodeIdentity.Recoveries.
	Recoveries []string `json:"recoveries,omitempty"`
}

// introduction returns the parts of a node's introduction that do not depend on its process.
func (id nodeIdentity) introduction(cfg *configs.Config) nodeIntroduction {
	return nodeIntroduction{
		Version: format.Version, Node: cfg.Node, DataDirID: id.DataDirID, Formed: id.Formed, Founders: id.Founders,
		Partitions: cfg.Partitions, Nodes: nodeAddresses(cfg), Release: Version(), Members: id.Members, Recoveries: id.Recoveries,
	}
}

// decodeIntroduction decodes the introduction of a node, which must have this node's format version.
func decodeIntroduction(node object.NodeID, b []byte) (other nodeIntroduction, err error) {
	if err := format.Check(fmt.Sprintf("node %q", node), format.PeekVersion(b, "version")); err != nil {
		return other, err
	}
	if err := format.Unmarshal(b, &other); err != nil {
		return other, fmt.Errorf("invalid introduction from node %q: %w", node, err)
	}
	return other, nil
}

// clusterFormation forms a new cluster once all configured nodes have exchanged introductions, and afterwards
// reports the membership to peers.
//
// A node is rejected if its data directory is not the one that the cluster knows. With an empty directory it has
// forgotten the writes that it acknowledged, and its vote could cause them to be lost. Such a node waits until an
// operator replaces the old member (members.go).
type clusterFormation struct {
	cfg              *configs.Config
	dir              *dataDir
	transport        *cluster.Transport
	log              *slog.Logger
	started          time.Time
	setStartupStatus func(what string) // receives the reason why form is waiting; may be nil
	onReplaced       func(error)       // called if this node has been replaced

	mu              sync.Mutex // guards the fields below
	rejoining       bool       // this start began with a repair; see nodeIntroduction.Rejoining
	met             map[object.NodeID]nodeIntroduction
	mismatchReasons map[object.NodeID]string // last logged reason why each peer was rejected
}

func newClusterFormation(cfg *configs.Config, dir *dataDir, t *cluster.Transport, log *slog.Logger, started time.Time, replaced func(error)) *clusterFormation {
	f := &clusterFormation{onReplaced: replaced, cfg: cfg, dir: dir, transport: t, log: log, started: started, met: make(map[object.NodeID]nodeIntroduction), mismatchReasons: make(map[object.NodeID]string)}
	t.Handle(methodIntroduce, f.handleIntroduction)
	return f
}

// ownIntroduction returns this node's introduction.
func (f *clusterFormation) ownIntroduction() nodeIntroduction {
	f.mu.Lock()
	defer f.mu.Unlock()
	own := f.dir.identity().introduction(f.cfg)
	own.Started, own.Rejoining = f.started, f.rejoining && !own.Formed
	return own
}

// handleIntroduction checks a peer's introduction and replies with this node's.
func (f *clusterFormation) handleIntroduction(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req) > maxIntroductionBytes {
		return nil, fmt.Errorf("introduction of %d bytes is too large", len(req))
	}
	other, err := decodeIntroduction(from, req)
	if err != nil {
		f.logMismatch(from, err)
		return nil, err
	}
	// The caller may be a replacement member that this node has not heard of yet. Its identity then differs from the
	// expected one, but that is not worth a warning.
	successor := other.Members[from].Generation() > max(f.dir.identity().Members[from].Generation(), 1)
	other.Members = nil                                                               // trust replacements only in responses, not in unsolicited requests
	if err := f.checkAndRecordPeer(from, other); !isWrongDataDir(err) && !successor { // form reports a wrongDataDirError
		f.logMismatch(from, err)
	}
	return json.Marshal(f.ownIntroduction())
}

// logMismatch logs why a peer is rejected. Each reason is logged only once, because the peer keeps retrying.
func (f *clusterFormation) logMismatch(from object.NodeID, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.mismatchReasons, from)
	} else if f.mismatchReasons[from] != err.Error() {
		f.mismatchReasons[from] = err.Error()
		f.log.Warn("peer cannot take part in the cluster", "peer", from, "reason", err)
	}
}

// checkAndRecordPeer records a peer's introduction. It returns an error if the peer's identity or configuration
// conflicts with this node's.
func (f *clusterFormation) checkAndRecordPeer(from object.NodeID, other nodeIntroduction) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	own := f.dir.identity()
	formed := nodeIdentity{Founders: other.Founders, Members: other.Members}
	switch {
	case own.Formed && other.Formed && !slices.Equal(own.Recoveries, other.Recoveries):
		return fmt.Errorf("node %q and this node are on different sides of a recovery; see the log of the node that was left behind", from)
	case own.Formed && other.Formed && own.Founders[f.cfg.Node] == other.Founders[f.cfg.Node]:
		if err := f.updateMembers(other.Members); err != nil {
			return err
		}
		own = f.dir.identity()
	case other.Formed && formed.dataDirIDOf(f.cfg.Node) != own.DataDirID:
		return &wrongDataDirError{fmt.Sprintf("the cluster expects node %q to have a different data directory than %s, which is new or outdated; "+
			"start the node with its previous data directory, or, if that is permanently lost, run \"ssmr-server replace %s\" with this configuration",
			f.cfg.Node, f.dir.path, f.cfg.Node)}
	}
	switch {
	case other.Rejoining && own.dataDirIDOf(from) != other.DataDirID:
		return fmt.Errorf("the data of node %q is damaged or outdated; it will rejoin as a new member", from)
	case own.Formed && own.dataDirIDOf(from) != other.DataDirID && !other.Formed:
		return fmt.Errorf("node %q has an empty data directory; if its previous one is permanently lost, run \"ssmr-server replace %s\"", from, from)
	case own.Formed && own.dataDirIDOf(from) != other.DataDirID:
		return fmt.Errorf("node %q has a different data directory than the cluster expects; see that node's log", from)
	case !maps.Equal(other.Nodes, nodeAddresses(f.cfg)):
		return fmt.Errorf("node configurations differ: on %q, cluster.nodes are %v, but here they are %v", from, other.Nodes, nodeAddresses(f.cfg))
	case !own.Formed && !other.Formed && other.Partitions != f.cfg.Partitions:
		return fmt.Errorf("node configurations differ: on %q, partitions is %d, but here it is %d", from, other.Partitions, f.cfg.Partitions)
	}
	f.met[from] = other
	return nil
}

// updateMembers persists newly learned replacement members. It returns an error if this node has been replaced.
func (f *clusterFormation) updateMembers(members map[object.NodeID]replication.MemberID) error {
	own := f.dir.identity()
	if own.mergeMembers(members) {
		if err := f.dir.updateIdentity(func(id *nodeIdentity) { id.mergeMembers(members) }); err != nil {
			return err
		}
	}
	if own.dataDirIDOf(f.cfg.Node) != own.DataDirID {
		err := errReplaced(f.dir.path, f.cfg.Node)
		f.onReplaced(err)
		return err
	}
	return nil
}

// form waits until the cluster is formed and this node is a member. It does not wait for peers if the cluster was
// formed earlier or has only this node.
func (f *clusterFormation) form(ctx context.Context) error {
	if f.dir.identity().Formed {
		return f.checkNotReplaced(ctx)
	}
	logged, rejected := time.Now(), false
	for {
		missing, err := f.introduceToAll(ctx)
		waits, pause := fmt.Sprintf("waiting for the other nodes to form the cluster: %v", missing), introduceInterval
		switch {
		case f.dir.identity().Formed:
			return nil
		case isWrongDataDir(err):
			waits, pause = fmt.Sprintf("waiting to replace the lost node (ssmr-server replace %s)", f.cfg.Node), time.Second
			if !rejected {
				f.log.Warn("the cluster has rejected this node", "reason", err)
				rejected = true
			}
		case err != nil:
			return err
		case len(missing) == 0:
			return f.markFormed()
		case time.Since(logged) > formationLogInterval:
			f.log.Info("waiting for the other nodes to form the cluster", "missing", missing)
			logged = time.Now()
		}
		if f.setStartupStatus != nil {
			f.setStartupStatus(waits)
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// checkNotReplaced asks the reachable peers whether this node has been replaced, and returns an error if so.
func (f *clusterFormation) checkNotReplaced(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	answers := make(chan error, len(f.cfg.Cluster.Nodes))
	for _, n := range f.cfg.Cluster.Nodes {
		go func() {
			var err error
			if n.Name != f.cfg.Node {
				_, err = f.introduceTo(ctx, n.Name)
			}
			answers <- err
		}()
	}
	for range f.cfg.Cluster.Nodes {
		if err := <-answers; isWrongDataDir(err) {
			return err
		}
	}
	return nil
}

// introduceToAll introduces this node to each peer, and returns the peers that are unreachable or are waiting to
// rejoin. It returns an error for an incompatible peer. If a peer reports a formed cluster that includes this node,
// this node joins that cluster and introduceToAll returns early.
func (f *clusterFormation) introduceToAll(ctx context.Context) (missing []object.NodeID, err error) {
	for _, n := range f.cfg.Cluster.Nodes {
		if n.Name == f.cfg.Node {
			continue
		}
		switch other, met := f.introduceTo(ctx, n.Name); {
		case met == nil && other.Formed:
			return nil, f.join(other)
		case errors.Is(met, errPeerUnreachable), other.Rejoining:
			missing = append(missing, n.Name)
		case isWrongDataDir(met):
			err = met // another peer may have newer membership
		case met != nil:
			return nil, met
		}
	}
	return missing, err
}

// join adopts the membership of an already formed cluster from a peer's introduction.
func (f *clusterFormation) join(other nodeIntroduction) error {
	defer func() { f.transport.SetEpoch(f.dir.identity().epoch()) }()
	return f.dir.updateIdentity(func(own *nodeIdentity) {
		own.Founders, own.Formed, own.Recoveries = other.Founders, true, other.Recoveries
		own.mergeMembers(other.Members)
		if generation := own.member(f.cfg.Node).Generation(); generation > 1 {
			// Partitions remember the previous member's incarnation and reject commands that carry a lower one, so
			// the new member must start above it.
			own.Incarnation += generation << 32
			f.log.Info("this node has joined as a new member and is copying the data", "member", own.member(f.cfg.Node))
		}
	})
}

// errPeerUnreachable is returned by introduceTo if the call to the peer fails.
var errPeerUnreachable = errors.New("peer is unreachable")

// introduceTo sends this node's introduction to a peer, and returns the peer's introduction.
func (f *clusterFormation) introduceTo(ctx context.Context, node object.NodeID) (other nodeIntroduction, err error) {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	req, err := json.Marshal(f.ownIntroduction())
	if err != nil {
		return other, err
	}
	answer, err := f.transport.Call(ctx, node, methodIntroduce, req)
	if err != nil {
		return other, errPeerUnreachable
	}
	if other, err = decodeIntroduction(node, answer); err != nil {
		return other, err
	}
	if err := f.checkNotSuperseded(other); err != nil {
		return other, err
	}
	return other, f.checkAndRecordPeer(node, other)
}

// checkNotSuperseded stops this node for good if a peer's response shows that the cluster was recovered without it.
// The node could otherwise form a majority with other nodes that were left behind, and accept writes.
func (f *clusterFormation) checkNotSuperseded(other nodeIntroduction) error {
	own := f.dir.identity()
	if !own.Formed || !maps.Equal(own.Founders, other.Founders) || !predates(own.Recoveries, other.Recoveries) {
		return nil
	}
	err := errors.Join(errSuperseded(f.dir.path, f.cfg.Node), f.dir.updateIdentity(func(id *nodeIdentity) { id.Superseded = true }))
	f.onReplaced(err)
	return err
}

// markFormed persists the founding members, so that later starts do not wait for peers.
func (f *clusterFormation) markFormed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	founders := map[object.NodeID]string{f.cfg.Node: f.dir.identity().DataDirID}
	for node, other := range f.met {
		founders[node] = other.DataDirID
	}
	if err := f.dir.updateIdentity(func(id *nodeIdentity) { id.Founders, id.Formed = founders, true }); err != nil {
		return err
	}
	if len(founders) > 1 {
		f.log.Info("cluster formed", "nodes", slices.Sorted(maps.Keys(founders)))
	}
	return nil
}

// nodeAddresses returns the cluster address of each configured node.
func nodeAddresses(cfg *configs.Config) map[object.NodeID]string {
	out := make(map[object.NodeID]string, len(cfg.Cluster.Nodes))
	for _, n := range cfg.Cluster.Nodes {
		out[n.Name] = n.Address
	}
	return out
}
