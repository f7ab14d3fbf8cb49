package server

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestInterruptedRecovery opens a data directory in each state that a crash during a recovery can leave.
func TestInterruptedRecovery(t *testing.T) {
	const saved = savedPrefix + "test"
	renames := [][2]string{
		{stateDir, saved + "/" + stateDir}, {recoveryDir + "/" + stateDir, stateDir},
		{logDir, saved + "/" + logDir}, {recoveryDir + "/" + logDir, logDir},
	}
	for done := -1; done <= len(renames); done++ { // -1 is before the commit
		dir := t.TempDir()
		cfg := testConfig(t, "--data-dir", dir)
		d, err := openDataDir(cfg)
		if err != nil {
			t.Fatal(err)
		}
		err = os.Mkdir(filepath.Join(dir, saved), 0o700)
		for _, name := range []string{stateDir, logDir} {
			err = errors.Join(err, os.MkdirAll(filepath.Join(dir, name, "old"), 0o700), os.MkdirAll(filepath.Join(dir, recoveryDir, name, "new"), 0o700))
		}
		want := []string{"state/old", "log/old"}
		if done >= 0 {
			want = []string{"state/new", "log/new", saved + "/state/old", saved + "/log/old"}
			err = errors.Join(err, d.updateIdentity(func(id *nodeIdentity) { id.Installing = saved }))
			for _, r := range renames[:done] {
				err = errors.Join(err, os.Rename(filepath.Join(dir, r[0]), filepath.Join(dir, r[1])))
			}
		}
		if err := errors.Join(err, d.close()); err != nil {
			t.Fatal(err)
		}

		if d, err = openDataDir(cfg); err != nil {
			t.Fatalf("after %d renames: %v", done, err)
		}
		for _, name := range want {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("after %d renames: %v", done, err)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, recoveryDir)); err == nil || d.identity().Installing != "" {
			t.Errorf("after %d renames, the recovery is still unfinished", done)
		}
		d.close()
	}
}
