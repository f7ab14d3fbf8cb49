package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

// Survivor holds the stores of a surviving node, after replication.Reconcile.
type Survivor struct {
	Node       object.NodeID
	Record     *catalog.Cluster // the copy in its identity file
	State, Log *storage.Store
}

// Config is the input of Rebuild.
type Config struct {
	// Survivors lists the surviving nodes. The first one receives the result. Rebuild changes the stores of all.
	Survivors []Survivor
	// DataDirID identifies the first survivor's data directory.
	DataDirID string
	// MemberID returns the Raft member ID of a replica.
	MemberID func(*catalog.Cluster, catalog.Replica) replication.MemberID
	// SequenceGap is the number of values that each sequence skips.
	SequenceGap int64
	// Scratch is an empty store for temporary data.
	Scratch *storage.Store
}

// Group describes the replica from which a Raft group was rebuilt.
type Group struct {
	ID   object.RaftGroupID
	From object.NodeID
	replication.LogEnd
	Partitions []object.PartitionID
	Replicas   []object.NodeID
	// Adopted is true if the first survivor held no replica of the Raft group. It has taken the place of node From.
	Adopted bool
}

// Report describes what Rebuild kept and lost.
type Report struct {
	Cluster *catalog.Cluster // the new cluster record
	Groups  []Group          // ordered by ID
	// Committed and Aborted count the unfinished transactions by their outcome. Doubtful counts those among them that
	// a participant has no record of. Such a transaction may have taken effect in only some partitions.
	Committed, Aborted, Doubtful int
	// Altered and Emptied name the tables with a schema change that only some Raft groups remember. See
	// state.TableDamage.
	Altered, Emptied []string
	// RepairedCopies names the reference tables whose copies differed from their originals.
	RepairedCopies []string
	// Duplicates counts the objects and placement groups that several partitions had.
	Duplicates int
	// LostInMoves counts, for each table, the objects or placement groups that had left one partition and whose
	// arrival in another was lost.
	LostInMoves map[string]int
	// Invalidated lists the consumers of the change log that were valid before.
	Invalidated []changelog.Consumer
}

// rebuilder holds the state of one call of Rebuild.
type rebuilder struct {
	Config
	report     Report
	oracle     *oraclestate.Offline
	partitions map[object.PartitionID]*state.Offline
}

// Rebuild makes the first survivor the only voter of all Raft groups. After an error, the stores are unusable.
func Rebuild(cfg Config) (*Report, error) {
	r := &rebuilder{Config: cfg, partitions: make(map[object.PartitionID]*state.Offline)}
	if err := r.restoreGroups(); err != nil {
		return nil, err
	}
	clock := object.SchemaVersion(r.oracle.Clock())
	if err := r.oracle.SkipIssued(cfg.SequenceGap); err != nil {
		return nil, err
	}
	if len(r.report.Groups) > 1 {
		all, err := r.openAddedPartitions()
		if err != nil {
			return nil, fmt.Errorf("could not open the newest partitions: %w", err)
		}
		if err := r.finishTransactions(); err != nil {
			return nil, fmt.Errorf("could not finish the prepared transactions: %w", err)
		}
		if err := r.resetSlots(all); err != nil {
			return nil, fmt.Errorf("could not assign the hash slots: %w", err)
		}
		if err := r.resetTables(clock); err != nil {
			return nil, fmt.Errorf("could not install the catalog's tables: %w", err)
		}
		if err := r.rebuildDirectory(); err != nil {
			return nil, fmt.Errorf("could not rebuild the directory: %w", err)
		}
		if err := r.resetCopies(); err != nil {
			return nil, fmt.Errorf("could not repair the copies of reference tables: %w", err)
		}
	}
	r.report.Invalidated = slices.DeleteFunc(r.oracle.Consumers(), func(c changelog.Consumer) bool { return c.Lost != "" || c.Start == 0 })
	if err := r.oracle.ResetChangeLog("the cluster was recovered after the loss of a majority"); err != nil {
		return nil, fmt.Errorf("could not reset the change log: %w", err)
	}
	return &r.report, r.restartGroups()
}

func (s Survivor) replica(group object.RaftGroupID) replication.OfflineReplica {
	return replication.OfflineReplica{Group: group, State: s.State, Log: s.Log}
}

// recoveryEntry returns the position of the imaginary log entry that makes the changes of a recovery.
func (g *Group) recoveryEntry() replication.Entry {
	return replication.Entry{Index: g.Index + 1, Term: g.Term}
}

// restoreGroups gives the first survivor the newest state of each Raft group, and opens the state machines.
func (r *rebuilder) restoreGroups() error {
	first := Group{ID: object.OracleRaftGroup}
	if g := r.Survivors[0].Record.RaftGroup(first.ID); g != nil {
		first.Replicas = g.Nodes()
	}
	space, err := r.restoreGroup(&first)
	if err != nil {
		return err
	}
	if r.oracle, err = oraclestate.OpenOffline(space.Part(uint32(object.OracleMachine)), first.recoveryEntry()); err != nil {
		return err
	}
	if len(r.oracle.Snapshot().Partitions) == 0 {
		return errors.New("the cluster was never initialized, so it has no data")
	}
	groups := map[object.RaftGroupID]*Group{first.ID: &first}
	for i := 0; i < len(r.oracle.Snapshot().Cluster.RaftGroups); i++ { // a child follows its parent, which may add it
		listed := r.oracle.Snapshot().Cluster.RaftGroups[i]
		g := cmp.Or(groups[listed.ID], &Group{ID: listed.ID})
		groups[g.ID], g.Replicas = g, listed.Nodes()
		if listed.Parent != nil {
			err = r.restoreChild(g, groups[*listed.Parent])
		} else if g != &first {
			_, err = r.restoreGroup(g)
		}
		if err != nil {
			return err
		}
		if err := r.listSplits(g.ID); err != nil {
			return fmt.Errorf("could not record the splits of Raft group %d: %w", g.ID, err)
		}
	}
	for _, p := range r.oracle.Snapshot().Partitions {
		g := groups[p.RaftGroup]
		g.Partitions = append(g.Partitions, p.ID)
		if space, err = r.Survivors[0].State.Space(g.ID); err != nil {
			return err
		}
		if r.partitions[p.ID], err = state.OpenOffline(p.ID, space.Part(uint32(p.ID.Machine())), g.recoveryEntry()); err != nil {
			return err
		}
	}
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		r.report.Groups = append(r.report.Groups, *groups[id])
	}
	return nil
}

// NoSurvivorError reports that no survivor has data of a Raft group.
type NoSurvivorError struct {
	Group    object.RaftGroupID
	Replicas []object.NodeID
}

// Error names the nodes that held the Raft group.
func (e *NoSurvivorError) Error() string {
	return fmt.Sprintf("no usable replica of Raft group %d was found; its replicas were on nodes %v", e.Group, e.Replicas)
}

// restoreGroup gives the first survivor the state that results from the most advanced log of a Raft group.
func (r *rebuilder) restoreGroup(g *Group) (*storage.Space, error) {
	var best Survivor
	for _, s := range r.Survivors {
		end, err := s.replica(g.ID).End()
		if err != nil {
			return nil, fmt.Errorf("could not read Raft group %d of node %s: %w", g.ID, s.Node, err)
		}
		if end.Index > 0 && end.Compare(g.LogEnd) > 0 {
			best, g.From, g.LogEnd = s, s.Node, end
		}
	}
	if g.Index == 0 {
		return nil, &NoSurvivorError{g.ID, g.Replicas}
	}
	own := r.Survivors[0]
	err := best.replica(g.ID).ApplyLog(func(id object.StateMachineID) (replication.StateMachine, error) {
		if id == object.OracleMachine {
			return oraclestate.NewMachine(), nil
		}
		return state.New(object.PartitionID(id), state.Limits{}, state.Events{}), nil
	})
	if err == nil && best != own {
		err = own.replica(g.ID).CopyStateFrom(best.replica(g.ID))
	}
	if err != nil {
		return nil, fmt.Errorf("could not restore Raft group %d from node %s: %w", g.ID, best.Node, err)
	}
	return own.State.Space(g.ID)
}

// restartGroups rewrites the cluster record. It gives each Raft group an empty log, and the first survivor as its only
// voter.
func (r *rebuilder) restartGroups() error {
	own := r.Survivors[0]
	known := membership.Survivors{
		Node: own.Node, DataDirID: r.DataDirID, Generations: make(map[object.NodeID]uint64), Sources: make(map[object.RaftGroupID]object.NodeID),
	}
	for _, s := range r.Survivors {
		known.Records = append(known.Records, s.Record)
	}
	for _, g := range r.report.Groups {
		known.Sources[g.ID] = g.From
		for _, m := range g.Members {
			known.Generations[m.Node()] = max(known.Generations[m.Node()], m.Generation())
		}
	}
	c := membership.Recover(&r.oracle.Snapshot().Cluster, known)
	if err := r.oracle.SetCluster(c); err != nil {
		return fmt.Errorf("could not rewrite the cluster record: %w", err)
	}
	r.report.Cluster = c
	for i := range r.report.Groups {
		g := &r.report.Groups[i]
		listed := c.RaftGroup(g.ID)
		g.Adopted, g.Replicas = !slices.Contains(g.Replicas, own.Node), listed.Nodes()
		var others []replication.MemberID
		for _, replica := range listed.Replicas {
			if replica.Node != own.Node {
				others = append(others, r.MemberID(c, replica))
			}
		}
		if err := own.replica(g.ID).Restart(g.recoveryEntry(), r.MemberID(c, *listed.Replica(own.Node)), others); err != nil {
			return fmt.Errorf("could not restart Raft group %d: %w", g.ID, err)
		}
	}
	return nil
}
