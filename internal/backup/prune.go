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

// Prune removes expired and abandoned backups, and returns their IDs, even if it fails later.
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
func (d *Destination) Prune(ctx context.Context, cluster string, retention time.Duration, now time.Time) (removed []string, err error) {
	list, err := d.List(ctx)
	if err != nil {
		return nil, err
	}
	var archives []*Archive
	if retention > 0 {
		if archives, err = d.Archives(ctx, list); err != nil {
			return nil, err
		}
	}
	needed, err := d.neededBases(ctx, archives, hlc.At(now.Add(-retention)))
	if err != nil {
		return nil, err
	}
	superseded := map[Source]bool{}
	for _, b := range slices.Backward(list) {
		remove := false
		switch {
		case errors.Is(b.Err, ErrIncomplete):
			remove, err = d.isAbandoned(ctx, b, now)
		case b.Err != nil || b.Cluster != cluster || retention <= 0:
		case superseded[b.Source]:
			remove = now.Sub(b.Finished) > retention && !needed[b.ID]
		default:
			superseded[b.Source], err = d.hasAllFiles(ctx, b.ID)
		}
		if err == nil && remove {
			if err = d.remove(ctx, b.ID); err == nil {
				removed = append(removed, b.ID)
			}
		}
		if err != nil {
			return removed, err
		}
	}
	return removed, d.pruneSegments(ctx, cluster, archives, removed, hlc.At(now.Add(-max(retention, abandonedAfter))))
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
