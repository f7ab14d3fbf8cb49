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
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// methodMeet is how nodes meet before they form a cluster. On the wire: append only.
const methodMeet uint16 = 0x0301

const (
	meetInterval   = 200 * time.Millisecond
	confirmTimeout = 500 * time.Millisecond
	meetTimeout    = 2 * time.Second
	meetLogs       = 10 * time.Second
	maxMeetBytes   = 1 << 20
)

// introduction is what a node says of itself to another one.
type introduction struct {
	Version    int                      `json:"version"`
	Node       object.NodeID            `json:"node"`
	Folder     string                   `json:"folder"` // identity.Folder
	Formed     bool                     `json:"formed"`
	Founders   map[object.NodeID]string `json:"founders,omitempty"`
	Partitions int                      `json:"partitions"`
	Nodes      map[object.NodeID]string `json:"nodes"`
	Release    string                   `json:"release"`
	Started    time.Time                `json:"started"`
	// Members is identity.Members.
	Members map[object.NodeID]replication.MemberID `json:"members,omitempty"`
	// Rejoining says that the node has given up its data and waits to replace its former self. It takes no part in
	// forming a new cluster.
	Rejoining bool `json:"rejoining,omitempty"`
}

// decodeIntroduction decodes the introduction of a node, which must have this node's format version.
func decodeIntroduction(node object.NodeID, b []byte) (other introduction, err error) {
	if err := format.Check(fmt.Sprintf("node %q", node), format.PeekVersion(b, "version")); err != nil {
		return other, err
	}
	if err := format.Unmarshal(b, &other); err != nil {
		return other, fmt.Errorf("invalid introduction from node %q: %w", node, err)
	}
	return other, nil
}

// formation forms a new cluster when all of its nodes have met, and afterwards
// tells nodes whom the cluster consists of. A node whose folder is not the one that it
// is known by is turned away: with an empty folder it would have forgotten what it had
// acknowledged, and its vote could undo that. An empty one waits until an operator puts
// it in the place of the old one (members.go).
type formation struct {
	cfg       *configs.Config
	dir       *dataDir
	transport *cluster.Transport
	log       *slog.Logger
	started   time.Time
	waits     func(what string) // is told what form waits for; nil: nobody is
	replaced  func(error)       // is told that this node has been replaced

	mu        sync.Mutex // guards what follows, and dir.identity
	rejoining bool       // this start began with a repair; see introduction.Rejoining
	met       map[object.NodeID]introduction
	misfits   map[object.NodeID]string // why nodes do not fit, as was logged
}

func newFormation(cfg *configs.Config, dir *dataDir, t *cluster.Transport, log *slog.Logger, started time.Time, replaced func(error)) *formation {
	f := &formation{replaced: replaced, cfg: cfg, dir: dir, transport: t, log: log, started: started, met: make(map[object.NodeID]introduction), misfits: make(map[object.NodeID]string)}
	t.Handle(methodMeet, f.meet)
	return f
}

// introduce says who this node is.
func (f *formation) introduce() introduction {
	f.mu.Lock()
	defer f.mu.Unlock()
	id := f.dir.identity
	return introduction{
		Version: format.Version, Node: f.cfg.Node, Folder: id.Folder, Formed: id.Formed, Founders: maps.Clone(id.Founders),
		Partitions: f.cfg.Partitions, Nodes: nodeAddresses(f.cfg), Release: Version(), Started: f.started,
		Members: maps.Clone(id.Members), Rejoining: f.rejoining && !id.Formed,
	}
}

// meet answers another node's introduction with the own one.
func (f *formation) meet(_ context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req) > maxMeetBytes {
		return nil, fmt.Errorf("introduction of %d bytes", len(req))
	}
	other, err := decodeIntroduction(from, req)
	if err != nil {
		f.logMisfit(from, err)
		return nil, err
	}
	// A new member may call before this node has learned of the replacement. That is not worth a warning.
	successor := other.Members[from].Generation() > max(f.members()[from].Generation(), 1)
	other.Members = nil                                                    // who has been replaced is learnt from nodes that were asked, and not from whoever calls
	if err := f.remember(from, other); !isFolderError(err) && !successor { // form reports a folderError
		f.logMisfit(from, err)
	}
	return json.Marshal(f.introduce())
}

// logMisfit logs why a node does not fit, once: it may come again and again.
func (f *formation) logMisfit(from object.NodeID, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		delete(f.misfits, from)
	} else if f.misfits[from] != err.Error() {
		f.misfits[from] = err.Error()
		f.log.Warn("peer cannot take part in the cluster", "peer", from, "reason", err)
	}
}

// remember takes note of another node, and says why it does not fit with this one.
func (f *formation) remember(from object.NodeID, other introduction) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	own := &f.dir.identity
	formed := identity{Founders: other.Founders, Members: other.Members}
	switch {
	case own.Formed && other.Formed && own.Founders[f.cfg.Node] == other.Founders[f.cfg.Node]:
		if err := f.learn(other.Members); err != nil {
			return err
		}
	case other.Formed && formed.folder(f.cfg.Node) != own.Folder:
		return &folderError{fmt.Sprintf("the cluster was formed with another data folder of node %q than %s, which is new or of another time; "+
			"start the node with the folder that it had, or, if that is lost for good, run \"ssmr-server replace %s\" with this configuration",
			f.cfg.Node, f.dir.path, f.cfg.Node)}
	}
	switch {
	case other.Rejoining && own.folder(from) != other.Folder:
		return fmt.Errorf("the data of node %q is damaged or outdated; it will rejoin as a new member", from)
	case own.Formed && own.folder(from) != other.Folder && !other.Formed:
		return fmt.Errorf("node %q has an empty data directory; if its previous one is permanently lost, run \"ssmr-server replace %s\"", from, from)
	case own.Formed && own.folder(from) != other.Folder:
		return fmt.Errorf("node %q has a different data directory than the cluster expects; see that node's log", from)
	case !maps.Equal(other.Nodes, nodeAddresses(f.cfg)):
		return fmt.Errorf("nodes are configured differently: %q says cluster.nodes are %v, here they are %v", from, other.Nodes, nodeAddresses(f.cfg))
	case !own.Formed && !other.Formed && other.Partitions != f.cfg.Partitions:
		return fmt.Errorf("nodes are configured differently: %q says partitions is %d, here it is %d", from, other.Partitions, f.cfg.Partitions)
	}
	f.met[from] = other
	return nil
}

// learn takes note of members that have taken the places of others. A node that has been replaced
// itself is told by the error.
func (f *formation) learn(members map[object.NodeID]replication.MemberID) error {
	own := &f.dir.identity
	if own.learn(members) {
		if err := f.dir.writeIdentity(); err != nil {
			return err
		}
	}
	if own.folder(f.cfg.Node) != own.Folder {
		err := errReplaced(f.dir.path, f.cfg.Node)
		f.replaced(err)
		return err
	}
	return nil
}

// members returns what identity.Members has.
func (f *formation) members() map[object.NodeID]replication.MemberID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.dir.identity.Members)
}

// form returns when the cluster is formed and this node is a member of it: at once where that
// was so before, and where this node is the only one.
func (f *formation) form(ctx context.Context) error {
	if f.dir.identity.Formed {
		return f.confirm(ctx)
	}
	logged, refused := time.Now(), false
	for {
		missing, err := f.meetAll(ctx)
		waits, pause := fmt.Sprintf("waiting for the other nodes to form the cluster: %v", missing), meetInterval
		switch {
		case f.dir.identity.Formed:
			return nil
		case isFolderError(err):
			waits, pause = fmt.Sprintf("waiting until it is put in the place of the lost one (ssmr-server replace %s)", f.cfg.Node), time.Second
			if !refused {
				f.log.Warn("this node is not let into the cluster", "reason", err)
				refused = true
			}
		case err != nil:
			return err
		case len(missing) == 0:
			return f.formed()
		case time.Since(logged) > meetLogs:
			f.log.Info("waiting for the other nodes to form the cluster", "missing", missing)
			logged = time.Now()
		}
		if f.waits != nil {
			f.waits(waits)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// confirm asks the nodes that can be reached whether this one has been replaced.
func (f *formation) confirm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	answers := make(chan error, len(f.cfg.Cluster.Nodes))
	for _, n := range f.cfg.Cluster.Nodes {
		go func() {
			var err error
			if n.Name != f.cfg.Node {
				_, err = f.visit(ctx, n.Name)
			}
			answers <- err
		}()
	}
	for range f.cfg.Cluster.Nodes {
		if err := <-answers; isFolderError(err) {
			return err
		}
	}
	return nil
}

// meetAll introduces this node to those that it has not met, and returns who is
// still missing. A node that does not fit is an error. It ends where a node says that the cluster
// is formed, with this node.
func (f *formation) meetAll(ctx context.Context) (missing []object.NodeID, err error) {
	for _, n := range f.cfg.Cluster.Nodes {
		if n.Name == f.cfg.Node {
			continue
		}
		switch other, met := f.visit(ctx, n.Name); {
		case met == nil && other.Formed:
			return nil, f.join(other)
		case errors.Is(met, errNotMet), other.Rejoining:
			missing = append(missing, n.Name)
		case isFolderError(met):
			err = met // another node may know better
		case met != nil:
			return nil, met
		}
	}
	return missing, err
}

// join makes this node a member of a cluster that is formed, as another node has told.
func (f *formation) join(other introduction) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	own := &f.dir.identity
	own.Founders, own.Formed = other.Founders, true
	own.learn(other.Members)
	if generation := own.member(f.cfg.Node).Generation(); generation > 1 {
		// The partitions know how often the one before had started, and refuse what is older.
		own.Incarnation += generation << 32
		f.log.Info("this node has joined as a new member and is copying the data", "member", own.member(f.cfg.Node))
	}
	return f.dir.writeIdentity()
}

// errNotMet says that a node could not be reached.
var errNotMet = errors.New("node was not met")

// visit introduces this node to another one, and returns how that one answers.
func (f *formation) visit(ctx context.Context, node object.NodeID) (other introduction, err error) {
	ctx, cancel := context.WithTimeout(ctx, meetTimeout)
	defer cancel()
	req, err := json.Marshal(f.introduce())
	if err != nil {
		return other, err
	}
	answer, err := f.transport.Call(ctx, node, methodMeet, req)
	if err != nil {
		return other, errNotMet
	}
	if other, err = decodeIntroduction(node, answer); err != nil {
		return other, err
	}
	return other, f.remember(node, other)
}

// formed notes whom the cluster consists of, so that this node does not wait again.
func (f *formation) formed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	founders := map[object.NodeID]string{f.cfg.Node: f.dir.identity.Folder}
	for node, other := range f.met {
		founders[node] = other.Folder
	}
	f.dir.identity.Founders = founders
	f.dir.identity.Formed = true
	if err := f.dir.writeIdentity(); err != nil {
		return err
	}
	if len(founders) > 1 {
		f.log.Info("cluster formed", "nodes", slices.Sorted(maps.Keys(founders)))
	}
	return nil
}

// nodeAddresses returns the cluster port of each configured node.
func nodeAddresses(cfg *configs.Config) map[object.NodeID]string {
	out := make(map[object.NodeID]string, len(cfg.Cluster.Nodes))
	for _, n := range cfg.Cluster.Nodes {
		out[n.Name] = n.Address
	}
	return out
}
