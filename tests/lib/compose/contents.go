package compose

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// writableTables returns the tables that a statement can change, in an order in which they can be filled.
func writableTables() []string {
	var names []string
	for _, t := range tables {
		if t.key != "" && t.view == "" {
			names = append(names, t.name)
		}
	}
	return append(names, journalName)
}

func contentsQuery() string {
	var parts []string
	for _, name := range writableTables() {
		parts = append(parts, fmt.Sprintf("SELECT '%s', %s FROM %[1]s", name, columnNames))
	}
	return strings.Join(parts, " UNION ALL ")
}

// initialContents returns a line for each initial row of the writable tables.
func (s *Schema) initialContents() []string {
	var lines []string
	for _, name := range writableTables() {
		for _, r := range s.rows[name] {
			lines = append(lines, contentsLine(name, r))
		}
	}
	return lines
}

// contentsLine formats a row. It hides the value of now(), which differs between servers.
func contentsLine(table string, r row) string {
	switch at := &r[len(r)-1]; *at {
	case null:
	case past:
		*at = "past"
	case future:
		*at = "future"
	default:
		*at = "now"
	}
	return table + " " + strings.Join(r[:], "|")
}

// changes returns the rows that were removed from the tables or added to them, in the format of Result.Changes.
func (s *Session) changes(ctx context.Context) ([]string, error) {
	if err := execute(ctx, s.conn, asOwner); err != nil {
		return nil, err
	}
	result := s.conn.ExecPrepared(ctx, s.contentsName(), nil, nil, nil).Read()
	if result.Err != nil {
		return nil, fmt.Errorf("reading the tables: %w", result.Err)
	}
	var lines, changes []string
	for _, values := range result.Rows {
		lines = append(lines, contentsLine(string(values[0]), row(texts(values[1:]))))
	}
	for _, line := range subtract(s.initial, lines) {
		changes = append(changes, "-"+line)
	}
	for _, line := range subtract(lines, s.initial) {
		changes = append(changes, "+"+line)
	}
	slices.Sort(changes)
	return changes, nil
}

// restore gives the changed tables their initial rows.
func (s *Session) restore(ctx context.Context, changes []string) error {
	changed := map[string]bool{}
	for _, change := range changes {
		name, _, _ := strings.Cut(change[1:], " ")
		changed[name] = true
	}
	// The statements below cascade and fire triggers too.
	changed["child"] = changed["child"] || changed["parent"]
	changed[journalName] = changed[journalName] || changed["child"] || changed["audited"]
	var statements []string
	for _, name := range writableTables() {
		if !changed[name] {
			continue
		}
		statements = append(statements, "DELETE FROM "+name)
		if name != journalName {
			statements = append(statements, s.schema.insertRows(name))
		}
	}
	return execute(ctx, s.conn, statements...)
}

// Reset gives all tables their initial rows. Call it after a wrong outcome, because a faulty server may have kept writes
// that Run does not expect.
func (s *Session) Reset(ctx context.Context) error {
	changes, err := s.changes(ctx)
	if err != nil {
		return err
	}
	return s.restore(ctx, changes)
}
