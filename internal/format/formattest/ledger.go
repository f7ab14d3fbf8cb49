package formattest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ledgerFile has one line for each format version: the version and the digest of its golden files.
const ledgerFile = "versions.txt"

// CheckLedger checks that the last line of the ledger in dir has the given version and the digest of the golden
// files in dir. If the version is newer than the last line and extend is true, it appends a line with that version
// and digest instead of failing. It never changes an existing line, so golden files cannot change unless the version
// does.
func CheckLedger(dir string, version int, extend bool) error {
	sum, err := digest(dir)
	if err != nil {
		return err
	}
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
	return os.WriteFile(path, fmt.Appendf(text, "%d %s\n", version, sum), 0o644)
}

// digest hashes the entries of all golden files. It does not depend on the file that an entry is in,
// so a test can move to another package together with its code.
func digest(dir string) (string, error) {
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
		entries = append(entries, strings.Split("\n"+strings.TrimSuffix(string(text), "\n"), "\n"+entryMark)...)
	}
	entries = slices.DeleteFunc(entries, func(entry string) bool { return entry == "" })
	slices.Sort(entries)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(entries, "\n"+entryMark)))), nil
}
