package publication

import (
	"cmp"
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

const (
	// keepaliveInterval is the time between two checks for a keepalive to send. One is due for a new position or a requested reply.
	keepaliveInterval = 100 * time.Millisecond
	// saveInterval is the minimum time between two requests that store the confirmed position ahead of the lease's renewal.
	saveInterval = 500 * time.Millisecond
	// statusBytes is the size of a standby status update.
	statusBytes = 34
)

var errTimeout = pgerror.New(pgerror.ConnectionFailure, "terminating walsender process due to replication timeout").
	WithHint("The client must send a status update within wal_sender_timeout.")

// link is the part of the streaming replication protocol that does not depend on the plugin: the framing of messages, keepalives,
// and the client's confirmations. Keepalives continue while the sender waits for a partition or sorts a transaction.
type link struct {
	client  session.Streamer
	lease   *changelog.Lease
	clock   *hlc.Clock
	timeout time.Duration
	report  func(pgcatalog.StreamProgress)
	began   hlc.Timestamp

	// writing serializes the use of client. Nothing that the receiving goroutine does waits for it.
	writing sleeplock.Mutex
	// sent is the LSN before which all transactions have been written. A keepalive never overtakes a Commit, because commit holds
	// writing while it raises sent.
	sent      atomic.Uint64
	confirmed chan struct{} // signals a new confirmed position

	mu          sync.Mutex // guards the fields below
	progress    pgcatalog.StreamProgress
	lastMessage time.Time
	replyDue    bool // the client has requested a keepalive
	pinged      bool // a status update has been requested since the client's last message
}

func newLink(cfg StreamConfig, lease *changelog.Lease, clock *hlc.Clock, start hlc.Timestamp) *link {
	l := &link{
		client: cfg.Client, lease: lease, clock: clock, timeout: cfg.Timeout, report: cfg.Progress, began: clock.Now(),
		confirmed: make(chan struct{}, 1), lastMessage: time.Now(),
	}
	l.sent.Store(uint64(End(start)))
	return l
}

// run serves the client while it calls send.
func (l *link) run(ctx context.Context, send func(context.Context) error) error {
	defer l.report(pgcatalog.StreamProgress{})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.lease.Context(), func() { cancel(context.Cause(l.lease.Context())) })() // even if a write is blocked
	receive := l.receive
	if l.timeout > 0 {
		silence := time.AfterFunc(l.timeout, func() { cancel(errTimeout) })
		defer silence.Stop()
		receive = func(message []byte) error {
			silence.Reset(l.timeout)
			return l.receive(message)
		}
	}
	return l.client.CopyBoth(ctx, receive, func(ctx context.Context) error {
		ctx, stop := context.WithCancelCause(ctx)
		var background sync.WaitGroup
		defer background.Wait()
		defer stop(nil)
		background.Go(func() { stop(l.keepAlive(ctx)) })
		background.Go(func() { l.saveConfirmations(ctx) })
		stop(send(ctx))
		return context.Cause(ctx)
	})
}

// send queues a message of the plugin.
func (l *link) send(ctx context.Context, at LSN, minBytes int64, message func([]byte) []byte) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.writeData(ctx, at, minBytes, message)
}

func (l *link) writeData(ctx context.Context, at LSN, minBytes int64, message func([]byte) []byte) error {
	return l.client.WriteCopy(ctx, minBytes, func(b []byte) []byte {
		return message(appendUint64(appendUint64(appendUint64(append(b, 'w'), at), at), datum.Micros(time.Now())))
	})
}

// finish sends the last message for a timestamp, which is usually a commit.
func (l *link) finish(ctx context.Context, at hlc.Timestamp, minBytes int64, message func([]byte) []byte) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.writeData(ctx, End(at), minBytes, message); err != nil {
		return err
	}
	l.advance(at)
	return l.client.Flush()
}

// advance records that all transactions up to a timestamp have been sent.
func (l *link) advance(to hlc.Timestamp) { l.sent.Store(uint64(End(to))) }

// keepAlive sends keepalives and reports the progress until it fails.
func (l *link) keepAlive(ctx context.Context) error {
	for announced := uint64(0); ; {
		sent := l.sent.Load()
		l.mu.Lock()
		ping := l.timeout > 0 && !l.pinged && time.Since(l.lastMessage) > l.timeout/2
		due := ping || l.replyDue || sent > announced
		l.pinged, l.replyDue = l.pinged || ping, false
		l.progress.Sent, l.progress.State = sent, "catchup"
		if sent >= uint64(l.began) {
			l.progress.State = "streaming"
		}
		progress := l.progress
		l.mu.Unlock()
		if l.report(progress); due {
			if err := l.sendKeepalive(ctx, LSN(sent), ping); err != nil {
				return err
			}
			announced = sent
		}
		if !backoff.Sleep(ctx, keepaliveInterval) {
			return context.Cause(ctx)
		}
	}
}

func (l *link) sendKeepalive(ctx context.Context, at LSN, ping bool) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	at = max(at, LSN(l.sent.Load())) // positions must not decrease
	return cmp.Or(l.client.WriteCopy(ctx, 0, func(b []byte) []byte {
		b = append(appendUint64(appendUint64(append(b, 'k'), at), datum.Micros(time.Now())), 0)
		if ping {
			b[len(b)-1] = 1
		}
		return b
	}), l.client.Flush())
}

// receive handles a message of the client. It does not block.
func (l *link) receive(message []byte) error {
	isStatus := len(message) >= statusBytes && message[0] == 'r'
	if !isStatus && (len(message) == 0 || message[0] != 'h') { // hot standby feedback only shows that the client is alive
		return pgerror.New(pgerror.ProtocolViolation, "unexpected message in a replication stream")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lastMessage, l.pinged = time.Now(), false; !isStatus {
		return nil
	}
	position := func(i int) uint64 { return min(binary.BigEndian.Uint64(message[1+8*i:]), l.sent.Load()) }
	p := &l.progress
	p.Written, p.Flushed, p.Applied, p.Replied, p.Clock = position(0), position(1), position(2), datum.Micros(l.lastMessage), uint64(l.clock.Now())
	l.replyDue = l.replyDue || message[statusBytes-1] != 0
	if flushed := LSN(p.Flushed).covers(); flushed > l.lease.Consumer().Position {
		l.lease.Confirm(flushed)
		select {
		case l.confirmed <- struct{}{}:
		default:
		}
	}
	return nil
}

// saveConfirmations stores new positions promptly, for those who wait for them in pg_replication_slots.
func (l *link) saveConfirmations(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.confirmed:
			_ = l.lease.Flush(ctx) // the next renewal tries again, and a final error ends the lease
			backoff.Sleep(ctx, saveInterval)
		}
	}
}
