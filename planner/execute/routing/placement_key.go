package routing

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ParsePlacementKey returns an ID by which the directory can locate rows of t. values holds the text of the placement
// group's columns, or of the primary key if t has no placement groups. f may be nil.
func ParsePlacementKey(t *catalog.Table, values []string, f *datum.Format) (object.ID, error) {
	columns := t.PrimaryKey
	if t.Grouped() {
		columns = columns[:t.Placement.Group.Columns]
	}
	if len(values) != len(columns) {
		names := make([]string, len(columns))
		for i, c := range columns {
			names[i] = t.Columns[c].Name
		}
		return "", pgerror.New(pgerror.InvalidParameterValue, "wrong number of key values for table %q", t.Name).
			WithDetail("Its rows are located by (%s).", strings.Join(names, ", "))
	}
	var key []byte
	for i, c := range columns {
		v, err := datum.ParseText(values[i], t.Columns[c].Type, f)
		if err == nil {
			key, err = datum.AppendKey(key, v, t.Columns[c].Type)
		}
		if err != nil {
			return "", err
		}
	}
	return object.NewID(t.ID, key), nil
}
