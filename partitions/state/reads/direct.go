package reads

import (
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// directRead is the state of ReadDirect.
type directRead struct {
	readView
	state stored.VisibleState
}

var directReadPool = sync.Pool{New: func() any { return new(directRead) }}

// ReadDirect answers d. The caller must confirm its leadership afterwards. The error is command.ErrDeclined if a Query would be
// rejected or retried.
func (m *Partition) ReadDirect(d *command.DirectRead) (err error) {
	q := directReadPool.Get().(*directRead)
	defer func() {
		q.unpin()
		*q = directRead{}
		directReadPool.Put(q)
	}()
	defer m.recoverPanic(&err)
	q.m = m
	if err := q.pin(1, func(n *latestState) bool { return n.hasIntents(d.Target[:], nil) }); err != nil {
		return err
	}
	if q.rejection != nil {
		return command.ErrDeclined
	}
	t, rejection := q.schema.TableAtVersion(d.Table, d.Schema, catalog.ReadAccess)
	if rejection != nil || t.Width != len(d.Row) {
		return command.ErrDeclined
	}
	r, err := q.find(t, d)
	switch {
	case err != nil:
		return err
	case q.torn():
		return command.ErrDeclined
	case !d.Found:
		return nil
	}
	return t.Decode(noLargeArrays{}, r, d.Row, d.Columns, q.schema.Partition)
}

// find returns the object's record, and sets d.Found. It fails if the partition does not own the object.
func (q *directRead) find(t *schema.Table, d *command.DirectRead) (r objects.Record, err error) {
	target := &d.Target[0]
	if q.state, err = q.visibleStateOf(nil); err != nil {
		return r, err
	}
	if r, d.Found, err = q.state.Object(target.ID); err != nil {
		return r, err
	}
	if own := writeOverlay(d.Overlay).find(target.ID); own != nil {
		d.Found = own.Row != nil
		return objects.Record{Version: own.Version, Revision: r.Revision, Row: own.Row}, nil
	}
	if d.Found {
		return r, nil
	}
	ownership, _, err := q.schema.ResolveOwnershipForRead(t, &q.state, target, false)
	if err == nil && ownership != schema.Owned {
		err = command.ErrDeclined
	}
	return r, err
}

// noLargeArrays leaves the arrays of large rows to a Query, which reserves their memory and can be canceled.
type noLargeArrays struct{}

// DecodeArray implements datum.ArrayDecoder.
func (noLargeArrays) DecodeArray([]byte, int) (datum.Datum, error) {
	return datum.Null, command.ErrDeclined
}
