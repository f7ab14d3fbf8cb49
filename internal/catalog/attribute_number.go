package catalog

import "github.com/ssmr/ssmr/internal/object"

// AttributeNumber returns the number by which clients know a column, as in pg_attribute.attnum. column is an index into
// t.Columns, or a negative result of PrivilegeColumn.
//
// Dropped columns keep their numbers, as in PostgreSQL. Hidden columns are not counted, because PostgreSQL does not have them.
// The result is 0 for a hidden column and for NoColumn.
func (t *Table) AttributeNumber(column int) int {
	if column < 0 {
		return column + 1
	}
	if column >= len(t.Columns) || t.Columns[column].Hidden {
		return 0
	}
	number := 1
	for i := range t.Columns[:column] {
		if !t.Columns[i].Hidden {
			number++
		}
	}
	return number
}

// ColumnIndex is the inverse of AttributeNumber. It returns NoColumn if no column has the number.
func (t *Table) ColumnIndex(attribute int) int {
	if attribute <= 0 {
		return attribute - 1
	}
	for i := range t.Columns {
		if t.Columns[i].Hidden {
			continue
		}
		attribute--
		if attribute == 0 {
			return i
		}
	}
	return NoColumn
}

// AttributeNumber is like Table.AttributeNumber for the column at a position, which is its index plus one. Other relations than
// tables and views have no hidden columns, so their positions are returned unchanged.
func (s *Snapshot) AttributeNumber(relation object.OID, position int) int {
	if position <= 0 {
		return position
	}
	if t := s.TableByOID(relation); t != nil {
		return t.AttributeNumber(position - 1)
	}
	return position
}
