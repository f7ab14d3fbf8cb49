package plpgsql

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Session is the part of routine.Host that the checks of plpgsql.extra_errors and plpgsql.extra_warnings need.
type Session interface {
	Setting(name string) string
	Notice(severity string, notice pgerror.Error)
}

// extraCheck is a check that the session has enabled.
type extraCheck struct {
	session Session
	isError bool
}

// enabledCheck returns the named check, or nil if neither parameter lists it.
func enabledCheck(s Session, name string) *extraCheck {
	for i, parameter := range [...]string{"plpgsql.extra_errors", "plpgsql.extra_warnings"} {
		for item := range strings.SplitSeq(s.Setting(parameter), ",") {
			if item = strings.Trim(item, " \t\n\""); strings.EqualFold(item, name) || strings.EqualFold(item, "all") {
				return &extraCheck{session: s, isError: i == 0}
			}
		}
	}
	return nil
}

// report returns e, or sends it as a warning.
func (c *extraCheck) report(e *pgerror.Error) error {
	if c.isError {
		return e
	}
	c.session.Notice("WARNING", *e)
	return nil
}

// CheckShadowing applies the check shadowed_variables to a new routine.
func (p *Program) CheckShadowing(s Session) error {
	c := enabledCheck(s, "shadowed_variables")
	if c == nil {
		return nil
	}
	for _, name := range p.shadowing {
		if err := c.report(pgerror.New(pgerror.DuplicateAlias, "variable %q shadows a previously defined variable", name)); err != nil {
			return err
		}
	}
	return nil
}

// checkTargetCount applies the check strict_multi_assignment. As in PostgreSQL, each surplus target is reported.
func checkTargetCount(s Session, targets, columns int) error {
	if targets == columns {
		return nil
	}
	c := enabledCheck(s, "strict_multi_assignment")
	if c == nil {
		return nil
	}
	parameter := "extra_warnings"
	if c.isError {
		parameter = "extra_errors"
	}
	for range max(1, targets-columns) {
		e := pgerror.New(pgerror.DatatypeMismatch, "number of source and target fields in assignment does not match").
			WithDetail("strict_multi_assignment check of %s is active.", parameter).WithHint("Make sure the query returns the exact list of columns.")
		if err := c.report(e); err != nil {
			return err
		}
	}
	return nil
}
