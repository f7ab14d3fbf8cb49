package compose

import (
	"fmt"
	"strings"
)

// Carrier is the way in which a statement reaches the server.
type Carrier string

// The carriers. Those that can keep a plan run the statement twice, with different parameters, settings and roles.
const (
	Simple          Carrier = "simple"
	Prepared        Carrier = "prepared"
	SQLFunction     Carrier = "SQL function"
	AtomicFunction  Carrier = "BEGIN ATOMIC function"
	View            Carrier = "view"
	PLpgSQLFunction Carrier = "PL/pgSQL function"
	PLpgSQLLoop     Carrier = "PL/pgSQL loop"
	Cursor          Carrier = "cursor"
	Explain         Carrier = "EXPLAIN"
	ExplainAnalyze  Carrier = "EXPLAIN ANALYZE"
)

func (c Carrier) isFunction() bool {
	return c == SQLFunction || c == AtomicFunction || c == PLpgSQLFunction || c == PLpgSQLLoop
}

func (c Carrier) keepsPlan() bool { return c == Prepared || c.isFunction() }

// Transaction is the kind of transaction in which a statement runs.
type Transaction string

// The kinds of transactions.
const (
	Autocommit Transaction = "autocommit"
	Committed  Transaction = "committed"
	RolledBack Transaction = "rolled back"
	// Savepoint runs the statement after another write and a savepoint, and then rolls back to the savepoint.
	Savepoint Transaction = "savepoint"
)

// Statement is a generated statement with the circumstances in which it runs.
type Statement struct {
	Carrier     Carrier
	Transaction Transaction

	tree        *node
	returnsRows bool
	writes      bool     // the text has a write or a writing function
	errors      []string // the SQLSTATEs that rows may cause
	isolation   string   // the clause of BEGIN
	executions  []execution

	securityDefiner bool // applies to a carrying function
}

// execution has the values that differ between the executions of a statement.
type execution struct {
	role         string
	tenant       int    // the setting app.tenant
	user         string // the setting app.user
	number       int    // $1
	text         string // $2
	earlierWrite string // precedes the savepoint
}

const (
	asOwner             = "SET ROLE " + owner
	rollbackToSavepoint = "ROLLBACK TO before"
	preparedName        = "composed"
)

// SQL returns the statement without its carrier. It may have the parameters $1 and $2.
func (st *Statement) SQL() string { return st.tree.String() }

// function returns the name of the function that carries the statement, and its result type. Each result type has its
// own name, so that CREATE OR REPLACE always works.
func (st *Statement) function() (name, result string) {
	switch {
	case st.returnsRows:
		return "carry_rows", "TABLE (" + resultColumns + ")"
	case st.Carrier == SQLFunction, st.Carrier == AtomicFunction:
		return "carry_void", "void"
	}
	return "carry_count", "int"
}

// definition returns the statements that create the carrying function or view.
func (st *Statement) definition() string {
	if st.Carrier == View {
		return "DROP VIEW IF EXISTS carry_view; CREATE VIEW carry_view (c1, c2, c3) AS " + st.withArguments(st.executions[0]) +
			"; GRANT ALL ON carry_view TO PUBLIC"
	}
	language, body := "plpgsql", ""
	switch {
	case st.Carrier == SQLFunction, st.Carrier == AtomicFunction:
		language, body = "sql", st.SQL()
	case st.Carrier == PLpgSQLLoop:
		body = "BEGIN FOR c1, c2, c3 IN " + st.SQL() + " LOOP RETURN NEXT; END LOOP; END"
	case st.returnsRows:
		body = "BEGIN RETURN QUERY " + st.SQL() + "; END"
	default:
		body = "DECLARE n int; BEGIN " + st.SQL() + "; GET DIAGNOSTICS n = ROW_COUNT; RETURN n; END"
	}
	attributes := "STABLE"
	if st.writes || strings.Contains(body, " FOR UPDATE") || strings.Contains(body, " FOR SHARE") {
		attributes = "VOLATILE"
	}
	if st.securityDefiner {
		attributes += " SECURITY DEFINER"
	}
	name, result := st.function()
	if st.Carrier == AtomicFunction {
		body = "BEGIN ATOMIC " + body + "; END"
	} else {
		body = "AS $$ " + body + " $$"
	}
	return fmt.Sprintf("CREATE OR REPLACE FUNCTION %s(int, text) RETURNS %s %s LANGUAGE %s %s", name, result, attributes, language, body)
}

// withArguments returns the statement with the values of an execution in place of its parameters.
func (st *Statement) withArguments(e execution) string {
	return strings.NewReplacer(numberParameter, fmt.Sprint(e.number), textParameter, "'"+e.text+"'::text").Replace(st.SQL())
}

// opening returns the statements that precede an execution.
func (st *Statement) opening(e execution) []string {
	settings := []string{"SET ROLE " + e.role, fmt.Sprintf("SET app.tenant = %d", e.tenant), fmt.Sprintf(`SET "app.user" = %s`, e.user)}
	switch st.Transaction {
	case Autocommit:
		return settings
	case Savepoint:
		return append(append([]string{"BEGIN" + st.isolation, asOwner, e.earlierWrite}, settings...), "SAVEPOINT before")
	}
	return append([]string{"BEGIN" + st.isolation}, settings...)
}

// commands returns the statements of an execution. Their rows together are its result.
func (st *Statement) commands(e execution) []string {
	arguments := fmt.Sprintf("(%d, '%s')", e.number, e.text)
	if st.Carrier.isFunction() {
		name, _ := st.function()
		return []string{"SELECT * FROM " + name + arguments}
	}
	text := st.withArguments(e)
	switch st.Carrier {
	case View:
		return []string{"TABLE carry_view"}
	case Prepared:
		return []string{"EXECUTE " + preparedName + arguments}
	case Cursor:
		return []string{"DECLARE c CURSOR FOR " + text, "FETCH 2 FROM c", "FETCH ALL FROM c"}
	case Explain, ExplainAnalyze:
		return []string{string(st.Carrier) + " " + text}
	}
	return []string{text}
}

// String returns a script for psql that is equivalent to running the statement, except that it does not restore rows.
func (st *Statement) String() string {
	var lines []string
	switch {
	case st.Carrier.isFunction(), st.Carrier == View:
		lines = append(lines, asOwner, st.definition())
	case st.Carrier == Prepared:
		lines = append(lines, "PREPARE "+preparedName+"(int, text) AS "+st.SQL())
	}
	for _, e := range st.executions {
		lines = append(lines, strings.Join(st.opening(e), "; "))
		lines = append(lines, st.commands(e)...)
		switch st.Transaction {
		case Committed:
			lines = append(lines, "COMMIT")
		case RolledBack:
			lines = append(lines, "ROLLBACK")
		case Savepoint:
			lines = append(lines, rollbackToSavepoint+"; ROLLBACK")
		}
	}
	return strings.Join(lines, ";\n") + ";"
}
