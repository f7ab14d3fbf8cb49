package pgcatalog

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// defaultTablespace is the number of pg_default. That of pg_global follows.
const defaultTablespace = 1663

// utf8 is the number of the encoding that all databases have.
const utf8 = 6

// micros is a time in microseconds since 2000-01-01 UTC; NULL for 0.
func micros(at int64) datum.Datum {
	if at == 0 {
		return datum.Null
	}
	return datum.NewTimestampTZ(at)
}

// pgNamespace is pg_namespace.
func pgNamespace(r *rows) {
	for _, schema := range r.Schemas {
		e := r.Entry(schema.ID, catalog.SchemaClass)
		r.set("oid", integer(schema.ID))
		r.set("nspname", text(schema.Name))
		r.set("nspowner", integer(e.Owner))
		r.set("nspacl", r.acl(e.ACL))
		if !r.pass() {
			return
		}
	}
}

// pgInitPrivs is pg_init_privs: the privileges on schemas that every database begins with. pg_dump leaves
// them out.
func pgInitPrivs(r *rows) {
	var initial catalog.Snapshot
	for _, s := range [...]struct {
		schema object.OID
		kind   string
	}{{catalog.CatalogSchema, "i"}, {catalog.PublicSchema, "i"}, {catalog.ServerSchema, "e"}} {
		r.set("objoid", integer(s.schema))
		r.set("classoid", integer(namespaceRelation))
		r.set("privtype", text(s.kind))
		r.set("initprivs", r.acl(initial.Entry(s.schema, catalog.SchemaClass).ACL))
		if !r.pass() {
			return
		}
	}
}

// pgDatabase is pg_database.
func pgDatabase(r *rows) { r.eachDatabase(r.database) }

// eachDatabase calls pass with all databases, that of the session first, until it returns false.
func (s *Source) eachDatabase(pass func(object.OID, string) bool) {
	if !pass(s.DatabaseOID(), s.Database) {
		return
	}
	if s.DatabaseOID() != catalog.Database && !pass(catalog.Database, s.FirstDatabase) {
		return
	}
	for _, d := range s.Databases() {
		if d.OID != s.DatabaseOID() && !pass(d.OID, d.Name) {
			return
		}
	}
}

// databaseName is the name of a database; empty if there is none.
func (s *Source) databaseName(oid object.OID) (found string) {
	s.eachDatabase(func(id object.OID, name string) bool {
		if id == oid {
			found = name
		}
		return found == ""
	})
	return found
}

func (r *rows) database(oid object.OID, name string) bool {
	e := r.Entry(oid, catalog.DatabaseClass)
	r.set("oid", integer(oid))
	r.set("datname", text(name))
	r.set("datdba", integer(e.Owner))
	r.set("encoding", integer(utf8))
	r.set("datlocprovider", text("c"))
	r.set("datistemplate", datum.NewBool(name == catalog.TemplateDatabase))
	r.set("datallowconn", yes)
	r.set("datconnlimit", integer(-1))
	r.set("dattablespace", integer(defaultTablespace))
	r.set("datcollate", text("C"))
	r.set("datctype", text("C"))
	usual := privilege.List{
		{Grantee: e.Owner, Grantor: e.Owner, Rights: catalog.DatabaseClass.All()},
		{Grantee: privilege.Public, Grantor: e.Owner, Rights: privilege.Temporary | privilege.Connect},
	}
	if !slices.Equal(e.ACL, usual) {
		r.set("datacl", r.acl(e.ACL))
	}
	return r.pass()
}

// hashTablespace is the number of the tablespace of all tables that do not say how they are placed.
const hashTablespace = defaultTablespace + 2

// pgTablespace is pg_tablespace: PostgreSQL's own two, and those that tell how tables are placed.
func pgTablespace(r *rows) {
	pass := func(oid object.OID, name string) bool {
		r.set("oid", integer(oid))
		r.set("spcname", text(name))
		r.set("spcowner", integer(catalog.BootstrapRole))
		return r.pass()
	}
	if !pass(defaultTablespace, "pg_default") || !pass(defaultTablespace+1, "pg_global") {
		return
	}
	passed := map[object.OID]bool{0: true}
	for _, c := range r.tables() {
		if oid := r.tablespaceOf(c.table); !passed[oid] {
			if passed[oid] = true; !pass(oid, tablespaceName(c.table)) {
				return
			}
		}
	}
}

// tablespaceOf is the number of a table's tablespace; 0 where the session is not shown how it is placed. A table that
// says how has one of its own.
func (s *Source) tablespaceOf(t *catalog.Table) object.OID {
	shown := s.shownPlacements()
	if t == nil || t.IsView() || shown == NoPlacements {
		return 0
	}
	if options := placementOptions(t); !options.IsNull() {
		return t.OID
	}
	if shown == AllPlacements {
		return hashTablespace
	}
	return 0
}

// Placements says of which tables a session is shown how they are placed.
type Placements uint8

// The choices. Tools that write definitions would name the tablespace of each table, which PostgreSQL does not have.
const (
	ChosenPlacements Placements = iota // of those that say it
	NoPlacements
	AllPlacements
)

func (s *Source) shownPlacements() Placements {
	if s.Placements == nil {
		return ChosenPlacements
	}
	return s.Placements()
}

// tablespaceName says how a table is placed, for the last line of psql's \d.
func tablespaceName(t *catalog.Table) string {
	name := t.Placement.Policy
	if columns := t.PlacementOptions()[catalog.GroupOption]; columns != "" {
		name += " by " + columns
	}
	return name
}

// Setting is a run-time parameter, as pg_settings has it.
type Setting struct {
	Name, Value, Unit, Category, About string
	// Context says who may change it, and Type what its values are, in PostgreSQL's words.
	Context, Type string
	Min, Max      string // empty: it is no number
	Options       []string
	Boot, Reset   string
	// Source is where the value comes from: "default", "session", ...
	Source string
}

// pgSettings is pg_settings.
func pgSettings(r *rows) {
	if r.Session.Settings == nil {
		return
	}
	for _, s := range r.Session.Settings() {
		r.set("name", text(s.Name))
		r.set("setting", text(s.Value))
		r.set("unit", textOrNull(s.Unit))
		r.set("category", text(s.Category))
		r.set("short_desc", text(s.About))
		r.set("context", text(s.Context))
		r.set("vartype", text(s.Type))
		r.set("source", text(s.Source))
		r.set("min_val", textOrNull(s.Min))
		r.set("max_val", textOrNull(s.Max))
		if len(s.Options) > 0 {
			list := make([]datum.Datum, len(s.Options))
			for i, o := range s.Options {
				list[i] = text(o)
			}
			r.set("enumvals", datum.NewArray(datum.Text, list))
		}
		r.set("boot_val", text(s.Boot))
		r.set("reset_val", text(s.Reset))
		r.set("pending_restart", no)
		if !r.pass() {
			return
		}
	}
}

// Activity is a session, as pg_stat_activity has it. Its times are microseconds since 2000-01-01 UTC; 0 is NULL.
type Activity struct {
	PID         int32      `json:"pid"`
	User        string     `json:"user"`
	Database    string     `json:"database"`     // as the client has named it
	DatabaseOID object.OID `json:"database_oid"` // 0: the first one
	Client      string     `json:"client"`       // its address
	TLS         string     `json:"tls"`
	Cipher      string     `json:"cipher"` // empty: it is not encrypted
	Application string     `json:"application"`
	Began       int64      `json:"began"`
	// State is "active", "idle", "idle in transaction" or "idle in transaction (aborted)".
	State         string `json:"state"`
	Changed       int64  `json:"changed"` // the state
	Query         string `json:"query"`   // that is executed, or was last
	QueryBegan    int64  `json:"query_began"`
	InTransaction int64  `json:"in_transaction"` // since when; zero: it is in none
	// Transaction is the one that it is in, or was last, as locks name it.
	Transaction object.TransactionID `json:"transaction"`
	// Building is the index or the constraint that the session is building; nil: none.
	Building *Building `json:"building"`
	// Copying is the COPY that it executes; zero: none.
	Copying Copying `json:"copying,omitzero"`
}

// Building tells how far a session is with building an index, or checking a constraint, over rows that there are.
type Building struct {
	Table    uint32 `json:"table"`
	Index    uint32 `json:"index"`   // their numbers
	Command  string `json:"command"` // CREATE INDEX
	Rows     int64  `json:"rows"`
	RowsDone int64  `json:"rows_done"` // Rows is about right; 0: it is not known
}

// Copying tells how far a COPY is.
type Copying struct {
	Command string `json:"command"` // COPY FROM or COPY TO
	Table   uint32 `json:"table"`   // its number; 0 for a query
	Bytes   int64  `json:"bytes"`
	Rows    int64  `json:"rows"`
}

// ofSession sets the columns that say which session a row is about.
func (r *rows) ofSession(s *Activity) {
	r.set("pid", integer(s.PID))
	r.set("datid", integer(cmp.Or(s.DatabaseOID, catalog.Database)))
	r.set("datname", text(s.Database))
}

// sessions are those of all nodes, by their process ids.
func (r *rows) sessions() (list []Activity) {
	if r.Sessions != nil {
		list, r.err = r.Sessions()
	}
	slices.SortFunc(list, func(a, b Activity) int { return int(a.PID - b.PID) })
	return list
}

// Address is an end of a connection as an inet and a port; both are NULL where it is none of TCP.
func Address(hostPort string) (addr, port datum.Datum) {
	at, err := netip.ParseAddrPort(hostPort)
	if err != nil {
		return datum.Null, datum.Null
	}
	addr, _ = datum.ParseText(at.Addr().Unmap().WithZone("").String(), datum.Inet, nil)
	return addr, integer(at.Port())
}

// pgStatSSL is pg_stat_ssl.
func pgStatSSL(r *rows) {
	for _, s := range r.sessions() {
		r.set("pid", integer(s.PID))
		if r.mayWatch(r.Role(s.User)) {
			r.set("ssl", datum.NewBool(s.TLS != ""))
			r.set("version", textOrNull(s.TLS))
			r.set("cipher", textOrNull(s.Cipher))
		}
		if !r.pass() {
			return
		}
	}
}

// pgStatGSSAPI is pg_stat_gssapi: no session uses it.
func pgStatGSSAPI(r *rows) {
	for _, s := range r.sessions() {
		r.set("pid", integer(s.PID))
		r.set("gss_authenticated", no)
		r.set("encrypted", no)
		if !r.pass() {
			return
		}
	}
}

// pgTimezoneNames is pg_timezone_names.
func pgTimezoneNames(r *rows) {
	if r.Now == nil {
		return
	}
	now := r.Now()
	for _, zone := range datum.Zones() {
		at := now.In(zone)
		abbrev, offset := at.Zone()
		r.set("name", text(zone.String()))
		r.set("abbrev", text(abbrev))
		r.set("utc_offset", datum.NewInterval(datum.IntervalValue{Micros: int64(offset) * 1e6}))
		r.set("is_dst", datum.NewBool(at.IsDST()))
		if !r.pass() {
			return
		}
	}
}

// pgTimezoneAbbrevs is pg_timezone_abbrevs.
func pgTimezoneAbbrevs(r *rows) {
	if r.Now == nil {
		return
	}
	for _, a := range datum.Abbreviations(r.Now()) {
		r.set("abbrev", text(a.Name))
		r.set("utc_offset", datum.NewInterval(datum.IntervalValue{Micros: a.Offset.Microseconds()}))
		r.set("is_dst", datum.NewBool(a.Daylight))
		if !r.pass() {
			return
		}
	}
}

// pgStatProgressCreateIndex is pg_stat_progress_create_index.
func pgStatProgressCreateIndex(r *rows) {
	for _, s := range r.sessions() {
		b := s.Building
		if b == nil {
			continue
		}
		r.ofSession(&s)
		if r.mayWatch(r.Role(s.User)) {
			r.set("relid", integer(b.Table))
			r.set("index_relid", integer(b.Index))
			r.set("command", text(b.Command))
			r.set("phase", text("building index"))
			r.set("tuples_total", datum.NewInt(max(b.Rows, b.RowsDone)))
			r.set("tuples_done", datum.NewInt(b.RowsDone))
			for _, none := range [...]string{"lockers_total", "lockers_done", "current_locker_pid", "blocks_total", "blocks_done", "partitions_total", "partitions_done"} {
				r.set(none, datum.NewInt(0))
			}
		}
		if !r.pass() {
			return
		}
	}
}

// pgStatProgressCopy is pg_stat_progress_copy. Nobody counts the rows that WHERE leaves out.
func pgStatProgressCopy(r *rows) {
	for _, s := range r.sessions() {
		c := &s.Copying
		if c.Command == "" {
			continue
		}
		r.ofSession(&s)
		if r.mayWatch(r.Role(s.User)) {
			r.set("relid", integer(c.Table))
			r.set("command", text(c.Command))
			r.set("type", text("PIPE"))
			r.set("bytes_processed", integer(c.Bytes))
			r.set("bytes_total", integer(0))
			r.set("tuples_processed", integer(c.Rows))
		}
		if !r.pass() {
			return
		}
	}
}

// pgStatActivity is pg_stat_activity. What others do is shown to those who may know it.
func pgStatActivity(r *rows) {
	for _, s := range r.sessions() {
		role := r.Role(s.User)
		r.ofSession(&s)
		r.set("usename", text(s.User))
		if role != nil {
			r.set("usesysid", integer(role.ID))
		}
		r.set("application_name", text(s.Application))
		if r.mayWatch(role) {
			addr, port := Address(s.Client)
			r.set("client_addr", addr)
			r.set("client_port", port)
			r.set("backend_start", micros(s.Began))
			r.set("xact_start", micros(s.InTransaction))
			r.set("query_start", micros(s.QueryBegan))
			r.set("state_change", micros(s.Changed))
			r.set("state", text(s.State))
			r.set("query", text(s.Query))
			r.set("backend_type", text("client backend"))
		} else {
			r.set("query", text(hiddenQuery))
		}
		if !r.pass() {
			return
		}
	}
}
