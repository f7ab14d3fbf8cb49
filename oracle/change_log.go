package oracle

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// The methods in this file implement changelog.Oracle.

// historyRequest asks for the changes of the catalog after a timestamp, or for the whole catalog as of that timestamp.
type historyRequest struct {
	After   hlc.Timestamp `json:"after"`
	Advance hlc.Timestamp `json:"advance"`
}

// historyReply answers a request for the whole catalog with one full delta, or with none if the catalog is not decided yet.
type historyReply struct {
	Page      state.HistoryPage `json:"page"`
	Discarded bool              `json:"discarded,omitempty"`
}

// callJSON calls a method whose request and reply are JSON.
func callJSON[Reply any](ctx context.Context, c *Client, method uint16, request any) (reply Reply, err error) {
	b, err := json.Marshal(request)
	if err == nil {
		b, err = c.callForLargeReply(ctx, method, b)
	}
	if err == nil && format.Unmarshal(b, &reply) != nil {
		err = codec.ErrMalformed
	}
	return reply, err
}

// ChangeConsumer executes a request on a consumer of the change log.
func (c *Cache) ChangeConsumer(ctx context.Context, request changelog.Request) (changelog.Consumer, error) {
	result, err := callJSON[state.ConsumerResult](ctx, c.client, methodChangeConsumer, &state.ChangeConsumer{Request: request})
	if err == nil && result.Err != nil {
		err = result.Err
	}
	return result.Consumer, err
}

func (s *Service) handleChangeConsumer(ctx context.Context, req []byte) ([]byte, error) {
	c := new(state.ChangeConsumer)
	if err := format.Unmarshal(req, c); err != nil {
		return nil, codec.ErrMalformed
	}
	result, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(result)
}

// ChangeLogStatus returns the consumers and the size of the change log.
func (c *Cache) ChangeLogStatus(ctx context.Context) (changelog.Status, error) {
	return callJSON[changelog.Status](ctx, c.client, methodChangeLogStatus, nil)
}

// ChangeLogStatus returns this replica's view of the change log. Only the leader knows the size and the limits in force.
func (s *Service) ChangeLogStatus() changelog.Status {
	status := changelog.Status{
		Consumers: s.machine.Consumers(), Bytes: s.retention.bytes.Load(), Limits: s.cfg.ChangeLogLimits(), Now: transport.ClockOf(s.cfg.Transport).Now(),
	}
	if enforced := s.retention.limits.Load(); enforced != nil {
		status.Limits = *enforced
	}
	return status
}

func (s *Service) handleChangeLogStatus(ctx context.Context, _ []byte) ([]byte, error) {
	var status changelog.Status
	err := s.group.Read(ctx, func() error {
		status = s.ChangeLogStatus()
		return nil
	})
	if err != nil {
		return nil, err
	}
	return json.Marshal(&status)
}

// CatalogAt returns the catalog as of a timestamp, or nil if that is not decided yet.
func (c *Cache) CatalogAt(ctx context.Context, at hlc.Timestamp) (*catalog.Snapshot, error) {
	changes, _, err := c.readHistory(ctx, methodCatalogAt, new(catalog.Snapshot), historyRequest{After: at, Advance: at})
	if err != nil || len(changes) == 0 {
		return nil, err
	}
	return changes[0].Catalog, nil
}

// CatalogChanges returns the next changes of base, which is the catalog at the timestamp after.
func (c *Cache) CatalogChanges(ctx context.Context, base *catalog.Snapshot, after, advance hlc.Timestamp) ([]changelog.CatalogChange, hlc.Timestamp, error) {
	return c.readHistory(ctx, methodCatalogHistory, base, historyRequest{After: after, Advance: advance})
}

func (c *Cache) readHistory(ctx context.Context, method uint16, snap *catalog.Snapshot, q historyRequest) (changes []changelog.CatalogChange, resolved hlc.Timestamp, err error) {
	reply, err := callJSON[historyReply](ctx, c.client, method, &q)
	if err != nil {
		return nil, 0, err
	}
	if reply.Discarded {
		return nil, 0, changelog.Discarded(q.After)
	}
	for _, next := range reply.Page.Deltas {
		d, err := state.DecodeDelta(next.Delta)
		if err == nil {
			snap, err = d.Apply(snap)
		}
		if err != nil {
			return nil, 0, err
		}
		if n := len(changes); n > 0 && changes[n-1].Timestamp == next.Timestamp {
			changes = changes[:n-1]
		}
		changes = append(changes, changelog.CatalogChange{Timestamp: next.Timestamp, Catalog: snap})
	}
	return changes, reply.Page.Resolved, nil
}

func (s *Service) handleCatalogHistory(ctx context.Context, req []byte) ([]byte, error) {
	return s.serveHistory(ctx, req, s.machine.CatalogHistory)
}

func (s *Service) handleCatalogAt(ctx context.Context, req []byte) ([]byte, error) {
	return s.serveHistory(ctx, req, func(at, applied hlc.Timestamp) (page state.HistoryPage, err error) {
		past, err := s.machine.CatalogAt(at, applied)
		if past == nil || err != nil {
			return page, err
		}
		full, err := json.Marshal(state.DiffCatalogs(nil, past))
		return state.HistoryPage{Deltas: []state.TimestampedDelta{{Timestamp: at, Delta: full}}}, err
	})
}

func (s *Service) serveHistory(ctx context.Context, req []byte, read func(after, applied hlc.Timestamp) (state.HistoryPage, error)) ([]byte, error) {
	var q historyRequest
	if err := format.Unmarshal(req, &q); err != nil {
		return nil, codec.ErrMalformed
	}
	if err := s.group.AdvanceClock(ctx, q.Advance); err != nil {
		return nil, err
	}
	var reply historyReply
	err := s.group.Read(ctx, func() (err error) {
		reply.Page, err = read(q.After, s.group.Timestamp())
		return err
	})
	if reply.Discarded = errors.Is(err, changelog.ErrDiscarded); err != nil && !reply.Discarded {
		return nil, err
	}
	return s.largeReplies.shorten(json.Marshal(&reply))
}
