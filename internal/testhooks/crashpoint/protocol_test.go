package crashpoint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestEveryCommandHasProtocol finds the command types in the source, because Go cannot list the implementations of an
// interface.
func TestEveryCommandHasProtocol(t *testing.T) {
	records := []string{"directoryPage", "directoryEntry", "counters", "MoveBatch"} // encoded like commands, but never logged
	for pattern, method := range map[string]*regexp.Regexp{
		"../../command/*.go":         regexp.MustCompile(`func \(\w* ?\*?(\w+)\) body\(\) +\{`),
		"../../../oracle/state/*.go": regexp.MustCompile(`func \(\w* ?\*?(\w+)\) append\(\w+ \[\]byte\) \[\]byte`),
	} {
		files, _ := filepath.Glob(pattern)
		found := 0
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range method.FindAllStringSubmatch(string(text), -1) {
				found++
				if name := match[1]; !slices.Contains(records, name) && !slices.Contains(Protocols(), commandProtocol(name)) {
					t.Errorf("command %s in %s belongs to no protocol; add it to commandProtocol", name, file)
				}
			}
		}
		if found < 10 {
			t.Errorf("found %d commands in %s, want at least 10", found, pattern)
		}
	}
}
