package compose

import (
	"fmt"
	"slices"
	"strings"
)

// The SQLSTATEs that generated statements can raise.
const (
	cardinalityViolation  = "21000"
	foreignKeyViolation   = "23503"
	uniqueViolation       = "23505"
	insufficientPrivilege = "42501"
	undefinedObject       = "42704"
	checkOptionViolation  = "44000"
	conflictNotInView     = "55000"
	raiseException        = "P0001"
)

// Outcome has a Result for each execution of a statement. If the statement could not be prepared, or its function could
// not be created, that error is the last result.
type Outcome []Result

// Result holds the rows, the error and the effects of one execution.
type Result struct {
	// Code is the SQLSTATE of the error, or empty. Message is not compared.
	Code, Message string
	Tag           string
	// Rows are sorted, unless the statement orders them. They are absent after an error, and for EXPLAIN.
	Rows []string
	// Changes are the differences of all tables from their initial rows, such as "+plain 1|2|3|NULL|kim|now". They are
	// not read if the statement's text has nothing that could write.
	Changes []string
	// AfterRollback are the changes that remain after the rollback to a savepoint.
	AfterRollback []string
}

// Unexpected returns the first result with an error that the statement's rows cannot cause. Such an error is either a
// missing feature (0A000), a bug in the server, or a simplification by Reduce that is not valid SQL.
func (st *Statement) Unexpected(o Outcome) (Result, bool) {
	for _, r := range o {
		if r.Code != "" && !slices.Contains(st.errors, r.Code) {
			return r, true
		}
	}
	return Result{}, false
}

// Diff describes the first difference between two outcomes of the statement. It returns "" if they agree.
func (st *Statement) Diff(got, want Outcome) string {
	for i := range min(len(got), len(want)) {
		if difference := st.diffResults(got[i], want[i]); difference != "" {
			return fmt.Sprintf("execution %d: %s", i+1, difference)
		}
	}
	if len(got) != len(want) {
		return fmt.Sprintf("got %d executions, want %d", len(got), len(want))
	}
	return ""
}

func (st *Statement) diffResults(got, want Result) string {
	eitherMayComeFirst := slices.Contains(st.errors, got.Code) && slices.Contains(st.errors, want.Code)
	switch {
	case got.Code != want.Code && !eitherMayComeFirst:
		return fmt.Sprintf("got %s, want %s", got.status(), want.status())
	case !slices.Equal(got.Rows, want.Rows):
		return diffLines("rows", got.Rows, want.Rows)
	case !slices.Equal(got.Changes, want.Changes):
		return diffLines("changes", got.Changes, want.Changes)
	case !slices.Equal(got.AfterRollback, want.AfterRollback):
		return diffLines("changes after the rollback", got.AfterRollback, want.AfterRollback)
	case got.Tag != want.Tag:
		return fmt.Sprintf("got the tag %q, want %q", got.Tag, want.Tag)
	}
	return ""
}

func (r Result) status() string {
	if r.Code == "" {
		return "success"
	}
	return fmt.Sprintf("error %s (%s)", r.Code, r.Message)
}

func diffLines(what string, got, want []string) string {
	extra, missing := subtract(got, want), subtract(want, got)
	if len(extra)+len(missing) == 0 {
		return fmt.Sprintf("got the %s in the order %s, want %s", what, abbreviate(got), abbreviate(want))
	}
	return fmt.Sprintf("got %d %s, want %d; extra: %s; missing: %s", len(got), what, len(want), abbreviate(extra), abbreviate(missing))
}

func abbreviate(lines []string) string {
	const shown = 6
	if len(lines) > shown {
		return fmt.Sprintf("[%s, and %d more]", strings.Join(lines[:shown], ", "), len(lines)-shown)
	}
	return "[" + strings.Join(lines, ", ") + "]"
}

// subtract returns the difference of two multisets.
func subtract(from, other []string) []string {
	counts := make(map[string]int, len(other))
	for _, line := range other {
		counts[line]++
	}
	var rest []string
	for _, line := range from {
		counts[line]--
		if counts[line] < 0 {
			rest = append(rest, line)
		}
	}
	return rest
}
