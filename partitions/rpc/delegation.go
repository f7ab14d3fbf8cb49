package rpc

import (
	"cmp"
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
)

// DelegationID identifies a delegation among those of its sender.
type DelegationID struct{ Incarnation, Number uint64 }

// After reports whether id was assigned later than other.
func (id DelegationID) After(other DelegationID) bool {
	return cmp.Or(cmp.Compare(id.Incarnation, other.Incarnation), cmp.Compare(id.Number, other.Number)) > 0
}

func appendDelegationID(dst []byte, id DelegationID) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, id.Incarnation), id.Number)
}

// Delegation is the request of MethodDelegate. The response is the statement's reply, followed by a boolean that is
// true if the receiver has committed.
type Delegation struct {
	ID          DelegationID
	Partition   object.PartitionID
	NeedsLeader bool
	// Owner is the sequence number of the sender's transaction whose locks the receiver may take and release, or 0.
	Owner uint64
	// Command is the sequence number of the sender's command with which the receiver may commit, or 0.
	Command, Acknowledged uint64
	Statement             []byte
}

func appendDelegation(dst []byte, d Delegation) []byte {
	dst = wire.AppendBool(appendDelegationID(dst, d.ID), d.NeedsLeader)
	for _, n := range [...]uint64{uint64(d.Partition), d.Owner, d.Command, d.Acknowledged} {
		dst = binary.AppendUvarint(dst, n)
	}
	return wire.AppendBytes(dst, d.Statement)
}

func decodeDelegation(b []byte) (Delegation, error) {
	in := newWireDecoder(b)
	d := Delegation{
		ID: DelegationID{in.Uvarint(), in.Uvarint()}, NeedsLeader: in.Bool(), Partition: in.partition(),
		Owner: in.Uvarint(), Command: in.Uvarint(), Acknowledged: in.Uvarint(), Statement: in.Bytes(),
	}
	return d, in.Done()
}

// Delegate implements Client.
func (r Remote) Delegate(ctx context.Context, _ object.NodeID, d Delegation) (reply []byte, committed bool, err error) {
	answer, err := r.Call(ctx, r.Node, MethodDelegate, appendDelegation(make([]byte, 0, len(d.Statement)+64), d))
	if err != nil {
		return nil, false, err
	}
	end := len(answer) - 1
	if end < 0 {
		return nil, false, transport.ErrInterrupted
	}
	return answer[:end], answer[end] == 1, nil
}

func (c clientHandlers) handleDelegate(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	d, err := decodeDelegation(req)
	if err != nil {
		return nil, err
	}
	reply, committed, err := c.Delegate(ctx, from, d)
	if err != nil {
		return nil, err
	}
	return wire.AppendBool(reply, committed), nil
}

// Revoke implements Client.
func (r Remote) Revoke(ctx context.Context, _ object.NodeID, id DelegationID) error {
	_, err := r.Call(ctx, r.Node, MethodRevoke, appendDelegationID(nil, id))
	return err
}

func (c clientHandlers) handleRevoke(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	id := DelegationID{in.Uvarint(), in.Uvarint()}
	if err := in.Done(); err != nil {
		return nil, err
	}
	return nil, c.Revoke(ctx, from, id)
}
