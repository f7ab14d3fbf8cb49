package recovery

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/durability/history"
	"github.com/ssmr/ssmr/server/placement/replicas"
)

// salvageDir is the subdirectory in which AcceptDataLoss builds the new stores.
const salvageDir = "salvage"

// AcceptDataLoss lets a stopped node start again after it has found a data fault, and writes a description of the
// lost data to out.
//
// If the node's stores are damaged or outdated, they are replaced by copies of the data that can still be read, and
// the node votes again although it may have forgotten acknowledged writes. If the node holds writes that the cluster
// has lost, it will give them up and rejoin. In both cases the old files are kept in a subdirectory.
func AcceptDataLoss(cfg *configs.Config, out io.Writer) error {
	d, err := datadir.OpenExisting(cfg)
	if err != nil {
		return err
	}
	defer d.Close()
	sole := membership.HoldsOnlyCopy(new(d.Identity().Record), cfg.Node)
	switch fault := d.Identity().Fault; {
	case fault == nil && !sole:
		return errors.New("this node has not found its data damaged or outdated, so there is no loss to accept; " +
			`if a majority of the nodes is permanently lost, see "ssmr-server help recover"`)
	case fault != nil && fault.Conflict:
		accepted := *fault
		accepted.Accepted = true
		fmt.Fprintf(out, "At its next start, the node will move its data to %s* and copy the cluster's data.\n", filepath.Join(d.Path, datadir.SavedPrefix))
		return d.Update(func(id *datadir.Identity) {
			id.Fault = &accepted
			requestChangeLogReset(id, out)
		})
	}

	work := filepath.Join(d.Path, salvageDir)
	if err := os.RemoveAll(work); err != nil {
		return err
	}
	if err := salvageStores(d, work, sole, out); err != nil {
		return errors.Join(fmt.Errorf("could not salvage the data, and changed nothing: %w", err), os.RemoveAll(work))
	}
	if err := d.Update(func(id *datadir.Identity) { requestChangeLogReset(id, out) }); err != nil { // before a crash could install the stores
		return err
	}
	saved, err := d.SetAside(datadir.AsideDirName(datadir.SavedPrefix, time.Now().UTC(), rand.Text()), datadir.StateDir, datadir.LogDir, datadir.AttemptsFile)
	for _, name := range []string{datadir.StateDir, datadir.LogDir} {
		if err == nil {
			err = os.Rename(filepath.Join(work, name), filepath.Join(d.Path, name))
		}
	}
	if err != nil {
		return err
	}
	err = d.Update(func(id *datadir.Identity) { id.Fault, id.Incarnation = nil, id.Incarnation+datadir.IncarnationSkip })
	if err := errors.Join(err, os.Remove(work)); err != nil {
		return err
	}
	fmt.Fprintf(out, "The old files are in %s.\nStart the node, and run SELECT * FROM ssmr.check_table('name') for each table. It returns no rows if the table is consistent.\n", saved)
	return nil
}

// requestChangeLogReset leaves the invalidation of consumers to the node's next start, because the oracle may have other replicas.
func requestChangeLogReset(id *datadir.Identity, out io.Writer) {
	id.ResetChangeLog = true
	fmt.Fprintln(out, "When the node starts, it will invalidate all replication slots and the archive, which may have received changes that are lost.")
}

// storeCopies holds open copies of the readable data of a node's stores.
type storeCopies struct {
	replication.ReconcileConfig
	damaged map[string]bool // by the name of the store's directory
}

// copyStores copies the readable data of the stores in one directory into another, and describes any damage on out.
func copyStores(from, to string, out io.Writer) (*storeCopies, error) {
	c := &storeCopies{damaged: make(map[string]bool)}
	for _, name := range []string{datadir.StateDir, datadir.LogDir} {
		opts := storage.Options{ForLog: name == datadir.LogDir}
		result, err := storage.Salvage(filepath.Join(from, name), filepath.Join(to, name), opts)
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
		for _, damage := range result.Damage {
			fmt.Fprintf(out, "%v.\n", damage)
			c.damaged[name] = true
		}
		store, err := storage.Open(filepath.Join(to, name), opts)
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
		if opts.ForLog {
			c.Log = store
		} else {
			c.State, c.StateHasGaps = store, result.Gaps
		}
	}
	return c, nil
}

func (c *storeCopies) close() (err error) {
	for _, store := range []*storage.Store{c.State, c.Log} {
		if store != nil {
			err = errors.Join(err, store.Close())
		}
	}
	return err
}

// salvageStores builds consistent copies of both stores in the directory work.
func salvageStores(d *datadir.Dir, work string, sole bool, out io.Writer) (err error) {
	copies, err := copyStores(d.Path, work, out)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, copies.close()) }()
	cfg, damaged := copies.ReconcileConfig, copies.damaged
	if sole {
		id := d.Identity()
		cfg.SoleMember = func(group object.RaftGroupID) replication.MemberID { return ownMember(id, group) }
	}
	if len(damaged) == 0 {
		fmt.Fprintln(out, "No file is damaged.")
	}
	groups, err := replication.Reconcile(cfg)
	if err != nil {
		return err
	} else if len(groups) == 0 {
		return errors.New("neither store can be read")
	}
	for _, g := range groups {
		switch {
		case g.LastIndex == 0:
			fmt.Fprintf(out, "Raft group %d keeps no data on this node, and will copy it from another node. Writes that no other node has are lost.\n", g.Group)
		case !sole:
			fmt.Fprintf(out, "Raft group %d keeps the writes up to log entry %d. Any later writes are lost, unless another running node has them.\n", g.Group, g.LastIndex)
		case damaged[datadir.LogDir] || !g.LogKept || g.StateHasGaps:
			fmt.Fprintf(out, "Raft group %d keeps the writes up to log entry %d. Any later writes are lost.\n", g.Group, g.LastIndex)
		default:
			fmt.Fprintf(out, "Raft group %d has lost no writes.\n", g.Group)
		}
		if g.StateHasGaps {
			fmt.Fprintf(out, "Raft group %d may also lack older rows and index entries that were in the damaged blocks. Dump the data and load it into a new database.\n", g.Group)
		}
	}
	return history.Forget(cfg.Log)
}

// ownMember returns the node's member of a Raft group, according to its copy of the cluster record. A Raft group that
// the copy does not list has a founding member.
func ownMember(id datadir.Identity, group object.RaftGroupID) replication.MemberID {
	for _, g := range id.Record.RaftGroups {
		if r := g.Replica(id.Node); r != nil && (g.ID == group || g.Split != nil && g.Split.Child == group) {
			return replicas.MemberID(&id.Record, *r)
		}
	}
	return replication.MemberID(id.Node)
}
