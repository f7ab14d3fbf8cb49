package scans

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// maxCurrentGroupKeys is the largest number of keys for which a lookup tries the current placement group. More keys
// probably belong to many groups.
const maxCurrentGroupKeys = 256

// idLookup finds rows by a declared primary key for which plan.UsesGroupHints is true. It identifies a key by the ID
// of its index entry. See ../DESIGN.md for why a row that is found in a guessed placement group is the right one.
type idLookup struct {
	sc    *Scanner
	table *catalog.Table
	index *catalog.Index
}

// rowsByKey maps keys to the IDs of their rows.
type rowsByKey map[object.ID]object.ID

// ids returns the IDs of the rows in ascending order.
func (r rowsByKey) ids() []object.ID { return slices.Sorted(maps.Values(r)) }

// missing returns the keys that have no row in r.
func (r rowsByKey) missing(keys []object.ID) (rest []object.ID) {
	for _, key := range keys {
		if r[key] == "" {
			rest = append(rest, key)
		}
	}
	return rest
}

// objectReader reads objects by ID, like Scanner.ReadByIDs.
type objectReader func(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error)

// reader returns an objectReader for the latest state, which takes locks in the given mode unless it is 0.
func (sc *Scanner) reader(mode command.RowLockMode) objectReader {
	return func(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
		return sc.ReadByIDs(ctx, t, columns, ids, mode)
	}
}

// consistentReader returns an objectReader whose results are still valid when the statement reads t afterwards. It
// returns nil if the statement has no snapshot and its reads are not validated.
func (sc *Scanner) consistentReader(t *catalog.Table) objectReader {
	switch tx := sc.Tx; {
	case sc.SnapshotOf(t) != nil || sc.local != nil:
		return sc.ReadInSnapshot
	case tx.ValidatesReads():
		return sc.reader(0)
	}
	return nil
}

// rowIn returns the ID that the row with the given key has if it is in the given placement group. It returns "" if the
// table cannot have rows in that group, as after a change of its placement.
func (l idLookup) rowIn(group, key object.ID) object.ID {
	if group == "" || group.Table() != l.table.Placement.Group.ID {
		return ""
	}
	prefix := object.NewID(l.table.ID, []byte(group.Key()))
	if l.table.GroupPrefix(prefix) != prefix {
		return ""
	}
	return prefix + object.ID(key.Key())
}

// guess returns the probable rows of the keys, from the node's hints. A key without a hint is presumed to be with the other keys if
// their hints agree, and otherwise in the current placement group.
func (l idLookup) guess(ctx context.Context, keys []object.ID) (rowsByKey, error) {
	rows := make(rowsByKey)
	if !l.sc.Settings.Rules.Enabled(rule.GroupHint) {
		return rows, nil
	}
	for i, key := range keys {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		if row := l.rowIn(l.sc.svc.hints.Get(key), key); row != "" {
			rows[key] = row
		}
	}
	if len(rows) == len(keys) || len(keys) > maxParentKeys {
		return rows, nil
	}
	group := commonGroup(l.table, rows.ids())
	if group == "" && len(keys) <= maxCurrentGroupKeys {
		group = l.sc.Locality().Group()
	}
	for _, key := range rows.missing(keys) {
		if row := l.rowIn(group, key); row != "" {
			rows[key] = row
		}
	}
	return rows, nil
}

// guessOrSample is like guess. If it has no guess at all, it reads the first key's index entry, whose hint then serves all keys.
func (l idLookup) guessOrSample(ctx context.Context, keys []object.ID, read objectReader) (rowsByKey, error) {
	rows, err := l.guess(ctx, keys)
	if err != nil || len(rows) > 0 {
		return rows, err
	}
	if _, err := l.readIndex(ctx, keys[:1], read); err != nil {
		return nil, err
	}
	l.sc.Stats.EndIndexLookup()
	return l.guess(ctx, keys)
}

// confirmed records that guessed rows exist.
func (l idLookup) confirmed(rows rowsByKey) {
	for key, row := range rows {
		l.sc.svc.hints.Put(key, l.table.DirectoryID(row))
	}
	rule.GroupHint.RecordIf(len(rows) > 0)
	l.sc.svc.hints.hits.Add(int64(len(rows)))
}

// probe reads the guessed rows of the keys, and returns those that exist.
func (l idLookup) probe(ctx context.Context, keys []object.ID, read objectReader) (rowsByKey, error) {
	if l.sc.Tx.Snapshot() != nil && l.sc.Tx.Wrote(l.table) { // the snapshot may have a deleted row whose key the transaction has taken
		keys = slices.DeleteFunc(slices.Clone(keys), l.sc.isOwnWrite)
	}
	rows, err := l.guess(ctx, keys)
	if err == nil {
		err = l.keepExisting(ctx, rows, read)
	}
	if err != nil {
		return nil, err
	}
	l.confirmed(rows)
	l.sc.Stats.RecordGroupHints(len(rows), 0)
	return rows, nil
}

// keepExisting reads the rows, and removes those that do not exist.
func (l idLookup) keepExisting(ctx context.Context, rows rowsByKey, read objectReader) error {
	existing, err := read(ctx, l.table, nil, slices.Collect(maps.Values(rows)))
	maps.DeleteFunc(rows, func(_, row object.ID) bool { return existing[row] == nil })
	return err
}

// readIndex looks up keys in the global index, and updates their hints.
func (l idLookup) readIndex(ctx context.Context, keys []object.ID, read objectReader) (rowsByKey, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	n, err := globalindex.New(l.table, l.index)
	if err != nil {
		return nil, err
	}
	entries, err := read(ctx, n.EntryTable, n.RowColumns(), keys)
	if err != nil {
		return nil, err
	}
	l.sc.svc.hints.misses.Add(int64(len(keys)))
	l.sc.Stats.RecordGroupHints(0, len(keys))
	l.sc.svc.loadHintsIfDue(n, len(entries))
	rows := make(rowsByKey, len(entries))
	for i, key := range keys {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		var group object.ID
		if values := entries[key]; values != nil {
			if rows[key], err = n.RowOf(values); err != nil {
				return nil, err
			}
			group = l.table.DirectoryID(rows[key])
		}
		l.sc.svc.hints.Put(key, group)
	}
	return rows, nil
}

// find returns the rows of the keys that exist, and possibly absent rows that claims name. read must come from consistentReader.
func (l idLookup) find(ctx context.Context, keys []object.ID, read objectReader) (rowsByKey, error) {
	rows, err := l.probe(ctx, keys, read)
	if err != nil {
		return nil, err
	}
	if len(rows) == len(keys) {
		return rows, nil
	}
	others, err := l.readIndex(ctx, rows.missing(keys), read)
	l.sc.Stats.EndIndexLookup()
	maps.Copy(rows, others)
	return rows, err
}

// resolve returns the IDs of the rows that an access selects by the given keys.
func (l idLookup) resolve(ctx context.Context, a *plan.Access, keys []object.ID, locks bool) (o plan.ResolvedKeys, err error) {
	sc := l.sc
	var rows rowsByKey
	switch read := sc.consistentReader(l.table); {
	case sc.attempt.access == a:
		rows, err = sc.attempt.guess(ctx, l, keys)
		sc.attempt.expected = len(rows)
	case read != nil:
		rows, err = l.find(ctx, keys, read)
	default:
		rows, err = l.readIndex(ctx, keys, sc.reader(sc.entryLock(locks)))
		l.sc.Stats.EndIndexLookup()
	}
	return plan.ResolvedKeys{IDs: rows.ids()}, err
}

// lockParents locks the rows with the given keys FOR KEY SHARE, and returns the storage keys of those that exist.
func (l idLookup) lockParents(ctx context.Context, keys []object.ID) (map[object.ID][]datum.Datum, error) {
	sc, locks := l.sc, &l.sc.Tx.Locks
	ranks := make(map[string]int, min(len(keys), interrupt.MaxPresized))
	for i, key := range slices.Backward(keys) {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		ranks[key.Key()] = i
	}
	rank := func(row object.ID) int { return ranks[string(row[len(l.table.GroupPrefix(row)):])] }
	keys, err := interrupt.Sorted(ctx, slices.Values(keys), cmp.Compare[object.ID])
	if err != nil {
		return nil, err
	}
	keys = slices.Compact(keys)
	locked := make(map[object.ID][]datum.Datum, len(keys))
	lockRows := func(ctx context.Context, t *catalog.Table, _ []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
		ids, err := interrupt.Sorted(ctx, slices.Values(ids), func(a, b object.ID) int { return rank(a) - rank(b) })
		if err != nil {
			return nil, err
		}
		since := locks.Count()
		existing, err := sc.shareKeys(ctx, t, nil, ids)
		if err == nil && len(existing) < len(ids) {
			err = locks.UnlockExcept(ctx, since, func(id object.ID) bool { return existing[id] != nil })
		}
		maps.Copy(locked, existing)
		return existing, err
	}
	rows, err := l.probe(ctx, keys, lockRows)
	if err != nil {
		return nil, err
	}
	// The first pass does not lock the entries. A DELETE locks the row and then its entry, so the opposite order could
	// deadlock. The second pass is for parents that do not exist or have just changed their placement group.
	for _, mode := range []command.RowLockMode{0, command.ForKeyShare} {
		indexed, err := l.readIndex(ctx, rows.missing(keys), sc.reader(mode))
		if err == nil && len(indexed) > 0 {
			err = l.keepExisting(ctx, indexed, lockRows)
		}
		if err != nil {
			return nil, err
		}
		maps.Copy(rows, indexed)
	}
	storageKeys := make(map[object.ID][]datum.Datum, len(rows))
	for key, row := range rows {
		storageKeys[key] = locked[row]
	}
	return storageKeys, nil
}
