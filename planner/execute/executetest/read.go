package executetest

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/aggfn"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// read computes the whole result of a read against base, which is the live state or a snapshot, and splits the
// result into chunks. It returns the first chunk. The cursor for the remaining chunks is stored in the partition's
// live state.
func (w *FakeCluster) read(live, base *partition, r *command.Read) *command.ReadChunk {
	t, rejection := base.checkSchema(r.Table, r.Schema)
	conflict := (*command.Conflict)(nil)
	if rejection == nil && r.View.Checks != nil {
		rejection, conflict = w.checkRead(base, r.View.Checks)
	}
	p := base.withOverlay(r.View.Overlay)
	if rejection == nil {
		rejection = w.checkOwnership(p, t, r.Targets)
	}
	if rejection == nil && r.Home {
		rejection = w.checkHome(p, t, r.Spans)
	}
	if rejection != nil || conflict != nil {
		return &command.ReadChunk{Rejection: rejection, Conflict: conflict}
	}
	if r.CheckIndexes { // the fake has no local indexes
		return &command.ReadChunk{}
	}
	var changes command.ChangeList
	if r.View.Track {
		changes = w.changes(base, r.View.Since)
	}
	m, err := w.newEvaluator(p, t, r.PushdownExpr, &r.Context)
	if err != nil {
		return &command.ReadChunk{Err: errorResult(err).Err}
	}
	if len(m.prog.Joins) > 0 { // the fake does not join; the coordinator does
		return &command.ReadChunk{Rejection: &command.Rejection{Reason: command.GroupsMoving}}
	}
	first := &command.ReadChunk{Changes: changes}
	var ids []object.ID
	if r.Spans != nil {
		ids = p.within(r.Spans, r.Reverse)
	}
	for i := range r.Targets {
		id := r.Targets[i].ID
		if _, ok := p.objects[id]; ok {
			ids = append(ids, id)
		} else {
			first.Absent = append(first.Absent, i)
		}
		if r.View.Track {
			first.Revisions = append(first.Revisions, base.objects[id].revision)
			used := command.UsedColumns{}
			if o, exists := base.objects[id]; exists {
				used = m.usedColumns(o)
			}
			first.Used = append(first.Used, used)
		}
	}
	rows, of, err := m.resultRows(ids, r.Limit)
	if err != nil {
		failed := &command.ReadChunk{Err: errorResult(err).Err, Revisions: first.Revisions, Changes: changes}
		return w.addFingerprints(base, t, r, []*command.ReadChunk{failed}, nil)[0]
	}
	first.Scanned = int64(len(ids))
	chunks := splitIntoChunks(first, rows, w.ChunkRows)
	return live.openCursor(w.addFingerprints(base, t, r, chunks, of))
}

// addFingerprints sets the position and the cumulative fingerprint in each chunk of a tracked range read. The last
// argument holds the object id of each row, and is nil if the rows do not correspond to objects.
func (w *FakeCluster) addFingerprints(base *partition, t *catalog.Table, r *command.Read, chunks []*command.ReadChunk, of []object.ID) []*command.ReadChunk {
	if !r.View.Track || r.Spans == nil {
		return chunks
	}
	m, err := w.newEvaluator(base, t, r.PushdownExpr, &r.Context)
	if err != nil {
		return []*command.ReadChunk{{Err: errorResult(err).Err}}
	}
	given := 0
	for _, c := range chunks {
		given += len(c.Rows)
		if given < len(of) {
			c.StoppedAt = of[given]
		}
		c.Fingerprint = m.fingerprint(r.Spans, r.Reverse, c.StoppedAt)
	}
	return chunks
}

// fingerprint returns the fingerprint of the objects in spans for which the filter is true or raises an error. If
// upto is not empty, the scan stops before that id.
func (m *evaluator) fingerprint(spans []command.Span, reverse bool, upto object.ID) command.Fingerprint {
	print := command.Fingerprint{Index: m.p.applied}
	for _, id := range m.p.within(spans, reverse) {
		if upto != "" && (!reverse && id >= upto || reverse && id <= upto) {
			break
		}
		row, err := m.row(m.p.objects[id])
		ok := false
		if err == nil {
			ok, err = m.passes(m.prog.Filter, row)
		}
		if ok || err != nil {
			h := fnv.New64a()
			fmt.Fprintf(h, "%s %d", id, m.p.objects[id].revision)
			print.Count++
			print.Sum += h.Sum64()
		}
	}
	return print
}

// splitIntoChunks splits rows into chunks of at most size rows.
func splitIntoChunks(first *command.ReadChunk, rows [][]byte, size int) []*command.ReadChunk {
	if size <= 0 {
		size = 64
	}
	first.Rows = rows[:min(size, len(rows))]
	chunks := []*command.ReadChunk{first}
	for rows = rows[len(first.Rows):]; len(rows) > 0; {
		n := min(size, len(rows))
		chunks = append(chunks, &command.ReadChunk{Rows: rows[:n]})
		rows = rows[n:]
	}
	return chunks
}

// openCursor returns the first chunk and stores the others, if any, under a new cursor.
func (p *partition) openCursor(chunks []*command.ReadChunk) *command.ReadChunk {
	if len(chunks) > 1 {
		p.lastCursor++
		chunks[0].Cursor = command.Cursor{Node: "one", ID: p.lastCursor}
		p.cursors[p.lastCursor] = chunks[1:]
	}
	return chunks[0]
}

// resultRows computes the rows of a read. If the rows correspond to objects in id order, it also returns their ids.
func (m *evaluator) resultRows(ids []object.ID, limit int64) (out [][]byte, of []object.ID, err error) {
	aggregated := len(m.prog.GroupBy) > 0 || len(m.prog.Aggregates) > 0
	groups := &aggregator{m: m, byKey: make(map[string]int)}
	for _, id := range ids {
		row, err := m.row(m.p.objects[id])
		if err != nil {
			return nil, nil, err
		}
		if ok, err := m.passes(m.prog.Filter, row); err != nil {
			return nil, nil, err
		} else if !ok {
			continue
		}
		if aggregated {
			if err := groups.add(row); err != nil {
				return nil, nil, err
			}
			continue
		}
		b, err := m.project(row)
		if err != nil {
			return nil, nil, err
		}
		if m.prog.Distinct && slices.ContainsFunc(out, func(o []byte) bool { return string(o) == string(b) }) {
			continue
		}
		out, of = append(out, b), append(of, id)
	}
	if aggregated {
		out, err = groups.rows()
		return out, nil, err
	}
	if len(m.prog.OrderBy) > 0 && !m.prog.KeyOrder {
		out, err = m.topN(out, limit)
		return out, nil, err
	}
	if limit >= 0 && int64(len(out)) > limit {
		out = out[:limit]
	}
	if m.prog.Distinct {
		of = nil
	}
	return out, of, nil
}

// topN returns the first limit rows by ORDER BY. It deliberately returns them in reverse, because only KeyOrder
// guarantees an order.
func (m *evaluator) topN(rows [][]byte, limit int64) ([][]byte, error) {
	decoded := make([][]datum.Datum, len(rows))
	for i, b := range rows {
		var err error
		if decoded[i], err = datum.DecodeTuple(b, nil); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(decoded, func(a, b []datum.Datum) int { return compare(a, b, m.prog.OrderBy) })
	if limit >= 0 && int64(len(decoded)) > limit {
		decoded = decoded[:limit]
	}
	slices.Reverse(decoded)
	out := make([][]byte, len(decoded))
	for i, row := range decoded {
		out[i] = datum.AppendTuple(nil, row)
	}
	return out, nil
}

func compare(a, b []datum.Datum, order []command.SortKey) int {
	for _, o := range order {
		x, y := a[o.Column], b[o.Column]
		c := datum.Compare(x, y)
		switch {
		case c == 0:
			continue
		case x.IsNull() || y.IsNull():
			if x.IsNull() == o.NullsFirst {
				return -1
			}
			return 1
		case o.Descending:
			return -c
		}
		return c
	}
	return 0
}

// aggregator collects the GROUP BY groups of an aggregated read.
type aggregator struct {
	m      *evaluator
	byKey  map[string]int
	keys   [][]datum.Datum
	states [][]aggfn.Accumulator
	buf    []datum.Datum
}

func (g *aggregator) add(row []datum.Datum) error {
	g.m.env.Row = row
	key := make([]datum.Datum, len(g.m.prog.GroupBy))
	for i, e := range g.m.prog.GroupBy {
		v, err := e.Eval(&g.m.env)
		if err != nil {
			return err
		}
		key[i] = v
	}
	name := string(datum.AppendTuple(nil, key))
	at, ok := g.byKey[name]
	if !ok {
		at = len(g.keys)
		g.byKey[name] = at
		g.keys = append(g.keys, key)
		accs := make([]aggfn.Accumulator, len(g.m.prog.Aggregates))
		for i, a := range g.m.prog.Aggregates {
			accs[i] = a.New(&g.m.env)
		}
		g.states = append(g.states, accs)
	}
	for i, a := range g.m.prog.Aggregates {
		if a.PartialWidth() == 0 {
			return pgerror.New(pgerror.InternalError, "an aggregate without partial states was sent to a partition")
		}
		var err error
		if g.buf, err = a.Step(g.states[at][i], &g.m.env, g.buf); err != nil {
			return err
		}
	}
	return nil
}

func (g *aggregator) rows() ([][]byte, error) {
	var out [][]byte
	for i, key := range g.keys {
		row := slices.Clone(key)
		for _, acc := range g.states[i] {
			var err error
			if row, err = acc.AppendPartial(row); err != nil {
				return nil, err
			}
		}
		out = append(out, datum.AppendTuple(nil, row))
	}
	return out, nil
}
