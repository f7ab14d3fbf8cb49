package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// maxChecksumJobs is the number of recent checksums that a replica retains.
const maxChecksumJobs = 64

// A background checksum pauses for backgroundPause after each backgroundStepBytes, which limits it to 8 MiB per second.
// Each key counts as backgroundKeyBytes more than its size, for the work of finding it.
const (
	backgroundStepBytes = 256 << 10
	backgroundKeyBytes  = 64
	backgroundPause     = time.Second / 32
)

// checksumJobs holds a replica's recent checksum computations. A checksum is requested through a log entry, so all
// replicas hash the state at the same index. Applying that entry takes a storage snapshot, which is hashed in the
// background while later entries are applied.
type checksumJobs struct {
	g *RaftGroup

	mu   sync.Mutex // guards the fields below
	list []*checksumJob
	// cancelBackground cancels the newest background checksum. Starting a background checksum cancels the previous
	// one, because a replica that replays its log would otherwise run many at once.
	cancelBackground context.CancelFunc
}

type checksumJob struct {
	index uint64
	done  chan struct{}
	sum   Checksum // sum and err are set before done is closed
	err   error
}

// start takes a snapshot of the space and hashes it in the background.
func (c *checksumJobs) start(space *storage.Space, index uint64, background bool) *checksumJob {
	job := &checksumJob{index: index, done: make(chan struct{})}
	ctx := c.g.ctx
	c.mu.Lock()
	if background {
		if c.cancelBackground != nil {
			c.cancelBackground()
		}
		ctx, c.cancelBackground = context.WithCancel(ctx)
	}
	c.list = append(c.list, job)
	if len(c.list) > maxChecksumJobs {
		c.list = append([]*checksumJob(nil), c.list[1:]...)
	}
	c.mu.Unlock()
	snap, err := space.Snapshot()
	if err != nil {
		job.err = err
		close(job.done)
		return job
	}
	c.g.running.Go(func() {
		defer snap.Close()
		job.sum, job.err = hashSnapshot(ctx, snap, index, background)
		close(job.done)
	})
	return job
}

func (c *checksumJobs) find(index uint64) *checksumJob {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, job := range c.list {
		if job.index == index {
			return job
		}
	}
	return nil
}

func (j *checksumJob) wait(ctx context.Context) (Checksum, error) {
	select {
	case <-j.done:
		return j.sum, j.err
	case <-ctx.Done():
		return Checksum{}, ctx.Err()
	}
}

// hashSnapshot hashes all keys and values in order.
func hashSnapshot(ctx context.Context, snap *storage.Snapshot, index uint64, background bool) (Checksum, error) {
	sum := Checksum{Index: index}
	var pauses uint64
	it, err := snap.NewIterator(nil, nil)
	if err != nil {
		return sum, err
	}
	defer it.Close()
	h := xxhash.New()
	var length [8]byte
	for ok := it.First(); ok; ok = it.Next() {
		key, value := it.Key(), it.Value()
		binary.BigEndian.PutUint32(length[:], uint32(len(key)))
		binary.BigEndian.PutUint32(length[4:], uint32(len(value)))
		_, _ = h.Write(length[:])
		_, _ = h.Write(key)
		_, _ = h.Write(value)
		sum.Keys++
		sum.Bytes += uint64(len(key) + len(value))
		if sum.Keys%4096 == 0 && ctx.Err() != nil {
			return sum, ErrStopped
		}
		for ; background && pauses < (sum.Bytes+sum.Keys*backgroundKeyBytes)/backgroundStepBytes; pauses++ {
			if !backoff.Sleep(ctx, backgroundPause) {
				return sum, ErrStopped
			}
		}
	}
	if err := it.Err(); err != nil {
		return sum, err
	}
	sum.Hash = h.Sum64()
	return sum, nil
}

// TakeChecksum makes all replicas hash the state machine's data at the same log index, and returns the local
// result. It must be called on the leader, and returns the same errors as Propose.
func (m *Machine) TakeChecksum(ctx context.Context) (Checksum, error) {
	return m.takeChecksum(ctx, entryChecksum)
}

// TakeBackgroundChecksum is like TakeChecksum, but replicas read at most 8 MiB per second. It cancels the group's previous
// background checksum.
func (m *Machine) TakeBackgroundChecksum(ctx context.Context) (Checksum, error) {
	return m.takeChecksum(ctx, entryBackgroundChecksum)
}

func (m *Machine) takeChecksum(ctx context.Context, kind byte) (Checksum, error) {
	result, err := m.propose(ctx, AddressedCommand{To: m.id}, kind)
	if err != nil {
		return Checksum{}, err
	}
	job, ok := result.(*checksumJob)
	if !ok {
		return Checksum{}, fmt.Errorf("unexpected checksum result type %T", result)
	}
	return job.wait(ctx)
}

// Checksum returns the checksum that a node's replica computed for TakeChecksum at index. It waits until that
// replica has applied the index. It returns ErrNoChecksum if the replica does not have the checksum, for example
// after a restart.
func (g *RaftGroup) Checksum(ctx context.Context, node object.NodeID, index uint64) (Checksum, error) {
	if node == g.host.self {
		return g.ownChecksum(ctx, index)
	}
	answer, err := g.host.cfg.Network.Call(ctx, node, methodChecksum, encodeNumber(g.id, index))
	if err != nil {
		return Checksum{}, err
	}
	r := newMessageReader(answer)
	if r.Byte() == 0 {
		return Checksum{}, fmt.Errorf("%w: node %s, Raft group %d, index %d", ErrNoChecksum, node, g.id, index)
	}
	sum := Checksum{Index: r.Fixed64(), Hash: r.Fixed64(), Keys: r.Fixed64(), Bytes: r.Fixed64()}
	return sum, r.Done()
}

func (g *RaftGroup) ownChecksum(ctx context.Context, index uint64) (Checksum, error) {
	if err := g.WaitApplied(ctx, index); err != nil {
		return Checksum{}, err
	}
	job := g.checksums.find(index)
	if job == nil {
		return Checksum{}, fmt.Errorf("%w: node %s, Raft group %d, index %d", ErrNoChecksum, g.host.self, g.id, index)
	}
	return job.wait(ctx)
}

func (g *RaftGroup) handleChecksum(ctx context.Context, b []byte) ([]byte, error) {
	r := newMessageReader(b)
	index := r.Fixed64()
	if err := r.Done(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	sum, err := g.ownChecksum(ctx, index)
	switch {
	case err == nil:
		return encodeChecksumReply(sum), nil
	case errors.Is(err, ErrNoChecksum):
		return []byte{0}, nil
	}
	return nil, err
}
