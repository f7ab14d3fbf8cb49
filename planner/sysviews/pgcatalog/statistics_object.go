package pgcatalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// statisticsRelation is the OID of pg_statistic_ext.
const statisticsRelation = 3381

// pgStatisticExt computes pg_statistic_ext.
func pgStatisticExt(r *rowEmitter) {
	for _, d := range r.definitionsOf(catalog.StatisticsClass) {
		x := d.Statistics
		var kinds []datum.Datum
		for _, letter := range x.Kinds {
			kinds = append(kinds, text(string(letter)))
		}
		r.set("oid", integer(d.OID))
		r.set("stxrelid", integer(x.Table))
		r.set("stxname", text(d.Name))
		r.set("stxnamespace", integer(d.Schema))
		r.set("stxowner", integer(r.Entry(d.OID, d.Class).Owner))
		r.set("stxstattarget", integer(-1))
		if x.Target != nil {
			r.set("stxstattarget", integer(*x.Target))
		}
		r.set("stxkeys", attnumVector(r.TableByOID(x.Table), x.Columns))
		r.set("stxkind", datum.NewArray(datum.QuotedChar, kinds))
		if !r.emit() {
			return
		}
	}
}

// statisticsObject returns the statistics object with the given OID and its table, or nils if there is none.
func (s *Source) statisticsObject(oid uint32) (*catalog.Definition, *catalog.Table) {
	d := s.definition(object.OID(oid))
	if d == nil || d.Statistics == nil {
		return nil, nil
	}
	t := s.TableByOID(d.Statistics.Table)
	if !d.Statistics.ExistsIn(t) {
		return nil, nil
	}
	return d, t
}

// statisticsFunction returns a catalog function that takes the OID of a statistics object, and returns NULL if it does
// not exist.
func statisticsFunction(f func(*Source, *catalog.Definition, *catalog.Table) datum.Datum) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		d, t := s.statisticsObject(oidOf(a[0]))
		if d == nil {
			return datum.Null, nil
		}
		return f(s, d, t), nil
	}
}

// statisticsDefinition implements pg_get_statisticsobjdef.
func statisticsDefinition(s *Source, d *catalog.Definition, t *catalog.Table) datum.Datum {
	var kinds []string
	for _, k := range catalog.StatisticsKinds() {
		if strings.ContainsRune(d.Statistics.Kinds, k.Letter) {
			kinds = append(kinds, k.Name)
		}
	}
	sql := "CREATE STATISTICS " + s.qualified(d.Schema, d.Name, false)
	if len(kinds) < len(catalog.StatisticsKinds()) {
		sql += " (" + strings.Join(kinds, ", ") + ")"
	}
	return text(sql + " ON " + columnNames(t, d.Statistics.Columns) + " FROM " + s.className(uint32(t.OID)))
}

// statisticsColumns implements pg_get_statisticsobjdef_columns.
func statisticsColumns(_ *Source, d *catalog.Definition, t *catalog.Table) datum.Datum {
	return text(columnNames(t, d.Statistics.Columns))
}

// statisticsVisible implements pg_statistics_obj_is_visible.
func statisticsVisible(s *Source, d *catalog.Definition, _ *catalog.Table) datum.Datum {
	name := d.FullName()
	for _, name.Schema = range s.Path {
		if found := s.Definition(name); found != nil {
			return datum.NewBool(found.OID == d.OID)
		}
	}
	return datum.NewBool(false)
}

func statisticsDependencies(d *catalog.Definition) []dependency {
	oid := uint32(d.OID)
	list := columnDependencies(statisticsRelation, oid, uint32(d.Statistics.Table), d.Statistics.Columns, "a")
	return append(list, dependency{statisticsRelation, oid, 0, namespaceRelation, uint32(d.Schema), 0, "n"})
}

func (s *Source) identifyStatistics(oid uint32) objectIdentity {
	x := objectIdentity{kind: catalog.StatisticsClass.String()}
	if d, t := s.statisticsObject(oid); d != nil {
		x.schema, x.name = expr.QuoteIdent(s.SchemaName(d.Schema)), expr.QuoteIdent(d.Name)
		x.identity = x.schema + "." + x.name
		x.description = x.kind + " " + s.qualified(d.Schema, d.Name, datum.Equal(statisticsVisible(s, d, t), yes))
	}
	return x
}
