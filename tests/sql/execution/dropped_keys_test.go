package execution

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const (
	dropTaskKey = "ALTER TABLE task DROP CONSTRAINT task_tenant_id_fkey"
	addTaskKey  = "ALTER TABLE task ADD CONSTRAINT again FOREIGN KEY (tenant_id) REFERENCES tenant"
	// awaitingTables lists the tables that have lost their placement groups.
	awaitingTables = "SELECT name FROM ssmr.tables WHERE options ? 'awaited_key' AND schema = current_schema() ORDER BY 1"
)

func TestDroppedKeyKeepsRowsInPlace(t *testing.T) {
	for name, add := range map[string][]string{
		"alone":          {addTaskKey},
		"in transaction": {"BEGIN; " + addTaskKey + " DEFERRABLE INITIALLY DEFERRED; COMMIT"},
		"validated":      {addTaskKey + " NOT VALID", "ALTER TABLE task VALIDATE CONSTRAINT again"},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				const versions = "SELECT string_agg(xmin::text, ' ' ORDER BY id) FROM comment WHERE id BETWEEN 50 AND 200"
				s := startTracker(t, 1)
				before := s.exec(versions)
				s.exec(dropTaskKey)
				s.want("SELECT conname FROM pg_constraint WHERE conrelid = 'task'::regclass AND contype = 'f'", "task_blocker_fkey")
				s.want("SELECT count(*) FROM information_schema.referential_constraints", "3")
				s.want("SELECT options ->> 'dropped_key' FROM ssmr.tables WHERE name = 'task'", "task_tenant_id_fkey")
				s.want(dropTaskKey, "42704")

				s.exec("INSERT INTO task VALUES (35, 3); UPDATE task SET tenant_id = 3 WHERE id = 10")
				s.exec("INSERT INTO task VALUES (300, 30); INSERT INTO comment VALUES (300, 300)")
				s.want(addTaskKey, "23503")
				s.exec("INSERT INTO tenant VALUES (30)")
				s.want("SET LOCAL ssmr.tenant = '3'; SELECT id FROM task ORDER BY 1", "10,30,31,32,35")
				s.want("SET LOCAL ssmr.tenant = '30'; SELECT id FROM comment", "300")
				s.checkTables()

				for _, sql := range add {
					s.exec(sql)
				}
				s.want(followedKeys, "comment_task_id_fkey again")
				s.want("SELECT name FROM ssmr.tables WHERE options ? 'dropped_key'", "")
				s.want(versions, before)
				s.want("INSERT INTO task VALUES (400, 40)", "23503")
				s.checkTables()
			})
		})
	}
}

func TestOrphansEndDroppedKey(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startTracker(t, 1)
		s.exec(dropTaskKey)
		time.Sleep(time.Minute)
		s.want(awaitingTables, "")
		s.exec("CREATE DATABASE copy TEMPLATE postgres")
		copied := s.in("copy")
		copied.exec(addTaskKey)
		copied.want(followedKeys, "comment_task_id_fkey again")
		copied.checkTables()

		s.exec("DELETE FROM label WHERE tenant_id = 7; DELETE FROM tenant WHERE id = 7")
		s.want("SELECT count(*) FROM task WHERE tenant_id = 7", "3")
		s.checkTables()
		s.await(awaitingTables, "comment,task")
		s.exec("INSERT INTO tenant VALUES (7)")
		s.exec(addTaskKey)
		s.want(followedKeys, "comment_task_id_fkey again")
		s.checkTables()
	})
}

// TestDroppedKeyBlocksNothing runs statements that a foreign key would reject or extend.
func TestDroppedKeyBlocksNothing(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const schema = `CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
			CREATE TABLE board (id int PRIMARY KEY, org int REFERENCES org) WITH ('placement.follow' = 'board_org_fkey');
			CREATE TABLE card (id int PRIMARY KEY, board int CONSTRAINT k REFERENCES board ON DELETE CASCADE ON UPDATE CASCADE DEFERRABLE,
				n int, UNIQUE (board, n)) WITH ('placement.follow' = 'k');
			CREATE TABLE note (card int REFERENCES card) WITH ('placement.follow' = 'note_card_fkey');
			INSERT INTO org SELECT generate_series(1, 8); INSERT INTO board SELECT id, id FROM org;
			INSERT INTO card SELECT id, id, 0 FROM org; INSERT INTO note SELECT id FROM org`
		const drop, add = "ALTER TABLE card DROP CONSTRAINT k;", "ALTER TABLE card ADD CONSTRAINT k FOREIGN KEY (board) REFERENCES board"
		const early = "SET CONSTRAINTS ALL DEFERRED; UPDATE card SET board = 9 WHERE id = 1; INSERT INTO board VALUES (9, 2);"
		s := startNode(t, harness.Hash)
		for i, c := range []struct {
			sql, awaiting   string
			onlyTransaction bool
		}{
			{sql: drop + "DELETE FROM board WHERE id < 3; INSERT INTO board VALUES (1, 5), (2, 6)"},
			{sql: drop + "UPDATE board SET id = id + 10; UPDATE card SET board = board + 10;" + add},
			{sql: drop + "ALTER TABLE board ALTER id TYPE bigint; ALTER TABLE card ALTER board TYPE bigint;" + add},
			{sql: early + drop + add, onlyTransaction: true},
			{sql: drop + early + add, onlyTransaction: true},
			{sql: drop + "ALTER TABLE card ADD CONSTRAINT k CHECK (n = 0)"},
			{sql: drop + "ALTER TABLE card DROP CONSTRAINT card_pkey CASCADE, ADD PRIMARY KEY (n, id)", awaiting: "card,note"},
			{sql: drop + "ALTER TABLE card ADD FOREIGN KEY (board) REFERENCES org"},
			{sql: drop + "TRUNCATE board", awaiting: "card,note"},
			{sql: drop + "TRUNCATE org CASCADE", awaiting: "card,note"},
			{sql: drop + "DROP TABLE board", awaiting: "card,note"},
			{sql: drop + "ALTER TABLE board DROP id", awaiting: "card,note"},
			{sql: drop + "ALTER TABLE board DROP CONSTRAINT board_pkey", awaiting: "card,note"},
			{sql: drop + "ALTER TABLE board ALTER id TYPE text", awaiting: "card,note"},
			{sql: drop + "ALTER TABLE card ALTER board TYPE text", awaiting: "card,note"},
			{sql: drop + "ALTER TABLE card ALTER board TYPE text; ALTER TABLE board ALTER id TYPE text;" + add},
		} {
			for _, inTransaction := range []bool{false, true} {
				statements := strings.Split(c.sql, ";")
				if inTransaction {
					statements = []string{"BEGIN;" + c.sql + "; COMMIT"}
				} else if c.onlyTransaction {
					continue
				}
				t.Log(statements)
				s.exec(fmt.Sprintf("CREATE SCHEMA s%d_%t; SET search_path = s%[1]d_%[2]t; %s", i, inTransaction, schema))
				for _, sql := range statements {
					s.exec(sql)
				}
				s.want("SELECT count(*) FROM card JOIN note ON note.card = card.id", "8")
				s.want("INSERT INTO card SELECT id + 100, board, n FROM card", "23505")
				s.want(awaitingTables, c.awaiting)
				s.checkTables()
			}
		}
		s.exec("CREATE SCHEMA other; SET search_path = other;" + schema + ";" + drop)
		s.want("TRUNCATE board, note", "0A000")
	})
}
