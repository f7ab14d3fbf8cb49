//go:build integration

package pgcatalog

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the files in builtin from PostgreSQL 15")

// selection defines a view for each catalog whose rows depend on the types that ssmr has. The tables supported_type
// and callable_function hold the OIDs of ssmr's types and of the functions that pgProc takes from package expr.
const selection = `
-- The types that operators can have: those of values, and the polymorphic ones.
CREATE VIEW operand_type AS
	SELECT oid FROM supported_type
	UNION SELECT oid FROM pg_type WHERE typname IN ('any', 'anyarray', 'anyelement', 'anyenum', 'anynonarray', 'anyrange', 'anymultirange',
		'anycompatible', 'anycompatiblearray', 'anycompatiblenonarray');

-- The other types are listed because catalog queries name them. Those of system relations are computed.
CREATE VIEW listed_type AS SELECT * FROM pg_type t WHERE oid < 10000 AND typrelid = 0
	AND NOT EXISTS (SELECT FROM pg_type e WHERE e.oid = t.typelem AND e.typrelid <> 0);

CREATE VIEW listed_cast AS SELECT * FROM pg_cast
	WHERE castsource IN (TABLE supported_type) AND casttarget IN (TABLE supported_type);

CREATE VIEW listed_operator AS SELECT * FROM pg_operator
	WHERE (oprleft = 0 OR oprleft IN (TABLE operand_type)) AND oprright IN (TABLE operand_type);

-- IsOperatorClass derives the names of the BRIN classes that are left out.
CREATE VIEW listed_opclass AS SELECT c.* FROM pg_opclass c JOIN pg_am a ON a.oid = opcmethod
	WHERE opcintype IN (TABLE operand_type)
	AND (amname IN ('btree', 'hash') OR amname = 'brin' AND opcname !~ '_(bloom|minmax_multi)_ops$'
		OR amname || ' ' || opcname IN ('gist inet_ops', 'gist point_ops', 'spgist quad_point_ops', 'spgist kd_point_ops', 'gist range_ops',
			'gist multirange_ops', 'spgist range_ops', 'gin array_ops', 'gin jsonb_ops', 'gin jsonb_path_ops'));

CREATE VIEW listed_opfamily AS SELECT * FROM pg_opfamily WHERE oid IN (SELECT opcfamily FROM listed_opclass);

CREATE VIEW listed_amop AS SELECT * FROM pg_amop
	WHERE amopmethod = (SELECT oid FROM pg_am WHERE amname = 'btree')
	AND amopfamily IN (SELECT oid FROM listed_opfamily) AND amopopr IN (SELECT oid FROM listed_operator);

-- The functions that the rows above refer to, and those that ssmr has outside package expr: the input and output of
-- enums and domains, estimators for CREATE OPERATOR, and set-returning and trigger functions.
CREATE VIEW listed_proc AS SELECT * FROM pg_proc WHERE oid NOT IN (TABLE callable_function) AND (
	oid IN (SELECT unnest(ARRAY[typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze, typsubscript]) FROM listed_type
		UNION SELECT castfunc FROM listed_cast
		UNION SELECT unnest(ARRAY[rngcanonical, rngsubdiff]) FROM pg_range
		UNION SELECT unnest(ARRAY[oprrest, oprjoin]) FROM listed_operator)
	OR proname IN ('enum_in', 'enum_out', 'enum_recv', 'enum_send', 'domain_in', 'domain_recv',
		'areasel', 'areajoinsel', 'contsel', 'contjoinsel', 'positionsel', 'positionjoinsel', 'generate_series', 'unnest',
		'suppress_redundant_updates_trigger', 'tsvector_update_trigger', 'tsvector_update_trigger_column'));
`

// builtinQueries maps each generated file to the query for its rows. The OIDs from 12000 on are assigned by initdb
// and differ between builds of PostgreSQL, so the queries replace them with fixed ones.
var builtinQueries = map[string]string{
	"pg_am": `SELECT oid, amname, amhandler::oid, amtype FROM pg_am ORDER BY oid`,
	"pg_amop": `SELECT oid, amopfamily, amoplefttype, amoprighttype, amopstrategy, amoppurpose, amopopr, amopmethod, amopsortfamily
		FROM listed_amop ORDER BY oid`,
	"pg_cast": `SELECT oid, castsource, casttarget, castfunc, castcontext, castmethod FROM listed_cast ORDER BY oid`,
	"pg_collation": `SELECT CASE collname WHEN 'ucs_basic' THEN 12340 ELSE oid END AS oid, collname, collnamespace, collowner,
		collprovider, collisdeterministic, collencoding, collcollate, collctype
		FROM pg_collation WHERE collname IN ('default', 'C', 'POSIX', 'ucs_basic') ORDER BY 1`,
	"pg_get_keywords()": `SELECT word, catcode, barelabel, catdesc, baredesc FROM pg_get_keywords()`,
	"pg_language": `SELECT CASE lanname WHEN 'plpgsql' THEN 13563 ELSE oid END AS oid, lanname, lanowner, lanispl, lanpltrusted,
		CASE lanname WHEN 'plpgsql' THEN 13560 ELSE lanplcallfoid END AS lanplcallfoid,
		CASE lanname WHEN 'plpgsql' THEN 0 ELSE lanvalidator END AS lanvalidator FROM pg_language ORDER BY 1`,
	"pg_opclass": `SELECT oid, opcmethod, opcname, opcnamespace, opcowner, opcfamily, opcintype, opcdefault
		FROM listed_opclass ORDER BY opcmethod, oid`,
	"pg_operator": `SELECT oid, oprname, oprnamespace, oprowner, oprkind, oprcanmerge, oprcanhash, oprleft, oprright, oprresult,
		oprcom, oprnegate, oprcode::oid, oprrest::oid, oprjoin::oid FROM listed_operator ORDER BY oid`,
	"pg_opfamily": `SELECT oid, opfmethod, opfname, opfnamespace, opfowner FROM listed_opfamily ORDER BY opfmethod, oid`,
	"pg_proc": `SELECT oid, proname, pronamespace, proowner, prolang, procost, prorows, prosupport::oid, prokind, proleakproof,
		proisstrict, proretset, provolatile, proparallel, pronargs, prorettype, proargtypes, proallargtypes, proargmodes, proargnames
		FROM listed_proc ORDER BY oid`,
	"pg_range": `SELECT rngtypid, rngsubtype, rngmultitypid, rngcollation, rngsubopc, rngcanonical::oid, rngsubdiff::oid
		FROM pg_range ORDER BY rngtypid`,
	"pg_ts_parser": `SELECT oid, prsname, prsnamespace FROM pg_ts_parser ORDER BY oid`,
	"pg_ts_template": `SELECT CASE tmplname WHEN 'snowball' THEN 13150 ELSE oid END AS oid, tmplname, tmplnamespace
		FROM pg_ts_template WHERE tmplname IN ('simple', 'snowball') ORDER BY 1`,
	"pg_type": `SELECT oid, typname, typnamespace, typowner, typlen, typbyval, typtype, typcategory, typispreferred, typisdefined,
		typdelim, typsubscript::oid, typelem, typarray, typinput::oid, typoutput::oid, typreceive::oid, typsend::oid, typmodin::oid,
		typmodout::oid, typanalyze::oid, typalign, typstorage, typtypmod, typcollation FROM listed_type ORDER BY oid`,
}

// TestBuiltinRows compares the generated files in builtin with the catalogs of PostgreSQL 15. With -rewrite, it
// writes them.
func TestBuiltinRows(t *testing.T) {
	conn, err := pgx.Connect(t.Context(), "postgres://postgres@"+harness.StartDefaultPostgres(t)+"/postgres")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	if version := conn.PgConn().ParameterStatus("server_version"); !strings.HasPrefix(version, "15.") {
		t.Fatalf("the rows come from PostgreSQL 15, but %s is installed", version)
	}
	exec := func(sql string, args ...any) {
		if _, err := conn.Exec(t.Context(), sql, args...); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	var types, callable []uint32
	for _, typ := range datum.BuiltinTypes() {
		types = append(types, typ.OID)
	}
	for _, f := range functions() {
		callable = append(callable, f.ID)
	}
	exec("CREATE TABLE supported_type AS SELECT unnest($1::oid[]) AS oid", types)
	exec("CREATE TABLE callable_function AS SELECT unnest($1::oid[]) AS oid", callable)
	exec(selection)

	for name, query := range builtinQueries {
		var want strings.Builder
		if _, err := conn.PgConn().CopyTo(t.Context(), &want, "COPY ("+query+") TO STDOUT (HEADER)"); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		path := filepath.Join("builtin", name+".tsv")
		if *rewrite {
			if err := os.WriteFile(path, []byte(want.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want.String() {
			t.Errorf("%s is out of date; run \"go generate ./planner/sysviews/pgcatalog\"\nit lacks %q\nit should not have %q",
				path, linesOnlyIn(want.String(), string(got)), linesOnlyIn(string(got), want.String()))
		}
	}
}

func linesOnlyIn(text, other string) []string {
	known := strings.Split(other, "\n")
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return slices.Contains(known, line) })
}
