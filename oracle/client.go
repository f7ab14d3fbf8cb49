package oracle

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// attemptTimeout limits one attempt of a call. A node that does not reply in time is presumed dead, and the
	// client tries another one.
	attemptTimeout     = 1500 * time.Millisecond
	initialCallBackoff = 5 * time.Millisecond
	maxCallBackoff     = 200 * time.Millisecond
)

// ClientConfig configures a Client.
type ClientConfig struct {
	Transport Transport
	// Nodes returns the nodes that were last known to hold a replica of the oracle, and all nodes of the cluster. Either
	// list may be stale or empty. The client does not modify them.
	Nodes func() (replicas, all []object.NodeID)
	// LeaderTimeout is how long a call retries while the oracle has no reachable leader. The call then fails, with
	// 57P03 if it had no effect. Default: 10 s.
	LeaderTimeout time.Duration
	// CurrentLeaderTimeout overrides LeaderTimeout if it is not nil. It is called after each failed attempt.
	CurrentLeaderTimeout func() time.Duration
}

// Client sends requests to the oracle's current leader. Its calls are idempotent, so it retries until the context
// ends or the oracle has had no leader for ClientConfig.LeaderTimeout.
type Client struct {
	cfg    ClientConfig
	local  atomic.Pointer[Service]       // nil if the node holds no replica
	leader atomic.Pointer[object.NodeID] // last known leader; nil if unknown
	next   atomic.Uint32                 // replica to try next if the leader is unknown

	outage       atomic.Pointer[time.Time]          // see OutageSince; nil if the last attempt succeeded
	backupStatus atomic.Pointer[state.BackupStatus] // from the last reply; may be nil
}

// NewClient creates a client. The client runs no background work.
func NewClient(cfg ClientConfig) (*Client, error) {
	if cfg.Transport == nil || cfg.Nodes == nil {
		return nil, errors.New("oracle: client requires a transport and a list of nodes")
	}
	if cfg.LeaderTimeout == 0 {
		cfg.LeaderTimeout = 10 * time.Second
	}
	if cfg.CurrentLeaderTimeout == nil {
		cfg.CurrentLeaderTimeout = func() time.Duration { return cfg.LeaderTimeout }
	}
	return &Client{cfg: cfg}, nil
}

// errAmbiguousResult marks a call that received no reply but may have taken effect.
var errAmbiguousResult = errors.New("the oracle may have executed the request")

// markAmbiguous adds errAmbiguousResult to the final error of a call if an earlier attempt may have taken effect.
func markAmbiguous(err error, maybe bool) error {
	if !maybe {
		return err
	}
	return fmt.Errorf("%w: %w", err, errAmbiguousResult)
}

// Call sends an RPC to the node of the oracle's leader. It is for methods that another component, not the oracle,
// has registered on that node. It finds the leader and retries like the client's other methods.
func (c *Client) Call(ctx context.Context, method uint16, req []byte) ([]byte, error) {
	return c.call(ctx, method, req)
}

// call sends a request to the leader and retries until it receives a reply. It returns the handler's error, the
// context's error, or 57P03 after LeaderTimeout. The first and the last also wrap errAmbiguousResult if an
// attempt may have taken effect.
func (c *Client) call(ctx context.Context, method uint16, req []byte) ([]byte, error) {
	defer waits.Begin(ctx, waits.Oracle).End()
	var delay backoff.Exponential
	redirected, maybe := false, false
	for began := time.Now(); ; {
		node := c.target()
		attempt, cancel := context.WithTimeout(ctx, attemptTimeoutFor(method)+c.networkAllowance())
		answer, err := c.callNode(attempt, node, method, req)
		cancel()
		if err == nil {
			if p := c.leader.Load(); p == nil || *p != node {
				c.setLeader(node)
			}
			if c.outage.Load() != nil {
				c.outage.Store(nil)
			}
			return answer, nil
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("the oracle did not answer: %w", ctx.Err())
		}
		var notLeader *transport.NotLeader
		switch {
		case errors.As(err, &notLeader):
			c.setLeader(notLeader.Leader)
			// Follow a redirect immediately. If it is the second in a row, back off first, in case the redirects
			// form a loop.
			if redirected = !redirected && notLeader.Leader != "" && notLeader.Leader != node; redirected {
				continue
			}
		case errors.Is(err, transport.ErrUnreachable):
			c.forgetLeader(node)
		case errors.Is(err, transport.ErrInterrupted), errors.Is(err, context.DeadlineExceeded):
			maybe = true
			c.forgetLeader(node)
		case errors.Is(err, transport.ErrOverloaded):
		default:
			return nil, markAmbiguous(err, maybe)
		}
		c.outage.CompareAndSwap(nil, new(time.Now()))
		if time.Since(began) > c.cfg.CurrentLeaderTimeout() {
			return nil, markAmbiguous(pgerror.Unavailable("the oracle"), maybe)
		}
		if !backoff.Sleep(ctx, delay.Next(initialCallBackoff, maxCallBackoff)) {
			return nil, fmt.Errorf("the oracle did not answer: %w (last: %w)", ctx.Err(), err)
		}
	}
}

// networkAllowance returns the time that a slow network can add to a call. The call may have to connect, and then wait for the
// log entry in flight, for its own, and for the holds of snapshots.
func (c *Client) networkAllowance() time.Duration {
	return 8 * transport.RoundTripsOf(c.cfg.Transport).LongestRoundTrip()
}

// attemptTimeoutFor returns the timeout for one attempt of a method. Methods that long-poll get more time.
func attemptTimeoutFor(method uint16) time.Duration {
	switch method {
	case methodAssign, methodMove, methodSchema, methodInitialise, methodCatalog, methodCatalogHistory:
		return longPollTimeout + attemptTimeout
	case methodCatalogAt: // the leader may have to undo many changes
		return 10 * attemptTimeout
	}
	return attemptTimeout
}

// Initialise registers the partitions and nodes of a new cluster and returns once the partitions know their slots. A cluster that is
// already initialised keeps its partitions.
func (c *Client) Initialise(ctx context.Context, partitions []catalog.Partition, cluster catalog.Cluster) error {
	req, err := json.Marshal(state.InitialiseCluster{Partitions: partitions, Cluster: cluster})
	if err != nil {
		return err
	}
	for {
		answer, err := c.call(ctx, methodInitialise, req)
		if err != nil {
			return fmt.Errorf("could not initialise the cluster: %w", err)
		}
		if len(answer) == 1 && answer[0] == 1 {
			return nil
		}
	}
}

// Moves returns the in-flight and recently finished moves, oldest first.
func (c *Client) Moves(ctx context.Context) ([]catalog.Move, error) {
	answer, err := c.call(ctx, methodMoves, nil)
	if err != nil {
		return nil, err
	}
	var moves []catalog.Move
	if err := format.Unmarshal(answer, &moves); err != nil {
		return nil, codec.ErrMalformed
	}
	return moves, nil
}

// schema submits a schema change and polls until it is complete.
func (c *Client) schema(ctx context.Context, m *state.SchemaRequest) (*schemaReply, error) {
	_, _ = rand.Read(m.Request[:])
	req, err := json.Marshal(m)
	if err == nil {
		err = m.CheckSize(len(req))
	}
	if err != nil {
		return nil, err
	}
	for logged := false; ; logged = true {
		answer, err := c.call(ctx, methodSchema, req)
		if err != nil {
			return nil, unknownOutcome(err, logged, "schema change")
		}
		reply := new(schemaReply)
		if err := format.Unmarshal(answer, reply); err != nil {
			return nil, codec.ErrMalformed
		}
		switch {
		case reply.Pending:
		case reply.TooLarge && reply.Err != nil:
			return nil, state.NeedsTransaction(reply.Err)
		case reply.Err != nil:
			return nil, reply.Err
		default:
			return reply, nil
		}
	}
}

// unknownOutcome returns an error with SQLSTATE 40003 if err leaves the outcome of an operation unknown, and
// otherwise returns err. The logged argument says that the operation is already in the oracle's log. In that case, and
// after a lost reply, err describes only the last attempt, so its SQLSTATE does not matter.
func unknownOutcome(err error, logged bool, what string) error {
	if e := pgerror.As(err); e != nil && (e.Code == pgerror.StatementCompletionUnknown || !logged && !errors.Is(err, errAmbiguousResult)) {
		return err
	}
	return fmt.Errorf("%w: %w", pgerror.New(pgerror.StatementCompletionUnknown, "could not determine whether the %s took effect", what).
		WithDetail("%v", err), err)
}

// move requests moves and polls until all have finished. Moves that are still pending when ctx ends have the result
// MoveUnknown.
func (c *Client) move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error) {
	results := make([]catalog.MoveResult, len(request.IDs))
	left := make([]int, len(request.IDs))
	for i := range left {
		left[i] = i
	}
	moved := make(map[int]bool) // seen in flight, so AlreadyThere means that this request moved it
	for logged := false; len(left) > 0; logged = true {
		ask := request.Subset(left)
		answer, err := c.call(ctx, methodMove, appendMoveRequest(nil, &ask))
		if err != nil {
			return results, unknownOutcome(err, logged, "move")
		}
		answers := decodeMoveResults(answer)
		if len(answers) != len(left) {
			return results, codec.ErrMalformed
		}
		pending := left[:0]
		for n, r := range answers {
			i := left[n]
			switch {
			case r == movePending:
				moved[i] = true
				pending = append(pending, i)
			case r == catalog.AlreadyThere && moved[i]:
				results[i] = catalog.Moved
			default:
				results[i] = r
			}
		}
		left = pending
	}
	return results, nil
}
