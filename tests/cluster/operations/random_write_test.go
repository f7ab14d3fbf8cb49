//go:build cluster

package operations

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// write returns an INSERT, UPDATE, DELETE, MERGE or MOVE statement that reads other tables.
func (g *generator) write() string {
	t := g.table()
	with := ""
	if g.chance(6) {
		columns := g.types()
		r := g.relation("w", columns)
		with = "WITH " + r.declared() + " AS (" + g.query(columns, 1) + ") "
		if g.chance(2) { // use a data-modifying WITH query instead
			changed := g.table()
			r = relation{g.relation("w", nil).name, changed.columns}
			change, _, _ := strings.Cut(pick(g, []string{g.update(changed), g.delete(changed), g.insert(changed)}), " RETURNING ")
			with = "WITH " + r.name + " AS (" + change + " RETURNING *) "
		}
		g.with = []relation{r}
		defer func() { g.with = nil }()
	}
	switch g.IntN(10) {
	case 0, 1, 2:
		return with + g.insert(t)
	case 3, 4, 5:
		return with + g.update(t)
	case 6:
		return with + g.delete(t)
	case 7, 8:
		return with + g.merge(t)
	}
	return "MOVE " + t.name + " WHERE " + g.over([]relation{{"", t.columns}}, func() string { return g.condition(1) }) + fmt.Sprintf(" TO PARTITION %d", g.IntN(5))
}

func (g *generator) insert(t relation) string {
	columns := t.columns[:1:1]
	for range g.IntN(4) {
		columns = append(columns, pick(g, t.columns[1:]))
	}
	names, types := make([]string, len(columns)), make([]datum.Type, len(columns))
	for i, c := range columns {
		names[i], types[i] = c.name, c.typ
	}
	sql := "INSERT INTO " + t.name + " AS target (" + strings.Join(names, ", ") + ") "
	if g.chance(3) {
		sql += "VALUES " + g.rows(types, 1+g.IntN(1<<g.IntN(8)))
	} else {
		sql += g.query(types, 2)
	}
	target := pick(g, []string{"", " (" + names[0] + ")", " (" + names[len(names)-1] + ")", " ON CONSTRAINT " + t.name + "_pkey"})
	switch {
	case g.chance(2):
		sql += " ON CONFLICT" + target + " DO NOTHING"
	case g.chance(2):
		sql += " ON CONFLICT" + target + " DO UPDATE SET " + g.over([]relation{{"target", t.columns}, {"excluded", t.columns}}, func() string {
			return g.assignments(t) + pick(g, []string{"", " WHERE " + g.condition(1)})
		})
	}
	return sql + g.returning(relation{"target", t.columns})
}

// assignments returns the contents of a SET clause.
func (g *generator) assignments(t relation) string {
	var list []string
	for len(list) == 0 || g.chance(2) {
		a, b := pick(g, t.columns), pick(g, t.columns)
		switch {
		case g.chance(6) && g.subquery():
			list = append(list, fmt.Sprintf("(%s, %s) = (%s LIMIT 1)", a.name, b.name, g.query([]datum.Type{a.typ, b.typ}, 1)))
		case g.chance(20):
			list = append(list, a.name+" = DEFAULT")
		default:
			list = append(list, a.name+" = "+g.value(a.typ, 1))
		}
	}
	return strings.Join(list, ", ")
}

func (g *generator) update(t relation) string {
	target := relation{"target", t.columns}
	if g.chance(2) {
		return "UPDATE " + t.name + " AS target SET " + g.over([]relation{target}, func() string {
			return g.assignments(t) + pick(g, []string{"", " WHERE " + g.condition(2)})
		}) + g.returning(target)
	}
	from, others := g.from(1)
	return "UPDATE " + t.name + " AS target SET " + g.over(append(others, target), func() string {
		return g.assignments(t) + " FROM " + from + " WHERE " + g.joined(others, target) + pick(g, []string{"", " AND " + g.condition(1)})
	}) + g.returning(target)
}

func (g *generator) delete(t relation) string {
	target := relation{"target", t.columns}
	from, others := g.from(1)
	return "DELETE FROM " + t.name + " AS target USING " + from + " WHERE " + g.joined(others, target) + " AND " +
		g.over(append(others, target), func() string { return g.condition(1) }) + g.returning(target)
}

func (g *generator) merge(t relation) string {
	target := relation{"target", t.columns}
	from, source := g.source(2)
	sql := "MERGE INTO " + t.name + " AS target USING " + from + " ON " + g.joined([]relation{source}, target)
	for left := g.IntN(1 << g.IntN(6)); left >= 0; left-- {
		when := func(kind string) string {
			if left == 0 && g.chance(2) {
				return " WHEN " + kind + " THEN "
			}
			return " WHEN " + kind + " AND " + g.condition(1) + " THEN "
		}
		if g.chance(2) {
			sql += g.over([]relation{source, target}, func() string {
				return when("MATCHED") + pick(g, []string{"UPDATE SET " + g.assignments(t), "DELETE", "DO NOTHING"})
			})
			continue
		}
		c := pick(g, t.columns[1:])
		sql += g.over([]relation{source}, func() string {
			insert := "INSERT (id, " + c.name + ") VALUES " + g.rows([]datum.Type{datum.Int4, c.typ}, 1)
			return when("NOT MATCHED") + pick(g, []string{insert, insert, "INSERT DEFAULT VALUES", "DO NOTHING"})
		})
	}
	return sql
}

// positioned returns a transaction that writes rows with WHERE CURRENT OF.
func (g *generator) positioned() []message {
	g.queries, g.largest = g.IntN(3), 10
	t := g.table()
	target, from := relation{"target", t.columns}, t.name+" AS target"
	if g.chance(4) {
		right, r := g.source(1)
		from += " JOIN " + right + " ON " + g.joined([]relation{target}, r)
	}
	where := g.over([]relation{target}, func() string { return pick(g, []string{"", " WHERE " + g.condition(1)}) })
	list := g.simple("BEGIN", "DECLARE c "+pick(g, []string{"", "", "SCROLL "})+"CURSOR FOR SELECT target.id FROM "+from+where+
		pick(g, []string{"", " ORDER BY 1 DESC"})+pick(g, []string{"", " FOR UPDATE OF target"}))
	for range 1 + g.IntN(6) {
		set := g.over([]relation{target}, func() string { return g.assignments(t) })
		write := pick(g, []string{"UPDATE " + t.name + " AS target SET " + set, "DELETE FROM " + t.name + " AS target"})
		list = append(list, g.simple(pick(g, []string{"FETCH c", "FETCH c", "FETCH 0 c", "MOVE 7 c", "FETCH ABSOLUTE 2 c"}), write+" WHERE CURRENT OF c"+g.returning(target))...)
	}
	return append(list, g.simple(pick(g, []string{"ROLLBACK", "COMMIT"}))...)
}

func (g *generator) returning(target relation) string {
	if g.chance(2) {
		return ""
	}
	return " RETURNING " + g.over([]relation{target}, func() string { return pick(g, []string{"*", g.value(pick(g, g.elements), 1)}) })
}

// copied returns a COPY TO, or a COPY FROM with mostly valid data.
func (g *generator) copied() message {
	t := g.tables[1] // this table has few columns
	format := pick(g, []string{"text", "csv", "binary"})
	if g.chance(2) {
		return message{sql: "COPY (" + g.query(g.types(), 2) + ") TO STDOUT (FORMAT " + format + ")", kind: copyTo}
	}
	var data []byte
	if format == "binary" {
		data = append(data, "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"...)
	}
	for range 1 + g.IntN(1<<g.IntN(14)) {
		values := []string{fmt.Sprint(g.IntN(1 << 20)), fmt.Sprint(g.IntN(200)), g.plain(datum.Text), fmt.Sprint(g.IntN(9)), fmt.Sprint(g.IntN(1 << 20))}
		switch format {
		case "binary":
			data = append(data, 0, byte(len(values)))
			for i, v := range values {
				if i != 2 {
					v = string([]byte{0, byte(g.IntN(10)), byte(g.IntN(256)), byte(g.IntN(256))})
				}
				data = append(data, 0, byte(len(v)>>16), byte(len(v)>>8), byte(len(v)))
				data = append(data, v...)
			}
		case "csv":
			values[2] = `"` + strings.ReplaceAll(values[2], `"`, `""`) + `"`
			data = append(data, strings.Join(values, ",")+"\n"...)
		case "text":
			values[2] = strings.ReplaceAll(strings.ReplaceAll(values[2], `\`, `\\`), "\t", `\t`)
			data = append(data, strings.Join(values, "\t")+"\n"...)
		}
		if len(data) > 1<<24 {
			break
		}
	}
	if format == "binary" {
		data = append(data, 0xff, 0xff)
	}
	if g.chance(3) {
		for range g.IntN(5) {
			data[g.IntN(len(data))] = byte(g.IntN(256))
		}
		data = data[:g.IntN(len(data)+1)]
	}
	return message{sql: "COPY " + t.name + " (id, parent, code, grp, n) FROM STDIN (FORMAT " + format + ")", data: data, kind: copyFrom}
}
