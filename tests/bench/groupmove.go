package main

import (
	"context"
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

	"github.com/ssmr/ssmr/tests/harness"
)

// A large room moves while it is written to, and while others are read and written.
const (
	messageBytes = 1000
	otherRooms   = 400
	otherClients = 8
	groupWriters = 2
)

// groupMove measures what others notice while a group of some megabytes moves, and how long its own writers stop.
type groupMove struct {
	r     *reporter
	o     options
	nodes []system
	phase atomic.Int32 // of still, moving and stillAgain
	done  [phases]atomic.Int64

	mu     sync.Mutex              // guards what follows
	waits  [phases][]time.Duration // of writes to the group
	writes stops                   // to the group
	others stops                   // where these are as long, the machine has stopped, or all of the cluster
	disk   stops                   // of a file that is synced beside the cluster
}

// stops are the longest times in which nothing was answered.
type stops struct {
	last    time.Time
	longest [phases]time.Duration
	long    []stop // those of longStop and more
}

type stop struct{ from, to time.Time }

func (s stop) length() time.Duration { return s.to.Sub(s.from) }

// Stops are kept from longStop on, and printed one by one from toldStop on.
const longStop, toldStop = 5 * time.Millisecond, 70 * time.Millisecond

// within is the longest part that a stop has of another one.
func (s *stops) within(other stop) (longest time.Duration) {
	for _, p := range s.long {
		longest = max(longest, min(p.length(), other.length(), p.to.Sub(other.from), other.to.Sub(p.from)))
	}
	return longest
}

// around is the longest stop that reaches into the second before a moment, or the one behind.
func (s *stops) around(at time.Time) (longest time.Duration) {
	for _, p := range s.long {
		if p.to.After(at.Add(-time.Second)) && p.from.Before(at.Add(time.Second)) {
			longest = max(longest, p.length())
		}
	}
	return longest
}

func (s *stops) answered(phase int32, at time.Time) {
	if at.After(s.last) {
		s.longest[phase] = max(s.longest[phase], at.Sub(s.last))
		if at.Sub(s.last) >= longStop {
			s.long = append(s.long, stop{s.last, at})
		}
		s.last = at
	}
}

const (
	still = iota
	moving
	stillAgain
	phases
)

func runGroupMove(r *reporter, o options) {
	m := &groupMove{r: r, o: o}
	for _, n := range harness.Start(r, o.nodes, o.serverFlags()...).Nodes {
		m.nodes = append(m.nodes, system{name: "ssmr", host: n.SQL, user: "test", database: "test"})
	}
	ctx := context.Background()
	conn := m.connect(ctx, 0)
	defer conn.Close(ctx)
	m.load(ctx, conn)
	fmt.Printf("\n# a group moves to another partition and back; %d clients write to it, %d read and write others; %d nodes, %d Raft groups\n",
		groupWriters, otherClients, o.nodes, o.groups)
	fmt.Printf("%8s %10s %10s %12s %14s %14s %10s %10s %16s %10s %10s %10s %14s\n", "MB", "seconds", "MB/s", "s to discard", "others tps", "of still", "p99 ms", "still's", "no write for ms", "still's", "others'", "disk's", "at the switch")
	for range o.rounds {
		m.round(ctx, conn)
	}
}

func (m *groupMove) connect(ctx context.Context, node int) *pgx.Conn {
	conn, err := pgx.Connect(ctx, m.nodes[node%len(m.nodes)].dsn())
	if err != nil {
		m.r.Fatal(err)
	}
	return conn
}

func (m *groupMove) load(ctx context.Context, conn *pgx.Conn) {
	m.exec(ctx, conn, "CREATE TABLE chat (room integer, id bigserial, body text NOT NULL, PRIMARY KEY (room, id)) WITH (placement = 'least_loaded', 'placement.group' = 'room')")
	m.exec(ctx, conn, fmt.Sprintf("INSERT INTO chat (room, body) SELECT g, 'x' FROM generate_series(1, %d) g, generate_series(1, 20)", otherRooms))
	m.r.Logf("loading a group of %d MB", m.o.size)
	for range m.o.size {
		m.exec(ctx, conn, fmt.Sprintf("INSERT INTO chat (room, body) SELECT 0, '%s' FROM generate_series(1, %d)", strings.Repeat("x", messageBytes), 1_000_000/messageBytes))
	}
}

func (m *groupMove) exec(ctx context.Context, conn *pgx.Conn, sql string) {
	if _, err := conn.Exec(ctx, sql); err != nil {
		m.r.Fatalf("%.80s: %v", sql, err)
	}
}

// round moves the group once, and prints a line.
func (m *groupMove) round(ctx context.Context, conn *pgx.Conn) {
	var from, to int
	err := conn.QueryRow(ctx, "SELECT _partition FROM chat WHERE room = 0 LIMIT 1").Scan(&from)
	if err == nil { // led by another Raft group, if there are several
		err = conn.QueryRow(ctx, `SELECT partition FROM ssmr.partitions WHERE partition <> $1
			ORDER BY raft_group = (SELECT raft_group FROM ssmr.partitions WHERE partition = $1), partition LIMIT 1`, from).Scan(&to)
	}
	if err != nil {
		m.r.Fatal(err)
	}
	m.phase.Store(still)
	clients, end := context.WithCancel(ctx)
	var running sync.WaitGroup
	for i := range otherClients {
		running.Go(func() { m.other(clients, i) })
	}
	for i := range groupWriters {
		running.Go(func() { m.write(clients, i) })
	}
	running.Go(func() { m.syncFile(clients) })
	time.Sleep(pauseBeforeRun) // caches and leaders come to where they are needed
	m.forget()
	var took [phases]time.Duration
	began := time.Now()
	lap := func(phase int) {
		took[phase] = time.Since(began)
		began = time.Now()
		m.phase.Store(int32(phase + 1))
	}
	time.Sleep(m.o.time)
	lap(still)
	m.exec(ctx, conn, fmt.Sprintf("MOVE GROUP chat WHERE room = 0 TO PARTITION %d", to))
	arrived := time.Now()
	switched := arrived.Sub(began).Seconds()
	m.awaitDiscard(ctx, conn)
	lap(moving)
	time.Sleep(m.o.time)
	took[stillAgain] = time.Since(began)
	end()
	running.Wait()
	rate := func(phase int) float64 { return float64(m.done[phase].Load()) / took[phase].Seconds() }
	for i := range m.waits {
		slices.Sort(m.waits[i])
	}
	fmt.Printf("%8d %10.1f %10.1f %12.1f %14.0f %14.2f %10.1f %10.1f %16.1f %10.1f %10.1f %10.1f %14.1f\n", m.o.size, switched, float64(m.o.size)/switched, took[moving].Seconds()-switched,
		rate(moving), 2*rate(moving)/(rate(still)+rate(stillAgain)),
		quantile(m.waits[moving], 0.99), max(quantile(m.waits[still], 0.99), quantile(m.waits[stillAgain], 0.99)),
		milliseconds(m.writes.longest[moving]), milliseconds(max(m.writes.longest[still], m.writes.longest[stillAgain])),
		milliseconds(m.others.longest[moving]), milliseconds(m.disk.longest[moving]), milliseconds(m.writes.around(arrived)))
	for _, s := range m.writes.long {
		if s.length() >= toldStop {
			fmt.Printf("# no write for %.0f ms, %.1f s from the switch; for %.0f ms of these the file beside the cluster was not synced either\n",
				milliseconds(s.length()), s.from.Sub(arrived).Seconds(), milliseconds(m.disk.within(s)))
		}
	}
}

// awaitDiscard waits until the source has removed the rows that were left there, which is part of what a move costs.
func (m *groupMove) awaitDiscard(ctx context.Context, conn *pgx.Conn) {
	for discarding := true; discarding; time.Sleep(100 * time.Millisecond) {
		if err := conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM ssmr.moves WHERE state = 'discarding')").Scan(&discarding); err != nil {
			m.r.Fatal(err)
		}
	}
}

// forget begins the measurement.
func (m *groupMove) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range phases {
		m.done[i].Store(0)
		m.waits[i] = nil
	}
	m.writes = stops{last: time.Now()}
	m.others, m.disk = m.writes, m.writes
}

// quantile of sorted times, in milliseconds.
func quantile(sorted []time.Duration, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return milliseconds(sorted[int(q*float64(len(sorted)-1))])
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// other reads the last messages of rooms that stay, and posts to them.
func (m *groupMove) other(ctx context.Context, client int) {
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
		m.failed(ctx, err)
		phase := m.phase.Load()
		m.done[phase].Add(1)
		m.mu.Lock()
		m.others.answered(phase, time.Now())
		m.mu.Unlock()
	}
}

// write posts to the group that moves, and changes messages of it.
func (m *groupMove) write(ctx context.Context, client int) {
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
		m.failed(ctx, err)
		updated := time.Now()
		if err == nil {
			m.answered(phase, inserted, inserted.Sub(began))
			m.answered(phase, updated, updated.Sub(inserted))
		}
		time.Sleep(2 * time.Millisecond)
	}
}

// syncFile syncs a file again and again. For as long as that stops, no write can be answered.
func (m *groupMove) syncFile(ctx context.Context) {
	f, err := os.OpenFile(filepath.Join(m.r.TempDir(), "synced"), os.O_CREATE|os.O_WRONLY|syscall.O_DSYNC, 0o644)
	m.failed(ctx, err)
	defer f.Close()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		_, err := f.WriteAt([]byte{1}, 0)
		m.failed(ctx, err)
		m.mu.Lock()
		m.disk.answered(m.phase.Load(), time.Now())
		m.mu.Unlock()
	}
}

// answered notes when a write to the group was answered, and how long that took.
func (m *groupMove) answered(phase int32, at time.Time, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits[phase] = append(m.waits[phase], took)
	m.writes.answered(phase, at)
}

func (m *groupMove) failed(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		m.r.Fatal(err)
	}
}
