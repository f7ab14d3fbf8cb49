-- An issue tracker. The largest of its 200 tenants has a quarter of the rows, and most have a few in a thousand.
CREATE TABLE tenant (id bigint PRIMARY KEY, slug text NOT NULL UNIQUE, active boolean NOT NULL);
CREATE TABLE label (id int PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE member (id bigint PRIMARY KEY, tenant_id bigint NOT NULL, email varchar(80) NOT NULL, token uuid NOT NULL, admin boolean NOT NULL);
CREATE TABLE project (id bigint PRIMARY KEY, tenant_id bigint NOT NULL, name text NOT NULL, archived boolean NOT NULL);
CREATE TABLE task (
  id bigint PRIMARY KEY, tenant_id bigint NOT NULL, project_id bigint NOT NULL, member_id bigint, state varchar(12) NOT NULL,
  priority smallint NOT NULL, done boolean NOT NULL, created timestamptz NOT NULL, due date, notified timestamptz, title text NOT NULL);
CREATE TABLE comment (id bigint PRIMARY KEY, task_id bigint NOT NULL, label_id int NOT NULL, created timestamp NOT NULL, flagged boolean NOT NULL, title text NOT NULL);

-- draw returns a number from 1 to n that depends only on its arguments. A higher skew favors the low numbers.
CREATE FUNCTION draw(salt int, g int, n int, skew int) RETURNS int LANGUAGE sql IMMUTABLE AS
  'SELECT 1 + floor(n * power((g::bigint * g % 1000003 * salt + g * 7919::bigint) % 1000003 / 1000003::float8, skew))::int';

INSERT INTO tenant SELECT g, 'tenant' || g, g % 20 <> 0 FROM generate_series(1, 200) g;
INSERT INTO label SELECT g, 'label' || g FROM generate_series(1, 50) g;
INSERT INTO project SELECT g, draw(104729, g, 200, 4), 'project' || g, g % 10 = 0 FROM generate_series(1, 2000) g;
INSERT INTO member SELECT g, draw(104729, 1 + (g - 1) % 2000, 200, 4), 'member' || g, md5(g::text)::uuid, g % 97 = 0 FROM generate_series(1, 10000) g;
INSERT INTO task
  SELECT g, draw(104729, p, 200, 4), p, CASE WHEN g % 7 > 0 THEN p + 2000 * (g % 5) END,
    CASE WHEN g % 1009 = 0 THEN 'failed' WHEN g % 211 = 0 THEN 'queued' WHEN g % 13 = 0 THEN 'open' ELSE 'closed' END,
    draw(15013, g, 5, 2), g % 151 > 0, timestamptz '2020-01-01 00:00+00' + g * interval '10 minutes',
    CASE WHEN g % 3 = 0 THEN date '2020-01-01' + draw(30011, g, 1500, 1) END,
    CASE WHEN g < 99900 THEN timestamptz '2022-01-01 00:00+00' END, 'task' || g
  FROM (SELECT g, draw(611953, g, 2000, 2) AS p FROM generate_series(1, 100000) g) s;
INSERT INTO comment
  SELECT g, draw(350377, g, 100000, 3), draw(86028, g, 50, 3), timestamp '2020-01-01' + g * interval '10 minutes', g % 499 = 0, 'comment' || g
  FROM generate_series(1, 100000) g;

CREATE UNIQUE INDEX ON member (tenant_id, email);
CREATE UNIQUE INDEX ON member (token);
CREATE INDEX ON member (lower(email));
CREATE INDEX ON project (tenant_id, name);
CREATE INDEX ON task (tenant_id, created);
CREATE INDEX ON task (project_id, priority);
CREATE INDEX ON task (member_id);
CREATE INDEX ON task (state, created);
CREATE INDEX ON task (due) WHERE due IS NOT NULL;
CREATE INDEX ON task (tenant_id, priority) WHERE NOT done;
CREATE INDEX ON task (id) WHERE notified IS NULL;
CREATE INDEX ON comment (task_id, created);
CREATE INDEX ON comment (created DESC);
CREATE INDEX ON comment (flagged);

ALTER TABLE member ADD FOREIGN KEY (tenant_id) REFERENCES tenant;
ALTER TABLE project ADD FOREIGN KEY (tenant_id) REFERENCES tenant;
ALTER TABLE task ADD FOREIGN KEY (tenant_id) REFERENCES tenant, ADD FOREIGN KEY (project_id) REFERENCES project, ADD FOREIGN KEY (member_id) REFERENCES member;
ALTER TABLE comment ADD FOREIGN KEY (task_id) REFERENCES task ON DELETE CASCADE, ADD FOREIGN KEY (label_id) REFERENCES label;

CREATE VIEW tenant_view WITH (security_invoker) AS SELECT * FROM tenant;
CREATE VIEW label_view WITH (security_invoker) AS SELECT * FROM label;
CREATE VIEW member_view WITH (security_invoker) AS SELECT *, upper(email) AS display FROM member;
CREATE VIEW project_view WITH (security_invoker) AS SELECT p.*, (SELECT count(*) FROM task WHERE project_id = p.id) AS tasks FROM project p;
CREATE VIEW task_view WITH (security_invoker) AS SELECT t.*, m.email FROM task t LEFT JOIN member m ON m.id = t.member_id;
CREATE VIEW comment_view WITH (security_invoker) AS SELECT c.*, l.name FROM comment c JOIN label l ON l.id = c.label_id;

CREATE ROLE application;
GRANT ALL ON ALL TABLES IN SCHEMA public TO application;
ALTER TABLE member ENABLE ROW LEVEL SECURITY;
ALTER TABLE project ENABLE ROW LEVEL SECURITY;
ALTER TABLE task ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON member USING (tenant_id = current_setting('app.tenant')::bigint);
CREATE POLICY own ON project USING (tenant_id = current_setting('app.tenant')::bigint);
CREATE POLICY own ON task USING (tenant_id = current_setting('app.tenant')::bigint);
VACUUM ANALYZE;
