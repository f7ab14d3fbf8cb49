package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
)

// AccessOf returns the access of a query or DML statement that locks a table in the given mode.
func AccessOf(mode lockmode.Mode) catalog.Access {
	if mode >= lockmode.RowExclusive {
		return catalog.WriteAccess
	}
	return catalog.ReadAccess
}

// FencedTable returns a table whose schema change the statement must wait for, or nil if there is none.
func (p *Plan) FencedTable() *catalog.Table {
	for _, t := range p.Tables {
		if t.Fenced && (t.Blocks(AccessOf(p.LockModes[t.ID])) || p.needsStableDescriptors()) {
			return t
		}
	}
	return nil
}

// needsStableDescriptors reports whether the oracle may reject the statement while any of its tables is fenced.
func (p *Plan) needsStableDescriptors() bool {
	if c, ok := p.Root.(*CreateTable); ok {
		return c.Spec.Table.View != nil || c.Parent != nil || len(c.Spec.Table.ForeignKeys) > 0
	}
	mode := p.Root.TransactionMode()
	return mode.ChangesSchema() || mode == Standalone
}
