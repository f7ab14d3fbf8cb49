package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

const (
	friendCount   = 120
	friendsInTeam = 3
	// The first largeFriends friends have roomFiller extra rows, so that a batch can include a group that is copied.
	largeFriends = 3
)

// friendTraffic transfers money within small teams. Each friend is a placement group, so the policy colocate moves
// each team into one partition. Clients keep sending friends back to their hash homes, so that it never finishes.
type friendTraffic struct {
	env                  *workloadEnv
	transferred, unknown atomic.Int64
	sawMove              atomic.Bool // a placement history had a move by the policy
}

func newFriends() *friendTraffic { return &friendTraffic{} }

func (t *friendTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	const with = " WITH (placement = 'colocate', 'placement.group' = 'id', 'placement.group_name' = 'friend', move_cooldown = '1s', move_limit = 40)"
	t.env, w.grouped["friend"] = w, true
	for _, sql := range []string{
		"CREATE TABLE friend (id bigint PRIMARY KEY, balance bigint NOT NULL, transfers bigint NOT NULL)" + with,
		"CREATE TABLE keepsake (id bigint, n bigint, PRIMARY KEY (id, n))" + with,
		fmt.Sprintf("INSERT INTO friend SELECT g, 0, 0 FROM generate_series(0, %d) g", friendCount-1),
		"INSERT INTO keepsake SELECT id, 0 FROM friend",
		fmt.Sprintf("INSERT INTO keepsake SELECT f, g FROM generate_series(0, %d) f, generate_series(1, %d) g", largeFriends-1, roomFiller),
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

func (*friendTraffic) tables() []table {
	return []table{{name: "friend", indexed: "balance", rebalanced: true, key: func(rnd *rand.Rand) int64 { return rnd.Int64N(friendCount) }}}
}

func (t *friendTraffic) step(c *client) {
	switch choice, id := c.rnd.IntN(200), c.rnd.IntN(friendCount); {
	case choice == 0:
		sql := fmt.Sprintf("MOVE GROUP friend WHERE id >= %d AND id < %d TO POLICY UNPIN", id, id+friendCount/10)
		c.run(sql, func(ctx context.Context, o *operation) error {
			_, err := o.conn.Exec(ctx, sql)
			return err
		})
	case choice < 10:
		c.run("read all friends", func(ctx context.Context, o *operation) error { return checkFriends(ctx, o.conn) })
	case choice < 30 && !t.sawMove.Load():
		c.run("read a placement history", func(ctx context.Context, o *operation) error { return t.readHistory(ctx, o.conn, id) })
	default:
		t.transfer(c)
	}
}

// transfer moves money between two members of a team, in one statement or in a transaction.
func (t *friendTraffic) transfer(c *client) {
	first, pair := c.rnd.Int64N(friendCount/friendsInTeam)*friendsInTeam, randomDistinct(c.rnd, 2, friendsInTeam)
	from, to := first+min(pair[0], pair[1]), first+max(pair[0], pair[1])
	begin := []string{"", beginSerializable, beginReadCommitted}[c.rnd.IntN(3)]
	res := c.run(fmt.Sprintf("transfer from %d to %d %s", from, to, begin), func(ctx context.Context, o *operation) error {
		update := func(ids ...int64) error {
			tag, err := o.conn.Exec(ctx, "UPDATE friend SET balance = balance + CASE WHEN id = $1 THEN -1 ELSE 1 END, transfers = transfers + 1 WHERE id = ANY ($2)", from, ids)
			if err == nil && tag.RowsAffected() != int64(len(ids)) {
				return wrongResultError(fmt.Sprintf("%d of the friends %v were changed", tag.RowsAffected(), ids))
			}
			return err
		}
		if begin == "" {
			return update(from, to)
		}
		return o.transaction(ctx, begin, func() error {
			if err := update(from); err != nil {
				return err
			}
			return update(to)
		})
	})
	switch res.outcome {
	case done:
		t.transferred.Add(1)
	case unknown:
		t.unknown.Add(1)
	}
}

// checkFriends checks that each team's balances sum to 0, and that each friend's rows exist once, in one partition.
func checkFriends(ctx context.Context, conn *pgx.Conn) error {
	var friends, keepsakes, locations, unbalanced int64
	err := conn.QueryRow(ctx, fmt.Sprintf(`SELECT (SELECT count(*) FROM friend), (SELECT count(*) FROM keepsake),
		(SELECT count(*) FROM (SELECT id, _partition FROM friend UNION SELECT id, _partition FROM keepsake) l),
		(SELECT count(*) FROM (SELECT 1 FROM friend GROUP BY id / %d HAVING sum(balance) <> 0) u)`, friendsInTeam)).Scan(&friends, &keepsakes, &locations, &unbalanced)
	if err == nil && (friends != friendCount || keepsakes != friendCount+largeFriends*roomFiller || locations != friendCount || unbalanced > 0) {
		return wrongResultError(fmt.Sprintf("found %d friends and %d keepsakes in %d locations; %d teams have a wrong sum", friends, keepsakes, locations, unbalanced))
	}
	return err
}

// readHistory looks for a move by the policy in one friend's placement history.
func (t *friendTraffic) readHistory(ctx context.Context, conn *pgx.Conn, id int) error {
	rows, err := conn.Query(ctx, fmt.Sprintf("SHOW PLACEMENT HISTORY FOR friend WHERE id = %d", id))
	if err != nil {
		return err
	}
	events, err := pgx.CollectRows(rows, pgx.RowToMap)
	byPolicy := func(e map[string]any) bool {
		return e["policy"] == "colocate" && e["by_user"] == nil && e["from_partition"] != nil
	}
	if slices.ContainsFunc(events, byPolicy) && !t.sawMove.Swap(true) {
		t.env.logf("friends: colocate has moved friend %d", id)
	}
	return err
}

// finish checks that each transfer took effect once.
func (t *friendTraffic) finish(c *client) error {
	return c.run("read all friends", func(ctx context.Context, o *operation) error {
		var sum int64
		if err := o.conn.QueryRow(ctx, "SELECT sum(transfers)::bigint FROM friend").Scan(&sum); err != nil {
			return err
		}
		if lo, hi := 2*t.transferred.Load(), 2*(t.transferred.Load()+t.unknown.Load()); sum < lo || sum > hi {
			return wrongResultError(fmt.Sprintf("friends were changed %d times, want %d to %d", sum, lo, hi))
		}
		return checkFriends(ctx, o.conn)
	}).err
}

// warmingUp reports whether the policy has yet to make its first move. A node that is killed loses its samples, so
// frequent failures on a slow machine could keep the policy from ever having enough.
func (t *friendTraffic) warmingUp() bool { return t.env.expectsRebalancing && !t.sawMove.Load() }

// check reports only an idle policy, because the operations report violations immediately.
func (t *friendTraffic) check(v *verdict) {
	if t.warmingUp() {
		v.markInconclusive("friends: colocate moved nothing")
	}
}
