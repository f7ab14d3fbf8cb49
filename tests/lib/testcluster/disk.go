package testcluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/storage"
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

// Lock counts a store as open until it releases the lock of its directory.
func (d disk) Lock(path string) (io.Closer, error) {
	lock, err := d.FS.Lock(path)
	if err != nil {
		return nil, err
	}
	d.p.openStores.Add(1)
	return storeLock{lock, d.p}, nil
}

type storeLock struct {
	io.Closer
	p *process
}

func (l storeLock) Close() error {
	defer l.p.openStores.Add(-1)
	return l.Closer.Close()
}

// awaitClosedStores waits for the rest of the shutdown, which continues after server.Run if a store has failed. A store
// that is stuck never closes, so the wait has a limit.
func (p *process) awaitClosedStores() {
	for deadline := time.Now().Add(time.Minute); p.openStores.Load() > 0 && time.Now().Before(deadline); {
		time.Sleep(tick)
	}
}

// diskImage is a copy of a data directory.
type diskImage struct{ original, copy string }

// takeImage copies the data directory as a crash would leave it. No goroutine of the process may be running.
func (p *process) takeImage() diskImage {
	image := diskImage{p.cfg.DataDir, p.cfg.DataDir + ".crashed"}
	must(os.MkdirAll(image.original, 0o700))
	must(os.Mkdir(image.copy, 0o700))
	must(os.CopyFS(image.copy, os.DirFS(image.original)))
	p.m.mu.Lock()
	losesUnsynced := p.losesUnsynced
	p.m.mu.Unlock()
	if losesUnsynced {
		for path, length := range p.files.Unsynced() {
			err := os.Truncate(image.copy+strings.TrimPrefix(path, image.original), length)
			if !errors.Is(err, fs.ErrNotExist) { // a repair sets whole stores aside
				must(err)
			}
		}
	}
	return image
}

// restore puts the copy in the place of the original.
func (i diskImage) restore() {
	must(os.RemoveAll(i.original))
	must(os.Rename(i.copy, i.original))
}

// must panics after an error of the simulation itself, because only the test's goroutine could call t.Fatal.
func must(err error) {
	if err != nil {
		panic(fmt.Errorf("testcluster: %w", err))
	}
}
