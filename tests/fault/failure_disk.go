package main

import (
	"bytes"
	"fmt"
	"os"
	"time"
)

// diskAtReserve makes writes fail with 53100 for a while. Such writes must have no effect, and no node may exit.
func diskAtReserve(s *injector) {
	nodes := pick(s.rnd, s.nodes, s.randomNodes())
	s.announce("only the reserve is left on %s", namesOf(nodes))
	for _, n := range nodes {
		n.SetDisk("reserve")
	}
	s.wait(2*time.Second, 5*time.Second)
	for _, n := range nodes {
		n.SetDisk("")
	}
	time.Sleep(time.Second) // the nodes notice it, and tell the others
}

// diskFull leaves no byte on a node's disk for a while. Its writes wait, but it exits if a sync fails.
func diskFull(s *injector) {
	n := s.randomNode()
	s.announce("the disk of %s is full", n.Name)
	badDisk(s, n, "full")
}

// fsyncFails makes fsync fail on a node. The node must exit, because it must not acknowledge writes that may have
// been lost.
func fsyncFails(s *injector) {
	n := s.randomNode()
	s.announce("fsync fails on %s", n.Name)
	badDisk(s, n, "fsync")
}

// badDisk puts a node's disk into the given failure mode for a while, and restarts the node if it exits.
func badDisk(s *injector, n *node, mode string) {
	n.allowExit(true)
	printed := n.logSize()
	n.SetDisk(mode)
	s.wait(300*time.Millisecond, 3*time.Second)
	n.SetDisk("")
	time.Sleep(300 * time.Millisecond) // let in-flight I/O finish or fail
	if n.loggedSince(printed, "store has failed") {
		// Wait for the exit, because until then the node may still answer queries as if it were healthy.
		select {
		case <-n.Exited():
		case <-time.After(exitTimeout):
			n.cluster.verdict.add(violation{where: n.Name, what: "the process did not exit after its store failed", text: n.Log(15)})
			n.kill()
		}
	}
	if !n.alive() {
		s.announce("%s has exited and is restarted", n.Name)
	}
	n.ensureServing()
}

// logSize returns the size of the node's log file in bytes.
func (n *node) logSize() int64 {
	info, err := os.Stat(n.LogFile())
	if err != nil {
		return 0
	}
	return info.Size()
}

// loggedSince reports whether the node's log file contains the given text after the given byte offset.
func (n *node) loggedSince(since int64, what string) bool {
	text, err := os.ReadFile(n.LogFile())
	return err == nil && int64(len(text)) > since && bytes.Contains(text[since:], []byte(what))
}

// slowDisk slows down fsync on some nodes.
func slowDisk(s *injector) {
	for _, n := range s.nodes {
		if s.rnd.IntN(2) == 0 {
			continue
		}
		d := s.between(5*time.Millisecond, 200*time.Millisecond).Round(time.Millisecond)
		s.announce("fsync takes %s on %s", d, n.Name)
		n.SetDisk(fmt.Sprintf("slow %s", d))
	}
	s.wait(time.Second, 6*time.Second)
	for _, n := range s.nodes {
		n.SetDisk("")
	}
}

// powerLost simulates a power failure on some or all nodes. Data that was not synced is lost.
func powerLost(s *injector) {
	nodes := s.randomNodes()
	if s.rnd.IntN(3) == 0 {
		nodes = s.nodes
	}
	s.announce("power failure on %s", namesOf(nodes))
	for _, n := range nodes {
		n.allowExit(true)
		n.SetDisk("power")
	}
	for _, n := range nodes {
		select {
		case <-n.Exited():
		case <-time.After(exitTimeout):
			n.cluster.verdict.markInconclusive("%s did not react to the simulated power failure", n.Name)
			n.Kill()
		}
		n.SetDisk("")
	}
	s.wait(50*time.Millisecond, 2*time.Second)
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		n.ensureServing()
	}
}
