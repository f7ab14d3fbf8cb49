package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// The failures in this file damage the data directory of a stopped node. All of them hit the same node during a run,
// because damage can stay unnoticed for a long time, and three replicas do not tolerate two damaged ones.

// repairLimit bounds how long a damaged node may take until it votes again.
const repairLimit = 2 * time.Minute

// flipByte flips a byte in a random file.
func flipByte(s *injector) {
	s.damageFile(func(path string, content []byte, offset int) (string, error) {
		content[offset] ^= 0x55
		return fmt.Sprintf("has a flipped byte at offset %d", offset), os.WriteFile(path, content, 0o600)
	})
}

// truncateFile truncates a random file.
func truncateFile(s *injector) {
	s.damageFile(func(path string, _ []byte, offset int) (string, error) {
		return fmt.Sprintf("is truncated at offset %d", offset), os.Truncate(path, int64(offset))
	})
}

// removeFile removes a random file, or sometimes a whole store.
func removeFile(s *injector) {
	s.damageFile(func(path string, _ []byte, _ int) (string, error) {
		if dir := filepath.Dir(path); dir != s.victim.Dir && s.rnd.IntN(6) == 0 {
			return "is missing, with its directory", os.RemoveAll(dir)
		}
		return "is missing", os.Remove(path)
	})
}

// damageFile applies damage to a random file of the victim, at an offset at which the node can detect it.
func (s *injector) damageFile(damage func(path string, content []byte, offset int) (what string, err error)) {
	s.damageVictim(s.rnd.IntN(2) == 0, func() error {
		path, err := s.randomFile()
		if err != nil {
			return err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		used := syncedBytes(path, content)
		if used == 0 {
			s.announce("%s is missing", path)
			return os.Remove(path)
		}
		what, err := damage(path, content, s.rnd.IntN(used))
		s.announce("%s %s", path, what)
		return err
	})
}

// randomFile chooses a file of the victim. Half of the time it is a file that is certain to hold data.
func (s *injector) randomFile() (string, error) {
	patterns := []string{"log/*", "state/*", "ssmr.json*", "attempts", "statistics/*"}
	if s.rnd.IntN(2) == 0 {
		patterns = []string{"log/*.log", "log/*.sst", "state/*.log", "state/*.sst"}
	}
	var paths []string
	for _, pattern := range patterns {
		found, _ := filepath.Glob(filepath.Join(s.victim.Dir, pattern))
		paths = append(paths, found...)
	}
	if s.victim.isVirtual() { // a store that finds a damaged table file stays stuck until its process ends
		paths = slices.DeleteFunc(paths, func(path string) bool { return filepath.Ext(path) == ".sst" })
	}
	if len(paths) == 0 {
		return "", fmt.Errorf("%s has no files", s.victim.Dir)
	}
	return paths[s.rnd.IntN(len(paths))], nil
}

// syncedBytes returns the length of the synced prefix of a file. Only within that prefix can the node distinguish
// damage from a torn write. Damage to the unsynced tail is tested separately, by tornLog.
func syncedBytes(path string, content []byte) int {
	points, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "SYNCPOINTS"))
	if _, rest, found := bytes.Cut(points, []byte(filepath.Base(path))); found && len(rest) >= 8 {
		return min(int(binary.BigEndian.Uint64(rest)), len(content))
	}
	return len(content)
}

// rollBack replaces the victim's data directory, or a part of it, with an older copy.
func rollBack(s *injector) {
	if !s.awaitRepaired() {
		return
	}
	n := s.victim
	// The copy is taken either from a killed node or from a running one. A copy of a killed node has no record of
	// the restart that follows, so the peers always detect that it is outdated. A copy of a running node may lack
	// only the latest writes, and the peers may not detect that. A copy of a running node is therefore restored only
	// while the other replicas are up to date.
	running := s.rnd.IntN(2) == 0
	if running {
		n.Stop()
	} else {
		n.kill()
	}
	old := n.Dir + ".old"
	defer os.RemoveAll(old)
	err := os.CopyFS(old, storedFiles{os.DirFS(n.Dir)})
	n.ensureServing()
	if err != nil {
		s.verdict.markInconclusive("could not copy the data directory of %s: %v", n.Name, err)
		return
	}
	s.wait(100*time.Millisecond, 2*time.Second)
	s.damageVictim(!running, func() error {
		if directoryID(old) != directoryID(n.Dir) {
			return nil // the node has since repaired earlier damage, so the cluster would permanently reject the copy
		}
		part := [...]string{"", "", "", "log", "state", "ssmr.json"}[s.rnd.IntN(6)]
		s.announce("%s is rolled back to a copy (taken while it was running: %t)", filepath.Join(n.Dir, part), running)
		return errors.Join(os.RemoveAll(filepath.Join(n.Dir, part)), os.Rename(filepath.Join(old, part), filepath.Join(n.Dir, part)))
	})
}

// storedFiles is a view of a data directory for copying. It omits sockets, which cannot be copied, and the files
// that earlier repairs set aside.
type storedFiles struct{ fs.FS }

// ReadDir implements fs.ReadDirFS.
func (f storedFiles) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(f.FS, name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		repaired, _ := filepath.Match("damaged-*", e.Name())
		return repaired || e.Type()&fs.ModeSocket != 0
	}), err
}

// directoryID returns the lines of the identity file that change when the node repairs itself.
func directoryID(dir string) (id string) {
	text, _ := os.ReadFile(filepath.Join(dir, "ssmr.json"))
	for line := range bytes.Lines(text) {
		if bytes.Contains(line, []byte(`folder"`)) {
			id += string(line)
		}
	}
	return id
}

// damageVictim stops the victim, runs the damage callback, restarts the victim and waits until it is repaired.
//
// If unsafeVote is true, it sets up an election in which acknowledged writes would be lost if the damaged victim
// voted. It kills some other nodes early so that they lag. After the damage, it runs only the victim and the lagging
// nodes for a while, with all up-to-date nodes down. If unsafeVote is false, it applies the damage only after the
// other replicas have caught up.
func (s *injector) damageVictim(unsafeVote bool, damage func() error) {
	if !s.awaitRepaired() {
		return
	}
	n := s.victim
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(other *node) bool { return other == n })
	s.rnd.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	behind, current := others[:len(s.nodes)/2], others[len(s.nodes)/2:]
	if unsafeVote {
		s.announce("kill -9 %s, and later all others; %s will start first, with damaged %s", namesOf(behind), namesOf(behind), n.Name)
		for _, other := range behind {
			other.kill()
		}
		s.wait(2*time.Second, 4*time.Second)
		for _, other := range current {
			other.kill()
		}
	}
	if !unsafeVote && s.rnd.IntN(3) == 0 {
		n.terminate()
	} else {
		n.kill()
	}
	if unsafeVote || s.awaitCaughtUp(n) {
		if err := damage(); err != nil {
			s.verdict.markInconclusive("could not damage %s: %v", n.Name, err)
		}
	}
	n.start()
	if unsafeVote {
		for _, other := range behind {
			other.start()
		}
		s.wait(3*time.Second, 5*time.Second) // long enough for an election
		for _, other := range current {
			other.start()
		}
	}
	s.awaitRepaired()
}

// awaitRepaired waits until all nodes serve queries, and all replicas vote and hold the same data. It records a
// violation and returns false if that takes longer than repairLimit.
func (s *injector) awaitRepaired() bool {
	for _, n := range s.nodes {
		n.ensureServing()
	}
	err := poll.Retry(repairLimit, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		found, err := replicas(ctx, s.victim)
		if err != nil || !allResponded(found) || slices.ContainsFunc(found, func(r replicaStatus) bool { return r.Error != "" }) {
			return fmt.Errorf("%v %+v", err, found)
		}
		return nil
	})
	if err != nil {
		s.verdict.add(violation{where: s.victim.Name, what: fmt.Sprintf("the replicas are not repaired within %s: %v", repairLimit, err), text: s.victim.Log(25)})
	}
	return err == nil
}
