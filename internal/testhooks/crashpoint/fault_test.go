//go:build fault

package crashpoint

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestControlFileSelectsOnePoint(t *testing.T) {
	points := []Point{
		{"before", "Depart", []Protocol{Move}},
		{"before", "Prepare", []Protocol{Commit, Restore}},
		{"after", "Depart", []Protocol{Move}},
		{"after", "Depart", []Protocol{Move}},
	}
	tr := trigger{path: filepath.Join(t.TempDir(), "step")}
	for text, want := range map[string][4]syscall.Signal{
		"kill after Depart": {2: syscall.SIGKILL},
		"stop at move 3\n":  {3: syscall.SIGSTOP},
		"kill at restore 1": {1: syscall.SIGKILL},
		"kill at move 4":    {},
	} {
		if err := os.WriteFile(tr.path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var got [4]syscall.Signal
		for i, p := range points {
			got[i] = tr.pass(p)
		}
		if got != want {
			t.Errorf("%q sent the signals %d, want %d", text, got, want)
		}
	}
}
