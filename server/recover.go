package server

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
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
	"github.com/ssmr/ssmr/server/membership"
	"github.com/ssmr/ssmr/server/recovery"
	"github.com/ssmr/ssmr/server/replicas"
)

// A recovery rebuilds the cluster on one node after a majority is lost. It prepares new stores in recoveryDir, and
// commits with one write of the identity file. That write starts a new epoch, which cuts the cluster off from all
// older data directories (see cluster.Transport.SetEpoch). Each other node remains in its Raft groups as a
// non-voting placeholder, which "ssmr-server replace" replaces like any lost member.

const recoveryDir = "recovery"

// RecoverOptions configures Recover.
type RecoverOptions struct {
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
func Recover(ctx context.Context, cfg *configs.Config, opts RecoverOptions, out io.Writer) error {
	d, err := openExistingDataDir(cfg)
	if err != nil {
		return err
	}
	defer d.close()
	id := d.identity()
	switch {
	case !id.Formed:
		return fmt.Errorf("data directory %s has not joined a cluster, so it has no data; run the command on a node that has kept its data", d.path)
	case len(id.memberNames()) == 1:
		return errors.New(`a single node has no majority to lose; if its data is damaged, run "ssmr-server accept-data-loss"`)
	case id.awaitsAllReplacements() && id.Fault == nil && !id.Superseded:
		fmt.Fprintf(out, "The cluster has already been recovered on node %s.\n", cfg.Node)
		printNextSteps(out, id, false)
		return nil
	}
	if err := checkPeersStopped(ctx, cfg, id); err != nil {
		return err
	}

	work := filepath.Join(d.path, recoveryDir)
	fmt.Fprintf(out, "Preparing the recovery in %s.\n", work)
	report, err := prepareRecovery(d, work, opts, out)
	if errors.As(err, new(*recovery.NoSurvivorError)) {
		err = fmt.Errorf("%w. Pass the data directory of one of them with --from, or restore a backup into a new cluster", err)
	}
	if err == nil {
		id.Record = *report.Cluster
		printLosses(out, report, id, opts.SequenceGap)
		err = opts.Confirm()
	}
	saved := asideDirName(savedPrefix, time.Now().UTC(), rand.Text())
	if err == nil {
		_, err = d.setAside(saved) // saves the old identity
	}
	if err != nil {
		return errors.Join(fmt.Errorf("nothing was changed: %w", err), os.RemoveAll(work))
	}
	err = d.updateIdentity(func(id *nodeIdentity) {
		id.Record = *report.Cluster
		id.raiseIncarnation()
		id.Recoveries = append(slices.Clip(id.Recoveries), rand.Text())
		id.Fault, id.Superseded, id.Installing = nil, false, saved
		id.Incarnation += incarnationSkip
	})
	if err == nil {
		err = d.installRecovery()
	}
	if err != nil {
		return fmt.Errorf("could not complete the recovery; run the command again: %w", err)
	}
	fmt.Fprintf(out, "The cluster has been recovered on node %s. The old files are in %s.\n", cfg.Node, filepath.Join(d.path, saved))
	printNextSteps(out, d.identity(), len(report.Groups) > 1)
	return nil
}

// checkPeersStopped returns an error if another node of the cluster is running on its data. That node would lose
// its data needlessly, and might still be part of a majority.
func checkPeersStopped(ctx context.Context, cfg *configs.Config, own nodeIdentity) error {
	addresses := initialMembers(cfg, own).Addresses()
	t, err := dialCluster(cfg, addresses)
	if err != nil {
		return err
	}
	defer t.Close()
	introduction := own.introduction(cfg)
	introduction.Node.Address = addresses[cfg.Node] // the command's flags may lack it
	req, err := json.Marshal(introduction)
	if err != nil {
		return err
	}
	for _, peer := range own.otherNodes() {
		call, cancel := context.WithTimeout(ctx, introduceTimeout)
		answer, err := t.Visit(call, peer, addresses[peer], methodIntroduce, req)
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

// prepareRecovery builds the new stores in the directory work.
func prepareRecovery(d *dataDir, work string, opts RecoverOptions, out io.Writer) (_ *recovery.Report, err error) {
	own := d.identity()
	dirs := []*dataDir{d}
	for _, path := range opts.From {
		other, err := openSurvivor(path, own)
		if err != nil {
			return nil, err
		}
		defer other.close()
		dirs = append(dirs, other)
	}
	cfg := recovery.Config{DataDirID: own.DataDirID, MemberID: replicas.MemberID, SequenceGap: opts.SequenceGap}
	temporary := filepath.Join(work, "temporary")
	defer func() { err = errors.Join(err, os.RemoveAll(temporary), syncDir(work), syncDir(d.path)) }()
	if cfg.Scratch, err = storage.Open(filepath.Join(temporary, "scratch"), storage.Options{}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cfg.Scratch.Close()) }()
	for i, dir := range dirs {
		into := work
		if dir != d {
			into = filepath.Join(temporary, fmt.Sprint(i))
		}
		copies, copyErr := copyStores(dir.path, into, out)
		if copyErr == nil {
			defer func() { err = errors.Join(err, copies.close()) }()
			_, copyErr = replication.Reconcile(copies.ReconcileConfig)
		}
		if copyErr != nil {
			return nil, fmt.Errorf("could not copy data directory %s: %w", dir.path, copyErr)
		}
		id := dir.identity()
		cfg.Survivors = append(cfg.Survivors, recovery.Survivor{Node: id.Node, Record: &id.Record, State: copies.State, Log: copies.Log})
	}
	report, err := recovery.Rebuild(cfg)
	if err != nil {
		return nil, err
	}
	return report, forgetStarts(cfg.Survivors[0].Log)
}

// openSurvivor locks another node's data directory, and verifies that it has the same history as this node's.
func openSurvivor(path string, own nodeIdentity) (*dataDir, error) {
	d := &dataDir{path: path}
	id, err := d.readIdentityFile(identityFile)
	if err != nil {
		var copyErr error
		if id, copyErr = d.readIdentityFile(identityCopyFile); copyErr != nil {
			return nil, err
		}
	}
	switch {
	case id.DataDirID == own.DataDirID:
		return nil, fmt.Errorf("%s is this node's own data directory or a copy of it; --from takes those of other nodes", path)
	case !maps.Equal(id.Founders, own.Founders):
		return nil, fmt.Errorf("data directory %s belongs to another cluster", path)
	case !slices.Equal(id.Recoveries, own.Recoveries) || id.Installing != "":
		return nil, fmt.Errorf("data directory %s is separated from this node's by an earlier recovery, so their data cannot be combined", path)
	}
	d.id = id
	d.lock, err = lockDir(path)
	return d, err
}

// installRecovery replaces the stores with those of a committed recovery. It is safe to repeat after a crash. If no
// recovery is committed, it deletes the files of an interrupted one.
func (d *dataDir) installRecovery() error {
	if d.identity().Installing == "" {
		return os.RemoveAll(filepath.Join(d.path, recoveryDir))
	}
	work, saved := filepath.Join(d.path, recoveryDir), filepath.Join(d.path, d.identity().Installing)
	move := func(from, to, name string) error {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return errors.Join(syncDir(to), syncDir(from))
	}
	if err := errors.Join(os.MkdirAll(saved, 0o700), move(d.path, saved, attemptsFile)); err != nil {
		return err
	}
	for _, name := range []string{stateDir, logDir} {
		_, err := os.Stat(filepath.Join(work, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // already installed
		}
		if err == nil {
			err = move(d.path, saved, name)
		}
		if err == nil {
			err = move(work, d.path, name)
		}
		if err != nil {
			return err
		}
	}
	if err := os.RemoveAll(work); err != nil {
		return err
	}
	return d.updateIdentity(func(id *nodeIdentity) { id.Installing = "" })
}

// otherNodes returns the other nodes of the cluster in order.
func (id nodeIdentity) otherNodes() []object.NodeID {
	return slices.DeleteFunc(id.memberNames(), func(node object.NodeID) bool { return node == id.Node })
}

// awaitsAllReplacements reports whether the cluster was recovered on this node, and no other node has joined since.
func (id nodeIdentity) awaitsAllReplacements() bool {
	return !slices.ContainsFunc(id.otherNodes(), func(node object.NodeID) bool { return !membership.IsLost(&id.Record, node) })
}

// predates reports whether a data directory with the first list of recoveries was left behind by one in the second.
func predates(recoveries, others []string) bool {
	return len(recoveries) < len(others) && slices.Equal(recoveries, others[:len(recoveries)])
}

// errSuperseded returns the error for a data directory that a recovery has left behind.
func errSuperseded(path string, node object.NodeID) error {
	return &wrongDataDirError{text: fmt.Sprintf("the cluster was recovered without data directory %s, which cannot be used again; "+
		"start the node with an empty directory and run \"ssmr-server replace %s\"", path, node)}
}

// printLosses tells the operator what the recovery keeps and what it gives up.
func printLosses(out io.Writer, r *recovery.Report, id nodeIdentity, sequenceGap int64) {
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
	if sequenceGap > 0 {
		fmt.Fprintf(out, "  Each sequence skips up to %d values, which may have been used already.\n", sequenceGap)
	}
	for _, g := range r.Groups {
		if g.Adopted {
			fmt.Fprintf(out, "  Node %s takes the place of node %s in Raft group %d.\n", id.Node, g.From, g.ID)
		}
	}
	fmt.Fprintf(out, "  The data directories of the other nodes (%s) can never rejoin, even if they are intact.\n\n", commaSeparated(id.otherNodes()))
}

func printNextSteps(out io.Writer, id nodeIdentity, checkTables bool) {
	fmt.Fprintf(out, "\nNext steps:\n  Start node %s. It serves clients alone, and holds the only copy of the data.\n", id.Node)
	if checkTables {
		fmt.Fprintln(out, "  Run SELECT * FROM ssmr.check_table('name') for each table. It returns no rows if the table is consistent.")
	}
	for _, node := range id.otherNodes() {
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
