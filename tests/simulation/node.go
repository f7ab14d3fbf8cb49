package main

import (
	"fmt"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// node is a simulated server process. It runs clients and replicas, and has a location cache.
type node struct {
	w           *world
	n           int
	name        object.NodeID
	rng         *rand.Rand
	down        bool
	pausedUntil micros // the process is paused until this time
	incarnation uint64
	sessions    map[object.PartitionID]*clientSession
	cache       map[object.ID]cachedLocation
	catalog     *catalog.Snapshot             // its partitions and slots; refreshed only by lookups
	tasks       []*task                       // killed when the process crashes
	next        uint64                        // counter for transaction sequence numbers
	undecided   map[object.TransactionID]bool // transactions that this node is still coordinating
}

func (n *node) String() string { return string(n.name) }

// cachedLocation is an entry in a node's location cache.
type cachedLocation struct {
	object.Location
	arriving bool
}

// learn caches a location, unless the cache has a newer one.
func (n *node) learn(id object.ID, l object.Location, arriving bool) {
	have, known := n.cache[id]
	switch {
	case l.IsZero() || known && l.Version < have.Version:
	case !known || l.Version > have.Version:
		n.cache[id] = cachedLocation{l, arriving}
	case !arriving:
		have.arriving = false
		n.cache[id] = have
	}
}

// clientSession assigns sequence numbers to a node's commands for one partition, and caches that partition's
// leader.
type clientSession struct {
	base     uint64
	answered []bool
	leader   *node
}

func (n *node) sessionFor(p object.PartitionID) *clientSession {
	l := n.sessions[p]
	if l == nil {
		l = &clientSession{base: 1}
		n.sessions[p] = l
	}
	return l
}

func (l *clientSession) begin() (sequence, acknowledged uint64) {
	sequence, acknowledged = l.base+uint64(len(l.answered)), l.base
	l.answered = append(l.answered, false)
	return sequence, acknowledged
}

func (l *clientSession) end(sequence uint64) {
	l.answered[sequence-l.base] = true
	for len(l.answered) > 0 && l.answered[0] {
		l.answered = l.answered[1:]
		l.base++
	}
}

// spawn starts a task that is killed if the node crashes.
func (n *node) spawn(name string, body func(t *task)) *task {
	t := n.w.spawn(fmt.Sprintf("%s.%d %s", n.name, n.incarnation, name), body)
	t.home = n
	n.tasks = append(n.tasks, t)
	return t
}

// remainingPause returns how much longer the process stays paused.
func (n *node) remainingPause() micros {
	if n == nil || n.down || n.w.faultsDisabled {
		return 0
	}
	return max(n.pausedUntil-n.w.now, 0)
}

// pause suspends the process for d. The other nodes consider it dead, and it later resumes with its memory intact.
func (n *node) pause(d micros) {
	if n.down {
		return
	}
	n.w.tracef("%s is paused for %.3f ms", n, float64(d)/1000)
	n.w.eventCounts["pauses"]++
	n.pausedUntil = n.w.now + d
	for _, g := range n.w.allRaftGroups() {
		if g.leader != nil && g.leader.node == n {
			g.elect(nil)
			g.campaign()
		}
	}
}

// start begins a new incarnation of the process with empty in-memory state.
func (n *node) start() {
	n.down = false
	n.incarnation++
	n.sessions = make(map[object.PartitionID]*clientSession)
	n.cache = make(map[object.ID]cachedLocation)
	n.undecided = make(map[object.TransactionID]bool)
	n.next = uint64(n.rng.IntN(64)) // a random start lets short runs cover all low-bit patterns
}

// transaction returns a new transaction ID.
func (n *node) transaction() object.TransactionID {
	n.next++
	return object.TransactionID{Node: n.name, Incarnation: n.incarnation, Sequence: n.next}
}

// crash kills the process, which loses its in-memory state.
func (n *node) crash() {
	if n.down {
		return
	}
	n.w.tracef("%s crashes", n)
	n.w.eventCounts["crashes"]++
	n.down = true
	for _, t := range n.tasks {
		t.kill()
	}
	n.tasks = nil
	for _, g := range n.w.allRaftGroups() {
		for _, r := range g.replicas {
			if r.node == n {
				r.crash()
			}
		}
	}
}

// restart restarts a crashed process with its replicas and unfinished clients.
func (n *node) restart() {
	if !n.down {
		return
	}
	n.start()
	n.w.tracef("%s starts again, incarnation %d", n, n.incarnation)
	for _, g := range n.w.allRaftGroups() {
		for _, r := range g.replicas {
			if r.node == n {
				r.restart()
			}
		}
	}
	for _, c := range n.w.clientList {
		if c.node == n && !c.ended {
			n.spawn(fmt.Sprintf("client %d", c.n), c.run)
		}
	}
}

// command assigns the next sequence number to a command for partition p and encodes the command.
func (n *node) command(p object.PartitionID, body command.Body) (encoded []byte, sequence uint64) {
	sequence, acknowledged := n.sessionFor(p).begin()
	return command.AppendCommand(nil, &command.Command{
		ID:           object.CommandID{Node: n.name, Incarnation: n.incarnation, Sequence: sequence},
		Acknowledged: acknowledged, Body: body,
	}), sequence
}
