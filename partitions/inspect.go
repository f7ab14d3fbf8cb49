package partitions

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// maxListedLocks limits the number of locks that a partition lists.
const maxListedLocks = 4096

// Transaction describes a transaction as seen by one partition.
type Transaction struct {
	ID        object.TransactionID     `json:"id"`
	Partition object.PartitionID       `json:"partition"`
	State     command.TransactionState `json:"state"`
	// Owner is the session's transaction on whose behalf this transaction runs, or zero if there is none. The row
	// locks of Owner do not block this transaction.
	Owner        object.TransactionID   `json:"owner"`
	Participants []object.PartitionID   `json:"participants,omitempty"`
	Waiting      bool                   `json:"waiting,omitempty"`
	WaitsFor     []object.TransactionID `json:"waitsFor,omitempty"`
	// Age is how long the partition's leader has seen the transaction in this state. It is negative if the leader's
	// recovery loop has not seen the transaction yet.
	Age time.Duration `json:"age"`
}

// Lock describes a lock that is held or requested in a partition.
type Lock struct {
	Partition object.PartitionID `json:"partition"`
	// Span is the locked key range. An empty span covers everything. Object is set if the lock covers a single
	// object.
	Span        command.Span         `json:"span"`
	Object      object.ID            `json:"object,omitempty"`
	Mode        string               `json:"mode"`
	Transaction object.TransactionID `json:"transaction"` // zero for a command outside a transaction
	Waiting     bool                 `json:"waiting,omitempty"`
	// Session is the process ID of a session that waits for the lock, and WaitsFor lists the transactions that block it.
	Session  uint32                 `json:"session,omitempty"`
	WaitsFor []object.TransactionID `json:"waits_for,omitempty"`
}

// inspectResponse is a leader's report on its transactions and locks. Locks are sent as wireLock because object IDs
// are arbitrary bytes, which JSON strings would not preserve.
type inspectResponse struct {
	Transactions []Transaction `json:"transactions"`
	Locks        []wireLock    `json:"locks"`
}

type wireLock struct {
	Lock
	Start  []byte `json:"start,omitempty"`
	End    []byte `json:"end,omitempty"`
	Object []byte `json:"id,omitempty"`
}

func (r *replica) inspect(now time.Time, locks bool) inspectResponse {
	var out inspectResponse
	for _, t := range append(r.machine.Transactions(), r.lockingTransactions()...) {
		out.Transactions = append(out.Transactions, Transaction{
			ID: t.ID, Partition: r.id, State: t.State, Owner: t.Owner, Participants: t.Participants,
			Waiting: t.Waiting, WaitsFor: t.WaitsFor, Age: r.age(t.ID, now),
		})
	}
	if !locks {
		return out
	}
	for _, l := range r.machine.Locks(maxListedLocks) {
		out.Locks = append(out.Locks, wireLock{
			Lock:  Lock{Partition: r.id, Mode: l.Mode.String(), Transaction: l.Transaction, Waiting: l.Waiting},
			Start: []byte(l.Span.Start), End: []byte(l.Span.End), Object: []byte(l.Object),
		})
	}
	for _, l := range r.locks.List(maxListedLocks) {
		if l.Partition == r.id {
			out.Locks = append(out.Locks, wireLock{
				Lock:  Lock{Partition: r.id, Mode: l.Mode.String(), Transaction: l.Owner, Waiting: l.Waiting, Session: l.Session, WaitsFor: l.WaitsFor},
				Start: []byte(l.Span.Start), End: []byte(l.Span.End), Object: []byte(l.ID),
			})
		}
	}
	return out
}

func (s *Service) inspect(p object.PartitionID, locks bool) (inspectResponse, error) {
	r, err := s.replica(p)
	if err != nil {
		return inspectResponse{}, err
	}
	if !r.group.IsLeader() {
		return inspectResponse{}, r.notLeader()
	}
	return r.inspect(s.cfg.Clock.Now(), locks), nil
}

func (s *Service) handleTransactions(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, locks := in.partition(), in.flag()
	if err := in.Done(); err != nil {
		return nil, err
	}
	out, err := s.inspect(p, locks)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// Transactions returns the transactions known to the leaders of the given partitions. It omits partitions whose
// leader does not respond before ctx ends.
func (c *Client) Transactions(ctx context.Context, parts []object.PartitionID) []Transaction {
	var out []Transaction
	for _, one := range c.inspect(ctx, parts, false) {
		out = append(out, one.Transactions...)
	}
	return out
}

// Locks returns the held and requested locks of the given partitions, up to a few thousand for each. It omits
// partitions whose leader does not respond before ctx ends.
func (c *Client) Locks(ctx context.Context, parts []object.PartitionID) []Lock {
	var out []Lock
	for _, one := range c.inspect(ctx, parts, true) {
		for _, l := range one.Locks {
			l.Span = command.Span{Start: object.ID(l.Start), End: object.ID(l.End)}
			l.Lock.Object = object.ID(l.Object)
			out = append(out, l.Lock)
		}
	}
	return out
}

// inspect queries the partitions' leaders concurrently.
func (c *Client) inspect(ctx context.Context, parts []object.PartitionID, locks bool) []inspectResponse {
	out := make([]inspectResponse, len(parts))
	var asking sync.WaitGroup
	for i, p := range parts {
		asking.Go(func() {
			r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
			request := wire.AppendBool(partitionRequest(p), locks)
			out[i], _ = callLeader(ctx, &r, func(node object.NodeID) (found inspectResponse, err error) {
				if r.isLocal(node) {
					return c.service.inspect(p, locks)
				}
				b, err := c.call(ctx, node, methodTransactions, request)
				if err == nil {
					err = format.Unmarshal(b, &found)
				}
				return found, err
			})
		})
	}
	asking.Wait()
	return out
}
