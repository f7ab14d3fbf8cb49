package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/planner/backups"
)

// printArchives prints the windows and gaps of each archive, and up to limit of its schema changes.
func printArchives(ctx context.Context, out io.Writer, dest *backup.Destination, list []backup.Summary, limit int) error {
	archives, err := dest.Archives(ctx, list)
	for _, a := range archives {
		var cluster string
		if len(a.Bases) > 0 {
			cluster = " of cluster " + printable(a.Bases[0].Cluster)
		}
		fmt.Fprintf(out, "\nArchive %s%s: %s, %s\n", a.ID, cluster, count(int64(len(a.Segments)), "segment"), formatBytes(segmentBytes(a.Segments)))
		windows := a.Windows()
		if len(windows) == 0 {
			fmt.Fprintln(out, "  Not restorable: no base backup is followed by its changes")
		}
		for _, w := range windows {
			fmt.Fprintf(out, "  Restorable %s\n", w)
		}
		for _, gap := range a.Gaps() {
			fmt.Fprintf(out, "  Changes are missing %s\n", gap)
		}
		changes, more, failure := backups.SchemaChanges(ctx, dest, a, limit)
		if err = errors.Join(err, failure); len(changes) == 0 {
			continue
		}
		if more {
			fmt.Fprintf(out, "  The last %s; --schema-changes shows more:\n", count(int64(limit), "schema change"))
		} else {
			fmt.Fprintln(out, "  Schema changes:")
		}
		for _, c := range changes {
			fmt.Fprintf(out, "    %s  %s\n", backup.FormatTime(c.Timestamp), printable(c.Summary))
		}
	}
	return err
}

// printable escapes the characters of a stored text that would control a terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

func segmentBytes(list []backup.Segment) (total int64) {
	for _, s := range list {
		total += s.Sizes[backup.Rows] + s.Sizes[backup.Schema]
	}
	return total
}

// verifyArchives checks all archives, or only the segments after the backup with the given ID.
func verifyArchives(ctx context.Context, cmd *cobra.Command, dest *backup.Destination, id string) error {
	list, err := dest.List(ctx)
	if err != nil {
		return err
	}
	archives, err := dest.Archives(ctx, slices.DeleteFunc(list, func(b backup.Summary) bool { return id != "" && b.ID != id }))
	if err != nil {
		return err
	}
	for _, a := range archives {
		if len(a.Bases) == 0 {
			continue
		}
		if gaps := a.Gaps(); len(gaps) > 0 {
			return a.GapError(gaps[0])
		}
		segments := slices.DeleteFunc(slices.Clone(a.Segments), func(s backup.Segment) bool { return s.Until <= a.Bases[0].Base.After })
		bar, done, total := newProgressBar(cmd.ErrOrStderr()), int64(0), segmentBytes(segments)
		err := dest.VerifySegments(ctx, segments, func(bytes int64) {
			done += bytes
			bar.show(progress{"verifying", done, total, "bytes"})
		})
		if bar.clear(); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "archive %s is intact: %s, %s\n", a.ID, count(int64(len(segments)), "segment"), formatBytes(total))
	}
	return nil
}
