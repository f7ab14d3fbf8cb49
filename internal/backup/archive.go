package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
)

// MaxSegmentTime is the longest interval that a segment may cover.
const MaxSegmentTime = time.Minute

var archiveDirPattern = regexp.MustCompile(`^changes-([0-9a-f]{20})-[0-9]{8}$`)

// ArchiveID returns the ID of an archive of the given Source.Cluster. history must identify one uninterrupted series of changes.
func ArchiveID(cluster, history string) string {
	sum := sha256.Sum256([]byte(history))
	return fmt.Sprintf("%s%x", archivePrefix(cluster), sum[:6])
}

// archivePrefix returns the start of the IDs of a cluster's archives.
func archivePrefix(cluster string) string {
	sum := sha256.Sum256([]byte(cluster))
	return fmt.Sprintf("%x", sum[:4])
}

// archiveDir returns the directory of the segments that end on the same day as until.
func archiveDir(archive string, until hlc.Timestamp) string {
	return "changes-" + archive + "-" + until.Time().Format("20060102")
}

// Interval is a range of timestamps.
type Interval struct{ From, Until hlc.Timestamp }

// String formats the interval for users. It rounds inwards, so that both times are in the interval.
func (i Interval) String() string {
	return fmt.Sprintf("from %s to %s", FormatTime(min(i.From.Add(time.Microsecond), i.Until)), FormatTime(i.Until))
}

// FormatTime formats a timestamp like a value of type timestamptz. It rounds down.
func FormatTime(t hlc.Timestamp) string { return t.Time().Format("2006-01-02 15:04:05.000000-07") }

// Base relates a backup to an archive. It is the member "base" of Manifest.Contents.
type Base struct {
	Archive string `json:"archive"`
	// The backup has all changes up to After, some up to Consistent, and none that are later. Together with the changes after
	// After, it yields the state at any time from Consistent on.
	After      hlc.Timestamp `json:"after"`
	Consistent hlc.Timestamp `json:"consistent"`
}

// Base returns the zero value unless the backup is the base of an archive.
func (m *Manifest) Base() (base Base) {
	var members map[string]json.RawMessage
	if format.Unmarshal(m.Contents, &members) != nil || format.Unmarshal(members["base"], &base) != nil {
		return Base{}
	}
	return base
}

// Archive is a series of segments, and the backups from which it can be restored.
type Archive struct {
	ID       string
	Bases    []Summary // sorted by Base.Consistent
	Segments []Segment // sorted by From; not empty
	// Reached is the time up to which segments have been written. It is later than End if the newest ones are missing. An archive
	// of release 0.2.0 does not record it, so it is then equal to End.
	Reached hlc.Timestamp
}

// Archives returns the archives that have segments, sorted by their start. backups is the result of List.
func (d *Destination) Archives(ctx context.Context, backups []Summary) ([]*Archive, error) {
	return d.archives(ctx, "", backups)
}

// ArchivesOf is like Archives, but returns only those of one Source.Cluster. They include the archives without a base.
func (d *Destination) ArchivesOf(ctx context.Context, cluster string, backups []Summary) ([]*Archive, error) {
	return d.archives(ctx, archivePrefix(cluster), backups)
}

func (d *Destination) archives(ctx context.Context, idPrefix string, backups []Summary) ([]*Archive, error) {
	dirs, err := d.archiveDirs(ctx)
	if err != nil {
		return nil, err
	}
	reached := make(map[string]hlc.Timestamp)
	for id := range dirs {
		if !strings.HasPrefix(id, idPrefix) {
			continue
		}
		ends, err := d.recordedEnds(ctx, id)
		if err != nil {
			return nil, err
		}
		reached[id] = slices.Max(slices.AppendSeq([]hlc.Timestamp{0}, maps.Values(ends)))
	}
	// The segments must be listed after the ends, because a writer may be adding both. It may also have begun another day.
	if dirs, err = d.archiveDirs(ctx); err != nil {
		return nil, err
	}
	var list []*Archive
	for _, id := range slices.Sorted(maps.Keys(reached)) {
		a := &Archive{ID: id, Bases: slices.DeleteFunc(slices.Clone(backups), func(b Summary) bool { return b.Base.Archive != id })}
		slices.SortFunc(a.Bases, func(a, b Summary) int { return cmp.Compare(a.Base.Consistent, b.Base.Consistent) })
		if a.Segments, err = d.segments(ctx, id, dirs[id]); err != nil {
			return nil, err
		} else if len(a.Segments) > 0 {
			a.Reached = max(reached[id], a.End())
			list = append(list, a)
		}
	}
	slices.SortStableFunc(list, func(a, b *Archive) int { return cmp.Compare(a.Segments[0].From, b.Segments[0].From) })
	return list, nil
}

// archiveDirs returns the sorted directories of each archive.
func (d *Destination) archiveDirs(ctx context.Context) (map[string][]string, error) {
	all, err := d.store.Dirs(ctx)
	if err != nil {
		return nil, fmt.Errorf("could not list the archives in %s: %w", d.url, err)
	}
	slices.Sort(all)
	dirs := make(map[string][]string)
	for _, dir := range all {
		if match := archiveDirPattern.FindStringSubmatch(dir); match != nil {
			dirs[match[1]] = append(dirs[match[1]], dir)
		}
	}
	return dirs, nil
}

// segments returns the segments in some directories of an archive, sorted by From.
func (d *Destination) segments(ctx context.Context, archive string, dirs []string) (list []Segment, err error) {
	for _, dir := range dirs {
		files, err := d.store.Files(ctx, dir)
		if err != nil {
			return nil, fmt.Errorf("could not list directory %q of %s: %w", dir, d.url, err)
		}
		schemaSizes, first := make(map[Interval]int64), len(list)
		for _, f := range files {
			if s, p, ok := parseSegmentName(archive, dir, f.Name()); ok && p == Schema {
				schemaSizes[s.Interval] = f.Size()
			} else if ok {
				s.Sizes[Rows] = f.Size()
				list = append(list, s)
			}
		}
		for i := first; i < len(list); i++ {
			list[i].Sizes[Schema] = schemaSizes[list[i].Interval]
		}
	}
	slices.SortFunc(list, compareSegments)
	return list, nil
}

// segmentsAround returns at least the segments of an archive that overlap or touch an interval. It lists only the days that matter.
func (d *Destination) segmentsAround(ctx context.Context, archive string, i Interval) ([]Segment, error) {
	dirs, err := d.archiveDirs(ctx)
	if err != nil {
		return nil, err
	}
	first, last := archiveDir(archive, i.From), archiveDir(archive, i.Until.Add(MaxSegmentTime))
	return d.segments(ctx, archive, slices.DeleteFunc(dirs[archive], func(dir string) bool { return dir < first || dir > last }))
}

// EndsAt reports whether an archive can be continued at a position up to which a writer has confirmed its segments. That is not
// so if the archive is stored elsewhere, or if the cluster has gone back to an earlier state that the archive has already passed.
// A writer must confirm each segment before it begins the next. isNew means that none has been confirmed.
func (d *Destination) EndsAt(ctx context.Context, archive string, position hlc.Timestamp, isNew bool) (bool, error) {
	list, err := d.segmentsAround(ctx, archive, Interval{position, hlc.Max})
	reaches := isNew || slices.ContainsFunc(list, func(s Segment) bool { return s.Until == position })
	return reaches && (len(list) == 0 || list[len(list)-1].From <= position), err
}

// HasArchive reports whether the destination has a directory of the archive with the given ID.
func (d *Destination) HasArchive(ctx context.Context, archive string) (bool, error) {
	dirs, err := d.archiveDirs(ctx)
	return len(dirs[archive]) > 0, err
}

// Chain returns segments that have all changes from base.After to until, in order. Each ends later than the previous one. The
// result is nil if any are missing.
func (d *Destination) Chain(ctx context.Context, base Base, until hlc.Timestamp) (chain []Segment, err error) {
	list, err := d.segmentsAround(ctx, base.Archive, Interval{base.After, until})
	reached := base.After
	for _, s := range list {
		if s.From <= reached && s.Until > reached {
			if chain, reached = append(chain, s), s.Until; reached >= until {
				return chain, nil
			}
		}
	}
	return nil, err
}

// runs returns the longest intervals that the segments cover.
func (a *Archive) runs() (list []Interval) {
	for _, s := range a.Segments {
		if last := len(list) - 1; last >= 0 && s.From <= list[last].Until {
			list[last].Until = max(list[last].Until, s.Until)
		} else {
			list = append(list, s.Interval)
		}
	}
	return list
}

// End returns the time of the archive's last change, or a later one.
func (a *Archive) End() hlc.Timestamp {
	runs := a.runs()
	return runs[len(runs)-1].Until
}

// startOf returns the earliest time that the bases in a run can restore once the run has reached it, or 0 if the run has no base.
func (a *Archive) startOf(run Interval) hlc.Timestamp {
	for _, b := range a.Bases {
		if run.From <= b.Base.After && b.Base.After <= run.Until {
			return b.Base.Consistent
		}
	}
	return 0
}

// Start returns the start of the window that further segments will extend, or 0 if that needs a new base.
func (a *Archive) Start() hlc.Timestamp {
	runs := a.runs()
	return a.startOf(runs[len(runs)-1])
}

// Windows returns the intervals whose instants can be restored, in order.
func (a *Archive) Windows() (list []Interval) {
	for _, run := range a.runs() {
		if from := a.startOf(run); from != 0 && from <= run.Until {
			list = append(list, Interval{from, run.Until})
		}
	}
	return list
}

// Gaps returns the intervals after the first base whose segments are missing.
func (a *Archive) Gaps() (list []Interval) {
	if len(a.Bases) == 0 {
		return nil
	}
	reached, end := a.Bases[0].Base.After, max(a.Reached, a.Bases[len(a.Bases)-1].Base.After)
	for _, run := range append(a.runs(), Interval{end, end}) {
		if run.From > reached {
			list = append(list, Interval{reached, run.From})
		}
		reached = max(reached, run.Until)
	}
	return list
}

// GapError returns an ErrDamaged for one of the archive's gaps.
func (a *Archive) GapError(gap Interval) error {
	return fmt.Errorf("archive %s is %w: the changes %s are missing", a.ID, ErrDamaged, gap)
}

// neededBases returns the IDs of the backups that restore the archives from the start of the retention period on. These are
// the newest intact base before that time, and all later ones.
func (d *Destination) neededBases(ctx context.Context, archives []*Archive, start hlc.Timestamp) (map[string]bool, error) {
	needed := make(map[string]bool)
	for _, a := range archives {
		if a.End() < start {
			continue
		}
		for _, b := range slices.Backward(a.Bases) {
			if needed[b.ID] = true; b.Base.Consistent > start {
				continue
			}
			if intact, err := d.hasAllFiles(ctx, b.ID); err != nil {
				return nil, err
			} else if intact {
				break
			}
		}
	}
	return needed, nil
}

// mayNeedUnreadableBase reports whether the only base for the start of the retention period may be one of the backups whose manifest
// cannot be read, for example until its key or its storage class is restored.
func (a *Archive) mayNeedUnreadableBase(backups []Summary, start hlc.Timestamp) bool {
	if a.End() < start || len(a.Bases) > 0 && a.Bases[0].Base.Consistent <= start {
		return false
	}
	return slices.ContainsFunc(backups, func(b Summary) bool {
		return b.Err != nil && !errors.Is(b.Err, ErrIncomplete) && hlc.At(b.Started) >= a.Segments[0].From
	})
}

// pruneSegments removes the segments of archives that precede all remaining bases. An archive without a base keeps those after
// limit, because its first base may be running.
func (d *Destination) pruneSegments(ctx context.Context, archives []*Archive, removed []string, limit hlc.Timestamp) error {
	dirs, err := d.archiveDirs(ctx)
	if err != nil {
		return err
	}
	for _, a := range archives {
		keep := hlc.Max
		for _, b := range a.Bases {
			if !slices.Contains(removed, b.ID) {
				keep = min(keep, b.Base.After)
			}
		}
		if keep == hlc.Max {
			keep = limit
		}
		if a.End() < keep { // all segments will be gone
			err = d.store.RemoveDir(ctx, endDir(a.ID))
		}
		today := archiveDir(a.ID, keep)
		for _, dir := range dirs[a.ID] {
			if dir < today && err == nil {
				err = d.store.RemoveDir(ctx, dir)
			}
		}
		for i := range a.Segments {
			if s := &a.Segments[i]; s.Until < keep && s.dir() == today && err == nil {
				err = d.removeSegment(ctx, s)
			}
		}
		if err != nil {
			return fmt.Errorf("could not remove segments of archive %s from %s: %w", a.ID, d.url, err)
		}
	}
	return nil
}
