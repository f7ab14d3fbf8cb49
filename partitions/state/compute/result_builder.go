package compute

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// ResultBuilder turns the objects that a read has selected into result rows: one per object, the first N in a sort
// order, or one per GROUP BY group.
type ResultBuilder struct {
	prog          *DecodedPushdownExpr
	evaluator     *Evaluator
	Finished      bool     // no more input is needed
	chunkBytes    int      // target size of one chunk
	Rows          [][]byte // rows waiting to be sent
	Bytes         int      // total size of Rows
	lastChunkRows int      // rows in the last chunk, used to preallocate the next
	limit         int64    // rows still wanted; negative if unlimited
	workMemBytes  int      // memory limit for aggregation, top-N and DISTINCT
	skip          int64    // rows still to be skipped
	Skipped       int64    // rows that were skipped

	seen           map[string]struct{} // rows already sent, for DISTINCT
	seenBytes      int
	distinctInputs int // rows checked for DISTINCT so far

	untrimmed int // rows to send before trim is called; 0 if there is nothing to trim
	trim      func() *DecodedPushdownExpr

	topN       *topNHeap
	aggregator *hashAggregator
}

// ErrStopScan tells the caller to stop adding rows, because a chunk is full or the result is complete.
var ErrStopScan = errors.New("enough")

// Start begins a result of at most limit rows; a negative limit means all rows. chunk is the chunk size and bound
// is the working memory limit, both in bytes.
func (g *ResultBuilder) Start(p *DecodedPushdownExpr, w *Evaluator, limit int64, chunk, bound int) {
	*g = ResultBuilder{prog: p, evaluator: w, limit: limit, chunkBytes: chunk, workMemBytes: bound}
	switch {
	case p.aggregated:
		g.limit = -1 // groups may be partial, so the limit cannot be applied here
		g.aggregator = newHashAggregator(p, &w.Env)
	case len(p.OrderBy) > 0 && !p.KeyOrder && limit >= 0:
		g.topN = newTopNHeap(p, &w.Env, limit)
		g.limit = -1
	case p.Distinct:
		g.seen = make(map[string]struct{})
	}
	if limit == 0 && g.aggregator == nil {
		g.Finished = true
	}
}

// TrimAfter makes the builder call trim once it has the given number of rows. Later rows get the projection that trim
// returns.
func (g *ResultBuilder) TrimAfter(rows int, trim func() *DecodedPushdownExpr) {
	g.untrimmed, g.trim = rows, trim
}

// Skip makes the builder omit its first rows, which count toward the limit. It has no effect unless the objects arrive in the
// order of the result.
func (g *ResultBuilder) Skip(rows int64) {
	if g.prog.KeyOrder && g.seen == nil && rows < g.limit {
		g.skip = rows
	}
}

// Add processes the object in Env.Row.
func (g *ResultBuilder) Add() error {
	switch {
	case g.aggregator != nil:
		return g.addToGroup()
	case g.topN != nil:
		return g.addToTopN()
	case g.skip > 0:
		g.skip--
		g.limit--
		g.Skipped++
		return nil
	}
	row, err := g.project()
	if err != nil {
		return err
	}
	if g.seen != nil {
		if err := g.evaluator.Env.ChargeCopies(1, int64(len(row))); err != nil || g.isDuplicate(g.evaluator.Values, row) {
			return err
		}
	}
	g.Send(g.evaluator.copyResultRow(row))
	if g.untrimmed > 0 {
		if g.untrimmed--; g.untrimmed == 0 {
			g.prog = g.trim()
		}
	}
	if g.limit > 0 {
		if g.limit--; g.limit == 0 {
			g.Finished = true
			return ErrStopScan
		}
	}
	return g.full()
}

// project returns the encoded projection of Env.Row.
func (g *ResultBuilder) project() ([]byte, error) {
	w := g.evaluator
	switch {
	case g.prog.PlainColumns == nil:
		return w.project(g.prog.Project)
	case g.prog.ProjectsPrefix && w.Stored != nil:
		return w.Stored, nil
	}
	var err error
	w.Out, err = datum.AppendColumns(w.Env.Interrupt, w.Out[:0], w.Row, g.prog.PlainColumns)
	return w.Out, err
}

// Send appends a row to the rows waiting to be sent.
func (g *ResultBuilder) Send(row []byte) {
	if len(g.Rows) == 1 && g.limit > 1 { // more rows are likely to follow
		g.Rows = slices.Grow(g.Rows, int(min(g.limit, 2*fewRows)))
	} else if len(g.Rows) == 2 && g.limit < 0 {
		g.Rows = slices.Grow(g.Rows, fewRows)
	}
	if g.lastChunkRows > 0 { // a chunk has about as many rows as the previous one
		g.Rows, g.lastChunkRows = slices.Grow(g.Rows, g.lastChunkRows+g.lastChunkRows/8), 0
	}
	g.Rows = append(g.Rows, row)
	g.Bytes += len(row)
}

func (g *ResultBuilder) full() error {
	if g.Bytes >= g.chunkBytes || len(g.Rows) >= maxChunkRows {
		return ErrStopScan
	}
	return nil
}

// fewRows is the size of a small result. Space for this many rows is preallocated. A read without a row limit does
// not check its first fewRows rows for duplicates, because that would not pay off.
const fewRows = 32

// maxChunkRows limits the number of rows in a chunk.
const maxChunkRows = 1 << 16

// NeedsInput reports whether more objects should be added before the next chunk is taken.
func (g *ResultBuilder) NeedsInput() bool { return !g.Finished && g.Bytes < g.chunkBytes }

// Done reports whether the last chunk has been taken.
func (g *ResultBuilder) Done() bool { return g.Finished && len(g.Rows) == 0 }

// Take removes and returns the rows of the next chunk.
func (g *ResultBuilder) Take() [][]byte {
	n, size := 0, 0
	for n < len(g.Rows) && (n == 0 || size+len(g.Rows[n]) <= g.chunkBytes) {
		size += len(g.Rows[n])
		n++
	}
	rows := g.Rows[:n:n]
	g.Rows = g.Rows[n:]
	if len(g.Rows) == 0 {
		g.Rows = nil
	}
	g.Bytes, g.lastChunkRows = g.Bytes-size, n
	return rows
}

// MemoryBytes estimates the memory that the builder retains until the next chunk.
func (g *ResultBuilder) MemoryBytes() int64 {
	n := g.Bytes + g.seenBytes
	if g.aggregator != nil {
		n += g.aggregator.bytes
	}
	if g.topN != nil {
		n += g.topN.bytes
	}
	return int64(n)
}

// maxMapKeyBytes limits the size of the rows and GROUP BY keys that are looked up in a map, because a map lookup
// cannot be interrupted. Larger ones are treated as distinct, and the node that receives the result compares them.
const maxMapKeyBytes = 1 << 20

// isDuplicate reports whether an equal row was already sent. It can miss a duplicate, for example if the row is very
// large or memory runs out. In that case it disables the row limit, because duplicates must not count toward the
// limit. The node that receives the result applies the limit anyway.
func (g *ResultBuilder) isDuplicate(values []datum.Datum, row []byte) bool {
	if len(row) > maxMapKeyBytes {
		g.limit = -1
		return false
	}
	if g.distinctInputs++; g.distinctInputs <= fewRows && g.limit < 0 {
		return false
	}
	if _, known := g.seen[string(row)]; known {
		return true
	}
	if !hasCanonicalEncoding(values) {
		g.limit = -1
	}
	if g.seenBytes += len(row) + 64; g.seenBytes > g.workMemBytes {
		clear(g.seen)
		g.seenBytes, g.limit = 0, -1
	}
	g.seen[string(row)] = struct{}{}
	return false
}

// hasCanonicalEncoding reports whether all the values are of kinds for which equal values have equal encodings.
func hasCanonicalEncoding(values []datum.Datum) bool {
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

// Finish emits the buffered groups or top-N rows. Call it after the last object.
func (g *ResultBuilder) Finish() (err error) {
	g.Finished = true
	switch {
	case g.aggregator != nil:
		err = g.sendGroups()
		g.aggregator = nil
	case g.topN != nil:
		if err := g.topN.sort(); err != nil {
			return err
		}
		for i := range g.topN.rows {
			g.Send(g.topN.rows[i].row)
		}
		g.topN = nil
	}
	return err
}
