package testcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/server/durability/diskspace"
)

// syncTime is the duration of a sync on a healthy disk.
const syncTime = 500 * time.Microsecond

// disk is the file system of a process's stores.
type disk struct {
	storage.FS
	p *process
}

// AwaitSync implements storage.SyncGate, with the modes of harness.Faults.
func (d disk) AwaitSync() error {
	m := d.p.m
	time.Sleep(m.syncTime())
	m.mu.Lock()
	defer m.mu.Unlock()
	for d.p.isFrozen() || d.p.state == running && m.disk == "stall" {
		m.changed.Wait()
	}
	switch {
	case d.p.state == dead, m.disk == "fsync":
		return syscall.EIO
	case m.disk == "full":
		return syscall.ENOSPC
	}
	return nil
}

// diskSpace describes a disk of 100 GiB, whose reserve is 1 GiB.
func (m *machine) diskSpace() (diskspace.Space, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.disk == "reserve" {
		return diskspace.Space{Size: 100 << 30, Available: 512 << 20}, nil
	}
	if m.disk == "exhausted" {
		return diskspace.Space{Size: 100 << 30, Available: 1 << 20}, nil
	}
	return diskspace.Space{Size: 100 << 30, Available: 80 << 30}, nil
}

func (m *machine) syncTime() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	text, slow := strings.CutPrefix(m.disk, "slow ")
	if !slow {
		return syncTime
	}
	d, err := time.ParseDuration(text)
	must(err)
	return d
}

// mount is a process's path to its data directory. Goroutines cannot be killed, so a dead server has to shut down, which
// takes time and changes files. The path is a symbolic link, so that those changes can be diverted.
type mount struct{ dir, link string }

func newMount(dir string, process int) (mount, error) {
	m := mount{dir: dir, link: fmt.Sprintf("%s.process%d", dir, process)}
	return m, errors.Join(os.MkdirAll(dir, 0o700), os.Symlink(dir, m.link))
}

// detach replaces the data directory with a copy, and leaves the original files to the process. The copies lose
// the given tails, whose files are named by their paths in the mount. No goroutine of the process may be running.
func (m mount) detach(lost map[string]storagetest.Tail, survivors *rand.Rand) {
	must(os.Remove(m.link))
	must(os.Rename(m.dir, m.link))
	must(os.Mkdir(m.dir, 0o700))
	must(os.CopyFS(m.dir, os.DirFS(m.link)))
	for _, path := range slices.Sorted(maps.Keys(lost)) {
		err := lost[path].Lose(m.resolve(path), survivors)
		if !errors.Is(err, fs.ErrNotExist) { // a repair sets whole stores aside
			must(err)
		}
	}
}

// resolve replaces the mount's path in a text with that of the data directory.
func (m mount) resolve(text string) string { return strings.ReplaceAll(text, m.link, m.dir) }

// must panics after an error of the simulation itself, because only the test's goroutine could call t.Fatal.
func must(err error) {
	if err != nil {
		panic(fmt.Errorf("testcluster: %w", err))
	}
}
