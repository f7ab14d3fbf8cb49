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
	"github.com/ssmr/ssmr/planner/operations/backups"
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

// verifyArchives reads the archives and their bases, and prints the times that can be restored. The backup with the ID verified has
// been read already. If only is true, the other backups are ignored.
func verifyArchives(ctx context.Context, cmd *cobra.Command, dest *backup.Destination, verified string, only bool) error {
	list, err := dest.List(ctx)
	if err != nil {
		return err
	}
	for _, b := range list { // without its manifest, a backup cannot be told from a base
		switch {
		case only || b.Err == nil || errors.Is(b.Err, backup.ErrIncomplete):
		case errors.Is(b.Err, backup.ErrDamaged):
			return b.Err
		default:
			fmt.Fprintf(cmd.OutOrStdout(), "backup %s was not checked: %v\n", b.ID, b.Err)
		}
	}
	list = slices.DeleteFunc(list, func(b backup.Summary) bool { return b.Base.Archive == "" || only && b.ID != verified })
	archives, err := dest.Archives(ctx, list)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "no changes were archived, so no later time can be restored")
	}
	for _, b := range list {
		if !slices.ContainsFunc(archives, func(a *backup.Archive) bool { return a.ID == b.Base.Archive }) {
			return fmt.Errorf("archive %s is missing, so no time after backup %s can be restored; its directories are named changes-%[1]s-DATE", b.Base.Archive, b.ID)
		}
		if b.ID == verified {
			continue
		}
		if _, err := verifyBackup(ctx, cmd, dest, b.ID); err != nil {
			return err
		}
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
		windows := a.Windows()
		if len(windows) == 0 {
			return fmt.Errorf("archive %s ends before backup %s is consistent, so no time can be restored yet", a.ID, a.Bases[0].ID)
		}
		for _, w := range windows {
			fmt.Fprintf(cmd.OutOrStdout(), "  Restorable %s\n", w)
		}
	}
	return nil
}
