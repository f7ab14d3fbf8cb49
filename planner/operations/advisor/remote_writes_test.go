package advisor

import (
	"slices"
	"strings"
	"testing"
)

func TestAdviceNamesRemoteWrites(t *testing.T) {
	db := newDatabase()
	db.create("tenant", 1, "id")
	db.create("users", 1, "id")
	db.create("sessions", 1, "id")
	db.create("invite", 1, "id", "tenant_id references tenant", "token unique")
	db.create("post", 1, "id serial", "tenant_id references tenant", "user_id references users")
	for id := range int64(40) {
		db.store("tenant", id)
		db.store("users", id)
		db.store("sessions", id)
	}
	advise := func() *Advice {
		in := db.input()
		in.Tenant = db.table("tenant")
		advice, err := Advise(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		return advice
	}
	notes := strings.Join(advise().Notes, "\n")
	for _, want := range []string{"primary keys: invite.", "across tenants: invite_token_key.", "shared tables: post_user_id_fkey."} {
		if !strings.Contains(notes, want) {
			t.Errorf("without samples, the notes lack %q:\n%s", want, notes)
		}
	}

	id := int64(0)
	db.run(8*minSamples, func() { db.read("tenant", db.Int64N(40)) })
	db.run(minSamples, func() {
		id++
		db.insert("INSERT INTO post (tenant_id, user_id) VALUES ($1, $2)", "post", id, db.Int64N(40), db.Int64N(40))
	})
	db.run(minSamples, func() {
		db.update("tenant", db.Int64N(40))
		db.update("sessions", db.Int64N(40))
	})
	crossings := advise().Crossings
	for _, want := range []string{`Foreign key "post_user_id_fkey" of table "post"`, `"sessions" are placed individually. Transactions write it`} {
		i := slices.IndexFunc(crossings, func(c Crossing) bool { return strings.Contains(c.Reason, want) })
		if i < 0 || crossings[i].Share > 0.1 || crossings[i].WriteShare < 0.3 {
			t.Errorf("the crossings are %v, want one with %q for about 38 %% of the writes", crossings, want)
		}
	}
}
