package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

const (
	roomCount = 6
	roomPosts = 24
	// The first largeRooms rooms have roomFiller extra rows, so that a move copies them in several steps.
	largeRooms = 2
	roomFiller = 700
)

// roomTraffic moves posts between rooms. Each room is a placement group and may itself be moved. Every read must
// find each post in exactly one room and each room in exactly one partition. Each change of a post must take effect
// once.
type roomTraffic struct {
	changed, unknown atomic.Int64
}

func newRooms() *roomTraffic { return &roomTraffic{} }

func (*roomTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	placement := w.policy(true)
	with := " WITH (placement = " + placement + ", 'placement.group' = 'room', 'placement.group_name' = 'post')"
	w.logf("table post: placement = %s, in groups by room", placement)
	w.grouped["post"] = true
	for _, sql := range []string{
		"CREATE TABLE post (id bigint PRIMARY KEY, room bigint NOT NULL, n bigint NOT NULL)" + with,
		"CREATE TABLE filler (room bigint, n bigint, PRIMARY KEY (room, n))" + with,
		fmt.Sprintf("INSERT INTO post SELECT g, g %% %d, 0 FROM generate_series(0, %d) g", roomCount, roomPosts-1),
		fmt.Sprintf("INSERT INTO filler SELECT r, g FROM generate_series(0, %d) r, generate_series(1, %d) g", largeRooms-1, roomFiller),
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

func (*roomTraffic) tables() []table {
	return []table{{name: "post", group: "room", key: func(rnd *rand.Rand) int64 { return rnd.Int64N(roomCount) }}}
}

func (t *roomTraffic) step(c *client) {
	id, room := c.rnd.Int64N(roomPosts), c.rnd.Int64N(roomCount)
	switch choice := c.rnd.IntN(8); {
	case choice < 3:
		t.change(c, "UPDATE post SET room = $2, n = n + 1 WHERE id = $1", id, room)
	case choice < 5:
		t.change(c, "INSERT INTO post (id, room, n) VALUES ($1, $2, 0) ON CONFLICT (id) DO UPDATE SET room = excluded.room, n = post.n + 1", id, room)
	case choice == 5 && c.transactions:
		t.visit(c)
	case choice == 6:
		c.run("check the rooms' partitions", func(ctx context.Context, o *operation) error { return checkRoomsIntact(ctx, o.conn) })
	default:
		c.run("read all posts", func(ctx context.Context, o *operation) error {
			_, err := readPosts(ctx, o.conn)
			return err
		})
	}
}

// change runs a statement that moves a post to a room, and counts the outcome.
func (t *roomTraffic) change(c *client, sql string, id, room int64) {
	res := c.run(fmt.Sprintf("%.6s post %d: to room %d", sql, id, room), func(ctx context.Context, o *operation) error {
		tag, err := o.conn.Exec(ctx, sql, id, room)
		if err == nil && tag.RowsAffected() != 1 {
			return wrongResultError(fmt.Sprintf("post %d was changed %d times", id, tag.RowsAffected()))
		}
		return err
	})
	switch res.outcome {
	case done:
		t.changed.Add(1)
	case unknown:
		t.unknown.Add(1)
	}
}

// visit reads the rooms one by one in a transaction and checks that it sees each post exactly once.
func (t *roomTraffic) visit(c *client) {
	begin := []string{beginSerializable, beginSnapshot}[c.rnd.IntN(2)]
	c.run(begin+", visit all rooms", func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, begin, func() error {
			found := make(map[int64]int64)
			for room := range int64(roomCount) {
				if err := queryPairs(ctx, o.conn, found, "SELECT id, n FROM post WHERE room = $1", room); err != nil {
					return err
				}
			}
			return checkPostCount(found)
		})
	})
}

// readPosts returns how often each post was changed.
func readPosts(ctx context.Context, conn *pgx.Conn) (map[int64]int64, error) {
	found := make(map[int64]int64)
	if err := queryPairs(ctx, conn, found, "SELECT id, n FROM post"); err != nil {
		return nil, err
	}
	return found, checkPostCount(found)
}

func checkPostCount(found map[int64]int64) error {
	if len(found) != roomPosts {
		return wrongResultError(fmt.Sprintf("found %d posts, want %d", len(found), roomPosts))
	}
	return nil
}

// checkRoomsIntact checks that each room is in a single partition and that the large rooms have all their rows.
func checkRoomsIntact(ctx context.Context, conn *pgx.Conn) error {
	var divided, filler int64
	err := conn.QueryRow(ctx, `SELECT count(*), (SELECT count(*) FROM filler) FROM (
		SELECT room FROM (SELECT room, _partition FROM post UNION SELECT room, _partition FROM filler) r GROUP BY room HAVING count(*) > 1) d`).Scan(&divided, &filler)
	if err == nil && (divided > 0 || filler != largeRooms*roomFiller) {
		return wrongResultError(fmt.Sprintf("%d rooms span several partitions; the large rooms have %d filler rows", divided, filler))
	}
	return err
}

// finish checks that each change took effect once.
func (t *roomTraffic) finish(c *client) error {
	return c.run("read all posts and check the rooms' partitions", func(ctx context.Context, o *operation) error {
		found, err := readPosts(ctx, o.conn)
		if err != nil {
			return err
		}
		sum, lo := int64(0), t.changed.Load()
		for _, n := range found {
			sum += n
		}
		if hi := lo + t.unknown.Load(); sum < lo || sum > hi {
			return wrongResultError(fmt.Sprintf("posts were changed %d times, want %d to %d", sum, lo, hi))
		}
		return checkRoomsIntact(ctx, o.conn)
	}).err
}

// check does nothing, because the operations report violations immediately.
func (*roomTraffic) check(*verdict) {}
