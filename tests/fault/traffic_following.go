package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/jackc/pgx/v5"
)

const (
	followingTeams  = 5
	followingBoards = 8
	// followingCards is the number of cards above which clients delete cards instead of inserting more.
	followingCards = 30
	// noParent stands for NULL in the column parent.
	noParent = -1
)

// followingTraffic works on rows that follow their parents through three levels: team, board, card and remark. Each
// team is a placement group. Clients insert cards and remarks with generated ids, give boards and cards new parents,
// delete them with their descendants, and look rows up by id and by parent. A board may have no team, and a remark may be
// inserted before its card.
//
// No read may find an orphan, a duplicate, or a row outside the partition of its parent. cardLedger checks that reads
// agree with the acknowledged inserts and deletes.
type followingTraffic struct {
	ledger *cardLedger
}

func newFollowingTraffic() *followingTraffic { return &followingTraffic{newCardLedger()} }

func (*followingTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	placement := w.policy(true)
	w.logf("table team: placement = %s, followed by board, card and remark", placement)
	w.grouped["team"] = true
	script := []string{"CREATE TABLE team (id bigint PRIMARY KEY) WITH (placement = " + placement + ", 'placement.group' = 'id')"}
	for level := boardLevel; level <= remarkLevel; level++ {
		name := level.String()
		w.grouped[name] = true
		key := map[followingLevel]string{
			boardLevel:  "REFERENCES team ON DELETE CASCADE",
			cardLevel:   "NOT NULL REFERENCES board ON DELETE CASCADE",
			remarkLevel: "NOT NULL REFERENCES card ON DELETE CASCADE DEFERRABLE",
		}[level]
		script = append(script,
			fmt.Sprintf("CREATE TABLE %s (id bigserial PRIMARY KEY, parent bigint %s)", name, key),
			fmt.Sprintf("CREATE INDEX ON %s (parent)", name),
			fmt.Sprintf("ALTER TABLE %[1]s SET ('placement.follow' = '%[1]s_parent_fkey')", name))
	}
	script = append(script,
		`CREATE TABLE vote (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), card bigint REFERENCES card ON DELETE CASCADE, voter bigint,
			UNIQUE (card, voter)) WITH ('placement.follow' = 'vote_card_fkey')`,
		"CREATE TABLE vote_receipt (card bigint, voter bigint, FOREIGN KEY (card, voter) REFERENCES vote (card, voter) ON DELETE CASCADE)",
		"ALTER SEQUENCE remark_id_seq SET (local_to_group = true)",
		fmt.Sprintf("INSERT INTO team SELECT generate_series(0, %d)", followingTeams-1),
		fmt.Sprintf("INSERT INTO board SELECT g, g %% %d FROM generate_series(0, %d) g", followingTeams, followingBoards-1))
	for _, sql := range script {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

func (*followingTraffic) tables() (list []table) {
	for level := teamLevel; level <= remarkLevel; level++ {
		list = append(list, table{name: level.String(), groupName: "team", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(followingTeams) }})
	}
	return list
}

func (t *followingTraffic) step(c *client) {
	team, board := c.rnd.Int64N(followingTeams), c.rnd.Int64N(followingBoards)
	if c.rnd.IntN(6) == 0 {
		team = noParent
	}
	card, cards := t.ledger.pickCard(c.rnd)
	switch choice := c.rnd.IntN(24); {
	case choice == 0 && cards < followingCards:
		t.insertRemarkBeforeCard(c, board)
	case cards == 0 || choice < 3 && cards < followingCards:
		t.insertCard(c, board)
	case choice < 3:
		t.deleteCard(c, card)
	case choice < 7:
		other, _ := t.ledger.pickCard(c.rnd)
		t.insertRemarks(c, card, other)
	case choice < 10:
		t.reparent(c, followingRow{cardLevel, card}, board)
	case choice < 12:
		t.reparent(c, followingRow{boardLevel, board}, team)
	case choice == 12 && c.rnd.IntN(3) == 0:
		t.replaceBoard(c, board, team)
	case choice < 17:
		t.lookUp(c, card)
	case choice < 20:
		t.vote(c, card, c.rnd.Int64N(3))
	case choice == 20:
		t.readAsTenant(c, c.rnd.Int64N(followingTeams))
	default:
		_ = t.finish(c)
	}
}

// inOptionalTransaction runs f in a transaction of either isolation level, or outside of one.
func inOptionalTransaction(ctx context.Context, c *client, o *operation, f func() error) error {
	if c.rnd.IntN(2) == 0 {
		return f()
	}
	return o.transaction(ctx, c.beginEither(), f)
}

func (t *followingTraffic) insertCard(c *client, board int64) {
	c.run(fmt.Sprintf("insert a card on board %d", board), func(ctx context.Context, o *operation) error {
		var id int64
		err := inOptionalTransaction(ctx, c, o, func() error {
			return o.conn.QueryRow(ctx, "INSERT INTO card (parent) VALUES ($1) RETURNING id", board).Scan(&id)
		})
		if err != nil {
			return checkInsertError(err)
		}
		o.note("card %d", id)
		return t.ledger.inserted(followingRow{cardLevel, id}, id, c.log.now())
	})
}

// insertRemarkBeforeCard inserts a remark and then its card. The remark joins the card's placement group at commit.
func (t *followingTraffic) insertRemarkBeforeCard(c *client, board int64) {
	c.run(fmt.Sprintf("insert a remark and then its card, on board %d", board), func(ctx context.Context, o *operation) error {
		var remark, card int64
		err := o.transaction(ctx, c.beginEither(), func() error {
			if _, err := o.conn.Exec(ctx, "SET CONSTRAINTS ALL DEFERRED"); err != nil {
				return err
			}
			const insert = "INSERT INTO remark (parent) VALUES (nextval('card_id_seq')) RETURNING id, parent"
			if err := o.conn.QueryRow(ctx, insert).Scan(&remark, &card); err != nil {
				return err
			}
			if _, err := o.conn.Exec(ctx, "INSERT INTO card VALUES ($1, $2)", card, board); err != nil {
				return err
			}
			found, err := queryIDs(ctx, o.conn, "SELECT id FROM remark WHERE parent = $1", card)
			if err == nil && len(found) != 1 {
				return wrongResultError(fmt.Sprintf("a transaction found its own remark %d times", len(found)))
			}
			return err
		})
		if err != nil {
			return checkInsertError(err)
		}
		o.note("card %d, remark %d", card, remark)
		now := c.log.now()
		return errors.Join(t.ledger.inserted(followingRow{cardLevel, card}, card, now),
			t.ledger.inserted(followingRow{remarkLevel, remark}, card, now))
	})
}

// insertRemarks inserts a remark for each of two cards in one statement.
func (t *followingTraffic) insertRemarks(c *client, first, second int64) {
	c.run(fmt.Sprintf("insert remarks on cards %d and %d", first, second), func(ctx context.Context, o *operation) error {
		cards := make(map[int64]int64)
		err := inOptionalTransaction(ctx, c, o, func() error {
			return queryPairs(ctx, o.conn, cards, "INSERT INTO remark (parent) VALUES ($1), ($2) RETURNING id, parent", first, second)
		})
		if err != nil && codeOf(err) == "23503" && t.ledger.survives(first) && t.ledger.survives(second) {
			return wrongResultError("a foreign key check did not find a card that exists")
		} else if err != nil {
			return checkInsertError(err)
		}
		o.note("remarks %v", cards)
		for id, card := range cards {
			err = errors.Join(err, t.ledger.inserted(followingRow{remarkLevel, id}, card, c.log.now()))
		}
		return err
	})
}

// vote upserts a row by a unique key that includes the followed key, references it, and looks it up.
func (t *followingTraffic) vote(c *client, card, voter int64) {
	c.run(fmt.Sprintf("let %d vote for card %d", voter, card), func(ctx context.Context, o *operation) error {
		var found []int64
		err := inOptionalTransaction(ctx, c, o, func() (err error) {
			for _, sql := range []string{
				"INSERT INTO vote (card, voter) VALUES ($1, $2) ON CONFLICT (card, voter) DO " + pick(c.rnd, "NOTHING", "UPDATE SET voter = $2"),
				"INSERT INTO vote_receipt VALUES ($1, $2)",
			} {
				if _, err := o.conn.Exec(ctx, sql, card, voter); err != nil {
					return err
				}
			}
			found, err = queryIDs(ctx, o.conn, "SELECT voter FROM vote WHERE card = $1 AND voter = $2", card, voter)
			return err
		})
		switch {
		case err != nil && codeOf(err) == "23503" && t.ledger.survives(card):
			return wrongResultError("a foreign key check did not find a card or a vote that exists")
		case err != nil:
			return checkInsertError(err)
		case len(found) > 1, len(found) == 0 && t.ledger.survives(card):
			return wrongResultError(fmt.Sprintf("a vote was found %d times", len(found)))
		}
		return nil
	})
}

// checkInsertError turns a unique or not-null violation into a wrong result. Generated ids must be unique, and a
// missing parent must be reported as a foreign key violation.
func checkInsertError(err error) error {
	if code := codeOf(err); code == "23505" || code == "23502" {
		return wrongResultError("an insert failed with " + describeError(err))
	}
	return err
}

// reparent gives a board or a card a new parent, which may belong to another team or be noParent.
func (t *followingTraffic) reparent(c *client, row followingRow, parent int64) {
	c.run(fmt.Sprintf("give %s to %s %d", row, row.level-1, parent), func(ctx context.Context, o *operation) error {
		return inOptionalTransaction(ctx, c, o, func() error {
			tag, err := o.conn.Exec(ctx, fmt.Sprintf("UPDATE %s SET parent = nullif($2::bigint, -1) WHERE id = $1", row.level), row.id, parent)
			if n := tag.RowsAffected(); err == nil && (n > 1 || n == 0 && row.level == cardLevel && t.ledger.survives(row.id)) {
				return wrongResultError(fmt.Sprintf("%s was updated %d times", row, n))
			}
			return err
		})
	})
}

func (t *followingTraffic) deleteCard(c *client, card int64) {
	t.ledger.beginDelete(card)
	r := c.run(fmt.Sprintf("delete card %d", card), func(ctx context.Context, o *operation) error {
		return inOptionalTransaction(ctx, c, o, func() error {
			_, err := o.conn.Exec(ctx, "DELETE FROM card WHERE id = $1", card)
			return err
		})
	})
	t.ledger.endDelete(&r, card)
}

// replaceBoard deletes a board with its cards and remarks, and creates it again for a team. The transaction is
// serializable, so it deletes exactly the cards that it has read.
func (t *followingTraffic) replaceBoard(c *client, board, team int64) {
	var cards []int64
	r := c.run(fmt.Sprintf("replace board %d, for team %d", board, team), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginSerializable, func() (err error) {
			if cards, err = queryIDs(ctx, o.conn, "SELECT id FROM card WHERE parent = $1", board); err != nil {
				return err
			}
			o.note("cards %v", cards)
			t.ledger.beginDelete(cards...)
			if _, err = o.conn.Exec(ctx, "DELETE FROM board WHERE id = $1", board); err == nil {
				_, err = o.conn.Exec(ctx, "INSERT INTO board (id, parent) VALUES ($1, nullif($2::bigint, -1))", board, team)
			}
			return err
		})
	})
	t.ledger.endDelete(&r, cards...)
}

// lookUp reads a card by its id, the card's remarks by their parent, and one of the remarks by its id.
func (t *followingTraffic) lookUp(c *client, card int64) {
	c.run(fmt.Sprintf("look up card %d", card), func(ctx context.Context, o *operation) error {
		began, found := c.log.now(), make(map[followingRow]bool)
		read := func(level followingLevel, column string, value int64) ([]int64, error) {
			ids, err := queryIDs(ctx, o.conn, fmt.Sprintf("SELECT id FROM %s WHERE %s = $1", level, column), value)
			o.note("%s by %s %d: %v", level, column, value, ids)
			return ids, err
		}
		err := inOptionalTransaction(ctx, c, o, func() error {
			cards, err := read(cardLevel, "id", card)
			if err != nil {
				return err
			}
			remarks, err := read(remarkLevel, "parent", card)
			if err != nil {
				return err
			}
			for i, id := range append(cards, remarks...) {
				row := followingRow{remarkLevel, id}
				if i < len(cards) {
					row.level = cardLevel
				}
				if found[row] {
					return wrongResultError(fmt.Sprintf("%s was found twice", row))
				}
				found[row] = true
			}
			if len(remarks) == 0 {
				return nil
			}
			id := remarks[c.rnd.IntN(len(remarks))]
			same, err := read(remarkLevel, "id", id)
			if err == nil && (len(same) > 1 || len(same) == 0 && t.ledger.survives(card)) {
				return wrongResultError(fmt.Sprintf("remark %d was found %d times by its id", id, len(same)))
			}
			return err
		})
		if err != nil {
			return err
		}
		return t.ledger.checkRead(began, found, func(id int64) bool { return id == card })
	})
}

// readAsTenant checks that ssmr.tenant shows exactly the cards that a join finds for a team in the same snapshot.
func (*followingTraffic) readAsTenant(c *client, team int64) {
	c.run(fmt.Sprintf("read the cards as team %d", team), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", func() error {
			want, err := queryIDs(ctx, o.conn, "SELECT c.id FROM card c JOIN board b ON b.id = c.parent WHERE b.parent = $1 ORDER BY 1", team)
			if err != nil {
				return err
			}
			if _, err := o.conn.Exec(ctx, fmt.Sprintf("SET LOCAL ssmr.tenant_group = 'team'; SET LOCAL ssmr.tenant = '%d'", team)); err != nil {
				return err
			}
			// A board that has lost its team stays in that team's placement group.
			got, err := queryIDs(ctx, o.conn, "SELECT id FROM card WHERE parent NOT IN (SELECT id FROM board WHERE parent IS NULL) ORDER BY 1")
			if err == nil && !slices.Equal(got, want) {
				return wrongResultError(fmt.Sprintf("the team sees the cards %v, want %v", got, want))
			}
			return err
		})
	})
}

// finish reads all four tables in one statement and checks the rows.
func (t *followingTraffic) finish(c *client) error {
	const sql = `SELECT 0, id, 0::bigint, _partition FROM team UNION ALL SELECT 1, id, coalesce(parent, -1), _partition FROM board
		UNION ALL SELECT 2, id, parent, _partition FROM card UNION ALL SELECT 3, id, parent, _partition FROM remark`
	return c.run("read all following rows", func(ctx context.Context, o *operation) error {
		began := c.log.now()
		rows, err := o.conn.Query(ctx, sql)
		if err != nil {
			return err
		}
		var list []storedFollowingRow
		var r storedFollowingRow
		found := make(map[followingRow]bool)
		_, err = pgx.ForEachRow(rows, []any{(*int)(&r.level), &r.id, &r.parent, &r.partition}, func() error {
			list, found[r.followingRow] = append(list, r), true
			return nil
		})
		if err == nil {
			err = checkFamilies(list)
		}
		if err != nil {
			return err
		}
		return t.ledger.checkRead(began, found, func(int64) bool { return true })
	}).err
}

// check does nothing, because the operations report violations immediately.
func (*followingTraffic) check(*verdict) {}
