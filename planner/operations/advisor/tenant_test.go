package advisor

import (
	"slices"
	"testing"
)

func TestTransparentAdvice(t *testing.T) {
	db := newDatabase()
	tracker(db, 40)
	for transparent, want := range map[bool][]ChangeKind{
		false: {Replicate, Group, Follow, Follow, Follow, Follow, LocalToGroup, LocalToGroup, LocalToGroup, LocalToGroup},
		true:  {Group, Follow, Follow, Follow, Follow},
	} {
		advice, err := Advise(t.Context(), Input{
			Catalog: db.snap, Sizes: db.sizes, ReferenceRows: 200_000, Tenant: db.table("tenant"), Transparent: transparent,
		})
		if err != nil {
			t.Fatal(err)
		}
		var kinds []ChangeKind
		for _, c := range advice.Changes {
			kinds = append(kinds, c.Kind)
		}
		if !slices.Equal(kinds, want) || advice.Prediction != nil {
			t.Errorf("with Transparent = %v, the advice is %+v, want the kinds %v and no prediction", transparent, advice, want)
		}
	}
}

func TestSamplesChooseTheFollowedKey(t *testing.T) {
	db := newDatabase()
	tracker(db, 40)
	followed := func() string {
		in := db.input()
		in.Tenant = db.table("tenant")
		advice, err := Advise(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		return advice.Changes[slices.IndexFunc(advice.Changes, func(c Change) bool { return c.Table.Name == "comment" })].Parent.Name
	}
	if got := followed(); got != "task" {
		t.Errorf("without samples, comments follow table %s, want task", got)
	}
	db.run(minSamples, func() { db.search("comment", 2, db.Int64N(projects)) })
	if got := followed(); got != "member" {
		t.Errorf("after searches by author, comments follow table %s, want member", got)
	}
}
