package migrate

import "testing"

func TestFirstMisplaced(t *testing.T) {
	// hierarchy returns the table leaf of a database in which root, middle and leaf have the OIDs 1, 2 and 3.
	hierarchy := func(parentOfMiddle, parentOfLeaf uint32) []*table {
		tables := []table{{OID: 1, Label: "root"}, {OID: 2, Label: "middle", Inherits: parentOfMiddle}, {OID: 3, Name: "leaf", Inherits: parentOfLeaf}}
		setAncestors(tables)
		return []*table{&tables[2]}
	}
	for _, c := range []struct {
		name              string
		originals, copies []*table
		want              bool
	}{
		{"equal", hierarchy(1, 2), hierarchy(1, 2), false},
		{"attached", hierarchy(1, 2), hierarchy(1, 0), true},
		{"detached", hierarchy(1, 0), hierarchy(1, 2), true},
		{"parent detached", hierarchy(0, 2), hierarchy(1, 2), true},
		{"partition dropped", nil, hierarchy(1, 2), true},
		{"ordinary table dropped", nil, hierarchy(1, 0), false},
	} {
		if got := firstMisplaced(c.originals, c.copies) != nil; got != c.want {
			t.Errorf("%s: firstMisplaced found a table: %t, want %t", c.name, got, c.want)
		}
	}
}
