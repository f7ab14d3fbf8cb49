package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

const (
	streamSubscriber = 16 << 32
	receiptTable     = "ledger_receipt"
	// subscriberSilence is how long the subscriber waits for a message before it tries another node.
	subscriberSilence = 5 * time.Second
	// subscriberStay is the longest time for which it uses one connection.
	subscriberStay = 10 * time.Second
)

// subscriber copies the workloads' tables from the snapshot of a replication slot, and applies the slot's stream to that copy. It
// reconnects to random nodes, also in the middle of a transaction, and resumes after the last transaction that it has applied.
type subscriber struct {
	run    *testRun
	ledger *ledger
	rnd    *rand.Rand
	copy   tableCopies
	// announced has the keys of the receipts that came with the initial copy or with a logical decoding message.
	announced map[string]bool
	// position is the LSN up to which copy is complete.
	position              atomic.Uint64
	transactions, streams int
	audited               time.Time
	failed                atomic.Bool
	lastErr               atomic.Pointer[error]

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// startSubscriber takes the initial copy and then follows the stream in the background. It returns nil after a failure.
func (r *testRun) startSubscriber(l *ledger) *subscriber {
	s := &subscriber{run: r, ledger: l, rnd: r.rand(streamSubscriber), copy: make(tableCopies)}
	if err := s.subscribe(); err != nil {
		r.verdict.addf("subscriber", "could not subscribe before the first failure: %s", describeError(err))
		return nil
	}
	s.announced = make(map[string]bool)
	for key := range s.copy[receiptTable].rows {
		s.announced[key] = true
	}
	var stop context.Context
	stop, s.cancel = context.WithCancel(context.Background())
	s.running.Go(func() {
		for backoff.Sleep(stop, 50*time.Millisecond) {
			err := s.follow(stop)
			if s.lastErr.Store(&err); !mayEndStream(err) {
				r.verdict.addf("subscriber", "after %s: %s", pglogrepl.LSN(s.position.Load()), describeError(err))
				s.failed.Store(true)
				return
			}
		}
	})
	return s
}

// mayEndStream reports whether a failure of a node or of the network explains err.
func mayEndStream(err error) bool {
	if _, wrong := errors.AsType[wrongResultError](err); wrong {
		return false
	}
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return !ok || pg.Code == "55006" || pg.Code == "53200" || isPlausible(err)
}

// connectForReplication opens a replication connection to a random node.
func connectForReplication(ctx context.Context, rnd *rand.Rand, nodes []*node) (*pgconn.PgConn, error) {
	n := pick(rnd, nodes...)
	cfg, err := n.ParseDSN(n.DSN() + "&replication=database")
	if err != nil {
		return nil, err
	}
	return pgconn.ConnectConfig(ctx, &cfg.Config)
}

func (s *subscriber) subscribe() error {
	ctx, cancel := context.WithTimeout(context.Background(), scaleStallLimit)
	defer cancel()
	conn, err := connectForReplication(ctx, s.rnd, s.run.cluster.nodes)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if err := conn.Exec(ctx, "CREATE PUBLICATION everything FOR ALL TABLES").Close(); err != nil {
		return err
	}
	s.ledger.published.Store(true)
	for { // a schema change can outdate the snapshot
		if err := conn.Exec(ctx, beginRepeatableRead+" READ ONLY").Close(); err != nil {
			return err
		}
		slot, err := pglogrepl.CreateReplicationSlot(ctx, conn, "subscriber", "pgoutput", pglogrepl.CreateReplicationSlotOptions{SnapshotAction: "USE_SNAPSHOT"})
		if err == nil {
			start, _ := pglogrepl.ParseLSN(slot.ConsistentPoint)
			s.position.Store(uint64(start))
			s.copy, err = readTableCopies(ctx, conn, s.run.tables())
		}
		if err == nil || codeOf(err) != "40001" {
			return err
		}
		_ = conn.Exec(ctx, "ROLLBACK; SELECT pg_drop_replication_slot('subscriber')").Close() // the slot may not exist
	}
}

// follow applies the stream of one connection.
func (s *subscriber) follow(stop context.Context) error {
	ctx, cancel := context.WithTimeout(stop, time.Second+time.Duration(s.rnd.Int64N(int64(subscriberStay))))
	defer cancel()
	conn, err := connectForReplication(ctx, s.rnd, s.run.cluster.all)
	if err != nil {
		return errors.New(err.Error()) // a node may reject logins for many reasons
	}
	defer conn.Conn().Close()
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'everything'", "messages 'true'"}}
	if err := pglogrepl.StartReplication(ctx, conn, "subscriber", pglogrepl.LSN(s.position.Load()), options); err != nil {
		return err
	}
	s.streams++
	var open []pglogrepl.Message
	for relations := make(map[uint32]*pglogrepl.RelationMessage); ; {
		data, err := receiveCopyData(ctx, conn)
		if err != nil {
			return err
		}
		if data[0] == pglogrepl.PrimaryKeepaliveMessageByteID {
			keepalive, _ := pglogrepl.ParsePrimaryKeepaliveMessage(data[1:])
			s.position.Store(max(s.position.Load(), uint64(keepalive.ServerWALEnd)))
			if err := pglogrepl.SendStandbyStatusUpdate(ctx, conn, pglogrepl.StandbyStatusUpdate{WALWritePosition: keepalive.ServerWALEnd}); err != nil {
				return err
			}
			continue
		}
		x, _ := pglogrepl.ParseXLogData(data[1:])
		m, err := pglogrepl.Parse(append([]byte(nil), x.WALData...))
		if err != nil {
			return wrongResultError(fmt.Sprintf("could not parse %q: %v", x.WALData, err))
		}
		if commit, ok := m.(*pglogrepl.CommitMessage); !ok {
			open = append(open, m)
		} else if err := s.commit(commit, open, relations); err != nil {
			return err
		} else {
			open = nil
		}
	}
}

func receiveCopyData(ctx context.Context, conn *pgconn.PgConn) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, subscriberSilence)
	defer cancel()
	switch received, err := conn.ReceiveMessage(ctx); m := received.(type) {
	case *pgproto3.CopyData:
		return m.Data, nil
	case *pgproto3.ErrorResponse:
		return nil, pgconn.ErrorResponseToPgError(m)
	case nil:
		return nil, err
	default:
		return nil, wrongResultError(fmt.Sprintf("the stream has a %T", m))
	}
}

// commit applies a transaction. Twice a second, it gives the ledger an audit of the copy.
func (s *subscriber) commit(c *pglogrepl.CommitMessage, messages []pglogrepl.Message, relations map[uint32]*pglogrepl.RelationMessage) error {
	if uint64(c.CommitLSN) < s.position.Load() {
		return wrongResultError(fmt.Sprintf("the transaction at %s was sent again or out of order", c.CommitLSN))
	}
	for _, m := range messages {
		if err := s.copy.apply(m, relations); err != nil {
			return wrongResultError(fmt.Sprintf("the transaction at %s: %v", c.CommitLSN, err))
		}
	}
	if err := cmp.Or(s.checkMessages(messages), s.checkOutbox(messages, relations)); err != nil {
		return wrongResultError(fmt.Sprintf("the transaction at %s: %v", c.CommitLSN, err))
	}
	s.position.Store(uint64(c.TransactionEndLSN))
	if s.transactions++; time.Since(s.audited) > time.Second/2 {
		s.audited = time.Now()
		// The stream may lag by any amount, so the audit counts as having begun with the run.
		span := result{outcome: done, returned: s.run.log.now()}
		s.ledger.addAudit(audit{result: span, source: "the subscriber at " + c.CommitLSN.String(), values: s.copy.ledgerMeasures(s.ledger)})
	}
	return nil
}

// checkMessages fails unless the transaction that was just applied has exactly one logical decoding message for each new receipt.
func (s *subscriber) checkMessages(messages []pglogrepl.Message) error {
	if !s.ledger.messages {
		return nil
	}
	receipts := s.copy[receiptTable]
	for _, m := range messages {
		if m, ok := m.(*pglogrepl.LogicalDecodingMessage); ok {
			key := receipts.keyOf(copiedRow{"id": string(m.Content)})
			if s.announced[key] || receipts.rows[key] == nil {
				return fmt.Errorf("the message for receipt %s is repeated, or has no receipt", m.Content)
			}
			s.announced[key] = true
		}
	}
	if len(s.announced) != len(receipts.rows) {
		return fmt.Errorf("%d receipts have no message", len(receipts.rows)-len(s.announced))
	}
	return nil
}

// checkOutbox fails unless a transaction has each change of its receipts, in order.
func (s *subscriber) checkOutbox(messages []pglogrepl.Message, relations map[uint32]*pglogrepl.RelationMessage) error {
	changes := make(map[int64]string)
	note := func(m pglogrepl.Message, relation uint32, tuple *pglogrepl.TupleData) {
		if r := relations[relation]; r.RelationName == receiptTable {
			id := rowOf(r, tuple).number("id")
			changes[max(id, -1-id)] += string(rune(m.Type()))
		}
	}
	for _, m := range messages {
		switch m := m.(type) {
		case *pglogrepl.InsertMessage:
			note(m, m.RelationID, m.Tuple)
		case *pglogrepl.UpdateMessage:
			note(m, m.RelationID, m.NewTuple)
		case *pglogrepl.DeleteMessage:
			note(m, m.RelationID, m.OldTuple)
		}
	}
	for receipt, got := range changes {
		if _, used := s.ledger.usedOutbox.Load(receipt); used && got != outboxChanges {
			return fmt.Errorf("receipt %d has the changes %s, want %s", receipt, got, outboxChanges)
		}
	}
	return nil
}

// stop ends the subscriber. s may be nil.
func (s *subscriber) stop() {
	if s != nil {
		s.cancel()
		s.running.Wait()
	}
}

// check waits until the subscriber has caught up, and compares its copy with the tables. Call it after the last write. s may be nil.
func (s *subscriber) check() {
	if s == nil {
		return
	}
	var tables tableCopies
	var end pglogrepl.LSN
	err := poll.Retry(scaleStallLimit, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), scaleStallLimit)
		defer cancel()
		conn, err := s.run.cluster.nodes[0].Connect(ctx)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		if tables, err = readTableCopies(ctx, conn.PgConn(), s.run.tables()); err != nil {
			return err
		}
		return conn.QueryRow(ctx, "SELECT pg_current_wal_lsn()::text").Scan(&end)
	})
	if err == nil {
		err = poll.Retry(scaleStallLimit, func() error {
			if at := pglogrepl.LSN(s.position.Load()); at < end && !s.failed.Load() {
				return fmt.Errorf("it is at %s instead of %s; the last stream ended with: %v", at, end, s.lastError())
			}
			return nil
		})
	}
	s.stop()
	s.run.logf("subscriber: %d transactions in %d streams", s.transactions, s.streams)
	if err != nil {
		s.run.verdict.addf("subscriber", "did not catch up: %v", err)
	} else if difference := s.copy.differenceFrom(tables); difference != "" && !s.failed.Load() {
		s.run.verdict.addf("subscriber", "%s", difference)
	}
}

func (s *subscriber) lastError() error {
	if err := s.lastErr.Load(); err != nil {
		return *err
	}
	return nil
}
