package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
)

var testArchive = ArchiveID(wholeCluster.Cluster, "history")

// minute returns a timestamp near midnight, so that the segments of a test are in two directories.
func minute(n int) hlc.Timestamp {
	return hlc.At(time.Date(2026, 3, 14, 23, 55+n, 0, 0, time.UTC))
}

func minutes(from, until int) Interval { return Interval{minute(from), minute(until)} }

// writeSegments writes one segment for each minute. parts has the contents of Rows and optionally of Schema.
func writeSegments(t *testing.T, d *Destination, archive string, from, until int, parts ...[]byte) {
	w := must(d.NewSegmentWriter(archive))
	for n := from; n < until; n++ {
		w.Begin(minutes(n, n+1))
		for p, data := range parts {
			check(t, w.Write(t.Context(), Part(p), data))
		}
		check(t, w.Commit(t.Context()))
	}
}

// writeBase writes a base that needs the changes after minute n, and is consistent one minute later.
func writeBase(t *testing.T, d *Destination, n int) *Manifest {
	contents := must(json.Marshal(map[string]Base{"base": {testArchive, minute(n), minute(n + 1)}}))
	return must(start(t, d, wholeCluster, minute(n).Time(), map[string][]byte{"file": {1}}).Commit(t.Context(), contents))
}

func readArchives(t *testing.T, d *Destination) []*Archive {
	return must(d.Archives(t.Context(), must(d.List(t.Context()))))
}

func TestWindowsAndGaps(t *testing.T) {
	d, _ := openDir(t)
	want := func(start hlc.Timestamp, windows, gaps []Interval) {
		t.Helper()
		if a := readArchives(t, d)[0]; a.Start() != start || !slices.Equal(a.Windows(), windows) || !slices.Equal(a.Gaps(), gaps) {
			t.Errorf("got start %v, windows %v and gaps %v; want %v, %v and %v", a.Start(), a.Windows(), a.Gaps(), start, windows, gaps)
		}
	}
	writeSegments(t, d, testArchive, 0, 2)
	want(0, nil, nil)
	first := writeBase(t, d, 2).Base()
	want(minute(3), nil, nil)
	writeSegments(t, d, testArchive, 2, 7)
	want(minute(3), []Interval{minutes(3, 7)}, nil)
	writeSegments(t, d, ArchiveID(wholeCluster.Cluster, "after a recovery"), 7, 8)
	writeSegments(t, d, testArchive, 8, 10)
	want(0, []Interval{minutes(3, 7)}, []Interval{minutes(7, 8)})
	writeBase(t, d, 9)
	writeBase(t, d, 12)
	want(minute(10), []Interval{minutes(3, 7), minutes(10, 10)}, []Interval{minutes(7, 8), minutes(10, 12)})

	w := must(d.NewSegmentWriter(testArchive)) // a holder that has lost its lease
	w.Begin(Interval{minute(3), minute(3).Add(time.Second)})
	check(t, w.Commit(t.Context()))
	for until, length := range map[hlc.Timestamp]int{minute(4): 2, minute(4) + hlc.Tick: 3, minute(7): 5, minute(7) + hlc.Tick: 0, minute(9): 0} {
		chain := must(d.Chain(t.Context(), first, until))
		if whole := slices.DeleteFunc(chain, func(s Segment) bool { return s.Until.Sub(s.From) < time.Minute }); len(whole) != length {
			t.Errorf("the chain to %v is %v, want %d segments", until, whole, length)
		}
	}
	for position, want := range map[int]bool{8: false, 9: true, 10: true, 11: false, 5: false} {
		if got := must(d.EndsAt(t.Context(), testArchive, minute(position), false)); got != want {
			t.Errorf("EndsAt(minute %d) = %t", position, got)
		}
	}
}

func TestLossOfNewestSegments(t *testing.T) {
	d, dir := openDir(t)
	writeBase(t, d, 0)
	writeSegments(t, d, testArchive, 0, 3)
	writeSegments(t, d, testArchive, 3, 7)
	if ends := must(d.recordedEnds(t.Context(), testArchive)); len(ends) != 1 {
		t.Errorf("the recorded ends are %v, want only the last", ends)
	}
	writeSegments(t, d, testArchive, 2, 3) // a holder that has lost its lease
	want := func(gaps ...Interval) {
		t.Helper()
		if a := readArchives(t, d)[0]; a.Reached != minute(7) || !slices.Equal(a.Gaps(), gaps) {
			t.Errorf("the archive has reached %v and has the gaps %v, want %v and %v", a.Reached, a.Gaps(), minute(7), gaps)
		}
	}
	want()
	check(t, d.removeSegment(t.Context(), &Segment{Archive: testArchive, Interval: minutes(6, 7)}))
	want(minutes(6, 7))
	check(t, os.RemoveAll(filepath.Join(dir, archiveDir(testArchive, minute(7)))))
	want(minutes(4, 7))
}

func TestSegmentsAreReadInOrder(t *testing.T) {
	d, _ := openDir(t)
	var want [2][]byte
	for n := range 2 * prefetchFiles {
		parts := [][]byte{fmt.Append(nil, n)}
		if n%20 == 1 {
			parts = [][]byte{noise(byte(n), blockSize+n*prefetchBytes/64), fmt.Append(nil, "schema", n)}
		}
		writeSegments(t, d, testArchive, n, n+1, parts...)
		for p, data := range parts {
			want[p] = append(want[p], data...)
		}
	}
	for p := range want {
		var got bytes.Buffer
		check(t, d.ReadSegments(t.Context(), readArchives(t, d)[0].Segments, Part(p), func(_ *Segment, in io.Reader) error {
			_, err := got.ReadFrom(in)
			return err
		}))
		if !bytes.Equal(got.Bytes(), want[p]) {
			t.Errorf("part %d: read %d bytes that differ from the %d written", p, got.Len(), len(want[p]))
		}
	}
}

func TestDamagedSegments(t *testing.T) {
	d, dir := openDir(t)
	writeSegments(t, d, testArchive, 0, 2, []byte("rows"), []byte("schema"))
	segments := readArchives(t, d)[0].Segments
	path := func(i int, p Part) string {
		return filepath.Join(dir, segments[i].dir(), segments[i].name(p)+fileSuffix)
	}
	verify := func() error { return d.VerifySegments(t.Context(), readArchives(t, d)[0].Segments, func(int64) {}) }
	for _, p := range []Part{Rows, Schema} {
		intact := must(os.ReadFile(path(0, p)))
		variants := [][]byte{must(os.ReadFile(path(1, p))), append(slices.Clone(intact), 0)}
		for i := range intact {
			flipped := slices.Clone(intact)
			flipped[i] ^= 1
			variants = append(variants, flipped, intact[:i])
		}
		for _, data := range variants {
			check(t, os.WriteFile(path(0, p), data, 0o600))
			wantError(t, verify(), ErrDamaged, segments[0].name(p)+fileSuffix)
		}
		check(t, os.WriteFile(path(0, p), intact, 0o600))
		check(t, verify())
	}
	check(t, os.Remove(path(1, Schema)))
	wantError(t, verify(), ErrDamaged, "schema.zst\" of directory")
}

func TestPruneKeepsTheWindow(t *testing.T) {
	d, _ := openDir(t)
	other, baseless := ArchiveID("other", "history"), ArchiveID(wholeCluster.Cluster, "baseless")
	writeSegments(t, d, testArchive, 0, 20, nil, []byte("schema"))
	writeSegments(t, d, other, 1, 3)
	writeSegments(t, d, baseless, 2, 4)
	bases := []string{writeBase(t, d, 1).ID, writeBase(t, d, 8).ID, writeBase(t, d, 12).ID, writeBase(t, d, 18).ID}
	prune := func(now time.Time, wantBases []string, wantSegments ...int) {
		t.Helper()
		must(d.Prune(t.Context(), wholeCluster.Cluster, 8*time.Minute, now))
		counts := make(map[string]int)
		for _, a := range readArchives(t, d) {
			if counts[a.ID] = len(a.Segments); len(a.Gaps()) > 0 {
				t.Errorf("pruning has left the gaps %v", a.Gaps())
			}
		}
		if got := []int{counts[testArchive], counts[other], counts[baseless]}; !slices.Equal(got, wantSegments) || !slices.Equal(listIDs(t, d), wantBases) {
			t.Errorf("got %v segments and the backups %v, want %v and %v", got, listIDs(t, d), wantSegments, wantBases)
		}
	}
	prune(minute(20).Time().Add(30*time.Second), bases[1:], 13, 2, 2) // the base of minute 12 is not consistent yet at the start of the period
	prune(minute(21).Time(), bases[2:], 9, 2, 2)
	prune(minute(21).Time().Add(48*time.Hour), bases[3:], 3, 2, 0)
	if dirs := must(d.store.Dirs(t.Context())); slices.Contains(dirs, endDir(baseless)) || !slices.Contains(dirs, endDir(testArchive)) {
		t.Errorf("the directories are %v, want an end for each archive that has segments", dirs)
	}
}

// TestPruneKeepsSegmentsOfUnreadableBase checks that the window is whole again after a manifest has become readable again.
func TestPruneKeepsSegmentsOfUnreadableBase(t *testing.T) {
	d, dir := openDir(t)
	writeSegments(t, d, testArchive, 0, 20)
	first := writeBase(t, d, 1)
	writeBase(t, d, 18)
	manifest := filepath.Join(dir, first.ID, manifestName)
	check(t, os.Rename(manifest, manifest+".away"))
	pruned := must(d.Prune(t.Context(), wholeCluster.Cluster, 8*time.Minute, minute(20).Time()))
	check(t, os.Rename(manifest+".away", manifest))
	if got := readArchives(t, d)[0].Windows(); !slices.Equal(got, []Interval{minutes(2, 20)}) || !slices.Equal(pruned.Unreadable, []string{first.ID}) {
		t.Errorf("Prune returned %+v and left the windows %v, want %v", pruned, got, minutes(2, 20))
	}
}

// TestStoredSegments reads segments that were written with Version 1. They must never be regenerated.
func TestStoredSegments(t *testing.T) {
	d := must(Open(URL{path: must(filepath.Abs("testdata/segments1"))}))
	a := readArchives(t, d)[0]
	var got bytes.Buffer
	for _, p := range []Part{Schema, Rows} {
		check(t, d.ReadSegments(t.Context(), a.Segments, p, func(_ *Segment, in io.Reader) error {
			_, err := got.ReadFrom(in)
			return err
		}))
	}
	if a.ID != testArchive || a.End() != minute(2) || got.String() != "schema;rows;more rows;" {
		t.Errorf("archive %s ends at %s and contains %q", a.ID, a.End(), &got)
	}
}
