package oracle

import (
	"context"
	"encoding/json"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
)

// handleBackupStatus swaps the record and returns the result. An empty request only reads it.
func (s *Service) handleBackupStatus(ctx context.Context, req []byte) ([]byte, error) {
	if len(req) == 0 {
		var current state.BackupStatus
		if err := s.group.Read(ctx, func() error { current = s.machine.BackupStatus(); return nil }); err != nil {
			return nil, err
		}
		return json.Marshal(current)
	}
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
	return c.callBackupStatus(ctx, req)
}

func (c *Client) callBackupStatus(ctx context.Context, req []byte) (current state.BackupStatus, err error) {
	reply, err := c.call(ctx, methodBackupStatus, req)
	if err == nil {
		err = format.Unmarshal(reply, &current)
	}
	if err == nil {
		c.backupStatus.Store(&current)
	}
	return current, err
}

// RefreshBackupStatus fetches the record from the leader. A node without a replica must call it periodically.
func (c *Client) RefreshBackupStatus(ctx context.Context) error {
	_, err := c.callBackupStatus(ctx, nil)
	return err
}

// BackupStatus returns the newest record that this node has in its replica or has received, which may be stale.
func (c *Client) BackupStatus() (status state.BackupStatus) {
	if local := c.local.Load(); local != nil {
		status = local.machine.BackupStatus()
	}
	if received := c.backupStatus.Load(); received != nil && received.Version > status.Version {
		return *received
	}
	return status
}
