package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Latest is the value of RestoreRequest.AsOf that stands for the latest state in the destination.
const Latest = hlc.Max

// restorePoint is an instant in an archive, and the files that lead to it from a base backup.
type restorePoint struct {
	// changes is the interval whose changes are applied to the base. It ends at the instant.
	changes  backup.Interval
	segments []backup.Segment
	reader   segmentReader

	// base and catalog are the catalogs of the base backup and of the instant. They keep the archive's OIDs.
	base, catalog *catalog.Snapshot
	baseRows      map[object.OID]int64 // the base's image.Rows
}

// selectPoint chooses the base and the segments for an instant, and opens the base. list has backups of one cluster.
func (r *restoreRun) selectPoint(ctx context.Context, dest *backup.Destination, list []backup.Summary, at hlc.Timestamp) (err error) {
	// Only the last base of each archive matters, because an earlier one needs all the segments that it does.
	bases := slices.DeleteFunc(slices.Clone(list), func(b backup.Summary) bool { return b.Base.Archive == "" || b.Base.Consistent > at })
	slices.SortFunc(bases, func(a, b backup.Summary) int { return cmp.Compare(b.Base.After, a.Base.After) })
	var usable []backup.Summary
	chains := make(map[string][]backup.Segment)
	for _, b := range bases {
		if _, tried := chains[b.Base.Archive]; tried {
			continue
		}
		if chains[b.Base.Archive], err = dest.Chain(ctx, b.Base, at); err != nil {
			return err
		} else if chains[b.Base.Archive] != nil {
			usable = append(usable, b)
		}
	}
	if len(usable) == 0 {
		return errOutsideWindows(ctx, dest, list, at)
	}
	b := usable[0]
	if len(usable) > 1 {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "several archives contain %s", backup.FormatTime(at)).
			WithDetail("One starts from backup %s, and another from backup %s.", b.ID, usable[1].ID).
			WithHint("Specify the ID of one of these backups.")
	}
	r.point = &restorePoint{
		changes: backup.Interval{From: b.Base.After, Until: at}, segments: chains[b.Base.Archive],
		reader: segmentReader{dest: dest, account: r.session.Settings.Memory, done: r.progress.add},
	}
	r.reader, err = dest.Backup(ctx, b.ID)
	return err
}

// errOutsideWindows explains why no archive contains an instant.
func errOutsideWindows(ctx context.Context, dest *backup.Destination, list []backup.Summary, at hlc.Timestamp) error {
	archives, err := dest.Archives(ctx, list)
	if err != nil {
		return err
	}
	e := pgerror.New(pgerror.InvalidParameterValue, "cannot restore to %s because it is outside the restorable window", backup.FormatTime(at))
	var windows []string
	var end hlc.Timestamp
	for _, a := range archives {
		for _, w := range a.Windows() {
			windows, end = append(windows, w.String()), max(end, w.Until)
		}
		for _, gap := range a.Gaps() {
			if gap.From < at && at <= max(a.End(), gap.Until) {
				e = pgerror.New(pgerror.DataCorrupted, "cannot restore to %s because %v", backup.FormatTime(at), a.GapError(gap))
			}
		}
	}
	unreadable := slices.IndexFunc(list, func(b backup.Summary) bool { return b.Err != nil && !errors.Is(b.Err, backup.ErrIncomplete) })
	switch {
	case unreadable >= 0 && len(windows) == 0: // the missing base may be that backup
		return list[unreadable].Err
	case len(windows) == 0 && e.Code != pgerror.DataCorrupted:
		return pgerror.New(pgerror.UndefinedFile, "the destination has no archive that can be restored").
			WithHint("An archive needs the setting backup.archive, and a backup that was taken since. Without AS OF, RESTORE uses the latest backup.")
	case len(windows) == 0:
		return e.WithDetail("No time can be restored.")
	case at > end && e.Code != pgerror.DataCorrupted:
		e.WithHint("Choose an earlier time, or 'latest'. A running cluster archives a change within a few seconds.")
	default:
		e.WithHint("Choose a time in the window.")
	}
	const maxWindows = 10
	return e.WithDetail("The restorable window is %s.", strings.Join(windows[max(len(windows)-maxWindows, 0):], ", and "))
}

// readCatalog returns the image at the instant, without the positions of the sequences. base is the image of the base backup.
func (r *restoreRun) readCatalog(ctx context.Context, base *image, cluster *catalog.Cluster) (*image, error) {
	p := r.point
	text, err := readJSONFile(ctx, r.reader, baseFile, &r.held)
	if err != nil {
		return nil, err
	}
	whole, err := decodeCatalogChange(text)
	if err != nil || base.initialDatabase() == nil {
		return nil, errDamaged(r.reader, baseFile, "it is not the catalog of a cluster")
	}
	p.base, p.baseRows, p.reader.cluster = new(catalog.Snapshot), base.Rows, cluster
	whole.apply(p.base)
	p.catalog = new(*p.base)
	err = p.reader.read(ctx, p.segments, backup.Schema, p.changes, func(s *backup.Segment, record segmentRecord) error {
		c, err := decodeCatalogChange(record.payload)
		if err != nil {
			return s.Damaged(backup.Schema, "%.200v", err)
		}
		c.apply(p.catalog)
		return nil
	})
	if err != nil {
		return nil, err
	}
	// The restore changes its image in place, so that must be a deep copy.
	if text, err = json.Marshal(newImage(p.catalog, base.initialDatabase().Name)); err != nil {
		return nil, err
	}
	if err := r.held.Add(ctx, 2*imageExpansion*int64(len(text))); err != nil {
		return nil, err
	}
	img := new(image)
	if err := format.Unmarshal(text, img); err != nil {
		return nil, err
	}
	if !img.valid() {
		return nil, p.errDamaged("its descriptors are inconsistent at %s", backup.FormatTime(p.changes.Until))
	}
	img.Rows, img.Placements = make(map[object.OID]int64), base.Placements
	for _, t := range img.Tables {
		_, img.Rows[t.OID] = p.baseFile(t.ID) // an estimate
	}
	return img, nil
}

// baseFile returns the file in which the base has the objects of a table or an entry table, and their number. A table that has
// been truncated or rewritten since has another ID, and therefore none.
func (p *restorePoint) baseFile(id object.TableID) (name string, count int64) {
	t := p.base.RowTable(id)
	if t == nil {
		return "", 0
	}
	of := t.OID
	for _, x := range t.Indexes {
		if x.Entries == id {
			of = x.OID
		}
	}
	return rowsFile(of), p.baseRows[of]
}

func (p *restorePoint) errDamaged(reason string, args ...any) error {
	return fmt.Errorf("archive %s is %w: %s", p.segments[0].Archive, backup.ErrDamaged, fmt.Sprintf(reason, args...))
}

// storedSize returns the total size of a part of the segments.
func (p *restorePoint) storedSize(part backup.Part) (total int64) {
	for i := range p.segments {
		total += p.segments[i].Sizes[part]
	}
	return total
}
