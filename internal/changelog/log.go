package changelog

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Oracle keeps the consumers and the history of the catalog.
type Oracle interface {
	Catalog() *catalog.Snapshot
	Refresh(ctx context.Context) error
	// ChangeConsumer returns the consumer after the request, or the oracle's reason for rejecting the request.
	ChangeConsumer(ctx context.Context, request Request) (Consumer, error)
	ChangeLogStatus(ctx context.Context) (Status, error)
	// CatalogAt returns the catalog that has exactly the changes up to a timestamp. It returns nil if that is not decided yet. The
	// oracle first advances its clock to the timestamp.
	CatalogAt(ctx context.Context, at hlc.Timestamp) (*catalog.Snapshot, error)
	// CatalogChanges returns the next changes of base, which is the catalog at the timestamp after. There are no others up to
	// resolved. The oracle first advances its clock to advance.
	CatalogChanges(ctx context.Context, base *catalog.Snapshot, after, advance hlc.Timestamp) (changes []CatalogChange, resolved hlc.Timestamp, err error)
}

// CatalogChange is the catalog as of a timestamp at which it has changed. A table that is being altered has its old descriptor until
// the change is complete. Ignore the fields Fenced and Holder of descriptors, and Catalog.Version.
type CatalogChange struct {
	Timestamp hlc.Timestamp
	Catalog   *catalog.Snapshot
}

// Partitions keeps the changes of rows.
type Partitions interface {
	ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (*command.ChangePage, error)
}

// ErrDiscarded is wrapped by the error of a Reader whose next changes are no longer retained.
var ErrDiscarded = errors.New("the changes have been discarded")

// Discarded returns the error for changes after a timestamp that are no longer retained.
func Discarded(after hlc.Timestamp) error {
	return errors.Join(pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the changes after %s are no longer retained", after).
		WithHint("The consumer has fallen too far behind. Create it again, and copy the data again."), ErrDiscarded)
}

// Log is a node's access to the change log. It is safe for concurrent use, and runs no background work except for leases.
type Log struct {
	node       object.NodeID
	clock      *hlc.Clock
	oracle     Oracle
	partitions Partitions
}

// New returns the Log of a node.
func New(node object.NodeID, clock *hlc.Clock, oracle Oracle, partitions Partitions) *Log {
	return &Log{node, clock, oracle, partitions}
}

// Clock returns the node's clock. Transactions that other nodes have committed may be ahead of it; see Now.
func (l *Log) Clock() *hlc.Clock { return l.clock }

// Now returns a timestamp that is not before any transaction that was acknowledged before the call. It asks all leaders.
func (l *Log) Now(ctx context.Context) (hlc.Timestamp, error) {
	if err := l.oracle.Refresh(ctx); err != nil {
		return 0, err
	}
	parts := l.oracle.Catalog().Partitions
	errs := make([]error, len(parts))
	inRound(ctx, len(parts), func(ctx context.Context, i int) { // each response raises the clock
		_, errs[i] = l.partitions.ReadChanges(ctx, parts[i].ID, new(command.ChangeRequest))
	})
	return l.clock.Now(), cmp.Or(errs...)
}

// inRound calls f concurrently for 0 to n-1. The calls share one message per node.
func inRound(ctx context.Context, n int, f func(ctx context.Context, i int)) {
	var round fanout.Round
	var all sync.WaitGroup
	for i := range n {
		member := round.Join()
		all.Go(func() {
			defer member.Leave()
			f(member.Attach(ctx), i)
		})
	}
	round.Seal()
	all.Wait()
}

// Status returns the consumers and the size of the change log.
func (l *Log) Status(ctx context.Context) (Status, error) {
	return l.oracle.ChangeLogStatus(ctx)
}

// Reset invalidates all consumers, because committed changes may have been lost. The reason becomes their Lost field.
func (l *Log) Reset(ctx context.Context, reason string) error {
	_, err := l.oracle.ChangeConsumer(ctx, Request{ActionReset, Consumer{Lost: reason}})
	return err
}

// pollInterval is the pause between the requests of a caller that waits for the oracle.
const pollInterval = 50 * time.Millisecond

// Create adds a consumer with the given Kind, Name, Database, Plugin and Temporary, and takes its lease for the session with the
// given PID. It returns once every partition records its changes, which also waits for bulk loads into empty tables. Every
// transaction that begins afterwards follows the consumer's Position. The error is 42710 if the name is taken, and 53400 if
// there are MaxConsumers.
func (l *Log) Create(ctx context.Context, c Consumer, pid int32) (*Lease, error) {
	for l.clock.Now() == 0 { // the node has just started
		if !backoff.Sleep(ctx, pollInterval) {
			return nil, context.Cause(ctx)
		}
	}
	c.Holder = l.newHolder(pid)
	created, err := l.oracle.ChangeConsumer(ctx, Request{ActionCreate, c})
	if e := pgerror.As(err); e != nil && (e.Code == pgerror.DuplicateObject || e.Code == pgerror.ConfigurationLimitExceeded) {
		return nil, err
	}
	if err == nil {
		created, err = l.awaitStart(ctx, created)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		if _, held := l.oracle.ChangeConsumer(ctx, Request{ActionRenew, c}); held == nil { // otherwise it is absent, or not ours
			_, _ = l.oracle.ChangeConsumer(ctx, Request{ActionDrop, c})
		}
		return nil, err
	}
	return l.startLease(created), nil
}

// awaitStart renews the lease of a consumer until it has a position.
func (l *Log) awaitStart(ctx context.Context, c Consumer) (_ Consumer, err error) {
	for delay := new(backoff.Exponential); c.Start == 0 && c.Lost == "" && err == nil; {
		if !backoff.Sleep(ctx, delay.Next(pollInterval/4, renewInterval)) {
			return c, context.Cause(ctx)
		}
		c, err = l.oracle.ChangeConsumer(ctx, Request{ActionRenew, c})
	}
	return c, err
}

func (l *Log) newHolder(pid int32) Holder {
	return Holder{Node: l.node, PID: pid, Token: rand.Uint64() | 1}
}

// Acquire takes the lease of a consumer for the session with the given PID. If the holder has stopped renewing it, Acquire waits
// until it expires. The error is 42704 if the consumer does not exist, and 55006 if it has a live holder. The caller must check
// whether the consumer is lost.
func (l *Log) Acquire(ctx context.Context, kind Kind, name string, pid int32) (*Lease, error) {
	c, err := l.takeOver(ctx, Request{ActionAcquire, Consumer{Kind: kind, Name: name, Holder: l.newHolder(pid)}})
	if err == nil {
		c, err = l.awaitStart(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	return l.startLease(c), nil
}

// Drop removes a consumer. It waits and fails like Acquire.
func (l *Log) Drop(ctx context.Context, kind Kind, name string) error {
	lease, err := l.takeOver(ctx, Request{ActionAcquire, Consumer{Kind: kind, Name: name, Holder: l.newHolder(0)}})
	if err == nil {
		_, err = l.oracle.ChangeConsumer(ctx, Request{ActionDrop, lease})
	}
	return err
}

// takeOver repeats a request that another holder blocks, until that holder renews its lease and thereby proves to be alive.
func (l *Log) takeOver(ctx context.Context, request Request) (Consumer, error) {
	var first hlc.Timestamp
	for delay := new(backoff.Exponential); ; {
		c, err := l.oracle.ChangeConsumer(ctx, request)
		if e := pgerror.As(err); e == nil || e.Code != pgerror.ObjectInUse {
			return c, err
		}
		if first = cmp.Or(first, c.Renewed); c.Renewed != first {
			return c, err
		}
		if !backoff.Sleep(ctx, delay.Next(pollInterval, renewInterval/4)) {
			return c, context.Cause(ctx)
		}
	}
}
