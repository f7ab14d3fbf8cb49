package pgcatalog

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// The OIDs of pg_publication, pg_publication_rel and pg_publication_namespace.
const (
	publicationRelation     = 6104
	publishedTableRelation  = 6106
	publishedSchemaRelation = 6237
)

// pgPublication computes pg_publication.
func pgPublication(r *rowEmitter) {
	for _, d := range r.Publications() {
		p := d.Publication
		r.set("oid", integer(d.OID))
		r.set("pubname", text(d.Name))
		r.set("pubowner", integer(r.Entry(d.OID, d.Class).Owner))
		r.set("puballtables", datum.NewBool(p.AllTables))
		r.set("pubinsert", datum.NewBool(p.Events&catalog.InsertEvent != 0))
		r.set("pubupdate", datum.NewBool(p.Events&catalog.UpdateEvent != 0))
		r.set("pubdelete", datum.NewBool(p.Events&catalog.DeleteEvent != 0))
		r.set("pubtruncate", datum.NewBool(p.Events&catalog.TruncateEvent != 0))
		r.set("pubviaroot", datum.NewBool(p.ViaRoot))
		if !r.emit() {
			return
		}
	}
}

// memberOID derives the OID of a publication's member from its position. See partOID. pg_dump needs these OIDs to be distinct,
// so a publication with more members than a table can have parts continues in another range.
func memberOID(d *catalog.Definition, i int) uint32 {
	return subobjectNumber(i%(1<<partBits)).of(uint32(d.OID)) + uint32(i>>partBits)<<30
}

// publicationsWithMember returns the publications that may have a member with the given OID.
func (s *Source) publicationsWithMember(oid uint32) []*catalog.Definition {
	if oid>>30 == 0 {
		return nil
	}
	const ownerBits = 1<<30 - 1<<partBits
	return slices.DeleteFunc(s.Publications(), func(d *catalog.Definition) bool { return memberOID(d, 0)&ownerBits != oid&ownerBits })
}

// publicationDependencies returns the dependencies of a publication's members. Without them, a parallel pg_restore may add a
// member before the publication exists.
func (s *Source) publicationDependencies(d *catalog.Definition) (list []dependency) {
	p, publication := s.LiveMembers(d.Publication), uint32(d.OID)
	for i, m := range p.Tables {
		oid := memberOID(d, i)
		list = append(list, dependency{publishedTableRelation, oid, 0, publicationRelation, publication, 0, "a"},
			dependency{publishedTableRelation, oid, 0, classRelation, uint32(m.Table), 0, "a"})
		list = append(list, columnDependencies(publishedTableRelation, oid, uint32(m.Table), m.Columns, "n")...)
	}
	for i, schema := range p.Schemas {
		oid := memberOID(d, len(d.Publication.Tables)+i)
		list = append(list, dependency{publishedSchemaRelation, oid, 0, publicationRelation, publication, 0, "a"},
			dependency{publishedSchemaRelation, oid, 0, namespaceRelation, uint32(schema), 0, "a"})
	}
	return list
}

// identifyPublication describes a publication.
func (s *Source) identifyPublication(oid uint32) objectIdentity {
	if d := s.Definitions.Get(object.OID(oid)); s.HasPublication(d) {
		return identifyShared("publication", d.Name)
	}
	return objectIdentity{kind: "publication"}
}

// identifyPublishedTable describes a row of pg_publication_rel.
func (s *Source) identifyPublishedTable(oid uint32) objectIdentity {
	x := objectIdentity{kind: "publication relation"}
	for _, d := range s.publicationsWithMember(oid) {
		for i, m := range s.LiveMembers(d.Publication).Tables {
			if memberOID(d, i) == oid {
				return x.asMember(s.identifyClass(s.class(uint32(m.Table)), 0), d)
			}
		}
	}
	return x
}

// identifyPublishedSchema describes a row of pg_publication_namespace.
func (s *Source) identifyPublishedSchema(oid uint32) objectIdentity {
	x := objectIdentity{kind: "publication namespace"}
	for _, d := range s.publicationsWithMember(oid) {
		for i, schema := range s.LiveMembers(d.Publication).Schemas {
			if memberOID(d, len(d.Publication.Tables)+i) == oid {
				return x.asMember(identifyShared("schema", s.SchemaName(schema)), d)
			}
		}
	}
	return x
}

// asMember completes x as the membership of a table or schema in a publication.
func (x objectIdentity) asMember(member objectIdentity, publication *catalog.Definition) objectIdentity {
	x.identity = member.identity + " in publication " + publication.Name
	x.description = "publication of " + member.description + " in publication " + publication.Name
	return x
}

// pgPublicationRel computes pg_publication_rel.
func pgPublicationRel(r *rowEmitter) {
	for _, d := range r.Publications() {
		for i, m := range r.LiveMembers(d.Publication).Tables {
			r.set("oid", integer(memberOID(d, i)))
			r.set("prpubid", integer(d.OID))
			r.set("prrelid", integer(m.Table))
			r.set("prattrs", attnumVector(r.TableByOID(m.Table), m.Columns))
			if !r.emit() {
				return
			}
		}
	}
}

// pgPublicationNamespace computes pg_publication_namespace.
func pgPublicationNamespace(r *rowEmitter) {
	for _, d := range r.Publications() {
		for i, schema := range r.LiveMembers(d.Publication).Schemas {
			r.set("oid", integer(memberOID(d, len(d.Publication.Tables)+i)))
			r.set("pnpubid", integer(d.OID))
			r.set("pnnspid", integer(schema))
			if !r.emit() {
				return
			}
		}
	}
}

// attnumVector returns a column list as an int2vector, or NULL if there is none.
func attnumVector(t *catalog.Table, columns []int) datum.Datum {
	if columns == nil {
		return datum.Null
	}
	return datum.NewCatalogVector(datum.Int2Vector, attributeNumbers(t, columns))
}

// publishedTables returns all tables that a publication includes.
func (s *Source) publishedTables(p *catalog.Publication) (list []catalog.PublishedTable) {
	p = s.LiveMembers(p)
	for _, schema := range s.schemas() {
		if !p.AllTables && !slices.Contains(p.Schemas, schema.ID) {
			continue
		}
		for _, t := range s.TablesIn(schema.ID) {
			if s.Publishable(t) {
				list = append(list, catalog.PublishedTable{Table: t.OID})
			}
		}
	}
	list = append(slices.DeleteFunc(slices.Clone(p.Tables), func(m catalog.PublishedTable) bool {
		return slices.Contains(p.Schemas, s.TableByOID(m.Table).Schema)
	}), list...)
	return s.withSubtables(p, list)
}

// withSubtables replaces the divided tables in a publication's list with the subtables that hold their rows. With
// publish_via_partition_root, it removes those subtables instead.
func (s *Source) withSubtables(p *catalog.Publication, listed []catalog.PublishedTable) (list []catalog.PublishedTable) {
	for _, m := range listed {
		switch t := s.TableByOID(m.Table); {
		case s.PublishedRoot(p, t) != nil:
		case t.Division == nil || p.ViaRoot:
			list = append(list, m)
		default:
			for _, sub := range s.Descendants(t) {
				if columns, ok := s.Publishes(p, sub); ok {
					list = append(list, catalog.PublishedTable{Table: sub.OID, Columns: columns})
				}
			}
		}
	}
	return list
}

// pgPublicationTables computes pg_publication_tables.
func pgPublicationTables(r *rowEmitter) {
	for _, d := range r.Publications() {
		if r.rejects("pubname", text(d.Name)) {
			continue
		}
		for _, m := range r.publishedTables(d.Publication) {
			t := r.TableByOID(m.Table)
			var names []datum.Datum
			for i := range t.Columns {
				if c := &t.Columns[i]; !c.Hidden && !c.Dropped && (m.Columns == nil || slices.Contains(m.Columns, i)) {
					names = append(names, text(c.Name))
				}
			}
			r.set("pubname", text(d.Name))
			r.set("schemaname", text(r.SchemaName(t.Schema)))
			r.set("tablename", text(t.Name))
			r.set("attnames", datum.NewArray(datum.Name, names))
			if !r.emit() {
				return
			}
		}
	}
}

// publicationTablesColumn returns the function that computes one output column of pg_get_publication_tables, as an array.
func publicationTablesColumn(elem datum.Type, value func(t *catalog.Table, columns []int) datum.Datum) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		d := s.Publication(a[0].Text())
		if d == nil {
			return datum.Null, pgerror.New(pgerror.UndefinedObject, "publication \"%s\" does not exist", a[0].Text())
		}
		var values []datum.Datum
		for _, m := range s.publishedTables(d.Publication) {
			values = append(values, value(s.TableByOID(m.Table), m.Columns))
		}
		return datum.NewArray(elem, values), nil
	}
}

// identityIndex returns the OID of the index that is the table's replica identity, or 0 if there is none.
func identityIndex(t *catalog.Table) object.OID {
	switch columns, x := t.IdentityKey(); {
	case columns == nil:
		return 0
	case x != nil:
		return x.OID
	}
	return KeyIndexOID(t.OID)
}

// replicaIdentityIndex implements pg_get_replica_identity_index.
func replicaIdentityIndex(s *Source, a []datum.Datum) (datum.Datum, error) {
	if t := s.table(object.OID(oidOf(a[0]))); t != nil && identityIndex(t) != 0 {
		return integer(identityIndex(t)), nil
	}
	return datum.Null, nil
}

// ReplicationSlot describes a slot for pg_replication_slots.
type ReplicationSlot struct {
	Name, Plugin            string
	Database                object.OID // 0 for the initial database
	Temporary, Active, Lost bool
	PID                     int32
	Confirmed               uint64 // an LSN, or 0 while the slot is being created
	Restart                 uint64 // an LSN before all unconfirmed changes, or 0 like Confirmed
	SafeBytes               int64  // by which the change log can grow before it invalidates a consumer
}

func lsnOrNull(lsn uint64) datum.Datum {
	if lsn == 0 {
		return datum.Null
	}
	return datum.NewLSN(lsn)
}

// pgReplicationSlots computes pg_replication_slots.
func pgReplicationSlots(r *rowEmitter) {
	var slots []ReplicationSlot
	if r.ReplicationSlots != nil {
		slots, r.err = r.ReplicationSlots()
	}
	for _, s := range slots {
		r.set("slot_name", text(s.Name))
		r.set("plugin", text(s.Plugin))
		r.set("slot_type", text("logical"))
		r.set("datoid", integer(catalog.DatabaseOrInitial(s.Database)))
		if d := r.Definitions.Get(s.Database); d != nil {
			r.set("database", text(d.Name))
		} else if s.Database == r.Snapshot.Database {
			r.set("database", text(r.Session.Database))
		} else if s.Database == 0 {
			r.set("database", text(r.FirstDatabase))
		}
		r.set("temporary", datum.NewBool(s.Temporary))
		if r.set("active", datum.NewBool(s.Active)); s.Active {
			r.set("active_pid", integer(s.PID))
		}
		r.set("confirmed_flush_lsn", lsnOrNull(s.Confirmed))
		if r.set("wal_status", text("lost")); !s.Lost {
			r.set("wal_status", text("reserved"))
			r.set("restart_lsn", lsnOrNull(s.Restart))
			r.set("safe_wal_size", integer(s.SafeBytes))
		}
		r.set("two_phase", datum.NewBool(false))
		if !r.emit() {
			return
		}
	}
}

// StreamProgress is the state of a replication stream.
type StreamProgress struct {
	State string `json:"state"` // "catchup" or "streaming"
	Sent  uint64 `json:"sent"`  // an LSN
	// Written, Flushed and Applied are the LSNs in the client's last status update. Replied is the time of that update, and Clock
	// is the same time as an LSN.
	Written uint64 `json:"written"`
	Flushed uint64 `json:"flushed"`
	Applied uint64 `json:"applied"`
	Replied int64  `json:"replied"`
	Clock   uint64 `json:"clock"`
}

// pgStatReplication computes pg_stat_replication.
func pgStatReplication(r *rowEmitter) {
	for _, s := range r.sessions() {
		p, role := s.Stream, r.Role(s.User)
		if p.State == "" {
			continue
		}
		r.set("pid", integer(s.PID))
		if r.set("usename", text(s.User)); role != nil {
			r.set("usesysid", integer(role.ID))
		}
		if r.set("application_name", text(s.Application)); r.mayMonitor(role) {
			addr, port := Address(s.Client)
			r.set("client_addr", addr)
			r.set("client_port", port)
			r.set("backend_start", timestampOrNull(s.Began))
			r.set("state", text(p.State))
			r.set("sent_lsn", lsnOrNull(p.Sent))
			for stage, lsn := range map[string]uint64{"write": p.Written, "flush": p.Flushed, "replay": p.Applied} {
				if r.set(stage+"_lsn", lsnOrNull(lsn)); lsn != 0 { // LSNs count nanoseconds
					r.set(stage+"_lag", datum.NewInterval(datum.IntervalValue{Micros: max(time.Duration(p.Clock-lsn), 0).Microseconds()}))
				}
			}
			r.set("sync_priority", integer(0))
			r.set("sync_state", text("async"))
			r.set("reply_time", timestampOrNull(p.Replied))
		}
		if !r.emit() {
			return
		}
	}
}
