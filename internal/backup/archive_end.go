package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
)

// No segment refers to the newest one, so its loss would leave no trace. An empty file therefore records the end of an archive.
// It is named after that time, so that a writer that has lost its lease cannot set the end back.

// endDir returns the directory that records the end of an archive. It is apart from the segments, so that it survives the loss of
// a whole day. It sorts before them, so that a tool that copies a running archive in order also finds the segments up to that end.
func endDir(archive string) string { return "archive-" + archive }

// recordedEnds returns the ends in the directory of an archive, by the names of their files.
func (d *Destination) recordedEnds(ctx context.Context, archive string) (map[string]hlc.Timestamp, error) {
	files, err := d.store.Files(ctx, endDir(archive))
	if err != nil {
		return nil, fmt.Errorf("could not list directory %q of %s: %w", endDir(archive), d.url, err)
	}
	ends := make(map[string]hlc.Timestamp)
	for _, f := range files {
		if end, err := time.Parse(segmentTimeLayout, f.Name()); err == nil {
			ends[f.Name()] = hlc.At(end)
		}
	}
	return ends, nil
}

// recordEnd records the end of the current segment, which must be durable. It then removes the earlier records.
func (w *SegmentWriter) recordEnd(ctx context.Context) (err error) {
	dir, end := endDir(w.segment.Archive), w.segment.Until
	if w.ends == nil {
		if w.ends, err = w.dest.recordedEnds(ctx, w.segment.Archive); err != nil {
			return err
		}
	}
	name := end.Time().Format(segmentTimeLayout)
	f, err := w.dest.store.Create(ctx, dir, name)
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		return fmt.Errorf("could not write file %q of directory %q: %w", name, dir, err)
	}
	w.ends[name] = end
	for name, recorded := range w.ends {
		if recorded < end {
			_ = w.dest.store.Remove(ctx, dir, name) // readers ignore an earlier end, and a bucket may forbid its removal
			delete(w.ends, name)
		}
	}
	return nil
}
