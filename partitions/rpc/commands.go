package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// Command is a command for one partition, in both encoded and decoded form.
type Command struct {
	Partition object.PartitionID
	ID        object.CommandID // set only by NewCommand
	Encoded   []byte           // the ID and the body, as the log stores them
	Body      command.Body

	request []byte // the MethodExecute request that ends with Encoded; may be nil
}

// NewCommand encodes a command. All commands of the sender with sequence numbers below acknowledged have finished.
func NewCommand(p object.PartitionID, id object.CommandID, acknowledged uint64, body command.Body) Command {
	prefix := executeRequest(0, p)
	request := command.AppendBody(command.AppendHeader(prefix, id, acknowledged), body)
	return Command{Partition: p, ID: id, Encoded: request[len(prefix):], Body: body, request: request}
}

// WithBody returns a command with the same ID and another body.
func (c Command) WithBody(body command.Body) Command {
	return Command{Partition: c.Partition, ID: c.ID, Encoded: command.WithBody(c.Encoded, body), Body: body}
}

func executeRequest(flags byte, p object.PartitionID) []byte {
	return binary.AppendUvarint(append(make([]byte, 0, 256), flags), uint64(p))
}

// OutcomeProbes replaces each command with a probe: a no-op that has the same command ID. If an earlier attempt of
// the command was executed, the probe returns the recorded outcome. Otherwise the probe is rejected with
// command.EvaluationStale, and so is any attempt that reaches the log later.
func OutcomeProbes(commands []Command) []Command {
	out := slices.Clone(commands)
	for i, c := range commands {
		body := &command.Prepare{Participants: []object.PartitionID{c.Partition}, Evaluated: &command.LeaderEvaluation{SingleWrite: true}}
		if b, ok := c.Body.(*command.Prepare); ok {
			body.Transaction, body.Participants, body.Evaluated.SingleWrite = b.Transaction, b.Participants, false
		}
		out[i] = c.WithBody(body)
	}
	return out
}

// resentFlag is set in the first byte of a MethodExecute request if an earlier attempt may already be in the log
// (see Commands). It is part of the wire format.
const resentFlag byte = 1

// assignFlag is set in the first byte of a MethodSingleEntry request if an oracle command precedes the partitions'
// commands. It is part of the wire format.
const assignFlag byte = 2

// Execute implements Service.
func (r Remote) Execute(ctx context.Context, _ object.NodeID, c Command, resent bool) (any, error) {
	request := c.request
	if resent {
		request = append(executeRequest(resentFlag, c.Partition), c.Encoded...)
	} else if request == nil {
		request = append(executeRequest(0, c.Partition), c.Encoded...)
	}
	answer, err := r.Call(ctx, r.Node, MethodExecute, request)
	if err != nil {
		return nil, err
	}
	return command.DecodeOutcome(answer)
}

func (s handlers) handleExecute(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req) == 0 || req[0] > resentFlag {
		return nil, ErrMalformed
	}
	p, encoded, err := decodePartition(req[1:])
	if err != nil {
		return nil, err
	}
	// A command that the replicas cannot decode must never reach the log.
	c, err := command.DecodeCommand(encoded)
	if err != nil {
		return nil, err
	}
	outcome, err := s.Execute(ctx, from, Command{Partition: p, Encoded: encoded, Body: c.Body}, req[0]&resentFlag != 0)
	if err != nil {
		return nil, err
	}
	return command.AppendOutcome(nil, outcome), nil
}

// ExecuteSingleEntry implements Service.
func (r Remote) ExecuteSingleEntry(ctx context.Context, _ object.NodeID, assign []byte, commands []Command, resent bool) ([]any, error) {
	request := []byte{0}
	if assign != nil {
		request = wire.AppendBytes([]byte{assignFlag}, assign)
	}
	if resent {
		request[0] |= resentFlag
	}
	for _, c := range commands {
		request = wire.AppendBytes(binary.AppendUvarint(request, uint64(c.Partition)), c.Encoded)
	}
	answer, err := r.Call(ctx, r.Node, MethodSingleEntry, request)
	if err != nil {
		return nil, err
	}
	if len(answer) == 0 {
		return nil, ErrSeparated
	}
	count := len(commands)
	if assign != nil {
		count++
	}
	outcomes := make([]any, count)
	in := newWireDecoder(answer)
	for i := range outcomes {
		piece := in.Bytes()
		if err := in.Err(); err != nil {
			return nil, err
		}
		if outcomes[i], err = command.DecodeOutcome(piece); err != nil {
			return nil, err
		}
	}
	return outcomes, nil
}

func (s handlers) handleSingleEntry(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if len(req) == 0 || req[0] > resentFlag|assignFlag {
		return nil, ErrMalformed
	}
	var assign []byte
	in := newWireDecoder(req[1:])
	if req[0]&assignFlag != 0 {
		assign = in.Bytes()
		if in.Err() != nil || s.checkAssign == nil {
			return nil, ErrMalformed
		}
		if err := s.checkAssign(assign); err != nil {
			return nil, err
		}
	}
	var commands []Command
	for in.Len() > 0 {
		p, piece := in.partition(), in.Bytes()
		if err := in.Err(); err != nil {
			return nil, err
		}
		c, err := command.DecodeCommand(piece)
		if err != nil {
			return nil, err
		}
		commands = append(commands, Command{Partition: p, Encoded: piece, Body: c.Body})
	}
	outcomes, err := s.ExecuteSingleEntry(ctx, from, assign, commands, req[0]&resentFlag != 0)
	if errors.Is(err, ErrSeparated) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var answer, piece []byte
	for _, o := range outcomes {
		piece = command.AppendOutcome(piece[:0], o)
		answer = wire.AppendBytes(answer, piece)
	}
	return answer, nil
}
