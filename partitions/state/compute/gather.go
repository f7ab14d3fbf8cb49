package compute

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
)

// Gatherer makes rows of the objects that a read has chosen: one for each, or the
// first ones of an order, or one for each group.
type Gatherer struct {
	prog     *Program
	worker   *Worker
	Finished bool     // nothing more is wanted
	chunk    int      // bytes of the rows that are sent together
	Rows     [][]byte // to be sent
	Bytes    int      // of rows
	taken    int      // rows of the last chunk, until there is room for the next
	limit    int64    // rows still wanted; negative: all
	bound    int      // bytes that may be gathered

	seen      map[string]struct{} // rows that were sent, of a DISTINCT
	seenBytes int
	looked    int // rows, of a DISTINCT

	first  *firstRows
	groups *groups
}

// ErrEnough ends a visit: there are rows for a chunk, or nothing more is wanted.
var ErrEnough = errors.New("enough")

// Start begins an answer with as many rows as limit; negative: all. It may gather so many bytes.
func (g *Gatherer) Start(p *Program, w *Worker, limit int64, chunk, bound int) {
	*g = Gatherer{prog: p, worker: w, limit: limit, chunk: chunk, bound: bound}
	switch {
	case p.aggregated:
		g.limit = -1 // groups may be halves of groups
		g.groups = newGroups(p, &w.Env)
	case len(p.OrderBy) > 0 && !p.KeyOrder && limit >= 0:
		g.first = newFirstRows(p, &w.Env, limit)
		g.limit = -1
	case p.Distinct:
		g.seen = make(map[string]struct{})
	}
	if limit == 0 && g.groups == nil {
		g.Finished = true
	}
}

// Add takes the object in Env.Row.
func (g *Gatherer) Add() error {
	switch {
	case g.groups != nil:
		return g.addToGroup()
	case g.first != nil:
		return g.addToFirst()
	}
	row, err := g.project()
	if err != nil {
		return err
	}
	if g.seen != nil {
		if err := g.worker.Env.Copies(1, int64(len(row))); err != nil || g.known(g.worker.Values, row) {
			return err
		}
	}
	g.Send(g.worker.keep(row))
	if g.limit > 0 {
		if g.limit--; g.limit == 0 {
			g.Finished = true
			return ErrEnough
		}
	}
	return g.full()
}

// project is the encoded row of Env.Row.
func (g *Gatherer) project() ([]byte, error) {
	w := g.worker
	switch {
	case g.prog.Plain == nil:
		return w.project(g.prog.Project)
	case g.prog.First && w.Stored != nil:
		return w.Stored, nil
	}
	var err error
	w.Out, err = datum.AppendColumns(w.Env.Interrupt, w.Out[:0], w.Row, g.prog.Plain)
	return w.Out, err
}

// Send adds a row to those that are to be sent.
func (g *Gatherer) Send(row []byte) {
	if len(g.Rows) == 1 && g.limit > 1 { // more are likely to follow
		g.Rows = slices.Grow(g.Rows, int(min(g.limit, 2*fewRows)))
	} else if len(g.Rows) == 2 && g.limit < 0 {
		g.Rows = slices.Grow(g.Rows, fewRows)
	}
	if g.taken > 0 { // a chunk has about as many as the one before
		g.Rows, g.taken = slices.Grow(g.Rows, g.taken+g.taken/8), 0
	}
	g.Rows = append(g.Rows, row)
	g.Bytes += len(row)
}

func (g *Gatherer) full() error {
	if g.Bytes >= g.chunk || len(g.Rows) >= maxChunkRows {
		return ErrEnough
	}
	return nil
}

// fewRows are so few that room for them is made at once, and that it does not pay to leave out those that are equal.
const fewRows = 32

// maxChunkRows bounds the rows of a chunk.
const maxChunkRows = 1 << 16

// Wants reports whether objects are to be added before the next chunk is taken.
func (g *Gatherer) Wants() bool { return !g.Finished && g.Bytes < g.chunk }

// Done reports whether the last chunk was taken.
func (g *Gatherer) Done() bool { return g.Finished && len(g.Rows) == 0 }

// Take removes the rows of one chunk from what is to be sent.
func (g *Gatherer) Take() [][]byte {
	n, size := 0, 0
	for n < len(g.Rows) && (n == 0 || size+len(g.Rows[n]) <= g.chunk) {
		size += len(g.Rows[n])
		n++
	}
	rows := g.Rows[:n:n]
	g.Rows = g.Rows[n:]
	if len(g.Rows) == 0 {
		g.Rows = nil
	}
	g.Bytes, g.taken = g.Bytes-size, n
	return rows
}

// Held is about what is kept in memory until the next chunk.
func (g *Gatherer) Held() int64 {
	n := g.Bytes + g.seenBytes
	if g.groups != nil {
		n += g.groups.bytes
	}
	if g.first != nil {
		n += g.first.bytes
	}
	return int64(n)
}

// maxKey bounds the rows, and keys of groups, that are looked up in a map, which cannot be interrupted. Longer ones are taken to
// differ: the reader compares them.
const maxKey = 1 << 20

// known reports whether an equal row was sent. Where it cannot tell, the limit
// does not hold any more: the reader applies its own.
func (g *Gatherer) known(values []datum.Datum, row []byte) bool {
	if len(row) > maxKey {
		g.limit = -1
		return false
	}
	if g.looked++; g.looked <= fewRows && g.limit < 0 {
		return false
	}
	if _, known := g.seen[string(row)]; known {
		return true
	}
	if !exact(values) {
		g.limit = -1
	}
	if g.seenBytes += len(row) + 64; g.seenBytes > g.bound {
		clear(g.seen)
		g.seenBytes, g.limit = 0, -1
	}
	g.seen[string(row)] = struct{}{}
	return false
}

// exact reports whether values that are equal have equal encodings.
func exact(values []datum.Datum) bool {
	for _, v := range values {
		switch v.Kind() {
		case datum.KindNull, datum.KindBool, datum.KindInt, datum.KindText, datum.KindBytes, datum.KindUUID,
			datum.KindDate, datum.KindTime, datum.KindTimestamp, datum.KindTimestampTZ:
		default:
			return false
		}
	}
	return true
}

// Finish sends what was gathered when all objects were visited.
func (g *Gatherer) Finish() (err error) {
	g.Finished = true
	switch {
	case g.groups != nil:
		err = g.sendGroups()
		g.groups = nil
	case g.first != nil:
		if err := g.first.sort(); err != nil {
			return err
		}
		for i := range g.first.rows {
			g.Send(g.first.rows[i].row)
		}
		g.first = nil
	}
	return err
}
