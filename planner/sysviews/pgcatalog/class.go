package pgcatalog

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// collationC is the OID of the collation "C", which the text columns of system relations use.
const collationC = 950

// PostgreSQL's OIDs of access methods.
const (
	heapMethod  = 2
	btreeMethod = 403
)

// pgClass computes pg_class.
func pgClass(r *rowEmitter) {
	for _, c := range r.candidates() {
		r.set("oid", integer(c.oid))
		r.set("relname", text(c.name))
		r.set("relnamespace", integer(c.schema))
		r.set("relowner", integer(r.ownerOf(c)))
		r.set("relkind", text(string(c.kind)))
		r.set("relhastriggers", datum.NewBool(c.kind == viewKind && c.table != nil && len(c.table.Triggers) > 0)) // tableClass sets it for tables
		r.set("relpersistence", text("p"))
		if strings.HasPrefix(r.SchemaName(c.schema), catalog.TemporaryPrefix) {
			r.set("relpersistence", text("t"))
		} else if c.table != nil && c.table.Unlogged {
			r.set("relpersistence", text("u"))
		}
		r.set("relispopulated", yes)
		r.set("relreplident", text("n"))
		r.set("relnatts", integer(len(r.columnsOf(c))))
		r.set("reltype", integer(c.rowType()))
		switch c.kind {
		case viewKind:
			r.set("relhasrules", yes)
			if c.table != nil {
				r.set("reltuples", datum.NewFloat(-1))
				r.set("relacl", r.acl(r.Entry(c.table.OID, catalog.TableClass).ACL))
				r.set("reloptions", viewOptions(c.table.View))
			}
		case tableKind, matviewKind:
			r.set("relam", integer(heapMethod))
			r.set("relfilenode", integer(c.oid))
			r.set("reltuples", datum.NewFloat(-1))
			if c.table != nil {
				r.tableClass(c)
				r.tableStatistics(c)
			} else if c.schema == catalog.InformationSchema {
				r.set("relreplident", text("d"))
			}
		case indexKind:
			r.set("relam", integer(accessMethodOID(indexOf(c).Method)))
			if options := indexOf(c).Options; options != nil {
				r.set("reloptions", textArray(options))
			}
			r.set("relfilenode", integer(c.oid))
			r.tableStatistics(c)
		case sequenceKind:
			r.set("relfilenode", integer(c.oid))
			r.set("relpages", integer(1))
			r.set("reltuples", datum.NewFloat(1))
			r.set("relacl", r.acl(r.entryOf(c).ACL))
			if name := c.definition.Sequence.Parameter(); name != "" {
				r.set("reloptions", datum.NewArray(datum.Text, []datum.Datum{text(name + "=true")}))
			}
		}
		r.setHierarchy(c)
		if !r.emit() {
			return
		}
	}
}

func (r *rowEmitter) tableClass(c *classRow) {
	r.set("relreplident", text(string(c.table.ReplicaIdentity.Code())))
	if c.table.View != nil {
		r.set("relhasrules", yes)
		r.set("relispopulated", datum.NewBool(c.table.View.Populated))
	}
	r.set("relhasindex", datum.NewBool(!c.table.HiddenKey() || len(c.table.Indexes) > 0))
	r.set("relhastriggers", datum.NewBool(len(c.table.Triggers)+len(c.table.ForeignKeys)+len(c.table.Referrers) > 0))
	r.set("relchecks", integer(len(c.table.DeclaredChecks())))
	r.set("relrowsecurity", datum.NewBool(c.table.Security.Enabled))
	r.set("relforcerowsecurity", datum.NewBool(c.table.Security.Forced))
	r.set("relacl", r.acl(r.Entry(c.table.OID, catalog.TableClass).ACL))
	if r.shownPlacements() != NoPlacements {
		r.set("reloptions", r.tableOptions(c.table))
		r.set("reltablespace", integer(r.tablespaceOf(c.table)))
	}
}

// tableOptions returns the value of reloptions for a table.
func (s *Source) tableOptions(t *catalog.Table) datum.Datum {
	options := s.placementOptions(t)
	if t.Shared {
		options = append(options, text(catalog.TenantOption+"="+catalog.TenantShared))
	}
	if options == nil {
		return datum.Null
	}
	return datum.NewArray(datum.Text, options)
}

// placementOptions returns a table's placement options as they are written in CREATE TABLE ... WITH. It returns
// nil if the table has the default placement, or that of its schema.
func (s *Source) placementOptions(t *catalog.Table) []datum.Datum {
	if t.InSchemaGroup() || s.hidesSpread(t) {
		return nil
	}
	options := make(map[string]string)
	maps.Copy(options, t.PlacementOptions())
	if len(t.Rules.Require) > 0 { // a dump must not lose the requirements
		options["require"] = catalog.FormatLabels(t.Rules.Require)
	}
	if c := t.RegionColumn(); c >= 0 && !t.Follows() {
		options["require_column"] = t.Columns[c].Name
	}
	if p := &t.Placement; (p.Policy == catalog.HashPolicy || p.IsAuto()) && !p.OverridesDefault && len(options) == 0 {
		return nil
	}
	var list []datum.Datum
	if t.FollowOptionValue() == "" {
		list = append(list, text("placement="+t.Placement.Policy))
	}
	for _, name := range sortedKeys(options) {
		list = append(list, text(name+"="+options[name]))
	}
	return list
}

// hidesSpread reports whether the placement of t is omitted because the server has chosen it. A dump is then the same as before.
// It is not omitted if a user has added another table to the same placement groups.
func (s *Source) hidesSpread(t *catalog.Table) bool {
	if !placedByServer(t) || s.shownPlacements() == AllPlacements {
		return false
	}
	placedByUser := func(other *catalog.Table) bool { return !placedByServer(other) }
	return !t.Grouped() || t.InSchemaGroup() || !slices.ContainsFunc(s.GroupTables(t.Placement.Group.ID), placedByUser)
}

func placedByServer(t *catalog.Table) bool {
	return t.Spread.Reason != "" && t.Placement.Policy == catalog.HashPolicy && len(t.Rules.Require) == 0 && t.Rules.RegionKey == 0
}

// ownerOf returns the role that owns a relation.
func (s *Source) ownerOf(c *classRow) object.RoleID {
	if c.system != nil {
		return catalog.BootstrapRole
	}
	return s.entryOf(c).Owner
}

// acl returns an access control list as an aclitem array. It returns NULL if no privilege was ever granted or
// revoked.
func (s *Source) acl(l privilege.ACL) datum.Datum {
	if l == nil {
		return datum.Null
	}
	items := make([]datum.Datum, len(l))
	for i, it := range l {
		if all := catalog.TableClass.AllPrivileges(); it.Grantee == it.Grantor || it.Rights&all == all { // clients do not know the MOVE privilege
			it.Rights, it.Grantable = it.Rights&^privilege.Move, it.Grantable&^privilege.Move
		}
		items[i] = text(it.Text(s.roleName))
	}
	return datum.NewArray(datum.ACLItem, items)
}

// attribute describes a column of a relation for pg_attribute.
type attribute struct {
	number     int
	column     int // index into the columns of a table, view or system relation
	name       string
	typ        datum.Type
	domain     object.OID // 0 if the type is not a domain
	collation  uint32     // 0 for the type's default collation
	notNull    bool
	dropped    bool
	hasDefault bool
	identity   string
	missing    []byte // catalog.Column.Missing
	generated  bool
	acl        privilege.ACL
}

// columnsOf returns the columns of a relation, including dropped columns but not system columns.
func (s *Source) columnsOf(c *classRow) []attribute {
	switch {
	case c.system != nil:
		var list []attribute
		for i, x := range c.system.Columns {
			if !x.Hidden {
				list = append(list, attribute{number: i + 1, column: i, name: x.Name, typ: x.Type, notNull: c.system.notNull[i]})
			}
		}
		return list
	case c.kind == sequenceKind:
		return []attribute{
			{number: 1, name: "last_value", typ: datum.Int8, notNull: true},
			{number: 2, name: "log_cnt", typ: datum.Int8, notNull: true},
			{number: 3, name: "is_called", typ: datum.Bool, notNull: true},
		}
	case c.kind == indexKind:
		return indexColumns(c)
	case c.kind == compositeKind:
		return compositeColumns(c.definition.Composite)
	}
	return s.tableColumns(c.table)
}

func compositeColumns(c *catalog.Composite) []attribute {
	list := make([]attribute, len(c.Attributes))
	for i := range list {
		if list[i] = plainColumn(i+1, &c.Attributes[i]); c.Attributes[i].Dropped {
			list[i] = attribute{number: i + 1, name: fmt.Sprintf("........pg.dropped.%d........", i+1), typ: datum.Type{Mod: -1}, dropped: true}
		}
	}
	return list
}

// systemColumns are the columns that every table has in PostgreSQL. Their attribute numbers are negative.
var systemColumns = []attribute{
	{number: -6, name: "tableoid", typ: datum.OID, notNull: true}, {number: -5, name: "cmax", typ: datum.CID, notNull: true},
	{number: -4, name: "xmax", typ: datum.XID, notNull: true}, {number: -3, name: "cmin", typ: datum.CID, notNull: true},
	{number: -2, name: "xmin", typ: datum.XID, notNull: true}, {number: -1, name: "ctid", typ: datum.TID, notNull: true},
}

// systemColumnsOf returns the system columns of a relation. Views and indexes have none.
func (s *Source) systemColumnsOf(c *classRow) []attribute {
	if c.kind == viewKind || c.kind == indexKind || c.kind == compositeKind {
		return nil
	}
	if c.table == nil || len(s.entryOf(c).Columns) == 0 {
		return systemColumns
	}
	list, grants := slices.Clone(systemColumns), s.entryOf(c).Columns
	for i := range list {
		list[i].acl = grants[list[i].number-1]
	}
	return list
}

// plainColumn returns an attribute with only the number, name, declared type and collation of a table column.
func plainColumn(number int, c *catalog.Column) attribute {
	x := attribute{number: number, name: c.Name, typ: c.Type, collation: declaredCollation(c)}
	if c.Domain != nil && c.Domain.Array {
		x.typ = c.Domain.Type()
	} else if c.Domain != nil {
		x.domain = c.Domain.OID
	}
	return x
}

func (s *Source) tableColumns(t *catalog.Table) []attribute {
	grants := s.Entry(t.OID, catalog.TableClass).Columns
	list := make([]attribute, 0, len(t.Columns))
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Hidden {
			continue
		}
		x := plainColumn(len(list)+1, c)
		x.column = i
		x.notNull, x.dropped = c.NotNull, c.Dropped
		x.hasDefault, x.missing, x.acl, x.generated = hasDefault(c), c.Missing, grants[i], c.Generated != nil
		switch {
		case x.dropped:
			x.name, x.typ, x.notNull, x.hasDefault = fmt.Sprintf("........pg.dropped.%d........", x.number), datum.Type{Mod: -1}, false, false
		case c.Identity && c.Always:
			x.identity = "a"
		case c.Identity:
			x.identity = "d"
		}
		list = append(list, x)
	}
	return list
}

// pgAttribute computes pg_attribute.
func pgAttribute(r *rowEmitter) {
	for _, c := range r.candidates() {
		for _, a := range slices.Concat(r.systemColumnsOf(c), r.columnsOf(c)) {
			if r.rejects("attnum", integer(a.number)) || r.rejects("attname", text(a.name)) {
				continue
			}
			r.set("attrelid", integer(c.oid))
			r.set("attname", text(a.name))
			r.set("atttypid", integer(a.typ.OID))
			r.set("atttypmod", integer(a.typ.Mod))
			if a.domain != 0 && !a.dropped {
				r.set("atttypid", integer(a.domain))
				r.set("atttypmod", integer(-1))
			}
			if a.number > 0 {
				r.set("attstattarget", integer(-1))
			}
			r.set("attnum", integer(a.number))
			r.set("attcacheoff", integer(-1))
			r.set("attnotnull", datum.NewBool(a.notNull))
			r.set("atthasdef", datum.NewBool(a.hasDefault))
			if value, ok := a.missingValue(r.Snapshot); ok {
				r.set("atthasmissing", yes)
				r.set("attmissingval", value)
			}
			r.set("attidentity", text(a.identity))
			if a.generated {
				r.set("attgenerated", text("s"))
			}
			r.set("attisdropped", datum.NewBool(a.dropped))
			r.set("attislocal", yes)
			if c.kind == tableKind && c.table != nil && c.table.Subtable != nil && subtable.InheritsColumn(r.ParentOf(c.table), a.name) {
				r.set("attislocal", datum.NewBool(c.table.Columns[a.column].Redeclared))
				r.set("attinhcount", integer(1))
			}
			if t := r.typeRow(a.typ.OID); t != nil {
				for _, copied := range [...][2]string{
					{"attlen", "typlen"}, {"attbyval", "typbyval"}, {"attalign", "typalign"},
					{"attstorage", "typstorage"}, {"attcollation", "typcollation"},
				} {
					r.set(copied[0], t.get(copied[1]))
				}
				if a.collation != 0 {
					r.set("attcollation", integer(a.collation))
				}
				if collation := t.get("typcollation"); c.system != nil && collation.Int() != 0 {
					r.set("attcollation", integer(collationC))
				}
				if a.typ.IsArray() && a.typ.OID != datum.Int2Vector.OID && a.typ.OID != datum.OIDVector.OID {
					r.set("attndims", integer(1))
				}
			}
			if a.acl != nil {
				r.set("attacl", r.acl(a.acl))
			}
			if !r.emit() {
				return
			}
		}
	}
}

// missingValue returns an array whose element is the column's value in the rows that are older than the column. Change capture tools
// read it, because a stream has no changes for those rows. PostgreSQL uses anyarray, but a column in ssmr has one type, so the
// element is text.
func (a *attribute) missingValue(labels datum.Labels) (datum.Datum, bool) {
	if a.missing == nil || a.dropped {
		return datum.Null, false
	}
	value, _, err := datum.DecodeDatum(a.missing)
	if err != nil || value.IsNull() {
		return datum.Null, false
	}
	element := datum.TextOf(value, a.typ, &datum.Format{Labels: labels})
	if a.typ.Is(datum.Bool) { // as to_json shows a boolean
		element = strconv.FormatBool(value.Bool())
	}
	return datum.NewArray(datum.Text, []datum.Datum{text(element)}), true
}

// pgAttrdef computes pg_attrdef.
func pgAttrdef(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind && c.kind != viewKind || c.table == nil {
			continue
		}
		for i := range c.table.Columns {
			if !hasDefault(&c.table.Columns[i]) || r.rejects("adnum", integer(c.table.AttributeNumber(i))) {
				continue
			}
			r.set("oid", integer(partOID(c.table, firstDefault+subobjectNumber(i))))
			r.set("adrelid", integer(c.oid))
			r.set("adnum", integer(c.table.AttributeNumber(i)))
			r.set("adbin", text(r.defaultOf(c.table, i)))
			if !r.emit() {
				return
			}
		}
	}
}

// pgSequence computes pg_sequence.
func pgSequence(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != sequenceKind {
			continue
		}
		seq := c.definition.Sequence
		r.set("seqrelid", integer(c.oid))
		r.set("seqtypid", integer(seq.Type.OID))
		r.set("seqstart", integer(seq.Start))
		r.set("seqincrement", integer(seq.Increment))
		r.set("seqmax", integer(seq.Max))
		r.set("seqmin", integer(seq.Min))
		r.set("seqcache", integer(seq.Cache))
		r.set("seqcycle", datum.NewBool(seq.Cycle))
		if !r.emit() {
			return
		}
	}
}
