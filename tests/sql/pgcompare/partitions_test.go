//go:build integration

package pgcompare

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// partitioner generates random partitions for the tables of the other generators.
type partitioner struct {
	*rand.Rand
	keys []genColumn // the columns that a partition key may use
}

// boundValues has ascending values of each kind, which are among the values of the generated rows and conditions.
var boundValues = map[byte][]string{'i': {"0", "1", "2", "3", "4", "6"}, 't': {"''", "'x'", "'xy'", "'y'"}, 'n': {"0.5", "1", "2.25", "3.75"}}

// divide adds PARTITION BY to the statement that creates a table, and returns it with the statements that create partitions on up
// to two levels. Each row has a partition.
func (p partitioner) divide(create, table string) []string {
	clause, bounds := p.bounds()
	list := []string{create + " PARTITION BY " + clause}
	for i, bound := range bounds {
		name := fmt.Sprintf("%s_%d", table, i)
		create := fmt.Sprintf("CREATE TABLE %s PARTITION OF %s %s", name, table, bound)
		if !strings.Contains(table, "_") && p.IntN(4) == 0 {
			list = append(list, p.divide(create, name)...)
		} else {
			list = append(list, create)
		}
	}
	return list
}

// bounds returns a strategy with its key, and the bounds of the partitions.
func (p partitioner) bounds() (clause string, bounds []string) {
	first, second := p.keys[p.IntN(len(p.keys))], p.keys[p.IntN(len(p.keys))]
	key, values := first.name, slices.Clone(boundValues[first.kind])
	hasTwoKeys := second != first && p.IntN(2) == 0
	switch p.IntN(3) {
	case 0:
		if hasTwoKeys {
			key += ", " + second.name
		}
		for _, b := range [][][2]int{{{2, 0}, {2, 1}}, {{3, 0}, {3, 1}, {3, 2}}, {{2, 1}, {4, 0}, {4, 2}}}[p.IntN(3)] {
			bounds = append(bounds, fmt.Sprintf("FOR VALUES WITH (MODULUS %d, REMAINDER %d)", b[0], b[1]))
		}
		return "HASH (" + key + ")", bounds
	case 1:
		values = append(values, "NULL")
		p.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
		for some := range slices.Chunk(values[:2+p.IntN(3)], 2) {
			bounds = append(bounds, "FOR VALUES IN ("+strings.Join(some, ", ")+")")
		}
		return "LIST (" + key + ")", append(bounds, "DEFAULT")
	}
	points := slices.Concat([]string{"MINVALUE"}, values, []string{"MAXVALUE"})
	for len(points) > 4 {
		at := p.IntN(len(points))
		points = slices.Delete(points, at, at+1)
	}
	if hasTwoKeys {
		key += ", " + second.name
		for i, point := range points {
			next := point
			if !strings.HasSuffix(point, "VALUE") {
				choices := append([]string{"MINVALUE", "MAXVALUE"}, boundValues[second.kind]...)
				next = choices[p.IntN(len(choices))]
			}
			points[i] += ", " + next
		}
	}
	for i := range len(points) - 1 {
		if p.IntN(4) > 0 {
			bounds = append(bounds, fmt.Sprintf("FOR VALUES FROM (%s) TO (%s)", points[i], points[i+1]))
		}
	}
	return "RANGE (" + key + ")", append(bounds, "DEFAULT")
}

// partitionTables turns three of the four tables into partitioned tables.
func (g *generator) partitionTables() {
	for _, t := range g.tables[:3] {
		p := partitioner{g.Rand, t.columns}
		if t.key > 0 {
			p.keys = t.columns[:t.key]
		}
		i := slices.IndexFunc(g.schema, func(sql string) bool { return strings.HasPrefix(sql, "CREATE TABLE "+t.name+" ") })
		g.schema = slices.Replace(g.schema, i, i+1, p.divide(g.schema[i], t.name)...)
	}
}

// partitionedSchema is like schema. w0 is partitioned by its primary key, and w1 has no key and is partitioned by any columns.
// The keys that reference w0 have no actions, because its rows could not move otherwise.
func (g writer) partitionedSchema() []string {
	const columns = "a int, b int, v int"
	list := slices.Concat([]string{"DROP TABLE IF EXISTS w0, w1, w2, w3 CASCADE"},
		partitioner{g.Rand, []genColumn{{"id", 'i'}}}.divide("CREATE TABLE w0 (id int PRIMARY KEY, u int, "+columns+")", "w0"),
		partitioner{g.Rand, []genColumn{{"id", 'i'}, {"u", 'i'}, {"a", 'i'}, {"v", 'i'}}}.divide("CREATE TABLE w1 (id int, u int, "+columns+")", "w1"))
	for i := range 4 {
		if i >= 2 {
			list = append(list, fmt.Sprintf("CREATE TABLE w%d (id int PRIMARY KEY, u int UNIQUE, %s)", i, columns))
		}
		list = append(list, g.fill(i), fmt.Sprintf("CREATE INDEX ON w%d (%s)", i, g.pick("a", "b, a", "v")))
	}
	for i := range 2 {
		actions := []string{"CASCADE", "SET NULL"}
		list = append(list, fmt.Sprintf("ALTER TABLE w%d ADD FOREIGN KEY (a) REFERENCES w%d (%s) ON DELETE %s ON UPDATE %s",
			i, 2+g.IntN(2), g.pick("id", "u"), g.pick(actions...), g.pick(actions...)))
	}
	return append(list, fmt.Sprintf("ALTER TABLE %s ADD FOREIGN KEY (b) REFERENCES w0 %s", g.pick("w0", "w1", "w2"), g.pick("", "DEFERRABLE INITIALLY DEFERRED")))
}
