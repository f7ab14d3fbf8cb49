package dialect

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// Every statement that drivers and tools are known to send either parses, or is rejected with an error that names
// the unsupported feature.
func TestDrivers(t *testing.T) {
	file, err := os.ReadFile("testdata/drivers.sql")
	if err != nil {
		t.Fatal(err)
	}
	parsed, rejected := 0, map[string]int{}
	for _, query := range strings.Split(string(file), "\n----\n")[1:] {
		texts, err := lexer.Split(context.Background(), query)
		if err != nil {
			t.Errorf("%s\n%v", query, err)
			continue
		}
		for _, text := range texts {
			stmt, err := Parse(context.Background(), text.SQL)
			if err != nil {
				t.Errorf("%s\n%s", text.SQL, describeError(t, err))
				continue
			}
			checkPositions(t, text.SQL, stmt)
			if u, ok := stmt.(*ast.Unsupported); ok {
				rejected[u.What]++
				continue
			}
			parsed++
		}
	}
	if parsed < driversParsed {
		t.Errorf("%d statements parse, previously %d", parsed, driversParsed)
	}
	for what := range rejected {
		if what != "COPY" && what != "CREATE INDEX" {
			t.Errorf("%s was rejected", what)
		}
	}
	t.Logf("%d parsed, rejected: %v", parsed, rejected)
}

// driversParsed is the minimum number of statements in testdata/drivers.sql that must parse.
const driversParsed = 197
