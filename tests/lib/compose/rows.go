package compose

import (
	"fmt"
	"strconv"
	"strings"
)

// row has the values of columnNames in the text format.
type row [6]string

const null = "NULL"

// The stored times are far from the present, so comparisons with now() always have the same result.
const (
	past   = "2001-01-01 00:00:00+00"
	future = "2201-01-01 00:00:00+00"
)

// initialRows returns rows with few distinct values, so that conditions and joins often match. The first tenant has
// about half of the rows.
func initialRows(r random, t table) []row {
	count := 6 + r.IntN(10)
	switch {
	case t.large:
		count = largeRows
	case t.name == "parent":
		count = parentRows
	}
	rows := make([]row, count)
	for i := range rows {
		b := strconv.Itoa(r.IntN(6))
		if t.name != "audited" && r.chance(20) { // its trigger would replace the NULL
			b = null
		}
		rows[i] = row{
			strconv.Itoa(i + 1), pick(r, "1", "1", "1", "1", "2", "2", "3", "4"), strconv.Itoa(1 + r.IntN(parentRows)), b,
			pick(r, owner, kim, kim, lee, lee, null), pick(r, past, past, future, future, null),
		}
	}
	return rows
}

// insertRows returns the statement that gives an empty table its initial rows.
func (s *Schema) insertRows(table string) string {
	quoted := func(value string) string {
		if value == null {
			return value
		}
		return "'" + value + "'"
	}
	var values []string
	for _, r := range s.rows[table] {
		values = append(values, fmt.Sprintf("(%s, %s, %s)", strings.Join(r[:4], ", "), quoted(r[4]), quoted(r[5])))
	}
	return "INSERT INTO " + table + " VALUES " + strings.Join(values, ", ")
}
