package storagetest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

func TestTailLosesWholePagesInAnyOrder(t *testing.T) {
	path, random := filepath.Join(t.TempDir(), "file"), testrand.New(t)
	tail := Tail{From: 100, To: 2*pageSize + 100}
	outcomes := make(map[string]bool)
	for range 500 {
		if err := os.WriteFile(path, bytes.Repeat([]byte{1}, int(tail.To)), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := tail.Lose(path, random); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if err != nil || !bytes.HasPrefix(got, bytes.Repeat([]byte{1}, int(tail.From))) {
			t.Fatalf("the synced bytes have changed (%v)", err)
		}
		outcomes[string(got)] = true
	}
	// Any subset of three pages survives. The four subsets without the last page can also leave a shorter file.
	if len(outcomes) != 12 {
		t.Errorf("got %d different files, want 12", len(outcomes))
	}
}
