package plpgsql

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// The comparison with PostgreSQL is in tests/sql/pgcompare. These blocks cover the control flow and the limits.
var blocks = []struct{ source, want string }{
	{`<<a>> DECLARE x int := 1; BEGIN DECLARE y int := x; x int := y + 1; BEGIN RAISE NOTICE '% %%%', x, a.x; END; END a;`, "2 %1"},
	{`DECLARE x int := 1; y ALIAS FOR x; z y%TYPE; BEGIN y = 5; RAISE NOTICE '% %', x, z; END`, "5 <NULL>"},
	{`BEGIN FOR i IN REVERSE 7..2 BY 2 LOOP CONTINUE WHEN i = 5; RAISE NOTICE '%', i; END LOOP; RAISE NOTICE '%', found; END`, "7; 3; t"},
	{`BEGIN <<o>> FOR i IN 1..3 LOOP LOOP CONTINUE o WHEN i = 1; RAISE NOTICE '%', i; EXIT o; END LOOP; END LOOP; END`, "2"},
	{`BEGIN <<b>> BEGIN LOOP EXIT b; END LOOP; RAISE 'no'; END; LOOP RETURN; END LOOP; RAISE 'no'; END`, ""},
	{`BEGIN IF 1 = 2 THEN RAISE 'a'; ELSIF 1 = 1 THEN RAISE 'b'; ELSE RAISE 'c'; END IF; END`, "P0001 b"},
	{`BEGIN CASE WHEN 1 = 2 THEN NULL; END CASE; END`, "20000 case not found"},
	{`DECLARE r record; s record; BEGIN FOR r IN count 2 LOOP RAISE NOTICE '%', s; s := r; END LOOP; s.n := 9; RAISE NOTICE '% %', r, s; END`,
		"<NULL>; (1); (2) (9)"},
	{`DECLARE x int; y int := 1; BEGIN EXECUTE 'count $1' INTO x, y USING 3; RAISE NOTICE '% %', x, y; count 2 INTO STRICT x; END`,
		"1 <NULL>; P0003 query returned more than one row"},
	{`DECLARE a int[]; x int; BEGIN a[2] := 5; a[1] := 4; FOREACH x IN ARRAY a LOOP RAISE NOTICE '%', x; END LOOP; END`, "4; 5"},
	{`DECLARE c CURSOR (n int) FOR count n; x int; BEGIN FOR r IN c(1) LOOP RAISE NOTICE '%', r; END LOOP;
		OPEN c(n := 3); MOVE c; FETCH NEXT FROM c INTO x; RAISE NOTICE '%', x; END`, "(1); 2"},
	{`DECLARE x int; BEGIN x := 1; x := 1 / 0; EXCEPTION WHEN no_data_found THEN NULL; WHEN data_exception THEN
		RAISE NOTICE '% %', x, SQLSTATE; RAISE; END`, "1 22012; 22012 division by zero"},
	{`BEGIN ASSERT 1 = 2, 'wrong'; EXCEPTION WHEN OTHERS THEN NULL; END`, "P0004 wrong"},
	{`BEGIN RAISE unique_violation USING HINT = 'h'; END`, "23505 unique_violation"},
	{`DECLARE x CONSTANT int := 1; BEGIN x := 2; END`, `22005 variable "x" is declared CONSTANT`},
	{`BEGIN IF 1 = 1 RAISE 'a'; END IF; END`, `42601 missing "THEN" at end of SQL expression`},
	{`BEGIN EXIT; END`, "42601 EXIT cannot be used outside a loop, unless it has a label"},
	{`BEGIN COMMIT AND CHAIN; ROLLBACK AND NO CHAIN; END`, "commit=true chain=true; commit=false chain=false"},
	{`BEGIN LOOP END LOOP; EXCEPTION WHEN OTHERS OR query_canceled THEN NULL; END`, "57014 too many steps"},
	{`DECLARE s text := 'x'; BEGIN LOOP s := s || s; END LOOP; END`, "53200 out of memory"},
	{`DECLARE c SCROLL CURSOR FOR count 2; BEGIN FOR r IN c LOOP EXIT; END LOOP; MOVE BACKWARD 1 + 1 IN c; END`,
		`34000 cursor "c" does not exist`},
	{strings.Repeat("BEGIN ", maxNesting+1) + strings.Repeat("END; ", maxNesting+1), "54001 stack depth limit exceeded"},
}

func TestBlocks(t *testing.T) {
	for _, b := range blocks {
		h := &fakeHost{}
		if got, _ := h.do(t.Context(), b.source); got != b.want || h.open != 0 {
			t.Errorf("%.200s\ngot %q with %d open results, want %q", b.source, got, h.open, b.want)
		}
	}
}

func TestConflictKeepsItsIdentity(t *testing.T) {
	_, err := new(fakeHost).do(t.Context(), "BEGIN\nBEGIN\nconflict;\nEXCEPTION WHEN OTHERS THEN NULL; END; EXCEPTION WHEN OTHERS THEN NULL; END")
	const want = "SQL statement \"conflict\"\nPL/pgSQL function inline_code_block line 3 at SQL statement"
	if !errors.Is(err, errConflict) || pgerror.As(err).Where != want || errConflict.Where != "" {
		t.Errorf("got %#v", pgerror.As(err))
	}
}

func TestNestingIsLimitedAcrossCalls(t *testing.T) {
	p, err := ParseBlock(t.Context(), strings.Repeat("BEGIN ", 10)+"recurse;"+strings.Repeat("END; ", 10))
	if err != nil {
		t.Fatal(err)
	}
	h := &fakeHost{}
	h.recurse = func(ctx context.Context) error { return p.Run(ctx, h) }
	if e := pgerror.From(h.recurse(t.Context())); e.Code != statementTooComplex || len(e.Where) > 2*maxContextBytes {
		t.Errorf("got %v with a context of %d bytes", e, len(e.Where))
	}
}

func TestMemoryIsReleased(t *testing.T) {
	h := &fakeHost{}
	_, err := h.do(t.Context(), `DECLARE s text := 'x'; BEGIN FOR i IN 1..18 LOOP s := s || s; END LOOP; s := 'x'; END`)
	if err != nil || h.reserved > reservationStep {
		t.Errorf("got %v with %d bytes reserved", err, h.reserved)
	}
}

func TestSetOfOutputArguments(t *testing.T) {
	integer := catalog.TypeRef{Type: datum.Int4}
	r := &catalog.Routine{
		Name: "f", Returns: catalog.TypeRef{Type: datum.Record}, ReturnsSet: true,
		Args:   []catalog.RoutineArg{{Name: "a", Type: integer, Mode: catalog.OutArg}, {Name: "b", Type: integer, Mode: catalog.InOutArg}},
		Source: "BEGIN RETURN NEXT; a := $2 + f.b; RETURN NEXT; RETURN QUERY count 1; END",
	}
	p, err := Parse(t.Context(), r, "f(integer)")
	if err != nil {
		t.Fatal(err)
	}
	h := &fakeHost{}
	call := &routine.Call{
		Routine: &catalog.Definition{Routine: r}, Args: []datum.Datum{datum.NewInt(2)}, ArgTypes: []datum.Type{datum.Int4}, Returns: datum.Record,
	}
	var got string
	err = p.CallSet(t.Context(), h, call, func(d datum.Datum) error {
		text, err := h.Text(routine.ValueOf(d, datum.Record))
		got += text
		return err
	})
	if got != "(,2)(4,2)" || pgerror.From(err).Code != pgerror.DatatypeMismatch {
		t.Errorf("got %s and %v", got, err)
	}
}

// FuzzParse checks that no text makes the parser or the interpreter panic, and that errors have an SQLSTATE.
func FuzzParse(f *testing.F) {
	for _, b := range blocks[:len(blocks)-1] {
		f.Add(b.source)
	}
	f.Add(`#variable_conflict use_column
		DECLARE x int; BEGIN CALL p(a => x, 1); CASE x WHEN 1, 2 THEN PERFORM 1; END CASE; GET DIAGNOSTICS x = ROW_COUNT; END`)
	f.Fuzz(func(t *testing.T, source string) {
		h := &fakeHost{}
		if _, err := h.do(t.Context(), source); err != nil && pgerror.As(err) == nil || h.open != 0 {
			t.Errorf("got %v with %d open results", err, h.open)
		}
	})
}

// A body that is cut off at any point is an error.
func TestTruncatedBodies(t *testing.T) {
	for _, b := range blocks[:len(blocks)-1] {
		for n := range strings.LastIndex(b.source, "END") {
			if _, err := ParseBlock(t.Context(), b.source[:n]); err == nil {
				t.Errorf("%q was accepted", b.source[:n])
			}
		}
	}
}
