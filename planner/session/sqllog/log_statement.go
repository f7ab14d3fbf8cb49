package sqllog

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// statementLevel is a value of log_statement. Each level includes the statements of the lower ones.
type statementLevel uint8

const (
	logNone statementLevel = iota
	logDDL
	logMod
	logAll
)

var statementLevels = map[string]statementLevel{"none": logNone, "ddl": logDDL, "mod": logMod, "all": logAll}

// maxLoggedParameterBytes is the size above which the value of a parameter is omitted from the log.
const maxLoggedParameterBytes = 64 << 10

// Statement implements log_statement for a client's statement that is about to run. It does not truncate the text,
// because padding could then hide a part of the statement.
func (l *Log) Statement(ctx context.Context, st *prepared.Statement, params []datum.Datum) {
	level := statementLevels[l.Settings.Derived.LogStatement]
	if level == logNone {
		return
	}
	if _, unparsed := st.Tree.(*ast.Unsupported); unparsed || st.Tree == nil && st.Plan == nil {
		return // the text may have a secret outside a string constant
	}
	executed := l.Statements.ExecutedBy(st.Tree)
	if !isLoggedAt(ctx, st, level, executed) {
		return
	}
	about := append(l.logAttrs(), "pid", l.Conn.PID)
	text, source, values := lexer.Redact(st.Text, "password"), "", l.formatParameters(st, params)
	if executed != nil {
		source = lexer.Redact(executed.Text, "password")
	}
	if st.Subject() == ast.PlacementPolicySubject || slices.ContainsFunc([]string{text, source, values}, mentionsSecret) {
		text, source, values = lexer.Redact(st.Text, ""), lexer.Redact(source, ""), ""
	}
	about = append(about, "statement", text)
	if source != "" {
		about = append(about, "prepared", source)
	}
	if values != "" {
		about = append(about, "parameters", values)
	}
	// Calling the handler bypasses log.level, which must not silence a log that a superuser has turned on.
	record := slog.NewRecord(l.Frame.Began, slog.LevelInfo, "statement", 0)
	record.Add(about...)
	_ = l.StatementLogger.Handler().Handle(ctx, record) // like slog.Logger, ignore a failed write
}

// mentionsSecret reports whether the strings of a statement may include a password. One can appear anywhere, for example
// in the body of a DO block or in an argument of crypt.
func mentionsSecret(text string) bool {
	text = strings.ToLower(text)
	return lexer.MayHoldCredentials(text) ||
		slices.ContainsFunc([]string{"passw", "secret", "crypt", "scram-sha-256"}, func(word string) bool { return strings.Contains(text, word) })
}

func (l *Log) formatParameters(st *prepared.Statement, params []datum.Datum) string {
	list := make([]string, min(len(params), len(st.Description.Params)))
	for i := range list {
		value := "..."
		if params[i].IsNull() {
			value = "NULL"
		} else if params[i].MemoryBytes() <= maxLoggedParameterBytes {
			value = sqlquote.Literal(string(datum.AppendText(nil, params[i], st.Description.Params[i], l.Settings.Derived.Format)))
		}
		list[i] = "$" + strconv.Itoa(i+1) + " = " + value
	}
	return strings.Join(list, ", ")
}

// isLoggedAt reports whether a level includes st. executed is the result of ExecutedBy.
func isLoggedAt(ctx context.Context, st *prepared.Statement, level statementLevel, executed *prepared.Statement) bool {
	if level == logAll {
		return true
	}
	tree := st.Tree
	if tree == nil && st.Plan != nil {
		if st.Plan.Subject == ast.DataSubject && (level == logDDL || st.Plan.ReadOnly) {
			return false
		}
		var err error
		if tree, err = dialect.Parse(ctx, st.Text); err != nil {
			return true
		}
	}
	if explain, ok := tree.(*ast.Explain); ok && !explain.Analyze {
		return false
	}
	return levelOf(tree) <= level || executed != nil && isLoggedAt(ctx, executed, level, nil)
}

// levelOf returns the lowest level that includes a statement. A new kind of statement gets the level of its subject.
func levelOf(tree ast.Statement) statementLevel {
	switch tree := tree.(type) {
	case *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Truncate, *ast.Move:
		return logMod
	case *ast.Cluster:
		return logDDL
	case *ast.Prepare:
		return levelOf(tree.Statement)
	case *ast.Explain:
		return levelOf(tree.Statement)
	case *ast.Copy:
		if tree.From {
			return logMod
		}
		return levelOf(tree.Query)
	case *ast.Select:
		if tree.With != nil && slices.ContainsFunc(tree.With.Tables, func(c ast.CTE) bool { return levelOf(c.Query) == logMod }) {
			return logMod
		}
	}
	switch ast.ClassOf(tree).Subject {
	case ast.DataSubject, ast.SessionSubject, ast.TransactionSubject, ast.MaintenanceSubject:
		return logAll
	}
	return logDDL
}
