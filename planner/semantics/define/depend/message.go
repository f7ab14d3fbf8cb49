package depend

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxListedObjects is the maximum number of objects that a message lists.
const maxListedObjects = 100

// JoinDetailLines joins the lines of a message detail, and truncates the list after maxListedObjects lines.
func JoinDetailLines(lines []string) string {
	if more := len(lines) - maxListedObjects; more > 0 {
		lines = append(lines[:maxListedObjects:maxListedObjects], fmt.Sprintf("and %d other objects", more))
	}
	return strings.Join(lines, "\n")
}

// ErrUsedByDomain returns the error for a CASCADE that reaches a constraint or default of a domain.
func ErrUsedByDomain(x Object) *pgerror.Error {
	return pgerror.NotSupported("dropping %s with CASCADE while %s uses it", x.DependsOn, x.Name).WithHint("Drop the constraint or default first.")
}

// ErrHasDependents returns the error for dropping an object that has dependents without CASCADE.
func ErrHasDependents(what string, list []Object) *pgerror.Error {
	lines := make([]string, len(list))
	for i, x := range list {
		lines[i] = x.Name + " depends on " + x.DependsOn
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop %s because other objects depend on it", what).
		WithDetail("%s", JoinDetailLines(lines)).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// CascadeNotices returns the notice that lists the objects dropped by CASCADE, or nil if there are none.
func CascadeNotices(list []Object) []plan.Notice {
	lines := make([]string, len(list))
	for i, x := range list {
		lines[i] = "drop cascades to " + x.Name
	}
	switch len(lines) {
	case 0:
		return nil
	case 1:
		return []plan.Notice{{Code: pgerror.SuccessfulCompletion, Message: lines[0]}}
	}
	return []plan.Notice{{Code: pgerror.SuccessfulCompletion, Detail: JoinDetailLines(lines),
		Message: fmt.Sprintf("drop cascades to %d other objects", len(lines))}}
}
