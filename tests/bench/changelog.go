package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	changeLogScale = 10
	// The targets for ssmr.
	minCaptureRatio = 0.85
	maxStreamLag    = time.Second
	maxArchiveLag   = 10 * time.Second
)

// changeConsumer starts to consume the changes of a system. stop returns the lags that it has measured.
type changeConsumer func(s system) (stop func() ([]time.Duration, error), err error)

// runChangeLog compares TPC-B without a consumer of changes and with one. PostgreSQL's stream is the peer. The cost of the change log
// without a consumer is measured by -only tpcb -against an older binary.
func runChangeLog(r *reporter, o options) {
	fmt.Printf("# %d servers, pgbench scale %d, %s per measurement, mean of %d; targets: ratio %.2f, stream lag %s, archive lag %s\n",
		o.nodes, changeLogScale, o.time, o.rounds, minCaptureRatio, maxStreamLag, maxArchiveLag)
	fmt.Printf("%-18s %8s %12s %10s %8s %12s %10s %14s %12s %8s\n",
		"consumer", "clients", "tps without", "tps with", "ratio", "ratio range", "CPU ratio", "median lag ms", "max lag ms", "targets")
	wanted := func(variant string) bool {
		return o.variants == "" || slices.Contains(strings.Split(o.variants, ","), variant)
	}
	loaded := func(s system) system {
		if err := loadTPCB(s, changeLogScale); err != nil {
			r.Fatalf("loading tpcb into %s: %v", s.name, err)
		}
		if _, err := pgbench(r, s, changeLogScript, 8, warmUp/2); err != nil {
			r.Fatalf("warming up %s: %v", s.name, err)
		}
		return s
	}
	if wanted("postgres") {
		postgres := loaded(startPostgres(r, o, "wal_level = logical"))
		compareCapture(r, o, "postgres stream", postgres, postgres, streamChanges, maxStreamLag)
	}
	plain := sync.OnceValue(func() system { return loaded(startCluster(r, o, "")) })
	if wanted("stream") {
		compareCapture(r, o, "ssmr stream", plain(), plain(), streamChanges, maxStreamLag)
	}
	if wanted("archive") {
		archiving := loaded(startCluster(r, o, "", "--backup-url", "file://"+r.TempDir(), "--backup-archive=true"))
		compareCapture(r, o, "ssmr archive", plain(), archiving, watchArchive, maxArchiveLag)
	}
}

var changeLogScript = script{name: "tpcb", builtin: "tpcb-like"}

// compareCapture alternates between a system without a consumer and one with a consumer, and prints a line per client count.
func compareCapture(r *reporter, o options, name string, without, with system, consume changeConsumer, maxLag time.Duration) {
	check := func(err error) {
		if err != nil {
			r.Fatalf("%s: %v", name, err)
		}
	}
	for _, clients := range o.clients {
		var base, captured []result
		var ratios []float64
		var lags []time.Duration
		for range o.rounds {
			off, err := measure(r, without, changeLogScript, clients, o.time)
			check(err)
			stop, err := consume(with)
			check(err)
			on, err := measure(r, with, changeLogScript, clients, o.time)
			check(err)
			measured, err := stop()
			check(err)
			base, captured, ratios, lags = append(base, off), append(captured, on), append(ratios, on.tps/off.tps), append(lags, measured...)
		}
		if len(lags) == 0 {
			check(errors.New("the consumer has received nothing"))
		}
		off, on, verdict := mean(base), mean(captured), "met"
		if on.tps/off.tps < minCaptureRatio || slices.Max(lags) > maxLag {
			verdict = "missed"
		}
		fmt.Printf("%-18s %8d %12.0f %10.0f %8.2f %12s %10.2f %14.1f %12.1f %8s\n", name, clients, off.tps, on.tps, on.tps/off.tps,
			fmt.Sprintf("%.2f-%.2f", slices.Min(ratios), slices.Max(ratios)), on.cpuMillis/off.cpuMillis, ms(median(lags)), ms(slices.Max(lags)), verdict)
	}
	check(checkTPCB(with))
}

// watchArchive waits until the archive has caught up, and then samples its lag.
func watchArchive(s system) (stop func() ([]time.Duration, error), err error) {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, s.dsn())
	if err != nil {
		return nil, err
	}
	sample := func() (lag time.Duration, err error) {
		err = conn.QueryRow(ctx, "SELECT lag FROM ssmr.change_log_consumers WHERE kind = 'archive'").Scan(&lag)
		return lag, err
	}
	for began := time.Now(); ; time.Sleep(time.Second) {
		// An idle archive confirms rarely.
		if _, err := conn.Exec(ctx, "UPDATE pgbench_branches SET filler = now()::text WHERE bid = 1"); err != nil {
			return nil, errors.Join(err, conn.Close(ctx))
		}
		if lag, err := sample(); err == nil && lag < maxArchiveLag/2 {
			break
		} else if time.Since(began) > 5*time.Minute {
			return nil, errors.Join(fmt.Errorf("the archive has not caught up; its lag is %s", lag), err, conn.Close(ctx))
		}
	}
	var lags []time.Duration
	var failure error
	var sampler sync.WaitGroup
	sampling, cancel := context.WithCancel(ctx)
	sampler.Go(func() {
		for failure == nil && backoff.Sleep(sampling, 250*time.Millisecond) {
			var lag time.Duration
			lag, failure = sample()
			lags = append(lags, lag)
		}
	})
	return func() ([]time.Duration, error) {
		cancel()
		sampler.Wait()
		return lags, errors.Join(failure, conn.Close(ctx))
	}, nil
}

// streamChanges reads and confirms the changes of all tables with pgoutput. A lag is the time from a commit to the arrival of its last
// message. Its stop function checks that the stream has every transaction, and drops the slot.
func streamChanges(s system) (stop func() ([]time.Duration, error), err error) {
	ctx := context.Background()
	sql, err := pgx.Connect(ctx, s.dsn())
	if err != nil {
		return nil, err
	}
	transactions := func() (n int, err error) {
		err = sql.QueryRow(ctx, "SELECT count(*) FROM pgbench_history").Scan(&n)
		return n, err
	}
	if _, err := sql.Exec(ctx, "CREATE PUBLICATION bench FOR ALL TABLES"); err != nil {
		return nil, err
	}
	before, err := transactions()
	if err != nil {
		return nil, err
	}
	conn, err := pgconn.Connect(ctx, s.dsn()+"&replication=database")
	if err != nil {
		return nil, err
	}
	if err := conn.Exec(ctx, "CREATE_REPLICATION_SLOT bench LOGICAL pgoutput NOEXPORT_SNAPSHOT").Close(); err != nil {
		return nil, err
	}
	stream := &commitStream{conn: conn, expected: make(chan int, 1)}
	done := make(chan error, 1)
	go func() { done <- stream.read(ctx) }()
	return func() ([]time.Duration, error) {
		after, err := transactions()
		stream.expected <- after - before
		if err := errors.Join(err, <-done, conn.Close(ctx)); err != nil {
			return nil, err
		}
		for began := time.Now(); ; time.Sleep(100 * time.Millisecond) { // the slot is active until the server has seen the disconnection
			if _, err = sql.Exec(ctx, "SELECT pg_drop_replication_slot('bench')"); err == nil {
				_, err = sql.Exec(ctx, "DROP PUBLICATION bench")
			} else if time.Since(began) < time.Minute {
				continue
			}
			return stream.lags, errors.Join(err, sql.Close(ctx))
		}
	}, nil
}

// commitStream is a client of PostgreSQL's streaming replication protocol that looks only at inserts and commits.
type commitStream struct {
	conn *pgconn.PgConn
	// expected receives the number of transactions after which read returns.
	expected chan int

	// inserts counts the transactions, each of which inserts one row. ssmr may send several as one.
	inserts  int
	lags     []time.Duration
	position pglogrepl.LSN
	reported time.Time
}

func (c *commitStream) read(ctx context.Context) error {
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'bench'"}}
	if err := pglogrepl.StartReplication(ctx, c.conn, "bench", 0, options); err != nil {
		return err
	}
	want, deadline := -1, time.Time{}
	for want < 0 || c.inserts < want && time.Now().Before(deadline) {
		select {
		case want = <-c.expected:
			deadline = time.Now().Add(time.Minute)
		default:
		}
		if err := c.conn.Conn().SetReadDeadline(time.Now().Add(time.Second)); err != nil {
			return err
		}
		message, err := c.conn.ReceiveMessage(ctx)
		if pgconn.Timeout(err) {
			continue
		}
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyData:
			err = c.receive(ctx, m.Data)
		}
		if err != nil {
			return err
		}
	}
	if c.inserts != want {
		return fmt.Errorf("the stream has %d of %d transactions", c.inserts, want)
	}
	return nil
}

// receive handles one message of the stream, and confirms the position about once a second.
func (c *commitStream) receive(ctx context.Context, data []byte) error {
	replyWanted := false
	if data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
		keepalive, err := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
		if err != nil {
			return err
		}
		c.position, replyWanted = max(c.position, keepalive.ServerWALEnd), keepalive.ReplyRequested
	} else if err := c.receiveChange(data[1:]); err != nil {
		return err
	}
	if !replyWanted && time.Since(c.reported) < time.Second {
		return nil
	}
	c.reported = time.Now()
	return pglogrepl.SendStandbyStatusUpdate(ctx, c.conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: c.position})
}

func (c *commitStream) receiveChange(data []byte) error {
	change, err := pglogrepl.ParseXLogData(data)
	if err != nil {
		return err
	}
	message, err := pglogrepl.Parse(change.WALData)
	switch m := message.(type) {
	case *pglogrepl.InsertMessage:
		c.inserts++
	case *pglogrepl.CommitMessage:
		c.position, c.lags = m.TransactionEndLSN, append(c.lags, time.Since(m.CommitTime))
	}
	return err
}
