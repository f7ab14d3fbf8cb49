package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// In this benchmark a large chat room moves while clients write to it and other clients use the remaining rooms.
const (
	messageBytes = 1000
	otherRooms   = 400
	otherClients = 8
	groupWriters = 2
)

// groupMoveBench measures the impact of moving a placement group of several megabytes: how much other clients slow
// down, and how long writes to the placement group stall.
type groupMoveBench struct {
	r     *reporter
	o     options
	nodes []system
	phase atomic.Int32 // beforeMove, duringMove or afterMove
	done  [numPhases]atomic.Int64

	mu             sync.Mutex                 // guards the fields below
	writeLatencies [numPhases][]time.Duration // latencies of writes to the moving room
	writes         stallTracker               // stalls of writes to the moving room
	others         stallTracker               // stalls of other clients; long ones mean that the machine or cluster stalled
	disk           stallTracker               // stalls of a reference file that is synced outside the cluster
}

// stallTracker records stalls, which are periods in which no request completed.
type stallTracker struct {
	last    time.Time
	longest [numPhases]time.Duration
	long    []stall // stalls of at least minRecordedStall
}

type stall struct{ from, to time.Time }

func (s stall) length() time.Duration { return s.to.Sub(s.from) }

// A stall is recorded if it lasts at least minRecordedStall, and printed individually if it lasts at least
// minPrintedStall.
const minRecordedStall, minPrintedStall = 5 * time.Millisecond, 70 * time.Millisecond

// longestOverlap returns the longest overlap between a recorded stall and other.
func (s *stallTracker) longestOverlap(other stall) (longest time.Duration) {
	for _, p := range s.long {
		longest = max(longest, min(p.length(), other.length(), p.to.Sub(other.from), other.to.Sub(p.from)))
	}
	return longest
}

// longestNear returns the length of the longest stall that was in progress within one second of the given time.
func (s *stallTracker) longestNear(at time.Time) (longest time.Duration) {
	for _, p := range s.long {
		if p.to.After(at.Add(-time.Second)) && p.from.Before(at.Add(time.Second)) {
			longest = max(longest, p.length())
		}
	}
	return longest
}

func (s *stallTracker) recordResponse(phase int32, at time.Time) {
	if at.After(s.last) {
		s.longest[phase] = max(s.longest[phase], at.Sub(s.last))
		if at.Sub(s.last) >= minRecordedStall {
			s.long = append(s.long, stall{s.last, at})
		}
		s.last = at
	}
}

const (
	beforeMove = iota
	duringMove
	afterMove
	numPhases
)

func runGroupMove(r *reporter, o options) {
	m := &groupMoveBench{r: r, o: o}
	for _, n := range harness.Start(r, o.nodes, o.serverFlags()...).Nodes {
		m.nodes = append(m.nodes, system{name: "ssmr", host: n.SQL, user: "postgres", database: "postgres"})
	}
	ctx := context.Background()
	conn := m.connect(ctx, 0)
	defer conn.Close(ctx)
	m.load(ctx, conn)
	fmt.Printf("\n# a placement group moves between partitions; %d clients write to it, %d read and write other groups; %d nodes, %d Raft groups\n",
		groupWriters, otherClients, o.nodes, o.groups)
	fmt.Printf("%8s %10s %10s %12s %14s %14s %10s %10s %16s %10s %10s %10s %14s\n", "MB", "seconds", "MB/s", "s to discard", "others tps", "vs no move", "p99 ms", "still's", "no write for ms", "still's", "others'", "disk's", "at the switch")
	for range o.rounds {
		m.round(ctx, conn)
	}
}

func (m *groupMoveBench) connect(ctx context.Context, node int) *pgx.Conn {
	conn, err := pgx.Connect(ctx, m.nodes[node%len(m.nodes)].dsn())
	if err != nil {
		m.r.Fatal(err)
	}
	return conn
}

func (m *groupMoveBench) load(ctx context.Context, conn *pgx.Conn) {
	m.exec(ctx, conn, "CREATE TABLE chat (room integer, id bigserial, body text NOT NULL, PRIMARY KEY (room, id)) WITH (placement = 'least_loaded', 'placement.group' = 'room')")
	m.exec(ctx, conn, fmt.Sprintf("INSERT INTO chat (room, body) SELECT g, 'x' FROM generate_series(1, %d) g, generate_series(1, 20)", otherRooms))
	m.r.Logf("loading a placement group of %d MB", m.o.size)
	for range m.o.size {
		m.exec(ctx, conn, fmt.Sprintf("INSERT INTO chat (room, body) SELECT 0, '%s' FROM generate_series(1, %d)", strings.Repeat("x", messageBytes), 1_000_000/messageBytes))
	}
}

func (m *groupMoveBench) exec(ctx context.Context, conn *pgx.Conn, sql string) {
	if _, err := conn.Exec(ctx, sql); err != nil {
		m.r.Fatalf("%.80s: %v", sql, err)
	}
}

// round moves the placement group once and prints one line of results.
func (m *groupMoveBench) round(ctx context.Context, conn *pgx.Conn) {
	var from, to int
	err := conn.QueryRow(ctx, "SELECT _partition FROM chat WHERE room = 0 LIMIT 1").Scan(&from)
	if err == nil { // prefer a destination in another Raft group
		err = conn.QueryRow(ctx, `SELECT partition FROM ssmr.partitions WHERE partition <> $1
			ORDER BY raft_group = (SELECT raft_group FROM ssmr.partitions WHERE partition = $1), partition LIMIT 1`, from).Scan(&to)
	}
	if err != nil {
		m.r.Fatal(err)
	}
	m.phase.Store(beforeMove)
	clients, end := context.WithCancel(ctx)
	var running sync.WaitGroup
	for i := range otherClients {
		running.Go(func() { m.runOtherClient(clients, i) })
	}
	for i := range groupWriters {
		running.Go(func() { m.runGroupWriter(clients, i) })
	}
	running.Go(func() { m.syncFile(clients) })
	time.Sleep(pauseBeforeRun) // let caches fill and leadership follow the clients
	m.resetStats()
	var took [numPhases]time.Duration
	began := time.Now()
	lap := func(phase int) {
		took[phase] = time.Since(began)
		began = time.Now()
		m.phase.Store(int32(phase + 1))
	}
	time.Sleep(m.o.time)
	lap(beforeMove)
	m.exec(ctx, conn, fmt.Sprintf("MOVE GROUP chat WHERE room = 0 TO PARTITION %d", to))
	arrived := time.Now()
	switched := arrived.Sub(began).Seconds()
	m.awaitDiscard(ctx, conn)
	lap(duringMove)
	time.Sleep(m.o.time)
	took[afterMove] = time.Since(began)
	end()
	running.Wait()
	rate := func(phase int) float64 { return float64(m.done[phase].Load()) / took[phase].Seconds() }
	for i := range m.writeLatencies {
		slices.Sort(m.writeLatencies[i])
	}
	fmt.Printf("%8d %10.1f %10.1f %12.1f %14.0f %14.2f %10.1f %10.1f %16.1f %10.1f %10.1f %10.1f %14.1f\n", m.o.size, switched, float64(m.o.size)/switched, took[duringMove].Seconds()-switched,
		rate(duringMove), 2*rate(duringMove)/(rate(beforeMove)+rate(afterMove)),
		quantile(m.writeLatencies[duringMove], 0.99), max(quantile(m.writeLatencies[beforeMove], 0.99), quantile(m.writeLatencies[afterMove], 0.99)),
		milliseconds(m.writes.longest[duringMove]), milliseconds(max(m.writes.longest[beforeMove], m.writes.longest[afterMove])),
		milliseconds(m.others.longest[duringMove]), milliseconds(m.disk.longest[duringMove]), milliseconds(m.writes.longestNear(arrived)))
	for _, s := range m.writes.long {
		if s.length() >= minPrintedStall {
			fmt.Printf("# writes stalled for %.0f ms, %.1f s from the switchover; syncs of the reference file also stalled for %.0f ms of that time\n",
				milliseconds(s.length()), s.from.Sub(arrived).Seconds(), milliseconds(m.disk.longestOverlap(s)))
		}
	}
}

// awaitDiscard waits until the source partition has removed its copy of the rows, which counts toward the cost of
// the move.
func (m *groupMoveBench) awaitDiscard(ctx context.Context, conn *pgx.Conn) {
	poll.Within(m.r, time.Hour, "the source discards its rows", func() error {
		var discarding bool
		if err := conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM ssmr.moves WHERE state = 'discarding')").Scan(&discarding); err != nil {
			m.r.Fatal(err)
		}
		if discarding {
			return errors.New("it is still discarding")
		}
		return nil
	})
}

// resetStats discards the statistics collected so far and starts the measurement.
func (m *groupMoveBench) resetStats() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range numPhases {
		m.done[i].Store(0)
		m.writeLatencies[i] = nil
	}
	m.writes = stallTracker{last: time.Now()}
	m.others, m.disk = m.writes, m.writes
}

// quantile returns the q-quantile of sorted durations, in milliseconds.
func quantile(sorted []time.Duration, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return milliseconds(sorted[int(q*float64(len(sorted)-1))])
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// runOtherClient reads the latest messages of rooms that do not move, and posts to those rooms.
func (m *groupMoveBench) runOtherClient(ctx context.Context, client int) {
	conn := m.connect(ctx, client)
	defer conn.Close(context.Background())
	random := rand.New(rand.NewPCG(1, uint64(client)))
	for ctx.Err() == nil {
		room := 1 + random.IntN(otherRooms)
		rows, err := conn.Query(ctx, "SELECT id, body FROM chat WHERE room = $1 ORDER BY id DESC LIMIT 20", room)
		if err == nil {
			rows.Close()
			_, err = conn.Exec(ctx, "INSERT INTO chat (room, body) VALUES ($1, 'y')", room)
		}
		m.failOnError(ctx, err)
		phase := m.phase.Load()
		m.done[phase].Add(1)
		m.mu.Lock()
		m.others.recordResponse(phase, time.Now())
		m.mu.Unlock()
	}
}

// runGroupWriter inserts and updates messages in the moving room.
func (m *groupMoveBench) runGroupWriter(ctx context.Context, client int) {
	conn := m.connect(ctx, client)
	defer conn.Close(context.Background())
	random := rand.New(rand.NewPCG(2, uint64(client)))
	for ctx.Err() == nil {
		phase, began := m.phase.Load(), time.Now()
		var id int64
		err := conn.QueryRow(ctx, "INSERT INTO chat (room, body) VALUES (0, 'z') RETURNING id").Scan(&id)
		inserted := time.Now()
		if err == nil {
			_, err = conn.Exec(ctx, "UPDATE chat SET body = body || 'z' WHERE room = 0 AND id = $1", random.Int64N(id))
		}
		m.failOnError(ctx, err)
		updated := time.Now()
		if err == nil {
			m.recordWrite(phase, inserted, inserted.Sub(began))
			m.recordWrite(phase, updated, updated.Sub(inserted))
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// syncFile repeatedly syncs a reference file to detect stalls of the disk. No write can be acknowledged during such
// a stall.
func (m *groupMoveBench) syncFile(ctx context.Context) {
	f, err := os.OpenFile(filepath.Join(m.r.TempDir(), "synced"), os.O_CREATE|os.O_WRONLY|syscall.O_DSYNC, 0o644)
	m.failOnError(ctx, err)
	defer f.Close()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		_, err := f.WriteAt([]byte{1}, 0)
		m.failOnError(ctx, err)
		m.mu.Lock()
		m.disk.recordResponse(m.phase.Load(), time.Now())
		m.mu.Unlock()
	}
}

// recordWrite records the completion time and latency of a write to the moving room.
func (m *groupMoveBench) recordWrite(phase int32, at time.Time, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writeLatencies[phase] = append(m.writeLatencies[phase], took)
	m.writes.recordResponse(phase, at)
}

func (m *groupMoveBench) failOnError(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		m.r.Fatal(err)
	}
}
