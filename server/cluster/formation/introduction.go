package formation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/node/version"
)

const (
	introduceTimeout     = 2 * time.Second
	maxIntroductionBytes = 4 << 20
)

// Introduction describes a node's identity and configuration to a peer.
type Introduction struct {
	Version int                  `json:"version"` // datadir.Identity.Format
	Node    membership.Applicant `json:"node"`
	Release string               `json:"release"`
	Started time.Time            `json:"started"`
	// Formed, Founders and Recoveries are copies of the fields of datadir.Identity.
	Formed     bool                     `json:"formed"`
	Founders   map[object.NodeID]string `json:"founders,omitempty"`
	Recoveries []string                 `json:"recoveries,omitempty"`
	// Settings is datadir.Identity.Founding if the node is formed, and otherwise its own configuration.
	Settings membership.Settings `json:"settings"`
	// Revision is the revision of the node's cluster record. Record is omitted unless the receiver is known to need it.
	Revision uint64           `json:"revision"`
	Record   *catalog.Cluster `json:"record,omitempty"`
	// Joining is true if the node is not formed, and takes no part in founding a cluster. Rejoining is true in addition
	// if that is because the node has discarded its damaged data.
	Joining   bool `json:"joining,omitempty"`
	Rejoining bool `json:"rejoining,omitempty"`
}

// introductionOf returns the parts of a node's introduction that do not depend on its process.
func introductionOf(id datadir.Identity, cfg *configs.Config) Introduction {
	own := Introduction{
		Version: id.Format, Node: id.Applicant(cfg), Release: version.String(),
		Formed: id.Formed, Founders: id.Founders, Recoveries: id.Recoveries, Settings: id.Founding, Revision: id.Record.Revision,
	}
	if !id.Formed {
		own.Settings = foundingSettings(cfg)
	}
	return own
}

// foundingSettings returns the settings with which the node would found a cluster.
func foundingSettings(cfg *configs.Config) membership.Settings {
	s := membership.Settings{Partitions: cfg.Partitions, RaftGroups: cfg.RaftGroups}
	for _, n := range cfg.Cluster.Nodes {
		if s.Nodes == nil {
			s.Nodes = make(map[object.NodeID]string)
		}
		s.Nodes[n.Name] = n.Address
	}
	return s
}

// chosenSettings is like foundingSettings, but omits the defaults.
func chosenSettings(cfg *configs.Config) membership.Settings {
	s := foundingSettings(cfg)
	if cfg.PartitionsIsDefault {
		s.Partitions = 0
	}
	return s
}

// decodeIntroduction decodes the introduction of a node, which must have a format version in common with this node.
func decodeIntroduction(node object.NodeID, b []byte) (other Introduction, err error) {
	if len(b) > maxIntroductionBytes {
		return other, fmt.Errorf("introduction of %d bytes is too large", len(b))
	}
	version := format.PeekVersion(b, "version")
	if version < format.MinVersion && format.PeekVersion(b, "node", "max_version") >= format.MinVersion {
		// A new data directory has the oldest version of its binary, until the node adopts the version of its cluster.
		version = format.MinVersion
	}
	if ofCluster := format.PeekVersion(b, "record", "version"); 0 < ofCluster && ofCluster < format.MinVersion {
		version = ofCluster
	}
	if err := format.Check(fmt.Sprintf("node %q", node), version); err != nil {
		return other, err
	}
	if err := format.Unmarshal(b, &other); err != nil {
		return other, fmt.Errorf("invalid introduction from node %q: %w", node, err)
	}
	return other, nil
}

// sharesHistory reports whether two nodes belong to the same cluster, and to the same side of its recoveries.
func (own *Introduction) sharesHistory(other *Introduction) bool {
	return own.Formed && other.Formed && maps.Equal(own.Founders, other.Founders) && slices.Equal(own.Recoveries, other.Recoveries)
}

// introductionFor returns this node's introduction. It includes the cluster record if other, which may be nil, needs it.
func (f *Formation) introductionFor(other *Introduction) Introduction {
	id := f.dir.Identity()
	own := introductionOf(id, f.cfg)
	if own.Started = f.started; !own.Formed {
		own.Joining, own.Rejoining = len(f.cfg.Join) > 0 || len(id.Founders) > 0, f.damaged != nil
		return own
	}
	record := f.members.Record()
	if own.Revision = record.Revision; other != nil && (!other.Formed || own.sharesHistory(other) && other.Revision < own.Revision) {
		own.Record = record
	}
	return own
}

// handleIntroduction checks a peer's introduction and replies with this node's.
func (f *Formation) handleIntroduction(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	other, err := decodeIntroduction(from, req)
	if err != nil {
		f.logMismatch(from, err)
		return nil, err
	}
	err = f.checkPeer(from, other)
	// A caller with a newer record may be a member that this node has not heard of yet, and will send the record next.
	if !datadir.IsWrong(err) && other.Revision <= f.members.Record().Revision {
		f.logMismatch(from, err)
	}
	return json.Marshal(f.introductionFor(&other))
}

// logMismatch logs why a member is rejected. Each reason is logged only once, because the peer keeps retrying.
func (f *Formation) logMismatch(from object.NodeID, err error) {
	if membership.Member(f.members.Record(), from) == nil {
		return // the caller logs the reason
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.mismatchReasons, from)
	} else if f.mismatchReasons[from] != err.Error() {
		f.mismatchReasons[from] = err.Error()
		f.log.Warn("peer cannot take part in the cluster", "peer", from, "reason", err)
	}
}

// errOtherCluster is wrapped by the error for a peer whose cluster has the same name as this node's, but other founders.
var errOtherCluster = errors.New("belongs to another cluster of the same name")

// checkPeer adopts the record and the address in a peer's introduction. It returns an error if the peer's identity or
// configuration conflicts with this node's.
func (f *Formation) checkPeer(from object.NodeID, other Introduction) error {
	own := f.introductionFor(nil)
	switch {
	case other.Node.Name != from:
		return fmt.Errorf("node %q has introduced itself as %q", from, other.Node.Name)
	case !own.Formed && (other.Formed || own.Joining || other.Joining):
		return nil // see enter
	case !own.Formed:
		return own.Settings.CheckEqual(from, other.Settings)
	case other.Formed && !maps.Equal(own.Founders, other.Founders):
		return fmt.Errorf("node %q at %s %w; if it has lost its data directory, start it with an empty one and with --join", from, other.Node.Address, errOtherCluster)
	case other.Formed && !own.sharesHistory(&other):
		return fmt.Errorf("node %q and this node are on different sides of a recovery; see the log of the node that was left behind", from)
	case other.Record != nil && other.Record.Revision <= f.lostRevision.Load() && membership.Member(f.members.Record(), from) != nil:
		// The members would otherwise keep returning a lost record to each other.
	case other.Formed && other.Record != nil:
		if err := f.adopt(other.Record); err != nil {
			return err
		}
	}
	switch n := membership.Member(f.members.Record(), from); {
	case n == nil:
		return fmt.Errorf("node %q is not a member of the cluster", from)
	case n.DataDirID == other.Node.DataDirID:
		f.members.Move(from, other.Node.Address)
		return nil
	case other.Rejoining:
		return fmt.Errorf("the data of node %q is damaged or outdated; it will rejoin as a new member", from)
	case !other.Formed:
		return fmt.Errorf("node %q has an empty data directory; if its previous one is permanently lost, run \"ssmr-server replace %s\"", from, from)
	}
	return fmt.Errorf("node %q has a different data directory than the cluster expects; see that node's log", from)
}

// ErrPeerUnreachable is returned by IntroduceTo if the call to the peer fails.
var ErrPeerUnreachable = errors.New("peer is unreachable")

// IntroduceTo exchanges introductions with a peer, and returns the peer's. Afterwards both nodes have the newer of their
// cluster records. The introduction is also returned with an error, unless that is ErrPeerUnreachable.
func (f *Formation) IntroduceTo(ctx context.Context, node object.NodeID) (other Introduction, err error) {
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	own := f.introductionFor(nil)
	if other, err = f.sendIntroduction(ctx, node, own); err != nil {
		return other, err
	}
	if err := f.checkNotSuperseded(other); err != nil {
		return other, err
	}
	err = f.checkPeer(node, other)
	if own = f.introductionFor(&other); other.Formed && own.Record != nil {
		if _, err := f.sendIntroduction(ctx, node, own); err != nil {
			return Introduction{}, err
		}
	}
	return other, err
}

// sendIntroduction calls a peer. If that fails, it visits the peer, which may not know this node, and then the address
// in cluster.nodes, to which the peer may have moved.
func (f *Formation) sendIntroduction(ctx context.Context, node object.NodeID, own Introduction) (Introduction, error) {
	req, err := json.Marshal(own)
	if err != nil {
		return Introduction{}, err
	}
	addresses := slices.Compact([]string{f.members.Addresses()[node], foundingSettings(f.cfg).Nodes[node]})
	addresses = slices.DeleteFunc(addresses, func(address string) bool { return address == "" })
	share := func(parts int) (context.Context, context.CancelFunc) { // leaves time for the second address
		deadline, _ := ctx.Deadline()
		return context.WithTimeout(ctx, time.Until(deadline)/time.Duration(max(parts, 1)))
	}
	for i, address := range addresses {
		attempt, cancel := share(len(addresses) - i)
		answer, err := []byte(nil), transport.ErrUnreachable
		if i == 0 && own.Formed {
			answer, err = f.transport.Call(attempt, node, rpc.MethodIntroduce, req)
		}
		if err != nil && attempt.Err() == nil {
			answer, err = f.transport.Visit(attempt, node, address, rpc.MethodIntroduce, req)
		}
		cancel()
		if err == nil {
			return decodeIntroduction(node, answer)
		} else if !own.Formed && errors.As(err, new(*transport.RejectedError)) { // the transport logs the rejections of calls
			f.logMismatch(node, err)
		}
	}
	return Introduction{}, ErrPeerUnreachable
}

// checkNotSuperseded stops this node for good if a peer's response shows that the cluster was recovered without it.
// The node could otherwise form a majority with other nodes that were left behind, and accept writes.
func (f *Formation) checkNotSuperseded(other Introduction) error {
	own := f.dir.Identity()
	if !own.Formed || !maps.Equal(own.Founders, other.Founders) || !predates(own.Recoveries, other.Recoveries) {
		return nil
	}
	err := errors.Join(datadir.SupersededError(f.dir.Path, f.cfg.Node), f.dir.Update(func(id *datadir.Identity) { id.Superseded = true }))
	f.expel(err)
	return err
}

// predates reports whether a data directory with the first list of recoveries was left behind by one in the second.
func predates(recoveries, others []string) bool {
	return len(recoveries) < len(others) && slices.Equal(recoveries, others[:len(recoveries)])
}
