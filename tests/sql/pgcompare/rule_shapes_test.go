//go:build integration

package pgcompare

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// The files with a statement for each rule. shapesFile describes its notation.
const (
	shapesFile      = "testdata/rules/shapes.sql"
	shapeTablesFile = "testdata/rules/tables.sql"
)

const (
	shapeContents = `SELECT 'task', id, t::text FROM task t UNION ALL SELECT 'note', id, n::text FROM note n
		UNION ALL SELECT 'item', id, i::text FROM item i UNION ALL SELECT 'draft', id, concat(n, at > '2020-01-01') FROM draft
		UNION ALL SELECT 'ticket', n, NULL FROM ticket`
	shapeRestore = "CALL restore()"
)

// checkShapes checks a random form of each shape. The first round also checks the first forms with fixed choices of rules, so that
// every rule fires whatever the seed is.
func checkShapes(o *ruleOracle) {
	o.must(statements(o.t, shapeTablesFile)...)
	shapes, random := statements(o.t, shapesFile), o.random
	if o.round == 0 {
		o.random = rand.New(rand.NewPCG(1, 1))
		for _, shape := range shapes {
			checkShape(o, expandShape(shape, nil), "")
		}
	}
	o.random = random
	for _, shape := range shapes {
		checkShape(o, expandShape(shape, random), o.randomBegin())
	}
}

func checkShape(o *ruleOracle, sql, begin string) {
	s := &textSubject{conn: o.conn, statement: word("%s", strings.TrimSuffix(sql, ";")), begin: begin, mustBeValid: true}
	if isWrite.MatchString(sql) {
		s.contents, s.restore = shapeContents, shapeRestore
	}
	o.check(s, `\i `+shapeTablesFile)
}

var (
	isWrite          = regexp.MustCompile(`\b(INSERT INTO|UPDATE \w+ |DELETE FROM|postpone)`)
	shapeNumber      = regexp.MustCompile(`#\d+`)
	shapeAlternative = regexp.MustCompile(`\{[^{}]*\}`)
)

// expandShape returns a form of a shape. If random is nil, that is the one with the first alternatives and the middle numbers.
func expandShape(shape string, random *rand.Rand) string {
	for shapeAlternative.MatchString(shape) {
		shape = shapeAlternative.ReplaceAllStringFunc(shape, func(group string) string {
			alternatives := strings.Split(group[1:len(group)-1], "|")
			if random == nil {
				return alternatives[0]
			}
			return alternatives[random.IntN(len(alternatives))]
		})
	}
	return shapeNumber.ReplaceAllStringFunc(shape, func(number string) string {
		limit, _ := strconv.Atoi(number[1:]) // the pattern matches only digits
		if random == nil {
			return fmt.Sprint(limit / 2)
		}
		return fmt.Sprint(random.IntN(limit + 1))
	})
}

func TestExpandShape(t *testing.T) {
	if got, want := expandShape("a {= #8|IN ({1|2})}{| LIMIT 1}", nil), "a = 4"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
