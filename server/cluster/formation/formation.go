package formation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

const (
	introduceInterval = 200 * time.Millisecond
	// greetTimeout limits how long a restarting node waits for its peers' introductions. With TLS, they take four
	// round trips.
	greetTimeout         = 1500 * time.Millisecond
	formationLogInterval = 10 * time.Second
)

// Startup is the progress of the node's start, as clients see it. See sessions.Port.
type Startup interface {
	SetStartupStatus(what string)
	Serving() bool
}

// Dependencies are the parts of a node that a Formation uses.
type Dependencies struct {
	Dir     *datadir.Dir
	Peers   *rpc.Peers
	Startup Startup
	Started time.Time
	Fail    func(error) // stops the node
	Logger  *slog.Logger
}

// Formation founds a cluster with the nodes in cluster.nodes, or joins one. Afterwards it exchanges the member list with
// peers.
type Formation struct {
	cfg       *configs.Config
	dir       *datadir.Dir
	members   *membership.List
	transport *transport.Transport
	startup   Startup
	started   time.Time
	fail      func(error)
	log       *slog.Logger

	damaged  *datadir.Identity // the identity that this start gives up in a repair, or nil; see RejoinAfterFault
	informed []object.NodeID
	// lostRevision is the revision of the last record that the oracle turned out to have lost, or 0.
	lostRevision atomic.Uint64

	mu              sync.Mutex               // guards mismatchReasons
	mismatchReasons map[object.NodeID]string // last logged reason why each peer was rejected
}

// New starts answering the introductions of other nodes.
func New(cfg *configs.Config, deps Dependencies) (*Formation, error) {
	f := &Formation{
		cfg: cfg, dir: deps.Dir, members: deps.Peers.Members, transport: deps.Peers.Transport, startup: deps.Startup, started: deps.Started,
		fail: deps.Fail, log: deps.Logger, mismatchReasons: make(map[object.NodeID]string),
	}
	if err := f.assumeNextIdentity(); err != nil {
		return nil, err
	}
	f.transport.Handle(rpc.MethodIntroduce, f.handleIntroduction)
	return f, nil
}

// Informed returns the peers that had this node in their member lists when Form returned.
func (f *Formation) Informed() []object.NodeID { return f.informed }

// expel stops a node that has been replaced or removed. It does not wait, because the caller may hold a lock that fail
// needs.
func (f *Formation) expel(err error) { go f.fail(err) }

// InitialMembers returns the member list with which a node starts. Before the node belongs to a cluster, that has only
// the names and addresses in its configuration.
func InitialMembers(cfg *configs.Config, id datadir.Identity) *membership.List {
	if len(id.Record.Nodes) > 0 {
		return membership.NewList(cfg.Node, &id.Record)
	}
	expected := []membership.Applicant{id.Applicant(cfg)}
	for _, n := range cfg.Cluster.Nodes {
		if n.Name != cfg.Node {
			expected = append(expected, membership.Applicant{Name: n.Name, Address: n.Address})
		}
	}
	return membership.NewList(cfg.Node, &catalog.Cluster{Nodes: membership.Found(expected, time.Now())})
}

// Form waits until this node is a member of a cluster, introduces it to the other members, and checks its settings. It
// does not wait for peers if the node was a member before.
func (f *Formation) Form(ctx context.Context) error {
	if f.dir.Identity().Formed {
		if err := f.checkSeeds(ctx); err != nil {
			return err
		}
		return f.greetPeers(ctx, greetTimeout)
	}
	if err := f.becomeMember(ctx); err != nil {
		return err
	}
	return f.greetPeers(ctx, introduceTimeout)
}

// waitingError says why an attempt to become a member has to be repeated.
type waitingError struct {
	what   string
	reason error
}

func (e *waitingError) Error() string { return fmt.Sprintf("%s: %v", e.what, e.reason) }

// becomeMember waits until this node has founded or entered a cluster.
func (f *Formation) becomeMember(ctx context.Context) error {
	attempt, failure := f.meetPeers, "could not form the cluster"
	if id := f.dir.Identity(); len(f.cfg.Join) > 0 && len(id.Founders) == 0 {
		attempt, failure = f.requestJoin, "could not join the cluster"
	} else if id.Join == datadir.JoinPending {
		return fmt.Errorf("data directory %s has asked to join a cluster, which may have admitted it; start the node with --join again", f.dir.Path)
	}
	nextLog, rejected := time.Now().Add(formationLogInterval), false
	if len(f.cfg.Join) > 0 {
		nextLog = time.Now()
	}
	for {
		err, pause := attempt(ctx), introduceInterval
		switch waiting, waits := errors.AsType[*waitingError](err); {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case datadir.IsWrong(err):
			f.startup.SetStartupStatus(fmt.Sprintf("waiting to replace the lost node (ssmr-server replace %s)", f.cfg.Node))
			if pause = time.Second; !rejected {
				f.log.Warn("the cluster has rejected this node", "reason", err)
				rejected = true
			}
		case !waits:
			return fmt.Errorf("%s: %w", failure, err)
		default:
			f.startup.SetStartupStatus(waiting.what) // clients have not logged in, so the reason is only logged
			if time.Now().After(nextLog) {
				f.log.Info(waiting.what, "reason", waiting.reason)
				nextLog = time.Now().Add(formationLogInterval)
			}
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// meetPeers introduces this node, which is not formed, to each peer. It enters their cluster if they have one, and
// founds one if all of them are new.
func (f *Formation) meetPeers(ctx context.Context) error {
	var missing []object.NodeID
	var rejection error
	founders := []membership.Applicant{f.dir.Identity().Applicant(f.cfg)}
	for _, peer := range f.members.Peers() {
		switch other, err := f.IntroduceTo(ctx, peer); {
		case errors.Is(err, ErrPeerUnreachable), other.Joining:
			missing = append(missing, peer)
		case err != nil:
			return err
		case !other.Formed:
			founders = append(founders, other.Node)
		default:
			if rejection = f.enter(other); !datadir.IsWrong(rejection) { // otherwise another peer may have a newer record
				return rejection
			}
		}
	}
	switch {
	case rejection != nil:
		return rejection
	case len(missing) > 0 || f.introductionFor(nil).Joining:
		return &waitingError{"waiting for the other nodes to form the cluster", fmt.Errorf("nodes %v are missing", missing)}
	}
	return f.found(founders)
}

// found stores the founders of a new cluster, so that later starts do not wait for peers.
func (f *Formation) found(founders []membership.Applicant) error {
	if len(founders) > membership.MaxMembers {
		return fmt.Errorf("a cluster can have at most %d nodes", membership.MaxMembers)
	}
	ids := make(map[object.NodeID]string)
	for _, a := range founders {
		ids[a.Name] = a.DataDirID
	}
	record := &catalog.Cluster{Nodes: membership.Found(founders, time.Now())}
	if err := f.markFormed(Introduction{Founders: ids, Settings: foundingSettings(f.cfg), Record: record}); err != nil {
		return err
	}
	if len(founders) > 1 {
		f.log.Info("cluster formed", "nodes", slices.Sorted(maps.Keys(ids)))
	}
	return nil
}

// checkListed returns an error unless the record in a member's response lists this node with its data directory.
func (f *Formation) checkListed(other Introduction) error {
	own := f.dir.Identity()
	if other.Record == nil || len(own.Founders) > 0 && !maps.Equal(own.Founders, other.Founders) {
		return &waitingError{"waiting for the other nodes", fmt.Errorf("node %q %w", other.Node.Name, errOtherCluster)}
	}
	switch n := other.Record.Node(f.cfg.Node); {
	case n != nil && n.State == catalog.NodeRemoved && n.DataDirID == own.DataDirID:
		return errors.New(datadir.RemovedError(f.dir.Path, f.cfg.Node).Error()) // the node would wait if datadir.IsWrong were true
	case n == nil || n.State == catalog.NodeRemoved:
		return fmt.Errorf("node %q belongs to a running cluster of the nodes %v; to add this node, start it with --join %s and without cluster.nodes",
			other.Node.Name, other.Record.Members(), other.Node.Address)
	case n.DataDirID != own.DataDirID:
		return datadir.UnexpectedError(f.dir.Path, f.cfg.Node)
	}
	return nil
}

// enter makes this node a member of a peer's cluster, if the peer's record lists it.
func (f *Formation) enter(other Introduction) error {
	if err := f.checkListed(other); err != nil {
		return err
	}
	if err := f.markFormed(other); err != nil {
		return err
	}
	if other.Founders[f.cfg.Node] != f.dir.Identity().DataDirID {
		f.log.Info("this node has joined as a new member", "nodes", len(f.members.Names()), "generation", other.Record.Node(f.cfg.Node).Generation)
	}
	return nil
}

// markFormed stores the cluster that an introduction describes as this node's.
func (f *Formation) markFormed(of Introduction) error {
	f.members.Reset(of.Record, func(*catalog.Cluster) bool { return true })
	err := f.dir.Update(func(id *datadir.Identity) {
		id.Formed, id.Join, id.Founders, id.Founding, id.Recoveries, id.Record = true, "", of.Founders, of.Settings, of.Recoveries, *of.Record
		id.RaiseIncarnation()
	})
	f.transport.SetEpoch(f.dir.Identity().Epoch())
	return err
}

// introduceToAll calls IntroduceTo for all peers concurrently, and returns the results in the order of the peers.
func (f *Formation) introduceToAll(ctx context.Context, timeout time.Duration) (peers []object.NodeID, others []Introduction, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	peers = f.members.Peers()
	others, errs = make([]Introduction, len(peers)), make([]error, len(peers))
	var all sync.WaitGroup
	for i, peer := range peers {
		all.Go(func() { others[i], errs[i] = f.IntroduceTo(ctx, peer) })
	}
	all.Wait()
	return peers, others, errs
}

// Reintroduce exchanges introductions with all peers that can be reached.
func (f *Formation) Reintroduce(ctx context.Context) { f.introduceToAll(ctx, introduceTimeout) }

// greetPeers exchanges introductions with the members that answer in time. It returns an error if this node is no
// longer a member, or if its settings contradict the cluster.
func (f *Formation) greetPeers(ctx context.Context, timeout time.Duration) error {
	peers, others, errs := f.introduceToAll(ctx, timeout)
	id, settings, foreign := f.dir.Identity(), chosenSettings(f.cfg), 0
	var contradiction error
	for i, err := range errs {
		switch {
		case datadir.IsWrong(err):
			return err
		case errors.Is(err, errOtherCluster):
			foreign++
		case err == nil:
			f.informed = append(f.informed, peers[i])
			if contradiction == nil {
				contradiction = settings.CheckAddress(peers[i], others[i].Node.Address, id.Founding, id.Accepted)
			}
		}
	}
	if 2*foreign > len(peers)+1 {
		return fmt.Errorf("data directory %s and most of the nodes %v belong to different clusters of the same name; start the node with its own data directory", f.dir.Path, peers)
	}
	if err := settings.Check(f.members.Record(), id.Founding, id.Accepted); err != nil {
		return err
	} else if contradiction != nil {
		return contradiction
	}
	if err := membership.Register(f.members.Record().Clone(), id.Applicant(f.cfg)); err != nil {
		return err
	}
	return f.dir.Update(func(id *datadir.Identity) { id.Accepted = settings })
}

// adopt makes a record this node's member list if it is newer. It returns an error if the node is no longer a member.
func (f *Formation) adopt(record *catalog.Cluster) error {
	if f.members.Adopt(record) {
		f.storeMembers()
	}
	err := datadir.CheckMembership(f.members.Record(), f.dir.Identity(), f.dir.Path)
	if err != nil {
		f.expel(err)
	}
	return err
}

// storeMembers copies the member list to the identity file. A failure is harmless, because peers update a stale list.
func (f *Formation) storeMembers() {
	if err := f.dir.Update(func(id *datadir.Identity) { id.Record = *f.members.Record() }); err != nil {
		f.log.Warn("could not record the cluster's members", "reason", err)
	}
}

// InitialCluster returns the cluster record and the partitions of a new cluster.
func (f *Formation) InitialCluster() (*catalog.Cluster, []catalog.Partition) {
	c := &catalog.Cluster{Revision: 1, Version: format.Supported().Max, Settings: catalog.DefaultClusterSettings(0), Nodes: f.members.Record().Nodes}
	for _, founder := range c.Nodes {
		c.Version = min(c.Version, founder.MaxVersion)
	}
	// The founders start the oracle before they share a record, so its nodes depend on nothing but their names.
	names := c.Members()
	oracle := names[:min(len(names), c.Settings.ReplicationFactor)]
	return c, allocator.InitialLayout(c, oracle, chosenSettings(f.cfg).Partitions, f.cfg.RaftGroups)
}
