package reads

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// The key of an object in a placement group consists of the placement group columns and the object's own key. A scan of several
// placement groups is therefore not ordered by the own key, and cannot stop early for ORDER BY id LIMIT n. But the IDs that an index
// lookup has found contain that key, so the first objects can be chosen without reading the others.

// ownKeyMatch is an index match with the first part of its own key.
type ownKeyMatch struct {
	objects.IndexMatch
	key []byte
}

// keepFirstByOwnKey removes the index matches that cannot be among the first rows of a read that is ordered by the own key.
func (q *Query) keepFirstByOwnKey() error {
	matches, env := q.visibleState.Matches(), &q.evaluator.Env
	if int64(len(matches)/2) <= q.read.Limit || !q.sortsGroupsByOwnKey() {
		return nil
	}
	n := q.t.Desc.Placement.Group.Columns
	sorted := make([]ownKeyMatch, len(matches))
	for i, m := range matches {
		if err := env.Spend(compute.RowWork); err != nil {
			return err
		}
		key := []byte(m.ID.Key())
		own := key[len(datum.LeadingKeyParts(key, q.t.KeyTypes[:n])):]
		sorted[i] = ownKeyMatch{m, datum.LeadingKeyParts(own, q.t.KeyTypes[n:n+1])}
	}
	if err := datum.Sort(env, sorted, func(a, b ownKeyMatch) int { return bytes.Compare(a.key, b.key) }); err != nil {
		return err
	}
	if q.prog.OrderBy[0].Descending {
		slices.Reverse(sorted)
	}
	var kept []objects.IndexMatch
	needed := q.read.Limit
	for i, m := range sorted {
		if needed <= 0 && !bytes.Equal(m.key, sorted[i-1].key) { // further sort keys decide between ties
			break
		}
		verdict, err := q.judgeMatch(m.IndexMatch)
		if err != nil {
			return err
		}
		if verdict != indexes.Rejected {
			kept = append(kept, m.IndexMatch)
		}
		if verdict == indexes.Accepted {
			needed--
		}
	}
	return q.visibleState.RestrictTo(env, kept, nil)
}

// sortsGroupsByOwnKey reports whether the read needs only its first stored objects in the order of their own keys, and may
// cover several placement groups. A read that reports what it has scanned needs all objects.
func (q *Query) sortsGroupsByOwnKey() bool {
	p, key, n := q.prog, q.t.Desc.PrimaryKey, q.t.Desc.Placement.Group.Columns
	if n == 0 || n == len(key) || q.read.Limit <= 0 || len(p.OrderBy) == 0 || p.KeyOrder || len(q.spans) == 0 {
		return false
	}
	if !q.returnsObjects() || q.read.View.Track || q.read.View.MaxMatches > 0 || !q.visibleState.HasNoLayers() {
		return false
	}
	first, ok := p.Project[p.OrderBy[0].Column].(*expr.Column)
	return ok && first.Index == key[n] && q.rangeScan().fixedKeys() < n
}

// judgeMatch is like judge, and reads the object unless the index has supplied its row.
func (q *Query) judgeMatch(m objects.IndexMatch) (indexes.Verdict, error) {
	if m.Row != nil {
		return q.judge(m.ID, objects.Record{Row: m.Row})
	}
	if err := q.evaluator.Env.Spend(command.SeekWork); err != nil {
		return indexes.Rejected, err
	}
	r, found, err := q.visibleState.Object(m.ID)
	if !found || err != nil {
		return indexes.Rejected, err
	}
	return q.judge(m.ID, r)
}
