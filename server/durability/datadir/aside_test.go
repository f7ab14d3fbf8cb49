package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestInterruptedRecovery opens a data directory in each state that a crash during a recovery can leave.
func TestInterruptedRecovery(t *testing.T) {
	const saved = SavedPrefix + "test"
	renames := [][2]string{
		{StateDir, saved + "/" + StateDir}, {RecoveryDir + "/" + StateDir, StateDir},
		{LogDir, saved + "/" + LogDir}, {RecoveryDir + "/" + LogDir, LogDir},
	}
	for done := -1; done <= len(renames); done++ { // -1 is before the commit
		dir := t.TempDir()
		cfg := testConfig(t, "--data-dir", dir)
		d, err := Open(cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = os.Mkdir(filepath.Join(dir, saved), 0o700)
		for _, name := range []string{StateDir, LogDir} {
			err = errors.Join(err, os.MkdirAll(filepath.Join(dir, name, "old"), 0o700), os.MkdirAll(filepath.Join(dir, RecoveryDir, name, "new"), 0o700))
		}
		want := []string{"state/old", "log/old"}
		if done >= 0 {
			want = []string{"state/new", "log/new", saved + "/state/old", saved + "/log/old"}
			err = errors.Join(err, d.Update(func(id *Identity) { id.Installing = saved }))
			for _, r := range renames[:done] {
				err = errors.Join(err, os.Rename(filepath.Join(dir, r[0]), filepath.Join(dir, r[1])))
			}
		}
		if err := errors.Join(err, d.Close()); err != nil {
			t.Fatal(err)
		}

		if d, err = Open(cfg, nil); err != nil {
			t.Fatalf("after %d renames: %v", done, err)
		}
		for _, name := range want {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("after %d renames: %v", done, err)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, RecoveryDir)); err == nil || d.Identity().Installing != "" {
			t.Errorf("after %d renames, the recovery is still unfinished", done)
		}
		d.Close()
	}
}
