package demo

import (
	"io"
	"os"
	"strings"
	"testing"
)

// If one node cannot start, the others would wait for it forever. Run must report its error and clean up.
// tests/cluster/deployment tests the demo with real nodes.
func TestNodeFailsToStart(t *testing.T) {
	tempDir := t.TempDir()
	t.Setenv("TMPDIR", tempDir)
	const script = `case $0 in *n2.yaml) echo "no space left" >&2; exit 1;; esac; read line`
	err := Run(t.Context(), Config{Command: []string{"/bin/sh", "-c", script}, Port: 11_000, HTTPPort: 11_000}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "node n2 exited during startup (exit status 1): no space left") {
		t.Errorf("got %v", err)
	}
	if files, err := os.ReadDir(tempDir); err != nil || len(files) > 0 {
		t.Errorf("files were left: %v, %v", files, err)
	}
}
