package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// LatestBackup is the value of RestoreRequest.ID that stands for the newest backup that has the requested data.
const LatestBackup = "latest"

// choose decides which state a request restores. It sets r.reader, and r.point if archived changes follow that backup.
func (r *restoreRun) choose(ctx context.Context, dest *backup.Destination, req RestoreRequest) error {
	if req.ID != "" && req.ID != LatestBackup {
		return r.chooseNamed(ctx, dest, req)
	}
	list, err := dest.List(ctx)
	if err != nil {
		return err
	}
	label, err := r.requestedGroup(ctx, dest, list, req)
	if err != nil {
		return err
	}
	newest, err := r.newestCandidate(list, req, label)
	if err != nil {
		return err
	}
	if newest == nil {
		return errNoCandidate(ctx, dest, list)
	}
	// Unreadable backups stay in the list, because they may belong to the cluster.
	list = slices.DeleteFunc(list, func(b backup.Summary) bool { return b.Err == nil && b.Cluster != newest.Cluster })
	switch {
	case req.ID == LatestBackup:
		if err := r.checkNothingLater(list, newest.Started); err != nil {
			return err
		}
		req.ID = newest.ID
		return r.chooseNamed(ctx, dest, req)
	case req.AsOf != nil && *req.AsOf != Latest:
		return r.selectPoint(ctx, dest, list, *req.AsOf)
	}
	return r.chooseLatestState(ctx, dest, req, list, newest)
}

// chooseNamed is choose for a request with the ID of a backup.
func (r *restoreRun) chooseNamed(ctx context.Context, dest *backup.Destination, req RestoreRequest) (err error) {
	if r.reader, err = dest.Backup(ctx, req.ID); err != nil {
		return err
	}
	named := r.reader.Manifest.Summary()
	switch {
	case req.Cluster != "" && req.Cluster != named.Cluster:
		return pgerror.New(pgerror.UndefinedFile, "backup %s is not a backup of cluster %q", named.ID, req.Cluster).
			WithDetail("It is a backup of cluster %q.", named.Cluster)
	case req.AsOf == nil:
		return nil
	case named.Base.Archive == "":
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "backup %s is not the base of an archive", named.ID).
			WithHint("Omit BACKUP, or choose a backup of the whole cluster that was taken while its changes were being archived.")
	case *req.AsOf != Latest:
		return r.selectPoint(ctx, dest, []backup.Summary{named}, *req.AsOf)
	}
	archives, err := dest.ArchivesOf(ctx, named.Cluster, []backup.Summary{named})
	if err != nil {
		return err
	}
	a, err := archiveOf(archives, &named)
	if err != nil {
		return err
	}
	return r.selectEnd(ctx, dest, a)
}

// newestCandidate returns the newest backup that has the requested data, or nil if there is none. It fails if it would have to
// guess the cluster or the database. label is the result of requestedGroup.
//
// Without a database in the request, a backup of a whole cluster takes precedence over a later one of a single database.
func (r *restoreRun) newestCandidate(list []backup.Summary, req RestoreRequest, label string) (*backup.Summary, error) {
	cluster := req.Cluster
	if cluster == "" && req.inPlace() {
		cluster = r.cfg.Cluster
	}
	eligible := filterBackups(list, func(b *backup.Summary) bool {
		return b.Err == nil && (b.Group == "" || b.Group == label) && (cluster == "" || b.Cluster == cluster)
	})
	candidates := filterBackups(eligible, func(b *backup.Summary) bool { return b.Database == "" || b.Database == req.Database })
	own := filterBackups(candidates, func(b *backup.Summary) bool { return b.Cluster == r.cfg.Cluster })
	switch {
	case req.Database != "" && len(own) > 0:
		candidates = own
	case req.Database == "" && len(candidates) == 0:
		candidates = eligible
	}
	if choices := describeChoices(candidates, func(b *backup.Summary) string { return b.Cluster }); choices != "" {
		return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the destination has backups of several clusters").
			WithDetail("They are %s.", choices).WithHint("Choose one with CLUSTER 'id', or with --cluster.")
	}
	if choices := describeChoices(candidates, func(b *backup.Summary) string { return b.Database }); choices != "" && req.Database == "" {
		return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the destination has backups of several databases, but none of a whole cluster").
			WithDetail("They are %s.", choices).WithHint("Choose one with RESTORE DATABASE, or with --database.")
	}
	if len(candidates) == 0 {
		return nil, nil
	}
	return &candidates[len(candidates)-1], nil
}

func filterBackups(list []backup.Summary, keep func(*backup.Summary) bool) []backup.Summary {
	return slices.DeleteFunc(slices.Clone(list), func(b backup.Summary) bool { return !keep(&b) })
}

// describeChoices lists the names that the backups have, each with its latest backup. It returns "" unless there are several.
func describeChoices(list []backup.Summary, name func(*backup.Summary) string) string {
	latest := make(map[string]string)
	for i := range list {
		latest[name(&list[i])] = list[i].ID
	}
	if len(latest) < 2 {
		return ""
	}
	var choices []string
	for _, name := range slices.Sorted(maps.Keys(latest)) {
		choices = append(choices, fmt.Sprintf("%s (latest backup %s)", sqlquote.Literal(name), latest[name]))
	}
	return strings.Join(choices, ", ")
}

// errNoCandidate explains why a destination has no backup for a request. An unreadable backup may be the wanted one.
func errNoCandidate(ctx context.Context, dest *backup.Destination, list []backup.Summary) error {
	for _, b := range slices.Backward(list) {
		if b.Err != nil && !errors.Is(b.Err, backup.ErrIncomplete) {
			return b.Err
		}
	}
	_, err := dest.Latest(ctx, func(*backup.Manifest) bool { return false })
	return err
}

// chooseLatestState chooses the end of a cluster's archives, or its newest backup if that is later. list has the cluster's backups.
func (r *restoreRun) chooseLatestState(ctx context.Context, dest *backup.Destination, req RestoreRequest, list []backup.Summary, newest *backup.Summary) error {
	archives, err := dest.ArchivesOf(ctx, newest.Cluster, list)
	if err != nil {
		return err
	}
	// The last backup of the whole cluster shows whether changes were being archived.
	wholes := filterBackups(list, func(b *backup.Summary) bool { return b.Err == nil && b.Database == "" })
	if n := len(wholes); n > 0 && wholes[n-1].Base.Archive != "" {
		if _, err := archiveOf(archives, &wholes[n-1]); err != nil {
			return err
		}
	}
	if len(archives) == 0 && req.AsOf != nil {
		return errOutsideWindows(ctx, dest, list, Latest)
	}
	last, err := lastArchive(archives)
	if err != nil {
		return err
	}
	if last == nil || last.Reached < max(hlc.At(newest.Started), newest.Base.Consistent) {
		if err := r.checkNothingLater(list, newest.Started); err != nil {
			return err
		}
		r.announce(hlc.At(newest.Started))
		r.reader, err = dest.Backup(ctx, newest.ID)
		return err
	}
	// The end of the archive is the present. Restoring it would undo only the last seconds, and never the mistake.
	if req.inPlace() && req.AsOf == nil {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "a restore in place must name the state to restore, because changes are archived").
			WithDetail("The latest backup is %s, and the archive ends at %s.", newest.ID, backup.FormatTime(last.End())).
			WithHint("Add AS OF with a time, or BACKUP 'latest'.")
	}
	if err := r.checkNothingLater(list, last.End().Time()); err != nil {
		return err
	}
	return r.selectEnd(ctx, dest, last)
}

// acceptLossHint tells how to restore an earlier state than the latest one.
const acceptLossHint = "To restore an earlier state, name a time with AS OF or a backup with BACKUP. \"ssmr-server backup list\" shows both."

// archiveOf returns the archive that a backup is the base of. It fails if that archive does not reach the backup.
func archiveOf(archives []*backup.Archive, base *backup.Summary) (*backup.Archive, error) {
	i := slices.IndexFunc(archives, func(a *backup.Archive) bool { return a.ID == base.Base.Archive })
	if i < 0 || archives[i].End() < base.Base.After {
		return nil, pgerror.New(pgerror.DataCorrupted, "the changes that were archived after backup %s are missing", base.ID).
			WithDetail("Their directories are named changes-%s-DATE.", base.Base.Archive).WithHint("%s", acceptLossHint)
	}
	return archives[i], nil
}

// lastArchive returns the one of a cluster's archives that ends last, or nil if there is none. It fails if another one overlaps it.
// Two copies of the cluster have then run at the same time, and either may be the wanted one.
func lastArchive(archives []*backup.Archive) (last *backup.Archive, _ error) {
	for _, a := range archives {
		if last == nil || a.Reached > last.Reached {
			last = a
		}
	}
	for _, a := range archives {
		if a != last && a.End() > last.Segments[0].From {
			return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the cluster has several histories").
				WithDetail("Archives %s and %s were written at the same time.", a.ID, last.ID).
				WithHint("Name a backup of the wanted one with BACKUP, and add AS OF 'latest'.")
		}
	}
	return last, nil
}

// selectEnd selects the last instant of an archive. It fails if that cannot be restored, because an earlier one lacks commits.
func (r *restoreRun) selectEnd(ctx context.Context, dest *backup.Destination, a *backup.Archive) error {
	end := a.Reached
	if a.Start() == 0 || a.End() < end {
		reason := fmt.Sprintf("archive %s has no backup to start from", a.ID)
		if gaps := a.Gaps(); len(gaps) > 0 {
			reason = a.GapError(gaps[len(gaps)-1]).Error()
		}
		return pgerror.New(pgerror.DataCorrupted, "cannot restore to %s because %s", backup.FormatTime(end), reason).WithHint("%s", acceptLossHint)
	}
	if err := r.selectPoint(ctx, dest, a.Bases, end); err != nil {
		return err
	}
	r.announce(end)
	return nil
}

// announce tells the client which state is the latest, because the loss of a later one may have left no trace.
func (r *restoreRun) announce(at hlc.Timestamp) {
	r.session.Settings.Notice(plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "restoring the state as of " + backup.FormatTime(at)})
}

// checkNothingLater fails if an unreadable backup may have a later state than the chosen one. An unfinished backup has none.
func (r *restoreRun) checkNothingLater(list []backup.Summary, chosen time.Time) error {
	for _, b := range slices.Backward(list) {
		switch {
		case b.Err == nil || b.Started.Before(chosen.Truncate(time.Millisecond)): // the precision of an ID
		case errors.Is(b.Err, backup.ErrIncomplete) && !errors.Is(b.Err, backup.ErrMaybeComplete):
			r.session.Settings.Notice(plan.Notice{Code: pgerror.Warning, Message: fmt.Sprintf("ignoring the newer backup %s, which is incomplete", b.ID)})
		default:
			return storageError(b.Err).WithDetail("That backup is newer than all others that could be restored.").WithHint("%s", acceptLossHint)
		}
	}
	return nil
}
