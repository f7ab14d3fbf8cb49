package partitionstest

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
)

// directory is a fake oracle. Its command is a list of object numbers, 8 bytes each. It assigns locations to them
// if none of them has one yet.
type directory struct {
	batch   *storage.Batch
	index   uint64
	pending []byte
}

func (d *directory) Open(*storage.Space) error { return nil }

func (d *directory) Apply(replication.Entry, *storage.Batch) ([]any, error) {
	return nil, errors.New("only single-entry commits are expected")
}

func (d *directory) BeginEntry(e replication.Entry, b *storage.Batch) { d.index, d.batch = e.Index, b }

func (d *directory) Execute([]byte) (any, error) { return d.Apply(replication.Entry{}, nil) }

func (d *directory) Consider(c []byte, _ []any) (any, bool, error) {
	d.pending = nil
	for i := 0; i < len(c); i += 8 {
		if _, found, err := d.batch.Get(nil, c[i:i+8]); err != nil || found {
			return new(command.AssignResult), false, err
		}
	}
	d.pending = c
	return &command.AssignResult{Version: object.LocationVersion(d.index)}, true, nil
}

func (d *directory) Decide(commit bool, _ []any) (any, error) {
	if !commit || d.pending == nil {
		return new(command.AssignResult), nil
	}
	for i := 0; i < len(d.pending); i += 8 {
		d.batch.Set(d.pending[i:i+8], binary.BigEndian.AppendUint64(nil, d.index))
	}
	return &command.AssignResult{Version: object.LocationVersion(d.index)}, nil
}

func (d *directory) FinishEntry() {}

// AssignmentOf returns the command with which the stand-in for the oracle assigns locations.
func AssignmentOf(ids ...int) []byte {
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}
