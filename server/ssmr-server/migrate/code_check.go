package migrate

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// The target accepts a routine whose body it cannot run, and the schema does not show the application's statements. Both are
// checked in two ways. The target validates the text, which finds unsupported syntax. It does not analyze the statements of
// PL/pgSQL, so the names of PostgreSQL's functions and types in the text are also tried one by one.
//
// Other errors are ignored, because the search path, the temporary tables and the types of parameters are unknown.

// codeChecker finds the missing features in SQL text. It needs the target's open transaction, which has the schema.
type codeChecker struct {
	target   *database
	builtin  map[builtinName]bool
	problems map[builtinName]string // the results of the names that were tried; "" if the target has the object
}

// builtinName is a function or a type of PostgreSQL or of an extension.
type builtinName struct{ Kind, Name string }

// builtinNamesQuery omits the names that a user's object has too.
const builtinNamesQuery = `WITH names (kind, name, is_builtin) AS (
	SELECT 'function', proname, oid < 16384 OR oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_proc'::regclass AND deptype = 'e') FROM pg_proc
	UNION ALL SELECT 'type', typname, oid < 16384 OR oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_type'::regclass AND deptype = 'e')
	FROM pg_type WHERE typtype <> 'p'
) SELECT DISTINCT kind, name::text FROM names WHERE name NOT IN (SELECT name FROM names WHERE NOT is_builtin)`

// checkCode reports the routines among objects, and the source's recorded statements, that would fail in the target.
func (m *Migration) checkCode(ctx context.Context, objects []object) ([]finding, error) {
	names, err := queryStructs[builtinName](ctx, m.source, builtinNamesQuery)
	if err != nil {
		return nil, err
	}
	c := &codeChecker{target: m.target, builtin: make(map[builtinName]bool), problems: make(map[builtinName]string)}
	for _, name := range names {
		c.builtin[name] = true
	}
	if err := m.target.run(ctx, `SELECT set_config('check_function_bodies', 'on', true), set_config('search_path', string_agg(quote_ident(nspname), ',' ORDER BY nspname <> 'public'), true)
		FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'ssmr')`); err != nil {
		return nil, err
	}
	findings, err := m.checkRoutines(ctx, c, objects)
	if err != nil {
		return nil, err
	}
	ofStatements, err := m.checkStatements(ctx, c)
	return append(findings, ofStatements...), err
}

func (m *Migration) checkRoutines(ctx context.Context, c *codeChecker, objects []object) (findings []finding, err error) {
	for _, o := range objects {
		definition, ok := strings.CutPrefix(o.SQL, "CREATE ")
		if !ok || !strings.HasPrefix(o.Name, "FUNCTION ") && !strings.HasPrefix(o.Name, "PROCEDURE ") {
			continue
		}
		m.observer.Progress("checking routines", 0, 0, "")
		problem, err := c.problem(ctx, o.SQL, func() error { return m.target.run(ctx, "CREATE OR REPLACE "+definition) })
		if err != nil {
			return nil, err
		}
		if name := "BODY of " + o.Name; problem != "" {
			findings = append(findings, finding{Subject: name, Problem: problem,
				Advice: "Change the routine in the source. If that part never runs, migrate it as it is with " + skipFlag(name) + "."})
		}
	}
	return findings, nil
}

// statementsQuery returns the queries and writes of the database's clients, from the view %s. It omits the catalog queries of tools,
// such as pg_dump and this command.
const statementsQuery = `SELECT queryid, min(query), sum(calls)::bigint FROM %s s
WHERE dbid = ` + thisDatabase + ` AND queryid IS NOT NULL AND coalesce((to_jsonb(s) ->> 'toplevel')::boolean, true)
	AND query ~* '^(\s|\(|--[^\n]*|/\*([^*]|\*+[^*/])*\*+/)*(select|insert|update|delete|merge|with|values|table)\M'
	AND query !~* '\m(from|join)\s+(pg_catalog\.)?pg_|\mpg_catalog\.'
GROUP BY 1 ORDER BY 3 DESC, 1`

// checkStatements prepares the statements in the source's pg_stat_statements, if it has that extension.
func (m *Migration) checkStatements(ctx context.Context, c *codeChecker) (findings []finding, err error) {
	views, err := queryList[string](ctx, m.source, `SELECT format('%s.pg_stat_statements(true)', extnamespace::regnamespace)
		FROM pg_extension WHERE extname = 'pg_stat_statements'`)
	if len(views) == 0 || err != nil {
		return nil, err
	}
	warn := func(problem, advice string) {
		findings = append(findings, finding{Subject: "STATEMENTS", Problem: problem, Advice: advice, Warning: true})
	}
	statements, err := queryStructs[struct {
		ID    int64
		Text  string
		Calls int64
	}](ctx, m.source, fmt.Sprintf(statementsQuery, views[0]))
	if err != nil && !isTransient(err) {
		warn("they were not checked: "+Describe(err), "Make pg_stat_statements readable, and let the application run for a while.")
		return findings, nil
	} else if err != nil {
		return nil, err
	}
	if all, err := queryValue[bool](ctx, m.source, "SELECT pg_has_role('pg_read_all_stats', 'USAGE')"); err != nil {
		return nil, err
	} else if !all {
		warn("those of other roles were not checked", "Grant pg_read_all_stats to the migration's role.")
	}
	for i, s := range statements {
		m.observer.Progress("checking", int64(i), int64(len(statements)), "statements")
		problem, err := c.problem(ctx, s.Text, func() error {
			_, err := m.target.PgConn().Prepare(ctx, "", s.Text, nil)
			return err
		})
		if err != nil {
			return nil, err
		}
		if name := fmt.Sprint("STATEMENT ", s.ID); problem != "" {
			findings = append(findings, finding{Subject: name,
				Problem: fmt.Sprintf("%s\nIt has run %s: %.300s", problem, count(s.Calls, "time"), strings.Join(strings.Fields(s.Text), " ")),
				Advice:  "Change the application. If it does not send this statement, add " + skipFlag(name) + "."})
		}
	}
	m.observer.Log("checked " + count(len(statements), "statement") + " from pg_stat_statements")
	return findings, nil
}

// problem describes a missing feature that text needs, or returns "". validate gives the text to the target.
func (c *codeChecker) problem(ctx context.Context, text string, validate func() error) (string, error) {
	rejected, err := c.target.attempt(ctx, validate)
	if err != nil {
		return "", err
	}
	// pg_stat_statements also replaces constants that cannot be parameters, as in "interval $1".
	if code := sqlState(rejected); code == notSupported || code == "42601" && !strings.Contains(rejected.Error(), `near "$`) {
		return Describe(rejected), nil
	}
	for _, name := range usedNames(text) {
		if _, known := c.problems[name]; !known && c.builtin[name] {
			if c.problems[name], err = c.try(ctx, name); err != nil {
				return "", err
			}
		}
		if c.problems[name] != "" {
			return c.problems[name], nil
		}
	}
	return "", nil
}

const notSupported = "0A000"

// try returns a description of the problem if the target lacks a function or a type, and otherwise "".
func (c *codeChecker) try(ctx context.Context, n builtinName) (string, error) {
	// The names of usedNames need no quotes, and some functions have a syntax of their own that quotes would bypass.
	uses, missing := []string{"NULL::" + n.Name}, "42704"
	if n.Kind == "function" {
		listed, err := queryValue[bool](ctx, c.target, "SELECT EXISTS (SELECT FROM pg_proc WHERE proname = "+sqlquote.Literal(n.Name)+")")
		if listed || err != nil {
			return "", err
		}
		uses, missing = []string{n.Name + "()", n.Name + "(NULL)", n.Name + "(NULL, NULL)", n.Name + "(NULL, NULL, NULL)"}, "42883"
	}
	for _, use := range uses {
		rejected, err := c.target.attempt(ctx, func() error {
			_, err := c.target.PgConn().Prepare(ctx, "", "SELECT "+use, nil)
			return err
		})
		if code := sqlState(rejected); err != nil || code != notSupported && code != missing {
			return "", err
		} else if code == notSupported {
			break
		}
	}
	return fmt.Sprintf("ssmr lacks the %s %s", n.Kind, n.Name), nil
}

var (
	// commentOrString matches the parts of SQL text that are not code. A dollar quote usually is.
	commentOrString = regexp.MustCompile(`--.*|(?s:/\*.*?\*/)|'[^']*'`)
	// nameUse matches a cast, the declaration of a variable, or a call. The groups are a type, a variable with its type, and a function.
	nameUse = regexp.MustCompile(`::\s*(?:pg_catalog\.)?([a-z_]\w*)|(?:\bdeclare|;)\s+(\w+)\s+([a-z_]\w*)\s*(?:\[\]\s*)?(?::=|$)|\b([a-z_]\w*)\s*\(`)
	// statementKeywords can be followed by one name, like a variable in its declaration.
	statementKeywords = strings.Fields("close continue end exit open perform raise return select")
)

// usedNames returns the names that text appears to use as functions and types. It looks into strings if they may be executed.
func usedNames(text string) (names []builtinName) {
	text = strings.ToLower(text)
	isDynamic := strings.Contains(text, "execute")
	text = commentOrString.ReplaceAllStringFunc(text, func(part string) string {
		if isDynamic && part[0] == '\'' {
			return part
		}
		return " "
	})
	for statement := range strings.SplitSeq(text, ";") {
		for _, use := range nameUse.FindAllStringSubmatch("; "+statement, -1) {
			if use[4] != "" {
				names = append(names, builtinName{"function", use[4]})
			} else if !slices.Contains(statementKeywords, use[2]) {
				names = append(names, builtinName{"type", cmp.Or(use[1], use[3])})
			}
		}
	}
	return names
}
