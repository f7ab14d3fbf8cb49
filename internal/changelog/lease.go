package changelog

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// renewInterval is how often a Lease renews itself and saves its position.
	renewInterval = time.Second
	// releaseTimeout limits the wait for the oracle at the end of a lease. After a failure, the lease expires.
	releaseTimeout = 2 * time.Second
)

// Lease is the exclusive use of a consumer. It renews itself until Release or Drop, one of which the holder must call. It is safe
// for concurrent use.
type Lease struct {
	log     *Log
	ctx     context.Context
	end     context.CancelCauseFunc
	running sync.WaitGroup

	mu       sync.Mutex // guards consumer
	consumer Consumer
}

func (l *Log) startLease(c Consumer) *Lease {
	lease := &Lease{log: l, consumer: c}
	lease.ctx, lease.end = context.WithCancelCause(context.Background())
	if c.Lost != "" {
		lease.end(c.ErrLost())
	}
	lease.running.Go(func() {
		for backoff.Sleep(lease.ctx, renewInterval) {
			_ = lease.Flush(lease.ctx) // a final error ends the lease, and others are retried
		}
	})
	return lease
}

// Consumer returns the consumer, with the position of the last Confirm.
func (l *Lease) Consumer() Consumer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.consumer
}

// Context ends when the lease is released, or when the consumer is lost, dropped or taken over. Its cause says which.
func (l *Lease) Context() context.Context { return l.ctx }

// Confirm reports that the transactions up to a timestamp are no longer needed. It does not wait: the oracle learns of it within
// a second, and until then the next holder would get them again. The timestamp must not be after a Reader's position or a
// result of Log.Now.
func (l *Lease) Confirm(position hlc.Timestamp) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.consumer.Position = max(l.consumer.Position, position&^(hlc.Tick-1))
}

// Flush stores the confirmed position now, and thereby checks that the lease is still held.
func (l *Lease) Flush(ctx context.Context) error {
	c, err := l.log.oracle.ChangeConsumer(ctx, Request{ActionRenew, l.Consumer()})
	if err == nil && c.Lost != "" {
		err = c.ErrLost()
		l.end(err)
	} else if e := pgerror.As(err); e != nil && (e.Code == pgerror.ObjectInUse || e.Code == pgerror.UndefinedObject) {
		l.end(err)
	}
	return err
}

// Release stores the confirmed position and ends the lease. It drops a temporary consumer. It ignores the cancellation of ctx, and
// may be called repeatedly.
func (l *Lease) Release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_ = l.finish(ctx, ActionRelease) // on failure, the lease expires
}

// Drop removes the consumer and ends the lease.
func (l *Lease) Drop(ctx context.Context) error { return l.finish(ctx, ActionDrop) }

func (l *Lease) finish(ctx context.Context, action Action) error {
	l.end(context.Canceled)
	l.running.Wait()
	_, err := l.log.oracle.ChangeConsumer(ctx, Request{action, l.Consumer()})
	return err
}

// NewReader returns a reader of the transactions after a timestamp, which must not be before the consumer's position. The reader
// fails when the lease ends. Its buffers are charged to account.
func (l *Lease) NewReader(after hlc.Timestamp, account *memory.Account) *Reader {
	return &Reader{log: l.log, lease: l, position: after &^ (hlc.Tick - 1), held: memory.Reservation{Account: account}}
}

// SetTask sets Consumer.Task. Like Confirm, it does not wait for the oracle.
func (l *Lease) SetTask(task string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.consumer.Task = task
}

func (l *Lease) setHeldBack(reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.consumer.HeldBack = reason
}
