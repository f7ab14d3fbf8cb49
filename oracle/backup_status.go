package oracle

import (
	"context"
	"encoding/json"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

func (s *Service) handleBackupStatus(ctx context.Context, req []byte) ([]byte, error) {
	c := new(state.SwapBackupStatus)
	if err := format.Unmarshal(req, &c.Next); err != nil {
		return nil, codec.ErrMalformed
	}
	current, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	return json.Marshal(current)
}

// SwapBackupStatus stores next if its version follows the current version, and returns the resulting record.
func (c *Client) SwapBackupStatus(ctx context.Context, next state.BackupStatus) (current state.BackupStatus, err error) {
	req, err := json.Marshal(next)
	if err != nil {
		return current, err
	}
	reply, err := c.call(ctx, methodBackupStatus, req)
	if err == nil {
		err = format.Unmarshal(reply, &current)
	}
	return current, err
}

// BackupStatus returns the record in this node's replica of the oracle, which may be stale. It returns the zero
// record if the node holds no replica.
func (c *Client) BackupStatus() state.BackupStatus {
	if c.cfg.Local == nil {
		return state.BackupStatus{}
	}
	return c.cfg.Local.machine.BackupStatus()
}
