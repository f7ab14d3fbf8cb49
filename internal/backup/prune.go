package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
)

// abandonedAfter is how long an incomplete backup must be unchanged before Prune removes it.
const abandonedAfter = 24 * time.Hour

// Pruned is the result of Prune.
type Pruned struct {
	// Removed has the IDs of the backups that were removed.
	Removed []string
	// Unreadable has the IDs of the backups that are older than the retention period, but stay because their manifests cannot be read.
	Unreadable []string
	// Versioned means that the bucket has kept the removed backups or segments as noncurrent versions.
	Versioned bool
}

// Prune removes expired and abandoned backups. Its result is valid even if it fails.
//
// A complete backup expires if it is of the given cluster and finished more than retention before now.
// A retention of 0 means that none expires. Prune always keeps the newest backup of the whole cluster
// and of each database and placement group, ignoring backups whose files are missing or truncated. It never
// removes a backup whose manifest it cannot read.
//
// It also keeps the backups and segments that restore any time within the retention period, and removes the cluster's earlier
// segments.
//
// An incomplete backup is abandoned if none of its files has changed for a day.
func (d *Destination) Prune(ctx context.Context, cluster string, retention time.Duration, now time.Time) (p Pruned, err error) {
	defer func() { p.Versioned = d.store.KeepsRemovedFiles() }()
	list, err := d.List(ctx)
	if err != nil {
		return p, err
	}
	var archives []*Archive
	if retention > 0 {
		if archives, err = d.ArchivesOf(ctx, cluster, list); err != nil {
			return p, err
		}
	}
	start := hlc.At(now.Add(-retention))
	needed, err := d.neededBases(ctx, archives, start)
	if err != nil {
		return p, err
	}
	superseded := map[Source]bool{}
	for _, b := range slices.Backward(list) {
		remove := false
		switch {
		case errors.Is(b.Err, ErrIncomplete):
			remove, err = d.isAbandoned(ctx, b, now)
		case b.Err != nil && retention > 0 && now.Sub(b.Started) > retention:
			p.Unreadable = append(p.Unreadable, b.ID)
		case b.Err != nil || b.Cluster != cluster || retention <= 0:
		case superseded[b.Source]:
			remove = now.Sub(b.Finished) > retention && !needed[b.ID]
		default:
			superseded[b.Source], err = d.hasAllFiles(ctx, b.ID)
		}
		if err == nil && remove {
			if err = d.remove(ctx, b.ID); err == nil {
				p.Removed = append(p.Removed, b.ID)
			}
		}
		if err != nil {
			return p, err
		}
	}
	archives = slices.DeleteFunc(archives, func(a *Archive) bool { return a.mayNeedUnreadableBase(list, start) })
	return p, d.pruneSegments(ctx, archives, p.Removed, hlc.At(now.Add(-max(retention, abandonedAfter))))
}

func (d *Destination) isAbandoned(ctx context.Context, b Summary, now time.Time) (bool, error) {
	if now.Sub(b.Started) <= abandonedAfter {
		return false, nil
	}
	files, err := d.store.Files(ctx, b.ID)
	if err != nil {
		return false, fmt.Errorf("could not list the files of backup %s: %w", b.ID, err)
	}
	return !slices.ContainsFunc(files, func(f fs.FileInfo) bool {
		return f.Name() == manifestName || now.Sub(f.ModTime()) <= abandonedAfter
	}), nil
}

func (d *Destination) hasAllFiles(ctx context.Context, id string) (bool, error) {
	m, err := d.manifest(ctx, id)
	if err == nil {
		err = checkSizes(ctx, d.store, m)
	}
	if errors.Is(err, ErrDamaged) {
		return false, nil
	}
	return err == nil, err
}
