package recovery

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/durability/history"
	"github.com/ssmr/ssmr/server/placement/replicas"
)

// A recovery rebuilds the cluster on one node after a majority is lost. It prepares new stores in a subdirectory, and
// commits with one write of the identity file. That write starts a new epoch, which cuts the cluster off from all
// older data directories (see transport.Transport.SetEpoch). Each other node remains in its Raft groups as a
// non-voting placeholder, which "ssmr-server replace" replaces like any lost member.

// Options configures Recover.
type Options struct {
	// From lists the data directories of other surviving nodes, or copies of them. Their data is not changed.
	From []string
	// SequenceGap is the number of values that each sequence skips.
	SequenceGap int64
	// Confirm is called after the losses have been printed. If it returns an error, nothing is changed.
	Confirm func() error
}

// Recover rebuilds a cluster that has permanently lost a majority of its nodes. The stopped node that cfg describes
// becomes the only voter of all Raft groups, and every other node must then be replaced. If Recover is interrupted,
// it has either changed nothing, or is completed by the next call or by the node's next start.
func Recover(ctx context.Context, cfg *configs.Config, opts Options, out io.Writer) error {
	d, err := datadir.OpenExisting(cfg)
	if err != nil {
		return err
	}
	defer d.Close()
	id := d.Identity()
	switch {
	case !id.Formed:
		return fmt.Errorf("data directory %s has not joined a cluster, so it has no data; run the command on a node that has kept its data", d.Path)
	case len(id.Record.Members()) == 1:
		return errors.New(`a single node has no majority to lose; if its data is damaged, run "ssmr-server accept-data-loss"`)
	case awaitsAllReplacements(id) && id.Fault == nil && !id.Superseded:
		fmt.Fprintf(out, "The cluster has already been recovered on node %s.\n", cfg.Node)
		printNextSteps(out, id, false)
		return nil
	}
	if err := formation.CheckPeersStopped(ctx, cfg, id); err != nil {
		return err
	}

	work := d.File(datadir.RecoveryDir)
	fmt.Fprintf(out, "Preparing the recovery in %s.\n", work)
	report, err := prepareRecovery(d, work, opts, out)
	if errors.As(err, new(*NoSurvivorError)) {
		err = fmt.Errorf("%w. Pass the data directory of one of them with --from, or restore a backup into a new cluster", err)
	}
	if err == nil {
		id.Record = *report.Cluster
		printLosses(out, report, id, opts.SequenceGap)
		err = opts.Confirm()
	}
	saved := datadir.AsideDirName(datadir.SavedPrefix, time.Now().UTC(), rand.Text())
	if err == nil {
		_, err = d.SetAside(saved) // saves the old identity
	}
	if err != nil {
		return errors.Join(fmt.Errorf("nothing was changed: %w", err), os.RemoveAll(work))
	}
	err = d.Update(func(id *datadir.Identity) {
		id.Record = *report.Cluster
		id.RaiseIncarnation()
		id.Recoveries = append(slices.Clip(id.Recoveries), rand.Text())
		id.Fault, id.Superseded, id.Installing = nil, false, saved
		id.Incarnation += datadir.IncarnationSkip
	})
	if err == nil {
		err = d.InstallRecovery()
	}
	if err != nil {
		return fmt.Errorf("could not complete the recovery; run the command again: %w", err)
	}
	fmt.Fprintf(out, "The cluster has been recovered on node %s. The old files are in %s.\n", cfg.Node, filepath.Join(d.Path, saved))
	printNextSteps(out, d.Identity(), len(report.Groups) > 1)
	return nil
}

// prepareRecovery builds the new stores in the directory work.
func prepareRecovery(d *datadir.Dir, work string, opts Options, out io.Writer) (_ *Report, err error) {
	own := d.Identity()
	dirs := []*datadir.Dir{d}
	for _, path := range opts.From {
		other, err := datadir.OpenSurvivor(path, own)
		if err != nil {
			return nil, err
		}
		defer other.Close()
		dirs = append(dirs, other)
	}
	cfg := Config{DataDirID: own.DataDirID, MemberID: replicas.MemberID, SequenceGap: opts.SequenceGap}
	temporary := filepath.Join(work, "temporary")
	defer func() {
		err = errors.Join(err, os.RemoveAll(temporary), datadir.SyncDir(work), datadir.SyncDir(d.Path))
	}()
	if cfg.Scratch, err = storage.Open(filepath.Join(temporary, "scratch"), storage.Options{}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cfg.Scratch.Close()) }()
	for i, dir := range dirs {
		into := work
		if dir != d {
			into = filepath.Join(temporary, fmt.Sprint(i))
		}
		copies, copyErr := copyStores(dir.Path, into, out)
		if copyErr == nil {
			defer func() { err = errors.Join(err, copies.close()) }()
			_, copyErr = replication.Reconcile(copies.ReconcileConfig)
		}
		if copyErr != nil {
			return nil, fmt.Errorf("could not copy data directory %s: %w", dir.Path, copyErr)
		}
		id := dir.Identity()
		cfg.Survivors = append(cfg.Survivors, Survivor{Node: id.Node, Record: &id.Record, State: copies.State, Log: copies.Log})
	}
	report, err := Rebuild(cfg)
	if err != nil {
		return nil, err
	}
	return report, history.Forget(cfg.Survivors[0].Log)
}

// awaitsAllReplacements reports whether the cluster was recovered on this node, and no other node has joined since.
func awaitsAllReplacements(id datadir.Identity) bool {
	return !slices.ContainsFunc(id.OtherNodes(), func(node object.NodeID) bool { return !membership.IsLost(&id.Record, node) })
}

// printLosses tells the operator what the recovery keeps and what it gives up.
func printLosses(out io.Writer, r *Report, id datadir.Identity, sequenceGap int64) {
	fmt.Fprintln(out, "\nThe recovery keeps:")
	for _, g := range r.Groups {
		contents := "partitions " + commaSeparated(g.Partitions)
		if g.ID == object.OracleRaftGroup && len(g.Partitions) == 0 {
			contents = "the catalog"
		} else if g.ID == object.OracleRaftGroup {
			contents = "the catalog and " + contents
		}
		fmt.Fprintf(out, "  Raft group %d (%s) from node %s, up to log entry %d", g.ID, contents, g.From, g.Index)
		if !g.Appended.IsZero() {
			fmt.Fprint(out, " of ", g.Appended.UTC().Format("2006-01-02 15:04:05.000 MST"))
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out, "\nWhat may be lost:")
	fmt.Fprintln(out, "  All later writes, even if they were acknowledged. Only the lost nodes knew whether there were any.")
	if len(r.Groups) > 1 {
		fmt.Fprintln(out, "  Parts of the last transactions that wrote to several Raft groups, including their index entries.")
	}
	for _, name := range r.Altered {
		fmt.Fprintf(out, "  Table %q loses part of a schema change, so its rows may not match its columns. Restore it from a backup, or check and reload it.\n", name)
	}
	for _, name := range r.Emptied {
		fmt.Fprintf(out, "  Table %q loses some or all of its rows, however old they are. It was being rewritten, truncated or dropped. Restore it from a backup.\n", name)
	}
	for _, name := range slices.Sorted(maps.Keys(r.LostInMoves)) {
		fmt.Fprintf(out, "  Table %q loses rows or placement groups that had just moved (at most %d).\n", name, r.LostInMoves[name])
	}
	fmt.Fprintln(out, "\nWhat changes:")
	if r.Committed+r.Aborted > 0 {
		fmt.Fprintf(out, "  Of the unfinished transactions, %d are committed and %d are aborted; %d of them may survive only in part.\n", r.Committed, r.Aborted, r.Doubtful)
	}
	if r.Duplicates > 0 {
		fmt.Fprintf(out, "  Rows or placement groups that were in several partitions (%d) keep their newest copy.\n", r.Duplicates)
	}
	for _, name := range r.RepairedCopies {
		fmt.Fprintf(out, "  The copies of replicated table %q differ, and are rebuilt from the original rows.\n", name)
	}
	for _, c := range r.Invalidated {
		fmt.Fprintf(out, "  The %s %q is invalidated, because it may have received changes that are lost.\n", c.Kind, c.Name)
	}
	if sequenceGap > 0 {
		fmt.Fprintf(out, "  Each sequence skips up to %d values, which may have been used already.\n", sequenceGap)
	}
	for _, g := range r.Groups {
		if g.Adopted {
			fmt.Fprintf(out, "  Node %s takes the place of node %s in Raft group %d.\n", id.Node, g.From, g.ID)
		}
	}
	fmt.Fprintf(out, "  The data directories of the other nodes (%s) can never rejoin, even if they are intact.\n\n", commaSeparated(id.OtherNodes()))
}

func printNextSteps(out io.Writer, id datadir.Identity, checkTables bool) {
	fmt.Fprintf(out, "\nNext steps:\n  Start node %s. It serves clients alone, and holds the only copy of the data.\n", id.Node)
	if checkTables {
		fmt.Fprintln(out, "  Run SELECT * FROM ssmr.check_table('name') for each table. It returns no rows if the table is consistent.")
	}
	for _, node := range id.OtherNodes() {
		fmt.Fprintf(out, "  Start node %s at %s with an empty data directory and --join %s, and run \"ssmr-server replace %[1]s\" with this configuration.\n",
			node, id.Record.Node(node).Address, id.Record.Node(id.Node).Address)
	}
}

func commaSeparated[T any](list []T) string {
	texts := make([]string, len(list))
	for i, item := range list {
		texts[i] = fmt.Sprint(item)
	}
	return strings.Join(texts, ", ")
}
