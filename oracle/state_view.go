package oracle

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// viewStands refuses a view whose query reads what is gone: the catalog that it was made with was older.
// It is busy where a table that the query reads is being changed.
func (t *tx) viewStands(d *catalog.Table) (err *pgerror.Error, busy bool) {
	if d.View == nil || len(d.View.Names) == 0 {
		return nil, false
	}
	for _, n := range d.View.Names[1:] {
		table := t.tableByOID(n.Table)
		switch {
		case table != nil && table.Fenced && table.ID != d.ID:
			return nil, true
		case table == nil, slices.ContainsFunc(n.Used, func(c int) bool { return c >= len(table.Columns) || table.Columns[c].Dropped }):
			return pgerror.New(pgerror.SerializationFailure, "what view \"%s\" reads was dropped by another statement", d.Name), false
		}
	}
	return nil, false
}

// viewless refuses to drop tables that a view reads which stays.
func (t *tx) viewless(drop []catalog.TableRef) *pgerror.Error {
	if len(drop) == 0 {
		return nil
	}
	dropped, read := tableSet(drop), make(map[object.OID]bool)
	for _, v := range t.tables {
		if v.View != nil && !dropped[v.ID] {
			for _, n := range v.View.Names[1:] {
				read[n.Table] = true
			}
		}
	}
	for _, ref := range drop {
		if d := t.tables[ref.ID]; d != nil && read[d.OID] {
			return pgerror.New(pgerror.SerializationFailure, "a view of table \"%s\" was made by another statement", d.Name)
		}
	}
	return nil
}

func tableSet(refs []catalog.TableRef) map[object.TableID]bool {
	set := make(map[object.TableID]bool, len(refs))
	for _, ref := range refs {
		set[ref.ID] = true
	}
	return set
}

// columnsUnread refuses to drop columns that a view reads.
func (t *tx) columnsUnread(base, next *catalog.Table) *pgerror.Error {
	dropped := make(map[int]bool)
	for i := range base.Columns {
		if !base.Columns[i].Dropped && next.Columns[i].Dropped {
			dropped[i] = true
		}
	}
	if len(dropped) == 0 {
		return nil
	}
	reads := func(n catalog.NamedTable) bool {
		return n.Table == base.OID && slices.ContainsFunc(n.Used, func(c int) bool { return dropped[c] })
	}
	for _, v := range t.tables {
		if v.View != nil && slices.ContainsFunc(v.View.Names[1:], reads) {
			return pgerror.New(pgerror.SerializationFailure, "a view of table \"%s\" was made by another statement", base.Name)
		}
	}
	return nil
}
