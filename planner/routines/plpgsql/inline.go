package plpgsql

// FieldAssignment is the statement NEW.Field := SQL.
type FieldAssignment struct{ Field, SQL string }

// AssignmentsToNew returns the statements of a trigger function that only assigns to fields of NEW and then returns
// NEW. It returns nil for any other program.
func (prog *Program) AssignmentsToNew() (list []FieldAssignment) {
	b, newSlot := prog.body, prog.implicit
	if prog.kind != triggerFunction || len(b.declared)+len(b.handlers) > 0 || len(b.body) == 0 {
		return nil
	}
	last := len(b.body) - 1
	if r, ok := b.body[last].op.(*returnStatement); !ok || r.slot != newSlot {
		return nil
	}
	for _, s := range b.body[:last] {
		a, ok := s.op.(*assignment)
		if !ok || a.target.slot != newSlot || len(a.target.path) != 1 || a.target.path[0].field == "" {
			return nil
		}
		list = append(list, FieldAssignment{a.target.path[0].field, a.value.SQL})
	}
	return list
}
