package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// object is an entry of the source's schema, such as a table, an index or the privileges on a view.
type object struct {
	Name  string // such as "TABLE public.users"
	Phase phase  // in which it is created; following marks the refresh of a materialized view
	SQL   string

	// table is the label of the table that the object is, or is a part of. It is empty for other objects.
	table string
	// id is set only in a fresh dump. ownsID is false if the entry, such as a comment, has the ID of the object that it
	// describes.
	id     catalogID
	ownsID bool
	// optional means that the migration leaves the object out if the target rejects it.
	optional bool
	// dropsMaintain means that the privilege MAINTAIN, which ssmr lacks, was removed from SQL.
	dropsMaintain bool
}

// catalogID identifies a row of one of the source's system catalogs.
type catalogID struct{ Class, OID uint32 }

// pgClass is the OID of the catalog pg_class.
const pgClass = 1259

// dumpSchema returns the source's objects in the order of their creation.
func (m *Migration) dumpSchema(ctx context.Context) ([]object, error) {
	objects, err := m.source.dump(ctx, m.cfg.Source)
	if err != nil {
		return nil, err
	}
	if err := m.setTables(ctx, objects); err != nil {
		return nil, err
	}
	return m.withoutSkipped(ctx, objects)
}

// dump returns the objects of the database, which has the given connection string. It omits ssmr's options of placement,
// and the triggers of a closed database.
func (d *database) dump(ctx context.Context, connString string) ([]object, error) {
	args := []string{"--verbose", "--no-password", "--encoding=UTF8", "--no-tablespaces", "--no-blobs", "--no-publications", "--no-subscriptions",
		"--section=pre-data", "--section=post-data", "--exclude-schema=" + ownName, "--exclude-schema=" + closedName,
		"--dbname=" + withoutPasswords(connString)}
	options := "-c standard_conforming_strings=on -c role=none -c TimeZone=UTC -c quote_all_identifiers=off"
	if !d.isSource {
		options += " -c bytea_output=hex -c ssmr.show_placement=off"
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "pg_dump", args...)
	cmd.Stderr = &stderr
	cmd.Env = append(os.Environ(), "PGPASSWORD="+d.config.Password, "PGAPPNAME="+ownName, "PGOPTIONS="+options)
	script, err := cmd.Output()
	if err != nil {
		if err := d.Ping(ctx); err != nil {
			return nil, err
		}
		return nil, dumpError{failf("pg_dump failed: %s", strings.TrimSpace(fmt.Sprintf("%v\n%s", err, dumpProgress.ReplaceAll(stderr.Bytes(), nil))))}
	}
	return slices.DeleteFunc(parseDump(string(script)), func(o object) bool {
		return strings.HasPrefix(o.Name, "TRIGGER ") && strings.Contains(o.SQL, " EXECUTE FUNCTION "+closedName+".reject();")
	}), nil
}

// dumpProgress matches the messages of --verbose, which is needed for the IDs of the entries. Errors have a second colon.
var dumpProgress = regexp.MustCompile(`(?m)^pg_dump: [^:\n]*\n`)

// dumpError is a failure of pg_dump while the server is running.
type dumpError struct{ error }

func (e dumpError) Unwrap() error { return e.error }

var (
	urlPassword   = regexp.MustCompile(`^(postgres(?:ql)?://[^:/@]*):[^/]*@`)
	queryPassword = regexp.MustCompile(`\b(?:ssl)?password=[^&]*&?`)
	keywordValue  = regexp.MustCompile(`(?s)(\w+)\s*=\s*(?:'(?:\\.|[^'\\])*'|(?:\\.|\S)*)`)
)

func isURL(connString string) bool {
	return strings.HasPrefix(connString, "postgres://") || strings.HasPrefix(connString, "postgresql://")
}

// withoutPasswords returns a connection string that may appear in a list of processes.
func withoutPasswords(connString string) string {
	if isURL(connString) {
		return queryPassword.ReplaceAllString(urlPassword.ReplaceAllString(connString, "$1@"), "")
	}
	var kept []string
	for _, setting := range keywordValue.FindAllStringSubmatch(connString, -1) {
		if !strings.HasSuffix(setting[1], "password") {
			kept = append(kept, setting[0])
		}
	}
	return strings.Join(kept, " ")
}

var (
	// dumpToken matches a comment, a psql command, or the start of a quotation.
	dumpToken   = regexp.MustCompile(`--.*|\n\\(?:un)?restrict .*|['"]|\$\w*\$`)
	entryHeader = regexp.MustCompile(`^-- Name: (.*); Type: ([A-Z ]+); Schema: (.*); Owner: `)
	indexTable  = regexp.MustCompile(` ON (?:ONLY )?(.+?) USING `)
	primaryKey  = regexp.MustCompile(`\n    ADD CONSTRAINT (?:\w+|"(?:[^"]|"")*") PRIMARY KEY `)
)

// postDataKinds lists the kinds of objects that pg_dump puts after the rows. Their comments follow them.
var postDataKinds = []string{"CONSTRAINT", "CHECK CONSTRAINT", "FK CONSTRAINT", "INDEX", "STATISTICS", "TRIGGER", "RULE", "POLICY",
	"ROW SECURITY", "EVENT TRIGGER", "DEFAULT ACL"}

// parseDump splits pg_dump's script at the comments that introduce its entries. It skips quotations, so that the body
// of a function cannot pose as an entry that a superuser would then execute.
func parseDump(script string) []object {
	var objects []object
	var sql strings.Builder
	current, kind, section := object{}, "", creating
	var number, parent int // pg_dump's numbers of the next entry, and of the entry that it describes
	var id catalogID       // of the next entry
	ids := make(map[int]catalogID)
	relations := make(map[string]catalogID) // by qualified name
	late := make(map[catalogID]bool)        // the objects that are created after the rows
	finish := func() {
		current.SQL, current.Phase = strings.TrimSpace(sql.String()), section
		sql.Reset()
		current.dropsMaintain = false
		if kind == "ACL" || kind == "DEFAULT ACL" {
			current.SQL, current.dropsMaintain = withoutMaintain(current.SQL)
		}
		switch {
		case kind == "CONSTRAINT" && primaryKey.MatchString(current.SQL):
			current.Phase = creating // adding a primary key rewrites the table
		case (kind == "ACL" || kind == "ROW SECURITY") && !late[current.id]:
			current.Phase = creating // the copy runs the owners' code, which must have the same privileges as in the source
		case kind == "CHECK CONSTRAINT" && strings.HasPrefix(current.SQL, "ALTER DOMAIN ") && !strings.Contains(current.SQL, " NOT VALID;"):
			current.Phase = creating // under ssmr.confine_code, ALTER DOMAIN cannot call functions to validate rows
		case kind == "MATERIALIZED VIEW DATA":
			current.Phase = following
		case kind == "INDEX":
			if table := indexTable.FindStringSubmatch(current.SQL); table != nil {
				current.Name += " on " + table[1]
			}
		}
		if current.ownsID && current.Phase != creating {
			late[current.id] = true
		}
		// An INDEX ATTACH has no ID, so it could not be skipped along with its indexes. See attachIndexes.
		if kind != "" && kind != "INDEX ATTACH" && current.SQL != "" {
			objects = append(objects, current)
		}
	}
	for at := dumpToken.FindStringIndex(script); at != nil; at = dumpToken.FindStringIndex(script) {
		before, token := script[:at[0]], script[at[0]:at[1]]
		script = script[at[1]:]
		sql.WriteString(before)
		switch token[0] {
		case '\n': // a psql command
		case '-':
			// Sscanf assigns nothing if the comment is of another kind.
			_, _ = fmt.Sscanf(token, "-- TOC entry %d (class %d OID %d)", &number, &id.Class, &id.OID)
			_, _ = fmt.Sscanf(token, "-- Dependencies: %d", &parent)
			if header := entryHeader.FindStringSubmatch(token); header != nil {
				finish()
				name := strings.TrimPrefix(header[3]+"."+header[1], "-.")
				kind, current.Name = header[2], header[2]+" "+name
				current.id, current.ownsID = id, id.Class != 0
				switch {
				case kind == "TABLE ATTACH": // it has the partition's name, but lists no dependency
					current.id = relations[name]
				case id.OID == 0:
					current.id = ids[parent]
				case id.Class == 0: // the row security of a table, or the rows of a materialized view
					current.id.Class = pgClass
				case id.Class == pgClass:
					relations[name] = id
				}
				ids[number], id, parent = current.id, catalogID{}, 0
				if slices.Contains(postDataKinds, kind) {
					section = building
				}
			}
		default:
			var quoted string
			quoted, script, _ = strings.Cut(script, token)
			sql.WriteString(token + quoted + token)
		}
	}
	finish()
	return objects
}

// aclToken matches a quoted name, or a whole GRANT or REVOKE with a list of privileges. The list is the second group.
var aclToken = regexp.MustCompile(`"[^"]*"|(?m)^((?:ALTER DEFAULT PRIVILEGES (?:"[^"]*"|[^";])*? )?(?:GRANT|REVOKE) )([A-Z,]+)( ON (?:"[^"]*"|[^";])*;)`)

// withoutMaintain removes the privilege MAINTAIN of PostgreSQL 17 from pg_dump's statements. It reports whether there was any.
func withoutMaintain(sql string) (_ string, found bool) {
	sql = aclToken.ReplaceAllStringFunc(sql, func(token string) string {
		parts := aclToken.FindStringSubmatch(token)
		privileges := strings.Split(parts[2], ",")
		if !slices.Contains(privileges, "MAINTAIN") {
			return token
		}
		found = true
		if privileges = slices.DeleteFunc(privileges, func(p string) bool { return p == "MAINTAIN" }); len(privileges) == 0 {
			return ""
		}
		return parts[1] + strings.Join(privileges, ",") + parts[3]
	})
	return strings.TrimSpace(sql), found
}

// storedObjects returns the objects of the source that the target has, or will get. It reads part_of through JSON, because
// earlier releases did not create that column.
func (m *Migration) storedObjects(ctx context.Context) ([]object, error) {
	rows, _ := m.target.Query(ctx, `SELECT name, phase, sql, coalesce(to_jsonb(o) ->> 'part_of', '')
		FROM ssmr_migration.objects o WHERE phase NOT LIKE $1 ORDER BY n`, string(after("%")))
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (o object, err error) {
		err = row.Scan(&o.Name, &o.Phase, &o.SQL, &o.table)
		return o, err
	})
}

// storeObjects appends to the stored objects, in the target's open transaction.
func (m *Migration) storeObjects(ctx context.Context, objects []object) error {
	if err := m.target.run(ctx, "ALTER TABLE ssmr_migration.objects ADD COLUMN IF NOT EXISTS part_of text"); err != nil {
		return err
	}
	var names, phases, statements, tables []string
	for _, o := range objects {
		names = append(names, o.Name)
		phases = append(phases, string(o.Phase))
		statements = append(statements, o.SQL)
		tables = append(tables, o.table)
	}
	return m.target.run(ctx, `INSERT INTO ssmr_migration.objects SELECT n + (SELECT coalesce(max(n), 0) FROM ssmr_migration.objects), name, phase, sql, part_of
		FROM unnest($1::text[], $2::text[], $3::text[], $4::text[]) WITH ORDINALITY o (name, phase, sql, part_of, n)`, names, phases, statements, tables)
}

func inPhase(objects []object, p phase) []object {
	return slices.DeleteFunc(slices.Clone(objects), func(o object) bool { return o.Phase != p })
}

var errSchemaChanged = errors.New("the source's schema has changed")

// changedRowsError reports that the stream has rows that were written under another schema.
func changedRowsError(what string) error {
	return failf("%w: %s\nHINT: Rows were written after the change, so undoing it does not help. Use \"ssmr-server migrate abort\" and start again.", errSchemaChanged, what)
}

// compareSchema fails if the source's schema differs from the stored one, or if the stream lacks one of m.tables.
func (m *Migration) compareSchema(ctx context.Context, stored []object) error {
	change, err := m.findChange(ctx, stored)
	if err != nil {
		return err
	}
	return m.checkFollowed(ctx, change)
}

// checkFollowed fails unless change is empty, and all of m.tables are copied and published.
func (m *Migration) checkFollowed(ctx context.Context, change schemaChange) error {
	unpublished, err := m.source.unpublished(ctx, m.tables)
	if err != nil {
		return err
	}
	labels := change.replaced
	for _, t := range m.tables {
		if (t.copiedAt == 0 || slices.Contains(unpublished, t)) && !slices.Contains(labels, t.Label) {
			labels = append(labels, t.Label)
		}
	}
	if len(labels) > 0 {
		return tablesChanged(labels)
	}
	return nil
}

// difference describes an object that was created, dropped or altered.
type difference struct {
	name, table string // as in object
	// before and after are the statements that define the object. They are empty if it does not exist.
	before, after string
}

func (d difference) String() string {
	switch {
	case d.before == "":
		return d.name + " was created"
	case d.after == "":
		return d.name + " was dropped"
	}
	return d.name + " was altered"
}

// definitions returns the statements of the objects by their names. It omits the SET that pg_dump puts before the first object that
// needs it, because that moves between entries.
func definitions(objects []object) map[string]string {
	byName := make(map[string]string)
	for _, o := range objects {
		byName[o.Name] += trailingSettings.ReplaceAllString(o.SQL, "")
	}
	return byName
}

func compareObjects(stored, current []object) (differences []difference) {
	before, after := definitions(stored), definitions(current)
	for _, o := range slices.Concat(current, stored) {
		if before[o.Name] != after[o.Name] {
			differences = append(differences, difference{name: o.Name, table: o.table, before: before[o.Name], after: after[o.Name]})
		}
		after[o.Name] = before[o.Name]
	}
	return differences
}

var trailingSettings = regexp.MustCompile(`(?:\s+SET default_\w+ = \S+;)+$`)

// catalogFingerprint is a cheap query whose result changes with the source's schema, and with its temporary tables.
var catalogFingerprint = func() string {
	var parts []string
	for _, catalog := range []string{"class", "attribute", "attrdef", "constraint", "index", "inherits", "trigger", "policy", "rewrite", "proc", "type", "enum", "sequence", "namespace"} {
		parts = append(parts, "(SELECT sum(xmin::text::bigint) FROM pg_"+catalog+")")
	}
	return "SELECT concat_ws(' ', " + strings.Join(parts, ", ") + ")"
}()
