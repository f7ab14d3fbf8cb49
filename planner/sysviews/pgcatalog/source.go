package pgcatalog

import (
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// Source is the input from which the system relations are computed: one catalog snapshot, as seen by one session.
type Source struct {
	*SnapshotIndex
	Session
}

// Session holds the session state that the system relations and functions need, and callbacks for data that is not
// in the catalog.
type Session struct {
	// Actor is the role whose privileges are checked. If it is nil, everything is allowed.
	Actor *catalog.Actor
	// Path is the schema search path, including pg_catalog.
	Path     []object.OID
	Database string
	// FirstDatabase is the name of the cluster's initial database, which was not made by CREATE DATABASE. Sessions
	// in other databases need it.
	FirstDatabase string
	// Access holds the node's client authentication rules, for pg_hba_file_rules.
	Access auth.Rules
	// Settings returns the run-time parameters, for pg_settings.
	Settings func() []Setting
	// Cursors and Prepared return the session's cursors and prepared statements, for pg_cursors and
	// pg_prepared_statements.
	Cursors  func() []Cursor
	Prepared func() []PreparedStatement
	// Size returns the number of rows in a table and their size in bytes, as reported by the partitions. It is nil
	// if sizes are not available.
	Size func(object.TableID) (objects, bytes int64, err error)
	// Statistics returns the statistics of a table, or nil if the table has none. The function itself is nil if
	// statistics are not available at all.
	Statistics func(*catalog.Table) *statistics.Table
	// StatisticsSummary is a cheaper Statistics whose result has no values.
	StatisticsSummary func(*catalog.Table) *statistics.Table
	// UnanalyzedChanges returns the number of rows that have changed since a table was sampled. It may be nil.
	UnanalyzedChanges func(table object.OID) int64
	// LastValue returns the last value that a sequence has generated, or NULL if it has generated none. The
	// function is nil if these values are not available.
	LastValue func(sequence object.OID) (datum.Datum, error)
	// Sessions returns the sessions of all nodes, for pg_stat_activity. AdvisoryLocks returns the advisory locks,
	// for pg_locks.
	Sessions      func() ([]Activity, error)
	AdvisoryLocks func() ([]advisory.LockInfo, error)
	// ReplicationSlots returns the slots of all databases. It is nil if they are not available.
	ReplicationSlots func() ([]ReplicationSlot, error)
	// LockState returns the table and row locks. It is nil if they are not available.
	LockState func() (LockState, error)
	// AvailableLocks returns those of all locks that can be listed without a long wait. It may be nil.
	AvailableLocks func() ([]advisory.LockInfo, []TableLock)
	// Deparse prints a stored text with the names of source. If pretty is true, the text is the query of a view, and is spelled
	// as in PostgreSQL if possible.
	Deparse func(source *Source, text catalog.StoredText, pretty bool) (string, error)
	// ViewColumns returns the columns of a view's query, with the table columns that they come from. It may be nil.
	ViewColumns func(snap *catalog.Snapshot, view *catalog.Table) ([]session.Column, error)
	// Placements selects the tables whose placement the session sees. If it is nil, ExplicitPlacements applies.
	Placements func() PlacementVisibility
	// Now returns the time for which pg_timezone_names and pg_timezone_abbrevs are computed. If it is nil, both are
	// empty.
	Now func() time.Time
	// Usage holds this node's statement statistics, for pg_stat_statements. It is nil if they are not collected.
	Usage *usage.StatementStats
	// Counters returns the cumulative statistics of a database's tables and indexes, or of all databases if the argument is 0.
	// If it is nil, all counters are 0.
	Counters func(database object.OID) (counters.Totals, error)
	// Started is the time at which the node started, as datum.Micros returns it.
	Started int64
}

// classRow is a row of pg_class: a table, view, index, sequence, composite type or system relation.
type classRow struct {
	oid        uint32
	schema     object.OID
	name       string
	kind       byte
	table      *catalog.Table      // the table or view itself, or an index's table; otherwise nil
	index      *catalog.Index      // set for indexes, except for the primary key's index
	definition *catalog.Definition // set for sequences and composite types
	system     *systemRelation
}

// The kinds of relations, as in pg_class.relkind.
const (
	tableKind     = 'r'
	viewKind      = 'v'
	matviewKind   = 'm'
	indexKind     = 'i'
	sequenceKind  = 'S'
	compositeKind = 'c'
)

// subobjectNumber identifies an object that belongs to a table but has no OID in ssmr's catalog, such as a check
// constraint.
type subobjectNumber uint32

// These numbers identify the objects that belong to a table, and are used to derive their OIDs from the table's. Check
// constraints, column defaults and row security policies are numbered by their position in the table,
// starting at firstCheck, firstDefault and firstPolicy.
const (
	keyIndex subobjectNumber = iota
	keyConstraint
	viewRule
	firstCheck subobjectNumber = 16
	// firstTrigger leaves room for as many check constraints as a table can reasonably have.
	firstTrigger subobjectNumber = 1536
	// firstDefault leaves room for catalog.MaxTriggers triggers.
	firstDefault subobjectNumber = 2048
	// firstPolicy leaves room for the defaults of the maximum number of columns.
	firstPolicy subobjectNumber = 3700
)

// partBits is the number of bits that a subobjectNumber occupies in an OID.
const partBits = 12

// partOID derives the OID of a table part from the table's OID. The result is at least 2^30, a range that is never
// assigned to other objects. Tables whose OIDs differ by a multiple of 2^18 get the same part OIDs, which affects
// only lookups by those OIDs.
func partOID(t *catalog.Table, p subobjectNumber) uint32 { return p.of(uint32(t.OID)) }

// KeyIndexOID returns the OID of the index of a table's primary key, which is derived from the table's OID.
func KeyIndexOID(table object.OID) object.OID { return object.OID(keyIndex.of(uint32(table))) }

// of is like partOID, but takes the OID of the relation.
func (p subobjectNumber) of(class uint32) uint32 {
	return 1<<30 | (class<<partBits|uint32(p))&(1<<30-1)
}
