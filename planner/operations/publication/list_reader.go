package publication

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/planner/execute/changelist"
)

// listReader joins the pieces of the change lists that have one timestamp, and passes their published entries to an orderer.
type listReader struct {
	orderer   *orderer
	fragments *extsort.Sorter // by transaction, Seq and number
	steps     *stepOrderer
	targets   []listTarget

	// The following fields describe the list that finish is reading.
	transaction []byte
	number      uint32 // counts the lists
	header      *changelist.Header
	resolved    map[int]uint32 // the rowChange.listed of the sources so far; 0 if the source is not sent
	partial     []byte         // the fragments of an entry so far
}

// listTarget is the meaning of rowChange.listed. It has one of the two fields.
type listTarget struct {
	relation   *relation
	truncation *truncation
}

// newListReader returns a reader that the caller must close.
func newListReader(o *orderer, sorter func() *extsort.Sorter) *listReader {
	l := &listReader{orderer: o, fragments: sorter(), resolved: make(map[int]uint32)}
	l.steps = newStepOrderer(o, sorter)
	return l
}

func (l *listReader) close() {
	l.fragments.Close()
	l.steps.close()
}

// targetOf is valid until the next call of finish.
func (l *listReader) targetOf(c rowChange) listTarget { return l.targets[c.listed-1] }

func (l *listReader) addTarget(t listTarget) uint32 {
	l.targets = append(l.targets, t)
	return uint32(len(l.targets))
}

// fragmentSuffix is the size of the Seq, the number and the flag Last at the end of a key of listReader.fragments.
const fragmentSuffix = 8 + 4 + 1

func (l *listReader) addPiece(ctx context.Context, piece []byte) error {
	var key []byte
	return changelist.EachFragment(piece, func(f changelist.Fragment) error {
		key = appendUint32(appendUint64(appendSized(key[:0], f.Transaction), f.Seq), f.Number)
		if key = append(key, 0); f.Last {
			key[len(key)-1] = 1
		}
		return add(ctx, l.fragments, key, f.Data)
	})
}

// finish is called after the last piece with a timestamp. It returns the tables of changelist.Header.Tables.
func (l *listReader) finish(ctx context.Context) (listed []object.OID, _ error) {
	clear(l.targets)
	l.targets, l.transaction, l.number = l.targets[:0], nil, 0
	err := l.fragments.Drain(ctx, func(key, data []byte) error {
		transaction, suffix := key[:len(key)-fragmentSuffix], key[len(key)-fragmentSuffix:]
		seq, isLast := binary.BigEndian.Uint64(suffix), suffix[fragmentSuffix-1] == 1
		if !isLast || l.partial != nil {
			l.partial = append(l.partial, data...)
			if !isLast {
				return nil
			}
			data, l.partial = l.partial, nil
		}
		if seq != changelist.HeaderSeq {
			if !bytes.Equal(transaction, l.transaction) {
				return fmt.Errorf("%w: the header is missing", changelist.ErrMalformed)
			}
			return l.addEntry(ctx, seq, data)
		}
		err := l.beginList(transaction, data)
		if err == nil {
			listed = append(listed, l.header.Tables...)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return listed, l.steps.finish(ctx, func(listed uint32) *relation { return l.targets[listed-1].relation })
}

func (l *listReader) beginList(transaction, header []byte) (err error) {
	l.transaction = bytes.Clone(transaction)
	l.number++
	clear(l.resolved)
	l.header, err = changelist.DecodeHeader(header)
	return err
}

func (l *listReader) addEntry(ctx context.Context, seq uint64, encoded []byte) error {
	e, err := changelist.DecodeEntry(encoded)
	if err != nil {
		return err
	}
	at := listPlace{list: l.number, step: e.Step, seq: seq}
	if e.Truncation != nil {
		return l.addTruncation(ctx, at, e.Truncation)
	}
	listed, err := l.resolve(e.Source)
	if listed == 0 {
		return err
	}
	c := rowChange{old: e.Old, new: e.New, listed: listed}
	return l.steps.add(ctx, l.targetOf(c).relation, at, c, e.Values)
}

func (l *listReader) addTruncation(ctx context.Context, at listPlace, listed *changelist.Truncation) error {
	t := &truncation{cascade: listed.Cascade, restartIdentity: listed.RestartIdentity}
	for _, source := range listed.Sources {
		target, err := l.resolve(source)
		if err != nil {
			return err
		}
		if target == 0 {
			continue
		}
		// As in PostgreSQL, a client that sees a divided table learns only of the truncation of the whole table.
		if r := l.targets[target-1].relation; r.publishes(catalog.TruncateEvent) && slices.Contains(listed.Tables, r.sentAs.OID) {
			t.add(r)
		}
	}
	if t.relations == nil {
		return nil
	}
	return l.steps.emit(ctx, at, inPlace, rowChange{listed: l.addTarget(listTarget{truncation: t})})
}

// resolve returns the rowChange.listed of a source, or 0 if its changes are not sent. A source without entries must not be
// resolved, because it may describe a schema change that was rolled back.
func (l *listReader) resolve(source int) (uint32, error) {
	listed, known := l.resolved[source]
	if known {
		return listed, nil
	}
	if source >= len(l.header.Sources) {
		return 0, fmt.Errorf("%w: unknown source", changelist.ErrMalformed)
	}
	r, err := l.orderer.rules.listedRelation(&l.header.Sources[source])
	if r != nil && err == nil {
		listed = l.addTarget(listTarget{relation: r})
	}
	l.resolved[source] = listed
	return listed, err
}
