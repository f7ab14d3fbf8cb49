package deferred

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/delegation"
)

// Export adds the pending checks and the modes to state. It returns false if some checks are queued.
func (dc *Checks) Export(state *delegation.TxnState) bool {
	for id, d := range dc.pending {
		if d.keys.older.Len() > 0 {
			return false
		}
		for k := range d.keys.recent {
			state.Checks = append(state.Checks, delegation.Check{Table: d.table, Constraint: id, Values: k.Values, Lost: k.Lost, Row: k.Row, Entry: k.Entry})
		}
	}
	if all := dc.modes.all; all != nil {
		state.Modes = append(state.Modes, delegation.ConstraintMode{Deferred: *all})
	}
	for id, deferred := range dc.modes.named {
		state.Modes = append(state.Modes, delegation.ConstraintMode{Constraint: id, Deferred: deferred})
	}
	return true
}

// AdoptModes applies the SET CONSTRAINTS of an exported state to a new transaction.
func (dc *Checks) AdoptModes(state *delegation.TxnState) {
	for _, m := range state.Modes {
		if m.Constraint == 0 {
			dc.modes.all = &m.Deferred
			continue
		}
		if dc.modes.named == nil {
			dc.modes.named = make(map[object.OID]bool)
		}
		dc.modes.named[m.Constraint] = m.Deferred
	}
}
