-- The tables of shapes.sql. Those without ANALYZE are assumed to be large.

-- Tenants: org, project and member have placement groups, and task and note follow their parents.
CREATE TABLE org (id int PRIMARY KEY, plan int) WITH ('placement.group' = 'id', 'placement.group_name' = 'orgs');
CREATE TABLE member (org int, id int, role int, PRIMARY KEY (org, id)) WITH ('placement.group' = 'org', 'placement.group_name' = 'orgs');
CREATE TABLE project (id int PRIMARY KEY, org int NOT NULL REFERENCES org, code text UNIQUE, status int)
  WITH ('placement.group' = 'org', 'placement.group_name' = 'orgs');
CREATE TABLE task (id int PRIMARY KEY, project int NOT NULL REFERENCES project, status int, due int)
  WITH ('placement.follow' = 'task_project_fkey');
CREATE TABLE note (id int PRIMARY KEY, task int REFERENCES task ON DELETE CASCADE, size int) WITH ('placement.follow' = 'note_task_fkey');
CREATE INDEX ON task (project, due);
CREATE INDEX ON task (due);
CREATE INDEX ON note (task);
CREATE TABLE status (id int PRIMARY KEY, open boolean) WITH (placement = 'replicated');

-- Tables that are spread by the hash of their keys.
CREATE TABLE item (id int PRIMARY KEY, code text UNIQUE, kind int, price numeric, maker int, flag boolean, tags int[]);
CREATE INDEX ON item (kind, price);
CREATE INDEX ON item (price) WHERE flag;
CREATE INDEX ON item (lower(code));
CREATE INDEX ON item (maker) WITH (scope = 'global');
CREATE INDEX ON item USING gin (tags);
CREATE TABLE sale (item int NOT NULL, day int, amount int, shop int, PRIMARY KEY (item, day));
CREATE INDEX ON sale (amount);
CREATE INDEX ON sale (day DESC, amount);
CREATE TABLE shop (id int PRIMARY KEY, boss int, town text);
CREATE INDEX ON shop (boss);
CREATE TABLE event (id int PRIMARY KEY, shop int, kind int) PARTITION BY RANGE (id);
CREATE TABLE event_1 PARTITION OF event FOR VALUES FROM (MINVALUE) TO (10);
CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM (10) TO (25);
CREATE TABLE event_3 PARTITION OF event FOR VALUES FROM (25) TO (MAXVALUE);
CREATE INDEX ON event (shop);
CREATE TABLE draft (id int PRIMARY KEY, n int, at timestamptz) WITH (placement = 'least_loaded');
CREATE TABLE ticket (id serial PRIMARY KEY, n int) WITH (placement = 'least_loaded');

CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.at := now(); RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE UPDATE ON draft FOR EACH ROW EXECUTE FUNCTION touch();
CREATE FUNCTION doubled(int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT $1 + $1 $$;
CREATE FUNCTION sales_of(int) RETURNS SETOF sale STABLE LANGUAGE sql AS $$ SELECT * FROM sale WHERE item = $1 $$;

-- The functions of clerk are subject to row security.
CREATE ROLE clerk;
GRANT ALL ON task, member TO clerk;
ALTER TABLE task ENABLE ROW LEVEL SECURITY;
CREATE POLICY staffed ON task USING (EXISTS (SELECT FROM member m WHERE m.id = task.status AND m.role > 0));
CREATE FUNCTION postpone(int) RETURNS SETOF int SECURITY DEFINER LANGUAGE sql AS $$ UPDATE task SET due = due + 1 WHERE project = $1 RETURNING id $$;
ALTER FUNCTION postpone OWNER TO clerk;

INSERT INTO org SELECT n, nullif(n % 3, 0) FROM generate_series(1, 5) n;
INSERT INTO member SELECT 1 + n % 4, n / 3, nullif(n % 4, 3) FROM generate_series(1, 20) n;
INSERT INTO project SELECT n, 1 + n % 4, 'p' || nullif(n, 5), nullif(n % 5, 4) FROM generate_series(1, 10) n;
INSERT INTO status SELECT n, nullif(n, 3) % 2 = 0 FROM generate_series(0, 4) n;
INSERT INTO sale SELECT 1 + n % 13 * 2, n / 13, nullif(n * 7 % 23, 5), nullif(n % 11, 0) FROM generate_series(0, 79) n;
INSERT INTO shop SELECT n, nullif(n / 3, 0), (ARRAY['a', 'b', NULL])[1 + n % 3] FROM generate_series(1, 12) n;
INSERT INTO event SELECT n, nullif(n * 5 % 14, 3), n % 4 FROM generate_series(1, 36) n;

-- restore fills the tables that shapes write.
CREATE PROCEDURE restore() LANGUAGE sql AS $$
  DELETE FROM note;
  DELETE FROM task;
  DELETE FROM item;
  DELETE FROM draft;
  DELETE FROM ticket;
  INSERT INTO task SELECT n, 1 + n % 8, nullif(n % 6, 5), nullif(n * 7 % 19, 2) FROM generate_series(1, 30) n;
  INSERT INTO note SELECT n, nullif(n * 2 % 27, 0), nullif(n % 7, 0) FROM generate_series(1, 30) n;
  INSERT INTO item SELECT n, 'c' || nullif(n, 7), nullif(n % 6, 5), nullif(n * 5 % 17, 3), nullif(n % 9, 0), nullif(n % 4, 3) = 0, ARRAY[n % 5, n % 7]
    FROM generate_series(1, 30) n;
  INSERT INTO draft SELECT n, n, '2000-01-01' FROM generate_series(1, 4) n;
$$;
CALL restore();
ANALYZE org, member, project, task, note, status, shop, event;
