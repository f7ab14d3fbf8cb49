package oracle

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/oracle/codec"
)

// sequenceHistoryReply answers a changelog.SequenceRequest.
type sequenceHistoryReply struct {
	Versions  []changelog.SequenceVersion `json:"versions"`
	Discarded bool                        `json:"discarded,omitempty"`
}

// SequenceHistory returns the input of changelog.PositionsAt for the requested interval.
func (c *Cache) SequenceHistory(ctx context.Context, q changelog.SequenceRequest) ([]changelog.SequenceVersion, error) {
	reply, err := callJSON[sequenceHistoryReply](ctx, c.client, methodSequenceHistory, &q)
	if reply.Discarded {
		err = changelog.Discarded(q.After)
	}
	return reply.Versions, err
}

func (s *Service) handleSequenceHistory(ctx context.Context, req []byte) ([]byte, error) {
	var q changelog.SequenceRequest
	if err := format.Unmarshal(req, &q); err != nil {
		return nil, codec.ErrMalformed
	}
	var reply sequenceHistoryReply
	err := s.group.Read(ctx, func() (err error) {
		reply.Versions, err = s.machine.SequenceHistory(&q)
		return err
	})
	if reply.Discarded = errors.Is(err, changelog.ErrDiscarded); err != nil && !reply.Discarded {
		return nil, err
	}
	return json.Marshal(&reply)
}
