package pgcatalog

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// defaultTablespace is the OID of pg_default. The OID of pg_global is one higher.
const defaultTablespace = 1663

// utf8 is PostgreSQL's ID of the UTF8 encoding, which all databases use.
const utf8 = 6

// timestampOrNull converts microseconds since 2000-01-01 UTC to a timestamptz. It returns NULL for 0.
func timestampOrNull(at int64) datum.Datum {
	if at == 0 {
		return datum.Null
	}
	return datum.NewTimestampTZ(at)
}

// pgNamespace computes pg_namespace.
func pgNamespace(r *rowEmitter) {
	for _, schema := range r.searchedSchemas("oid", "nspname") {
		e := r.Entry(schema.ID, catalog.SchemaClass)
		r.set("oid", integer(schema.ID))
		r.set("nspname", text(schema.Name))
		r.set("nspowner", integer(e.Owner))
		r.set("nspacl", r.acl(e.ACL))
		if !r.emit() {
			return
		}
	}
}

// pgInitPrivs computes pg_init_privs, which lists the initial privileges on the schemas that every database has.
// pg_dump omits these privileges.
func pgInitPrivs(r *rowEmitter) {
	var initial catalog.Snapshot
	for _, s := range [...]struct {
		schema object.OID
		kind   string
	}{{catalog.CatalogSchema, "i"}, {catalog.PublicSchema, "i"}, {catalog.ServerSchema, "e"}} {
		r.set("objoid", integer(s.schema))
		r.set("classoid", integer(namespaceRelation))
		r.set("privtype", text(s.kind))
		r.set("initprivs", r.acl(initial.Entry(s.schema, catalog.SchemaClass).ACL))
		if !r.emit() {
			return
		}
	}
}

// pgDatabase computes pg_database.
func pgDatabase(r *rowEmitter) { r.eachDatabase(r.database) }

// eachDatabase calls the callback for each database, starting with the current one, until the callback returns
// false.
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

// databaseName returns the name of a database, or "" if it does not exist.
func (s *Source) databaseName(oid object.OID) (found string) {
	s.eachDatabase(func(id object.OID, name string) bool {
		if id == oid {
			found = name
		}
		return found == ""
	})
	return found
}

func (r *rowEmitter) database(oid object.OID, name string) bool {
	e, d := r.Entry(oid, catalog.DatabaseClass), r.Definitions.Get(oid)
	r.set("oid", integer(oid))
	r.set("datname", text(name))
	r.set("datdba", integer(e.Owner))
	r.set("encoding", integer(utf8))
	r.set("datlocprovider", text("c"))
	r.set("datistemplate", datum.NewBool(d.IsTemplate()))
	r.set("datallowconn", datum.NewBool(d == nil || !d.NoConnections))
	r.set("datconnlimit", integer(-1))
	r.set("dattablespace", integer(defaultTablespace))
	r.set("datcollate", text("C"))
	r.set("datctype", text(catalog.UnicodeLocale))
	if d != nil && d.Collation != nil {
		c := d.Collation.Effective()
		if locale := text(c.Locale); c.ICU {
			r.set("datlocprovider", text("i"))
			r.set("daticulocale", locale)
		} else {
			r.set("datcollate", locale)
			r.set("datctype", text(cmp.Or(c.CType, c.Locale)))
		}
	}
	usual := privilege.ACL{
		{Grantee: e.Owner, Grantor: e.Owner, Rights: catalog.DatabaseClass.AllPrivileges()},
		{Grantee: privilege.Public, Grantor: e.Owner, Rights: privilege.Temporary | privilege.Connect},
	}
	if !slices.Equal(e.ACL, usual) {
		r.set("datacl", r.acl(e.ACL))
	}
	return r.emit()
}

// The OIDs of the pseudo-tablespaces that the tables with a default placement share.
const (
	hashTablespace = defaultTablespace + 2
	autoTablespace = defaultTablespace + 3
)

// pgTablespace computes pg_tablespace. It lists PostgreSQL's two standard tablespaces, and pseudo-tablespaces whose
// names describe the placement of tables.
func pgTablespace(r *rowEmitter) {
	pass := func(oid object.OID, name string) bool {
		r.set("oid", integer(oid))
		r.set("spcname", text(name))
		r.set("spcowner", integer(catalog.BootstrapRole))
		return r.emit()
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

// tablespaceOf returns the OID of the pseudo-tablespace that describes a table's placement, or 0 if the placement
// is hidden from the session. Each table with an explicit placement has its own pseudo-tablespace.
func (s *Source) tablespaceOf(t *catalog.Table) object.OID {
	shown := s.shownPlacements()
	if t == nil || t.IsView() || shown == NoPlacements {
		return 0
	}
	if s.placementOptions(t) != nil {
		return t.OID
	}
	switch {
	case shown != AllPlacements:
		return 0
	case t.InSchemaGroup():
		return t.OID
	case t.Placement.IsAuto():
		return autoTablespace
	}
	return hashTablespace
}

// PlacementVisibility selects the tables whose placement the catalog shows to a session.
type PlacementVisibility uint8

// The values of PlacementVisibility. AllPlacements is not the default, because tools that generate DDL would then
// name a tablespace for every table, and those tablespaces do not exist in PostgreSQL.
const (
	ExplicitPlacements PlacementVisibility = iota // only tables with an explicit placement
	NoPlacements
	AllPlacements
)

func (s *Source) shownPlacements() PlacementVisibility {
	if s.Placements == nil {
		return ExplicitPlacements
	}
	return s.Placements()
}

// tablespaceName returns a pseudo-tablespace name that describes a table's placement. psql shows it in the last
// line of \d.
func tablespaceName(t *catalog.Table) string {
	name := t.Placement.Policy
	if columns := t.PlacementOptions()[catalog.GroupOption]; columns != "" {
		name += " by " + columns
	} else if t.InSchemaGroup() {
		name += " with its schema"
	} else if t.Follows() {
		name += " following " + t.FollowOptionValue()
	}
	return name
}

// Setting describes a run-time parameter for pg_settings.
type Setting struct {
	Name, Value, Unit, Category, Description string
	// Context determines who may change the parameter, and Type is the type of its values. Both use PostgreSQL's
	// terms.
	Context, Type string
	Min, Max      string // empty if the parameter is not numeric
	Options       []string
	Boot, Reset   string
	// Source is the origin of the current value, such as "default" or "session".
	Source string
}

// pgSettings computes pg_settings.
func pgSettings(r *rowEmitter) {
	if r.Session.Settings == nil {
		return
	}
	for _, s := range r.Session.Settings() {
		r.set("name", text(s.Name))
		r.set("setting", text(s.Value))
		r.set("unit", textOrNull(s.Unit))
		r.set("category", text(s.Category))
		r.set("short_desc", text(s.Description))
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
		if !r.emit() {
			return
		}
	}
}

// Activity describes a session for pg_stat_activity. Times are in microseconds since 2000-01-01 UTC, and 0 is shown
// as NULL.
type Activity struct {
	PID         int32      `json:"pid"`
	User        string     `json:"user"`         // the present name of the login role; empty if it has been dropped
	Database    string     `json:"database"`     // the name that the client connected with
	DatabaseOID object.OID `json:"database_oid"` // 0 for the cluster's initial database
	Client      string     `json:"client"`       // the client's network address
	TLS         string     `json:"tls"`
	Cipher      string     `json:"cipher"` // empty if the connection is not encrypted
	Application string     `json:"application"`
	Began       int64      `json:"began"`
	// State is "active", "idle", "idle in transaction" or "idle in transaction (aborted)".
	State         string `json:"state"`
	Changed       int64  `json:"changed"` // when State last changed
	Query         string `json:"query"`   // the current or most recent query
	QueryBegan    int64  `json:"query_began"`
	InTransaction int64  `json:"in_transaction"` // transaction start time; 0 outside a transaction
	// WaitType and WaitEvent describe a wait for anything but a lock.
	WaitType  string `json:"wait_type,omitempty"`
	WaitEvent string `json:"wait_event,omitempty"`
	// Transaction is the ID of the current or most recent transaction, as it appears in locks.
	Transaction object.TransactionID `json:"transaction"`
	// Building is the progress of the session's index or constraint build, or nil if none is running.
	Building *BuildProgress `json:"building"`
	// Copying is the progress of the session's COPY, or the zero value if none is running.
	Copying CopyProgress `json:"copying,omitzero"`
	// Job is the progress of the session's job, or the zero value if none is running.
	Job JobProgress `json:"backup,omitzero"`
	// Replication is true for a replication connection. Stream is its state during START_REPLICATION, and otherwise the zero value.
	Replication bool           `json:"replication,omitempty"`
	Stream      StreamProgress `json:"stream,omitzero"`
}

// JobProgress is the progress of a statement that ssmr.jobs lists.
type JobProgress struct {
	Command string `json:"command"` // such as BACKUP
	ID      string `json:"id"`      // the backup's ID or the table's name; empty until it is known
	Phase   string `json:"phase"`
	// Done and Total measure the work of the current phase in Unit, which is "rows" or "bytes". Total is an estimate.
	// Unit is empty if the phase is not measured.
	Unit  string `json:"unit"`
	Done  int64  `json:"done"`
	Total int64  `json:"total"`
}

// BuildProgress is the progress of building an index, or validating a constraint, over existing rows.
type BuildProgress struct {
	Table    uint32 `json:"table"`
	Index    uint32 `json:"index"`   // Table and Index are OIDs
	Command  string `json:"command"` // for example, CREATE INDEX
	Rows     int64  `json:"rows"`
	RowsDone int64  `json:"rows_done"` // Rows is an estimate of the total, or 0 if unknown
	// Others lists the indexes and constraints that the statement builds together with Index.
	Others []object.OID `json:"others,omitempty"`
}

// CopyProgress is the progress of a COPY.
type CopyProgress struct {
	Command string `json:"command"` // COPY FROM or COPY TO
	Table   uint32 `json:"table"`   // the table's OID; 0 when copying a query
	Bytes   int64  `json:"bytes"`
	Rows    int64  `json:"rows"`
}

// setSessionColumns sets the pid, datid and datname columns, which identify a session.
func (r *rowEmitter) setSessionColumns(s *Activity) {
	r.set("pid", integer(s.PID))
	r.set("datid", integer(catalog.DatabaseOrInitial(s.DatabaseOID)))
	r.set("datname", text(s.Database))
}

// sessions returns the sessions of all nodes, ordered by process ID.
func (r *rowEmitter) sessions() (list []Activity) {
	if r.Sessions != nil {
		list, r.err = r.Sessions()
	}
	slices.SortFunc(list, func(a, b Activity) int { return int(a.PID - b.PID) })
	return list
}

// Address splits a connection endpoint into an inet value and a port. Both are NULL if hostPort is not a TCP
// address.
func Address(hostPort string) (addr, port datum.Datum) {
	at, err := netip.ParseAddrPort(hostPort)
	if err != nil {
		return datum.Null, datum.Null
	}
	addr, _ = datum.ParseText(at.Addr().Unmap().WithZone("").String(), datum.Inet, nil)
	return addr, integer(at.Port())
}

// pgStatSSL computes pg_stat_ssl.
func pgStatSSL(r *rowEmitter) {
	for _, s := range r.sessions() {
		r.set("pid", integer(s.PID))
		if r.mayMonitor(r.Role(s.User)) {
			r.set("ssl", datum.NewBool(s.TLS != ""))
			r.set("version", textOrNull(s.TLS))
			r.set("cipher", textOrNull(s.Cipher))
		}
		if !r.emit() {
			return
		}
	}
}

// pgStatGSSAPI computes pg_stat_gssapi. No session uses GSSAPI.
func pgStatGSSAPI(r *rowEmitter) {
	for _, s := range r.sessions() {
		r.set("pid", integer(s.PID))
		r.set("gss_authenticated", no)
		r.set("encrypted", no)
		if !r.emit() {
			return
		}
	}
}

// pgTimezoneNames computes pg_timezone_names.
func pgTimezoneNames(r *rowEmitter) {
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
		if !r.emit() {
			return
		}
	}
}

// pgTimezoneAbbrevs computes pg_timezone_abbrevs.
func pgTimezoneAbbrevs(r *rowEmitter) {
	if r.Now == nil {
		return
	}
	for _, a := range datum.Abbreviations(r.Now()) {
		r.set("abbrev", text(a.Name))
		r.set("utc_offset", datum.NewInterval(datum.IntervalValue{Micros: a.Offset.Microseconds()}))
		r.set("is_dst", datum.NewBool(a.Daylight))
		if !r.emit() {
			return
		}
	}
}

// pgStatProgressCreateIndex computes pg_stat_progress_create_index.
func pgStatProgressCreateIndex(r *rowEmitter) {
	for _, s := range r.sessions() {
		b := s.Building
		if b == nil {
			continue
		}
		r.setSessionColumns(&s)
		if r.mayMonitor(r.Role(s.User)) {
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
		if !r.emit() {
			return
		}
	}
}

// pgStatProgressCopy computes pg_stat_progress_copy. Rows excluded by a WHERE clause are not counted.
func pgStatProgressCopy(r *rowEmitter) {
	for _, s := range r.sessions() {
		c := &s.Copying
		if c.Command == "" {
			continue
		}
		r.setSessionColumns(&s)
		if r.mayMonitor(r.Role(s.User)) {
			r.set("relid", integer(c.Table))
			r.set("command", text(c.Command))
			r.set("type", text("PIPE"))
			r.set("bytes_processed", integer(c.Bytes))
			r.set("bytes_total", integer(0))
			r.set("tuples_processed", integer(c.Rows))
		}
		if !r.emit() {
			return
		}
	}
}

// pgStatActivity computes pg_stat_activity. It shows the details of a session only if the current role may monitor
// that session's role.
func pgStatActivity(r *rowEmitter) {
	sessions := r.sessions()
	awaited := r.awaitedLocks(sessions)
	for _, s := range sessions {
		role := r.Role(s.User)
		r.setSessionColumns(&s)
		if s.User != "" {
			r.set("usename", text(s.User))
		}
		if role != nil {
			r.set("usesysid", integer(role.ID))
		}
		r.set("application_name", text(s.Application))
		if r.mayMonitor(role) {
			addr, port := Address(s.Client)
			r.set("client_addr", addr)
			r.set("client_port", port)
			r.set("backend_start", timestampOrNull(s.Began))
			r.set("xact_start", timestampOrNull(s.InTransaction))
			r.set("query_start", timestampOrNull(s.QueryBegan))
			r.set("state_change", timestampOrNull(s.Changed))
			r.set("state", text(s.State))
			if kind := awaited[s.PID]; kind != "" {
				s.WaitType, s.WaitEvent = "Lock", kind
			}
			if s.WaitEvent != "" && s.State == activeState {
				r.set("wait_event_type", text(s.WaitType))
				r.set("wait_event", text(s.WaitEvent))
			}
			r.set("query", text(s.Query))
			if r.set("backend_type", text("client backend")); s.Replication {
				r.set("backend_type", text("walsender"))
			}
		} else {
			r.set("query", text(hiddenQuery))
		}
		if !r.emit() {
			return
		}
	}
}
