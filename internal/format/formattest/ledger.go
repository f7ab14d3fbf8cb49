package formattest

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
)

// ledgerFile has one line for each format version: the version and the digest of its golden files.
const ledgerFile = "versions.txt"

// CheckLedger checks that the last line of the ledger in dir has the newest of the given versions and the digest of the
// golden files in dir, and that these files only add to the entries of the other versions. If the newest version is
// not in the ledger and extend is true, it appends a line and stores a copy of the entries instead of failing. It never
// changes an existing line, so golden files cannot change unless the version does.
func CheckLedger(dir string, versions format.Range, extend bool) error {
	entries, err := entriesOf(dir)
	if err != nil {
		return err
	}
	version, sum := versions.Max, digest(entries)
	path := filepath.Join(dir, ledgerFile)
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	last, lastSum := 0, ""
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		previous := last
		if _, err := fmt.Sscanf(line, "%d %s\n", &last, &lastSum); err != nil || last <= previous {
			return fmt.Errorf("%s: line %q is not a higher version followed by a digest", path, line)
		}
		if versions.Min <= last && last < version {
			if err := checkExtends(dir, entries, last, lastSum); err != nil {
				return err
			}
		}
	}
	switch {
	case version < last:
		return fmt.Errorf("format.Version is %d, but %s already has version %d", version, path, last)
	case version == last && sum != lastSum:
		return fmt.Errorf("the golden files have changed, but format.Version is still %d; raise it and run \"make formats\" (see docs/formats.md)", version)
	case version == last:
		return nil
	case !extend:
		return fmt.Errorf("%s lacks format version %d; run \"make formats\"", path, version)
	}
	if err := os.WriteFile(frozenFile(dir, version), []byte(entries), 0o644); err != nil {
		return err
	}
	return os.WriteFile(path, fmt.Appendf(text, "%d %s\n", version, sum), 0o644)
}

// entriesOf returns the entries of all golden files as one text. It does not depend on the file that an entry is in,
// so a test can move to another package together with its code.
func entriesOf(dir string) (string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.golden"))
	if err != nil {
		return "", err
	}
	var entries []string
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		entries = append(entries, splitEntries(string(text))...)
	}
	slices.Sort(entries)
	return entryMark + strings.Join(entries, "\n"+entryMark) + "\n", nil
}

// splitEntries returns the entries of a text. The first line of each is its name.
func splitEntries(text string) []string {
	return strings.Split("\n"+strings.TrimSuffix(text, "\n"), "\n"+entryMark)[1:]
}

func digest(entries string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(entries))) }

// frozenFile returns the path of the copy of the entries that a version had.
func frozenFile(dir string, version int) string {
	return filepath.Join(dir, fmt.Sprintf("version-%d.txt", version))
}

// checkExtends returns an error unless the current entries only add to those of an earlier version.
func checkExtends(dir, current string, version int, sum string) error {
	frozen, err := os.ReadFile(frozenFile(dir, version))
	if err != nil {
		return err
	}
	if digest(string(frozen)) != sum {
		return fmt.Errorf("%s does not match its digest in %s; it must never change", frozenFile(dir, version), ledgerFile)
	}
	candidates := make(map[string][][]string) // two golden files may have entries of the same name
	for _, entry := range splitEntries(current) {
		lines := comparableLines(entry)
		candidates[lines[0]] = append(candidates[lines[0]], lines)
	}
	var broken []error
	for _, entry := range splitEntries(string(frozen)) {
		old := comparableLines(entry)
		kept := 0
		for _, lines := range candidates[old[0]] {
			kept = max(kept, keptLines(old, lines))
		}
		if kept < len(old) {
			broken = append(broken, fmt.Errorf("the format %q of version %d has lost %q; later versions may only add to it (see docs/formats.md)", old[0], version, strings.TrimSpace(old[kept])))
		}
	}
	return errors.Join(broken...)
}

// comparableLines returns the lines of an entry, with the zero values at its end sorted. They are listed in the order in
// which their types first occur, and a new field can change that order without changing any encoding.
func comparableLines(entry string) []string {
	lines := strings.Split(entry, "\n")
	first := len(lines)
	for first > 0 && strings.HasPrefix(strings.TrimSpace(lines[first-1]), zeroPrefix) {
		first--
	}
	slices.Sort(lines[first:])
	return lines
}

// keptLines returns how many of the first lines of old occur in lines, in the same order. It ignores the comma that a
// line of JSON gains if a field is added after it.
func keptLines(old, lines []string) (kept int) {
	for _, line := range lines {
		if kept < len(old) && (line == old[kept] || line == old[kept]+",") {
			kept++
		}
	}
	return kept
}

// AddedIn returns a function that finds the format version that added a line to the entry with the given name. Its
// result is 0 if format.ServedVersion has the line.
func AddedIn(t testing.TB, name string) func(line string) int {
	added := make(map[string]int)
	for version := format.Version - 1; version >= format.MinVersion; version-- {
		frozen, err := os.ReadFile(frozenFile(Dir(t), version))
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range splitEntries(string(frozen)) {
			if lines := strings.Split(entry, "\n\t"); lines[0] == name {
				for _, line := range lines[1:] {
					added[line] = version
				}
			}
		}
	}
	return func(line string) int {
		if version := cmp.Or(added[line], format.Version); version > format.ServedVersion {
			return version
		}
		return 0
	}
}
