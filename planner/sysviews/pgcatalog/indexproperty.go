package pgcatalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// The properties that pg_indexam_has_property, pg_index_has_property and pg_index_column_has_property accept, in
// that order.
const (
	methodProperties = " can_order can_unique can_multi_col can_exclude can_include "
	indexProperties  = " clusterable index_scan bitmap_scan backward_scan "
	columnProperties = " asc desc nulls_first nulls_last orderable distance_orderable returnable search_array search_nulls "
)

// propertiesOf lists the properties that the indexes of each access method have in PostgreSQL. It omits the
// properties that depend on a column's sort order.
var propertiesOf = map[string]string{
	"btree": methodProperties + indexProperties + " orderable returnable search_array search_nulls ",
	"hash":  " can_exclude index_scan bitmap_scan backward_scan ",
	"gist":  " can_multi_col can_exclude can_include clusterable index_scan bitmap_scan search_nulls ",
	"gin":   " can_multi_col bitmap_scan ",
	"brin":  " can_multi_col bitmap_scan search_nulls ",
}

// hasProperty reports whether an access method has the named property. The known argument is a space-delimited list
// of the valid property names. If name is not in that list, the result is NULL.
func hasProperty(known, method, name string) datum.Datum {
	name = " " + strings.ToLower(name) + " "
	if !strings.Contains(known, name) {
		return datum.Null
	}
	return datum.NewBool(strings.Contains(propertiesOf[method], name))
}

func methodHasProperty(_ *Source, a []datum.Datum) (datum.Datum, error) {
	for name, oid := range accessMethodOIDs {
		if uint32(oid) == oidOf(a[0]) {
			return hasProperty(methodProperties, name, a[1].Text()), nil
		}
	}
	return datum.Null, nil
}

func indexHasProperty(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	if c == nil || c.kind != indexKind {
		return datum.Null, nil
	}
	return hasProperty(indexProperties, indexOf(c).Method, a[1].Text()), nil
}

func indexColumnHasProperty(s *Source, a []datum.Datum) (datum.Datum, error) {
	c, n := s.class(oidOf(a[0])), int(a[1].Int())
	if c == nil || c.kind != indexKind {
		return datum.Null, nil
	}
	x, name := indexOf(c), strings.ToLower(a[2].Text())
	switch {
	case n < 1 || n > len(x.Keys)+len(x.Include):
		return datum.Null, nil
	case n > len(x.Keys):
		switch name {
		case "orderable", "distance_orderable":
			return no, nil
		case "returnable":
			return yes, nil
		}
		return datum.Null, nil
	}
	k, ordered := &x.Keys[n-1], x.Method == "btree"
	switch name {
	case "asc":
		return datum.NewBool(ordered && !k.Descending), nil
	case "desc":
		return datum.NewBool(ordered && k.Descending), nil
	case "nulls_first":
		return datum.NewBool(ordered && k.NullsFirst), nil
	case "nulls_last":
		return datum.NewBool(ordered && !k.NullsFirst), nil
	}
	return hasProperty(columnProperties, x.Method, name), nil
}
